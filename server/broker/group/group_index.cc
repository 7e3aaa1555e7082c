#include "server/broker/group/group_index.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <tuple>
#include <utility>

#include "protocol/base/kafka_group_name.h"
#include "server/core/metadata/share_subscription.h"

namespace andyx::server {
namespace {

std::string subscription_name(const GroupKey& key, const Topic& topic) {
  const bool same_namespace = topic.name.path() == key.name_space + '/' + topic.name.topic;
  return std::string(kKafkaGroupPrefix) +
         percent_encoded(same_namespace ? key.id : key.name_space + '/' + key.id);
}

// The id of a share consumer is random, so its client id is shown first.
std::string shown_member_name(GroupType type, const GroupMemberView& member) {
  constexpr std::size_t kShownClientIdBytes = 128;
  if (type == GroupType::kShare && !member.client_id.empty())
    return member.client_id.substr(0, kShownClientIdBytes) + '-' + member.member_id;
  return member.instance_id.empty() ? member.member_id : member.instance_id;
}

std::size_t indexed_bytes(const GroupOnTopic& group) {
  return 352 + 2 * group.name.size() + 28 * group.offsets.size() + 200 * group.members.size();
}

std::string_view group_name_of(const GroupsByTopic::Group& group) { return group->name; }

std::tuple<bool, TimeUs, std::string_view> rank_of_group(const GroupOnTopic& group) {
  return {group.members.empty(), -group.committed_us, group.name};
}

TimeUs first_commit_us(const CommittedOffset& committed) {
  if (committed.repeated_since_s == 0) return committed.committed_us;
  return std::min(committed.committed_us, TimeUs{committed.repeated_since_s} * 1'000'000);
}

// Some clients commit only the partitions that have advanced.
void share_commit_times(GroupOnTopic& group) {
  for (GroupOnTopic::Member& member : group.members) {
    std::vector<std::size_t> indexes;
    TimeUs latest_us = 0;
    for (const std::uint32_t partition : member.partitions) {
      const auto index = group.index_of(partition);
      if (!index) continue;
      indexes.push_back(*index);
      latest_us = std::max(latest_us, group.consumer_committed_us[*index]);
    }
    for (const std::size_t index : indexes) group.consumer_committed_us[index] = latest_us;
    member.committed_us = latest_us;
  }
}

}  // namespace

std::string missing_groups_note(CoordinatorSet missing) {
  if (missing.none()) return {};
  return fmt::format(
      "{} of {} group coordinators did not respond, so Kafka groups may be missing or outdated",
      missing.count(), missing.size());
}

std::vector<GroupsByTopic::Group> split_by_topic(const Image& image, const GroupView& group) {
  std::map<TopicId, GroupOnTopic> found;
  for (const CommittedOffset& committed : group.offsets) {
    GroupOnTopic& on_topic = found[committed.of.topic];
    on_topic.committed_us = std::max(on_topic.committed_us, committed.committed_us);
    if (committed.offset < 0) continue;
    on_topic.partitions.push_back(committed.of.partition);
    on_topic.offsets.push_back(static_cast<Offset>(committed.offset));
    on_topic.advanced_us.push_back(first_commit_us(committed));
    on_topic.consumer_committed_us.push_back(committed.committed_us);
  }
  for (const GroupMemberView& member : group.members) {
    for (const AssignedTopic& assigned : member.assigned) {
      const auto topic = image.topic_named(assigned.topic.contains('/')
                                               ? assigned.topic
                                               : group.key.name_space + '/' + assigned.topic);
      if (!topic) continue;
      found[(*topic)->id].members.push_back(
          {percent_encoded(shown_member_name(group.type, member)),
           member.client_host,
           {assigned.partitions.begin(), assigned.partitions.end()}});
    }
  }
  for (const FirstAssignment& first : group.first_assignments) {
    // A consumer that keeps restarting is not always a member.
    if (group.restarted_us != 0 || found.contains(first.topic))
      found[first.topic].first_assignment = first;
  }
  std::vector<GroupsByTopic::Group> parts;
  for (auto& [id, on_topic] : found) {
    const auto topic = image.find_topic(id);
    if (!topic) continue;
    const GroupKey& key = group.key;
    share_commit_times(on_topic);
    on_topic.topic = id;
    on_topic.restarted_us = group.restarted_us;
    on_topic.is_foreign = key.name_space != component_of(topic->name);
    on_topic.is_share = group.type == GroupType::kShare;
    on_topic.assigns_itself = group.protocol_type.empty();
    on_topic.name = on_topic.is_share ? share_subscription_name(key.name_space, key.id, topic->name)
                                      : subscription_name(key, *topic);
    parts.push_back(
        std::make_shared<const GroupOnTopic>(on_topic));  // a copy has no spare capacity
  }
  return parts;
}

GroupKey key_of_group(const GroupOnTopic& group, const Topic& topic) {
  const std::string name = percent_decoded(group.name.substr(kKafkaGroupPrefix.size()));
  if (!group.is_foreign) return {component_of(topic.name), name};
  const std::size_t end = name.find('/', name.find('/', name.find('/') + 1) + 1);
  return {name.substr(0, end), name.substr(end + 1)};
}

std::optional<std::size_t> GroupOnTopic::index_of(std::uint32_t partition) const {
  if (partition < partitions.size() && partitions[partition] == partition) return partition;
  const auto at = std::ranges::lower_bound(partitions, partition);
  if (at == partitions.end() || *at != partition) return std::nullopt;
  return static_cast<std::size_t>(at - partitions.begin());
}

std::optional<Offset> GroupOnTopic::offset_of(std::uint32_t partition) const {
  const auto index = index_of(partition);
  return index ? std::optional(offsets[*index]) : std::nullopt;
}

const GroupsByTopic::Lists& GroupsByTopic::lists_of(TopicId topic) const {
  static const Lists none;
  const auto found = topics_->find(topic);
  return found == topics_->end() ? none : *found->second;
}

const GroupOnTopic* GroupsByTopic::find(TopicId topic, std::string_view name) const {
  const Lists& lists = lists_of(topic);
  const std::vector<Group>& list = is_share_group(name) ? lists.shares : lists.by_name;
  const auto at = std::ranges::lower_bound(list, name, {}, group_name_of);
  return at != list.end() && (*at)->name == name ? at->get() : nullptr;
}

// The crowded topics divide `shared_offsets` equally.
std::span<const GroupsByTopic::Group> GroupsByTopic::first_ranked(
    const Topic& topic, std::size_t always, std::size_t shared_offsets) const {
  constexpr std::size_t kMinOffsetsPerGroup = 20;  // for the fixed cost of a group
  const Lists& lists = lists_of(topic.id);
  if (!lists.is_crowded()) return lists.by_rank;
  const std::size_t further =
      shared_offsets / crowded_topics_ / std::max(topic.partitions().size(), kMinOffsetsPerGroup);
  return std::span(lists.by_rank)
      .first(std::min(lists.by_rank.size(), lists.with_members + always + further));
}

bool is_among(std::span<const GroupsByTopic::Group> ranked, const GroupOnTopic& group) {
  return !ranked.empty() && rank_of_group(group) <= rank_of_group(*ranked.back());
}

void GroupIndex::remove(const std::vector<Group>& groups) {
  for (const Group& group : groups) {
    changes_[group->topic].removed.insert(group.get());
    bytes_ -= indexed_bytes(*group);
  }
}

void GroupIndex::apply(const Image& image, std::uint32_t partition, const GroupPage& page) {
  auto& known = groups_[partition];
  if (page.is_reset) {
    for (const auto& [key, parts] : std::exchange(known, {})) remove(parts);
  }
  for (const GroupView& view : page.groups) {
    if (const auto before = known.extract(view.key)) remove(before.mapped());
    std::vector<Group> parts = split_by_topic(image, view);
    for (const Group& part : parts) {
      changes_[part->topic].added.push_back(part);
      bytes_ += indexed_bytes(*part);
    }
    if (!parts.empty()) known.emplace(view.key, std::move(parts));
  }
}

GroupsByTopic GroupIndex::publish() {
  if (changes_.empty()) return published_;
  auto topics = std::make_shared<GroupsByTopic::Topics>(*published_.topics_);
  for (const auto& entry : std::exchange(changes_, {})) {
    const Changes& changes = entry.second;
    const auto changed = [&](const std::vector<Group>& before, bool shares, auto order) {
      const auto belongs = [&](const Group& group) {
        return group->is_share == shares && !changes.removed.contains(group.get());
      };
      std::vector<Group> after;
      std::ranges::copy_if(before, std::back_inserter(after), belongs);
      const auto kept = std::ssize(after);
      std::ranges::copy_if(changes.added, std::back_inserter(after), belongs);
      std::ranges::sort(after.begin() + kept, after.end(), {}, order);
      std::ranges::inplace_merge(after, after.begin() + kept, {}, order);
      return after;
    };
    const GroupsByTopic::Lists& before = published_.lists_of(entry.first);
    GroupsByTopic::Lists after{
        .by_name = changed(before.by_name, false, group_name_of),
        .by_rank = changed(before.by_rank, false,
                           [](const Group& group) { return rank_of_group(*group); }),
        .shares = changed(before.shares, true, group_name_of)};
    while (after.with_members < after.by_rank.size() &&
           !after.by_rank[after.with_members]->members.empty())
      ++after.with_members;
    if (after.is_crowded()) ++published_.crowded_topics_;
    if (before.is_crowded()) --published_.crowded_topics_;
    if (after.by_name.empty() && after.shares.empty())
      topics->erase(entry.first);
    else
      (*topics)[entry.first] = std::make_shared<const GroupsByTopic::Lists>(std::move(after));
  }
  published_.topics_ = std::move(topics);
  return published_;
}

}  // namespace andyx::server
