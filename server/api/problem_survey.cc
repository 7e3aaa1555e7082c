#include "server/api/problem_survey.h"

#include <fmt/format.h>
#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "protocol/auth/dead_letter_topic.h"
#include "protocol/base/blocked_reason.h"
#include "protocol/base/count_text.h"
#include "protocol/base/duration_text.h"
#include "protocol/base/escaped_text.h"
#include "server/api/activity.h"
#include "server/api/cluster_overview.h"
#include "server/api/lagging.h"
#include "server/broker/calls/transaction_calls.h"
#include "server/broker/group/group_lag.h"
#include "server/broker/group/group_positions.h"
#include "server/broker/loop/across_loops.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/session/dead_letter_access.h"
#include "server/broker/subscription/subscription_start.h"
#include "server/core/cluster/problem_kinds.h"

namespace andyx::server {
namespace {

// A transaction is a problem after both Kafka's default timeout and this percentage of its timeout.
constexpr std::uint64_t kLongTransactionMs = 60'000, kLongTransactionPercent = 80;

struct SurveyFindings {
  ProblemsDone done;  // empty after the response
  std::shared_ptr<const Image> image;
  std::optional<ClusterCondition> cluster;
  KnownGroups groups = std::make_shared<const GroupsByTopic>();
  Lagging raised;   // requested separately, because a node with a slow disk can still report these
  Lagging lagging;  // only subscriptions whose lag is not tolerated
  std::vector<std::pair<TopicId, std::string>> dead_letter_topics;  // with the paths of the sources
  std::vector<const Topic*> expiring_topics;  // those of `image` that have a hard retention
  std::vector<StoredTransaction> open_transactions;
  SharedSurvey topics = std::make_shared<const TopicSurvey>();
};

std::uint64_t elapsed_since_ms(TimeUs time_us) {
  return static_cast<std::uint64_t>(std::max<TimeUs>(net::wall_time_us() - time_us, 0)) / 1'000;
}

// The mains report the groups that are stuck in single partitions.
void add_lag_problem(const LaggingSubscription& one, const SurveyFindings& findings,
                     Problems& all) {
  const auto add = [&](const ProblemKind& kind, std::string_view state,
                       std::string_view remedy = {}) {
    all.emplace_back(lag_problem(kind, one, state, remedy)).effects = {
        fmt::format("Its lag is {}, and the oldest is {} old.",
                    count_text(one.lag_messages, "message"), short_duration_ms(one.lag_ms))};
  };
  const BlockedReason reason = blocked_reason(one.blocked);
  const auto record = find_subscription(*one.topic, one.name);
  const ReaderId reader = record ? (*record)->id : reader_of_group(one.name);
  const GroupOnTopic* const group =
      record ? nullptr : findings.groups->find(one.topic->id, one.name);
  // The lag that has built up since a group's last commit says nothing about its consumers.
  const std::uint64_t uncommitted_ms =
      group != nullptr ? std::min(elapsed_since_ms(group->committed_us), one.lag_ms) : 0;
  const bool has_stopped = group != nullptr && has_stopped_committing(*group, one.lag_ms);
  const bool lacks_consumer = reason.code == "no_consumer";
  const TopicSurvey& survey = *findings.topics;
  if (lacks_consumer && (group == nullptr || !group->assigns_itself || has_stopped)) {
    add(problems::kNoConsumer, "has no consumer");
  } else if (reason.code == "paused") {
    add(problems::kSubscriptionBlocked, "is paused",
        "Resume it when its consumers can work again: andyx-cli subscription resume.");
  } else if (reason.code == "rate_reduced" ||
             (!reason.healthy && !lacks_consumer && one.in_flight == 0)) {
    add(problems::kSubscriptionBlocked, fmt::format("is blocked: {}", reason.description));
  } else if (reason.code == "open_transaction") {
    return;  // The transaction has its own problem.
  } else if (has_stopped) {
    add(problems::kFallingBehind, "has members, but is not advancing",
        "Check the log of its consumers.");
  } else if (one.lag_ms - uncommitted_ms >= tolerated_lag_ms(*findings.image, *one.topic) &&
             survey.of(one.topic->id).per_second.messages_in >
                 survey.of(one.topic->id, reader).per_second.messages_out) {
    add(problems::kFallingBehind, "is falling behind",
        reason.code == "rate_limited" ? "Raise its rate limit, or produce fewer messages." : "");
  }
}

void add_transaction_problem(const StoredTransaction& open, Problems& all) {
  const std::uint64_t age_ms = elapsed_since_ms(open.started_us);
  const auto timeout_ms = static_cast<std::uint64_t>(std::max(open.timeout_ms, 0));
  if (age_ms < std::max(kLongTransactionMs, timeout_ms * kLongTransactionPercent / 100)) return;
  const std::string id = escape_field(open.key.id);
  const std::string& name_space = open.key.name_space;
  Problem& found = all.emplace_back(problems::kOpenTransaction,
                                    fmt::format("the transaction of {} in {} has been open for {}",
                                                id, name_space, short_duration_ms(age_ms)));
  found.effects = {
      "Subscriptions, searches and read_committed consumers cannot read the later messages of its partitions."};
  found.subject = name_space + '/' + id;
  found.tenant = name_space.substr(0, name_space.find('/'));
  found.since_us = open.started_us;
}

void add_dead_letter_problems(const SurveyFindings& findings, Problems& all) {
  for (const auto& [id, source] : findings.dead_letter_topics) {
    const std::uint64_t waiting = findings.topics->of(id).waiting_dead_letters;
    if (waiting == 0) continue;
    Problem& found = all.emplace_back(problems::kDeadLetters,
                                      fmt::format("topic {} has {}", short_topic_name(source),
                                                  count_text(waiting, "waiting dead letter")));
    found.topic = source;
    found.tenant = source.substr(0, source.find('/'));
    found.topic_id = id;
    found.messages = waiting;
  }
}

// The default lag does not count, because a topic may keep its messages only for seconds by design.
void add_long_tolerances(const SurveyFindings& findings, Problems& all) {
  for (const Topic* topic : findings.expiring_topics) {
    const auto tolerated_ms = configured_lag_ms(*findings.image, *topic);
    const auto hard_ms = static_cast<std::uint64_t>(topic->effective.retention.hard_ms);
    if (!tolerated_ms || *tolerated_ms < hard_ms ||
        (topic->subscriptions.empty() && findings.groups->of(topic->id).empty()))
      continue;
    all.emplace_back(problems::kLagExceedsRetention,
                     fmt::format("topic {} tolerates a lag of {}, but deletes messages after {}",
                                 short_topic_name(topic->name.path()),
                                 short_duration_ms(*tolerated_ms), short_duration_ms(hard_ms)))
        .set_topic(*topic);
  }
}

ProblemReport full_report(const SurveyFindings& findings) {
  const Lagging& lagging = findings.lagging;
  ProblemReport report{.omitted = findings.raised.omitted_problems};
  for (const auto* silent : {&lagging.silent, &findings.raised.silent, &findings.topics->silent}) {
    for (const NodeId node : *silent) {
      if (std::ranges::count(report.silent, node) == 0) report.silent.push_back(node);
    }
  }
  Problems& all = report.problems;
  if (findings.cluster)
    all = cluster_problems(*findings.cluster, report.silent, *findings.image, net::wall_time_us());
  for (const Lagging* from : {&findings.raised, &lagging})
    all.insert(all.end(), from->problems.begin(), from->problems.end());
  for (const StoredTransaction& open : findings.open_transactions)
    add_transaction_problem(open, all);
  add_dead_letter_problems(findings, all);
  add_long_tolerances(findings, all);
  for (const LaggingSubscription& one : lagging.subscriptions) add_lag_problem(one, findings, all);
  merge_problems(all);
  std::map<std::string, TimeUs> start_times;
  for (const Problem& one : findings.raised.recorded) start_times.emplace(one.id(), one.since_us);
  for (Problem& one : all) {
    if (one.since_us == 0)
      one.since_us = start_times[one.code == problems::kNoController.code ? one.code : one.id()];
  }
  return report;
}

// Returns the topics whose rates or dead letters are needed.
std::vector<TopicId> select_topics(SurveyFindings& findings) {
  const Image& image = *findings.image;
  auto& subscriptions = findings.lagging.subscriptions;
  std::erase_if(subscriptions, [&image](const LaggingSubscription& one) {
    return one.lag_ms < tolerated_lag_ms(image, *one.topic) || tracks_dead_letters(one.name);
  });
  alternate_topics(subscriptions);
  std::vector<TopicId> topics;
  topics.reserve(subscriptions.size());
  for (const LaggingSubscription& one : subscriptions) topics.push_back(one.topic->id);
  for (const Topic& topic : image.topics) {
    if (!is_dead_letter_topic(topic.name.topic)) {
      if (topic.effective.retention.hard_ms >= 0) findings.expiring_topics.push_back(&topic);
      continue;
    }
    if (auto source = dead_letter_source(image, topic.name.path())) {
      findings.dead_letter_topics.emplace_back(topic.id, std::move(*source));
      topics.push_back(topic.id);
    }
  }
  return topics;
}

void collect_raised_problems(CoreLoop& here, const std::string& topic, ProblemsDone done) {
  collect_lagging(
      here, {.problems_only = true, .topic = topic},
      [&here, respond = std::move(done)](Lagging found) mutable {
        for (const NodeId id : found.silent) {
          if (const auto node = here.image().find_node(id); node && node->alive)
            found.problems.push_back(silent_node_problem(id));
        }
        respond({std::move(found.problems), found.omitted_problems, std::move(found.silent)});
      });
}

}  // namespace

void survey_problems(CoreLoop& here, const ProblemQuery& query, ProblemsDone done) {
  if (query.is_brief) return collect_raised_problems(here, query.topic, std::move(done));
  const auto findings = std::make_shared<SurveyFindings>();
  findings->done = std::move(done);
  findings->image = here.image_pointer();
  const auto respond = [](SurveyFindings& found) {
    if (found.done) std::exchange(found.done, nullptr)(full_report(found));
  };
  const auto all =
      std::make_shared<OnLastRelease>(here, [findings, respond] { respond(*findings); });
  // Calls to other nodes have time limits, but this node's own loops and reads have none.
  constexpr std::uint64_t kSurveyMs = 4ULL * limits::kNodeGatherMs;
  here.run_later(kSurveyMs, [self = here.node_id(), weak = std::weak_ptr(findings), respond] {
    const auto late = weak.lock();
    if (!late) return;
    late->raised.silent.push_back(self);
    late->raised.problems.push_back(silent_node_problem(self));
    respond(*late);
  });
  collect_lagging(here, {.problems_only = true, .topic = query.topic},
                  [findings, all](Lagging raised) { findings->raised = std::move(raised); });
  find_cluster_condition(
      here, [findings, all](const ClusterCondition& cluster) { findings->cluster = cluster; });
  here.node().group_positions->promptly(
      here, [findings, all](KnownGroups groups) { findings->groups = std::move(groups); });
  // If a coordinator is unavailable, other problems report the cause.
  collect_transactions(here, {.open_only = true}, TransactionScope::kCluster,
                       [findings, all](Result<std::vector<StoredTransaction>> open) {
                         if (open) findings->open_transactions = std::move(*open);
                       });
  collect_lagging(here, {.topic = query.topic}, [&here, findings, all](Lagging lagging) {
    findings->lagging = std::move(lagging);
    collect_survey(here, select_topics(*findings), true,
                   [findings, all](const Result<SharedSurvey>& survey) {
                     if (survey) findings->topics = *survey;
                   });
  });
}

}  // namespace andyx::server
