// An operator who follows docs/operate/clusters.md, with the real client. Every function blocks. A
// procedure outlasts faults, and fails the run if it does not complete once they are over.
#pragma once

#include <functional>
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
  // Creates and deletes a topic.
  void change_metadata();

  // Moves a random replica or main. This can overlap with anything.
  bool move();

  // Only one of these procedures may run at a time. They return false if they are not possible.
  bool add_node();
  bool drain_briefly();
  bool remove_node();
  bool restart_in_turn();
  bool shrink_to_one_node();

 private:
  // Repeats a request until it succeeds or fails with `done`.
  void insist(std::string_view what, const std::function<Status()>& request,
              ErrorCode done = ErrorCode::kOk);
  void set_draining(NodeId node, bool is_on);
  void drain_and_remove(Machine& member);
  void await_start(const Machine& member);

  Cluster& cluster_;
  Rng rng_ = random_stream("operator");
  client::Client client_;
  client::Admin admin_ = client_.admin();
};

}  // namespace andyx::simulation
