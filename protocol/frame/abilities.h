// The bits of HelloReply::abilities: what a node supports that earlier versions do not. A new call
// between nodes needs no bit, because it requires a feature level instead.
#pragma once

#include <cstdint>

namespace andyx {

inline constexpr std::uint64_t kReadsCopies = 1U << 0U;      // ReplicaRead, and lost batches
inline constexpr std::uint64_t kKnowsIdentities = 1U << 1U;  // users and tokens
inline constexpr std::uint64_t kTakesSecret = 1U << 2U;      // proofs of the cluster's secret
inline constexpr std::uint64_t kGivesTails = 1U << 3U;       // ReplicaRead.tail
inline constexpr std::uint64_t kTellsLagging = 1U << 4U;     // LaggingList
inline constexpr std::uint64_t kAnswersProbes = 1U << 5U;    // NodeProbe
// Queues, delivery settings, SubscriptionAlter, DeadLetterResolve and compaction.
inline constexpr std::uint64_t kKnowsQueues = 1U << 6U;
inline constexpr std::uint64_t kReportsActivity = 1U << 7U;  // ActivityRequest
inline constexpr std::uint64_t kSupportsErasure = 1U << 8U;
// Filtered and temporary subscriptions, and the requests for Kafka groups and ACLs.
inline constexpr std::uint64_t kKnowsFiltersAndGroups = 1U << 9U;
inline constexpr std::uint64_t kKnowsBackups = 1U << 10U;
inline constexpr std::uint64_t kKnowsSchemas = kKnowsBackups;     // Both are new in 0.4.0.
inline constexpr std::uint64_t kAnswersDiskCommands = 1U << 11U;  // DiskCommand
// DeliverySettings.max_unconfirmed_acks. Both are new in 0.5.0.
inline constexpr std::uint64_t kKnowsUnconfirmedAcks = kAnswersDiskCommands;
// Pausing, rate limits, expiry and TopicCancel; MirrorAppend and KafkaGroupReset.positions.
inline constexpr std::uint64_t kKnowsDeliveryControls = kAnswersDiskCommands;
inline constexpr std::uint64_t kKnowsMirroring = kAnswersDiskCommands;
// KeyRead, the conditions of Produce, and the outputs of Answer.
inline constexpr std::uint64_t kKnowsKeys = 1U << 12U;
inline constexpr std::uint64_t kVerifiesBackups = 1U << 13U;  // BackupCreate.verify
inline constexpr std::uint64_t kListsProblems = 1U << 14U;    // ProblemList and ProblemMute
// UpgradeFinish. Both are new in 0.6.0.
inline constexpr std::uint64_t kFinishesUpgrades = kListsProblems;
inline constexpr std::uint64_t kDemotesNodes = 1U << 15U;  // NodeDemote
inline constexpr std::uint64_t kKnowsWorkers = 1U << 16U;  // StreamOpen.worker and .claims

// The abilities of this version, except for kTakesSecret, which depends on the configuration.
inline constexpr std::uint64_t kCurrentAbilities = ((kKnowsWorkers << 1U) - 1) & ~kTakesSecret;

}  // namespace andyx
