// What a GroupTable reports about its groups.
#include <algorithm>
#include <iterator>

#include "server/core/group/consumer_protocol.h"
#include "server/core/group/group_table.h"

namespace andyx::server {
namespace {

constexpr std::size_t kGroupPageBytes = limits::kMiB;
// The view of one group shows this much of its assignments.
constexpr std::size_t kShownAssignmentBytes = limits::kMiB;

bool is_assigned(const GroupKey& key, const ClassicGroup& members, const std::string& path) {
  bool found = false;
  if (members.protocol_type() != kConsumerProtocolType) return false;
  members.for_each_member([&](const StoredMember& member) {
    found = found ||
            std::ranges::any_of(assigned_topics(member.assignment), [&](const AssignedTopic& each) {
              return topic_path_in(key.name_space, each.topic) == path;
            });
  });
  return found;
}

// A subscriber of a modern group is assigned a partition as soon as the assignor has run.
bool is_assigned(const ModernGroup& members, TopicId topic) {
  return std::ranges::any_of(members.subscriptions().entries(), [topic](const auto& each) {
    return std::ranges::binary_search(each.second.topics, topic, {}, &SubscribedTopic::id);
  });
}

// Adds members to a view, and counts about how many bytes they take.
class MemberViews {
 public:
  explicit MemberViews(GroupView& view) : view_(view) {}

  void add(const ClassicGroup& members) {
    members.for_each_member([&](const StoredMember& member) {
      add_member(member);
      if (members.protocol_type() != kConsumerProtocolType) return;
      for (AssignedTopic& topic : assigned_topics(member.assignment)) add_topic(std::move(topic));
    });
  }

  void add(const ModernGroup& members, const TopicPaths& paths) {
    members.for_each_member([&](const StoredConsumer& member) {
      add_member(member.member);
      if (assignment_bytes_ >= kShownAssignmentBytes) return;
      for_each_topic(members.assignment_of(member), [&](TopicId id, std::vector<std::int32_t> all) {
        if (auto path = paths(id); path && !path->empty())
          add_topic({std::move(*path), std::move(all)});
      });
    });
  }

  std::size_t bytes() const { return member_bytes_ + assignment_bytes_; }

 private:
  void add_member(const StoredMember& member) {
    member_bytes_ += 64 + member.member_id.size() + member.instance_id.size() +
                     member.client_id.size() + member.client_host.size();
    if (member_bytes_ > limits::kMaxGroupMemberBytes) {  // the view must fit into a frame
      assignment_bytes_ = kShownAssignmentBytes;
      return;
    }
    view_.members.push_back(
        {member.member_id, member.instance_id, member.client_id, member.client_host, {}});
  }

  void add_topic(AssignedTopic topic) {
    assignment_bytes_ =
        std::min(kShownAssignmentBytes,
                 assignment_bytes_ + 32 + topic.topic.size() + 4 * topic.partitions.size());
    if (assignment_bytes_ < kShownAssignmentBytes)
      view_.members.back().assigned.push_back(std::move(topic));
  }

  GroupView& view_;
  std::size_t member_bytes_ = 0, assignment_bytes_ = 0;
};

GroupView summary_of(const GroupKey& key, const ClassicGroup& members) {
  return {.key = key,
          .state = members.state(),
          .protocol_type = members.protocol_type(),
          .protocol = members.protocol(),
          .generation = members.generation(),
          .member_count = static_cast<std::uint32_t>(members.member_count())};
}

GroupView summary_of(const GroupKey& key, const ModernGroup& members) {
  return {.key = key,
          .state = members.state(),
          .protocol_type = std::string(group_type_name(members.type())),
          .protocol = members.assignor(),
          .generation = members.epoch(),
          .member_count = static_cast<std::uint32_t>(members.member_count()),
          .type = members.type()};
}

// Returns the offsets on topics that still exist, without their metadata.
std::vector<CommittedOffset> show_offsets(const OffsetStore& store, TopicId only,
                                          const TopicPaths& paths) {
  std::vector<CommittedOffset> shown;
  for (const TopicId topic : store.topics()) {
    if ((only == 0 || topic == only) && paths(topic))
      std::ranges::move(store.list(topic), std::back_inserter(shown));
  }
  return shown;
}

}  // namespace

std::optional<StoredGroup> GroupTable::describe(const GroupKey& key) const {
  const auto group = groups_.find(key);
  if (group == groups_.end() || group->second.modern) return std::nullopt;
  StoredGroup described = group->second.classic.stored();
  described.members.clear();
  group->second.classic.for_each_member(
      [&](const StoredMember& member) { described.members.push_back(member); });
  return described;
}

std::optional<DescribedModernGroup> GroupTable::describe_modern(const GroupKey& key,
                                                                GroupType type) {
  const auto group = groups_.find(key);
  if (group == groups_.end() || !group->second.modern || group->second.type() != type)
    return std::nullopt;
  group->second.modern->resolve_topics(key, *catalog_);
  return group->second.modern->describe();
}

// Adds about the size of the view to `bytes`.
GroupView GroupTable::view_of(const Groups::value_type& entry, const GroupQuery& query,
                              const TopicPaths& paths, std::size_t& bytes) {
  const auto& [key, group] = entry;
  GroupView view = group.modern ? summary_of(key, *group.modern) : summary_of(key, group.classic);
  MemberViews members(view);
  if (query.members && group.modern) members.add(*group.modern, paths);
  if (query.members && !group.modern) members.add(group.classic);
  if (query.offsets) {
    view.offsets = show_offsets(group.offsets, query.topic, paths);
    view.restarted_us = group.offsets.empty() ? group.history.restarted_us() : 0;
    // Any other group may be one that never commits, such as the consumer of a broadcast.
    if (!group.offsets.empty() || view.restarted_us != 0)
      view.first_assignments = group.history.first_assignments();
  }
  if (query.offset_metadata) {
    for (CommittedOffset& offset : view.offsets) {
      offset = group.offsets.find(offset.of).value_or(offset);
      bytes += offset.metadata.size();
    }
  }
  bytes += 128 + key.name_space.size() + key.id.size() + view.protocol_type.size() +
           view.protocol.size() + members.bytes() +
           48 * (view.offsets.size() + view.first_assignments.size());
  return view;
}

GroupPage GroupTable::list(const GroupQuery& query, const GroupKey& after,
                           const TopicPaths& paths) const {
  if (query.since) return list_changes(query, *query.since, paths);
  GroupPage page;
  const std::string topic_path = query.topic == 0 ? "" : paths(query.topic).value_or("");
  std::size_t bytes = 0;
  auto at = after.name_space < query.name_space ? groups_.lower_bound({query.name_space, query.id})
                                                : groups_.upper_bound(after);
  for (; at != groups_.end(); ++at) {
    const auto& [key, group] = *at;
    if (!query.name_space.empty() && key.name_space != query.name_space) break;
    if (!query.id.empty() && key.id != query.id) break;
    if (query.topic != 0 && show_offsets(group.offsets, query.topic, paths).empty() &&
        !(group.modern ? is_assigned(*group.modern, query.topic)
                       : is_assigned(key, group.classic, topic_path)))
      continue;
    if (bytes >= kGroupPageBytes) {
      page.more = true;
      break;
    }
    page.groups.push_back(view_of(*at, query, paths, bytes));
  }
  return page;
}

// The deletions come first, because a group may have been created again.
GroupPage GroupTable::list_changes(const GroupQuery& query, GroupCursor since,
                                   const TopicPaths& paths) const {
  GroupPage page;
  const auto is_wanted = [&](const GroupKey& key) {
    return query.name_space.empty() || key.name_space == query.name_space;
  };
  page.is_reset =
      since.table != options_.instance || deletions_ - since.deletions > deleted_.size();
  if (page.is_reset) since = {.table = options_.instance, .deletions = deletions_};
  std::size_t bytes = 0;
  for (; since.deletions < deletions_; ++since.deletions) {
    const GroupKey& key = deleted_[deleted_.size() - (deletions_ - since.deletions)];
    if (is_wanted(key)) page.groups.push_back({.key = key});
    bytes += 128 + key.name_space.size() + key.id.size();
  }
  auto at = by_version_.upper_bound(since.version);
  for (; at != by_version_.end() && bytes < kGroupPageBytes; ++at) {
    if (is_wanted(at->second->first))
      page.groups.push_back(view_of(*at->second, query, paths, bytes));
    since.version = at->first;
  }
  page.more = at != by_version_.end();
  page.cursor = since;
  page.metadata_position = catalog_ ? catalog_->position() : 0;
  return page;
}

}  // namespace andyx::server
