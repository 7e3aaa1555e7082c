// The codes of problems, from which docs/reference/problems.md is generated. Constants.
#pragma once

#include <array>

#include "server/core/cluster/problem.h"
#include "storage/storage_shard.h"

namespace andyx::server {

namespace problems {

inline constexpr ProblemKind kNoController{
    .code = "no_controller",
    .meaning =
        "No controller is reachable, so the metadata cannot change and partitions cannot fail over.",
    .remedy =
        "Start the metadata nodes that are offline, or repair the database that stores the metadata.",
    .origin = ProblemOrigin::kCluster,
    .is_error = true};
inline constexpr ProblemKind kNodeOffline{
    .code = "node_offline",
    .meaning = "One or more nodes are offline.",
    .remedy =
        "Restart the node. If a node is permanently lost, add a replacement, then drain and remove the lost node.",
    .origin = ProblemOrigin::kCluster,
    .is_error = true};
inline constexpr ProblemKind kNodeUnreachable{
    .code = "node_unreachable",
    .meaning =
        "A node sends heartbeats, but most other nodes cannot exchange requests or Raft messages with it.",
    .remedy =
        "Check the node's firewall, its advertised address in DNS, and the MTU of its network. The verdict ends automatically after it has recovered.",
    .origin = ProblemOrigin::kCluster,
    .is_error = true};
inline constexpr ProblemKind kNodeSlow{
    .code = "node_slow",
    .meaning =
        "The commits or responses of a node are persistently much slower than those of the other nodes.",
    .remedy =
        "Check the node's disks, its CPU and its network. It rejoins the in-sync sets automatically after it has recovered.",
    .origin = ProblemOrigin::kCluster,
    .is_error = true};
inline constexpr ProblemKind kNodeUnstable{
    .code = "node_unstable",
    .meaning = "A node has repeatedly gone offline or hung, and has come back without a restart.",
    .remedy =
        "Check the node's network and disks, and whether its process or machine is being paused. It rejoins the in-sync sets automatically after it has recovered.",
    .origin = ProblemOrigin::kCluster,
    .is_error = true};
inline constexpr ProblemKind kLinkFailing{
    .code = "link_failing",
    .meaning = "One node cannot reach another one, and it is not known which of them is at fault.",
    .remedy = "Check the network and the firewalls between the two nodes.",
    .origin = ProblemOrigin::kCluster};
inline constexpr ProblemKind kConnectionsFailing{
    .code = "connections_failing",
    .meaning = "The existing connections to a node work, but other nodes cannot open new ones.",
    .remedy =
        "Check the node's certificate, its firewall and its limit on open files. Do not restart other nodes until then, because they could not connect to it again.",
    .origin = ProblemOrigin::kCluster,
    .is_error = true};
inline constexpr ProblemKind kCertificateExpiring{
    .code = "certificate_expiring",
    .meaning =
        "The certificate of a node, or a CA in its chain, expires within 30 days and has less than a quarter of its lifetime left. It is an error if the certificate is not valid now.",
    .remedy =
        "Replace the files named by tls-cert and tls-key, or by tls-ca. The node reloads them without a restart."};
inline constexpr ProblemKind kPartitionsUnavailable{
    .code = "partitions_unavailable",
    .meaning = "Partitions have no main (leader) although all nodes are online.",
    .remedy = "If this persists, check the nodes that hold their replicas.",
    .origin = ProblemOrigin::kCluster,
    .is_error = true};
inline constexpr ProblemKind kUnderReplicated{
    .code = "under_replicated",
    .meaning =
        "Partitions have too few in-sync replicas although all nodes are online. It is an error if they have fewer than min-in-sync.",
    .remedy = "Replicas catch up automatically while their nodes are online.",
    .origin = ProblemOrigin::kCluster};
inline constexpr ProblemKind kNodeNote{
    .code = "node_note",
    .meaning =
        "A node has a note in the cluster status, for example about a full or failed disk, corrupt data, a key index or a drain. It is an error if the node cannot lead partitions.",
    .remedy = "Follow the advice in the summary. The log of the node has more details.",
    .origin = ProblemOrigin::kCluster,
    .is_logged = false};
inline constexpr ProblemKind kClusterNote{
    .code = "cluster_note",
    .meaning =
        "The cluster status has another note, for example about voters, zones or an unfinished upgrade.",
    .remedy = "Run andyx-cli cluster status, which shows the role, zone and version of each node.",
    .origin = ProblemOrigin::kCluster};
inline constexpr ProblemKind kLowDisk{
    .code = "low_disk",
    .meaning = "A node has less than 5 GB of free space.",
    .remedy =
        "Add disk space, shorten the retention, or delete subscriptions that are no longer needed. Retention deletes nothing from read-only topics.",
    .origin = ProblemOrigin::kCluster};
inline constexpr ProblemKind kMessagesDiscarded{
    .code = "messages_discarded",
    .meaning = "Failovers have discarded acknowledged messages.",
    .remedy =
        "To prevent this, produce with acks quorum or set min-acks to quorum, and do not use async topics. If a disk was outdated, raise replica-wait-ms. andyx-cli topic describe counts the messages, and the main's log has their offsets. When you have dealt with the loss, run andyx-cli problems accept messages_discarded.",
    .origin = ProblemOrigin::kCluster,
    .is_loss = true};
inline constexpr ProblemKind kNodeSilent{
    .code = "node_silent",
    .meaning = "A node is online, but did not report its problems and partitions in time.",
    .remedy = "Check that the node is reachable and runs the same version as this one.",
    .origin = ProblemOrigin::kSurvey};
inline constexpr ProblemKind kGroupsMissing{
    .code = "groups_missing",
    .meaning = "Coordinators of Kafka groups are unavailable.",
    .remedy = "Start the nodes that are offline.",
    .origin = ProblemOrigin::kSurvey};
inline constexpr ProblemKind kNoConsumer{
    .code = "no_consumer",
    .meaning = "A subscription has no consumer, and a message has waited for more than a minute.",
    .remedy = "Start a consumer, or delete the subscription if it is no longer needed.",
    .origin = ProblemOrigin::kSurvey};
inline constexpr ProblemKind kSubscriptionBlocked{
    .code = "subscription_blocked",
    .meaning =
        "A subscription is paused or cannot deliver, and a message has waited for more than a minute.",
    .remedy = "Run andyx-cli subscription describe, which shows the state of each partition.",
    .origin = ProblemOrigin::kSurvey};
inline constexpr ProblemKind kFallingBehind{
    .code = "falling_behind",
    .meaning =
        "Messages arrive faster than a subscription consumes them, and one has waited for more than a minute. It also reports a Kafka group that is 15 minutes behind and not committing.",
    .remedy = "Start more consumers, or find out why they are slow.",
    .origin = ProblemOrigin::kSurvey};
inline constexpr ProblemKind kDeadLetters{
    .code = "dead_letters",
    .meaning = "A topic has dead letters that have not been handled.",
    .remedy = "Find out why the messages failed, then redrive or discard them.",
    .origin = ProblemOrigin::kSurvey};
inline constexpr ProblemKind kOpenTransaction{
    .code = "open_transaction",
    .meaning = "A transaction has been open for more than a minute.",
    .remedy =
        "Check its producer. If the producer is gone, wait for the transaction's timeout, or abort the transaction.",
    .origin = ProblemOrigin::kSurvey};
inline constexpr ProblemKind kMessagesLost{
    .code = "messages_lost",
    .meaning =
        "Messages of a partition were corrupt or missing on every replica. It is a warning below feature level 4, where it cannot be accepted.",
    .remedy =
        "Check the disks. andyx-cli topic describe lists the offsets, and a backup may still have the messages. When you have dealt with the loss, run andyx-cli problems accept with the id of this problem.",
    .is_error = true,
    .is_loss = true};
inline constexpr ProblemKind kConsumerStalled{
    .code = "consumer_stalled",
    .meaning =
        "A subscription has consumers, but they do not acknowledge the oldest message of a partition. A longer ack timeout, an extension or a longer retry delay postpones it.",
    .remedy =
        "Check the log of the consumers. If the message keeps failing, fix the cause, or set a delivery limit with andyx-cli subscription alter --max-deliveries.",
    .limits = {60'000, 60'000}};
inline constexpr ProblemKind kQueueLimitReached{
    .code = "queue_limit_reached",
    .meaning =
        "A partition of a queue or share group has so many unfinished jobs that it cannot start further ones.",
    .remedy =
        "Find the jobs that keep failing or are not acknowledged, and fix their cause or lower the delivery limit. If the jobs are healthy, add workers, or spread the jobs over more keys and partitions.",
    .limits = {60'000, 60'000}};
inline constexpr ProblemKind kLocksExpiring{
    .code = "locks_expiring",
    .meaning =
        "The lock of a job has expired twice within the last five minutes, so the job runs repeatedly and can become a dead letter.",
    .remedy =
        "Run the jobs with the call work, and raise its time limit if necessary. Otherwise, raise the ack timeout of the queue, or share.record.lock.duration.ms of the share group.",
    .limits = {1'000, 1'000}};
inline constexpr ProblemKind kOutputsStalled{
    .code = "outputs_stalled",
    .meaning =
        "The outputs of acknowledgements cannot be written to their target topic. It is a warning if that topic is read-only.",
    .remedy =
        "Make the target topic writable again. The outputs are stored, and are then written automatically. Do not delete either topic until then.",
    .is_error = true,
    .limits = {10'000, 10'000}};
inline constexpr ProblemKind kDeadLettersStalled{
    .code = "dead_letters_stalled",
    .meaning = "Failed messages cannot be moved to the dead-letter topic.",
    .remedy =
        "Make the dead-letter topic writable again. The messages are then moved automatically.",
    .limits = {10'000, 30'000}};
inline constexpr ProblemKind kTransactionStalled{
    .code = "transaction_stalled",
    .meaning = "The commit or abort marker of a transaction cannot be written to a partition.",
    .remedy =
        "Start the nodes that hold the replicas of the partition. The transaction then completes automatically.",
    .is_error = true,
    .limits = {30'000, 30'000}};
inline constexpr ProblemKind kSubscriptionsStalled{
    .code = "subscriptions_stalled",
    .meaning =
        "The subscriptions or the delayed messages of a partition cannot be read from the disk.",
    .remedy = "Check the disk of the node, or move the main with andyx-cli cluster elect.",
    .is_error = true,
    .limits = {10'000, 300'000}};
inline constexpr ProblemKind kKeyIndexStalled{
    .code = "key_index_stalled",
    .meaning =
        "The key index of a replica cannot be updated, which holds back compaction and can make key requests fail.",
    .remedy =
        "Check the disk of the node, and the object store if the topic is tiered. If another in-sync replica has an index, the main moves there automatically.",
    .limits = {30'000, 300'000}};
inline constexpr ProblemKind kKeysMisplaced{
    .code = "keys_misplaced",
    .meaning =
        "A topic with a key index has keys in other partitions than its partitioner selects, so requests for those keys fail.",
    .remedy =
        "If another partitioner fits, set it. Otherwise, write the keys again without a condition, and then purge the older messages.",
    .is_error = true};
inline constexpr ProblemKind kCompactionStalled{
    .code = "compaction_stalled",
    .meaning =
        "A replica cannot be compacted, or has been waiting for the compaction of other partitions.",
    .remedy = "Check the disk of the node and its free space. Compaction is retried automatically.",
    .limits = {30'000, 3'600'000}};
inline constexpr ProblemKind kRetentionStalled{
    .code = "retention_stalled",
    .meaning =
        "Retention cannot find out which messages of a partition have expired, so it deletes none.",
    .remedy = "Check the disk of the node, and the object store if the topic is tiered.",
    .limits = {30'000, 300'000}};
inline constexpr ProblemKind kRepairStalled{
    .code = "repair_stalled",
    .meaning = "Corrupt or missing data of a replica has been neither restored nor given up.",
    .remedy =
        "Start the nodes that hold the other replicas of the partition. If all are online, check the disk and the log of this node.",
    .limits = {60'000, 60'000}};
inline constexpr ProblemKind kReplicaAwaited{
    .code = "replica_awaited",
    .meaning =
        "A partition is unavailable, because its main (leader) has restarted and waits for another replica to rule out that its disk is outdated.",
    .remedy =
        "Start the awaited node before replica-wait-ms has passed, because the main then continues without the messages that only that node has. To end the wait earlier, run andyx-cli cluster elect TOPIC PARTITION --to MAIN --accept-data-loss for each partition.",
    .is_error = true,
    .limits = {3'000, 3'000}};
inline constexpr ProblemKind kMoveStalled{
    .code = "move_stalled",
    .meaning =
        "A new replica is not catching up, so a move or a change of the replication factor cannot end.",
    .remedy =
        "Check the disk of the new replica, its connection to the main (leader), and any replication throttle. andyx-cli topic describe lists the new replica last.",
    .limits = {120'000, 120'000}};
inline constexpr ProblemKind kReclaimStalled{
    .code = "reclaim_stalled",
    .meaning =
        "The background job that frees the space of deleted messages is failing or not making progress.",
    .remedy =
        "Check the disk, its permissions and its free space. If the storage index is corrupt, start the node once with --accept-data-loss.",
    .limits = storage::ReclaimStatus::kLimits};
inline constexpr ProblemKind kErasureFailed{
    .code = "erasure_failed",
    .meaning = "The last erasure on a node could not erase all deleted messages.",
    .remedy = "Fix the cause, and then run andyx-cli cluster erase."};
inline constexpr ProblemKind kDiskMoveStalled{
    .code = "disk_move_stalled",
    .meaning = "Moving a replica to another disk of its node has failed at least twice in a row.",
    .remedy = "Check both disks and their free space. The move is retried automatically."};
inline constexpr ProblemKind kMetadataStoreFailing{
    .code = "metadata_store_failing",
    .meaning =
        "A node cannot use the database that stores the metadata, or that database must be repaired.",
    .remedy = "Check the database, its log, and the network between it and the node.",
    .is_error = true,
    .is_logged = false};
inline constexpr ProblemKind kWrongClock{
    .code = "wrong_clock",
    .meaning = "The clock of a node disagrees with the other nodes.",
    .remedy = "Synchronize the clocks of all nodes, for example with NTP."};
inline constexpr ProblemKind kLimitNearlyReached{
    .code = "limit_nearly_reached",
    .meaning =
        "A tenant, a node or the cluster uses at least 80% of a limit. It is an error if a node has reached max-connections.",
    .remedy = "Delete what is no longer used. Each limit has its own advice."};
inline constexpr ProblemKind kIgnoredConfiguration{
    .code = "ignored_configuration",
    .meaning = "A topic has a Kafka configuration that version 0.3.0 stored without applying it.",
    .remedy = "Delete the configuration. If you want it to take effect, then set it again."};
inline constexpr ProblemKind kPartitionerMismatch{
    .code = "partitioner_mismatch",
    .meaning = "Producers of a compacted topic use another partitioner than its setting.",
    .remedy = "Change the setting partitioner, or configure those producers to match it."};
inline constexpr ProblemKind kMirrorGap{
    .code = "mirror_gap",
    .meaning =
        "A copy from Kafka lacks records, which the source deleted before they were copied, or which were skipped or purged. It is a warning below feature level 4, where it cannot be accepted.",
    .remedy =
        "Check which consumers need those records. When you have dealt with the loss, run andyx-cli problems accept with the id of this problem.",
    .is_error = true,
    .is_loss = true};
inline constexpr ProblemKind kMirrorStopped{
    .code = "mirror_stopped",
    .meaning =
        "A mirror cannot copy a partition until you act, or the source still receives records after the promotion.",
    .remedy = "Run andyx-cli mirror status, which prints the remedy for each partition.",
    .is_error = true};
inline constexpr ProblemKind kMirrorStalled{
    .code = "mirror_stalled",
    .meaning =
        "A mirror has been failing to copy a partition for 30 seconds, or has not reported for a minute.",
    .remedy =
        "Check that andyx-cli mirror run is running, and read its log. If you no longer need the mirror, promote or delete the topic."};
inline constexpr ProblemKind kBackupFailing{
    .code = "backup_failing",
    .meaning = "The latest backup has failed, or has been running for more than ten minutes.",
    .remedy = "Check that the object store responds to every node."};
inline constexpr ProblemKind kObjectDamaged{
    .code = "object_damaged",
    .meaning = "An object in the object store is corrupt or missing.",
    .remedy =
        "If the cluster cannot upload it again, put it back from a copy of the store, and run andyx-cli backup verify."};
inline constexpr ProblemKind kReaderStuck{
    .code = "reader_stuck",
    .meaning = "Consumers cannot read tiered messages.",
    .remedy =
        "If an object is corrupt, put it back or move the consumers past it. Otherwise, check the object store."};
inline constexpr ProblemKind kSweepStalled{
    .code = "sweep_stalled",
    .meaning = "Deleted data is not being removed from the object store.",
    .remedy = "Check that the controller may list and delete objects."};
inline constexpr ProblemKind kVerificationStalled{
    .code = "verification_stalled",
    .meaning = "The object store is not being verified.",
    .remedy = "Check that the controller may list and read objects."};
inline constexpr ProblemKind kBackupStateUnknown{
    .code = "backup_state_unknown",
    .meaning =
        "A new controller has not finished its first backup, or a node has not reported its tiered reads.",
    .remedy = "Try again shortly.",
    .is_logged = false};

inline constexpr std::array kAll{&kNoController,
                                 &kNodeOffline,
                                 &kNodeUnreachable,
                                 &kNodeSlow,
                                 &kNodeUnstable,
                                 &kLinkFailing,
                                 &kConnectionsFailing,
                                 &kCertificateExpiring,
                                 &kPartitionsUnavailable,
                                 &kUnderReplicated,
                                 &kNodeNote,
                                 &kClusterNote,
                                 &kLowDisk,
                                 &kMessagesDiscarded,
                                 &kNodeSilent,
                                 &kGroupsMissing,
                                 &kNoConsumer,
                                 &kSubscriptionBlocked,
                                 &kFallingBehind,
                                 &kDeadLetters,
                                 &kOpenTransaction,
                                 &kMessagesLost,
                                 &kConsumerStalled,
                                 &kQueueLimitReached,
                                 &kLocksExpiring,
                                 &kOutputsStalled,
                                 &kDeadLettersStalled,
                                 &kTransactionStalled,
                                 &kSubscriptionsStalled,
                                 &kKeyIndexStalled,
                                 &kKeysMisplaced,
                                 &kCompactionStalled,
                                 &kRetentionStalled,
                                 &kRepairStalled,
                                 &kReplicaAwaited,
                                 &kMoveStalled,
                                 &kReclaimStalled,
                                 &kErasureFailed,
                                 &kDiskMoveStalled,
                                 &kMetadataStoreFailing,
                                 &kWrongClock,
                                 &kLimitNearlyReached,
                                 &kIgnoredConfiguration,
                                 &kPartitionerMismatch,
                                 &kMirrorGap,
                                 &kMirrorStopped,
                                 &kMirrorStalled,
                                 &kBackupFailing,
                                 &kObjectDamaged,
                                 &kReaderStuck,
                                 &kSweepStalled,
                                 &kVerificationStalled,
                                 &kBackupStateUnknown};

}  // namespace problems

}  // namespace andyx::server
