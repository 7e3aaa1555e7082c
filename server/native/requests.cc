#include "server/native/requests.h"

#include <array>
#include <string>
#include <type_traits>
#include <utility>

#include "protocol/batch/batch_reader.h"
#include "server/api/problems.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/session/session.h"
#include "server/native/handlers.h"

namespace andyx::server {

// Returns what the request names, from whichever of these fields its body has.
template <typename Body>
Resource resource_of(const protocol::Frame& root) {
  [[maybe_unused]] const Body& body = *static_cast<const Body*>(root.body());
  Resource resource;
  if constexpr (requires { body.name_space(); }) {
    resource.path = field_text(body.name_space());
    if constexpr (requires { body.id(); }) resource.name = field_text(body.id());
  } else if constexpr (requires { body.topic_id(); }) {
    resource.topic = body.topic_id();
  } else if constexpr (requires { field_text(body.topic()); }) {
    resource.path = field_text(body.topic());
    if constexpr (requires { field_text(body.name()); }) resource.name = field_text(body.name());
  } else if constexpr (requires { field_text(body.name()); }) {
    resource.path = field_text(body.name());
  } else if constexpr (requires { field_text(body.path()); }) {
    resource.path = field_text(body.path());
  } else if constexpr (requires { field_text(body.tenant()); }) {
    resource.path = field_text(body.tenant());
  }
  if constexpr (std::is_same_v<Body, protocol::Subscribe>) {
    resource.name = field_text(body.subscription());
  } else if constexpr (std::is_same_v<Body, protocol::StreamOpen>) {
    resource.id = body.subscription_id();
  } else if constexpr (std::is_same_v<Body, protocol::SettingsSet> ||
                       std::is_same_v<Body, protocol::KafkaGroupAlter>) {
    resource.settings = settings_of(body.settings());
  } else if constexpr (std::is_same_v<Body, protocol::ProblemMute>) {
    resource.settings = mute_request_of(body).audited();
    resource.path = MuteRequest::tenant_of(field_text(body.problem()));
  } else if constexpr (std::is_same_v<Body, protocol::Produce>) {
    // The handler rejects a batch without a valid header.
    if (const auto header = batch::read_header({body.batch()->data(), body.batch()->size()}))
      resource.id = header->producer_id;
  }
  return resource;
}

// Admits the request and calls its handler, which is defined in the file for its subject. A handler
// reads the body, calls an operation, and writes the outcome to its Reply exactly once.
template <typename Body, Action action>
void admit_and_handle(Session& session, const protocol::Frame& root, SharedBytes frame,
                      Reply reply) {
  Resource resource = resource_of<Body>(root);
  resource.bytes = frame.size();
  auto admitted = admit<action>(session, std::move(resource));
  if (!admitted) return reply.error(admitted.error());
  const Body& body = *static_cast<const Body*>(root.body());
  if constexpr (action == Action::kProduce || action == Action::kMirrorAppend) {
    void handle(Admitted<action>, const Body&, SharedBytes frame, Reply);
    handle(std::move(*admitted), body, std::move(frame), std::move(reply));
  } else {
    void handle(Admitted<action>, const Body&, Reply);
    handle(std::move(*admitted), body, std::move(reply));
  }
}

namespace {

template <typename Body, Action action>
constexpr RequestKind request(decltype(RequestKind::route) route = route_to_any) {
  return {protocol::BodyTraits<Body>::enum_value,
          rule_of(action).name,
          action,
          route,
          resource_of<Body>,
          admit_and_handle<Body, action>};
}

template <typename Body, Action action>
constexpr RequestKind named_request(std::string_view name) {
  RequestKind kind = request<Body, action>();
  kind.name = name;
  return kind;
}

template <typename Body>
constexpr RequestKind node_request(std::string_view name) {
  return named_request<Body, Action::kNodeRequest>(name);
}

using protocol::Body;
constexpr std::array kRequests{
    request<protocol::Ping, Action::kPing>(route_to_all),
    request<protocol::Authenticate, Action::kAuthenticate>(),
    request<protocol::MetadataRequest, Action::kFindTopics>(),

    request<protocol::ProducerOpen, Action::kProducerOpen>(route_producer_open),
    request<protocol::Produce, Action::kProduce>(route_to_main<protocol::Produce>),
    request<protocol::MirrorAppend, Action::kMirrorAppend>(route_to_main<protocol::MirrorAppend>),
    // Only the node that gave the place knows the producer; the others answer Done as well.
    request<protocol::ProducerClose, Action::kProducerClose>(route_to_all),
    request<protocol::ProducerCreate, Action::kProducerCreate>(),
    request<protocol::ProducerDelete, Action::kProducerDelete>(),
    request<protocol::ProducerList, Action::kProducerList>(),

    request<protocol::Read, Action::kRead>(route_to_main<protocol::Read>),
    request<protocol::KeyRead, Action::kKeyRead>(route_to_main<protocol::KeyRead>),
    request<protocol::LookupOffset, Action::kOffsetLookup>(route_to_main<protocol::LookupOffset>),

    request<protocol::Subscribe, Action::kSubscribe>(route_subscribe),
    request<protocol::Unsubscribe, Action::kUnsubscribe>(route_unsubscribe),
    request<protocol::StreamOpen, Action::kStreamOpen>(route_stream_open),
    request<protocol::StreamClose, Action::kStreamClose>(route_of_stream<protocol::StreamClose>),
    request<protocol::Credit, Action::kCredit>(route_of_stream<protocol::Credit>),
    request<protocol::Answer, Action::kAnswer>(route_of_stream<protocol::Answer>),

    request<protocol::TopicCreate, Action::kTopicCreate>(),
    request<protocol::TopicAlter, Action::kTopicAlter>(),
    request<protocol::TopicPurge, Action::kTopicPurge>(),
    request<protocol::TopicCancel, Action::kTopicCancel>(),
    request<protocol::TopicCompact, Action::kTopicCompact>(),
    request<protocol::CompactionStatus, Action::kCompactionStatus>(),
    request<protocol::TopicDelete, Action::kTopicDelete>(),
    request<protocol::TopicList, Action::kTopicList>(),
    request<protocol::TopicDescribe, Action::kTopicDescribe>(),

    request<protocol::SubscriptionCreate, Action::kSubscriptionCreate>(),
    request<protocol::SubscriptionDelete, Action::kSubscriptionDelete>(),
    request<protocol::SubscriptionReset, Action::kSubscriptionReset>(),
    request<protocol::SubscriptionList, Action::kSubscriptionList>(),
    request<protocol::SubscriptionDescribe, Action::kSubscriptionDescribe>(),
    request<protocol::SubscriptionAlter, Action::kSubscriptionAlter>(),
    request<protocol::DeadLetterResolve, Action::kDeadLetterResolve>(),

    request<protocol::TransactionList, Action::kTransactionList>(),
    request<protocol::TransactionAbort, Action::kTransactionAbort>(),
    named_request<protocol::KafkaGroupList, Action::kGroupList>("group describe"),
    named_request<protocol::KafkaGroupReset, Action::kGroupConsume>("group reset"),
    request<protocol::KafkaGroupDelete, Action::kGroupDelete>(),
    request<protocol::KafkaGroupAlter, Action::kGroupConfigSet>(),
    request<protocol::AclCreate, Action::kAclCreate>(),
    request<protocol::AclDelete, Action::kAclDelete>(),
    request<protocol::AclList, Action::kAclList>(),

    request<protocol::ScopeCreate, Action::kLevelCreate>(),
    request<protocol::ScopeDelete, Action::kLevelDelete>(),
    request<protocol::ScopeList, Action::kLevelList>(),
    request<protocol::ScopeDescribe, Action::kLevelDescribe>(),
    request<protocol::TenantActivate, Action::kTenantActivate>(),
    request<protocol::SettingsShow, Action::kSettingsShow>(),
    request<protocol::SettingsSet, Action::kSettingsSet>(),
    request<protocol::RetentionShow, Action::kRetentionShow>(),
    request<protocol::RetentionSet, Action::kRetentionSet>(),
    request<protocol::RetentionDelete, Action::kRetentionDelete>(),

    request<protocol::IdentityCreate, Action::kUserCreate>(),
    request<protocol::IdentityAlter, Action::kUserAlter>(),
    request<protocol::IdentityDelete, Action::kUserDelete>(),
    request<protocol::IdentityList, Action::kUserList>(),

    request<protocol::NodeStatus, Action::kNodeStatus>(),
    request<protocol::ClusterStatus, Action::kClusterStatus>(),
    request<protocol::SafeToStop, Action::kSafeToStop>(),
    request<protocol::NodeRemove, Action::kClusterRemove>(),
    request<protocol::NodeDrain, Action::kClusterDrain>(),
    request<protocol::NodeDemote, Action::kClusterDemote>(),
    request<protocol::NodeReplace, Action::kClusterReplace>(),
    request<protocol::UpgradeFinish, Action::kUpgradeFinish>(),
    request<protocol::BalancePause, Action::kClusterBalance>(),
    request<protocol::PartitionMove, Action::kPartitionMove>(),
    request<protocol::PartitionElect, Action::kPartitionElect>(),
    request<protocol::MetadataBackup, Action::kMetadataBackup>(),
    request<protocol::ClusterErase, Action::kClusterErase>(),
    request<protocol::ErasureStatus, Action::kErasureStatus>(),
    request<protocol::DiskCommand, Action::kDiskCommand>(),
    named_request<protocol::ProblemList, Action::kOverview>("problem list"),
    request<protocol::ProblemMute, Action::kProblemMute>(),
    request<protocol::BackupCreate, Action::kBackupCreate>(),
    request<protocol::BackupList, Action::kBackupList>(),
    request<protocol::BackupStatus, Action::kBackupStatus>(),
    request<protocol::BackupRestoreTopic, Action::kBackupRestoreTopic>(),
    RequestKind{Body::RegistryRequest, "schema registry", Action::kSchemaRead, route_to_any,
                resource_of<protocol::RegistryRequest>, handle_registry_request},

    node_request<protocol::NodeJoin>("node join"),
    node_request<protocol::NodeProbe>("node probe"),
    node_request<protocol::NodeHeartbeat>("node heartbeat"),
    node_request<protocol::NodeAwait>("node await"),
    node_request<protocol::LaggingList>("lagging list"),
    node_request<protocol::ActivityRequest>("activity"),
    node_request<protocol::GroupList>("group list"),
    node_request<protocol::GroupEditRequest>("group edit"),
    node_request<protocol::CoordinatorRequest>("coordinator request"),
    node_request<protocol::CoordinatorList>("coordinator list"),
    node_request<protocol::TransactionMarkers>("transaction markers"),
    node_request<protocol::ControllerPropose>("controller propose"),
    node_request<protocol::MetadataPull>("metadata pull"),
    node_request<protocol::MetadataSnapshotPull>("metadata snapshot"),
    node_request<protocol::ReplicaFetch>("replica fetch"),
    node_request<protocol::ReplicaRead>("replica read"),
    node_request<protocol::ReplicaCompaction>("replica compaction"),
    node_request<protocol::ReplicaStarts>("replica starts"),
    node_request<protocol::NodeErase>("node erase"),
    node_request<protocol::NodeCall>("node call"),
    node_request<protocol::BackupCall>("backup call"),
    node_request<protocol::SubscriptionRevoke>("subscription revoke"),
    node_request<protocol::SubscriptionReady>("subscription ready"),
};

// By the number of the body.
constexpr auto kByBody = [] {
  std::array<const RequestKind*, static_cast<std::size_t>(Body::MAX) + 1> table{};
  for (const RequestKind& kind : kRequests) table[static_cast<std::size_t>(kind.body)] = &kind;
  return table;
}();

}  // namespace

std::span<const RequestKind> all_requests() { return kRequests; }

const RequestKind* find_request(Body body) {
  const auto number = static_cast<std::size_t>(body);
  return number < kByBody.size() ? kByBody[number] : nullptr;
}

RelayRoute relay_route(const Image& image, const protocol::Frame& root) {
  if (root.body_type() == Body::Hello) return {.kind = RelayRoute::Kind::kRefused};
  const RequestKind* kind = find_request(root.body_type());
  return kind == nullptr ? RelayRoute{.kind = RelayRoute::Kind::kAny} : kind->route(image, root);
}

bool has_to_wait(Session& session, const protocol::Frame& root) {
  if (!session.usage().counts()) return false;
  const RequestKind* kind = find_request(root.body_type());
  return kind != nullptr && is_throttled(session, kind->action, kind->resource(root));
}

void handle_request(Session& session, const protocol::Frame& root, SharedBytes frame, Reply reply) {
  const RequestKind* kind = find_request(root.body_type());
  if (kind == nullptr) {
    return reply.end_connection({.code = ErrorCode::kUnknownBody,
                                 .message = std::string("clients must not send frames of type ") +
                                            protocol::EnumNameBody(root.body_type()),
                                 .specific_remedy = "Send only request frames."});
  }
  ++session.loop().counters().requests[static_cast<std::uint8_t>(kind->body)];
  kind->handle(session, root, std::move(frame), std::move(reply));
}

}  // namespace andyx::server
