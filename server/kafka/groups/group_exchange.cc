#include "server/kafka/groups/group_exchange.h"

#include "server/broker/session/session.h"
#include "server/kafka/errors.h"
#include "server/kafka/names.h"

namespace andyx::server::kafka {

wire::ErrorCode group_error_code(GroupError error) {
  switch (error) {
    case GroupError::kNone:
      return wire::ErrorCode::kNone;
    case GroupError::kInvalidGroupId:
      return wire::ErrorCode::kInvalidGroupId;
    case GroupError::kUnknownGroup:
      return wire::ErrorCode::kGroupIdNotFound;
    case GroupError::kNotEmpty:
      return wire::ErrorCode::kNonEmptyGroup;
    case GroupError::kUnknownMember:
      return wire::ErrorCode::kUnknownMemberId;
    case GroupError::kMemberIdRequired:
      return wire::ErrorCode::kMemberIdRequired;
    case GroupError::kFencedInstance:
      return wire::ErrorCode::kFencedInstanceId;
    case GroupError::kIllegalGeneration:
      return wire::ErrorCode::kIllegalGeneration;
    case GroupError::kRebalanceInProgress:
      return wire::ErrorCode::kRebalanceInProgress;
    case GroupError::kInconsistentProtocol:
      return wire::ErrorCode::kInconsistentGroupProtocol;
    case GroupError::kInvalidSessionTimeout:
      return wire::ErrorCode::kInvalidSessionTimeout;
    case GroupError::kGroupTooLarge:
      return wire::ErrorCode::kGroupMaxSizeReached;
    case GroupError::kMetadataTooLarge:
      return wire::ErrorCode::kOffsetMetadataTooLarge;
    case GroupError::kTooManyOffsets:
      return wire::ErrorCode::kInvalidCommitOffsetSize;
    case GroupError::kSubscribedToTopic:
      return wire::ErrorCode::kGroupSubscribedToTopic;
    case GroupError::kInvalidRequest:
    case GroupError::kAhead:  // Kafka requests do not cause it
      return wire::ErrorCode::kInvalidRequest;
    case GroupError::kFencedEpoch:
      return wire::ErrorCode::kFencedMemberEpoch;
    case GroupError::kStaleEpoch:
      return wire::ErrorCode::kStaleMemberEpoch;
    case GroupError::kUnreleasedInstance:
      return wire::ErrorCode::kUnreleasedInstanceId;
    case GroupError::kUnsupportedAssignor:
      return wire::ErrorCode::kUnsupportedAssignor;
    case GroupError::kTopicDeleted:
      return wire::ErrorCode::kUnknownTopicOrPartition;
    case GroupError::kUpgradeMustWait:
    case GroupError::kTransactionEnded:  // the retry asks the transaction's coordinator again
      return wire::ErrorCode::kCoordinatorLoadInProgress;
  }
  return wire::ErrorCode::kUnknownServerError;
}

// Clients retry after the last three codes. Most other codes would be fatal to them.
wire::ErrorCode group_error_code(const Error& error) {
  if (is_access_denied(error)) return wire::ErrorCode::kGroupAuthorizationFailed;
  switch (error.code) {
    case ErrorCode::kNotMain:
    case ErrorCode::kTimedOut:
    case ErrorCode::kShuttingDown:
      return wire::ErrorCode::kNotCoordinator;
    case ErrorCode::kOverloaded:
      return wire::ErrorCode::kCoordinatorLoadInProgress;
    default:
      return wire::ErrorCode::kCoordinatorNotAvailable;
  }
}

std::int32_t authorized_group_operations(const Admission& admitted) {
  Session& session = admitted.session();
  const Place place = Place::of_group(admitted.resource().path, admitted.resource().name);
  std::int32_t bits = 0;
  for (const Action action : {Action::kGroupConsume, Action::kGroupDescribe, Action::kGroupDelete,
                              Action::kGroupConfigShow, Action::kGroupConfigSet}) {
    const Permission permission = permission_for(action);
    if (session.access().permits(session, permission, place))
      bits |= 1 << static_cast<int>(permission.operation);
  }
  return bits;
}

std::expected<std::shared_ptr<const Topic>, wire::ErrorCode> find_group_topic(
    const Admission& admitted, std::string_view name, const wire::Uuid* id, Right right) {
  const Image& image = admitted.image();
  const std::string_view name_space = admitted.resource().path;
  auto topic = id != nullptr ? find_topic(image, *id)
                             : find_topic(image, name_space, name).value_or(nullptr);
  if (topic) {
    if (check_group_topic(admitted, topic, right)) return topic;
    return std::unexpected(wire::ErrorCode::kTopicAuthorizationFailed);
  }
  if (id != nullptr) return std::unexpected(wire::ErrorCode::kUnknownTopicId);
  Session& session = admitted.session();
  const bool permitted = session.access().permits(
      session, right, Place::of_topic(image, topic_path(name_space, name)));
  return std::unexpected(permitted ? wire::ErrorCode::kUnknownTopicOrPartition
                                   : wire::ErrorCode::kTopicAuthorizationFailed);
}

}  // namespace andyx::server::kafka
