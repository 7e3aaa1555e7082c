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
        "A node sends heartbeats, but other nodes cannot exchange requests or Raft messages with it. If a single link is broken, one of its ends gets this verdict.",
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
    .meaning = "One node cannot reach another one, and neither of them has a verdict.",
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
        "Replace the files named by tls-cert and tls-key, by kafka-tls-cert and kafka-tls-key, or by tls-ca. The node reloads them without a restart."};
inline constexpr ProblemKind kPartitionsUnavailable{
    .code = "partitions_unavailable",
    .meaning =
        "Partitions have no main (leader), or are on an offline disk. If an offline or sick node explains it, it is listed only while that problem is muted.",
    .remedy = "If this persists, check the nodes that hold their replicas.",
    .origin = ProblemOrigin::kCluster,
    .is_error = true};
inline constexpr ProblemKind kUnderReplicated{
    .code = "under_replicated",
    .meaning =
        "Partitions have too few in-sync replicas, and no other listed problem explains it. It is an error if they have fewer than min-in-sync.",
    .remedy = "Replicas catch up automatically while their nodes are online.",
    .origin = ProblemOrigin::kCluster};

// Completes a kind that the controller derives from the state of a node. The node logs the cause.
constexpr ProblemKind of_node(ProblemKind kind) {
  kind.origin = ProblemOrigin::kCluster;
  kind.is_logged = false;
  kind.describes_node = true;
  return kind;
}
// Completes a kind about the voters, the zones or an upgrade.
constexpr ProblemKind of_cluster(ProblemKind kind) {
  kind.origin = ProblemOrigin::kCluster;
  kind.concerns_only_operators = true;
  return kind;
}

inline constexpr ProblemKind kNodeNotReady = of_node(
    {.code = "node_not_ready",
     .meaning = "A node is running, but does not serve clients.",
     .remedy = "Remove the cause that the summary names. The log of the node has more details.",
     .is_error = true});
inline constexpr ProblemKind kNodeStopping = of_node(
    {.code = "node_stopping",
     .meaning =
         "A node is shutting down, or has suspended its service, so its mains (leaders) move away.",
     .remedy = "If the stop is planned, start the node again afterwards. Otherwise, read its log.",
     .is_error = true});
inline constexpr ProblemKind kNodeDemoted = of_node(
    {.code = "node_demoted",
     .meaning = "An operator has demoted a node.",
     .remedy =
         "When the node can lead partitions again, run andyx-cli cluster demote NODE --off."});
inline constexpr ProblemKind kNodeDrained = of_node(
    {.code = "node_drained",
     .meaning = "A draining node holds no more replicas.",
     .remedy =
         "Run andyx-cli cluster remove NODE, or keep the node with andyx-cli cluster drain NODE --off."});
inline constexpr ProblemKind kDrainBlocked = of_node(
    {.code = "drain_blocked",
     .meaning = "The replicas of a draining node cannot move to other nodes.",
     .remedy =
         "Remove the obstacle that the summary names, or cancel the drain with andyx-cli cluster drain NODE --off."});
inline constexpr ProblemKind kDrainWaiting = of_node(
    {.code = "drain_waiting",
     .meaning =
         "A draining node keeps its mains (leaders) until another node has built their key indexes.",
     .remedy = "Wait for the indexes. andyx-cli topic describe shows their progress."});
inline constexpr ProblemKind kNodeLeftBehind = of_node(
    {.code = "node_left_behind",
     .meaning = "A node was absent when the cluster moved to new addresses or was forked.",
     .remedy =
         "Start the node with a join list that contains the new addresses, or drain and remove it."});
inline constexpr ProblemKind kReplacementAwaited = of_node(
    {.code = "replacement_awaited",
     .meaning =
         "The loss of a node's disk has been accepted, but the node has not been replaced yet.",
     .remedy =
         "Start the node with its data directory if that is intact, or else with an empty one."});
inline constexpr ProblemKind kMetadataDiverged = of_node(
    {.code = "metadata_diverged",
     .meaning = "The metadata of a node differs from that of the controller.",
     .remedy =
         "Read the logs of the node and the controller, and check that both run the same version.",
     .is_error = true});
inline constexpr ProblemKind kMetadataStopped =
    of_node({.code = "metadata_stopped",
             .meaning = "A node no longer receives metadata updates, so it leads no partitions.",
             .remedy = "Remove the cause that the summary names, and restart the node.",
             .is_error = true});
inline constexpr ProblemKind kStorageStopped = of_node(
    {.code = "storage_stopped",
     .meaning =
         "The data directory of a node is full, has failed or does not complete writes, so the node stores no messages.",
     .remedy =
         "If the disk is full, free some space. Otherwise, check the disk (dmesg, smartctl), and replace it if it is faulty.",
     .is_error = true});
inline constexpr ProblemKind kDiskFailed = of_node(
    {.code = "disk_failed",
     .meaning = "An additional disk of a node is offline.",
     .remedy =
         "Repair or replace the disk, and run andyx-cli cluster disk add. If it is permanently lost, run andyx-cli cluster disk give-up."});
inline constexpr ProblemKind kDiskFull = of_node(
    {.code = "disk_full",
     .meaning = "An additional disk of a node is full.",
     .remedy =
         "Delete unused topics or subscriptions, shorten the retention, or enlarge the disk."});
inline constexpr ProblemKind kDiskSlow = of_node(
    {.code = "disk_slow",
     .meaning =
         "An additional disk of a node has not completed a read or a write for several seconds.",
     .remedy = "Check the disk (dmesg, smartctl) and the other processes that use it."});
inline constexpr ProblemKind kDiskCorrupt = of_node(
    {.code = "disk_corrupt",
     .meaning = "An additional disk of a node has corrupt messages.",
     .remedy = "Start the nodes that hold the other replicas, and check the disk (smartctl)."});
inline constexpr ProblemKind kDiskDraining = of_node(
    {.code = "disk_draining",
     .meaning = "A draining disk still has replicas or logs.",
     .remedy =
         "Wait for the replicas to move. If they do not, check the free space of the node's other disks."});
inline constexpr ProblemKind kDiskDrained =
    of_node({.code = "disk_drained",
             .meaning = "A draining disk holds no more replicas.",
             .remedy = "Remove the disk from --disks and --drain-disks, and restart the node."});
inline constexpr ProblemKind kReplicasOffline = of_node(
    {.code = "replicas_offline",
     .meaning =
         "A node cannot serve partitions that it should lead, because they are on an offline disk. It is an effect of disk_failed unless that is muted.",
     .remedy = "Follow the remedy of the problem disk_failed."});
inline constexpr ProblemKind kReplicasDamaged = of_node(
    {.code = "replicas_damaged",
     .meaning = "Replicas of a node have corrupt data, or cannot be opened.",
     .remedy =
         "Read the log of the node, which has the cause and the remedy, and check its disks."});
inline constexpr ProblemKind kSortingBehind = of_node(
    {.code = "sorting_behind",
     .meaning = "Batches on a disk remain unsorted, so they are slower to replay.",
     .remedy =
         "Free some space on the disk, let the producers send larger batches, or add a disk. The summary names the cause."});
inline constexpr ProblemKind kLogsKept = of_node(
    {.code = "logs_kept",
     .meaning = "A node keeps logs that the restored metadata does not assign to it.",
     .remedy =
         "If you do not need their messages, stop the node and run andyx-server metadata free-kept-logs."});
inline constexpr ProblemKind kMetadataKept = of_node(
    {.code = "metadata_kept",
     .meaning = "A node keeps the metadata from before a recovery.",
     .remedy = "When the recovered cluster works, delete the directories that the summary names."});
inline constexpr ProblemKind kCopiesKept = of_node(
    {.code = "copies_kept",
     .meaning =
         "A disk keeps an earlier copy of a partition, so no replica of that partition can move there.",
     .remedy = "Run andyx-cli cluster disk return-to-copy or delete-copy."});
inline constexpr ProblemKind kKeyIndexBuilding = of_node(
    {.code = "key_index_building",
     .meaning =
         "A node is building key indexes. On a main (leader), key requests fail until it has finished.",
     .remedy = "Wait for the indexes. andyx-cli topic describe shows their progress."});
inline constexpr ProblemKind kKeyIndexFailing =
    of_node({.code = "key_index_failing",
             .meaning = "A node reports to the controller that it cannot update key indexes.",
             .remedy = "Read the log of the node for the cause, and check its disks."});
inline constexpr ProblemKind kSingleVoter = of_cluster(
    {.code = "single_voter",
     .meaning =
         "Several nodes share one metadata voter, so metadata changes and failovers stop if it fails.",
     .remedy = "Run at least three nodes with the metadata role."});
inline constexpr ProblemKind kVotersJoining = of_cluster(
    {.code = "voters_joining",
     .meaning = "Nodes have yet to become metadata voters.",
     .remedy =
         "Wait for them to catch up. If this persists, check that the nodes can reach each other's Raft ports."});
inline constexpr ProblemKind kVotersOffline = of_cluster(
    {.code = "voters_offline",
     .meaning = "Metadata voters are not connected although no node is known to be at fault.",
     .remedy = "Check that the voters are running, and can reach each other's Raft ports."});
inline constexpr ProblemKind kNodeUnreported = of_cluster(
    {.code = "node_unreported",
     .meaning = "A node counts as online, but has not reported to the controller yet.",
     .remedy = "Try again shortly. If this persists, check the node's log and its network."});
inline constexpr ProblemKind kUpgradeHeld = of_cluster(
    {.code = "upgrade_held",
     .meaning = "The feature level does not rise, because a node runs with --hold-upgrade.",
     .remedy = "When you no longer need to roll back, run andyx-cli cluster upgrade finish."});
inline constexpr ProblemKind kUpgradeIncomplete = of_cluster(
    {.code = "upgrade_incomplete",
     .meaning =
         "The feature level does not rise, because nodes run an older version or are offline.",
     .remedy = "Start every node with the new version, or remove it."});
inline constexpr ProblemKind kKafkaAddressShared{
    .code = "kafka_address_shared",
    .meaning = "Several nodes advertise the same address for a Kafka listener.",
    .remedy = "Give each node its own address in --kafka-advertise.",
    .origin = ProblemOrigin::kCluster};
inline constexpr ProblemKind kKafkaListenerMissing{
    .code = "kafka_listener_missing",
    .meaning =
        "Some nodes lack a Kafka listener that others have, so its clients cannot reach all partitions.",
    .remedy = "Add the listener to --kafka-listen on those nodes.",
    .origin = ProblemOrigin::kCluster};
inline constexpr ProblemKind kReplicaZonesUneven = of_cluster(
    {.code = "replica_zones_uneven",
     .meaning = "The replicas of partitions are not spread evenly over the zones.",
     .remedy =
         "Start the nodes that are offline, and resume balancing if it is paused. The replicas then move automatically."});
inline constexpr ProblemKind kVoterZonesUneven = of_cluster(
    {.code = "voter_zones_uneven",
     .meaning = "The metadata voters are not spread evenly over the zones.",
     .remedy =
         "Run a node with the metadata role in each zone. The voters then change automatically."});
inline constexpr ProblemKind kRetentionLoss{
    .code = "retention_loss",
    .meaning =
        "Retention has deleted messages of a topic before they were acknowledged. The problem ends a day after the last deletion. If you accept it, it returns with the next one.",
    .remedy =
        "Let the consumers catch up, or extend the retention. andyx-cli subscription describe shows the affected subscriptions, and topic describe shows deleted dead letters. Then run andyx-cli problems accept with the id of this problem.",
    .is_loss = true,
    .is_logged = false,
    .describes_node = true};
inline constexpr ProblemKind kLowDisk{
    .code = "low_disk",
    .meaning =
        "A node has used more than 90% of the disk space that is available to it, or has less than 1 GB left.",
    .remedy =
        "Add disk space, shorten the retention, or delete subscriptions that are no longer needed. Retention deletes nothing from read-only topics.",
    .origin = ProblemOrigin::kCluster};
inline constexpr ProblemKind kMessagesDiscarded{
    .code = "messages_discarded",
    .meaning = "Failovers have discarded acknowledged messages.",
    .remedy =
        "To prevent this, produce with acks quorum or set min-acks to quorum, and do not use async topics. andyx-cli topic describe counts the messages, and the main's log has their offsets. When you have dealt with the loss, run andyx-cli problems accept messages_discarded.",
    .origin = ProblemOrigin::kCluster,
    .is_loss = true};
inline constexpr ProblemKind kMessagesGivenUp{
    .code = "messages_given_up",
    .meaning =
        "The last replica with all messages of a partition was given up together with its disk. The number of lost messages is not known.",
    .remedy =
        "Restore the topic from the last backup before the failure, or send the messages again. When you have dealt with the loss, run andyx-cli problems accept with the id of this problem.",
    .is_error = true,
    .is_loss = true};
inline constexpr ProblemKind kNodeSilent{
    .code = "node_silent",
    .meaning = "A node is online, but did not report its problems and partitions in time.",
    .remedy = "Check that the node is reachable and runs the same version as this one.",
    .origin = ProblemOrigin::kSurvey};
inline constexpr ProblemKind kGroupsMissing{
    .code = "groups_missing",
    .meaning = "Coordinators of Kafka groups are unavailable.",
    .remedy =
        "Fix any problem of nodes or partitions that is also listed. Otherwise, the coordinators are loading their groups or are overloaded, so try again shortly.",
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
        "Messages arrive faster than a subscription consumes them, and one has waited for more than a minute. It also reports a Kafka group that is stuck in a partition, or that is 15 minutes behind and not committing.",
    .remedy = "Start more consumers, or find out why they are slow.",
    .origin = ProblemOrigin::kSurvey};
inline constexpr ProblemKind kLagExceedsRetention{
    .code = "tolerated_lag_too_long",
    .meaning =
        "A topic has consumers, and its tolerated-lag-ms is not shorter than its hard retention. Messages would be deleted before their lag is reported.",
    .remedy = "Lower the topic's tolerated-lag-ms, or extend its hard retention.",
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
    .meaning = "Messages of a partition were corrupt or missing on every replica.",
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
        "The main waits until the awaited node returns, or until you give that node up with andyx-cli cluster replace NODE --accept-data-loss. That loses messages only if the disk of the main is outdated.",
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
inline constexpr ProblemKind kClockUnconfirmed{
    .code = "clock_unconfirmed",
    .meaning =
        "No other node has confirmed the clock of a node since its start, so it rejects writes that store the time, and expires nothing.",
    .remedy = "Start another node, and correct any clock that is wrong.",
    .is_error = true};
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
inline constexpr ProblemKind kMessageIdsForgotten{
    .code = "message_ids_forgotten",
    .meaning =
        "A node lacks the memory for all message ids in a topic's deduplication window, so a repeated message can be stored twice. The problem ends an hour after the last such id.",
    .remedy = "Raise memory-limit, or shorten the topic's dedup-window-ms."};
inline constexpr ProblemKind kInvalidMessageTime{
    .code = "invalid_message_time",
    .meaning =
        "The header andyx-expires or andyx-deliver-at of a message is malformed or implausible, so the message expires or is delivered at the wrong time. The problem ends an hour after the last such message.",
    .remedy =
        "Correct the producer. Both headers take a time in milliseconds since 1970, written in decimal digits."};
inline constexpr ProblemKind kMessageIdsMoved{
    .code = "message_ids_moved",
    .meaning =
        "A topic with a deduplication window has got more partitions, so a repeated message can go to a partition that does not know its id. The problem ends with that window.",
    .remedy = "Do not repeat messages that were sent before the change."};
inline constexpr ProblemKind kMessageIdsIgnored{
    .code = "message_ids_ignored",
    .meaning =
        "In the last hour, a topic without a deduplication window has received messages with ids, so a repeated message is stored again.",
    .remedy = "Set the topic's dedup-window-ms, for example to 600000, or stop sending ids."};
inline constexpr ProblemKind kDelayIgnored{
    .code = "delay_ignored",
    .meaning =
        "In the last hour, a native message had a future time in the header andyx-deliver-at, which delays only Kafka records.",
    .remedy = "Set the message's delivery time instead of the header."};
inline constexpr ProblemKind kFilterLacksSchema{
    .code = "filter_lacks_schema",
    .meaning =
        "In the last hour, a filter has skipped messages that start with a schema id, because their namespace has no schemas to decode them with.",
    .remedy =
        "Import the schemas, and then replay the messages with andyx-cli subscription reset. If the payloads have no schema, filter by a key or a header instead."};
inline constexpr ProblemKind kOutputsDropped{
    .code = "outputs_dropped",
    .meaning =
        "In the last day, outputs of acknowledged messages were dropped, because their target topic had been deleted.",
    .remedy =
        "If you need the outputs, create the target again, and replay the source with andyx-cli subscription reset. Otherwise, mute this problem."};
inline constexpr ProblemKind kDeadLetterOriginMissing{
    .code = "dead_letter_origin_missing",
    .meaning =
        "In the last day, a failed message had no room for the headers that record its origin, so its dead letter lacks the subscription, the offset and the reason.",
    .remedy =
        "Keep messages at least 7 headers and a few KiB below the limits of 1,000 headers and 8 MiB."};
inline constexpr ProblemKind kMessagesAtRisk{
    .code = "messages_at_risk",
    .meaning =
        "A main (leader) has failed while producers were using acks main, so its successor may lack acknowledged messages. The problem ends when that node is in sync again with the same disk, or after a day.",
    .remedy =
        "Start the node with its disk. It then reports any loss as messages_discarded. If the disk is lost, check the last messages from before the failover, and send the missing ones again. To prevent this, set min-acks to quorum."};
inline constexpr ProblemKind kAuditEventsLost{
    .code = "audit_events_lost",
    .meaning = "In the last day, a node could not write all events to its audit log.",
    .remedy =
        "Check the free space and the speed of the disk that holds audit-log, and whether a client is flooding the node with requests that it denies."};
inline constexpr ProblemKind kAuthenticationBypassed{
    .code = "authentication_bypassed",
    .meaning =
        "A node requires credentials from some clients, but other hosts can reach it without any.",
    .remedy = "Set require-auth and cluster-secret-file on every node."};
inline constexpr ProblemKind kZoneMissing{
    .code = "zone_missing",
    .meaning =
        "Nodes that should have a zone have none, so most replicas of a partition can be in one zone.",
    .remedy =
        "Set zone on these nodes, or the value zones in the Helm chart. If all nodes are in one zone, give them the same name."};
inline constexpr ProblemKind kClusterSecretUnusable{
    .code = "cluster_secret_unusable",
    .meaning =
        "A file with a cluster secret is missing, empty, too short or apparently incomplete. The node keeps the secret that it has, but may be unable to restart.",
    .remedy =
        "Write the complete secret and a line break to the file. The node reloads it without a restart."};
inline constexpr ProblemKind kClusterSecretMismatch{
    .code = "cluster_secret_mismatch",
    .meaning =
        "Nodes have had different cluster secrets for a quarter of cluster-secret-grace-ms. It is an error if they share no secret, because they cannot connect to each other.",
    .remedy = "Put the same secret in cluster-secret-file on every node."};
inline constexpr ProblemKind kClusterSecretKept{
    .code = "cluster_secret_kept",
    .meaning =
        "A node has accepted a previous cluster secret for longer than cluster-secret-grace-ms, so the rotation is not finished.",
    .remedy = "When every node has the new secret, delete or empty previous-cluster-secret-file."};
inline constexpr ProblemKind kKafkaPortTaken{
    .code = "kafka_port_taken",
    .meaning = "A node does not accept Kafka clients, because its default port was in use.",
    .remedy =
        "Stop the other program and restart the node, or choose another address with kafka-listen."};
inline constexpr ProblemKind kMirrorGap{
    .code = "mirror_gap",
    .meaning =
        "A copy from Kafka lacks records, which the source deleted before they were copied, or which were skipped or purged.",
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
inline constexpr ProblemKind kBackupKept{
    .code = "backup_kept",
    .meaning =
        "A topic has lost messages, as after an unclean election, and an earlier backup still has them. That backup does not expire, so the store also keeps its deleted messages.",
    .remedy =
        "Recover the messages with andyx-cli backup restore-topic and --backup. Then run andyx-cli problems accept with the id of this problem, which lets the backup expire.",
    .is_error = true,
    .is_loss = true};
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
                                 &kNodeNotReady,
                                 &kNodeStopping,
                                 &kNodeDemoted,
                                 &kNodeDrained,
                                 &kDrainBlocked,
                                 &kDrainWaiting,
                                 &kNodeLeftBehind,
                                 &kReplacementAwaited,
                                 &kMetadataDiverged,
                                 &kMetadataStopped,
                                 &kStorageStopped,
                                 &kDiskFailed,
                                 &kDiskFull,
                                 &kDiskSlow,
                                 &kDiskCorrupt,
                                 &kDiskDraining,
                                 &kDiskDrained,
                                 &kReplicasOffline,
                                 &kReplicasDamaged,
                                 &kSortingBehind,
                                 &kLogsKept,
                                 &kMetadataKept,
                                 &kCopiesKept,
                                 &kKeyIndexBuilding,
                                 &kKeyIndexFailing,
                                 &kSingleVoter,
                                 &kVotersJoining,
                                 &kVotersOffline,
                                 &kNodeUnreported,
                                 &kUpgradeHeld,
                                 &kUpgradeIncomplete,
                                 &kKafkaAddressShared,
                                 &kKafkaListenerMissing,
                                 &kReplicaZonesUneven,
                                 &kVoterZonesUneven,
                                 &kRetentionLoss,
                                 &kLowDisk,
                                 &kMessagesDiscarded,
                                 &kMessagesGivenUp,
                                 &kNodeSilent,
                                 &kGroupsMissing,
                                 &kNoConsumer,
                                 &kSubscriptionBlocked,
                                 &kFallingBehind,
                                 &kLagExceedsRetention,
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
                                 &kClockUnconfirmed,
                                 &kWrongClock,
                                 &kLimitNearlyReached,
                                 &kIgnoredConfiguration,
                                 &kPartitionerMismatch,
                                 &kMessageIdsForgotten,
                                 &kInvalidMessageTime,
                                 &kMessageIdsMoved,
                                 &kMessageIdsIgnored,
                                 &kDelayIgnored,
                                 &kFilterLacksSchema,
                                 &kOutputsDropped,
                                 &kDeadLetterOriginMissing,
                                 &kMessagesAtRisk,
                                 &kAuditEventsLost,
                                 &kAuthenticationBypassed,
                                 &kClusterSecretUnusable,
                                 &kClusterSecretMismatch,
                                 &kClusterSecretKept,
                                 &kZoneMissing,
                                 &kKafkaPortTaken,
                                 &kMirrorGap,
                                 &kMirrorStopped,
                                 &kMirrorStalled,
                                 &kBackupFailing,
                                 &kBackupKept,
                                 &kObjectDamaged,
                                 &kReaderStuck,
                                 &kSweepStalled,
                                 &kVerificationStalled,
                                 &kBackupStateUnknown};

}  // namespace problems

}  // namespace andyx::server
