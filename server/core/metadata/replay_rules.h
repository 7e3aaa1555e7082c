// The rules that a feature level has added to existing commands. A stored entry is replayed at the
// level at which it was written, and must give the same image as it did then. Only the code that
// applies entries may test these rules, because all of them hold while a node serves. A level that
// only accepts more needs no rule, because a rejected command is never written. Pure; any thread.
#pragma once

#include <cstdint>
#include <utility>

#include "server/core/metadata/image.h"

namespace andyx::server {

// The value of a rule is the first level at which it holds.
enum class ReplayRule : std::uint32_t {
  kUsersHaveSha512Verifiers = 1,
  kRegistrationsHaveZones = 1,
  kRegistrationsCheckDisks = 1,  // for an empty or outdated data directory
  kDefaultFactorGrows = 1,

  kSingleReplicaStaysInSync = 2,  // also in a topic with a higher replication factor
  kUserWithoutGrantsKeepsTenant = 2,
  kProducerIdsFollowClock = 2,

  kDiskHasOneNodeId = 3,
  kReassignmentKeepsMinInSync = 3,
  kDeletedTopicsAreRemembered = 3,
  kTopicIdsFollowClock = 3,
  kRemovedNodesAreRemembered = 3,
  kTopicsHaveKeyIndexes = 3,

  kRedrivesAreNotIndexed = 4,
  kProtectionCoversSchemas = 4,
  kProtectionKeepsLifetimes = 4,

  kKeptLifetimeIsMinimum = 5,
  kWritableTopicRestartsRetention = 5,
  kReplicasLeaveTogether = 5,
  kGivenUpReplicasAreRecorded = 5,
  kLostKeyVersionsAreSkipped = 5,

  kUnprovedKeyVersionsAreSkipped = 6,
  kMainReleasesEligible = 6,
  kSlowVerdictOutlastsRestart = 6,
};

inline bool follows_rule(const Image& image, ReplayRule rule) {
  return std::to_underlying(image.feature_level) >= std::to_underlying(rule);
}

}  // namespace andyx::server
