#include "server/api/share_groups.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "server/broker/calls/follow.h"
#include "server/broker/loop/across_loops.h"
#include "server/broker/subscription/subscription_start.h"
#include "server/core/group/group_settings.h"
#include "server/core/metadata/share_subscription.h"

namespace andyx::server {
namespace {

// Each partition needs a separate request, because each has a different offset.
constexpr std::size_t kMaxConcurrentShareResets = 64;

SubscriptionSpec share_spec(const Image& image, const GroupKey& group, const Topic& topic) {
  SubscriptionSpec spec{.name = share_subscription_name(group.name_space, group.id, topic.name),
                        .type = protocol::SubscriptionType::shared,
                        .mode = protocol::SubscriptionMode::nonresilient,
                        .start_kind = protocol::StartKind::latest};
  const ShareStart start = group_settings(image.group_configs, group).share_start;
  if (start.kind == ShareStart::Kind::kEarliest) spec.start_kind = protocol::StartKind::earliest;
  if (start.kind == ShareStart::Kind::kByDuration) {
    const TimeUs now_ms = net::wall_time_us() / 1'000;
    spec.start_kind = protocol::StartKind::time;
    spec.start_value = (now_ms - std::min<TimeUs>(now_ms, start.ago_ms)) * 1'000;
  }
  return spec;
}

void reset_share_partitions(CoreLoop& here, const std::shared_ptr<const Topic>& topic,
                            const std::shared_ptr<const SubscriptionRecord>& record,
                            std::vector<ShareOffset> offsets, StatusDone done) {
  if (offsets.empty()) return done({});
  const auto first = offsets.end() - static_cast<std::ptrdiff_t>(
                                         std::min(offsets.size(), kMaxConcurrentShareResets));
  const std::vector<ShareOffset> now(first, offsets.end());
  offsets.erase(first, offsets.end());
  const auto all = join_outcomes(here, [&here, topic, record, offsets = std::move(offsets),
                                        done = std::move(done)](const Status& moved) mutable {
    if (!moved) return done(moved);
    reset_share_partitions(here, topic, record, std::move(offsets), std::move(done));
  });
  for (const ShareOffset& one : now) {
    const protocol::Start to(protocol::StartKind::offset, static_cast<std::int64_t>(one.start));
    reset_subscription_partitions(here, topic, record, to, {one.partition},
                                  [all](const Status& moved) { all->note(moved); });
  }
}

}  // namespace

std::shared_ptr<const SubscriptionRecord> find_share_subscription(const GroupKey& group,
                                                                  const Topic& topic) {
  const std::string name = share_subscription_name(group.name_space, group.id, topic.name);
  return topic.subscriptions.find(std::string_view(name));
}

Status check_share_creation(const GroupKey& group, const Topic& topic) {
  if (topic.effective.subscription_auto_create || find_share_subscription(group, topic)) return {};
  return fail(
      ErrorCode::kCreationNotAllowed,
      fmt::format(
          "the share group has not consumed {} before, and subscription-auto-create is false",
          topic.name.url()),
      "Ask an administrator to set the group's offsets on this topic, or to set "
      "subscription-auto-create to true.");
}

void ensure_share_subscription(CoreLoop& here, const GroupKey& group, const Topic& topic,
                               Done<std::shared_ptr<const SubscriptionRecord>> done) {
  here.node().controller->ensure_subscription(
      topic.name, share_spec(here.image(), group, topic),
      [&here,
       done = std::move(done)](Result<std::shared_ptr<const SubscriptionRecord>> record) mutable {
        after_all_loops(here.node(), here,
                        [record = std::move(record), done = std::move(done)]() mutable {
                          done(std::move(record));
                        });
      });
}

void alter_share_offsets(CoreLoop& here, const GroupKey& group, std::shared_ptr<const Topic> topic,
                         std::vector<ShareOffset> offsets, StatusDone done) {
  const Topic& of = *topic;
  ensure_share_subscription(
      here, group, of,
      [&here, topic = std::move(topic), offsets = std::move(offsets),
       done = std::move(done)](Result<std::shared_ptr<const SubscriptionRecord>> record) mutable {
        if (!record) return done(std::unexpected(record.error()));
        when_started(here, topic->name, *record,
                     [&here, topic, record = *record, offsets = std::move(offsets),
                      done = std::move(done)](const Status& started) mutable {
                       if (!started) return done(started);
                       reset_share_partitions(here, topic, record, std::move(offsets),
                                              when_all_know(here, std::move(done)));
                     });
      });
}

void delete_share_subscription(CoreLoop& here, const GroupKey& group, const Topic& topic,
                               StatusDone done) {
  propose(here,
          SubscriptionDeletion{topic.name,
                               share_subscription_name(group.name_space, group.id, topic.name)},
          std::move(done));
}

void delete_share_subscriptions(CoreLoop& here, const std::string& name_space,
                                const std::string& group, Done<bool> done) {
  const auto topics = share_subscriptions(*here.node().controller->image(), name_space, group);
  if (topics.empty()) return done(false);
  const auto all = join_outcomes(here, [done = std::move(done)](const Status& deleted) mutable {
    if (!deleted) return done(std::unexpected(deleted.error()));
    done(true);
  });
  for (const auto& topic : topics) {
    delete_share_subscription(here, {name_space, group}, *topic, [all](const Status& deleted) {
      const bool was_gone = !deleted && (deleted.error().code == ErrorCode::kUnknownSubscription ||
                                         deleted.error().code == ErrorCode::kUnknownTopic);
      if (!was_gone) all->note(deleted);
    });
  }
}

}  // namespace andyx::server
