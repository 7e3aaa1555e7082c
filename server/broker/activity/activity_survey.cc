#include "server/broker/activity/activity_survey.h"

#include <algorithm>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "protocol/auth/dead_letter_topic.h"
#include "server/broker/activity/activity_recorder.h"
#include "server/broker/assembly/routing.h"
#include "server/broker/group/group_lag.h"
#include "server/broker/log/visible_lag.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/replica/partition.h"

namespace andyx::server {
namespace {

using StatesByReader = std::map<std::pair<TopicId, ReaderId>, ActivityState>;

// On the partition's loop. `keep` keeps `states` alive until all lag has been measured.
void survey_partition(Partition& partition, const GroupsByTopic& groups, StatesByReader& states,
                      const std::shared_ptr<void>& keep) {
  const TopicId id = partition.topic_id();
  const auto count_in = [&](ReaderId reader, std::string_view blocked) -> ActivityState& {
    ActivityState& state = states[{id, reader}];
    state.add({.topic = id, .reader = reader, .partitions = 1, .blocked = std::string(blocked)});
    return state;
  };
  ActivityState& topic = count_in(kWholeTopic, "");
  const auto add_lag_to = [&](ActivityState& reader, std::string_view name) {
    return [&topic, &reader, keep, counts = !tracks_dead_letters(name)](std::uint64_t lag) {
      if (counts) topic.lag_messages += lag;
      reader.lag_messages += lag;
    };
  };
  const Offset start = partition.core().start_offset();
  const Offset end = std::max(start, partition.core().committed_offset());
  topic.messages += partition.reader().stored_messages();
  topic.bytes += partition.stored_bytes();
  topic.tiered_bytes += partition.tier().tiered_bytes();
  if (is_dead_letter_topic(partition.topic_name()) && start < end)
    topic.waiting_dead_letters += handled_dead_letters(partition).add(start, end - 1);
  for (const auto& [reader, subscription] : partition.subscriptions()) {
    const SubscriptionCore& core = subscription->core();
    ActivityState& state = count_in(reader, core.stats().lag > 0 ? subscription->blocked() : "");
    if (subscription->record().coordinator == partition.index()) {
      if (const Coordinator* coordinator = broker_of(partition.loop()).coordinators().find(reader))
        state.consumers += static_cast<std::uint32_t>(coordinator->core().consumers().size());
    }
    measure_subscription_lag(partition, reader, add_lag_to(state, subscription->record().name));
  }
  for (const auto& group : groups.monitored(partition.topic())) {
    const GroupLag lag = group_lag(partition, *group);
    ActivityState& state =
        count_in(reader_of_group(group->name), lag.messages > 0 ? lag.blocked : "");
    measure_lag_from(partition, lag.next, add_lag_to(state, group->name));
  }
}

ActivityReport report_of_states(const std::vector<StatesByReader>& parts,
                                const ActivityQuery& query, const ActivityHistory& history) {
  StatesByReader sums;
  for (const StatesByReader& part : parts) {
    for (const auto& [key, state] : part) {
      if (query.with_readers || state.reader == kWholeTopic) sums[key].add(state);
    }
  }
  ActivityReport report;
  for (auto& [key, state] : sums) {
    state.per_second = history.per_second(state.topic, state.reader);
    report.states.push_back(state);
  }
  return report;
}

}  // namespace

void survey_node(CoreLoop& here, const ActivityQuery& query,
                 std::move_only_function<void(ActivityReport)> done) {
  Node& node = here.node();
  if (!node.activity || (query.points == 0 && query.topics.empty())) return done({});
  if (query.points > 0) return done(node.activity->history()->read(query));
  const auto asked = std::make_shared<const ActivityQuery>(query);
  const auto parts = std::make_shared<std::vector<StatesByReader>>(node.loops.size());
  const std::shared_ptr<void> keep = std::make_shared<OnLastRelease>(
      here, [asked, parts, history = node.activity->history(), done = std::move(done)]() mutable {
        done(report_of_states(*parts, *asked, *history));
      });
  node.group_positions->promptly(here, [&node, asked, parts, keep](const KnownGroups& groups) {
    for (const auto& loop : node.loops) {
      loop->net_loop().post([&owner = *loop, groups, asked, parts, keep] {
        for (const auto& [id, partition] : broker_of(owner).partitions()) {
          if (partition->is_main() &&
              std::ranges::binary_search(asked->topics, partition->topic_id()))
            survey_partition(*partition, *groups, (*parts)[owner.index()], keep);
        }
      });
    }
  });
}

}  // namespace andyx::server
