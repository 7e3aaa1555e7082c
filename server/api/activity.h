// The traffic history and the current state of topics, added up over all nodes of the cluster.
//
// Called on the session's loop, where `done` is called too, possibly before the call returns.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "server/api/admission.h"
#include "server/broker/activity/activity_report.h"
#include "server/runtime/done.h"

namespace andyx::server {

// Both are rounded to what the history provides. A step of 0 selects the sampling interval.
struct HistoryRange {
  std::uint32_t range_ms = 0, step_ms = 0;
};

struct ClusterHistory {
  std::int64_t start_ms = 0;  // of the first step, on the wall clock
  std::uint32_t step_ms = 0;
  std::uint32_t merged_ms = 0;  // see ActivityReport
  std::vector<HistoryPoint> points{};
  std::vector<NodeId> silent{};  // brokers that are offline or did not respond
};

// Covers the topics that the session may see.
void cluster_history(Admitted<Action::kOverview> admitted, HistoryRange range,
                     Done<ClusterHistory> done);
void topic_history(Admitted<Action::kTopicDescribe> admitted, HistoryRange range,
                   Done<ClusterHistory> done);
// Also accepts the name of a Kafka group.
void subscription_history(Admitted<Action::kSubscriptionDescribe> admitted, HistoryRange range,
                          Done<ClusterHistory> done);

struct TopicSurvey {
  std::map<std::pair<TopicId, ReaderId>, ActivityState> states;
  std::vector<NodeId> silent;

  // Returns zeros if no main has reported it.
  ActivityState of(TopicId topic, ReaderId reader = kWholeTopic) const;
};
using SharedSurvey = std::shared_ptr<const TopicSurvey>;

// Omits the topics that the session may not see.
void survey_topics(Admitted<Action::kOverview> admitted, std::vector<TopicId> topics,
                   bool with_readers, Done<SharedSurvey> done);
// Does the same for the server itself, and omits nothing.
void collect_survey(CoreLoop& here, std::vector<TopicId> topics, bool with_readers,
                    Done<SharedSurvey> done);

}  // namespace andyx::server
