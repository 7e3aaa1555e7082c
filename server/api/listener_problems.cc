#include "server/api/listener_problems.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>

#include "server/core/cluster/problem_kinds.h"
#include "server/core/metadata/image.h"
#include "server/core/metadata/setting_keys.h"

namespace andyx::server {
namespace {

// Returns an address at which other hosts are served without credentials.
std::optional<net::Address> find_open_address(const Config& config) {
  const bool checks_certificates = !config.tls.client_authorities.empty();
  if (config.access.required || (config.tls.required && checks_certificates)) return std::nullopt;
  if (!net::is_loopback(config.listen)) return config.listen;
  const net::Address& http = config.http.listen;
  if (config.http.on && !http.host.empty() && !net::is_loopback(http)) return http;
  for (const KafkaListenerConfig& listener : config.kafka.listeners) {
    const bool is_closed = listener.requires_auth || (listener.requires_tls && checks_certificates);
    if (!is_closed && !net::is_loopback(listener.listen)) return listener.listen;
  }
  return std::nullopt;
}

// It visits the scopes again only after they have changed.
bool has_authorized_scope(const Image& image) {
  thread_local std::optional<std::pair<std::uint64_t, bool>> known;
  const std::uint64_t hash = image.scopes.content_hash();
  if (known && known->first == hash) return known->second;
  bool exists = false;
  for (const Scope& scope : image.scopes) {
    const auto found = scope.own.values.find(setting::kAuthorization);
    exists = exists || (found != scope.own.values.end() &&
                        authorization_of(found->second) == Authorization::kOn);
  }
  known = {hash, exists};
  return exists;
}

// Returns how a client at an open address gets past a protection, or nothing if there is none. A
// node without any protection is open on purpose.
std::string_view find_bypass(const Config& config, const Image& image) {
  const AccessConfig& access = config.access;
  if (access.authorization == Authorization::kOn || has_authorized_scope(image)) {
    const bool knows_nodes = !access.cluster_secret.empty() || !access.node_names.empty();
    return knows_nodes || image.nodes.size() < 2 || net::is_loopback(config.listen)
               ? ""
               : "authorization is on, but any client can claim to be a node";
  }
  if (std::ranges::any_of(config.kafka.listeners, &KafkaListenerConfig::requires_auth))
    return "a Kafka listener requires credentials, but an anonymous client can create users";
  if (!config.tls.client_authorities.empty())
    return "tls-client-ca is set, but a client without TLS needs no certificate";
  return "";
}

}  // namespace

void add_listener_problems(const Config& config, const Image& image, Problems& all) {
  const auto add = [&](const ProblemKind& kind, std::string summary) {
    Problem& found = all.emplace_back(kind, std::move(summary));
    found.nodes = {config.node_id};
    found.tenant = kOperatorsOnly;
  };
  if (config.kafka.is_default && config.kafka.listeners.empty())
    add(problems::kKafkaPortTaken,
        fmt::format("node {} runs without a Kafka listener, because port 9092 was in use",
                    config.node_id));
  const auto open = find_open_address(config);
  if (!open) return;
  if (const std::string_view bypass = find_bypass(config, image); !bypass.empty())
    add(problems::kAuthenticationBypassed,
        fmt::format("on node {}, {} at {}", config.node_id, bypass, open->text()));
}

}  // namespace andyx::server
