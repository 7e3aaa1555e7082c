// The records of the group topic. A record is a FlatBuffers table whose fields are the members of
// these structs (server/core/metadata/struct_table.h), so members are added only at the end.
//
// Every change states absolute values. Applying the log from any snapshot on therefore gives the
// same state, and a snapshot consists of ordinary changes. A change is applied as a whole or not at
// all. A feature level must guard new kinds of changes. Values; any thread.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "protocol/base/error.h"
#include "protocol/base/shared_bytes.h"
#include "server/core/group/group_requests.h"

namespace andyx::server {

struct StoredMember {
  std::string member_id{};
  std::string instance_id{};
  std::string client_id{};
  std::string client_host{};
  std::int32_t session_timeout_ms = 0;
  std::int32_t rebalance_timeout_ms = 0;
  std::vector<GroupProtocol> protocols{};
  std::string assignment{};

  bool operator==(const StoredMember&) const = default;
};

// A group with the classic protocol.
struct StoredGroup {
  GroupState state = GroupState::kEmpty;
  std::int32_t generation = 0;
  std::string protocol_type{};
  std::string protocol{};
  std::string leader{};
  TimeUs emptied_us = 0;  // when its last member left; 0: it has never had one
  std::vector<StoredMember> members{};

  bool operator==(const StoredGroup&) const = default;
};

struct StoredName {
  std::string text{};

  auto operator<=>(const StoredName&) const = default;
};

// Returns the names in ascending order, without repetitions.
std::vector<StoredName> stored_names(const std::vector<std::string>& names);

// What one or more members of a modern group subscribe to.
struct GroupSubscription {
  std::uint32_t id = 0;
  std::vector<StoredName> names{};  // of topics, in ascending order
  std::string pattern{};
  std::string principal{};            // the user whose permissions restrict the matches
  std::vector<TopicId> matches{};     // of the pattern
  std::uint64_t matched_version = 0;  // see MemberHeartbeat::access_version

  bool operator==(const GroupSubscription&) const = default;
};

// A member of a modern group.
struct StoredConsumer {
  std::string rack_id{};
  std::string assignor{};  // the one that it prefers, if any
  std::uint32_t subscription = 0;
  std::int32_t epoch = 0;
  std::int32_t previous_epoch = 0;
  PartitionSet target{};
  PartitionSet owned{};                     // it may be consuming these, so nobody else gets them
  std::vector<std::int32_t> owned_since{};  // its epoch when it got each of them
  PartitionSet revoking{};                  // those of them that it has been told to give up
  PartitionSet unconfirmed{};               // those of them that it has not yet reported as its own
  // It has protocols only if it is a classic member. New fields must be added to StoredMember.
  StoredMember member{};

  bool operator==(const StoredConsumer&) const = default;
};

// Returns the partitions that the member has been told to consume.
inline PartitionSet assigned_to(const StoredConsumer& member) {
  return without(member.owned, member.revoking);
}

// A consumer group with KIP-848, or a share group.
struct StoredModernGroup {
  GroupType type = GroupType::kConsumer;
  std::int32_t epoch = 0;
  std::int32_t assignment_epoch = 0;
  std::string assignor{};
  TimeUs emptied_us = 0;
  std::uint64_t topics_hash = 0;
  // If this is true, the subscriptions and members that are not listed stay as they are.
  bool is_partial = false;
  std::vector<GroupSubscription> subscriptions{};
  std::vector<StoredConsumer> members{};
  std::vector<StoredName> removed{};  // the ids of members

  bool operator==(const StoredModernGroup&) const = default;
};

struct GroupChange {
  enum class Kind : std::uint8_t {
    kOffsetsCommitted = 0,  // creates the group if necessary
    kOffsetsDeleted = 1,    // uses only the topics and partitions of `offsets`
    kClassicGroup = 2,      // replaces everything but the offsets with the one item of `classic`
    kGroupDeleted = 3,
    kModernGroup = 4,     // like kClassicGroup, with the one item of `modern`
    kOffsetsPending = 5,  // in `transaction`; creates the group if necessary
    // These two have no key. They end `transaction` in all groups, at `ended_us`.
    kTransactionCommitted = 6,
    kTransactionAborted = 7,
    // These two only recall a deletion at `ended_us` (see group_tombstones.h). They appear in
    // snapshots.
    kOffsetsTombstone = 8,
    kGroupTombstone = 9,
  };

  Kind kind = Kind::kOffsetsCommitted;
  GroupKey key{};
  std::vector<CommittedOffset> offsets{};
  std::vector<StoredGroup> classic{};
  std::vector<StoredModernGroup> modern{};
  OffsetTransaction transaction{};
  TimeUs ended_us = 0;
  // With the members. If it is empty, the list stays as it is. Versions before 0.7.0 ignore it.
  std::vector<FirstAssignment> first_assignments{};

  bool operator==(const GroupChange&) const = default;
};

// A change of the transaction coordinator, which shares the log and has its own encoding.
struct StoredTransactionChange {
  std::string bytes{};

  bool operator==(const StoredTransactionChange&) const = default;
};

struct GroupRecord {
  std::vector<GroupChange> changes{};  // none in a record that only proves who is main
  Offset snapshot_start = kNoOffset;   // set in the last record of a snapshot
  std::vector<StoredTransactionChange> transactions{};
  TimeUs grace_until_us = 0;  // nothing expires before this time
  // A record that is too large for a message is split into fragments. It is
  // applied with its last fragment.
  std::string fragment{};
  std::uint64_t fragment_position = 0, fragmented_bytes = 0;

  bool operator==(const GroupRecord&) const = default;
};

// These return upper bounds of the encoded size, which also serve as estimates of the memory.
std::size_t stored_bytes(const CommittedOffset& offset);
std::size_t stored_bytes(const StoredMember& member);    // without its assignment
std::size_t stored_bytes(const StoredConsumer& member);  // without its partitions
std::size_t stored_bytes(const GroupSubscription& subscription);
std::size_t stored_bytes(const GroupChange& change);

// Appends copies of `like` that hold the offsets, split so that each change fits into a record.
void add_offset_changes(std::vector<GroupChange>& changes, const GroupChange& like,
                        std::vector<CommittedOffset> offsets);

std::string encode_group_record(const GroupRecord& record);
// Returns kCorrupt, or kUnsupportedVersion if the record has a change from a later version.
Result<GroupRecord> decode_group_record(ByteSpan bytes);

// The same encoding carries views between nodes.
std::string encode_group_views(std::vector<GroupView> groups);
Result<std::vector<GroupView>> decode_group_views(ByteSpan bytes);  // kCorrupt

}  // namespace andyx::server
