// Blocking HTTP requests on reused connections. It never retries after a failure. It uses the
// proxies that the environment variables specify, and follows redirects only on request.
//
// Thread: any but a loop, concurrently.
#pragma once

#include <atomic>
#include <cstdint>
#include <expected>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/base/shared_bytes.h"

namespace andyx::net {

using HttpFields = std::map<std::string, std::string>;  // Header names are in lower case.

// A page of 1,000 keys of the maximum length fits.
inline constexpr std::uint64_t kMaxDocumentBytes = 4 << 20;

struct HttpRange {
  std::uint64_t position = 0, bytes = 0;  // bytes > 0
};

struct HttpRequest {
  std::string method = "GET", url;
  HttpFields headers;
  std::span<const SharedBytes> body;
  std::optional<HttpRange> range;  // is applied here if the server ignores it

  std::uint64_t max_bytes = kMaxDocumentBytes;        // of a successful response
  std::uint64_t max_error_bytes = kMaxDocumentBytes;  // of any other response
  bool truncates = false;  // discards the bytes beyond these limits instead of failing

  std::uint64_t timeout_ms = 0;          // of the whole request; 0: none
  std::uint64_t connect_timeout_ms = 0;  // 0: `stall_ms`, or else libcurl's default
  std::uint64_t stall_ms = 0;            // how long the request may make no progress; 0: no limit
  std::function<bool()> gives_up;        // is asked about once a second

  // After this long without progress, the request is also sent on a new connection, and the first
  // response counts. It happens once, and not for a large response. 0: never.
  std::uint64_t repeat_after_ms = 0;
  std::function<void()> on_repeat;

  std::string ca_file;       // replaces the CAs of the system
  std::string_view ca_text;  // PEM certificates that replace them if there is no `ca_file`
  bool bypass_proxy = false;
  int max_redirects = 0;  // They must lead to https:// URLs.
  // These are not sent after a redirect to another host.
  std::string user, password, bearer_token;

  const char* user_agent = "andyx-server";  // null: none
  bool allows_http2 = false;
  bool keeps_dot_segments = false;     // sends "/../" in the path as it is
  bool fails_on_error_status = false;  // 400 and above, without reading the body
  bool connects_only = false;          // sends nothing
};

struct HttpResponse {
  long status = 0;
  HttpFields headers;  // only those that the S3 store uses
  SharedBytes body;

  bool succeeded() const { return status / 100 == 2; }
  std::string_view text() const {
    return {reinterpret_cast<const char*>(body.data()), body.size()};
  }
  std::string header(const std::string& name) const {
    return headers.contains(name) ? headers.at(name) : "";
  }
};

struct HttpFailure {
  enum class Cause { kNetwork, kName, kCertificate, kTooLarge, kOther };
  Cause cause = Cause::kOther;
  std::string message;
  std::string summary = message;  // without details such as addresses and file names
};

class HttpClient {
 public:
  std::expected<HttpResponse, HttpFailure> send(const HttpRequest& request);
  // Makes requests in progress fail within a second, and later ones immediately.
  void cancel() { canceled_ = true; }
  bool is_canceled() const { return canceled_; }

 private:
  using Connections = std::unique_ptr<void, void (*)(void*)>;  // a multi handle of libcurl
  Connections take_connections();

  std::atomic<bool> canceled_ = false;
  std::mutex mutex_;
  std::vector<Connections> idle_;  // at most one for each concurrent caller
};

}  // namespace andyx::net
