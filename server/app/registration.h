// Registers a starting node with the controller. It belongs to the thread that starts the server,
// and must outlive the node's controller.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>

#include "server/app/cluster_entry.h"
#include "server/app/cluster_parts.h"
#include "server/broker/loop/node.h"

namespace andyx::server {

// The polling interval of a node that is starting or stopping.
inline constexpr auto kLookTime = std::chrono::milliseconds(20);

class Registration {
 public:
  // `restart` is called on the control loop if a controller rejects a node that is already serving.
  Registration(Node& node, const ClusterEntry& entry, ClusterParts& parts, bool ends_proved,
               std::function<void()> restart);

  // Starts the node's controller, and blocks until the node is registered or can serve alone.
  Status register_node();
  // Makes register_node() fail with `error`. Any thread.
  void reject(const Error& error) { rejection_.hold(error); }
  // Returns whether register_node() has returned without a controller.
  bool is_alone() const { return alone_; }

 private:
  Status give_up(Error rejection);
  void raise_feature_level_if_alone();
  Status record_move();
  std::shared_ptr<const Image> last_image();
  void registered_late(const Status& status);

  Node& node_;
  const ClusterEntry& entry_;
  ClusterParts& parts_;
  const bool ends_proved_;
  const std::function<void()> restart_;
  ServiceHold rejection_;           // set if the node must give up waiting for its registration
  std::atomic<bool> alone_{false};  // serves what it has alone, until a controller knows it
};

}  // namespace andyx::server
