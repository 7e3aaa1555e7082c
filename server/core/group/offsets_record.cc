#include "server/core/group/offsets_record.h"

#include <string_view>
#include <utility>

namespace andyx::server {
namespace {

constexpr std::int16_t kOffsetKeyVersion = 1, kMembersKeyVersion = 2, kOffsetsValueVersion = 3;

class OffsetsFields {
 public:
  explicit OffsetsFields(std::int16_t version) { number(2, version); }

  OffsetsFields& number(int bytes, std::int64_t value) {
    while (bytes-- > 0) out_ += static_cast<char>(value >> (8 * bytes));
    return *this;
  }
  OffsetsFields& text(std::string_view value) { return sized(2, value.substr(0, INT16_MAX)); }
  OffsetsFields& text_or_null(std::string_view value) {
    return value.empty() ? number(2, -1) : text(value);
  }
  OffsetsFields& bytes(std::string_view value) { return sized(4, value); }
  std::string take() { return std::move(out_); }

 private:
  OffsetsFields& sized(int length_bytes, std::string_view value) {
    number(length_bytes, std::ssize(value)).out_ += value;
    return *this;
  }

  std::string out_;
};

std::string_view name_for_group(const GroupKey& key, std::string_view path) {
  return path.starts_with(key.name_space + '/') ? path.substr(key.name_space.size() + 1) : path;
}

// A view has neither the timeouts nor the subscription, so the assigned topics stand for the
// latter.
void add_offsets_member(OffsetsFields& out, const GroupKey& key, const GroupMemberView& member) {
  OffsetsFields subscription(0), assignment(0);
  subscription.number(4, std::ssize(member.assigned));
  assignment.number(4, std::ssize(member.assigned));
  for (const auto& [path, partitions] : member.assigned) {
    subscription.text(name_for_group(key, path));
    assignment.text(name_for_group(key, path)).number(4, std::ssize(partitions));
    for (const std::int32_t index : partitions) assignment.number(4, index);
  }
  out.text(member.member_id)
      .text_or_null(member.instance_id)
      .text(member.client_id)
      .text('/' + member.client_host);
  out.number(4, -1)
      .number(4, -1)
      .bytes(subscription.bytes("").take())
      .bytes(assignment.bytes("").take());
}

}  // namespace

std::vector<OffsetsRecord> offsets_records_of(const GroupView& group, const TopicPaths& paths,
                                              TimeUs now_us) {
  if (group.state == GroupState::kDead || group.type == GroupType::kShare) return {};
  const std::string& id = group.key.id;
  OffsetsFields members(kOffsetsValueVersion);
  members.text(group.protocol_type).number(4, group.generation).text_or_null(group.protocol);
  members.text_or_null("").number(8, -1).number(4, std::ssize(group.members));  // no leader or time
  for (const GroupMemberView& member : group.members)
    add_offsets_member(members, group.key, member);
  std::vector<OffsetsRecord> records{
      {id, 0, OffsetsFields(kMembersKeyVersion).text(id).take(), members.take(), now_us}};
  std::string path;
  for (const CommittedOffset& offset : group.offsets) {
    if (offset.of.topic != records.back().topic) path = paths(offset.of.topic).value_or("");
    if (path.empty()) continue;
    OffsetsFields key(kOffsetKeyVersion), value(kOffsetsValueVersion);
    key.text(id).text(name_for_group(group.key, path)).number(4, offset.of.partition);
    value.number(8, offset.offset)
        .number(4, offset.leader_epoch)
        .text(offset.metadata)
        .number(8, offset.committed_us / 1'000);
    records.push_back({id, offset.of.topic, key.take(), value.take(), offset.committed_us});
  }
  return records;
}

}  // namespace andyx::server
