// A document from the web, where a setting names one. Any thread; blocks.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "protocol/base/error.h"
#include "protocol/net/tcp.h"

namespace andyx::server {

inline bool is_url(std::string_view text) {
  return text.starts_with("https://") || text.starts_with("http://");
}

// Returns kBadArgument unless `url` is an https:// URL, or an http:// URL of a loopback address.
Status check_url(const std::string& url);

struct FetchOptions {
  std::string url;                   // https; http only from this machine
  std::string authorities;           // PEM file; empty: the system's
  std::function<bool()> gives_up{};  // asked about once a second
  std::string bearer_token{};        // not sent after a redirect to another host; empty: none
};
// At most 1 MiB, within 15 seconds. kUnreachable, kBadArgument.
Result<std::string> fetch(const FetchOptions& options);

// Whether somebody takes connections there. Any thread; blocks for half a second at most.
bool is_listening(const net::Address& address);

}  // namespace andyx::server
