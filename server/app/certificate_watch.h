// Has the certificates of this node read again when their files change, and warns before its own
// expires. On one loop.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "protocol/net/loop.h"
#include "protocol/tls/tls.h"

namespace andyx::server {

class JwtKeys;
struct Config;

// Logs a warning if the node's certificate lacks the clientAuth purpose and nodes with this
// configuration would reject it for that reason. Any thread.
void warn_if_nodes_reject_certificate(const Config& config);

class CertificateWatch {
 public:
  // `jwt`: keys of an identity provider, likewise; null: none. `config` must outlive the watch.
  CertificateWatch(net::Loop& loop, const Config& config, tls::Sides tls,
                   std::shared_ptr<JwtKeys> jwt);

  void look();  // at once

 private:
  void look_at_certificates();
  void look_at_keys();
  Result<bool> read_again();
  void warn();

  const Config& config_;
  const tls::Sides tls_;
  const std::shared_ptr<JwtKeys> jwt_;
  std::string last_error_, last_keys_error_;
  std::unique_ptr<net::Loop::Timer> timer_;
};

}  // namespace andyx::server
