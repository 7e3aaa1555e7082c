#include "server/kafka/data/requested_topic.h"

#include "server/broker/session/session.h"

namespace andyx::server::kafka {
namespace {

Rejection read_only_topic() {
  return {wire::ErrorCode::kInvalidTopicException, "__consumer_offsets is read-only"};
}

}  // namespace

RequestedTopic::RequestedTopic(const Exchange& exchange, std::string_view name)
    : session_(*exchange.session()) {
  auto found = find_topic(session_.image(), exchange.name_space(), name);
  if (found) {
    topic_ = std::move(*found);
    return;
  }
  missing_path_ = topic_path(exchange.name_space(), name);
  missing_ = {error_code_of(found.error()), error_message_of(found.error())};
  if (name == kOffsetsTopicName) missing_ = read_only_topic();
}

RequestedTopic::RequestedTopic(const Exchange& exchange, const TopicUuid& id)
    : session_(*exchange.session()), by_id_(true), topic_(find_topic(session_.image(), id)) {
  if (!topic_) missing_ = {wire::ErrorCode::kUnknownTopicId, "there is no topic with this id"};
  if (!topic_ && is_offsets_topic(session_.image(), {}, {}, id)) missing_ = read_only_topic();
}

// Topic ids can be guessed, so a client without permission must not learn the name behind one.
Rejection RequestedTopic::rejection_of(const Error& error) const {
  // The connection quota is a temporary condition, but clients do not retry POLICY_VIOLATION.
  if (error.code == ErrorCode::kLimitReached)
    return {wire::ErrorCode::kNotLeaderOrFollower, error_message_of(error)};
  return {error_code_of(error), by_id_ && is_access_denied(error)
                                    ? "you do not have permission to use the topic with this id"
                                    : error_message_of(error)};
}

wire::ErrorCode RequestedTopic::check_partition(std::int32_t index,
                                                std::int32_t leader_epoch) const {
  if (index < 0 || static_cast<std::size_t>(index) >= topic_->partitions().size())
    return wire::ErrorCode::kUnknownTopicOrPartition;
  const MainEpoch requested = main_epoch_of(leader_epoch);
  const MainEpoch current = topic_->partitions()[static_cast<std::size_t>(index)].main_epoch;
  if (requested == 0 || requested == current) return wire::ErrorCode::kNone;
  return requested < current ? wire::ErrorCode::kFencedLeaderEpoch
                             : wire::ErrorCode::kUnknownLeaderEpoch;
}

wire::ErrorCode read_error_code_of(const Error& error) {
  if (error.code == ErrorCode::kOverloaded) return wire::ErrorCode::kNotLeaderOrFollower;
  if (error.code == ErrorCode::kTenantInactive) return wire::ErrorCode::kTopicAuthorizationFailed;
  const wire::ErrorCode code = error_code_of(error);
  return code == wire::ErrorCode::kRequestTimedOut ? wire::ErrorCode::kKafkaStorageError : code;
}

}  // namespace andyx::server::kafka
