#include "server/broker/group/group_positions.h"

#include <utility>

#include "protocol/base/kafka_group_name.h"
#include "server/broker/core_loop.h"
#include "server/broker/group/group_listing.h"
#include "server/core/metadata/image.h"
#include "server/core/metadata/share_subscription.h"

namespace andyx::server {
namespace {

constexpr std::uint64_t kRecentMs = 1'000;
constexpr std::uint64_t kRefreshAfterMs = 3'000;
constexpr std::uint64_t kKnownMs = 6'000;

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

void add_group(const Image& image, const GroupView& group, GroupsByTopic& to) {
  std::map<TopicId, GroupOnTopic> found;
  for (const CommittedOffset& committed : group.offsets)
    found[committed.of.topic].offsets[committed.of.partition] = committed.offset;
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
  for (auto& [id, on_topic] : found) {
    const auto topic = image.find_topic(id);
    if (!topic) continue;
    if (group.type == GroupType::kShare) {
      const GroupKey& key = group.key;
      to.share_members[{id, share_subscription_name(key.name_space, key.id, topic->name)}] =
          std::move(on_topic.members);
      continue;
    }
    on_topic.name = subscription_name(group.key, *topic);
    to.topics[id].push_back(std::move(on_topic));
  }
}

}  // namespace

std::span<const GroupOnTopic> GroupsByTopic::of(TopicId topic) const {
  const auto found = topics.find(topic);
  return found == topics.end() ? std::span<const GroupOnTopic>() : found->second;
}

void find_groups(CoreLoop& here, TopicId topic, Done<KnownGroups> done) {
  collect_groups(here, {.topic = topic},
                 [&here, queried_ns = net::boottime_ns(),
                  done = std::move(done)](Result<std::vector<GroupView>> groups) mutable {
                   if (!groups) return done(std::unexpected(groups.error()));
                   auto all = std::make_shared<GroupsByTopic>();
                   all->queried_ns = queried_ns;
                   for (const GroupView& group : *groups) add_group(here.image(), group, *all);
                   done(KnownGroups(std::move(all)));
                 });
}

KnownGroups GroupPositions::not_older_than(CoreLoop& here, std::uint64_t max_age_ms) {
  static const KnownGroups none = std::make_shared<GroupsByTopic>();
  if (!here.image().group_topic()) return none;
  const std::scoped_lock lock(mutex_);
  return known_ && (net::boottime_ns() - known_->queried_ns) / 1'000'000 <= max_age_ms ? known_
                                                                                       : nullptr;
}

void GroupPositions::recent(CoreLoop& here, Done<KnownGroups> done) {
  if (KnownGroups known = not_older_than(here, kRecentMs)) return done(std::move(known));
  std::shared_ptr<Waiters> waiters;
  {
    const std::scoped_lock lock(mutex_);
    if (const auto in_flight = waiters_.lock())
      return in_flight->push_back({&here, std::move(done)});
    waiters_ = waiters = std::make_shared<Waiters>();
    waiters->push_back({&here, std::move(done)});
  }
  find_groups(here, 0, [this, waiters](Result<KnownGroups> groups) {
    {
      const std::scoped_lock lock(mutex_);
      waiters_.reset();
      if (groups) known_ = *groups;
    }
    for (Waiter& waiter : *waiters)
      waiter.loop->run_or_post([groups, done = std::move(waiter.done)]() mutable { done(groups); });
  });
}

KnownGroups GroupPositions::if_known(CoreLoop& here) {
  if (KnownGroups known = not_older_than(here, kRefreshAfterMs)) return known;
  if (std::unique_lock lock(mutex_); waiters_.expired()) {
    lock.unlock();
    recent(here, [](const Result<KnownGroups>&) {});
  }
  return not_older_than(here, kKnownMs);
}

}  // namespace andyx::server
