// Finds out whether the server supports what 0.3.0 and later versions added. Older servers ignore
// the fields that they do not know, so a client has to check first. The client's thread only.
#pragma once

#include <functional>
#include <string>
#include <utility>

#include "clients/cpp/src/client_impl.h"
#include "clients/cpp/src/request.h"
#include "protocol/frame/abilities.h"

namespace andyx::client {

// Calls `done` once, with true if the server has this bit of HelloReply::abilities.
inline void ask_has_ability(ClientImpl& client, std::uint64_t ability,
                            std::function<void(Result<bool>)> done) {
  client.cluster().call(0, request(protocol::CreatePing), Cluster::Repeat::kYes,
                        [ability, done = std::move(done)](const Reply& reply) {
                          if (!reply) return done(std::unexpected(Error(reply.error())));
                          const auto* hello = answered_by(*reply)->hello();
                          done(hello != nullptr && (hello->abilities() & ability) != 0);
                        });
}

// Calls `done` once, with true if the server supports queues, delivery settings, SubscriptionAlter
// and DeadLetterResolve. Such a server also supports compaction.
inline void ask_supports_queues(ClientImpl& client, std::function<void(Result<bool>)> done) {
  ask_has_ability(client, kKnowsQueues, std::move(done));
}

// Does the same on any other thread, and waits. Fails with kUnsupportedVersion, whose message
// mentions `feature`, if the server is too old.
inline Status require_queue_support(ClientImpl& client, const std::string& feature) {
  const auto supported =
      client.wait<bool>([&client](auto done) { ask_supports_queues(client, std::move(done)); });
  if (!supported) return std::unexpected(supported.error());
  if (!*supported) return server_too_old(feature);
  return {};
}

// Fails with kUnsupportedVersion if the server lacks an ability of `version`. Not on the client's
// thread.
inline Status require_ability(ClientImpl& client, std::uint64_t ability, const std::string& feature,
                              const std::string& version = "0.4.0") {
  const auto supported = client.wait<bool>(
      [&client, ability](auto done) { ask_has_ability(client, ability, std::move(done)); });
  if (!supported) return std::unexpected(supported.error());
  if (*supported) return {};
  return fail(ErrorCode::kUnsupportedVersion, "the server does not support " + feature,
              "Upgrade all nodes of the cluster to version " + version + " or later.");
}

inline Status require_erasure_support(ClientImpl& client) {
  return require_ability(client, kSupportsErasure, "erasure");
}

inline Status require_filter_support(ClientImpl& client) {
  return require_ability(client, kKnowsFiltersAndGroups, "filtered or temporary subscriptions");
}

}  // namespace andyx::client
