// One node's host, disk and supervisor. Its process does what run_server_command() does around
// a real Server. A machine is never destroyed.
#pragma once

#include <memory>
#include <set>
#include <string>

#include "server/base/config.h"
#include "tests/sim/cluster/disk/disk.h"
#include "tests/sim/cluster/runtime/process.h"

namespace andyx::server {
struct Node;
}

namespace andyx::simulation {

class Machine {
 public:
  // The node does not run until the first release().
  Machine(server::Config config, bool may_fail);

  NodeId id() const { return config_.node_id; }
  const std::string& host() const { return config_.listen.host; }
  server::Config& config() { return config_; }  // of the next start
  Disk& disk() const { return *disk_; }
  Process* process() const { return process_; }  // null if none is running
  server::Node* node() const { return node_; }   // null unless it has started and is not stopping
  server::Node* stopping_node() const { return stopping_node_; }  // null unless it is stopping
  // Returns the latest incarnation that was asked to stop.
  std::uint64_t stopped_incarnation() const { return stopped_incarnation_; }

  // Each of these keeps the node down until a matching release(), so they can overlap.
  void kill();
  void cut_power();
  void stop();  // works like SIGTERM, and blocks until the process has ended
  void release();
  // Sets the error of the wall clock, which outlasts restarts.
  void set_clock_error_us(std::int64_t error_us);
  // Permits the node to end by itself, and to fail when it starts, in every profile.
  void expect_removal() { is_leaving_ = true; }

 private:
  void start_if_released();
  void run_server();
  void end_process(Disk::Unsynced unsynced);

  server::Config config_;
  const bool may_fail_;
  bool is_leaving_ = false;
  std::shared_ptr<Disk> disk_;
  Process* process_ = nullptr;
  server::Node* node_ = nullptr;
  server::Node* stopping_node_ = nullptr;
  Fiber* main_thread_ = nullptr;  // set once the process handles signals
  std::uint32_t holds_ = 1;
  std::uint64_t stopped_incarnation_ = 0;
  std::set<std::uint64_t> incarnations_;  // of all starts that have succeeded
  std::int64_t clock_error_us_ = 0;
};

}  // namespace andyx::simulation
