// Decides whether a main that does not trust its disk may serve. The members of a partition are its
// in-sync and eligible replicas. Each of them had every committed record, so if only one disk is
// outdated, the more recent of two members' logs is complete. No timer ends the wait for that
// evidence.
//
// Pure functions; any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "server/core/replication/replication_record.h"

namespace andyx::server {

struct LogEnd {
  MainEpoch last_epoch = 0;  // 0 if the log has never had a record since it was reset
  Offset offset = 0;
  MainEpoch synced_epoch = 0;  // see synced_epoch.h
};

// How another replica's log compares with the main's.
enum class Recency : std::uint8_t {
  kBehind,
  kEqual,
  kLonger,      // it continues the main's log
  kLaterEpoch,  // it is more recent, but may lack some of the main's records
};

Recency recency_of(LogEnd other, LogEnd own);
constexpr bool is_ahead(Recency recency) { return recency > Recency::kEqual; }

// A log has no recency until the replica has fetched it in this epoch.
struct ComparedReplica {
  NodeId node = 0;
  std::optional<Recency> messages{}, internal{};
  bool is_damaged = false;   // so what it has beyond the main's end may be unreadable
  bool is_given_up = false;  // An operator has accepted the loss of its node.
};

struct ComparisonInput {
  const ReplicationRecord& record;
  std::span<const ComparedReplica> others;  // all replicas but the main
  std::uint64_t waited_ms = 0;
  std::uint64_t patience_ms = 0;  // for online replicas whose response is not essential
  bool stopped_cleanly = false;   // which proves that the disk is not outdated
  bool is_damaged = false;        // the main's replica is being repaired
  bool accepts_loss = false;      // the topic has unclean-election
};

struct ComparisonVerdict {
  enum class Kind : std::uint8_t {
    kServe,
    kServeUnverified,  // the other members, such as `node`, are given up
    kWait,             // for `node`, or for the repair if that is 0
    kHandOver,         // to the member `node`
    kForceElection,    // of `node`, which is no member but has the best remaining log
  };
  Kind kind = Kind::kWait;
  NodeId node = 0;

  bool operator==(const ComparisonVerdict&) const = default;
};

ComparisonVerdict judge_comparison(const ComparisonInput& input);

// Returns whether a replica other than the main is a member.
bool has_other_member(const ReplicationRecord& record);

}  // namespace andyx::server
