// Known faults of the pure cores, to show that the simulator of a cluster can fail. Compiled in
// only where the build defines ANDYX_INJECTED_FAULTS (a library of the tests); elsewhere injected()
// is false at compile time and nothing of it remains. Here, because the cores of server and client
// share no other folder.
#pragma once

#include <cstdint>

namespace andyx {

enum class InjectedFault : std::uint8_t {
  kNoFault,
  // In the main.
  kShrinkBeforeMetadata,     // a member that is to leave is no longer waited for
  kGrowBeforeMetadata,       // a joiner counts for min-in-sync before the metadata says so
  kJoinerNotRequired,        // nor is the joiner of a pending growth waited for
  kTwoPendingChanges,        // a second change is proposed, and the joiner of the first forgotten
  kJoinsBelowElectionEnd,    // a joiner needs only what the new main knows to be committed
  kCommitBelowMinInSync,     // the set's size is not looked at
  kUnmatchedCounts,          // a durable offset counts although the epochs diverge
  kStaleIncarnationCounts,   // fetches of an earlier life of a replica count
  kDuplicateAnsweredEarly,   // a duplicate is answered at once
  kServesBeforeElectionEnd,  // a new main serves reads before its log end is committed
  kInFlightNotStored,        // what is in flight when the set gets too small is called not stored
  kAcksAfterEpoch,           // what is in flight when the epoch ends is acknowledged
  kAcksWhenCutOff,           // main acks although the controller has long been silent
  kReusesSentOffsets,        // offsets of refused appends are given again, replicas have them
  // In the comparison of logs after a start.
  kTrustsOwnDisk,          // a restarted main serves without a comparison
  kIgnoresOfflineMembers,  // it does not wait for the only other member if that is offline
  kTruncatesRecentLog,     // it makes a more recent log truncate during the comparison
  kSkipsSyncedEpoch,       // inherited records are committed without a proof of the epoch
  kVotesWithoutWaiting,    // a starting voter does not wait to learn the logs of the others
  // In the replica.
  kTruncatesToCommitted,  // a new epoch cuts the log to the committed offset
  kCommitsBeyondDurable,  // the main's committed offset is taken as it is
  kTakesStaleAnswers,     // answers to earlier requests are taken
  // In the controller's rules.
  kStaleProposalAccepted,    // the version of a proposal is not compared
  kDeadIncarnationAccepted,  // the incarnations of a proposal are not compared
  kWipedReplicaStays,        // a node with a new disk stays in the set
  kSameEpochAfterRestart,    // a main that restarted goes on under its epoch
  kEligibleForEver,          // eligible members stay so when the set is whole again
  kElectsAnyReplica,         // a replica outside the set becomes main when nobody else is there
  kElectsIneligible,         // elections take who is neither in the set nor eligible
  kForgetsReplicaRole,       // a lost node leaves the sets of those partitions only that it leads
  kMoveDropsSourceEarly,     // a move takes the old copy away before the new one is in sync
  // In the partition.
  kRefusedStillKnown,  // a refused append stays a producer's last one
  // In the subscription and its coordinator.
  kCursorStateNotCarried,    // a new main reads no answers back
  kLatestEvaluatedAgain,     // a new main begins at its own end where nothing is answered yet
  kSnapshotWithoutRanges,    // a snapshot of a cursor is its floor only
  kStaleAttachAccepted,      // a stream of an attach epoch that was superseded
  kGrantsBeforeDrained,      // a partition changes its consumer before the old one has drained
  kCoordinatorEpochsRepeat,  // a new coordinator gives the epochs of the one before again
  kCancellationsForgotten,   // a new main does not replay the cancelled offsets
  kAcquiredKeyStaysFree,     // a share consumer's first delivery does not occupy its key
  kBackoffFreesKey,          // a message that waits for its back-off does not block its key
  kBackoffForgotten,         // a new main redelivers without the rest of the back-off
  kDelayIgnored,             // a delayed message is delivered as soon as delivery reaches it
  kLateAckRejected,  // the ack of a job whose lock has expired fails while another worker holds it
  kClaimsIgnored,    // a new main delivers without waiting for the workers of its predecessor
  kWorkerSharesKey,  // a worker gets the next job of a key that it already holds
  kBusyKeysNotDeferred,  // the backlog of a busy key fills the look-ahead permanently
  kLockNeverExpires,     // an extension removes the deadline of a lock
  // In key requests.
  kKeysSkipSecondTailCheck,     // a message that is appended while a row is read is missed
  kKeysAnsweredBeforeCommit,    // a result does not wait until its message is committed
  kKeysIgnoreOpenTransactions,  // a key in an open transaction has its earlier value
  kKeysWithoutProof,            // a result is sent without proof that the node is still the main
  kKeysInAnyPartition,          // a key is accepted in a partition that it does not belong to
  kKeysForgetLogStart,          // an expired key is reported before its expiry is committed
  // In the client.
  kRetriesUnderNewSequence,  // what was in flight on a lost connection goes under a new identity
  kMaybeStoredForgotten,     // a batch that may be stored is reported as not stored
  // In a follower's handling of its disk.
  kProducersNotRolledBack,  // truncation leaves the producers' state as it was
  kDurableBeforeSync,       // written counts as durable
  // In the coordinator of Kafka groups.
  kGroupRespondsBeforeCommit,    // a response does not wait for the changes that precede it
  kGroupReadsWithoutProof,       // offsets are returned without proof that the node is still main
  kGroupSnapshotLacksOffsets,    // a snapshot contains only the members
  kGroupTrimsPastSnapshot,       // the log is trimmed to the end of a snapshot, not to its start
  kGroupMembersNotStored,        // a new coordinator does not know the members
  kGroupStaleGenerationSyncs,    // a member of an earlier generation gets the present assignment
  kGroupStaleGenerationCommits,  // a member of an earlier generation can commit offsets
  kGroupGrantsBeforeRevoked,     // a member gets a partition that another one still owns
  kGroupRevokesEverything,       // a member that loses a partition must give up all of them first
  kGroupAssignorForgets,         // the uniform assignor ignores the previous assignment
  kGroupOwnersNotStored,         // a new coordinator does not know who owns the partitions
  kGroupRevocationNeverEnds,     // a member that does not give up a partition is not removed
  kGroupStaleEpochCommits,       // a member can commit for a partition that it has given up
  kGroupLostResponseFences,      // a member that has missed its new epoch is fenced
  kGroupUpgradeForgetsOwners,    // classic members own nothing when their group is upgraded
  // In the coordinator of transactions.
  kMarkersBeforeDecision,    // markers are sent before the decision is committed
  kNextBeforeMarkers,        // the next transaction does not wait for the previous one's markers
  kCompletionNotResumed,     // a new coordinator does not send the outstanding markers
  kParticipantsNotStored,    // a participant that joins an open transaction is not written
  kVerifiesAnyParticipant,   // a participant that has not been added is verified
  kEndKeepsEpoch,            // the end of a KIP-890 transaction does not raise the epoch
  kTimeoutKeepsEpoch,        // an abort by the coordinator does not fence the producer
  kOppositeEndAccepted,      // a commit succeeds after an abort, and an abort after a commit
  kRepeatWithoutProof,       // a repeated end is confirmed without proof that the node is main
  kOldConnectionAccepted,    // an older client's delayed request ends its next transaction
  kSnapshotLacksProducers,   // a snapshot omits the transactional ids
  kTransactionsNeverExpire,  // an abandoned transaction stays open
  // In a partition that takes part in transactions.
  kWriteAfterMarker,          // a write is stored although its marker has overtaken it
  kLateMarkerEndsNext,        // the number of a marker is not compared
  kStableBeforeMarkerCommit,  // the stable offset passes a marker that is not committed
  kMarkerNotRolledBack,       // truncation leaves the transactions as they were
  // In compaction.
  kTakesFromDirtyCopy,  // batches are taken from a copy that is not clean to the own horizon
  kDirtyCopyTakesGaps,  // batches are taken although the source's horizon is above the own clean
                        // offset
  kRepairKeepsCleanOffset,   // batches from a less compacted copy do not lower the clean offset
  kRestoresUndecided,        // a repair brings back transactional batches below the reach
  kHorizonNotInherited,      // a new copy forgets that its source had removed tombstones
  kCutsCompactedLog,         // a truncation keeps gaps that the truncated records had caused
  kAbsentCopyIgnored,        // the horizon does not wait for a copy that has not responded
  kTombstonesExpireAtOnce,   // the tombstone retention is ignored
  kCompactsUnstable,         // records above the stable offset supersede others
  kMinLagIgnored,            // records are compacted however young they are
  kAbortedSupersedes,        // a record of an aborted transaction supersedes others
  kAbortedKept,              // such a record stays, and loses its transactional flag
  kMarkersRemovedEarly,      // markers are removed above the horizon
  kGapSpansEpochs,           // gaps of different main epochs are merged
  kRememberedHeaderRemoved,  // a batch that the producer table remembers becomes a gap
  kOverflowSkipsRecords,     // the records that did not fit into the key set count as clean
  kCount,
};

#ifdef ANDYX_INJECTED_FAULTS
inline InjectedFault injected_fault = InjectedFault::kNoFault;  // one at a time
inline bool injected(InjectedFault fault) { return injected_fault == fault; }
#else
constexpr bool injected(InjectedFault) { return false; }
#endif

}  // namespace andyx
