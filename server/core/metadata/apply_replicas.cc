// Copies of a partition come and go: the steps of which moves are made.
#include <iterator>

#include "protocol/base/count_text.h"
#include "protocol/base/limits.h"
#include "server/core/metadata/apply_partitions.h"
#include "server/core/metadata/unknown_node.h"

namespace andyx::server {
namespace {

std::unexpected<Error> no_good(std::string why, std::string remedy) {
  return fail(ErrorCode::kBadArgument, std::move(why), std::move(remedy));
}

Status check_add(const Image& image, const PartitionRecord& partition,
                 const ChangeReplicasCommand& command) {
  const std::string which = "node " + std::to_string(command.add);
  const auto node = image.find_node(command.add);
  if (!node) return unknown_node(image, command.add);
  if (command.remove != 0 || command.demote != 0) {
    return no_good(
        "a replica cannot be added in the same change that removes or demotes "
        "another one",
        "Add the replica first, and wait until it has caught up.");
  }
  if ((node->roles & kBrokerRole) == 0)
    return no_good(which + " does not have the broker role, so it cannot hold replicas",
                   "Specify a node that has the broker role.");
  if (!node->alive)
    return no_good(which + " is offline", "Start the node, or specify another one.");
  if (node->draining)
    return no_good(which + " is draining, so it cannot receive replicas",
                   "Stop draining the node, or specify another one.");
  if (holds(partition.replicas, node->id))
    return no_good(which + " already holds a replica of this partition",
                   "Specify a node that has no replica of it.");
  if (partition.joining != 0) {
    return no_good(
        "the replica on node " + std::to_string(partition.joining) + " is still catching up",
        "Wait until it is in sync. Replicas are added one at a time.");
  }
  if (partition.moving_from != 0) {
    return no_good(
        "the replica on node " + std::to_string(partition.moving_from) + " is being moved",
        "Wait until the move completes. Replicas are added one at a time.");
  }
  if (partition.replicas.size() >= limits::kMaxCopiesPerPartition) {
    return fail(ErrorCode::kLimitReached, "a partition can have at most " +
                                              std::to_string(limits::kMaxCopiesPerPartition) +
                                              " replicas");
  }
  const NodeId from = command.moving_from;
  if (from != 0 && !holds(partition.replicas, from)) {
    return no_good("node " + std::to_string(from) + " has no replica of this partition to move",
                   "Specify a node that holds a replica.");
  }
  if (from != 0 && partition.is_reassigning())
    return no_good("the partition is being reassigned", "Wait for the reassignment, or cancel it.");
  if (from != 0 && command.observer) {
    return no_good("an observer never joins the in-sync set, so it cannot replace a replica",
                   "Add the node as a regular replica.");
  }
  return {};
}

// That `node` may leave the in-sync set for good, or is not in it.
Status check_leaves(const PartitionRecord& partition, NodeId node) {
  const std::string which = "node " + std::to_string(node);
  if (!holds(partition.replicas, node))
    return no_good(which + " has no replica of this partition",
                   "Specify a node that holds a replica.");
  if (node == partition.main) {
    return no_good(which + " is the partition's main, so its replica cannot be removed",
                   "Elect another main first.");
  }
  if (partition.main == 0 && holds(partition.eligible, node) && partition.eligible.size() == 1) {
    return fail(ErrorCode::kNotInSync,
                which + " holds the only replica that can become main without losing messages",
                "Wait until the partition has a main and another replica is in sync.");
  }
  if (!holds(partition.in_sync, node)) return {};
  const std::size_t left = partition.in_sync.size() - 1;
  if (left > 0 && left >= partition.min_in_sync) return {};
  return fail(ErrorCode::kNotInSync,
              "without " + which + ", the in-sync set would have " + count_text(left, "replica") +
                  ", but min-in-sync is " + std::to_string(partition.min_in_sync),
              "Add another replica and wait until it is in sync, or lower min-in-sync.");
}

// Returns true if the command ends the partition's move and keeps both of its replicas. Such a
// command specifies only the source of the move.
bool keeps_source(const PartitionRecord& partition, const ChangeReplicasCommand& command) {
  return command.add == 0 && command.remove == 0 && command.demote == 0 &&
         command.moving_from != 0 && command.moving_from == partition.moving_from;
}

Status check_change(const Image& image, const Topic& topic, const PartitionRecord& partition,
                    const ChangeReplicasCommand& command) {
  if (command.version != partition.version) {
    return fail(ErrorCode::kNotMain, "partition " + std::to_string(partition.index) + " of " +
                                         topic.name.path() + " now has version " +
                                         std::to_string(partition.version) + ", not " +
                                         std::to_string(command.version));
  }
  if (command.add != 0) return check_add(image, partition, command);
  if (keeps_source(partition, command)) return {};
  if (command.remove == 0 && command.demote == 0)
    return no_good("the request specifies no change",
                   "Specify a replica to add, remove or demote.");
  if (command.remove == command.demote)
    return no_good("a replica cannot be both removed and demoted",
                   "Specify different nodes to remove and to demote.");
  if (command.moving_from != 0)
    return no_good("only a replica that is being added can replace another one",
                   "Specify the node to move the replica to.");
  if (command.remove == 0) return check_leaves(partition, command.demote);
  if (partition.replicas.size() == 1)
    return fail(
        ErrorCode::kNotInSync,
        "node " + std::to_string(command.remove) + " holds the only replica of this partition",
        "Add another replica first.");
  if (auto status = check_leaves(partition, command.remove); !status) return status;
  if (command.demote == 0) return {};
  PartitionRecord without = partition;
  without.in_sync.erase(command.remove);
  without.eligible.erase(command.remove);
  return check_leaves(without, command.demote);
}

void leave_set(PartitionRecord& partition, NodeId node) {
  partition.in_sync.erase(node);
  partition.eligible.erase(node);
  if (partition.joining == node) partition.joining = 0;
}

}  // namespace

Result<PartitionRecord> record_after(const Image& image, const ChangeReplicasCommand& command) {
  const auto found = find_partition(image, command.topic_id, command.partition);
  if (!found) return std::unexpected(found.error());
  if (auto status = check_change(image, *found->topic, *found->record, command); !status) {
    return std::unexpected(status.error());
  }
  PartitionRecord changed = *found->record;
  if (keeps_source(changed, command)) changed.moving_from = 0;
  if (const NodeId node = command.add; node != 0) {
    changed.replicas.push_back(node);
    changed.moving_from = command.moving_from;
    if (command.observer) {
      changed.observers.push_back(node);
    } else {
      changed.joining = node;
    }
  }
  if (const NodeId node = command.remove; node != 0) {
    if (node == changed.moving_from) changed.assigned.replace(node, changed.replicas.back());
    leave_set(changed, node);
    changed.replicas.erase(node);
    changed.observers.erase(node);
    changed.moving_from = 0;
  }
  if (const NodeId node = command.demote; node != 0) {
    leave_set(changed, node);
    std::vector<NodeId> observers;  // in the order of the copies, as everywhere
    std::ranges::copy_if(changed.replicas, std::back_inserter(observers), [&](NodeId copy) {
      return copy == node || holds(changed.observers, copy);
    });
    changed.observers = observers;
  }
  ++changed.version;
  return changed;
}

}  // namespace andyx::server
