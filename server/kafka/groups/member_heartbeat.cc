// ConsumerGroupHeartbeat and ShareGroupHeartbeat.
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "protocol/net/loop.h"
#include "server/base/log.h"
#include "server/broker/group/image_catalog.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/session/session.h"
#include "server/core/metadata/setting_keys.h"
#include "server/core/metadata/uuid.h"
#include "server/kafka/errors.h"
#include "server/kafka/groups/group_exchange.h"
#include "server/kafka/groups/handlers.h"
#include "server/kafka/groups/topic_pattern.h"
#include "server/kafka/names.h"

namespace andyx::server::kafka {
namespace {

constexpr std::int16_t kFirstHeartbeatWithOwnMemberId = 1;

// Returns a number that changes whenever a pattern may match other topics for some user.
std::uint64_t access_version_of(const Image& image) {
  return ContentHash()
      .number(image.next_topic_id)
      .number(image.topics.size())
      .number(image.acls.content_hash())
      .number(image.identities.content_hash())
      .number(image.scopes.content_hash())
      .finish();
}

std::string principal_key_of(const Session& session) {
  std::string key = session.identity() ? session.identity()->spec.name : "";
  for (const std::string& role : session.speaker().roles) key.append("\n").append(role);
  return key;
}

// Logs why a member got GROUP_ID_NOT_FOUND, because librdkafka does not show the message. Any
// thread.
void log_refused_member(std::string_view group, std::string_view reason) {
  constexpr std::uint64_t kMinuteNs = 60'000'000'000;
  constexpr int kMaxLinesPerMinute = 10;
  static std::mutex mutex;
  static std::uint64_t counted_minute = 0;
  static int lines = 0;
  const std::lock_guard lock(mutex);
  const std::uint64_t minute = net::boottime_ns() / kMinuteNs;
  if (std::exchange(counted_minute, minute) != minute) lines = 0;
  if (lines == kMaxLinesPerMinute) return;
  ++lines;
  log::warn("a consumer cannot join its group", {{"group", group}, {"reason", reason}});
}

// Takes one heartbeat to the coordinator, and its result to the client. If the coordinator needs
// the matches of a pattern, it makes a second trip. Thread: the connection's loop, except for
// receive() and the responses.
template <typename Response>
class HeartbeatCall : public std::enable_shared_from_this<HeartbeatCall<Response>> {
 public:
  HeartbeatCall(ExchangePtr exchange, std::string_view group, MemberHeartbeat request)
      : exchange_(std::move(exchange)),
        image_(exchange_->loop().image_pointer()),
        group_(group),
        request_(std::move(request)) {}

  void send() {
    auto admitted = admit_group<Action::kGroupConsume>(*exchange_, group_, !request_.matches);
    if (!admitted) return receive(std::unexpected(admitted.error()));
    if (const std::string* topic = find_forbidden_topic(*admitted)) {
      return reject(
          wire::ErrorCode::kTopicAuthorizationFailed,
          "You do not have permission to describe the topic " + server::quoted(*topic) + '.');
    }
    request_.principal = principal_key_of(admitted->session());
    request_.access_version = access_version_of(*image_);
    send_member_heartbeat(std::move(*admitted), request_,
                          [self = this->shared_from_this()](Result<HeartbeatResult> result) {
                            self->receive(std::move(result));
                          });
  }

 private:
  const std::string* find_forbidden_topic(const Admission& admitted) const {
    if (!request_.topics || !admitted.session().access().checks()) return nullptr;
    for (const std::string& name : *request_.topics) {
      const auto topic = find_group_topic(admitted, name, nullptr, Right::kDescribe);
      if (!topic && topic.error() == wire::ErrorCode::kTopicAuthorizationFailed) return &name;
    }
    return nullptr;
  }

  void receive(Result<HeartbeatResult> result) {
    if (!result) return reject(group_error_code(result.error()), error_message_of(result.error()));
    if (result->error == GroupError::kUnknownGroup) log_refused_member(group_, result->message);
    if (result->error != GroupError::kNone)
      return reject(group_error_code(result->error), std::move(result->message));
    if (result->pattern_to_match.empty()) return respond(*result);
    exchange_->loop().run_or_post(
        [self = this->shared_from_this(), pattern = std::move(result->pattern_to_match)]() mutable {
          self->match(std::move(pattern));
        });
  }

  void match(std::string pattern) {
    request_.matches = PatternMatches{.pattern = std::move(pattern)};
    exchange_->loop().off_loop([self = this->shared_from_this()]() mutable {
      auto topics = match_topics(*self->image_, self->exchange_->name_space(),
                                 self->request_.matches->pattern);
      CoreLoop& loop = self->exchange_->loop();
      loop.run_or_post(
          [call = std::move(self), topics = std::move(topics)] { call->send_matches(topics); });
    });
  }

  void send_matches(const Result<std::vector<std::shared_ptr<const Topic>>>& topics) {
    const Session* const session = exchange_->session();
    if (session == nullptr) return;
    if (!topics) return reject(wire::ErrorCode::kInvalidRegularExpression, topics.error().message);
    for (const auto& topic : *topics) {
      if (session->access().shows(*session, *topic)) request_.matches->topics.push_back(topic->id);
    }
    make_set(request_.matches->topics);
    send();
  }

  void respond(const HeartbeatResult& result) {
    Response response;
    response.member_id = request_.member.member_id;
    response.member_epoch = result.epoch;
    response.heartbeat_interval_ms = result.interval_ms;
    if (result.assignment) {
      using Assignment = typename decltype(response.assignment)::value_type;
      auto& topics = response.assignment.emplace(Assignment{}).topic_partitions;
      for_each_topic(*result.assignment, [&](TopicId id, std::vector<std::int32_t> indexes) {
        topics.push_back({topic_uuid(*image_, id), std::move(indexes)});
      });
    }
    exchange_->respond(response);
  }

  void reject(wire::ErrorCode code, std::string message) {
    Response response;
    response.error_code = code;
    response.error_message = std::move(message);
    exchange_->respond(response);
  }

  const ExchangePtr exchange_;
  const std::shared_ptr<const Image> image_;
  const std::string_view group_;  // in the request's frame
  MemberHeartbeat request_;
};

std::optional<std::string> copy_of(std::optional<std::string_view> text) {
  if (!text) return std::nullopt;
  return std::string(*text);
}

// Reads the fields that both requests have.
template <typename Request>
MemberHeartbeat heartbeat_of(GroupType type, const Exchange& exchange, const Request& request) {
  MemberHeartbeat heartbeat{.type = type,
                            .member = {std::string(request.member_id)},
                            .epoch = request.member_epoch,
                            .client_id = std::string(exchange.client_id()),
                            .client_host = exchange.client_host(),
                            .rack_id = copy_of(request.rack_id)};
  if (const auto& names = request.subscribed_topic_names)
    heartbeat.topics.emplace(names->begin(), names->end());
  return heartbeat;
}

// Omits deleted topics, because no other member can be waiting for their partitions.
PartitionSet owned_partitions_of(const Image& image,
                                 const wire::ConsumerGroupHeartbeatRequest& request) {
  PartitionSet owned;
  for (const auto& listed : *request.topic_partitions) {
    const auto topic = find_topic(image, listed.topic_id);
    if (!topic) continue;
    for (const std::int32_t index : listed.partitions)
      owned.push_back(partition_key({topic->id, static_cast<std::uint32_t>(index)}));
  }
  make_set(owned);
  return owned;
}

}  // namespace

void consumer_group_heartbeat(ExchangePtr exchange, wire::ConsumerGroupHeartbeatRequest request) {
  MemberHeartbeat heartbeat = heartbeat_of(GroupType::kConsumer, *exchange, request);
  if (exchange->version() < kFirstHeartbeatWithOwnMemberId && request.member_id.empty() &&
      request.member_epoch == 0)
    heartbeat.member.member_id = Uuid::random().text();
  heartbeat.member.instance_id = request.instance_id.value_or("");
  heartbeat.rebalance_timeout_ms = request.rebalance_timeout_ms;
  heartbeat.pattern = copy_of(request.subscribed_topic_regex);
  heartbeat.assignor = copy_of(request.server_assignor);
  if (request.topic_partitions)
    heartbeat.owned = owned_partitions_of(exchange->loop().image(), request);
  std::make_shared<HeartbeatCall<wire::ConsumerGroupHeartbeatResponse>>(
      std::move(exchange), request.group_id, std::move(heartbeat))
      ->send();
}

void share_group_heartbeat(ExchangePtr exchange, wire::ShareGroupHeartbeatRequest request) {
  MemberHeartbeat heartbeat = heartbeat_of(GroupType::kShare, *exchange, request);
  std::make_shared<HeartbeatCall<wire::ShareGroupHeartbeatResponse>>(
      std::move(exchange), request.group_id, std::move(heartbeat))
      ->send();
}

}  // namespace andyx::server::kafka
