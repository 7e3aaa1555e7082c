// What identifies a Kafka group, and what its coordinator reports about it. Values; any thread.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/base/ids.h"

namespace andyx::server {

// GroupKey, TopicPartition, CommittedOffset and the views are encoded member by member (see
// group_record.h). The first two can get no further members, and the others only at the end.
struct GroupKey {
  std::string name_space;  // the path of a component, such as default/default/default
  std::string id;          // as the client has specified it: any bytes

  auto operator<=>(const GroupKey&) const = default;
};

// Returns the partition of the group topic that stores the group. Stored data depends on it.
std::uint32_t group_partition(const GroupKey& key, std::uint32_t partitions);

// The values are stored.
enum class GroupState : std::uint8_t {
  kEmpty = 0,
  kPreparingRebalance = 1,
  kCompletingRebalance = 2,
  kStable = 3,
  kDead = 4,         // the group does not exist
  kAssigning = 5,    // with KIP-848: the targets are outdated
  kReconciling = 6,  // with KIP-848: not all members have reached their targets
};

// The protocol of a group. The values are stored.
enum class GroupType : std::uint8_t { kClassic = 0, kConsumer = 1, kShare = 2 };

// Returns Kafka's name of the type, such as "consumer".
std::string_view group_type_name(GroupType type);

// Returns Kafka's name of the state, such as "PreparingRebalance".
std::string_view group_state_name(GroupState state);

struct TopicPartition {
  TopicId topic = 0;
  std::uint32_t partition = 0;

  auto operator<=>(const TopicPartition&) const = default;
};

struct CommittedOffset {
  TopicPartition of;
  // The next offset that the group reads. Clients can commit any number, so it may be negative,
  // below the start of the log or beyond its end.
  std::int64_t offset = -1;
  std::int32_t leader_epoch = -1;
  std::string metadata{};
  // Of two commits for a partition, the later one has the higher time, whatever the clock does.
  TimeUs committed_us = 0;
  bool is_unstable = false;  // only in the result of a fetch: a transaction may still change it
  std::int64_t retention_ms = 0;  // that the client has requested, if it exceeds the default
  // If the last commit has repeated the offset, the Unix time at which it was first committed.
  std::uint32_t repeated_since_s = 0;

  bool operator==(const CommittedOffset&) const = default;
};

// Since when the members of a group have consumed a topic. A rebalance or a restart of the members
// does not change it, but further partitions do.
struct FirstAssignment {
  TopicId topic = 0;
  std::uint32_t partitions = 0;  // it applies to those below this number
  TimeUs since_us = 0;

  bool operator==(const FirstAssignment&) const = default;
};

// A consumer that is replaced within this time has not worked.
inline constexpr TimeUs kShortConsumerLifeUs = 300'000'000;

// The partitions of one topic that a consumer is assigned.
struct AssignedTopic {
  std::string topic;  // its Kafka name in the group's namespace, or its path
  std::vector<std::int32_t> partitions;

  bool operator==(const AssignedTopic&) const = default;
};

struct GroupMemberView {
  std::string member_id;
  std::string instance_id;  // of a static member; otherwise empty
  std::string client_id;
  std::string client_host;              // an IP address
  std::vector<AssignedTopic> assigned;  // if the protocol type is "consumer" or "share"

  bool operator==(const GroupMemberView&) const = default;
};

struct GroupView {
  GroupKey key;
  GroupState state = GroupState::kDead;
  std::string protocol_type{};  // "consumer", "connect", ...; empty if it only stores offsets
  std::string protocol{};       // the assignor, such as "range"
  std::int32_t generation = 0;
  std::uint32_t member_count = 0;
  std::vector<GroupMemberView> members{};  // if the query includes them
  // If the query includes them: in ascending order, without their metadata, and without those of
  // deleted topics.
  std::vector<CommittedOffset> offsets{};
  GroupType type = GroupType::kClassic;
  // If the query includes the offsets, and the group has any or keeps restarting. By topic id.
  std::vector<FirstAssignment> first_assignments{};
  // The latest restart, if the group has no offsets and its consumer keeps restarting; otherwise 0.
  TimeUs restarted_us = 0;

  bool operator==(const GroupView&) const = default;
};

// How far a reader has followed the changes of one coordinator.
struct GroupCursor {
  std::uint64_t table = 0;  // GroupOptions::instance; 0: it has read nothing
  std::uint64_t version = 0, deletions = 0;
};

struct GroupQuery {
  // Selects the groups that have offsets on this topic or a member that is assigned to it, and only
  // their offsets on this topic; 0: all.
  TopicId topic = 0;
  std::string name_space{};  // only the groups of this namespace; empty: all
  bool members = true;
  bool offsets = true;
  // Selects the groups that have changed since then, whatever their topics. A deleted group has the
  // state kDead.
  std::optional<GroupCursor> since{};
  bool offset_metadata = false;  // only within the coordinator
  std::string id{};              // only this group of the namespace; empty: all
};

// A part of a coordinator's result that fits into one frame.
struct GroupPage {
  std::vector<GroupView> groups;
  bool more = false;
  // These are set if the query has a cursor.
  std::optional<GroupCursor> cursor{};
  bool is_reset = false;  // the reader must first forget all groups of this coordinator
  std::uint64_t metadata_position = 0;  // at which all topics of these groups are known
};

}  // namespace andyx::server
