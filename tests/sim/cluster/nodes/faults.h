// The kinds of faults, and of an operator's changes. Each is a function that runs in the operator's
// process: it breaks something, waits, and repairs it.
#pragma once

#include <span>
#include <string_view>

#include "tests/sim/cluster/nodes/clients.h"
#include "tests/sim/cluster/nodes/log_checker.h"
#include "tests/sim/cluster/nodes/operator.h"

namespace andyx::simulation {

// What one fault works with.
struct Fault {
  Cluster& cluster;
  Clients& clients;
  Operator& admin;
  LogChecker& logs;
  Rng& rng;
  std::string_view name{};
  bool is_lasting = false;  // it ends only after the clients have progressed in spite of it

  // Returns a member, which is often the controller or a main.
  Machine& victim() const;
  // Records the fault, and blocks for as long as it lasts.
  void hold(std::string_view target, Time longest = 6 * kSecond) const;
};

std::vector<Machine*> shuffled_members(const Fault& fault);
// Returns whether every partition has three replicas in sync.
bool can_lose_disk(Cluster& cluster);
// Returns whether, in addition, no partition can commit on one disk. Otherwise, the product makes
// no promise for an outdated disk.
bool commits_on_two_disks(Cluster& cluster);
// Returns a function that restores the logs of one of the node's disks, but not its metadata.
std::function<void()> snapshot_one_disk(const Machine& node, Rng& rng);
// A snapshot of a voter that is closer than this to another voter's stop can pass for a power cut.
inline constexpr Time kSnapshotMargin = 2'500 * kMs;

struct FaultKind {
  enum class Timing : std::uint8_t {
    kAny,          // overlaps with other faults
    kProcedure,    // the same, but not with another procedure
    kFromHealthy,  // begins in a healthy cluster; other faults can follow
    kReplacement,  // the same, but no procedure can follow
    kAlone,        // has a healthy cluster to itself
    kLasting,      // the same, after the other faults
    kFinal,        // after the workloads have finished
    kDisaster,     // last of all; the run then restores a backup
  };

  std::string_view name;
  bool (*run)(const Fault& fault);  // returns false if it was not possible
  Timing timing = Timing::kAny;
  std::uint32_t permille = 400;  // of the seeds that use it
  std::uint32_t limit = 1'000;   // in one run
  std::uint32_t min_nodes = 1;
  bool is_planned = false;

  bool is_procedure() const {
    return timing == Timing::kProcedure || timing == Timing::kReplacement;
  }
  bool is_disk_drill() const {
    return name == "give-up-disks" || name == "two-failed-disks" || name == "abandoned-hung-disk";
  }
  bool loses_disks() const {
    return timing == Timing::kFromHealthy || timing == Timing::kReplacement ||
           name == "two-wiped-disks" || name == "outdated-disk" || name == "rival-snapshot" ||
           name == "power-cuts" || name == "clock-at-start" || is_disk_drill();
  }
};

std::span<const FaultKind> fault_kinds();

}  // namespace andyx::simulation
