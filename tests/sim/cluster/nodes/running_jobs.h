// A key-ordered queue whose workers are busy throughout a fault. It belongs to that fault, which
// must call finish().
#pragma once

#include <list>
#include <stop_token>
#include <string>
#include <vector>

#include "tests/sim/cluster/native/clients.h"
#include "tests/sim/cluster/nodes/faults.h"

namespace andyx::simulation {

// Some keys have a job that lasts until finish(), and the others a series of short ones. The run
// fails if a job starts while another handler has its key and has not been cancelled.
class RunningJobs {
 public:
  // Returns when every key is running. The queue's main is `preferred` if that has a replica.
  RunningJobs(const Fault& fault, const Machine& preferred);

  Machine& main() const;
  // Returns the host of a worker that has a long job.
  std::string busy_worker() const { return runs_.front().host; }
  // Starts another worker, which first connects to `server`.
  void add_worker(Machine& server);
  // From now on, the run also fails if a handler is cancelled.
  void require_locks() { keeps_locks_ = true; }
  // Requires that every key runs again, and deletes the queue. The fault must have ended.
  void finish();

 private:
  struct Run {
    std::string key, host;
    std::stop_token cancelled;
  };

  client::Outcome handle(const client::Job& job, const std::stop_token& cancelled);
  void await_all_keys() const;

  const Fault& fault_;
  Rng rng_ = random_stream("running jobs");
  std::vector<Process*> workers_;
  std::list<Run> runs_;  // the oldest is first
  bool keeps_locks_ = false;
};

}  // namespace andyx::simulation
