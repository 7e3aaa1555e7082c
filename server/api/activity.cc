#include "server/api/activity.h"

#include <algorithm>

#include "protocol/base/kafka_group_name.h"
#include "server/api/released_calls.h"
#include "server/broker/activity/activity_history.h"
#include "server/broker/calls/ask.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/loop/mains.h"
#include "server/broker/session/session.h"
#include "server/broker/subscription/subscription_start.h"

namespace andyx::server {
namespace {

// A history ends where all nodes have sampled, except for those that are further behind than this.
// They count as silent, because their disk is stuck or their clock is wrong.
constexpr std::int64_t kMaxSampleDelayMs = 20'000;

using ActivityReports = Responses<ActivityReport>;

void collect_activity(CoreLoop& here, const ActivityQuery& query, EachDone<ActivityReport> done) {
  ask_each(here, kActivityCall, self_and_brokers(here.image(), here.node_id()), query,
           std::move(done));
}

ClusterHistory add_histories(const ActivityQuery& query, std::int64_t now_ms,
                             const ActivityReports& found) {
  const std::int64_t step_ms = query.step_ms;
  ClusterHistory sum{.start_ms = query.end_ms - step_ms * query.points,
                     .step_ms = query.step_ms,
                     .points = std::vector<HistoryPoint>(query.points)};
  std::int64_t complete_ms = query.end_ms;
  for (const auto& [node, response] : found) {
    if (!response) {
      sum.silent.push_back(node);
      continue;
    }
    const ActivityReport& report = *response;
    sum.merged_ms = std::max(sum.merged_ms, report.merged_ms);
    if (report.recorded_until_ms > now_ms - kMaxSampleDelayMs)
      complete_ms = std::min(complete_ms, report.recorded_until_ms);
    else if (report.recorded_until_ms != 0)
      sum.silent.push_back(node);
    for (std::size_t i = 0; i < std::min(sum.points.size(), report.points.size()); ++i) {
      sum.points[i].recorded |= report.points[i].recorded;
      sum.points[i].activity.add(report.points[i].activity);
    }
  }
  sum.points.resize(
      static_cast<std::size_t>(std::max<std::int64_t>(complete_ms - sum.start_ms, 0) / step_ms));
  return sum;
}

void read_history(CoreLoop& here, ActivityQuery query, HistoryRange range,
                  Done<ClusterHistory> done) {
  const std::uint32_t interval_ms = here.node().config.history_interval_ms;
  const auto steps_in = [](std::uint32_t length_ms, std::uint32_t step_ms) {
    return std::clamp((length_ms + step_ms - 1) / step_ms, 1U, kHistoryPoints);
  };
  query.step_ms = steps_in(range.step_ms, interval_ms) * interval_ms;
  query.points = steps_in(std::min(range.range_ms, kHistoryPoints * interval_ms), query.step_ms);
  const std::int64_t now_ms = net::wall_time_us() / 1'000;
  query.end_ms = now_ms / query.step_ms * query.step_ms;
  collect_activity(here, query,
                   [query, now_ms, done = std::move(done)](const ActivityReports& found) mutable {
                     done(add_histories(query, now_ms, found));
                   });
}

}  // namespace

void cluster_history(Admitted<Action::kOverview> admitted, HistoryRange range,
                     Done<ClusterHistory> done) {
  const Session& session = admitted.session();
  // The traffic of deleted topics is included only for those who may monitor every tenant.
  ActivityQuery query{.all_topics = session.access().shows_all_quotas(session)};
  for (const Topic& topic : admitted.image().topics) {
    if (session.access().shows(session, topic))
      query.topics.push_back(topic.id);
    else if (!topic.internal())
      query.all_topics = false;
  }
  if (query.all_topics) query.topics.clear();
  std::ranges::sort(query.topics);
  read_history(admitted.loop(), std::move(query), range, std::move(done));
}

void topic_history(Admitted<Action::kTopicDescribe> admitted, HistoryRange range,
                   Done<ClusterHistory> done) {
  const auto topic = admitted.image().topic_named(admitted.resource().path);
  if (!topic) return done(std::unexpected(topic.error()));
  read_history(admitted.loop(), {.topics = {(*topic)->id}}, range, std::move(done));
}

void subscription_history(Admitted<Action::kSubscriptionDescribe> admitted, HistoryRange range,
                          Done<ClusterHistory> done) {
  CoreLoop& here = admitted.loop();
  const auto topic = admitted.image().topic_named(admitted.resource().path);
  if (!topic) return done(std::unexpected(topic.error()));
  const std::string name(admitted.resource().name);
  if (!is_kafka_group(name)) {
    const auto record = find_subscription(**topic, name);
    if (!record) return done(std::unexpected(record.error()));
    return read_history(here, {.topics = {(*topic)->id}, .reader = (*record)->id}, range,
                        std::move(done));
  }
  here.node().group_positions->latest(
      here, [&here, topic = *topic, name, range,
             done = std::move(done)](const Result<KnownGroups>& groups) mutable {
        // The history is available even while the group's coordinator is not.
        const GroupOnTopic* group = groups ? (*groups)->find(topic->id, name) : nullptr;
        if (groups && group == nullptr) {
          return done(fail(ErrorCode::kUnknownSubscription,
                           "no Kafka group named " + name + " reads " + topic->name.url()));
        }
        if (groups && !is_among((*groups)->charted(*topic), *group)) {
          done = [done = std::move(done)](Result<ClusterHistory> history) mutable {
            if (history) std::ranges::fill(history->points, HistoryPoint{});  // not recorded
            done(std::move(history));
          };
        }
        read_history(here, {.topics = {topic->id}, .reader = reader_of_group(name)}, range,
                     std::move(done));
      });
}

ActivityState TopicSurvey::of(TopicId topic, ReaderId reader) const {
  const auto found = states.find({topic, reader});
  return found == states.end() ? ActivityState{} : found->second;
}

void survey_topics(Admitted<Action::kOverview> admitted, std::vector<TopicId> topics,
                   bool with_readers, Done<SharedSurvey> done) {
  const Session& session = admitted.session();
  std::erase_if(topics, [&session](TopicId id) {
    const auto topic = session.image().find_topic(id);
    return !topic || !session.access().shows(session, *topic);
  });
  collect_survey(admitted.loop(), std::move(topics), with_readers, std::move(done));
}

void collect_survey(CoreLoop& here, std::vector<TopicId> topics, bool with_readers,
                    Done<SharedSurvey> done) {
  std::ranges::sort(topics);
  topics.erase(std::ranges::unique(topics).begin(), topics.end());
  collect_activity(here, {.topics = std::move(topics), .with_readers = with_readers},
                   [done = std::move(done)](const ActivityReports& found) mutable {
                     auto survey = std::make_shared<TopicSurvey>();
                     for (const auto& [node, report] : found) {
                       if (!report) {
                         survey->silent.push_back(node);
                         continue;
                       }
                       for (const ActivityState& state : report->states)
                         survey->states[{state.topic, state.reader}].add(state);
                     }
                     done(SharedSurvey(std::move(survey)));
                   });
}

}  // namespace andyx::server
