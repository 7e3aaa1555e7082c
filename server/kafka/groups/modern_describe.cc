// ConsumerGroupDescribe and ShareGroupDescribe.
#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "server/broker/loop/core_loop.h"
#include "server/broker/session/session.h"
#include "server/kafka/errors.h"
#include "server/kafka/groups/group_exchange.h"
#include "server/kafka/groups/handlers.h"
#include "server/kafka/names.h"

namespace andyx::server::kafka {
namespace {

// Members share their subscriptions in the coordinator, but each has its own copy in the response.
// After this many bytes of them, the remaining members are shown without topics.
constexpr std::size_t kDescribedTopicBytes = 32 * limits::kMiB;

template <typename Response>
class ModernDescription : public PartedResponse<Response> {
 public:
  static constexpr GroupType kType = std::is_same_v<Response, wire::ShareGroupDescribeResponse>
                                         ? GroupType::kShare
                                         : GroupType::kConsumer;
  using Group = typename Response::DescribedGroup;
  using PartedResponse<Response>::PartedResponse;

  // Only on the connection's loop.
  void show(Group& result, const Result<std::optional<DescribedModernGroup>>& found) {
    session_ = this->exchange->session();
    if (session_ == nullptr) return;
    if (!found) {
      result.error_code = group_error_code(found.error());
      result.error_message = error_message_of(found.error());
    } else if (!*found) {
      result.error_code = wire::ErrorCode::kGroupIdNotFound;
      result.error_message = fmt::format("There is no such {} group.", group_type_name(kType));
    } else {
      show_group(result, **found);
    }
    this->finish();
  }

 private:
  void show_group(Group& result, const DescribedModernGroup& described) {
    const StoredModernGroup& group = described.group;
    result.group_state = group_state_name(described.state);
    result.group_epoch = group.epoch;
    result.assignment_epoch = group.assignment_epoch;
    result.assignor_name = group.assignor;
    has_forbidden_topic_ = false;
    for (const StoredConsumer& member : group.members)
      show_member(result.members.emplace_back(), member, described);
    if (!has_forbidden_topic_) return;
    result.members.clear();
    result.error_code = wire::ErrorCode::kTopicAuthorizationFailed;
    result.error_message = "The group consumes a topic that you may not describe.";
  }

  void show_member(typename Response::Member& result, const StoredConsumer& stored,
                   const DescribedModernGroup& described) {
    result.member_id = stored.member.member_id;
    if (!stored.rack_id.empty()) result.rack_id = stored.rack_id;
    result.member_epoch = stored.epoch;
    result.client_id = stored.member.client_id;
    result.client_host = '/' + stored.member.client_host;
    if constexpr (kType == GroupType::kConsumer) {
      if (!stored.member.instance_id.empty()) result.instance_id = stored.member.instance_id;
      result.member_type = stored.member.protocols.empty() ? 1 : 0;
    }
    if (bytes_ >= kDescribedTopicBytes) return;

    const GroupSubscription& subscription = *std::ranges::lower_bound(
        described.group.subscriptions, stored.subscription, {}, &GroupSubscription::id);
    bytes_ += stored_bytes(subscription);
    for (const StoredName& name : subscription.names)
      result.subscribed_topic_names.push_back(name.text);
    if constexpr (kType == GroupType::kConsumer) {
      if (!subscription.pattern.empty()) result.subscribed_topic_regex = subscription.pattern;
      show_partitions(result.assignment, assigned_to(stored));
      show_partitions(result.target_assignment, stored.target);
    } else {
      show_partitions(result.assignment, all_partitions(described.topics.at(stored.subscription)));
    }
  }

  void show_partitions(typename Response::Assignment& result, const PartitionSet& partitions) {
    const Image& image = session_->image();
    for_each_topic(partitions, [&](TopicId id, std::vector<std::int32_t> indexes) {
      const auto topic = image.find_topic(id);
      if (!topic) return;
      if (!session_->access().shows(*session_, *topic)) has_forbidden_topic_ = true;
      bytes_ += 96 + topic->name.topic.size() + 4 * indexes.size();
      result.topic_partitions.push_back({topic_uuid(image, id),
                                         kafka_name(topic->name, this->exchange->name_space()),
                                         std::move(indexes)});
    });
  }

  const Session* session_ = nullptr;  // during show()
  std::size_t bytes_ = 0;
  bool has_forbidden_topic_ = false;
};

template <typename Response, typename Request>
void describe_modern_groups(ExchangePtr exchange, const Request& request) {
  using Description = ModernDescription<Response>;
  CoreLoop& here = exchange->loop();
  const auto parts = std::make_shared<Description>(std::move(exchange));
  parts->response.groups.reserve(request.group_ids.size());  // the callbacks refer to its items
  std::set<std::string_view> seen;
  for (const std::string_view id : request.group_ids) {
    if (!seen.insert(id).second) continue;
    auto& result = parts->response.groups.emplace_back();
    result.group_id = id;
    parts->add_part();
    auto admitted = admit_group<Action::kGroupDescribe>(*parts->exchange, id, seen.size() == 1);
    if (!admitted) {
      parts->show(result, std::unexpected(admitted.error()));
      continue;
    }
    if (request.include_authorized_operations)
      result.authorized_operations = authorized_group_operations(*admitted);
    describe_modern_group(
        std::move(*admitted), Description::kType,
        [&here, parts, &result](Result<std::optional<DescribedModernGroup>> found) {
          here.run_or_post(
              [parts, &result, found = std::move(found)] { parts->show(result, found); });
        });
  }
  parts->finish();
}

}  // namespace

void consumer_group_describe(ExchangePtr exchange, wire::ConsumerGroupDescribeRequest request) {
  describe_modern_groups<wire::ConsumerGroupDescribeResponse>(std::move(exchange), request);
}

void share_group_describe(ExchangePtr exchange, wire::ShareGroupDescribeRequest request) {
  describe_modern_groups<wire::ShareGroupDescribeResponse>(std::move(exchange), request);
}

}  // namespace andyx::server::kafka
