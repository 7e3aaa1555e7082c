#include "server/app/incomplete_wal.h"

#include <chrono>
#include <optional>
#include <vector>

#include "protocol/net/threads.h"
#include "raft/store/store_directory.h"
#include "server/app/cluster_entry.h"
#include "server/app/raft_directory.h"
#include "server/base/log.h"
#include "server/cluster/membership.h"
#include "server/cluster/prober.h"

namespace andyx::server {
namespace {

// Returns nothing unless a node has responded that has a controller, and knows this very node.
std::optional<bool> ask_whether_replaceable(Node& node, const std::vector<Sighting>& targets,
                                            const std::optional<Uuid>& disk_id) {
  const NodeCard card{.endpoint = {.node = node.config.node_id,
                                   .host = node.advertise.host,
                                   .port = node.advertise.port},
                      .lacks_wal = true};
  std::optional<bool> is_replaceable;
  for (const Sighting& sighting : probe_now(link_options(node), card, false, targets)) {
    if (!sighting.answer || !sighting.answer->card.has_controller) continue;
    const ProbeAnswer& answer = *sighting.answer;
    if (disk_id ? answer.recorded_disk == *disk_id : same_address(answer.recorded, card.endpoint))
      is_replaceable = is_replaceable.value_or(true) && answer.is_replaceable;
  }
  return is_replaceable;
}

}  // namespace

bool others_have_all_replicas(Node& node, const Error& why) {
  using std::chrono::milliseconds;
  const Config& config = node.config;
  std::vector<Sighting> targets;
  for (const KnownNode& known : read_known_nodes(config.data_dir)) {
    if (known.node != config.node_id) targets.push_back({.address = known.address.text()});
  }
  if (targets.empty()) return false;
  const auto identity = raft::read_store_identity(store_path(config.data_dir));
  const std::optional<Uuid> disk_id = identity ? Uuid::parse(identity->disk_id) : std::nullopt;

  log::warn("asking the other nodes whether they have what this node's WAL lacks",
            {{"why", why.message}});
  node.hold.hold({.code = ErrorCode::kUnreachable,
                  .message = "the node is starting and waits for its cluster: " + why.message,
                  .specific_remedy = "Start the other nodes."});
  // After a crash, the other replicas may first have to return to the in-sync sets.
  const milliseconds patience_with_controller(config.failure_timeout.scale(8'000));
  auto deadline = net::steady_now() + std::chrono::minutes(1);
  // A new controller lists a dead node as online for one session.
  const milliseconds session(config.failure_timeout.scale(2'000));
  auto doubted_at = net::steady_now();
  // Storage is not open yet, so this node has no connection on which it could be notified.
  for (bool has_controller = false;; net::sleep_for(milliseconds(200))) {
    const std::optional<bool> is_replaceable = ask_whether_replaceable(node, targets, disk_id);
    if (!is_replaceable.value_or(false)) doubted_at = net::steady_now();
    if (net::steady_now() >= doubted_at + session) return true;
    if (is_replaceable && !std::exchange(has_controller, true))
      deadline = net::steady_now() + patience_with_controller;
    if (net::steady_now() >= deadline) return false;
  }
}

}  // namespace andyx::server
