// Defines the calls of released_calls.h that concern topics, their messages and their producers.
#include "server/api/released_calls.h"
#include "server/broker/calls/broker_calls.h"
#include "server/broker/calls/over_mains.h"

namespace andyx::server {
namespace {

PartitionDescription read_partition_info(const protocol::PartitionInfo& info) {
  PartitionDescription out{.start = info.start_offset(),
                           .committed = info.committed_offset(),
                           .bytes = info.bytes(),
                           .note = info.note() ? info.note()->str() : std::string(),
                           .lost = info.lost(),
                           .expired_dead_letters = info.expired_dead_letters(),
                           .remote_offsets = info.remote_offsets(),
                           .uploaded_offset = info.uploaded_offset(),
                           .remote_bytes = info.remote_bytes(),
                           .indexed_offset = info.indexed_offset(),
                           .skipped_offsets = info.skipped_offsets()};
  if (const auto* reader = info.held_back_by()) out.held_back_by = reader->str();
  out.mirror = flatbuffers::GetString(info.mirror());
  if (const auto* holds = info.holds()) {
    for (const auto* hold : *holds) out.holds.push_back(hold->str());
  }
  if (const auto* offsets = info.replica_offsets())
    out.replica_offsets.assign(offsets->begin(), offsets->end());
  if (const auto* damaged = info.damaged()) out.damaged.assign(damaged->begin(), damaged->end());
  if (const auto* ranges = info.lost_ranges()) {
    for (const auto* range : *ranges) out.lost_ranges.push_back({range->first(), range->last()});
  }
  return out;
}

Status read_topic(const protocol::Frame& frame, const DescribeRequest<TopicDescription>& request) {
  const auto* topics = frame.body_as_TopicReply()->topics();
  if (topics == nullptr || topics->size() != 1 || topics->Get(0)->partitions() == nullptr)
    return malformed_response();
  std::vector<PartitionDescription>& partitions = request.into->partitions;
  for (const auto* info : *topics->Get(0)->partitions()) {
    if (info->partition() < partitions.size())
      partitions[info->partition()] = read_partition_info(*info);
  }
  return {};
}

Result<NamedProducers> read_producer_reply(const protocol::Frame& frame,
                                           const ProducerRequest& /*request*/) {
  const auto& reply = *frame.body_as_ProducerReply();
  NamedProducers out{
      .entries = {}, .more = reply.more(), .note = flatbuffers::GetString(reply.note())};
  if (reply.producers() == nullptr) return out;
  for (const auto* info : *reply.producers()) {
    out.entries.push_back({flatbuffers::GetString(info->name()), info->instance(),
                           info->producer_id(), info->producer_epoch(), info->created_us(),
                           info->connected()});
  }
  return out;
}

}  // namespace

constexpr CallType<DescribeRequest<TopicDescription>, void> kTopicDescribeCall{
    {.response = protocol::Body::TopicReply},
    describe_partitions_here,
    [](flatbuffers::FlatBufferBuilder& builder, const DescribeRequest<TopicDescription>& request) {
      return node_body(
          protocol::Body::TopicDescribe,
          protocol::CreateTopicDescribeDirect(builder, request.into->topic->name.path().c_str(),
                                              &request.partitions, request.version));
    },
    read_topic};

// It is not repeatable, because a late copy would undo what followed the confirmation.
constexpr CallType<AtPosition, void> kPurgeCall{
    {.timeout_ms = kMainCallMs, .is_repeatable = false},
    at_position_here,
    [](flatbuffers::FlatBufferBuilder& builder, const AtPosition& what) {
      return node_body(
          protocol::Body::TopicPurge,
          protocol::CreateTopicPurgeDirect(builder, what.topic->name.path().c_str(), &what.position,
                                           -1, &what.partitions, what.version));
    }};

constexpr CallType<LookupRequest, FoundOffset> kLookupCall{
    forwarding_rules(protocol::Body::LookupOffsetReply, true), look_up_here,
    [](flatbuffers::FlatBufferBuilder& builder, const LookupRequest& request) {
      return node_body(
          protocol::Body::LookupOffset,
          protocol::CreateLookupOffset(builder, request.topic, request.partition, &request.at));
    },
    [](const protocol::Frame& frame, const LookupRequest&) -> Result<FoundOffset> {
      const auto& found = *frame.body_as_LookupOffsetReply();
      return FoundOffset{found.offset(), found.start_offset(), found.committed_offset(),
                         found.blocking_producer_id()};
    }};

constexpr CallType<ProducerRequest, NamedProducers> kProducerCreateCall{
    forwarding_rules(protocol::Body::ProducerReply, false), create_producer_here,
    [](flatbuffers::FlatBufferBuilder& builder, const ProducerRequest& request) {
      return node_body(protocol::Body::ProducerCreate,
                       protocol::CreateProducerCreateDirect(
                           builder, request.topic.c_str(), request.name.c_str(), request.instance));
    },
    read_producer_reply};

constexpr CallType<ProducerRequest, void> kProducerDeleteCall{
    forwarding_rules(protocol::Body::NONE, false), delete_producer_here,
    [](flatbuffers::FlatBufferBuilder& builder, const ProducerRequest& request) {
      return node_body(protocol::Body::ProducerDelete,
                       protocol::CreateProducerDeleteDirect(builder, request.topic.c_str(),
                                                            request.name.c_str()));
    }};

constexpr CallType<ProducerRequest, NamedProducers> kProducerListCall{
    {.response = protocol::Body::ProducerReply,
     .timeout_ms = kForwardedCallMs,
     .awaits_metadata = true,
     .names_node = false},
    list_producers_here,
    [](flatbuffers::FlatBufferBuilder& builder, const ProducerRequest& request) {
      return node_body(
          protocol::Body::ProducerList,
          protocol::CreateProducerListDirect(builder, request.topic.c_str(), request.name.c_str()));
    },
    read_producer_reply};

}  // namespace andyx::server
