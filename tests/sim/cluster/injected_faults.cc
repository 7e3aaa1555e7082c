#include "tests/sim/cluster/injected_faults.h"

#include "protocol/base/injected_fault.h"

namespace andyx::simulation {

const sim::Faults& injected_faults() {
  static const sim::Faults all{
#ifdef ANDYX_INJECTED_FAULTS
      injected_fault,
      {
          {InjectedFault::kShrinkBeforeMetadata, "shrink-before-metadata"},
          {InjectedFault::kGrowBeforeMetadata, "grow-before-metadata"},
          {InjectedFault::kJoinerNotRequired, "joiner-not-required"},
          {InjectedFault::kTwoPendingChanges, "two-pending-changes"},
          {InjectedFault::kJoinsBelowElectionEnd, "joins-below-election-end"},
          {InjectedFault::kCommitBelowMinInSync, "commit-below-min-in-sync"},
          {InjectedFault::kUnmatchedCounts, "unmatched-counts"},
          {InjectedFault::kStaleIncarnationCounts, "stale-incarnation-counts"},
          {InjectedFault::kDuplicateAnsweredEarly, "duplicate-answered-early"},
          {InjectedFault::kServesBeforeElectionEnd, "serves-before-election-end"},
          {InjectedFault::kInFlightNotStored, "in-flight-not-stored"},
          {InjectedFault::kAcksAfterEpoch, "acks-after-epoch"},
          {InjectedFault::kAcksWhenCutOff, "acks-when-cut-off"},
          {InjectedFault::kReusesSentOffsets, "reuses-sent-offsets"},
          {InjectedFault::kTrustsOwnDisk, "trusts-own-disk"},
          {InjectedFault::kIgnoresOfflineMembers, "ignores-offline-members"},
          {InjectedFault::kTruncatesRecentLog, "truncates-recent-log"},
          {InjectedFault::kSkipsSyncedEpoch, "skips-synced-epoch"},
          {InjectedFault::kVotesWithoutWaiting, "votes-without-waiting"},
          {InjectedFault::kTruncatesToCommitted, "truncates-to-committed"},
          {InjectedFault::kCommitsBeyondDurable, "commits-beyond-durable"},
          {InjectedFault::kStaleProposalAccepted, "stale-proposal-accepted"},
          {InjectedFault::kDeadIncarnationAccepted, "dead-incarnation-accepted"},
          {InjectedFault::kWipedReplicaStays, "wiped-replica-stays"},
          {InjectedFault::kSameEpochAfterRestart, "same-epoch-after-restart"},
          {InjectedFault::kEligibleForEver, "eligible-for-ever"},
          {InjectedFault::kElectsAnyReplica, "elects-any-replica"},
          {InjectedFault::kElectsIneligible, "elects-ineligible"},
          {InjectedFault::kForgetsReplicaRole, "forgets-replica-role"},
          {InjectedFault::kMoveDropsSourceEarly, "move-drops-source-early"},
          {InjectedFault::kRefusedStillKnown, "refused-still-known"},
          {InjectedFault::kCursorStateNotCarried, "cursor-state-not-carried"},
          {InjectedFault::kLatestEvaluatedAgain, "latest-evaluated-again"},
          {InjectedFault::kSnapshotWithoutRanges, "snapshot-without-ranges"},
          {InjectedFault::kStaleAttachAccepted, "stale-attach-accepted"},
          {InjectedFault::kGrantsBeforeDrained, "grants-before-drained"},
          {InjectedFault::kCoordinatorEpochsRepeat, "coordinator-epochs-repeat"},
          {InjectedFault::kCancellationsForgotten, "cancellations-forgotten"},
          {InjectedFault::kAcquiredKeyStaysFree, "acquired-key-stays-free"},
          {InjectedFault::kBackoffFreesKey, "backoff-frees-key"},
          {InjectedFault::kBackoffForgotten, "backoff-forgotten"},
          {InjectedFault::kDelayIgnored, "delay-ignored"},
          {InjectedFault::kLateAckRejected, "late-ack-rejected"},
          {InjectedFault::kClaimsIgnored, "claims-ignored"},
          {InjectedFault::kWorkerSharesKey, "worker-shares-key"},
          {InjectedFault::kBusyKeysNotDeferred, "busy-keys-not-deferred"},
          {InjectedFault::kLockNeverExpires, "lock-never-expires"},
          {InjectedFault::kKeysSkipSecondTailCheck, "keys-skip-second-tail-check"},
          {InjectedFault::kKeysAnsweredBeforeCommit, "keys-answered-before-commit"},
          {InjectedFault::kKeysIgnoreOpenTransactions, "keys-ignore-open-transactions"},
          {InjectedFault::kKeysWithoutProof, "keys-without-proof"},
          {InjectedFault::kKeysInAnyPartition, "keys-in-any-partition"},
          {InjectedFault::kKeysForgetLogStart, "keys-forget-log-start"},
          {InjectedFault::kRetriesUnderNewSequence, "retries-under-new-sequence"},
          {InjectedFault::kMaybeStoredForgotten, "maybe-stored-forgotten"},
          {InjectedFault::kProducersNotRolledBack, "producers-not-rolled-back"},
          {InjectedFault::kDurableBeforeSync, "durable-before-sync"},
      },
#endif
  };
  return all;
}

}  // namespace andyx::simulation
