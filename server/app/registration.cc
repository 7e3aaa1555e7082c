#include "server/app/registration.h"

#include <utility>

#include "protocol/base/try.h"
#include "protocol/net/threads.h"
#include "server/app/applied_metadata.h"
#include "server/app/data_directory.h"
#include "server/app/metadata_start.h"
#include "server/app/old_data.h"
#include "server/app/removal_mark.h"
#include "server/base/log.h"

namespace andyx::server {
namespace {

constexpr auto kSayAgain = std::chrono::seconds(10);
constexpr auto kAloneAfter = std::chrono::milliseconds(limits::kControllerSilentMs);

Error hold_for_voters(const std::vector<NodeId>& awaited) {
  return {.code = ErrorCode::kUnreachable,
          .message = "the node is starting, and " + awaited_voters_text(awaited),
          .specific_remedy = "Try again shortly, or send that command to another node."};
}

}  // namespace

Registration::Registration(Node& node, const ClusterEntry& entry, ClusterParts& parts,
                           bool ends_proved, std::function<void()> restart)
    : node_(node),
      entry_(entry),
      parts_(parts),
      ends_proved_(ends_proved),
      restart_(std::move(restart)) {}

// Without a controller it goes on with the image that it had last, once that can be no matter of a
// moment: what only this node has is served (sole_copy.h).
Status Registration::register_node() {
  const net::Promise<Status> registered;
  // Whichever comes first sets this: the registration, or the decision to start without it.
  const auto decided = std::make_shared<std::atomic<bool>>(false);
  node_.controller->start([this, registered, decided](Status status) {
    if (decided->exchange(true)) registered_late(status);
    registered.set(std::move(status));
  });
  const bool moving = entry_.moving();
  Error waiting{.code = ErrorCode::kUnreachable,
                .message = "the node is starting and waits for a controller to register it",
                .specific_remedy =
                    "Start the nodes with the metadata role. If they use a database, check it."};
  if (moving) {
    waiting.message = std::string("the node has a new address, and waits for ") +
                      (node_.raft != nullptr ? "a majority of the voters" : "a controller") +
                      " at the addresses in --join";
    waiting.specific_remedy = "Set --join to the current addresses of all nodes, and start them.";
  } else if (node_.raft != nullptr) {
    waiting.specific_remedy =
        "Start the metadata voters. If a majority of them is permanently lost, run "
        "andyx-server metadata force-recover. If this node was removed from the cluster, empty "
        "its data directory to use it as a new node.";
  }
  node_.hold.hold(waiting);
  const auto began = net::steady_now();
  auto say_at = began + kSayAgain;
  bool looked = false;
  std::vector<NodeId> awaited;
  while (!registered.wait_for(kLookTime)) {
    // Without its own peer this node never learns that it is registered.
    if (node_.raft != nullptr) {
      if (auto failed = node_.raft->failure()) return std::unexpected(std::move(*failed));
    }
    if (auto rejected = rejection_.reason()) return give_up(std::move(*rejected));
    const auto now = net::steady_now();
    if (!looked && !entry_.moving() && now >= began + kAloneAfter) {
      looked = true;
      if (auto image = last_image(); image && !decided->exchange(true)) {
        log::warn(
            "no controller is reachable; this node serves only the partitions of "
            "which it has the only replica",
            {{"version", image->position}});
        node_.controller->assume(std::move(image));
        alone_ = true;
        return {};
      }
    }
    if (auto missing = node_.introductions->awaited_voters(); missing != awaited) {
      awaited = std::move(missing);
      node_.hold.hold(awaited.empty() ? waiting : hold_for_voters(awaited));
    }
    if (!awaited.empty() || now < say_at) continue;  // VoterWatch logs the awaited nodes.
    say_at = now + kSayAgain;
    log::warn("waiting for a controller to register this node",
              {{"leader", node_.controller->leader()},
               {"version", node_.controller->image()->position},
               {"why", waiting.message},
               {"remedy", waiting.specific_remedy}});
  }
  if (auto outcome = registered.get(); !outcome) return give_up(std::move(outcome.error()));
  ANDYX_TRY(check_served_level(*node_.controller->image()));
  if (node_.raft != nullptr) {
    if (auto confirmed = confirm_metadata_log(*node_.shard); !confirmed) return confirmed;
  }
  remember_deployment(*node_.shard, node_.config.deployment_id);
  raise_feature_level_if_alone();
  if (auto recorded = record_move(); !recorded) return recorded;
  parts_.registered();
  return ends_proved_ ? Status{} : forget_unproved_ends(*node_.shard);
}

Status Registration::give_up(Error rejection) {
  if (rejection.cause == ErrorCause::kNodeRemoved) mark_removed(*node_.shard);
  return std::unexpected(std::move(rejection));
}

// Lets a single node offer all features from its first request on. If this fails, the controller
// raises the level after the next heartbeat.
void Registration::raise_feature_level_if_alone() {
  const auto image = node_.controller->image();
  if (image->nodes.size() != 1 || image->feature_level >= kSupportedFeatureLevel) return;
  if (node_.config.hold_upgrade) return;
  const net::Promise<> done;
  node_.controller->propose(
      RaiseFeatureLevelCommand{kSupportedFeatureLevel, {{node_.config.node_id, node_.incarnation}}},
      [done](const Status&) { done.set(); });
  done.wait_for(kAloneAfter);
}

// Until this is committed, the metadata may hold addresses at which copies of the nodes can appear.
Status Registration::record_move() {
  const auto image = node_.controller->image();
  if (!entry_.moves_with_cluster() || image->nodes.size() < 2) return {};
  const RelocateCommand command = node_.introductions->with(
      [](const Whereabouts& whereabouts) { return whereabouts.relocation(Uuid::random()); });
  log::info("the cluster has moved to new addresses", {{"listen", node_.advertise.text()}});
  while (true) {
    const net::Promise<Status> done;
    node_.controller->propose(command, [done](Status status) { done.set(std::move(status)); });
    Status status = done.get();
    if (status || !status.error().retriable()) return status;
    net::sleep_for(kLookTime);
  }
}

// That has this node as it is, but for its life; null: there is none.
std::shared_ptr<const Image> Registration::last_image() {
  const auto kept = read_applied_image(*node_.shard);
  const auto disk_id = disk_id_of(*node_.shard);
  if (!ends_proved_ || !kept || !*kept || !disk_id || (*kept)->cluster_id != node_.cluster_id ||
      !check_served_level(**kept))
    return nullptr;
  const auto self = (*kept)->find_node(node_.config.node_id);
  return self && self->disk_id == *disk_id ? *kept : nullptr;
}

// Control loop. What a start would have ended with ends the process, and a new one says it.
void Registration::registered_late(const Status& status) {
  if (status) {
    parts_.registered();
    if (!node_.config.deployment_id.empty())
      node_.read_pool->submit(
          [&node = node_] { remember_deployment(*node.shard, node.config.deployment_id); });
  }
  if (status) return log::info("this node has registered with a controller again");
  if (status.error().code == ErrorCode::kShuttingDown) return;
  log::error("the controller rejected this node's registration",
             {{"error", status.error().name()},
              {"message", status.error().message},
              {"remedy", status.error().remedy()}});
  restart_();
}

}  // namespace andyx::server
