// DescribeShareGroupOffsets, AlterShareGroupOffsets and DeleteShareGroupOffsets. The start offset
// of a share group on a partition is the ack floor of its subscription there.
#include <algorithm>
#include <map>
#include <numeric>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "server/api/share_groups.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/session/session.h"
#include "server/core/metadata/share_subscription.h"
#include "server/kafka/admin/outcome.h"
#include "server/kafka/groups/group_exchange.h"
#include "server/kafka/names.h"
#include "server/kafka/share/handlers.h"

namespace andyx::server::kafka {
namespace {

using DescribedOffsets = wire::DescribeShareGroupOffsetsResponse;
using DescribedShareTopic = DescribedOffsets::DescribeShareGroupOffsetsResponseTopic;
using AlteredShareTopic = wire::AlterShareGroupOffsetsResponse::AlterShareGroupOffsetsResponseTopic;
using TopicPtr = std::shared_ptr<const Topic>;

GroupKey group_key_of(const Admission& admitted) {
  return {std::string(admitted.resource().path), std::string(admitted.resource().name)};
}

bool has_partition(const Topic& topic, std::int32_t index) {
  return index >= 0 && static_cast<std::size_t>(index) < topic.partitions().size();
}

template <typename Item>
void set_group_error(Item& item, const Error& error) {
  item.error_code = group_error_code(error);
  item.error_message = error_message_of(error);
}

// Returns true if the group exists and has no members. Otherwise, it sets the response's error.
template <typename Response>
bool accept_empty_group(Response& response, const Result<GroupError>& checked) {
  if (!checked)
    set_group_error(response, checked.error());
  else
    response.error_code = group_error_code(*checked);
  return response.error_code == wire::ErrorCode::kNone;
}

// ---- Describing

void show_offsets(DescribedShareTopic& to, const SubscriptionDescription& from) {
  for (auto& result : to.partitions) {
    if (!has_partition(*from.topic, result.partition_index)) continue;
    const auto index = static_cast<std::size_t>(result.partition_index);
    const SubscriptionOnPartition& view = from.partitions[index];
    if (!view.known) {
      result.error_code = wire::ErrorCode::kLeaderNotAvailable;
      result.error_message = view.blocked;
      continue;
    }
    result.start_offset = static_cast<std::int64_t>(view.stats.floor);
    result.leader_epoch = static_cast<std::int32_t>(from.topic->partitions()[index].main_epoch);
    result.lag = static_cast<std::int64_t>(view.stats.lag);
  }
}

// As in Kafka, a partition that does not exist or has not been consumed has the start offset -1.
void describe_share_topic(const Admission& admitted, const std::shared_ptr<DescribedOffsets>& owner,
                          DescribedShareTopic& result,
                          const std::vector<std::int32_t>& partitions) {
  const auto topic = find_group_topic(admitted, result.topic_name, nullptr, Right::kDescribe);
  const bool denied = !topic && topic.error() == wire::ErrorCode::kTopicAuthorizationFailed;
  for (const std::int32_t index : partitions) {
    result.partitions.push_back({.partition_index = index,
                                 .start_offset = -1,
                                 .leader_epoch = -1,
                                 .error_code = denied ? topic.error() : wire::ErrorCode::kNone});
  }
  if (!topic) return;
  result.topic_id = topic_uuid(admitted.image(), (*topic)->id);
  const auto record = find_share_subscription(group_key_of(admitted), **topic);
  if (!record) return;
  describe_subscription_partitions(
      admitted.loop(), (*topic)->name.path(), record->name,
      [owner, &result](const Result<std::shared_ptr<const SubscriptionDescription>>& described) {
        if (described) show_offsets(result, **described);
      });
}

using TopicsByShareGroup = std::map<GroupKey, std::vector<TopicPtr>>;

TopicsByShareGroup topics_by_share_group(const Image& image) {
  TopicsByShareGroup topics;
  for (auto it = image.topics.begin(); it != image.topics.end(); ++it) {
    for (const SubscriptionRecord& record : it->subscriptions) {
      if (!is_share_group(record.name)) continue;
      auto [name_space, id] = share_group_of(record.name, it->name);
      topics[{std::move(name_space), std::move(id)}].push_back(it.item());
    }
  }
  return topics;
}

// Returns the partitions by topic name. A topic that is listed twice is described once. The first
// group that lists no topics fills `consumed`, so a request scans the topics at most once.
std::map<std::string, std::vector<std::int32_t>> partitions_to_describe(
    const Admission& admitted,
    const wire::DescribeShareGroupOffsetsRequest::DescribeShareGroupOffsetsRequestGroup& group,
    std::optional<TopicsByShareGroup>& consumed) {
  std::map<std::string, std::vector<std::int32_t>> wanted;
  if (group.topics) {
    for (const auto& topic : *group.topics) {
      auto& partitions = wanted[std::string(topic.topic_name)];
      partitions.insert(partitions.end(), topic.partitions.begin(), topic.partitions.end());
    }
    return wanted;
  }
  const std::string_view name_space = admitted.resource().path;
  if (!consumed) consumed = topics_by_share_group(admitted.image());
  for (const TopicPtr& topic : (*consumed)[group_key_of(admitted)]) {
    if (!check_group_topic(admitted, topic, Right::kDescribe)) continue;
    auto& partitions = wanted[kafka_name(topic->name, name_space)];
    partitions.resize(topic->partitions().size());
    std::iota(partitions.begin(), partitions.end(), 0);
  }
  return wanted;
}

// ---- Altering

struct ShareAlteration {
  TopicPtr topic;
  std::vector<ShareOffset> offsets;
  AlteredShareTopic* result = nullptr;
};

// Returns the topic if the client may set the group's offsets on it.
AdminResult<TopicPtr> find_alterable_topic(const Admission& admitted, std::string_view name) {
  const auto topic = find_group_topic(admitted, name, nullptr, Right::kConsume);
  if (!topic) return admin_error(topic.error(), std::string(name_of(topic.error())));
  if (check_share_creation(group_key_of(admitted), **topic)) return *topic;
  const std::string subscription =
      share_subscription_name(admitted.resource().path, admitted.resource().name, (*topic)->name);
  const auto creation = admit<Action::kSubscriptionCreate>(
      admitted.session(), {.topic = (*topic)->id, .name = subscription});
  if (!creation) return admin_error(creation.error());
  return *topic;
}

// Reports the errors of the request in `result`, and returns what remains to be done.
ShareAlteration prepare_alteration(
    const Admission& admitted,
    const wire::AlterShareGroupOffsetsRequest::AlterShareGroupOffsetsRequestTopic& wanted,
    AlteredShareTopic& result) {
  const auto topic = find_alterable_topic(admitted, wanted.topic_name);
  ShareAlteration alteration{.topic = topic.value_or(nullptr), .offsets = {}, .result = &result};
  result.topic_name = wanted.topic_name;
  if (topic) result.topic_id = topic_uuid(admitted.image(), (*topic)->id);
  for (const auto& partition : wanted.partitions) {
    auto& outcome = result.partitions.emplace_back();
    outcome.partition_index = partition.partition_index;
    if (!topic) {
      report_outcome(outcome, topic);
    } else if (!has_partition(**topic, partition.partition_index)) {
      outcome.error_code = wire::ErrorCode::kUnknownTopicOrPartition;
    } else if (partition.start_offset < 0) {
      outcome.error_code = wire::ErrorCode::kInvalidRequest;
      outcome.error_message = "the start offset must not be negative";
    } else {
      alteration.offsets.push_back({static_cast<std::uint32_t>(partition.partition_index),
                                    static_cast<Offset>(partition.start_offset)});
    }
  }
  return alteration;
}

// The request went to the group's coordinator, so NOT_LEADER_OR_FOLLOWER would mislead the client.
AdminResult<> share_admin_outcome(const Status& status) {
  if (status) return {};
  const wire::ErrorCode code = error_code_of(status.error());
  return admin_error(
      code == wire::ErrorCode::kNotLeaderOrFollower ? wire::ErrorCode::kRequestTimedOut : code,
      error_message_of(status.error()));
}

}  // namespace

void describe_share_group_offsets(ExchangePtr exchange,
                                  wire::DescribeShareGroupOffsetsRequest request) {
  const auto response = respond_when_released<DescribedOffsets>(exchange);
  response->groups.reserve(request.groups.size());  // the callbacks refer to its items
  std::set<std::string_view> seen;
  std::optional<TopicsByShareGroup> consumed;
  for (const auto& group : request.groups) {
    if (!seen.insert(group.group_id).second) continue;
    auto& result = response->groups.emplace_back();
    result.group_id = group.group_id;
    const auto admitted =
        admit_group<Action::kGroupDescribe>(*exchange, group.group_id, seen.size() == 1);
    if (!admitted) {
      set_group_error(result, admitted.error());
      continue;
    }
    const auto wanted = partitions_to_describe(*admitted, group, consumed);
    result.topics.reserve(wanted.size());
    for (const auto& [name, partitions] : wanted) {
      DescribedShareTopic& topic = result.topics.emplace_back();
      topic.topic_name = name;
      describe_share_topic(*admitted, response, topic, partitions);
    }
  }
}

void alter_share_group_offsets(ExchangePtr exchange, wire::AlterShareGroupOffsetsRequest request) {
  const auto response = respond_when_released<wire::AlterShareGroupOffsetsResponse>(exchange);
  const auto admitted = admit_group<Action::kGroupConsume>(*exchange, request.group_id);
  if (!admitted) return set_group_error(*response, admitted.error());
  response->responses.resize(request.topics.size());
  std::vector<ShareAlteration> alterations;
  alterations.reserve(request.topics.size());
  for (std::size_t i = 0; i < request.topics.size(); ++i)
    alterations.push_back(prepare_alteration(*admitted, request.topics[i], response->responses[i]));
  std::erase_if(alterations, [](const ShareAlteration& one) { return one.offsets.empty(); });

  CoreLoop& here = exchange->loop();
  auto alter = [&here, response, group = group_key_of(*admitted),
                alterations = std::move(alterations)] {
    for (const ShareAlteration& one : alterations) {
      alter_share_offsets(here, group, one.topic, one.offsets,
                          [response, result = one.result](const Status& altered) {
                            for (auto& partition : result->partitions) {
                              if (partition.error_code == wire::ErrorCode::kNone)
                                report_outcome(partition, share_admin_outcome(altered));
                            }
                          });
    }
  };
  check_share_group_empty(
      *admitted, true,
      [&here, response, alter = std::move(alter)](const Result<GroupError>& checked) mutable {
        if (!accept_empty_group(*response, checked)) return response->responses.clear();
        here.run_or_post(std::move(alter));
      });
}

void delete_share_group_offsets(ExchangePtr exchange,
                                wire::DeleteShareGroupOffsetsRequest request) {
  const auto response = respond_when_released<wire::DeleteShareGroupOffsetsResponse>(exchange);
  const auto admitted = admit_group<Action::kGroupDelete>(*exchange, request.group_id);
  if (!admitted) return set_group_error(*response, admitted.error());
  GroupKey group = group_key_of(*admitted);
  std::vector<std::pair<std::size_t, TopicPtr>> deletions;  // with the index of the result
  std::set<std::string_view> seen;
  for (const auto& wanted : request.topics) {
    if (!seen.insert(wanted.topic_name).second) continue;
    auto& result = response->responses.emplace_back();
    result.topic_name = wanted.topic_name;
    const auto topic = find_group_topic(*admitted, wanted.topic_name, nullptr, Right::kConsume);
    if (!topic) {
      result.error_code = topic.error();
      continue;
    }
    result.topic_id = topic_uuid(admitted->image(), (*topic)->id);
    deletions.emplace_back(response->responses.size() - 1, *topic);
  }
  check_share_group_empty(
      *admitted, false,
      [&here = exchange->loop(), response, group = std::move(group),
       deletions = std::move(deletions)](const Result<GroupError>& checked) {
        if (!accept_empty_group(*response, checked)) return response->responses.clear();
        for (const auto& [index, topic] : deletions) {
          delete_share_subscription(
              here, group, *topic,
              [response, &result = response->responses[index]](const Status& deleted) {
                report_outcome(result, share_admin_outcome(deleted));
                if (!deleted && deleted.error().code == ErrorCode::kUnknownSubscription)
                  result.error_code = wire::ErrorCode::kUnknownTopicOrPartition;
              });
        }
      });
}

}  // namespace andyx::server::kafka
