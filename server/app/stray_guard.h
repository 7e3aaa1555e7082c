// Stops the writes of a single-node cluster that was created by mistake at the address of another
// cluster's member, typically because that member lost its disk and has no --join. The finding is
// stored, so that it survives a restart at the same address. Part of the composition root.
//
// Threads: claimed() may be called from any thread, and start() and close() on the control loop.
#pragma once

#include <atomic>
#include <memory>
#include <string>

#include "server/broker/loop/node.h"
#include "server/core/cluster/introduction.h"

namespace andyx::server {

class StrayGuard {
 public:
  explicit StrayGuard(Node& node) : node_(node) {}

  // Releases the hold that the node has had since its start, unless the node is a stray.
  void start();
  void close() { timer_.reset(); }
  // A node of another cluster expects one of its members here.
  void claimed(const NodeCard& caller);

 private:
  std::string stored_prefix() const;
  void stop_writes();
  Error reason() const;

  Node& node_;
  std::atomic<bool> watching_{false};
  std::string other_cluster_;
  std::unique_ptr<net::Loop::Timer> timer_;
};

}  // namespace andyx::server
