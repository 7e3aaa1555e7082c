// What users see while nodes are sick: whether their writes and transactions continue, which nodes
// are demoted, and what `problems` says. It belongs to one fault, which must call finish().
#pragma once

#include <deque>
#include <functional>
#include <vector>

#include "tests/sim/cluster/native/clients.h"
#include "tests/sim/cluster/nodes/faults.h"

namespace andyx::simulation {

// Writes one message to each partition of its own topic in every round. The other clients rest
// meanwhile, which saves time.
class WatchedWrites {
 public:
  using Nodes = std::vector<NodeId>;
  struct Options {
    std::size_t payload_bytes = 2'000;
    bool has_transactions = false;  // of several Kafka producers, in the same topic
  };

  static constexpr const char* kTopic = "watched";
  static constexpr Time kFastWithin = 30 * kSecond;

  // Returns when the nodes have run for long enough to be judged.
  WatchedWrites(const Fault& fault, Options options);

  // Fails the run if writes or transactions pause for too long, or if a node other than the
  // suspects is demoted. It returns early, with true, if `is_done` does.
  bool watch(Time duration, const Nodes& suspects, const std::function<bool()>& is_done = {});
  // Permits another pause, because something else has just failed.
  void disturb() { disturbed_ = now(); }
  // From now on, the run fails if this node is online without being demoted. 0 ends that.
  void require_demotion(NodeId node) { demoted_ = node; }
  // Stops or kills a node, and waits until it is back. Writes may pause meanwhile.
  void restart(Machine& node, const Nodes& suspects);

  // The writes must be fast, and the mains must stay where they are.
  void require_calm(const Nodes& suspects);
  // A problem must name only suspects. Asks a healthy node, because they can have another view.
  static void require_blame(const Nodes& suspects, Machine& asked);
  // At most `limit` suspects may be offline or demoted. No other node may be, or be reported so.
  void require_verdicts(const Nodes& suspects, std::size_t limit, Machine& asked) const;

  client::Admin& admin() { return admin_; }
  // Waits until the cluster has recovered, and deletes the topic. Returns true.
  bool finish();

 private:
  void write(std::size_t payload_bytes);
  void commit_transactions(Time& committed);
  void check_demotions(const Nodes& suspects, bool may_be_starting) const;
  std::uint64_t count_elections() const;

  const Fault& fault_;
  const std::uint32_t partitions_;
  client::Client client_ = native::connect(fault_.clients);
  client::Admin admin_ = client_.admin();
  Process* writer_ = nullptr;
  std::vector<Process*> transactional_producers_;
  std::deque<Time> commits_;  // the latest of each of them
  std::vector<Time> round_durations_;
  Time round_ended_ = now(), disturbed_ = now();
  NodeId demoted_ = 0;
  bool is_finishing_ = false;
};

WatchedWrites::Nodes ids_of(const std::vector<Machine*>& machines);

}  // namespace andyx::simulation
