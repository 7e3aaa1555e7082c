#include "server/app/certificate_watch.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "protocol/auth/cluster_secrets.h"
#include "protocol/tls/client_certificate.h"
#include "server/base/config.h"
#include "server/base/jwt_keys.h"
#include "server/base/log.h"
#include "server/broker/loop/node.h"
#include "server/core/cluster/problem_kinds.h"

namespace andyx::server {
namespace {

constexpr std::uint64_t kLookMs = 5'000;
constexpr std::uint64_t kNoSharedSecretMs = 10'000;
constexpr std::uint32_t kMismatchMemoryMs = 10'000;

void log_certificate_warnings(const tls::Server& certificate) {
  for (const std::string& warning : certificate.warnings())
    log::warn("certificate", {{"message", warning}});
}

// Reports early enough that the operator can act before the previous secret expires.
void add_secret_mismatches(const Node& node, const auth::ClusterSecrets::Mismatches& mismatches,
                           Problems& found) {
  const std::uint64_t patience_ms = node.config.access.cluster_secret_grace_ms / 4;
  std::vector<NodeId> behind, cut_off;
  for (const auto& [other, mismatch] : mismatches) {
    const std::uint64_t limit_ms =
        mismatch.shares_secret ? patience_ms : std::min(patience_ms, kNoSharedSecretMs);
    if (mismatch.noted_ms >= mismatch.since_ms + limit_ms)
      (mismatch.shares_secret ? behind : cut_off).push_back(other);
  }
  const auto add = [&](const std::vector<NodeId>& others, std::string_view what,
                       std::string_view detail) -> Problem& {
    return found.emplace_back(node_problem(
        problems::kClusterSecretMismatch, node.config.node_id,
        fmt::format("{} node{} {}", what, others.size() > 1 ? "s" : "", fmt::join(others, ", ")),
        detail));
  };
  if (!behind.empty()) add(behind, "shares only its previous cluster secret with", "");
  if (!cut_off.empty()) add(cut_off, "shares no cluster secret with", "none").is_error = true;
}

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

Error as_kafka_tls_error(Error error) {
  if (error.message.starts_with("--tls-cert") || error.message.starts_with("--tls-key"))
    error.message.insert(2, "kafka-");
  return error;
}

bool CertificateWatch::is_needed(const Node& node) {
  return node.tls.server || node.tls.client || !node.kafka_tls.empty() || node.jwt ||
         !node.config.access.cluster_secret.empty();
}

CertificateWatch::CertificateWatch(net::Loop& loop, const Node& node)
    : node_(node), timer_(loop.timer()) {
  if (node_.tls.server) log_certificate_warnings(*node_.tls.server);
  for (const auto& [listener, certificate] : node_.kafka_tls)
    log_certificate_warnings(*certificate);
  was_rotating_ = node_.cluster_secrets->rotating_since_ms().has_value();
  timer_->start(kLookMs, kLookMs, [this] { look(); });
}

void CertificateWatch::look() {
  look_at_certificates();
  if (node_.jwt) look_at_keys();
  if (!node_.config.access.cluster_secret.empty()) look_at_cluster_secret();
}

void CertificateWatch::look_at_keys() {
  const auto read = node_.jwt->read_again();
  const std::string error = read ? "" : read.error().message;
  if (std::exchange(last_keys_error_, error) != error && !read)
    log::error(
        "could not load the new keys of the identity provider; the previous keys "
        "remain in use",
        {{"message", error}});
  if (read && *read) log::info("reloaded the keys of the identity provider");
}

void CertificateWatch::look_at_certificates() {
  if (log_reload("", read_again())) {
    warn_if_nodes_reject_certificate(node_.config);
    if (node_.tls.server) log_certificate_warnings(*node_.tls.server);
  }
  for (const auto& [listener, certificate] : node_.kafka_tls) {
    auto read = certificate->read_again();
    if (!read) read = std::unexpected(as_kafka_tls_error(read.error()));
    if (log_reload(listener, read)) log_certificate_warnings(*certificate);
  }
}

bool CertificateWatch::log_reload(const std::string& listener, const Result<bool>& read) {
  const std::string error = read ? "" : read.error().message;
  if (std::exchange(last_errors_[listener], error) != error && !read)
    log::error("could not load the new certificate; the previous one remains in use",
               {{"message", error}, {"remedy", read.error().remedy()}});
  if (!read || !*read) return false;
  if (listener.empty())
    log::info("reloaded the certificate");
  else
    log::info("reloaded the certificate of a Kafka listener", {{"name", listener}});
  return true;
}

// What this node shows to clients, and to other nodes.
Result<bool> CertificateWatch::read_again() {
  bool changed = false;
  if (node_.tls.server) {
    const auto read = node_.tls.server->read_again();
    if (!read) return read;
    changed = *read;
  }
  if (!node_.tls.client) return changed;
  const auto read = node_.tls.client->read_again();
  return read ? Result<bool>(changed || *read) : read;
}

void CertificateWatch::look_at_cluster_secret() {
  auth::ClusterSecrets& secrets = *node_.cluster_secrets;
  const NodeId self = node_.config.node_id;
  const std::uint64_t now_ms = net::boottime_ms();
  const std::uint64_t grace_ms = node_.config.access.cluster_secret_grace_ms;
  const auto image = node_.controller->image();
  if (secrets.read_again(now_ms)) log::info("reloaded the cluster secret");
  auto mismatches =
      secrets.mismatches(now_ms, node_.config.failure_timeout.scale(kMismatchMemoryMs));
  std::erase_if(mismatches, [&](const auto& entry) { return !image->find_node(entry.first); });
  secrets.expire(now_ms, grace_ms);
  const auto since_ms = secrets.rotating_since_ms();
  if (std::exchange(was_rotating_, since_ms.has_value()) && !since_ms)
    log::info("the previous cluster secret is no longer accepted");

  Problems found;
  // A single look can catch a file while it is being written.
  const std::string error = secrets.file_error();
  if (std::exchange(was_secret_unusable_, !error.empty()) && !error.empty())
    found.push_back(node_problem(problems::kClusterSecretUnusable, self,
                                 "keeps its cluster secret, because a file is unusable: " + error));
  if (since_ms && now_ms >= *since_ms + grace_ms)
    found.push_back(node_problem(problems::kClusterSecretKept, self,
                                 "still accepts a previous cluster secret"));
  add_secret_mismatches(node_, mismatches, found);
  node_.problems->report("cluster secret", std::move(found));
}

}  // namespace andyx::server
