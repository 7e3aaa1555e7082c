// Brokers in the simulator whose metadata the test case writes, so that it can hold them in a state
// that a controller would end immediately. Each has one event loop, and the real listener and
// links. The rules of record_rules.h change the partitions of the only topic. A case uses one
// cluster, in the operator's process.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "server/broker/assembly/broker_loop.h"
#include "server/broker/loop/replication_control.h"
#include "server/broker/replica/partition.h"
#include "tests/server/broker/kept_disk.h"
#include "tests/sim/cluster/scripted/waiting.h"

namespace andyx::server::testing {

inline constexpr PartitionId kPartition = 5;  // the first one; the others follow
inline constexpr TopicId kTopic = 3;          // its name is "orders"
inline constexpr SubscriptionId kSubscription = 9;
inline constexpr ProducerId kProducer = kInternalProducers + 1;

enum class DiskKind : std::uint8_t { kSimulated, kRocksDb };

struct Copies {
  std::vector<NodeId> replicas;  // the first one is the main
  std::vector<NodeId> in_sync = replicas;
  std::vector<NodeId> observers{};
  std::uint32_t min_in_sync = 1;
};

// Functions without a partition's index refer to the first partition.
class ScriptedCluster final : private ReplicationControl {
 public:
  ScriptedCluster(NodeId nodes, const std::vector<Copies>& partitions,
                  DiskKind kind = DiskKind::kSimulated);
  ScriptedCluster(NodeId nodes, const Copies& copies, DiskKind kind = DiskKind::kSimulated)
      : ScriptedCluster(nodes, std::vector<Copies>(1, copies), kind) {}
  ~ScriptedCluster();

  static net::Address address(NodeId id);
  void start(NodeId id);  // as a new incarnation
  void kill(NodeId id);   // the writes that its disk holds back are lost
  void wipe(NodeId id);   // while it is down
  // Makes the replicas of later starts open as unconfirmed, as they do in a real cluster.
  void distrust_disks() { distrusts_disks_ = true; }
  KeptDisk& disk(NodeId id) { return *members_.at(id).disk; }
  // Resets the connections between two nodes, and blocks new ones.
  void cut(NodeId a, NodeId b);
  // Ends all cuts, and waits until the running nodes reach each other.
  void heal();

  ReplicationRecord record() const;
  NodeId main() const { return record().main; }
  const DiscardedRanges& discarded() const { return partitions_.front().discarded; }
  void lose(NodeId id);     // ends its session, which may elect another main
  void find(NodeId id);     // restores its session
  void give_up(NodeId id);  // as cluster replace --accept-data-loss does
  void elect(NodeId id);
  void change(const std::function<void(PartitionRecord&)>& edit, std::uint32_t index = 0);
  void add_partitions(const std::vector<Copies>& partitions);
  void subscribe(protocol::StartKind from, protocol::SubscriptionType type = {});  // as "s"
  void deafen(NodeId id) { deaf_.insert(id); }  // it receives no metadata until hear()
  void hear();
  std::size_t proposals() const { return proposals_; }
  bool says_failing() const { return is_failing_; }  // the last report about any node's fetches

  void run(NodeId id, const std::function<void(BrokerLoop&)>& work);
  // Tests `condition` on the node's loop, as wait_until() does.
  bool until(NodeId id, const std::function<bool(Partition&)>& condition, std::uint32_t index = 0);
  bool until_serving(NodeId id) {
    return until(id, [](Partition& replica) { return replica.serving(); });
  }
  // Sends a request over the link between two nodes, and waits for the response.
  link::Reply call(NodeId from, NodeId to, const NodeLinks::Fill& fill);

  // These send a batch with one message of the idempotent producer kProducer.
  static std::string payload(std::uint64_t sequence, std::size_t bytes = 100);
  static SharedBytes batch(std::uint64_t sequence, std::size_t bytes = 100,
                           TimeUs deliver_at_us = 0);
  net::Promise<Status> begin_produce(NodeId id, SharedBytes bytes, std::uint32_t index = 0);
  Status produce(NodeId id, std::uint64_t sequence, std::size_t bytes = 100,
                 TimeUs deliver_at_us = 0);                                    // with acks quorum
  net::Promise<ErrorCode> produce_lightly(NodeId id, std::uint64_t sequence);  // with acks main

  // Returns the payloads of all messages in a log on the node's disk.
  std::vector<std::string> log(NodeId id, storage::LogId log);
  LocalCopy copy(NodeId id);

 private:
  struct Member {
    NodeRecord record;
    std::unique_ptr<KeptDisk> disk;
    bool is_wiped = false;
    simulation::Process* process = nullptr;
    BrokerLoop* loop = nullptr;  // null while the node is down
  };

  void propose_in_sync(TopicId, std::uint32_t index, const SetProposal& proposal) override;
  void ask_new_epoch(TopicId, std::uint32_t index, MainEpoch epoch) override;
  void hand_over(TopicId, std::uint32_t index, MainEpoch epoch,
                 const ComparisonVerdict& verdict) override;
  void report_discarded(TopicId, std::uint32_t index, DiscardedRange range) override;
  void pulls_failing(PartitionId, bool failing) override { is_failing_ = failing; }
  void copy_damaged(PartitionId, bool) override {}
  std::uint64_t heard_controller_ms() const override { return replication_now_ms(); }

  void launch(Member& member);
  void apply(std::uint32_t index, const std::function<void(ReplicationRecord&)>& rule);
  void change_session(NodeId id, const NodeRecord& next,
                      const std::function<void(ReplicationRecord&)>& rule);
  void publish();

  const DiskKind kind_;
  std::map<NodeId, Member> members_;
  std::set<std::pair<NodeId, NodeId>> cuts_;
  std::set<NodeId> deaf_;
  Topic topic_;
  std::vector<PartitionRecord> partitions_;
  std::shared_ptr<const Image> image_ = std::make_shared<Image>();
  std::size_t proposals_ = 0;
  bool distrusts_disks_ = false;
  bool is_failing_ = false;
};

// Returns the body of a frame.
template <typename Table>
frame::Body body_of(flatbuffers::Offset<Table> table) {
  return {static_cast<std::uint8_t>(protocol::BodyTraits<Table>::enum_value), table.Union()};
}

}  // namespace andyx::server::testing
