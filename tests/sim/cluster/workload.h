// The contract between a run and its clients. A workload has its own topics, clients and checks.
#pragma once

#include <array>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/net/tcp.h"
#include "server/core/base/queue_limits.h"
#include "tests/sim/cluster/runtime/history.h"
#include "tests/sim/cluster/runtime/process.h"

namespace andyx::simulation {

class Cluster;

enum class Profile : std::uint8_t {
  kCalm,     // no faults, and no changes by an operator
  kPlanned,  // only joins, moves, drains, removals and rolling restarts
  kFaulty,
};

inline constexpr std::array kZones{"zone-a", "zone-b", "zone-c"};

// What the seed has decided before the run begins.
struct Plan {
  Profile profile = Profile::kFaulty;
  std::uint32_t nodes = 3;  // at the start; a cluster of more than 3 keeps at least 3
  // A disk can be wiped, corrupted or removed, but only while the other replicas are complete.
  // Topics with fewer than three replicas must not be used then.
  bool loses_disks = false;
  bool recovers_metadata = false;    // by force, which fences `single` producers
  bool skips_days = false;           // the wall clocks jump by days while the clients are idle
  bool hits_only_followers = false;  // so no acks level may lose a message
  bool has_several_disks = false;
  bool has_spare_broker = false;        // a machine with only the broker role
  bool probes_mains = false;            // see kafka/main_probe.h
  bool has_object_store = false;        // then all topics are backed up, and usually tiered
  bool is_large = false;                // see run_at_scale()
  std::vector<std::string> features{};  // of the combined workload
  bool only_kills_nodes = false;        // so a worker can always reconnect in time
  std::vector<std::string> zones{};     // of the first nodes; every other node has its own
  Time distance = 0;  // between the first of kZones and the others, in each direction
  server::QueueLimits queue_limits{};
  bool limits_queue_size = false;  // Those limits can keep a job from running.
};

// A client reports here that it has completed some work, such as an acknowledged write. Use one for
// each partition, so that a single stuck partition is noticed.
struct Progress {
  std::string name;
  bool needs_all_nodes = false;  // otherwise, it must also advance while a minority is broken
  Time last = 0;

  void advance() { last = now(); }
};

// All functions can be called in any process.
class World {
 public:
  virtual ~World() = default;

  virtual const Plan& plan() const = 0;
  virtual Cluster& cluster() const = 0;
  // Return the addresses of all nodes that exist or may be added, as a DNS name would.
  virtual std::vector<net::Address> native_addresses() const = 0;
  virtual std::vector<net::Address> kafka_addresses() const = 0;

  // Starts a client on the host `name`, which network faults can hit. Only its workload kills or
  // pauses it, and only while has_faults() is true.
  virtual Process& start_client(const std::string& name, net::Task main) = 0;
  virtual bool has_faults() const = 0;
  // Returns whether producers have to rest, between their transactions. Consumers go on.
  virtual bool is_idle() const = 0;

  // The run fails if the result does not advance within a bound after the faults end, and while a
  // minority stays broken. Without faults, it must advance every few seconds until finish().
  virtual Progress& expect_progress(const std::string& name, bool needs_all_nodes) = 0;
};

// Its functions run in the operator's process, which no fault hits, while all nodes are healthy.
// They may block. A workload is never destroyed.
class Workload {
 public:
  virtual ~Workload() = default;
  // Creates the topics and starts the clients.
  virtual void start() = 0;
  // Stops the producers, waits a bounded time for the consumers, and checks the final state.
  virtual void finish() = 0;
  // Checks a new cluster that was restored from a consistent backup of any time of the run.
  // `is_complete` means that the backup began after finish().
  virtual void check_restored(bool /*is_complete*/) {}
};

// Returns when a replica outside the in-sync set last became the main of a partition, or 0. The
// argument is "TOPIC/INDEX", without the topic's namespace.
Time last_eligible_election(const std::string& partition);

struct WorkloadKind {
  std::string_view name;
  std::unique_ptr<Workload> (*create)(World& world);
};
std::vector<WorkloadKind> native_workloads();
std::vector<WorkloadKind> kafka_workloads();
std::vector<WorkloadKind> key_workloads();
WorkloadKind combined_workload();
std::vector<std::string> feature_names();

}  // namespace andyx::simulation
