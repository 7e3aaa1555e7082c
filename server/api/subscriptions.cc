#include "server/api/subscriptions.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "protocol/base/blocked_reason.h"
#include "protocol/base/kafka_group_name.h"
#include "protocol/base/try_done.h"
#include "server/api/at_position.h"
#include "server/api/group_changes.h"
#include "server/api/released_calls.h"
#include "server/broker/assembly/routing.h"
#include "server/broker/calls/ask_mains.h"
#include "server/broker/calls/follow.h"
#include "server/broker/group/group_lag.h"
#include "server/broker/group/group_listing.h"
#include "server/broker/group/group_losses.h"
#include "server/broker/log/visible_lag.h"
#include "server/broker/loop/across_loops.h"
#include "server/broker/session/session.h"
#include "server/broker/subscription/subscription_start.h"
#include "server/core/group/group_settings.h"
#include "server/core/metadata/cluster_scope.h"
#include "server/core/metadata/protection.h"
#include "server/core/metadata/share_subscription.h"
#include "server/core/metadata/subscription_rules.h"

namespace andyx::server {
namespace {

using Describing = std::shared_ptr<SubscriptionDescription>;

constexpr std::uint32_t kAwaitReplicasEveryMs = 250;

// Waits until the start of a new subscription is durable. Never returns kNotInSync, because the
// client would repeat its request and be told that the subscription exists.
void await_new_subscription(CoreLoop& here, const TopicName& topic,
                            const std::shared_ptr<const SubscriptionRecord>& record,
                            std::uint32_t retries, StatusDone done) {
  when_started(here, topic, record,
               [&here, topic, record, retries, done = std::move(done)](Status started) mutable {
                 if (started || started.error().code != ErrorCode::kNotInSync)
                   return done(std::move(started));
                 if (retries == 0) {
                   return done(fail(
                       ErrorCode::kTimedOut,
                       "the subscription was created, but its start position is not durable yet: " +
                           started.error().message,
                       started.error().specific_remedy));
                 }
                 here.run_later(
                     kAwaitReplicasEveryMs, [&here, topic, record, retries,
                                             owed = std::make_shared<StatusDone>(std::move(done))] {
                       await_new_subscription(here, topic, record, retries - 1, std::move(*owed));
                     });
               });
}

// ---- Describing ----

// Of the oldest unanswered message that is due: for how long, and what is stored from it on.
// Perhaps later, on the partition's loop; `view` is kept by what `keep` holds.
void measure_lag(Partition& partition, Subscription& subscription, SubscriptionOnPartition& view,
                 const std::shared_ptr<void>& keep) {
  subscription.find_lag_start([&partition, &view, keep](LagStart start) {
    const TimeUs age_us = net::wall_time_us() - start.since_us;
    view.lag_ms = static_cast<std::uint64_t>(std::max<TimeUs>(age_us, 1'000)) / 1'000;
    partition.reader().bytes_from(start.offset, [&view, keep](Result<std::uint64_t> bytes) {
      if (bytes) view.lag_bytes = *bytes;
    });
  });
}

void look_at_group(Partition& partition, const GroupOnTopic& group, SubscriptionOnPartition& view,
                   const std::shared_ptr<void>& keep) {
  const GroupLag lag = group_lag(partition, group);
  view.start = partition.core().start_offset();
  view.stats.committed = lag.next + lag.messages;
  view.stats.floor = lag.next;
  view.stats.lag = lag.messages;
  view.stats.expired = expired_for_group(partition, group);
  view.blocked = lag.blocked;
  if (lag.messages == 0) return;
  measure_lag_from(partition, lag.next, [&partition, lag, &view, keep](std::uint64_t messages) {
    view.stats.lag = messages;
    view.blocked = group_state(partition, lag, messages);
  });
  find_age(partition, lag.next, [&view, keep](std::uint64_t ms) { view.lag_ms = ms; });
  partition.reader().bytes_from(lag.next, [&view, keep](Result<std::uint64_t> bytes) {
    if (bytes) view.lag_bytes = *bytes;
  });
}

void look_at(Partition& partition, SubscriptionDescription& to, std::uint32_t index,
             const std::shared_ptr<void>& keep) {
  if (to.group) return look_at_group(partition, *to.group, to.partitions[index], keep);
  if (!partition.subscriptions().check_readable())
    to.partitions[index].blocked = "waiting for enough in-sync replicas";
  auto* subscription = partition.subscriptions().find(to.record->id);
  if (subscription == nullptr) return;
  const SubscriptionCore& core = subscription->core();
  SubscriptionOnPartition& view = to.partitions[index];
  view.start = partition.core().start_offset();
  view.stats = core.stats();
  view.known = subscription->started();
  view.blocked = subscription->blocked();
  view.paused_at = subscription->paused_at();
  if (view.blocked.empty() && partition.reader().waits_for_healing())
    view.blocked = "waiting for damaged messages to be fetched from another copy";
  measure_subscription_lag(partition, to.record->id, [&partition, &view, keep](std::uint64_t lag) {
    view.stats.lag = lag;
    if (lag == 0 && view.known && is_held_by_transaction(partition))
      view.blocked = kWaitsForTransaction;
  });
  measure_lag(partition, *subscription, view, keep);
}

// At the coordinator's loop, where this node has it.
void look_at_consumers(CoreLoop& here, const Describing& to, const std::shared_ptr<void>& keep) {
  if (!to->has_native_consumers()) return;
  CoreLoop& coordinator = coordinator_loop(here.node(), *to->topic, *to->record);
  coordinator.net_loop().post([&coordinator, to, keep] {
    to->consumers = view_of(broker_of(coordinator).coordinators().find(to->record->id));
  });
}

// The delivery settings of a share group are configurations of the group, and not in its record.
SubscriptionRecord with_group_settings(const Image& image, const Topic& topic,
                                       SubscriptionRecord record) {
  if (!is_share_group(record.name)) return record;
  auto [name_space, id] = share_group_of(record.name, topic.name);
  const bool is_foreign = name_space != component_of(topic.name);
  const GroupSettings settings =
      group_settings(image.group_configs, {std::move(name_space), std::move(id)});
  record.delivery.ack_timeout_ms = static_cast<std::uint32_t>(settings.share_lock_duration_ms);
  record.delivery.max_deliveries = static_cast<std::uint32_t>(settings.share_delivery_limit);
  record.delivery.backoff_ms = settings.share_backoff().first_ms;
  record.delivery.max_backoff_ms = settings.share_backoff().max_ms;
  record.key_ordered = settings.share_key_ordered;
  // The users of this topic may have no permission on a group of another namespace.
  const DeliveryFilter shown =
      is_foreign && !settings.share_filter.empty() ? DeliveryFilter{"..."} : settings.share_filter;
  record.delivery.filter_where = shown.where;
  record.delivery.filter_key = shown.key;
  return record;
}

// The topic and the subscription, with nothing known of the partitions yet.
Result<Describing> find(const CoreLoop& here, std::string_view topic, std::string_view name) {
  auto found = here.image().topic_named(topic);
  if (!found) return std::unexpected(found.error());
  auto record = find_subscription(**found, name);
  if (!record) return unless_outdated(here, record.error());
  auto description = std::make_shared<SubscriptionDescription>();
  description->partitions.resize((*found)->partitions().size());
  description->record =
      std::make_shared<SubscriptionRecord>(with_group_settings(here.image(), **found, **record));
  description->topic = std::move(*found);
  return description;
}

// A group gives each partition to one member, and so comes closest to a failover subscription.
SubscriptionRecord record_of(const GroupOnTopic& group) {
  SubscriptionRecord record;
  record.name = group.name;
  record.type = protocol::SubscriptionType::failover;
  record.mode = protocol::SubscriptionMode::nonresilient;
  return record;
}

Result<Describing> find_group(std::shared_ptr<const Topic> topic, const GroupOnTopic* group,
                              const std::string& name) {
  if (group == nullptr) {
    return fail(ErrorCode::kUnknownSubscription,
                "no Kafka group named " + name + " reads " + topic->name.url());
  }
  auto description = std::make_shared<SubscriptionDescription>();
  description->partitions.resize(topic->partitions().size());
  description->topic = std::move(topic);
  description->record = std::make_shared<SubscriptionRecord>(record_of(*group));
  description->group = *group;
  for (const GroupOnTopic::Member& member : group->members) {
    description->consumers.consumers.push_back(
        {.name = member.name, .address = member.address, .active = member.partitions});
  }
  return description;
}

// The same as find(), and also for a Kafka group.
void find_any(CoreLoop& here, std::string_view topic, std::string_view name,
              Done<Describing> done) {
  if (!is_kafka_group(name)) return done(find(here, topic, name));
  const auto found = here.image().topic_named(topic);
  if (!found) return done(std::unexpected(found.error()));
  fetch_group_on_topic(here, **found, std::string(name),
                       [topic = *found, name = std::string(name),
                        done = std::move(done)](const Result<GroupsByTopic::Group>& group) mutable {
                         if (!group) return done(std::unexpected(group.error()));
                         done(find_group(std::move(topic), group->get(), name));
                       });
}

// Adds the members of a share group, which its group coordinator knows.
void find_share_members(CoreLoop& here, const Describing& to, net::Task done) {
  fetch_group_on_topic(
      here, *to->topic, to->record->name,
      [to, done = std::move(done)](const Result<GroupsByTopic::Group>& group) mutable {
        if (!group)
          to->consumers.note = "the group's coordinator is unavailable: " + group.error().message;
        if (!group || *group == nullptr) return done();
        for (const GroupOnTopic::Member& member : (*group)->members)
          to->consumers.consumers.push_back({.name = member.name, .address = member.address});
        done();
      });
}

// Admits a request about a subscription again, for the consumer group that it stands for.
template <Action action, typename Change>
void change_as_group(const Admission& admitted, StatusDone done, Change change) {
  find_any(admitted.loop(), admitted.resource().path, admitted.resource().name,
           [&here = admitted.loop(), id = admitted.session().id(), change,
            done = std::move(done)](const Result<Describing>& found) mutable {
             Session* const session = here.find_session(id);
             if (session == nullptr)
               return done(fail(ErrorCode::kConnectionLost, "the session has ended"));
             if (!found) return done(std::unexpected(found.error()));
             const Topic& topic = *(*found)->topic;
             const GroupKey key = key_of_group((*found)->group.value_or(GroupOnTopic{}), topic);
             auto for_group = admit<action>(*session, {.path = key.name_space, .name = key.id});
             if (!for_group) return done(std::unexpected(for_group.error()));
             change(std::move(*for_group), topic, std::move(done));
           });
}

void describe_here(CoreLoop& here, const Describing& found, bool with_consumers,
                   SubscriptionDescribed done) {
  std::shared_ptr<void> all = std::make_shared<OnLastRelease>(
      here, [to = found, done = std::move(done)]() mutable { done(std::move(to)); });
  if (with_consumers) look_at_consumers(here, found, all);
  for_each_partition(
      here, found->topic,
      [to = found, all](Partition& partition, std::uint32_t index) {
        look_at(partition, *to, index, all);
      },
      [all] {});
}

void describe(CoreLoop& here, const Describing& to, SubscriptionDescribed done) {
  ask_each_main(here, kSubscriptionDescribeCall, *to->topic, {to},
                [to, done = std::move(done)](const Responses<void>& mains) mutable {
                  for (const PartitionRecord& record : to->topic->partitions()) {
                    const Status& described = mains.at(record.main);
                    if (described) continue;
                    const std::string why = main_is_silent(record.main, described.error());
                    to->partitions[record.index].blocked = why;
                    if (to->has_native_consumers() && record.index == to->record->coordinator)
                      to->consumers.note = "the coordinating partition is unavailable: " + why;
                  }
                  done(to);
                });
}

// Describes a subscription that has just been created or changed.
void describe_when_all_know(CoreLoop& here, std::string topic, std::string name,
                            SubscriptionDescribed done) {
  when_all_know(here, [&here, topic = std::move(topic), name = std::move(name),
                       done = std::move(done)]() mutable {
    auto to = find(here, topic, name);
    if (!to) return done(std::unexpected(to.error()));
    describe(here, *to, std::move(done));
  });
}

// ---- Protection ----

// Returns kProtected if the subscription's backlog is all that keeps the soft limit of a protected
// topic from deleting messages. A temporary subscription makes no such promise.
Status check_may_release_backlog(const Image& image, const Topic& topic,
                                 const SubscriptionRecord& record) {
  if (!topic.effective.is_protected || record.delivery.delete_after_idle_ms != 0 ||
      topic.effective.compaction.policy == CleanupPolicy::kCompact)
    return {};
  // The effective policy is empty while the topic is read-only.
  const auto inherited = inherited_retention(image, topic.name, topic.own);
  if (topic.own.retention.value_or(inherited ? inherited->policy : RetentionPolicy{}).soft_ms < 0)
    return {};
  Status allowed = check_unprotected(image, topic);
  if (!allowed) {
    allowed.error().message +=
        ", and its soft retention limit would delete the messages that subscription " +
        record.name + " has not acknowledged";
  }
  return allowed;
}

// Calls `done` with the same result, unless every main reports that the subscription has
// acknowledged all messages.
void check_has_no_protected_backlog(CoreLoop& here, const Describing& subscription,
                                    StatusDone done) {
  const Status allowed =
      check_may_release_backlog(here.image(), *subscription->topic, *subscription->record);
  if (allowed) return done({});
  describe(here, subscription,
           [allowed, respond = std::move(done)](
               const Result<std::shared_ptr<const SubscriptionDescription>>& described) mutable {
             const auto is_done = [](const SubscriptionOnPartition& each) {
               return each.known && each.stats.lag == 0 && each.stats.delayed == 0 &&
                      each.stats.dead_waiting == 0;
             };
             respond(described && std::ranges::all_of((*described)->partitions, is_done) ? Status{}
                                                                                         : allowed);
           });
}

// Returns true if the change can make a subscription discard unconsumed messages.
bool releases_backlog(const DeliveryPolicy& before, const DeliveryChange& change) {
  const auto narrows = [](bool is_set, const std::string& was, const std::string& is) {
    return is_set && !is.empty() && is != was;
  };
  return (change.max_age_ms > 0 &&
          (before.max_age_ms == 0 || change.max_age_ms < before.max_age_ms)) ||
         change.delete_after_idle_ms > 0 ||
         narrows(change.set_filter_where, before.filter_where, change.filter_where) ||
         narrows(change.set_filter_key, before.filter_key, change.filter_key);
}

// ---- Altering ----

// Returns true if this changes something that a share group takes from its configuration.
bool alters_group_settings(const SubscriptionAlteration& alteration) {
  const DeliveryChange& change = alteration.delivery;
  return alteration.set_type || alteration.set_mode || alteration.set_key_ordered ||
         change.set_filter_where || change.set_filter_key ||
         std::max({change.ack_timeout_ms, change.backoff_ms, change.max_backoff_ms,
                   change.max_deliveries, change.delete_after_idle_ms,
                   change.max_unconfirmed_acks}) >= 0;
}

// Admission records only that some subscription of the topic is altered.
void audit_pause(const Session& session, const SubscriptionAlteration& alteration) {
  const TimeUs until_us = alteration.delivery.paused_until_us;
  if (until_us < 0) return;
  std::string change = "subscription=" + alteration.name;
  if (until_us != 0 && until_us != kUntilResumed)
    change += fmt::format(" until_ms={}", until_us / 1'000);
  tell_audit(session, until_us == 0 ? "subscription resume" : "subscription pause",
             alteration.topic.path(), {}, change);
}

void propose_alteration(CoreLoop& here, SubscriptionAlteration alteration,
                        SubscriptionDescribed done) {
  std::string path = alteration.topic.path();
  here.node().controller->alter_subscription(
      std::move(alteration), [&here, topic = std::move(path), respond = std::move(done)](
                                 Result<std::shared_ptr<const SubscriptionRecord>> record) mutable {
        if (!record) return respond(std::unexpected(record.error()));
        describe_when_all_know(here, std::move(topic), (*record)->name, std::move(respond));
      });
}

// A main describes its partitions only after all of its loops have applied the change.
Status check_pause_applied(const SubscriptionDescription& described) {
  for (const PartitionRecord& record : described.topic->partitions()) {
    const std::string& blocked = described.partitions[record.index].blocked;
    if (record.main == 0 || blocked_reason(blocked).code != "unavailable") continue;
    return fail(
        ErrorCode::kTimedOut,
        fmt::format("the pause is stored, but partition {} may still deliver messages: {}",
                    record.index, blocked),
        "The pause takes effect there as soon as the node responds or is replaced. Repeat the command to confirm that.");
  }
  return {};
}

}  // namespace

bool SubscriptionDescription::has_native_consumers() const {
  return !group && !is_share_group(record->name);
}

void describe_progress_here(CoreLoop& here, const DescribeRequest<SubscriptionDescription>& request,
                            StatusDone done) {
  describe_here(here, request.into, request.into->coordinating().main == here.node_id(),
                [done = std::move(done)](const auto&) mutable { done({}); });
}

void describe_subscription(Admitted<Action::kSubscriptionDescribe> admitted,
                           SubscriptionDescribed done) {
  CoreLoop& here = admitted.loop();
  find_any(here, admitted.resource().path, admitted.resource().name,
           [&here, done = std::move(done)](const Result<Describing>& to) mutable {
             if (!to) return done(std::unexpected(to.error()));
             if (!is_share_group((*to)->record->name)) return describe(here, *to, std::move(done));
             find_share_members(here, *to, [&here, to = *to, done = std::move(done)]() mutable {
               describe(here, to, std::move(done));
             });
           });
}

void describe_subscription_partitions(CoreLoop& here, std::string_view topic, std::string_view name,
                                      SubscriptionDescribed done) {
  const auto to = find(here, topic, name);
  if (!to) return done(std::unexpected(to.error()));
  describe(here, *to, std::move(done));
}

void describe_subscription_here(FromNode admitted, LocalSubscription of,
                                SubscriptionDescribed done) {
  CoreLoop& here = admitted.loop();
  const Position version = of.version;
  after_image(here, version,
              [&here, of = std::move(of), done = std::move(done)](const Status& known) mutable {
                if (!known) return done(std::unexpected(known.error()));
                find_any(here, of.topic, of.name,
                         [&here, with_consumers = of.with_consumers,
                          done = std::move(done)](const Result<Describing>& found) mutable {
                           if (!found) return done(std::unexpected(found.error()));
                           describe_here(here, *found, with_consumers, std::move(done));
                         });
              });
}

void list_subscriptions(Admitted<Action::kSubscriptionList> admitted,
                        Done<SubscriptionsOfTopic> done) {
  const auto found = admitted.image().topic_named(admitted.resource().path);
  if (!found) return done(std::unexpected(found.error()));
  CoreLoop& here = admitted.loop();
  here.node().group_positions->recent(
      here, [&here, topic = *found, done = std::move(done)](const KnownGroups& groups) mutable {
        SubscriptionsOfTopic list{
            .topic = topic, .records = {}, .note = missing_groups_note(groups->missing)};
        for (const SubscriptionRecord& record : topic->subscriptions)
          list.records.push_back(with_group_settings(here.image(), *topic, record));
        // Clients describe every entry, which would fail without the group's coordinator.
        for (const auto& group : groups->of(topic->id)) {
          if (!groups->missing[group_partition(key_of_group(*group, *topic), kGroupPartitions)])
            list.records.push_back(record_of(*group));
        }
        std::ranges::sort(list.records, {}, &SubscriptionRecord::name);
        done(std::move(list));
      });
}

// ---- Changing ----

void create_subscription(Admitted<Action::kSubscriptionCreate> admitted, SubscriptionSpec spec,
                         bool queue, const DeliveryChange& delivery, SubscriptionDescribed done) {
  auto topic = TopicName::parse(admitted.resource().path);
  if (!topic) return done(std::unexpected(topic.error()));
  const auto policy = requested_policy(queue, delivery);
  if (!policy) return done(std::unexpected(policy.error()));
  spec.name = admitted.resource().name;
  CoreLoop& here = admitted.loop();
  if (spec.start_kind == protocol::StartKind::time) {  // It may be relative to this node's clock.
    if (const Status timed = here.node().clock.check_confirmed(); !timed)
      return done(std::unexpected(timed.error()));
  }
  TopicName name = *topic;
  here.node().controller->propose_subscription(
      {.topic = std::move(*topic), .spec = std::move(spec), .delivery = *policy},
      [&here, name = std::move(name),
       done = std::move(done)](Result<std::shared_ptr<const SubscriptionRecord>> record) mutable {
        if (!record) return done(std::unexpected(record.error()));
        await_new_subscription(
            here, name, *record, limits::kMainsAnswerMs / kAwaitReplicasEveryMs,
            [&here, name, record = *record, done = std::move(done)](const Status& started) mutable {
              if (!started) return done(std::unexpected(started.error()));
              describe_when_all_know(here, name.path(), record->name, std::move(done));
            });
      });
}

void alter_subscription(Admitted<Action::kSubscriptionAlter> admitted,
                        SubscriptionAlteration alteration, SubscriptionDescribed done) {
  if (is_kafka_group(admitted.resource().name)) {
    return done(fail(
        ErrorCode::kBadArgument,
        std::string(admitted.resource().name) +
            " is a Kafka consumer group, which has no filter or delivery settings, and cannot be paused",
        "Configure or stop its consumers instead, or use a share group or a native subscription."));
  }
  if (const TimeUs until_us = alteration.delivery.paused_until_us;
      until_us > 0 && until_us != kUntilResumed) {
    if (const Status timed = admitted.loop().node().clock.check_confirmed(); !timed)
      return done(std::unexpected(timed.error()));
  }
  const bool is_share = is_share_group(admitted.resource().name);
  if (is_share && alters_group_settings(alteration)) {
    return done(fail(
        ErrorCode::kBadArgument,
        std::string(admitted.resource().name) +
            " is a Kafka share group, whose settings are configurations of the group",
        "Use andyx-cli group alter to change its filter, share.record.lock.duration.ms, share.delivery.count.limit, share.key.ordered, or share.release.backoff.mode with share.release.backoff.ms and share.release.backoff.max.ms."));
  }
  auto topic = TopicName::parse(admitted.resource().path);
  if (!topic) return done(std::unexpected(topic.error()));
  if (const auto valid = requested_policy(false, alteration.delivery); !valid)
    return done(std::unexpected(valid.error()));
  alteration.topic = *topic;
  alteration.name = admitted.resource().name;
  if (auto named = check_name(alteration.name, "subscription"); !named && !is_share)
    return done(std::unexpected(named.error()));
  const auto found = find(admitted.loop(), topic->path(), alteration.name);
  const bool releases = found && releases_backlog((*found)->record->delivery, alteration.delivery);
  audit_pause(admitted.session(), alteration);
  if (alteration.delivery.paused_until_us > 0) {
    done = [respond = std::move(done)](
               Result<std::shared_ptr<const SubscriptionDescription>> described) mutable {
      if (described) ANDYX_TRY_DONE(respond, check_pause_applied(**described));
      respond(std::move(described));
    };
  }
  CoreLoop& here = admitted.loop();
  StatusDone alter = [&here, change = std::move(alteration),
                      respond = std::move(done)](const Status& allowed) mutable {
    ANDYX_TRY_DONE(respond, allowed);
    propose_alteration(here, std::move(change), std::move(respond));
  };
  if (!releases) return alter({});
  check_has_no_protected_backlog(here, *found, std::move(alter));
}

void delete_subscription(Admitted<Action::kSubscriptionDelete> admitted, StatusDone done) {
  if (is_kafka_group(admitted.resource().name))
    return change_as_group<Action::kGroupDelete>(admitted, std::move(done), remove_group_offsets);
  auto topic = TopicName::parse(admitted.resource().path);
  if (!topic) return done(std::unexpected(topic.error()));
  CoreLoop& here = admitted.loop();
  const SubscriptionDeletion deletion{*topic, std::string(admitted.resource().name)};
  const auto found = find(here, topic->path(), deletion.name);
  if (!found) return propose(here, deletion, std::move(done));
  check_has_no_protected_backlog(
      here, *found, [&here, deletion, respond = std::move(done)](const Status& allowed) mutable {
        ANDYX_TRY_DONE(respond, allowed);
        propose(here, deletion, std::move(respond));
      });
}

// ---- Moving ----

namespace {

AtPosition reset(std::shared_ptr<const Topic> topic, const SubscriptionRecord& record,
                 const protocol::Start& to, std::vector<std::uint32_t> partitions) {
  const auto work = [record](Partition& partition, Offset offset,
                             std::function<void(const Status&)> done) {
    auto* subscription = partition.subscriptions().find(record.id);
    if (subscription == nullptr)
      return done(fail(ErrorCode::kUnknownSubscription, "the subscription was deleted"));
    if (offset > subscription->core().stats().floor)
      ANDYX_TRY_DONE(
          done, check_may_release_backlog(partition.loop().image(), partition.topic(), record));
    subscription->reset(offset, std::move(done));
  };
  return {.topic = std::move(topic),
          .position = to,
          .partitions = std::move(partitions),
          .work = work,
          .subscription = record.name};
}

}  // namespace

void reset_subscription(Admitted<Action::kSubscriptionReset> admitted, const protocol::Start& to,
                        std::int32_t partition, StatusDone done) {
  if (to.kind() == protocol::StartKind::time) {  // It may be relative to this node's clock.
    if (auto timed = admitted.loop().node().clock.check_confirmed(); !timed) return done(timed);
  }
  if (is_kafka_group(admitted.resource().name)) {
    return change_as_group<Action::kGroupConsume>(
        admitted, std::move(done),
        [to, partition](auto for_group, const Topic& topic, StatusDone moved) {
          reset_group(std::move(for_group), {topic.name.path(), to, partition},
                      [moved = std::move(moved)](const Result<GroupOffsets>& offsets) mutable {
                        moved(offsets ? Status{} : std::unexpected(offsets.error()));
                      });
        });
  }
  const auto found = find(admitted.loop(), admitted.resource().path, admitted.resource().name);
  if (!found) return done(std::unexpected(found.error()));
  auto partitions = named_partitions(admitted.loop(), *(*found)->topic, partition, to);
  if (!partitions) return done(std::unexpected(partitions.error()));
  reset_subscription_partitions(admitted.loop(), (*found)->topic, (*found)->record, to,
                                std::move(*partitions), std::move(done));
}

void reset_subscription_partitions(CoreLoop& here, std::shared_ptr<const Topic> topic,
                                   const std::shared_ptr<const SubscriptionRecord>& record,
                                   const protocol::Start& to, std::vector<std::uint32_t> partitions,
                                   StatusDone done) {
  at_position_on_mains(here, kResetCall,
                       reset(std::move(topic), *record, to, std::move(partitions)),
                       std::move(done));
}

void reset_subscription_here(FromNode admitted, std::string_view topic, std::string_view name,
                             const protocol::Start& to, std::vector<std::uint32_t> partitions,
                             StatusDone done) {
  const auto found = find(admitted.loop(), topic, name);
  if (!found) return done(std::unexpected(found.error()));
  if (auto good = check_position(to); !good) return done(good);
  at_position_here(admitted.loop(),
                   reset((*found)->topic, *(*found)->record, to, std::move(partitions)),
                   std::move(done));
}

}  // namespace andyx::server
