#include "server/api/cluster_requests.h"

#include <limits>
#include <utility>

#include "server/base/join_list.h"
#include "server/broker/assembly/broker_loop.h"
#include "server/broker/calls/over_mains.h"
#include "server/broker/loop/across_loops.h"
#include "server/broker/loop/log_ids.h"
#include "server/broker/replica/partition.h"
#include "server/broker/session/session.h"
#include "server/core/cluster/cluster_status.h"

namespace andyx::server {

void propose_for_node(FromNode admitted, const Uuid& command_id, ByteSpan wish,
                      Done<ProposalAnswer> done) {
  admitted.loop().node().controller->propose_for(command_id, wish, std::move(done));
}

// ---- Members ----

namespace {

// One with a Raft peer has nothing to do where a database has the metadata.
Status check_metadata_store(const Image& image, const NodeSpec& node) {
  if (node.peer_port == 0 || !metadata_in_database(image)) return {};
  return fail(ErrorCode::kBadArgument,
              "this cluster stores its metadata in a database, but the joining node is "
              "configured for Raft",
              "Start the node with --roles broker, or with the same --metadata-store "
              "as the other metadata nodes.");
}

// What can be told here, before anything is proposed.
Status check_joining(const Image& image, const NodeSpec& node, const std::string& cluster_id) {
  const std::string cluster = image.cluster_id.text();
  if (!cluster_id.empty() && cluster_id != cluster) {
    return fail(ErrorCode::kWrongCluster,
                "this is cluster " + cluster + ", but the data directory of node " +
                    std::to_string(node.node_id) + " belongs to cluster " + cluster_id,
                "Specify a node of the right cluster with --join, or start the node with "
                "an empty data directory.");
  }
  const auto known = image.find_node(node.node_id);
  if (known != nullptr && known->disk_id != node.disk_id && !node.empty) {
    return fail(ErrorCode::kNodeConflict,
                "node id " + std::to_string(node.node_id) + " is already used by the node at " +
                    net::Address{known->host, known->port}.text() + " with disk id " +
                    known->disk_id.text(),
                "Use that node's data directory, or a new --node-id.");
  }
  return known != nullptr && !node.empty ? Status{} : check_metadata_store(image, node);
}

}  // namespace

void take_in(FromNode admitted, NodeSpec node, const std::string& cluster_id,
             Done<std::shared_ptr<const Image>> done) {
  if (auto checked = check_joining(admitted.image(), node, cluster_id); !checked)
    return done(std::unexpected(checked.error()));
  if (auto held = admitted.loop().node().hold.reason(); held && !held->retriable())
    return done(fail(ErrorCode::kUnreachable, held->message));
  // The joining node keeps retrying after this error, so the nodes can be started in any order.
  if (const Config& config = admitted.loop().node().config; must_stay_alone(config)) {
    return done(fail(ErrorCode::kUnreachable,
                     "node " + std::to_string(config.node_id) +
                         " accepts no other member, because its --join names no other node",
                     "Set --join on that node to the addresses of all nodes, and restart it."));
  }
  Controller& controller = *admitted.loop().node().controller;
  controller.propose(std::move(node),
                     [&controller, done = std::move(done)](const Status& registered) mutable {
                       if (!registered) return done(std::unexpected(registered.error()));
                       done(controller.image());
                     });
}

void take_heartbeat(FromNode admitted, NodeReport report, Done<NodeSessions::Answer> done) {
  Session& session = admitted.session();
  session.carries_heartbeats();
  report.connection = session.id();
  on_control_loop(admitted.loop(),
                  [id = session.node_id(), incarnation = session.node_incarnation(),
                   report = std::move(report), done = std::move(done)](Result<Node*> node) mutable {
                    if (!node) return done(std::unexpected(node.error()));
                    if (NodeSessions* const sessions = (*node)->sessions)
                      return done(sessions->heartbeat(id, incarnation, report));
                    done(fail(ErrorCode::kNotController,
                              "node " + std::to_string((*node)->config.node_id) +
                                  " is not the controller and does not accept heartbeats"));
                  });
}

// ---- Replicas ----

namespace {

void pull_here(CoreLoop& owner, const std::vector<ReplicaPull>& pulls,
               const std::shared_ptr<ReplicaLink>& link, std::size_t max_bytes,
               std::uint32_t max_wait_ms) {
  for (const ReplicaPull& pull : pulls) {
    if (auto* partition = broker_of(owner).find_copy(pull.partition))
      partition->replicated_log(pull.internal).fetch(pull.entry, link, max_bytes, max_wait_ms);
    else if (!pull.entry.progress_only)  // not here yet, or no more: the replica asks again
      broker_of(owner).replication().pulls.send_answer(
          link, refusal_of(pull.partition, pull.internal, pull.entry));
  }
}

}  // namespace

void pull_replicas(FromNode admitted, const std::vector<ReplicaPull>& pulls,
                   const std::shared_ptr<ReplicaLink>& link, std::size_t max_bytes,
                   std::uint32_t max_wait_ms) {
  CoreLoop& here = admitted.loop();
  Node& node = here.node();
  std::vector<std::vector<ReplicaPull>> by_loop(node.loops.size());
  for (const ReplicaPull& pull : pulls)
    by_loop[node.loop_of(pull.partition).index()].push_back(pull);
  for (std::uint32_t index = 0; index < by_loop.size(); ++index) {
    if (by_loop[index].empty()) continue;
    CoreLoop& owner = *node.loops[index];
    auto run = [&owner, own = std::move(by_loop[index]), link, max_bytes, max_wait_ms] {
      pull_here(owner, own, link, max_bytes, max_wait_ms);
    };
    if (&owner == &here)
      run();
    else
      owner.net_loop().post(std::move(run));
  }
}

namespace {

// Any loop; `done` on `here`.
void read_from_disk(CoreLoop& here, storage::LogId log, Offset from, Offset to,
                    Done<CopyRange> done) {
  here.off_loop([&here, log, from, to, done = std::move(done)]() mutable {
    auto read = Healing::read_range(*here.node().shard, log, from, to);
    here.net_loop().post(
        [read = std::move(read), done = std::move(done)]() mutable { done(std::move(read)); });
  });
}

}  // namespace

void read_tail(FromNode admitted, PartitionId partition, Offset from, MainEpoch last_epoch,
               Done<CopyRange> done) {
  CoreLoop& here = admitted.loop();
  CoreLoop& owner = here.node().loop_of(partition);
  owner.net_loop().post(
      [&here, &owner, partition, from, last_epoch, done = std::move(done)]() mutable {
        Partition* const copy = broker_of(owner).find_copy(partition);
        if (copy != nullptr && copy->replicated_log(false).gives_tail(from, last_epoch)) {
          return read_from_disk(here, data_log(partition), from, std::numeric_limits<Offset>::max(),
                                std::move(done));
        }
        here.net_loop().post([done = std::move(done)]() mutable { done({}); });
      });
}

void read_copy(FromNode admitted, PartitionId partition, bool internal, Offset from, Offset to,
               Offset compact_to, Done<CopyRange> done) {
  CoreLoop& here = admitted.loop();
  CoreLoop& owner = here.node().loop_of(partition);
  const storage::LogId log = internal ? internal_log(partition) : data_log(partition);
  owner.net_loop().post([&here, &owner, partition, log, from, to, compact_to,
                         node = admitted.session().node_id(), done = std::move(done)]() mutable {
    const bool repairs = from < to;
    if (repairs) broker_of(owner).healing().asked_by(partition, node);
    Partition* const copy = broker_of(owner).find_copy(partition);
    if (copy != nullptr && compact_to != 0) copy->compaction().wanted(compact_to, repairs);
    // A kept log may belong to another topic, unless the partition has opened it.
    if (copy != nullptr || !here.node().kept_logs.contains(log))
      return read_from_disk(here, log, from, to, std::move(done));
    here.net_loop().post([done = std::move(done)]() mutable {
      done(fail(ErrorCode::kUnknownPartition, "the partition is not open on this node"));
    });
  });
}

}  // namespace andyx::server
