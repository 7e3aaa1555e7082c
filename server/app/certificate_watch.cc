#include "server/app/certificate_watch.h"

#include <utility>

#include "protocol/tls/client_certificate.h"
#include "server/base/config.h"
#include "server/base/jwt_keys.h"
#include "server/base/log.h"

namespace andyx::server {
namespace {

constexpr std::uint64_t kLookMs = 5'000;

}  // namespace

void warn_if_nodes_reject_certificate(const Config& config) {
  const bool nodes_request_it =
      (config.tls.to_nodes || config.tls.required) && !config.tls.client_authorities.empty();
  // Without require-auth, the client certificate is what admits a connection, so it is mandatory.
  const bool secret_replaces_it = config.access.required && !config.access.cluster_secret.empty();
  if (!nodes_request_it || secret_replaces_it || !tls::lacks_client_purpose(config.tls.certificate))
    return;
  log::warn(
      "the certificate lacks the clientAuth purpose, so other nodes with --tls-client-ca will "
      "reject connections from this node",
      {{"certificate", config.tls.certificate},
       {"remedy",
        "Use a certificate with both serverAuth and clientAuth, or start all nodes with "
        "--require-auth and --cluster-secret-file."}});
}

CertificateWatch::CertificateWatch(net::Loop& loop, const Config& config, tls::Sides tls,
                                   std::shared_ptr<JwtKeys> jwt)
    : config_(config), tls_(std::move(tls)), jwt_(std::move(jwt)), timer_(loop.timer()) {
  warn();
  timer_->start(kLookMs, kLookMs, [this] { look(); });
}

void CertificateWatch::look() {
  look_at_certificates();
  if (jwt_) look_at_keys();
}

void CertificateWatch::look_at_keys() {
  const auto read = jwt_->read_again();
  const std::string error = read ? "" : read.error().message;
  if (std::exchange(last_keys_error_, error) != error && !read)
    log::error(
        "could not load the new keys of the identity provider; the previous keys "
        "remain in use",
        {{"message", error}});
  if (read && *read) log::info("reloaded the keys of the identity provider");
}

void CertificateWatch::look_at_certificates() {
  const auto read = read_again();
  if (!read) {
    if (std::exchange(last_error_, read.error().message) != read.error().message)
      log::error("could not load the new certificate; the previous one remains in use",
                 {{"message", read.error().message}, {"remedy", read.error().remedy()}});
    return;
  }
  last_error_.clear();
  if (!*read) return;
  log::info("reloaded the certificate");
  warn_if_nodes_reject_certificate(config_);
  warn();
}

// What this node shows to clients, and to other nodes.
Result<bool> CertificateWatch::read_again() {
  bool changed = false;
  if (tls_.server) {
    const auto read = tls_.server->read_again();
    if (!read) return read;
    changed = *read;
  }
  if (!tls_.client) return changed;
  const auto read = tls_.client->read_again();
  return read ? Result<bool>(changed || *read) : read;
}

void CertificateWatch::warn() {
  if (!tls_.server) return;
  for (const std::string& warning : tls_.server->warnings())
    log::warn("certificate", {{"message", warning}});
}

}  // namespace andyx::server
