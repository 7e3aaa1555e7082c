// The machines of a run, and what an observer who sees inside all of them knows. It is never
// destroyed.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "server/core/metadata/image.h"
#include "tests/sim/cluster/nodes/machine.h"
#include "tests/sim/cluster/workload.h"

namespace andyx::simulation {

inline constexpr std::uint16_t kNodeNativePort = 6540, kNodeKafkaPort = 9092;

std::string describe_partition(const server::Topic& topic, const server::PartitionRecord& record);
// Returns whether the partition has a main, and all its replicas are in place and in sync.
bool is_complete(const server::Topic& topic, const server::PartitionRecord& record);

class Cluster {
 public:
  // Starts the first nodes, without waiting for them.
  explicit Cluster(const Plan& plan);

  const std::deque<Machine>& machines() const { return machines_; }  // members or not
  Machine& machine(NodeId id) { return machines_.at(id - 1); }
  std::vector<net::Address> addresses(std::uint16_t port) const;
  const std::vector<Machine*>& members() const { return members_; }
  bool has_spare() const { return used_machines_ < full_machines_; }
  // Starts a spare machine. Returns null if none is left.
  Machine* add_member();
  // Starts the machine of Plan::has_spare_broker. It can be called once.
  Machine& add_broker();
  // Waits until the metadata lacks the node, and fails the run if it ever has it again. It does not
  // stop the node.
  void remove_member(Machine& member);

  // Returns the newest image that a node has been seen with.
  std::shared_ptr<const server::Image> image();
  // Returns the node that leads in the highest epoch, or null.
  Machine* controller() const;
  // Returns an empty string if all members serve and all replicas are in place and in sync.
  std::string why_unhealthy();
  // Waits until why_unhealthy() returns an empty string.
  void await_replicas();
  // Returns a replica that the node stores on `disk`, or an empty string. It skips one topic.
  std::string find_replica_on(const Machine& node, const Disk& disk,
                              const std::string& skipped_topic = {});

  // Blocks until `obstacle` returns an empty string. The run fails under `rule` if that takes more
  // than a minute, counted from the latest disturb(). A main that waits for the replica of a node
  // that is down adds another minute, and a demoted node the five that its recovery can take.
  void await(std::string_view rule, const std::function<std::string()>& obstacle) const;
  void disturb() { disturbed_ = now(); }

 private:
  void start_member(Machine& added);
  void update_join_lists();
  std::string describe();

  std::deque<Machine> machines_;
  std::vector<Machine*> members_;
  std::size_t used_machines_;
  const std::size_t full_machines_;  // all but the spare broker
  std::vector<NodeId> removed_;
  std::shared_ptr<const server::Image> image_ = std::make_shared<server::Image>();
  Time disturbed_ = 0;
};

}  // namespace andyx::simulation
