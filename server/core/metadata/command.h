// What changes the metadata. A struct here is all that is said of a command or proposal: its bytes,
// in the log and between nodes, are its members (struct_table.h); what a command does is its
// apply().
//
// Append-only, because old logs are read for ever, and nodes of two versions understand each other:
// members are added at the end of a struct, structs at the end of Command and Wish. A new command
// is a struct here with its place in both, and its apply() in one of apply_*.cc. Where it is asked
// for by names, the proposal is a struct of its own, resolved in proposal.cc. Its apply() rejects
// it below the feature level of its release, so that it is never written while an older node could
// read it.
//
// Values; any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "protocol/base/one_of.h"
#include "protocol/base/shared_bytes.h"
#include "server/core/metadata/image.h"
#include "server/core/metadata/schema_records.h"
#include "server/core/replication/replication_record.h"

namespace andyx::server {

using EntryBytes = std::vector<std::uint8_t>;  // one wire::Entry; aligned as by malloc

inline constexpr std::uint32_t kEntryVersion = 1;
inline constexpr std::uint32_t kWishVersion = 1;

struct Outcome;

// ---- Nodes ----

struct BootstrapCommand {
  Uuid cluster_id;
  Outcome apply(Image& image, TimeUs time_us) const;
};
struct RegisterNodeCommand {
  NodeId node_id = 0;
  Uuid disk_id;  // of the data directory; another one under the same node id is refused
  std::uint64_t incarnation = 0;  // new with each start, e.g. the wall clock at start
  std::string host;               // as advertised
  std::uint16_t port = 0;
  std::uint16_t peer_port = 0;  // where its Raft peer listens; 0: it runs none
  std::uint8_t roles = kAllRoles;
  bool intact = true;  // what was durable there still is; otherwise it leaves the in-sync sets
  std::uint32_t peer_life = 0;   // of its Raft peer: metadata_peer.h
  FeatureLevel feature_level{};  // the highest that its program supports
  std::string zone{};            // empty: none
  // The incarnations of the data directory's latest starts, oldest first. They show whether the
  // directory is older than the node's last registered start.
  std::vector<std::uint64_t> starts{};
  bool empty = false;        // the data directory is new, and may replace a lost one
  bool new_peer = false;     // it has no Raft store, so it needs a peer_life that was never used
  TimeUs cold_start_us = 0;  // when it started, if it found no controller; see key_versions.h
  Outcome apply(Image& image, TimeUs time_us) const;
};
// Sets the zone of a node that registered before the cluster supported zones. Only old logs have
// it.
struct SetNodeZoneCommand {
  NodeId node_id = 0;
  std::uint64_t incarnation = 0;  // rejected unless it is the present one
  std::string zone;
  Outcome apply(Image& image, TimeUs time_us) const;
};
// Replaces the addresses that a node advertises to Kafka clients.
struct SetKafkaListenersCommand {
  NodeId node_id = 0;
  std::uint64_t incarnation = 0;  // rejected unless it is the present one
  std::vector<KafkaListener> listeners;
  Outcome apply(Image& image, TimeUs time_us) const;
};
// Lets an empty data directory take over an offline node's id. Rejected with kDataLoss if that
// would lose messages and `accept_data_loss` is not set.
struct AllowReplacementCommand {
  NodeId node_id = 0;
  bool accept_data_loss = false;
  Outcome apply(Image& image, TimeUs time_us) const;
};
// Records that the cluster continues at new addresses, under a new lineage id. Every node that has
// moved proposes it. It has no effect if the lineage is no longer `from` and all absent nodes have
// already been left behind.
struct RelocateCommand {
  Uuid from, to;
  std::vector<SetProposal::Member> absent;  // nodes whose addresses must not be used any more
  Outcome apply(Image& image, TimeUs time_us) const;
};
// Refused unless `incarnation` is the present one.
struct NodeLostCommand {
  NodeId node_id = 0;
  std::uint64_t incarnation = 0;
  // Elects the in-sync replica that leads the fewest partitions instead of the first one. Only
  // old entries lack it.
  bool spreads_mains = false;
  // Other nodes whose sessions are about to end; see session_lost(). Empty below feature level 6.
  std::vector<NodeId> failing{};
  Outcome apply(Image& image, TimeUs time_us) const;
};
struct NodeFoundCommand {
  NodeId node_id = 0;
  std::uint64_t incarnation = 0;
  Outcome apply(Image& image, TimeUs time_us) const;
};
struct RemoveNodeCommand {  // refused while it holds a copy
  NodeId node_id = 0;
  Outcome apply(Image& image, TimeUs time_us) const;
};
struct DrainNodeCommand {
  NodeId node_id = 0;
  bool on = false;
  Outcome apply(Image& image, TimeUs time_us) const;
};
struct PauseBalancingCommand {
  bool on = false;
  Outcome apply(Image& image, TimeUs time_us) const;
};

// Rejected unless `nodes` are exactly the registered nodes in their present incarnations, so that a
// node that registers after the decision cannot be overlooked.
struct RaiseFeatureLevelCommand {
  FeatureLevel level{};
  std::vector<SetProposal::Member> nodes;  // that have reported support for it, in the order of ids
  // Returns the command that lists all registered nodes, whatever they have reported.
  static RaiseFeatureLevelCommand for_all_nodes(const Image& image, FeatureLevel level);
  Outcome apply(Image& image, TimeUs time_us) const;
};

// ---- Topics ----

enum class IfExists : std::uint8_t {
  kRefuse,
  kAnswer
};  // kAnswer: `ensure`, the one that is there

// Changes the settings and the retention of one topic together.
struct TopicConfigChange {
  // An empty value removes the key. Keys with setting::kKafkaPrefix are stored without a check.
  std::vector<std::pair<std::string, std::string>> settings{};
  // If any of these is not 0, the topic gets its own retention policy: the one in effect, with
  // these limits replaced. kNotSet removes a limit, and a policy without limits keeps everything.
  std::int64_t soft_ms = 0, hard_ms = 0, size_bytes = 0;
  bool prefer_inherited = false;  // remove the topic's own policy if it equals the inherited one

  bool operator==(const TopicConfigChange&) const = default;
};

struct TopicProposal {
  TopicName name;
  std::uint32_t partitions = 0;
  IfExists if_exists = IfExists::kRefuse;
  // By producing to it: its levels' default-partitions go before `partitions`, topic-auto-create is
  // asked.
  bool automatic = false;
  std::uint32_t replication_factor = 0;  // 0: kDefaultReplicationFactor, or one for each broker
  bool async = false;                    // all copies but the main are observers
  // Partitions x replication_factor nodes, as in CreateTopicCommand. Empty: the controller chooses.
  std::vector<NodeId> placement{};
  TopicConfigChange config{};
};
struct CreateTopicCommand {
  TopicName name;
  std::uint32_t partitions = 0;
  std::uint32_t replication_factor = 0;
  std::vector<NodeId> placement;  // partitions x replication_factor; the first of each is the main
  bool automatic = false;
  std::uint32_t wanted_factor = 0;  // where fewer copies are placed; 0: replication_factor
  bool async = false;
  bool default_factor = false;  // see Topic::default_factor
  TopicConfigChange config{};
  static constexpr bool kAdds = true;
  Outcome apply(Image& image, TimeUs time_us) const;
};
// `partitions`: in all; 0 along with a replication factor: as many as there are. Nothing to change:
// answered without an entry.
struct TopicAlteration {
  TopicName name;
  std::uint32_t partitions = 0;
  std::uint32_t replication_factor = 0;  // 0: as it is
  std::vector<NodeId> placement{};       // of the added partitions; empty: the controller chooses
};
struct AlterTopicCommand {
  TopicId topic_id = 0;
  std::uint32_t replication_factor = 0;
  std::vector<NodeId> placement;    // of the partitions to be added
  std::uint32_t wanted_factor = 0;  // of all of its partitions from now on; 0: as it is
  static constexpr bool kAdds = true;
  Outcome apply(Image& image, TimeUs time_us) const;
};
struct ConfigureTopicCommand {
  TopicId topic_id = 0;
  TopicConfigChange config;
  Outcome apply(Image& image, TimeUs time_us) const;
};
struct TopicDeletion {
  TopicName name;
  TopicId id = 0;  // if it is not 0, another topic of the same name is not deleted
};
struct DeleteTopicCommand {
  TopicId topic_id = 0;
  Outcome apply(Image& image, TimeUs time_us) const;
};

// ---- Subscriptions ----

struct SubscriptionSpec {
  std::string name;
  protocol::SubscriptionType type{};
  protocol::SubscriptionMode mode{};
  protocol::StartKind start_kind{};
  std::int64_t start_value = 0;
  bool key_ordered = false;
};
struct SubscriptionProposal {
  TopicName topic;
  SubscriptionSpec spec;
  IfExists if_exists = IfExists::kRefuse;
  // With IfExists::kAnswer, these accept the type or mode of an existing subscription.
  bool adopt_type = false;
  bool adopt_mode = false;
  DeliveryPolicy delivery{};
  bool must_exist = false;  // if it has just been deleted, it is not created with other settings
};
struct CreateSubscriptionCommand {
  TopicId topic_id = 0;
  SubscriptionSpec spec;
  DeliveryPolicy delivery{};
  static constexpr bool kAdds = true;
  Outcome apply(Image& image, TimeUs time_us) const;
};
// Changes what is specified and keeps the rest.
struct SubscriptionAlteration {
  TopicName topic;
  std::string name;
  bool set_type = false;  // apply `type` and `queue`
  protocol::SubscriptionType type{};
  bool queue = false;
  bool set_mode = false;
  protocol::SubscriptionMode mode{};
  bool set_key_ordered = false;
  bool key_ordered = false;
  DeliveryChange delivery{};
};
// Replaces all of these properties. The subscription keeps its id and its position.
struct AlterSubscriptionCommand {
  TopicId topic_id = 0;
  std::string name;
  protocol::SubscriptionType type{};
  protocol::SubscriptionMode mode{};
  bool key_ordered = false;
  DeliveryPolicy delivery{};
  Outcome apply(Image& image, TimeUs time_us) const;
};
struct SubscriptionDeletion {
  TopicName topic;
  std::string name;
  // A coordinator that deletes an idle subscription sets these. They must still be current.
  SubscriptionId idle_id = 0;
  MainEpoch coordinator_epoch = 0;
  std::uint32_t idle_ms = 0;
};
struct DeleteSubscriptionCommand {
  TopicId topic_id = 0;
  SubscriptionId subscription_id = 0;
  Outcome apply(Image& image, TimeUs time_us) const;
};

// ---- Producers ----

struct ReserveProducerIdsCommand {
  std::uint32_t count = 0;
  static constexpr bool kAdds = true;
  Outcome apply(Image& image, TimeUs time_us) const;
};
struct ProducerProposal {
  TopicName topic;
  std::string name;
  protocol::ProducerInstance instance{};
};
struct CreateProducerCommand {
  TopicId topic_id = 0;
  std::string name;
  protocol::ProducerInstance instance{};
  static constexpr bool kAdds = true;
  Outcome apply(Image& image, TimeUs time_us) const;
};
// Where nobody has looked at the epoch that a producer has.
inline constexpr std::uint32_t kAnyProducerEpoch = ~std::uint32_t{0};

struct ProducerSpec {
  std::string name;
  protocol::ProducerInstance instance{};
  std::uint64_t session = 0;                      // of an open
  std::uint32_t known_epoch = kAnyProducerEpoch;  // when it was asked for; 0: there was none
};
struct ProducerOpening {
  TopicName topic;
  ProducerSpec spec;
};
// Creates a producer that is missing. Another session than the last one raises a single producer's
// epoch.
struct OpenProducerCommand {
  TopicId topic_id = 0;
  ProducerSpec spec;
  static constexpr bool kAdds = true;
  Outcome apply(Image& image, TimeUs time_us) const;
};
struct ProducerDeletion {
  TopicName topic;
  std::string name;
  std::vector<ProducerId> open_ids;
};
struct DeleteProducerCommand {
  TopicId topic_id = 0;
  std::string name;
  std::vector<ProducerId> open_ids;  // given out under the name, to be fenced as well
  Outcome apply(Image& image, TimeUs time_us) const;
};

// ---- Tenants, products, components; settings ----
// Paths as LevelPath::parse takes them.

struct CreateScopeCommand {
  std::string path;
  std::string description;
  bool only_description = false;  // replaces that of an existing scope instead
  static constexpr bool kAdds = true;
  Outcome apply(Image& image, TimeUs time_us) const;
};
struct DeleteScopeCommand {
  std::string path;
  Outcome apply(Image& image, TimeUs time_us) const;
};
struct ActivateTenantCommand {
  std::string tenant;
  bool active = false;
  Outcome apply(Image& image, TimeUs time_us) const;
};
struct SetSettingsCommand {
  std::string path;
  std::vector<std::pair<std::string, std::string>> settings;  // an empty value removes the key
  TopicId unused_topic = 0;  // has never had a message, so its protection allows the change
  Outcome apply(Image& image, TimeUs time_us) const;
};
struct SetRetentionCommand {
  std::string path;
  std::optional<RetentionPolicy> policy;  // empty: this level has none of its own
  TopicId unused_topic = 0;               // as above
  Outcome apply(Image& image, TimeUs time_us) const;
};

// ---- Users and tokens ----

struct CreateIdentityCommand {
  IdentitySpec spec;
  static constexpr bool kAdds = true;
  Outcome apply(Image& image, TimeUs time_us) const;
};
struct AlterIdentityCommand {
  std::string name;
  auth::Verifier verifier;  // none: as it is
  Grants grants;            // of these places; others stay
  TimeUs expires_us = -1;   // -1: as it is
  std::uint64_t seen = 0;   // hash_content() of the one that it was decided on
  std::vector<std::pair<std::string, std::string>> quotas;  // see change_user_settings()
  auth::Verifier verifier_sha512{};  // replaces the stored one, even if none, along with `verifier`
  Outcome apply(Image& image, TimeUs time_us) const;
};
struct DeleteIdentityCommand {
  std::string name;
  std::uint64_t seen = 0;  // likewise
  Outcome apply(Image& image, TimeUs time_us) const;
};

// ---- ACLs ----

// Creates all of them or none. Creating an ACL that exists changes nothing.
struct CreateAclsCommand {
  std::vector<Acl> acls;
  Outcome apply(Image& image, TimeUs time_us) const;
};
// Deletes those that exist.
struct DeleteAclsCommand {
  std::vector<Acl> acls;
  Outcome apply(Image& image, TimeUs time_us) const;
};

// ---- Kafka groups ----

// Sets configurations of one group, which the caller has validated. An empty value removes the key.
struct ConfigureGroupCommand {
  std::string name_space;
  std::string group;
  std::vector<std::pair<std::string, std::string>> values;
  Outcome apply(Image& image, TimeUs time_us) const;
};

// ---- Copies of partitions ----

struct ChangeInSyncCommand {
  TopicId topic_id = 0;
  std::uint32_t partition = 0;  // index; as below
  SetProposal proposal;
  Outcome apply(Image& image, TimeUs time_us) const;
};
struct ElectMainCommand {
  TopicId topic_id = 0;
  std::uint32_t partition = 0;
  // 0: another member of the in-sync set, or the same main under a new epoch where there is none.
  NodeId node = 0;
  MainEpoch main_epoch = 0;  // refused when the partition is in another one; 0: any
  bool forced = false;       // any copy that is alive; loses data
  Outcome apply(Image& image, TimeUs time_us) const;
};
struct PartitionElect {
  TopicName topic;
  std::uint32_t partition = 0;
  NodeId to = 0;
  bool forced = false;
};
struct ElectMainsCommand {
  NodeId away_from = 0;
  std::vector<NodeId> avoid;  // not to these either
  Outcome apply(Image& image, TimeUs time_us) const;
};
// One step of a move: `add` comes outside of the in-sync set, to take the place of `moving_from`
// where that is given; `remove` goes; `demote` becomes an observer. 0: none. Adding stands alone.
// `moving_from` alone ends the move and keeps both replicas.
struct ChangeReplicasCommand {
  TopicId topic_id = 0;
  std::uint32_t partition = 0;
  std::uint32_t version = 0;  // of the record that it was decided on
  NodeId add = 0;
  NodeId remove = 0;
  NodeId demote = 0;
  bool observer = false;  // `add` is to be one
  NodeId moving_from = 0;
  Outcome apply(Image& image, TimeUs time_us) const;
};
// Records that a failover discarded acknowledged messages. Repeating a report changes nothing.
struct ReportDiscardedCommand {
  TopicId topic_id = 0;
  std::uint32_t partition = 0;
  DiscardedRange range;
  Outcome apply(Image& image, TimeUs time_us) const;
};
// A copy moves: one is added on `to`, and the controller goes on from there (the copy on `from`
// goes when the new one is in sync). Where `to` holds a copy in sync already and the main is to
// move, it is elected; back to where a move came from ends that move.
struct PartitionMove {
  TopicName topic;
  std::uint32_t partition = 0;
  NodeId from = 0;  // 0: the main
  NodeId to = 0;
};

// Sets PartitionRecord::assigned, towards which the controller then works. Without `replicas`, it
// cancels the reassignment or move that is in progress.
struct AssignReplicasCommand {
  TopicId topic_id = 0;
  std::uint32_t partition = 0;
  std::vector<NodeId> replicas;
  Outcome apply(Image& image, TimeUs time_us) const;
};

// Reports that the disk with a node's replica has failed. See lose_replica().
struct LoseReplicaCommand {
  TopicId topic_id = 0;
  std::uint32_t partition = 0;
  NodeId node = 0;
  MainEpoch main_epoch = 0;  // rejected if the partition is in another one
  bool accepts_loss = false;
  Outcome apply(Image& image, TimeUs time_us) const;
};

// Changes of different partitions, which the controller combines into one entry.
struct ChangePartitionsCommand {
  std::vector<ChangeInSyncCommand> in_sync;
  std::vector<ElectMainCommand> elections;
  std::vector<ChangeReplicasCommand> replicas;
  std::vector<LoseReplicaCommand> losses;
  Outcome apply(Image& image, TimeUs time_us) const;
};

// ---- The cluster's scope ----

// Changes the defaults for all topics, and the configurations of brokers.
struct ConfigureClusterCommand {
  TopicConfigChange config;
  Outcome apply(Image& image, TimeUs time_us) const;
};
// Sets quotas of a QuotaEntity (client_quotas.h) by their Kafka names. An empty value removes one.
struct SetClientQuotasCommand {
  std::string user, client_id;
  std::vector<std::pair<std::string, std::string>> values;
  Outcome apply(Image& image, TimeUs time_us) const;
};

// Both variants are copied, moved and destroyed in command.cc alone: each file that does so for
// that many alternatives takes seconds more to compile.

// Precedes the manifest of a backup, so that a cluster recognizes the backups of its copies.
struct RecordBackupCommand {
  std::uint64_t backup = 0, nonce = 0;
  std::vector<TopicId> restored{};  // the topics that no longer need their RestoreSource
  Outcome apply(Image& image, TimeUs time_us) const;
};
// Creates a topic whose replicas begin with the messages that topic `source` has in a backup.
struct RestoreTopicCommand {
  std::uint64_t backup = 0;
  TopicId source = 0;
  MainEpoch main_epoch = 0;  // above those of the messages
  CreateTopicCommand create{};
  static constexpr bool kAdds = true;
  Outcome apply(Image& image, TimeUs time_us) const;
};
// Also names the objects that every replica gives up, so that all get the same messages.
struct SalvageTopicCommand {
  std::vector<std::string> unreadable{};
  RestoreTopicCommand restore{};
  static constexpr bool kAdds = true;
  Outcome apply(Image& image, TimeUs time_us) const;
};

// Mutes a problem, or accepts a loss. If it does neither, it removes an earlier entry.
struct ProblemMute {
  std::string problem{};  // an id, or a code
  TimeUs until_us = 0;
  bool covers_errors = false;
  std::uint64_t accepted_messages = 0;
  TopicId topic = 0;              // if set, the entry is dropped after this topic has been deleted
  std::uint64_t fingerprint = 0;  // if set, the problem is muted only while it has this one
};
struct MuteProblemsCommand {
  std::vector<ProblemMute> mutes{};
  Outcome apply(Image& image, TimeUs time_us) const;
};

// Records that a consumer of the topic has acknowledged a message with outputs.
struct NoteOutputsCommand {
  TopicId topic_id = 0;
  Outcome apply(Image& image, TimeUs time_us) const;
};

// Records that the last complete replica of one of the topic's partitions is being given up.
struct NoteGivenUpCommand {
  TopicId topic_id = 0;
  Outcome apply(Image& image, TimeUs time_us) const;
};

// Records the time at which a producer of the topic has used acks `main`.
struct NoteAcksMainCommand {
  TopicId topic_id = 0;
  Outcome apply(Image& image, TimeUs time_us) const;
};

struct JudgeNodeCommand {
  NodeId node_id = 0;
  std::uint64_t incarnation = 0;
  NodeVerdict verdict = NodeVerdict::kHealthy;
  Outcome apply(Image& image, TimeUs time_us) const;
};
// An operator's demotion of a node. For the node 0, it turns automatic demotion on or off.
struct DemoteNodeCommand {
  NodeId node_id = 0;
  bool on = false;
  Outcome apply(Image& image, TimeUs time_us) const;
};

struct MeasuredPing {
  NodeId to = 0;
  std::uint32_t ms = 0;
};
// Stores the fastest pings of a node as the distances between zones (distances.h).
struct RecordDistancesCommand {
  NodeId node_id = 0;
  std::vector<MeasuredPing> pings{};
  Outcome apply(Image& image, TimeUs time_us) const;
};

// These three fail with kSchemaConflict if the registry is no longer as it was checked.
struct RegisterSchemaCommand {
  SubjectRevision checked{};
  SchemaVersion version = 0;
  bool deleted = false;
  SchemaRecord schema{};  // It has an id only if it is imported.
  static constexpr bool kAdds = true;
  Outcome apply(Image& image, TimeUs time_us) const;
};
struct DeleteVersionsCommand {
  SubjectRevision checked{};
  std::vector<SchemaVersion> versions{};  // in ascending order
  bool permanently = false;
  Outcome apply(Image& image, TimeUs time_us) const;
};
struct ConfigureSubjectCommand {
  SubjectRevision checked{};
  SubjectSettings settings{};
  Outcome apply(Image& image, TimeUs time_us) const;
};
// Writes nothing, and completes when this node has all changes that were committed before it.
struct CatchUpProposal {
  bool unused = false;  // A table needs a member.
};

// What stands in the log.
struct Command
    : OneOf<BootstrapCommand, RegisterNodeCommand, CreateTopicCommand, DeleteTopicCommand,
            CreateSubscriptionCommand, DeleteSubscriptionCommand, ReserveProducerIdsCommand,
            AlterTopicCommand, CreateScopeCommand, DeleteScopeCommand, ActivateTenantCommand,
            SetSettingsCommand, SetRetentionCommand, CreateProducerCommand, OpenProducerCommand,
            DeleteProducerCommand, NodeLostCommand, NodeFoundCommand, RemoveNodeCommand,
            DrainNodeCommand, PauseBalancingCommand, ChangeInSyncCommand, ElectMainCommand,
            ElectMainsCommand, ChangeReplicasCommand, CreateIdentityCommand, AlterIdentityCommand,
            DeleteIdentityCommand, RaiseFeatureLevelCommand, ReportDiscardedCommand,
            SetNodeZoneCommand, AllowReplacementCommand, RelocateCommand, AlterSubscriptionCommand,
            SetKafkaListenersCommand, ConfigureTopicCommand, CreateAclsCommand, DeleteAclsCommand,
            ConfigureGroupCommand, AssignReplicasCommand, ConfigureClusterCommand,
            SetClientQuotasCommand, LoseReplicaCommand, ChangePartitionsCommand,
            RecordBackupCommand, RestoreTopicCommand, RegisterSchemaCommand, DeleteVersionsCommand,
            ConfigureSubjectCommand, SalvageTopicCommand, MuteProblemsCommand, NoteOutputsCommand,
            JudgeNodeCommand, DemoteNodeCommand, NoteAcksMainCommand, NoteGivenUpCommand,
            RecordDistancesCommand> {
  using OneOf::OneOf;
};

// What is asked of the controller: commands as they will stand in the log, and proposals that it
// resolves into one (proposal.h).
struct Wish
    : OneOf<BootstrapCommand, RegisterNodeCommand, TopicProposal, TopicDeletion,
            SubscriptionProposal, SubscriptionDeletion, ReserveProducerIdsCommand, TopicAlteration,
            CreateScopeCommand, DeleteScopeCommand, ActivateTenantCommand, SetSettingsCommand,
            SetRetentionCommand, ProducerProposal, ProducerOpening, ProducerDeletion,
            NodeLostCommand, NodeFoundCommand, RemoveNodeCommand, DrainNodeCommand,
            PauseBalancingCommand, ChangeInSyncCommand, ElectMainCommand, ElectMainsCommand,
            ChangeReplicasCommand, PartitionMove, PartitionElect, CreateIdentityCommand,
            AlterIdentityCommand, DeleteIdentityCommand, RaiseFeatureLevelCommand,
            ReportDiscardedCommand, SetNodeZoneCommand, AllowReplacementCommand, RelocateCommand,
            SubscriptionAlteration, SetKafkaListenersCommand, ConfigureTopicCommand,
            CreateAclsCommand, DeleteAclsCommand, ConfigureGroupCommand, AssignReplicasCommand,
            ConfigureClusterCommand, SetClientQuotasCommand, LoseReplicaCommand,
            RecordBackupCommand, RestoreTopicCommand, RegisterSchemaCommand, DeleteVersionsCommand,
            ConfigureSubjectCommand, CatchUpProposal, SalvageTopicCommand, MuteProblemsCommand,
            NoteOutputsCommand, JudgeNodeCommand, DemoteNodeCommand, NoteAcksMainCommand,
            NoteGivenUpCommand, RecordDistancesCommand> {
  using OneOf::OneOf;
};

// Encodes a proposal that a node forwards to the controller.
std::vector<std::uint8_t> encode_wish(const Wish& wish);

// Returns kBadArgument if the bytes are malformed, and kUnsupportedVersion if they come from a
// newer version. resolve() and apply_entry() validate the contents. `bytes` need not be aligned.
Result<Wish> decode_wish(ByteSpan bytes);

struct EntryHead {
  Uuid command_id;
  Uuid cluster_id;
  TimeUs time_us = 0;
  std::uint64_t previous_hash = 0;  // Image::chain_hash of the image that it will be applied to
};

EntryBytes encode_entry(const EntryHead& head, const Command& command);

struct ReadEntry {
  std::uint32_t version = 0;  // of the meaning of commands
  std::uint32_t number = 0;   // of the command: its place in Command, from 1
  EntryHead head;
  std::optional<Command> command;  // empty: one of a newer program
};
// Empty: these bytes are no entry.
std::optional<ReadEntry> decode_entry(ByteSpan bytes);

// Whether its command lets the nodes hold more (kAdds). Everything else is taken however full the
// disk is: it makes room, or keeps the cluster going.
bool adds_something(const EntryBytes& entry);

}  // namespace andyx::server
