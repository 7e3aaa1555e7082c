// Administration, and reading without a subscription. Blocking calls, thread-safe; each at most
// ClientOptions::request_timeout_ms. Errors are the server's (with their remedy), or kTimedOut.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "andyx/cluster.h"
#include "andyx/message_batch.h"
#include "andyx/problems.h"
#include "andyx/scopes.h"
#include "andyx/types.h"
#include "andyx/users.h"

namespace andyx::client {

class ClientImpl;

struct PartitionInfo {
  std::uint32_t partition = 0;  // index in the topic
  PartitionId partition_id = 0;
  NodeId main = 0;
  MainEpoch main_epoch = 0;
  std::uint32_t version = 0;  // of the partition's record
  std::vector<NodeId> replicas, in_sync;
  std::vector<NodeId> observers;  // copies that never join the in-sync set
  std::vector<NodeId> eligible;   // left the set, and may still be elected without loss
  std::uint32_t min_in_sync = 0;
  Offset start_offset = 0, committed_offset = 0;  // of describe only, as the next two
  std::uint64_t bytes = 0;
  // Durable end of each of `replicas`, as the main knows it; kNoOffset: it does not.
  std::vector<Offset> replica_offsets;
  std::string note;        // why offsets and bytes are missing; empty: they are not
  std::uint64_t lost = 0;  // messages that are gone from every copy, damaged on the disk
  std::vector<OffsetRange> lost_ranges;  // where they were; of many, the lowest ones
  std::vector<NodeId> damaged;  // copies with damage that is not repaired, as far as the main knows
  // Acknowledged messages that failovers discarded. This is an upper bound.
  std::uint64_t discarded = 0;
  // In a dead-letter topic: unhandled dead letters that hard or size retention deleted.
  std::uint64_t expired_dead_letters = 0;
  // The subscription or Kafka group for which soft retention keeps expired messages, if any.
  std::string held_back_by{};
  Offset local_start_offset = 0;   // earlier messages are only in the object store
  Offset uploaded_offset = 0;      // the end of the chunks in the object store; 0: there are none
  std::uint64_t remote_bytes = 0;  // the size of those chunks
  // The end of the main's stored key index, if the topic has one. It normally lags by a second.
  std::optional<Offset> indexed_offset{};
  // What holds back retention, compaction, tiering, erasure or delivery. The wording can change.
  std::vector<std::string> holds{};
  std::string mirror{};  // the state of a copy from Kafka, if it is one. The wording can change.
  // The offsets from `start_offset` on that were skipped to keep the versions of keys unique.
  std::uint64_t skipped_offsets = 0;
};

// See docs/operate/disks.md. Without `accept_data_loss`, the last three actions only list what they
// would affect.
struct DiskCommand {
  enum class Action : std::uint8_t { kListCopies, kAdd, kGiveUp, kReturnToCopy, kDeleteCopy };

  Action action = Action::kListCopies;
  std::string directory{};  // for a copy, it is needed only if several disks have one
  std::string topic{};      // of the copy
  std::uint32_t partition = 0;
  bool accept_data_loss = false;
};
struct DiskResult {
  struct Partition {
    std::string topic{};
    std::uint32_t partition = 0;
    std::string directory{};
    Offset start_offset = 0, end_offset = 0;  // kNoOffset: the disk cannot be read
    std::string note{};                       // what the action does to it
  };

  std::vector<Partition> partitions{};
  std::uint32_t unlisted = 0;  // further partitions that did not fit into the response
  std::string note{};
};

struct TopicSpec {
  std::uint32_t partitions = 1;
  std::uint32_t replication_factor = 0;  // copies of each partition; 0: min(3, brokers)
  bool async = false;      // acknowledged by one copy; the others follow behind, as observers
  bool compacted = false;  // set cleanup-policy to compact, which keeps each key's last message
};
struct TopicChange {
  std::uint32_t partitions = 0;          // in all, never fewer than before; 0: as many as now
  std::uint32_t replication_factor = 0;  // 0: as it is
};

struct TopicInfo {
  std::string topic;  // tenant/product/component/topic
  TopicId topic_id = 0;
  TimeUs created_us = 0;
  std::vector<PartitionInfo> partitions;
  bool compacted = false;  // its cleanup policy includes compaction
};

// The state of compaction on one replica. Each replica compacts its own log.
struct ReplicaCompaction {
  std::uint32_t partition = 0;
  NodeId node_id = 0;
  std::string note;      // why the members below are missing; empty: they are not
  bool pending = false;  // a pass that compact_topic() requested has not finished
  bool running = false;
  Offset clean_offset = 0;   // the messages below it have been compacted
  Offset target_offset = 0;  // where the queued or running pass ends; 0: there is none
  std::uint64_t done_bytes = 0, total_bytes = 0;  // of the running pass
  std::uint64_t dirty_bytes = 0;                  // that no pass has covered yet
  std::uint64_t stored_bytes = 0;
  std::uint64_t lag_ms = 0;  // how long a pass has been due; 0: none is due
  std::string error;         // why the last pass failed; empty: it did not
};

struct CompactionStatus {
  std::string topic;
  bool compacted = false;                   // its cleanup policy includes compaction
  std::vector<ReplicaCompaction> replicas;  // by partition, then by node
};

// How a subscription retries messages. A consumer's own values take precedence. 0 turns a setting
// off. A setting that you omit has the default of the subscription's type, which is 0 except for a
// queue; in a SubscriptionChange, it stays as it is. The server reports every setting.
struct DeliverySettings {
  // A message that is not acknowledged within this time fails, and is redelivered.
  std::optional<std::uint32_t> ack_timeout_ms{};
  // A message that has failed this many times moves to the dead-letter topic.
  std::optional<std::uint32_t> max_deliveries{};
  // The delay before the first retry. It doubles with each failure, up to `max_backoff_ms`
  // (60 seconds if that is 0). An explicit delay of an unacknowledge takes precedence.
  std::optional<std::uint32_t> backoff_ms{};
  std::optional<std::uint32_t> max_backoff_ms{};
  // Only messages that meet these conditions and have this key are delivered. The server
  // acknowledges the others. An empty string removes that part of the filter.
  std::optional<std::string> where{}, key{};
  // The subscription is deleted after this long without a consumer.
  std::optional<std::uint32_t> delete_after_idle_ms{};
  // The default of ConsumerOptions::max_unconfirmed_acks, up to 100,000. 0 means 4,096. A higher
  // limit is faster on a slow network, but a crash can repeat that many messages per partition.
  std::optional<std::uint32_t> max_unconfirmed_acks{};
  // The limit in messages per second, over all consumers and partitions.
  std::optional<std::uint32_t> max_rate{};
  // A message expires this long after it was stored, or after it was due if it is delayed.
  std::optional<std::uint64_t> max_age_ms{};
  // An expired message becomes a dead letter. Otherwise, it is only counted.
  std::optional<bool> dead_letter_expired{};
};

struct SubscriptionPartitionInfo {
  std::uint32_t partition = 0;
  Offset start_offset = 0, committed_offset = 0;
  Offset floor = 0;  // everything below is answered
  std::uint64_t answered_above_floor = 0, in_flight = 0, waiting_redelivery = 0, skipped = 0;
  std::uint64_t lag_messages = 0;
  std::string attached_consumer;  // who is active here; shared: all, separated by commas
  std::uint64_t credit_messages = 0, credit_bytes = 0;
  std::string blocked;              // empty, or why nothing is delivered
  std::uint64_t delayed = 0;        // wait for their deliver-at time
  std::uint64_t dead_lettered = 0;  // since creation
  std::uint64_t lag_bytes = 0;      // estimate
  std::uint64_t lag_ms = 0;         // age of the oldest unanswered message; 0: there is none
  std::uint64_t lost = 0;           // damaged on the disk before they were answered; since creation
  std::uint64_t expired = 0;   // removed by retention before they were answered; since creation
  std::uint64_t filtered = 0;  // did not match the filter; since creation
  bool has_position = true;    // false if a Kafka group has not committed an offset here
  std::optional<Offset> stray_offset{};  // a Kafka group's offset, if it is outside the log
  // The limit of unconfirmed acknowledgements, if it is holding back the consumer; otherwise 0.
  std::uint32_t paused_at_unconfirmed_acks = 0;
  bool paused_by_own_limit = false;  // the consumer has set that limit, and not the subscription
  std::uint64_t ttl_expired = 0;     // passed their TTL or the maximum age; since creation
  std::uint64_t cancelled = 0;       // delayed messages that were cancelled; since creation
};

struct ConsumerInfo {
  std::string name, address;
  std::int32_t priority = 0;
  TimeUs attached_us = 0;
  std::vector<std::uint32_t> active;  // partitions that are delivered to it
};

struct SubscriptionInfo {
  std::string topic, name;
  SubscriptionId subscription_id = 0;
  SubscriptionType type = SubscriptionType::kUnique;
  SubscriptionMode mode = SubscriptionMode::kResilient;
  TimeUs created_us = 0;
  std::vector<SubscriptionPartitionInfo> partitions;  // of describe only
  bool key_ordered = false;
  std::vector<ConsumerInfo> consumers;  // those that are attached; of describe only
  std::string note;                     // why consumers are missing; empty: they are not
  DeliverySettings delivery{};
  bool paused = false;
  TimeUs paused_until_us = 0;  // when the pause ends; 0 if only resume_subscription() ends it
};

struct SubscriptionSpec {
  SubscriptionType type = SubscriptionType::kUnique;
  SubscriptionMode mode = SubscriptionMode::kResilient;  // ignored for a queue
  Start start = Start::latest();
  bool key_ordered = false;  // shared and queue only
  DeliverySettings delivery{};
};

// What you omit stays as it is.
struct SubscriptionChange {
  std::optional<SubscriptionType> type{};
  std::optional<SubscriptionMode> mode{};
  std::optional<bool> key_ordered{};
  DeliverySettings delivery{};
};

// A producer with a name.
struct ProducerInfo {
  std::string name;
  ProducerInstance instance = ProducerInstance::kMultiple;
  ProducerId producer_id = 0;        // single only
  std::uint32_t producer_epoch = 0;  // single only: raised by each open; 0: never opened
  TimeUs created_us = 0;
  std::uint32_t connected = 0;  // how many are open now
  std::string note;             // why `connected` is not known; empty: it is
};

struct OffsetInfo {
  Offset offset = 0, start_offset = 0, committed_offset = 0;
};
struct ReadResult {
  MessageBatch messages;   // from the offset asked for; empty when there is none yet
  Offset next_offset = 0;  // where to read on
  Offset start_offset = 0, committed_offset = 0;
};

struct LoopStatus {
  std::uint32_t loop = 0, connections = 0, partitions = 0, mailbox = 0;
  std::uint64_t cached_bytes = 0;
};

struct StorageStatus {
  std::uint32_t shard = 0;
  std::string state;
  bool fsync = true;
  std::uint32_t generation = 0, unflushed_generations = 0;
  std::uint64_t written_bytes = 0, disk_bytes = 0, free_bytes = 0, syncs = 0, last_sync_us = 0;
  std::string crc32c;
  std::uint64_t crc32c_calls = 0;
  std::uint64_t reads = 0;      // look-ups of messages and of state, since the server's start
  std::string problem, remedy;  // what is wrong, and what to do; empty: nothing that is known
  std::uint32_t damaged = 0;  // stretches of messages that cannot be read, and are not repaired yet
  TimeUs scrubbed_us = 0;     // when all that is stored was last read and compared; 0: not yet
  std::string directory{};
  std::uint32_t replicas = 0;
};

struct NodeStatus {
  NodeId node_id = 0;
  std::string cluster_id;
  std::uint64_t incarnation = 0;
  std::string server_version, listen, advertise;
  std::uint64_t uptime_ms = 0, rss_bytes = 0;
  std::uint64_t cpu_us = 0;  // user and system, of the server process since its start
  std::uint32_t connections = 0, topics = 0, partitions = 0;
  std::uint64_t metadata_version = 0;
  std::vector<LoopStatus> loops;
  std::vector<StorageStatus> storage;
};

struct NodeDiagnostics {
  std::string configuration;  // in TOML, with passwords masked
  std::string metrics;        // in the Prometheus text format
};

struct RegistryResponse {
  std::uint16_t status = 0;  // as in HTTP
  std::string content;
};

class Admin {
 public:
  Result<TopicInfo> create_topic(const std::string& topic, const TopicSpec& spec);
  Result<TopicInfo> create_topic(const std::string& topic, std::uint32_t partitions = 1) {
    return create_topic(topic, TopicSpec{.partitions = partitions});
  }
  // Subscriptions that are there take new partitions from their beginning.
  Result<TopicInfo> alter_topic(const std::string& topic, const TopicChange& change);
  Result<TopicInfo> alter_topic(const std::string& topic, std::uint32_t partitions) {
    return alter_topic(topic, TopicChange{.partitions = partitions});
  }
  // Fails with kNotEmpty while outputs from or to the topic are pending.
  Status delete_topic(const std::string& topic);
  // Drops those outputs instead, although their messages have been acknowledged.
  Status delete_topic_and_outputs(const std::string& topic);
  // Deletes the messages before a position, answered or not; `partition` -1: of all partitions.
  // A confirmed purge survives a failover. After kConnectionLost or kTimedOut, the request is not
  // repeated, and may still take effect.
  Status purge_topic(const std::string& topic, Start before = Start::latest(),
                     std::int32_t partition = -1);
  // Starts a compaction pass on every replica of one partition, or of all (-1), and returns
  // without waiting for it. Fails with kBadArgument unless the topic is compacted. A replica that
  // has a note in the result may not have started.
  Result<CompactionStatus> compact_topic(const std::string& topic, std::int32_t partition = -1);
  Result<CompactionStatus> compaction_status(const std::string& topic, std::int32_t partition = -1);
  Result<std::vector<TopicInfo>> list_topics(const std::string& prefix = {});
  Result<TopicInfo> describe_topic(const std::string& topic);
  // Makes every subscription skip a delayed message, and can be repeated. Returns kAlreadyDue if a
  // consumer has received the message or will receive it.
  Status cancel_message(const std::string& topic, std::uint32_t partition, Offset offset);

  Result<SubscriptionInfo> create_subscription(const std::string& topic, const std::string& name,
                                               const SubscriptionSpec& spec);
  // Changes a subscription without losing its position.
  Result<SubscriptionInfo> alter_subscription(const std::string& topic, const std::string& name,
                                              const SubscriptionChange& change);
  // Stops deliveries for `duration_ms`, or until the subscription is resumed if that is 0.
  // Consumers stay connected, and can acknowledge the messages that they hold.
  Result<SubscriptionInfo> pause_subscription(const std::string& topic, const std::string& name,
                                              std::uint64_t duration_ms = 0);
  Result<SubscriptionInfo> resume_subscription(const std::string& topic, const std::string& name);
  Status delete_subscription(const std::string& topic, const std::string& name);
  Result<std::vector<SubscriptionInfo>> list_subscriptions(const std::string& topic);
  // Both lists omit the Kafka groups of unavailable coordinators. In that case, this sets `note`.
  Result<std::vector<SubscriptionInfo>> list_subscriptions(const std::string& topic,
                                                           std::string& note);
  Result<SubscriptionInfo> describe_subscription(const std::string& topic, const std::string& name);
  // `partition` -1: all of them. Like a purge, it may still take effect after an error.
  Status reset_subscription(const std::string& topic, const std::string& name, Start to,
                            std::int32_t partition = -1);

  // Idempotent; kProducerConflict where it has another instance type.
  Result<ProducerInfo> create_producer(const std::string& topic, const std::string& name,
                                       ProducerInstance instance);
  Status delete_producer(const std::string& topic, const std::string& name);  // fences it
  Result<std::vector<ProducerInfo>> list_producers(const std::string& topic);

  // From `offset` (kOffsetOutOfRange below the start or over the end); waits up to `max_wait_ms`
  // when nothing is there yet. kCorrupt: messages there are damaged on the disk; the error's
  // go_on_at is the next offset that can be read.
  Result<ReadResult> read(const std::string& topic, std::uint32_t partition, Offset offset,
                          std::uint32_t max_bytes = 1'048'576, std::uint32_t max_wait_ms = 0);
  // The same without waiting for the answer: `done` is called once, on the client's thread as a
  // rule, and must not wait.
  void read(const std::string& topic, std::uint32_t partition, Offset offset,
            std::uint32_t max_bytes, std::uint32_t max_wait_ms,
            std::function<void(Result<ReadResult>)> done);
  Result<OffsetInfo> lookup_offset(const std::string& topic, std::uint32_t partition, Start at);
  // Does the same, and stores the id of the Kafka producer whose open transaction hides the
  // messages after the committed offset, or 0.
  Result<OffsetInfo> lookup_readable(const std::string& topic, std::uint32_t partition, Start at,
                                     ProducerId& blocking_producer);
  // Returns a copy for searches and previews. Its reads do not count as sent in metrics and charts.
  Admin browsing() const {
    Admin copy = *this;
    copy.browsing_ = true;
    return copy;
  }

  Result<NodeStatus> node_status();  // of the node that this client asks
  // Of the same node. Requires a cluster administrator.
  Result<NodeDiagnostics> node_diagnostics();

  // ---- The cluster ----
  Result<ClusterStatus> cluster_status();
  Status node_remove(NodeId node);          // refused while it has the last copy of something
  Status node_drain(NodeId node, bool on);  // its copies move away; off: it takes some again
  // Takes the mains off a node without moving its replicas, until it is called with `on` false.
  Status node_demote(NodeId node, bool on);
  Status set_automatic_demotion(bool on);
  // Checks that an empty data directory may take over the id of an offline node. Fails with
  // kDataLoss, whose message lists the partitions, if that could lose messages. With
  // `accept_data_loss`, it permits the replacement even then.
  Status node_replace(NodeId node, bool accept_data_loss = false);
  // Permanently raises the feature level that --hold-upgrade keeps, if there is one. Fails with
  // kUnsupportedVersion if a node is offline or has not been upgraded.
  Status finish_upgrade();
  Status balance_pause(bool paused);
  Status set_move_rate(std::uint64_t bytes_per_second);  // 0 removes the limit
  Result<StopAdvice> safe_to_stop(NodeId node);
  // Runs a command for the disks of one node.
  Result<DiskResult> disk_command(NodeId node, const DiskCommand& command);
  // Starts erasing deleted messages from the files of one node, or of all (0), without waiting. A
  // pass is over when erasure_status() reports, with the same incarnation, that ended_passes has
  // reached the requested_pass of this result.
  Result<ErasureStatus> erase_deleted(NodeId node = 0);
  Result<ErasureStatus> erasure_status(NodeId node = 0);
  // `problem` is an id or a code. A duration of 0 undoes a mute or an acceptance.
  Result<ProblemListing> problems(const ProblemOptions& options = {});
  Status mute_problem(const std::string& problem, std::uint64_t duration_ms);
  Status accept_loss(const std::string& problem);
  // The metadata as a backup file (docs/protocol.md), not older than what the controller had when
  // it was asked; without a controller, what a node has.
  Result<std::vector<std::uint8_t>> metadata_backup();
  // Returns when the move has begun. `from` 0: the main's copy moves.
  Status partition_move(const std::string& topic, std::uint32_t partition, NodeId to,
                        NodeId from = 0);
  // Makes `to` the main. With `accept_data_loss` also where it may lack what was acknowledged.
  Status partition_elect(const std::string& topic, std::uint32_t partition, NodeId to,
                         bool accept_data_loss = false);

  // ---- Backups. These calls fail with kBadArgument if the cluster has no object store. ----
  // Requests a backup, without waiting. The attempt has ended when the attempted_us of
  // backup_status() has reached the now_us of this result. `take_over` makes this cluster the owner
  // of the store, and is not repeated after an unknown outcome.
  Result<BackupStatus> request_backup(bool take_over = false);
  // Has the cluster read all objects of its backups now and repair them, without waiting. It joins
  // a requested verification that is still running. backup_status() reports it until the controller
  // changes.
  Result<BackupVerification> request_backup_verification();
  Result<BackupStatus> backup_status();
  Result<std::vector<BackupInfo>> list_backups();  // the oldest first
  // Creates the topic `new_name`, without subscriptions or a retention limit, and returns the
  // backup that fills it. `backup` 0 is the newest consistent one that has `topic`. A partition can
  // be read once describe_topic() reports its replica_offsets. The call can take two minutes longer
  // than others, and is not repeated after an unknown outcome. If objects are missing or corrupt,
  // it fails with kDataLoss and lists what would be lost, unless `allow_missing_chunks` is set.
  Result<BackupInfo> restore_topic(const std::string& topic, const std::string& new_name,
                                   std::uint64_t backup = 0);
  Result<BackupInfo> restore_topic(const std::string& topic, const std::string& new_name,
                                   std::uint64_t backup, bool allow_missing_chunks);

  // Sends a request of Confluent's Schema Registry API, such as GET /subjects, to the registry of a
  // namespace (empty: the user's). `target` is a percent-encoded path with its query. The API's own
  // errors are responses, but a missing permission or controller fails the call, as does a response
  // above 8 MiB (kLimitReached). A DELETE is not repeated after an unknown outcome.
  Result<RegistryResponse> registry_request(const std::string& name_space,
                                            const std::string& method, const std::string& target,
                                            const std::string& content = {});

  Scopes scopes();  // tenants, products, components, settings, retention
  Users users();    // and tokens

 private:
  friend class Client;
  friend class DeadLetters;
  friend class Groups;
  explicit Admin(std::shared_ptr<ClientImpl> impl) : impl_(std::move(impl)) {}
  std::shared_ptr<ClientImpl> impl_;
  bool browsing_ = false;
};

}  // namespace andyx::client
