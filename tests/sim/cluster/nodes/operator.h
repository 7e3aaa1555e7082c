// An operator who follows docs/operate/clusters.md, with the real client. Every function blocks. A
// procedure outlasts faults, and fails the run if it does not complete once they are over.
#pragma once

#include <functional>
#include <set>
#include <string>

#include "andyx/client.h"
#include "tests/sim/cluster/nodes/cluster.h"

namespace andyx::simulation {

class Operator {
 public:
  // Waits until the cluster has formed.
  explicit Operator(Cluster& cluster);

  // Waits until the cluster is healthy and reports so. No procedure may be running.
  void await_health();
  // Ends the drains of requests that timed out and took effect late. Returns whether there were
  // any.
  bool end_late_drains();
  // Waits until only losses and the expected codes are listed. With `has_backlogs`, the workloads
  // have left messages.
  void await_no_problems(bool has_backlogs, const std::vector<std::string_view>& expected_codes);
  // Creates and deletes a topic.
  void change_metadata();
  void create_topic(const std::string& name, std::uint32_t partitions);
  void delete_topic(const std::string& name);
  bool elect(const std::string& topic, std::uint32_t partition, NodeId node);
  // Makes a node the main, and accepts the loss of the messages that it lacks.
  void force_election(const std::string& topic, std::uint32_t partition, NodeId node);
  void pause_balancing();
  void tier_all_topics();
  // Waits for a consistent backup. It takes the store over if the metadata was recovered by force.
  void back_up();

  // Moves a random replica or main. This can overlap with anything.
  bool move();
  bool move_partition_of(const server::Topic& topic);
  // Creates a topic, writes to it, and deletes it during a move. This too can overlap.
  bool delete_moving_topic();

  // Only one of these procedures may run at a time. They return false if they are not possible.
  bool add_node();
  bool drain_briefly();
  bool remove_node();
  bool restart_in_turn();
  bool shrink_to_one_node();
  // Gives a topic with three replicas another replication factor for a few seconds.
  bool replicate_briefly(std::uint32_t factor);
  void drain_and_remove(Machine& member);  // and stops it
  // These are its steps.
  void drain(const Machine& member);
  void remove(Machine& member);

 private:
  // Repeats a request until it succeeds or fails with `done`.
  void insist(std::string_view what, const std::function<Status()>& request,
              ErrorCode done = ErrorCode::kOk);
  void set_draining(NodeId node, bool is_on);
  void restore_replication_factors();
  void stop_awaiting(NodeId dead);
  void await_start(const Machine& member);

  Cluster& cluster_;
  Rng rng_ = random_stream("operator");
  client::Client client_;
  client::Admin admin_ = client_.admin();
  std::set<TopicId> altered_topics_;
};

}  // namespace andyx::simulation
