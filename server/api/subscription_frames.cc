// Defines the calls of released_calls.h that concern subscriptions, dead letters and Kafka groups.
#include "server/api/released_calls.h"
#include "server/broker/calls/broker_calls.h"
#include "server/broker/calls/over_mains.h"

namespace andyx::server {
namespace {

ConsumersView read_consumers(const protocol::SubscriptionInfo& info, bool shared) {
  ConsumersView view;
  if (info.consumers() == nullptr) return view;
  for (const auto* one : *info.consumers()) {
    auto& consumer = view.consumers.emplace_back();
    consumer.name = flatbuffers::GetString(one->name());
    consumer.address = flatbuffers::GetString(one->address());
    consumer.priority = one->priority();
    consumer.attached_us = one->attached_us();
    if (!shared && one->active() != nullptr)
      consumer.active.assign(one->active()->begin(), one->active()->end());
  }
  return view;
}

void read_progress(const protocol::SubscriptionPartitionInfo& info, SubscriptionOnPartition& view) {
  view.start = info.start_offset();
  view.stats.committed = info.committed_offset();
  view.stats.floor = info.floor();
  view.stats.answered_above_floor = info.answered_above_floor();
  view.stats.in_flight = info.in_flight();
  view.stats.waiting_redelivery = info.waiting_redelivery();
  view.stats.skipped = info.skipped();
  view.stats.lost = info.lost();
  view.stats.filtered = info.filtered();
  view.stats.ttl_expired = info.ttl_expired();
  view.stats.cancelled = info.cancelled();
  view.stats.expired = info.expired();
  view.stats.lag = info.lag_messages();
  view.stats.credit_messages = info.credit_messages();
  view.stats.credit_bytes = info.credit_bytes();
  view.stats.delayed = info.delayed();
  view.stats.dead_lettered = info.dead_lettered();
  view.blocked = info.blocked() ? info.blocked()->str() : std::string();
  view.lag_bytes = info.lag_bytes();
  view.lag_ms = info.lag_ms();
  view.paused_at = {.acks = info.paused_at_unconfirmed_acks(),
                    .is_own = info.paused_by_own_limit()};
  view.known = view.blocked != SubscriptionOnPartition{}.blocked;
}

bool has_coordinator(const DescribeRequest<SubscriptionDescription>& request) {
  return std::ranges::binary_search(request.partitions, request.into->record->coordinator);
}

Status read_subscription(const protocol::Frame& frame,
                         const DescribeRequest<SubscriptionDescription>& request) {
  const auto* subscriptions = frame.body_as_SubscriptionReply()->subscriptions();
  if (subscriptions == nullptr || subscriptions->size() != 1) return malformed_response();
  const protocol::SubscriptionInfo& info = *subscriptions->Get(0);
  SubscriptionDescription& to = *request.into;
  if (to.has_native_consumers() && has_coordinator(request))
    to.consumers = read_consumers(info, to.shared());
  if (info.partitions() == nullptr) return {};
  for (const auto* one : *info.partitions()) {
    if (one->partition() < to.partitions.size())
      read_progress(*one, to.partitions[one->partition()]);
  }
  return {};
}

}  // namespace

constexpr CallType<DescribeRequest<SubscriptionDescription>, void> kSubscriptionDescribeCall{
    {.response = protocol::Body::SubscriptionReply},
    describe_progress_here,
    [](flatbuffers::FlatBufferBuilder& builder,
       const DescribeRequest<SubscriptionDescription>& request) {
      return node_body(
          protocol::Body::SubscriptionDescribe,
          protocol::CreateSubscriptionDescribeDirect(
              builder, request.into->topic->name.path().c_str(), request.into->record->name.c_str(),
              &request.partitions, has_coordinator(request), request.version));
    },
    read_subscription};

// It is not repeatable, because a late copy would undo what followed the confirmation.
constexpr CallType<AtPosition, void> kResetCall{
    {.timeout_ms = kMainCallMs, .is_repeatable = false},
    at_position_here,
    [](flatbuffers::FlatBufferBuilder& builder, const AtPosition& what) {
      return node_body(protocol::Body::SubscriptionReset,
                       protocol::CreateSubscriptionResetDirect(
                           builder, what.topic->name.path().c_str(), what.subscription.c_str(),
                           &what.position, -1, &what.partitions, what.version));
    }};

constexpr CallType<ResolveRequest, DeadLettersResolved> kResolveCall{
    forwarding_rules(protocol::Body::DeadLetterReply, false), resolve_here,
    [](flatbuffers::FlatBufferBuilder& builder, const ResolveRequest& request) {
      const DeadLetterRequest& letters = request.letters;
      return node_body(
          protocol::Body::DeadLetterResolve,
          protocol::CreateDeadLetterResolveDirect(
              builder, request.source->name.path().c_str(), letters.partition,
              letters.offsets.first, letters.offsets.last, letters.action,
              letters.subscription.c_str(), letters.only_failed_subscription, letters.limit, true));
    },
    [](const protocol::Frame& frame, const ResolveRequest&) -> Result<DeadLettersResolved> {
      const auto& reply = *frame.body_as_DeadLetterReply();
      DeadLettersResolved resolved;
      if (reply.more()) resolved.next = reply.next();
      if (const auto* ranges = reply.offsets()) {
        for (const auto* range : *ranges)
          resolved.offsets.push_back({range->first(), range->last()});
      }
      return resolved;
    }};

constexpr CallType<GroupEdit, void> kGroupEditCall{
    forwarding_rules(protocol::Body::NONE, false), edit_group_here,
    [](flatbuffers::FlatBufferBuilder& builder, const GroupEdit& edit) {
      const auto name_space = builder.CreateString(edit.group.name_space);
      const auto id = builder.CreateString(edit.group.id);
      const auto partitions = builder.CreateVector(edit.offsets.partitions);
      const auto offsets = builder.CreateVector(edit.offsets.offsets);
      const auto metadata =
          edit.offsets.metadata.empty() ? 0 : builder.CreateVectorOfStrings(edit.offsets.metadata);
      return node_body(
          protocol::Body::GroupEditRequest,
          protocol::CreateGroupEditRequest(builder, name_space, id, edit.kind, edit.offsets.topic,
                                           partitions, offsets, metadata, edit.forward_only));
    }};

}  // namespace andyx::server
