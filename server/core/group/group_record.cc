#include "server/core/group/group_record.h"

#include <algorithm>
#include <utility>

#include "protocol/base/limits.h"
#include "server/core/metadata/table_bytes.h"

namespace andyx::server {

// Most offsets have no metadata, and most changes have either offsets or members.
template <>
inline constexpr std::size_t table::kFirstOmittable<CommittedOffset> = 0;
template <>
inline constexpr std::size_t table::kFirstOmittable<GroupChange> = 0;
template <>
inline constexpr std::size_t table::kFirstOmittable<StoredConsumer> = 0;
template <>
inline constexpr std::size_t table::kFirstOmittable<GroupRecord> = 2;
template <>
inline constexpr std::size_t table::kFirstOmittable<GroupView> = 10;

namespace {

struct GroupViews {
  std::vector<GroupView> groups;
};

bool is_well_formed(const StoredModernGroup& group) {
  return (group.type == GroupType::kConsumer || group.type == GroupType::kShare) &&
         std::ranges::all_of(group.members, [](const StoredConsumer& member) {
           return member.owned.size() == member.owned_since.size();
         });
}

bool is_well_formed(const GroupChange& change) {
  if (change.kind == GroupChange::Kind::kModernGroup)
    return change.modern.size() == 1 && is_well_formed(change.modern.front());
  if (change.kind != GroupChange::Kind::kClassicGroup) return true;
  return change.classic.size() == 1 && change.classic.front().state < GroupState::kDead;
}

}  // namespace

std::vector<StoredName> stored_names(const std::vector<std::string>& names) {
  std::vector<StoredName> stored;
  stored.reserve(names.size());
  for (const std::string& name : names) stored.push_back({name});
  make_set(stored);
  return stored;
}

std::size_t stored_bytes(const CommittedOffset& offset) { return 96 + offset.metadata.size(); }

std::size_t stored_bytes(const StoredMember& member) {
  std::size_t bytes = 128 + member.member_id.size() + member.instance_id.size() +
                      member.client_id.size() + member.client_host.size();
  for (const GroupProtocol& protocol : member.protocols)
    bytes += 40 + protocol.name.size() + protocol.metadata.size();
  return bytes;
}

std::size_t stored_bytes(const StoredConsumer& member) {
  return 128 + member.rack_id.size() + member.assignor.size() + stored_bytes(member.member);
}

std::size_t stored_bytes(const GroupSubscription& subscription) {
  std::size_t bytes = 128 + subscription.pattern.size() + subscription.principal.size() +
                      12 * subscription.matches.size();
  for (const StoredName& name : subscription.names) bytes += 40 + name.text.size();
  return bytes;
}

std::size_t stored_bytes(const GroupChange& change) {
  std::size_t bytes = 128 + change.key.name_space.size() + change.key.id.size() +
                      48 * change.first_assignments.size();
  for (const CommittedOffset& offset : change.offsets) bytes += stored_bytes(offset);
  for (const StoredGroup& group : change.classic) {
    bytes += 96 + group.protocol_type.size() + group.protocol.size() + group.leader.size();
    for (const StoredMember& member : group.members)
      bytes += stored_bytes(member) + member.assignment.size();
  }
  for (const StoredModernGroup& group : change.modern) {
    bytes += 128;
    for (const GroupSubscription& subscription : group.subscriptions)
      bytes += stored_bytes(subscription);
    for (const StoredConsumer& member : group.members) {
      bytes += stored_bytes(member) +
               8 * (member.target.size() + member.revoking.size() + member.unconfirmed.size()) +
               12 * member.owned.size();
    }
    for (const StoredName& id : group.removed) bytes += 40 + id.text.size();
  }
  return bytes;
}

void add_offset_changes(std::vector<GroupChange>& changes, const GroupChange& like,
                        std::vector<CommittedOffset> offsets) {
  constexpr std::size_t kOffsetChangeBytes = limits::kMiB;
  std::size_t bytes = kOffsetChangeBytes;
  for (CommittedOffset& offset : offsets) {
    if (bytes >= kOffsetChangeBytes) {
      changes.push_back(like);
      bytes = 0;
    }
    bytes += stored_bytes(offset);
    changes.back().offsets.push_back(std::move(offset));
  }
}

std::string encode_group_record(const GroupRecord& record) { return table::to_bytes(record); }

Result<GroupRecord> decode_group_record(ByteSpan bytes) {
  auto record = table::from_bytes<GroupRecord>(bytes);
  if (!record) return fail(ErrorCode::kCorrupt, "a stored group record is malformed");
  for (const GroupChange& change : record->changes) {
    if (change.kind > GroupChange::Kind::kGroupTombstone) {
      return fail(ErrorCode::kUnsupportedVersion,
                  "a stored group record was written by a later version",
                  "Upgrade this node to the version of the other nodes.");
    }
    if (!is_well_formed(change))
      return fail(ErrorCode::kCorrupt, "a stored group record contains an invalid group");
  }
  return std::move(*record);
}

std::string encode_group_views(std::vector<GroupView> groups) {
  return table::to_bytes(GroupViews{std::move(groups)});
}

Result<std::vector<GroupView>> decode_group_views(ByteSpan bytes) {
  auto views = table::from_bytes<GroupViews>(bytes);
  if (!views) return fail(ErrorCode::kCorrupt, "a list of groups is malformed");
  return std::move(views->groups);
}

}  // namespace andyx::server
