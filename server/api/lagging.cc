#include "server/api/lagging.h"

#include <fmt/format.h>
#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <span>
#include <unordered_map>
#include <utility>
#include <vector>

#include "protocol/base/blocked_reason.h"
#include "server/api/own_problems.h"
#include "server/api/read_budget.h"
#include "server/api/released_calls.h"
#include "server/broker/assembly/routing.h"
#include "server/broker/calls/ask.h"
#include "server/broker/group/group_lag.h"
#include "server/broker/log/visible_lag.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/loop/mains.h"
#include "server/broker/replica/partition.h"
#include "server/broker/session/session.h"
#include "server/core/cluster/problem_kinds.h"
#include "server/core/metadata/effective.h"

namespace andyx::server {
namespace {

// Partitions whose oldest unanswered message may have to be read, for each loop and look.
constexpr std::size_t kMostAges = 1'000;
constexpr std::string_view kToleratedLagKey = "tolerated-lag-ms";

bool is_worse(const LaggingSubscription& one, const LaggingSubscription& other) {
  return std::pair(one.lag_ms, one.lag_messages) > std::pair(other.lag_ms, other.lag_messages);
}

// Keeps the first reason of a subscription's partitions, unless a later one needs attention.
void merge_blocked(std::string& kept, std::string_view other) {
  if (kept.empty() || (blocked_reason(kept).healthy && !blocked_reason(other).healthy))
    kept = other;
}

class Gathering {
 public:
  void add(LaggingSubscription&& one) {
    LaggingSubscription& sum = found_[{one.topic->id, one.name}];
    sum.topic = std::move(one.topic);
    sum.name = std::move(one.name);
    sum.lag_messages += one.lag_messages;
    sum.lag_ms = std::max(sum.lag_ms, one.lag_ms);
    sum.in_flight += one.in_flight;
    merge_blocked(sum.blocked, one.blocked);
    sum.stuck_partitions.insert(sum.stuck_partitions.end(), one.stuck_partitions.begin(),
                                one.stuck_partitions.end());
  }
  void add(NodeId node, Result<Lagging> response) {
    if (!response) return sum_.silent.push_back(node);
    for (LaggingSubscription& one : response->subscriptions) add(std::move(one));
    for (Problem& one : response->problems) sum_.problems.push_back(std::move(one));
    for (Problem& one : response->recorded) sum_.recorded.push_back(std::move(one));
    sum_.omitted_problems += response->omitted_problems;
  }

  Lagging release() {
    Lagging lagging = std::move(sum_);
    for (auto& [id, one] : found_) lagging.subscriptions.push_back(std::move(one));
    merge_problems(lagging.problems);
    std::ranges::sort(lagging.subscriptions, is_worse);
    return lagging;
  }

 private:
  std::map<std::pair<TopicId, std::string>, LaggingSubscription> found_;
  Lagging sum_;  // without the subscriptions
};

using Keep = std::shared_ptr<void>;
using Part = std::deque<LaggingSubscription>;  // of one loop

// A subscription of one partition with unanswered messages.
struct Behind {
  std::pair<TopicId, SubscriptionId> id;
  std::uint64_t lag;
  Subscription* subscription;
};
struct BehindInAll {
  std::uint64_t lag;
  std::span<const Behind> partitions;
};

std::vector<Behind> behind_on(CoreLoop& loop) {
  std::vector<Behind> found;
  for (const auto& [id, partition] : broker_of(loop).partitions()) {
    if (!partition->is_main()) continue;
    for (const auto& [subscription_id, subscription] : partition->subscriptions()) {
      const std::uint64_t lag = subscription->core().stats().lag;
      if (lag > 0)
        found.push_back({{partition->topic_id(), subscription_id}, lag, subscription.get()});
    }
  }
  std::ranges::sort(found, {}, &Behind::id);
  return found;
}

// On that loop. Of more than kMostLagging, those with most messages.
void look_at(CoreLoop& loop, Part& part, const Keep& keep) {
  const std::vector<Behind> behind = behind_on(loop);
  std::vector<BehindInAll> all;
  for (auto at = behind.begin(); at != behind.end();) {
    const auto end =
        std::find_if(at, behind.end(), [&](const Behind& one) { return one.id != at->id; });
    std::uint64_t lag = 0;
    for (const Behind& one : std::span(at, end)) lag += one.lag;
    all.push_back({lag, {at, end}});
    at = end;
  }
  if (all.size() > kMostLagging) {
    std::ranges::nth_element(all, all.begin() + kMostLagging, std::greater{}, &BehindInAll::lag);
    all.resize(kMostLagging);
  }
  const std::size_t ages =
      std::max<std::size_t>(kMostAges / std::max<std::size_t>(all.size(), 1), 1);
  for (const BehindInAll& sum : all) {
    auto topic = loop.image().find_topic(sum.partitions.front().id.first);
    if (!topic) continue;
    LaggingSubscription& told = part.emplace_back();
    told.topic = std::move(topic);
    told.name = sum.partitions.front().subscription->record().name;
    told.lag_messages = sum.lag;
    for (const Behind& one : sum.partitions) {
      const SubscriptionCore& core = one.subscription->core();
      told.in_flight += core.stats().in_flight;
      merge_blocked(told.blocked, one.subscription->blocked());
      if (&one - sum.partitions.data() >= static_cast<std::ptrdiff_t>(ages)) continue;
      one.subscription->find_lag_start([&told, keep](LagStart start) {
        const TimeUs age = std::max<TimeUs>(net::wall_time_us() - start.since_us, 0);
        told.lag_ms = std::max(told.lag_ms, static_cast<std::uint64_t>(age) / 1'000);
      });
    }
  }
}

// Adds an entry for each Kafka group that may lag in a partition of this loop.
void look_at_groups(CoreLoop& loop, const GroupsByTopic& groups, Part& part, const Keep& keep) {
  ReadBudget reads;
  std::unordered_map<const GroupOnTopic*, LaggingSubscription*> entries;
  for (const auto& [id, partition] : broker_of(loop).partitions()) {
    const auto topic = loop.image().find_topic(partition->topic_id());
    if (!partition->is_main() || !topic) continue;
    reads.next_partition();
    const auto monitored = groups.monitored(*topic);
    if (monitored.empty()) continue;
    const std::uint64_t tolerated_ms = tolerated_lag_ms(loop.image(), *topic);
    for (const auto& group : monitored) {
      const GroupLag lag = group_lag(*partition, *group);
      if (lag.messages == 0) continue;
      LaggingSubscription*& entry = entries[group.get()];
      if (entry == nullptr)
        entry = &part.emplace_back(LaggingSubscription{.topic = topic, .name = group->name});
      auto add = [&told = *entry, &source = *partition, lag, group, tolerated_ms,
                  with_age = is_age_known(*partition, lag.next) || reads.take(),
                  keep](std::uint64_t messages) {
        if (messages == 0) return;
        told.lag_messages += messages;
        merge_blocked(told.blocked, group_state(source, lag, messages));
        if (!with_age) return;
        find_age(
            source, lag.next,
            [&told, group, tolerated_ms, index = source.index(),
             is_held_up = is_group_held_up(source, *group, lag, messages), keep](std::uint64_t ms) {
              told.lag_ms = std::max(told.lag_ms, ms);
              if (!is_held_up && group_stall_ms(*group, index, ms) > tolerated_ms)
                told.stuck_partitions.push_back(index);
            });
      };
      measure_lag_from(*partition, lag.next, std::move(add));
    }
  }
}

// Holds `keep` until the groups have a position where they have not committed.
void find_owed_offsets(CoreLoop& loop, const GroupsByTopic& groups, const Keep& keep) {
  for (const auto& [id, partition] : broker_of(loop).partitions()) {
    if (!partition->is_main()) continue;
    for (const auto& group : groups.monitored(partition->topic()))
      first_owed_offset(*partition, *group, keep);
  }
}

void add_stuck_groups(Lagging& lagging) {
  for (LaggingSubscription& one : lagging.subscriptions) {
    if (one.stuck_partitions.empty()) continue;
    std::ranges::sort(one.stuck_partitions);
    Problem& found = lagging.problems.emplace_back(lag_problem(
        problems::kFallingBehind, one,
        fmt::format("is not advancing in partition {}", one.stuck_partitions.front()),
        "Check the log of its consumers. If they cannot process the next message, stop them, and skip it with andyx-cli group reset. A consumer with auto.offset.reset=latest also skips what arrives before its first commit."));
    found.partitions = one.stuck_partitions;
  }
}

// Shortens a sorted list to kMostLagging, so that one topic does not displace all others.
void keep_worst_of_each_topic(std::vector<LaggingSubscription>& all) {
  if (all.size() <= kMostLagging) return;
  alternate_topics(all);
  all.resize(kMostLagging);
}

Lagging with_own_problems(Lagging lagging, const Node& node, const std::string& topic) {
  constexpr std::size_t kMaxProblemsOfNode = 500, kMaxRecorded = 100;
  for (Problem& one : own_problems(node)) {
    if (!topic.empty() && one.topic != topic) continue;
    const ProblemOrigin origin = problem_kind(one.code).origin;
    // The cluster status has no problems of topics.
    const bool is_raised_here =
        origin == ProblemOrigin::kNode || (origin == ProblemOrigin::kCluster && !one.topic.empty());
    (is_raised_here ? lagging.problems : lagging.recorded).push_back(std::move(one));
  }
  lagging.omitted_problems = limit_problems(lagging.problems, kMaxProblemsOfNode);
  limit_problems(lagging.recorded, kMaxRecorded);
  return lagging;
}

}  // namespace

void lagging_here(CoreLoop& here, const LaggingQuery& query, Done<Lagging> done) {
  if (query.problems_only) return done(with_own_problems({}, here.node(), query.topic));
  const auto parts = std::make_shared<std::vector<Part>>(here.node().loops.size());
  const auto missing = std::make_shared<CoordinatorSet>();
  const Keep all = std::make_shared<OnLastRelease>(
      here,
      [parts, missing, topic = query.topic, &node = here.node(), done = std::move(done)]() mutable {
        Gathering sum;
        for (Part& part : *parts) {
          for (LaggingSubscription& one : part) {
            if (one.lag_messages > 0) sum.add(std::move(one));
          }
        }
        Lagging lagging = sum.release();
        keep_worst_of_each_topic(lagging.subscriptions);
        add_stuck_groups(lagging);
        if (missing->any())
          lagging.problems.emplace_back(problems::kGroupsMissing, missing_groups_note(*missing));
        done(with_own_problems(std::move(lagging), node, topic));
      });
  here.node().group_positions->promptly(
      here, [&here, parts, missing, all](const KnownGroups& groups) {
        *missing = groups->missing;
        for (std::size_t i = 0; i < parts->size(); ++i) {
          CoreLoop& loop = *here.node().loops[i];
          loop.net_loop().post([&loop, groups, part = &(*parts)[i], all] {
            look_at(loop, *part, all);
            find_owed_offsets(loop, *groups,
                              std::make_shared<OnLastRelease>(loop, [&loop, groups, part, all] {
                                look_at_groups(loop, *groups, *part, all);
                              }));
          });
        }
      });
}

std::optional<std::uint64_t> configured_lag_ms(const Image& image, const Topic& topic) {
  const auto found = find_setting_value(image, LevelPath::of(topic.name), kToleratedLagKey);
  if (!found) return std::nullopt;
  return number_of(found->value);
}

std::uint64_t tolerated_lag_ms(const Image& image, const Topic& topic) {
  if (const auto configured = configured_lag_ms(image, topic)) return *configured;
  const auto keys = setting_keys();
  return number_of(std::ranges::find(keys, kToleratedLagKey, &SettingKey::key)->default_value);
}

Problem lag_problem(const ProblemKind& kind, const LaggingSubscription& one, std::string_view state,
                    std::string_view remedy) {
  Problem found(kind,
                fmt::format("subscription {} on topic {} {}", one.name,
                            short_topic_name(one.topic->name.path()), state),
                remedy);
  found.set_topic(*one.topic);
  found.subscription = one.name;
  found.since_us = net::wall_time_us() - static_cast<TimeUs>(one.lag_ms * 1'000);
  return found;
}

void alternate_topics(std::vector<LaggingSubscription>& all) {
  std::map<TopicId, std::size_t> counts;
  std::multimap<std::size_t, LaggingSubscription> ranked;
  for (LaggingSubscription& one : all) {
    const std::size_t rank = counts[one.topic->id]++;
    ranked.emplace(rank, std::move(one));
  }
  all.clear();
  for (auto& [rank, one] : ranked) all.push_back(std::move(one));
}

void lagging_everywhere(Admitted<Action::kOverview> admitted, LaggingDone done) {
  collect_lagging(admitted.loop(), {}, std::move(done));
}

void collect_lagging(CoreLoop& here, LaggingQuery query, LaggingDone done) {
  query.image = here.image_pointer();
  std::vector<NodeId> nodes = self_and_brokers(here.image(), here.node_id());
  // The controller has problems too.
  const NodeId controller = here.node().controller->leader();
  if (controller != 0 && std::ranges::count(nodes, controller) == 0) nodes.push_back(controller);
  auto call = kLaggingCall;
  if (query.problems_only) {
    call.rules.timeout_ms /= 2;  // Descriptions wait for this.
    for (const NodeRecord& node : here.image().nodes) {
      if (node.alive && std::ranges::count(nodes, node.id) == 0) nodes.push_back(node.id);
    }
  }
  ask_each(here, call, nodes, query, [done = std::move(done)](Responses<Lagging> all) mutable {
    Gathering sum;
    for (auto& [node, response] : all) sum.add(node, std::move(response));
    done(sum.release());
  });
}

}  // namespace andyx::server
