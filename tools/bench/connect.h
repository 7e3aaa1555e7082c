// A connection of the load's own to the cluster under test. Any thread; blocks.
#pragma once

#include <memory>

#include "andyx/client.h"
#include "tools/bench/options.h"
#include "tools/common/slowed.h"

namespace andyx::bench {

inline client::ClientOptions client_options(const Options& options) {
  client::ClientOptions out;
  out.servers = {options.server};
  out.tls = options.tls;
  out.credentials = options.credentials;
  out.name = "andyx-bench";
  out.on_slowed = tools::tell_slowed("andyx-bench");
  out.request_timeout_ms = options.timeout_ms;
  return out;
}

inline Result<client::Client> connect(const Options& options) {
  return client::Client::connect(client_options(options));
}

inline Result<std::shared_ptr<client::Client>> connect_shared(const Options& options) {
  auto connected = connect(options);
  if (!connected) return std::unexpected(connected.error());
  return std::make_shared<client::Client>(std::move(*connected));
}

}  // namespace andyx::bench
