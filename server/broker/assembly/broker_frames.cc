// Defines the calls of broker_calls.h, and the frames that carry bytes.
#include "protocol/base/try.h"
#include "protocol/base/try_done.h"
#include "server/broker/assembly/coordinator_routing.h"
#include "server/broker/assembly/routing.h"
#include "server/broker/calls/broker_calls.h"
#include "server/broker/calls/over_mains.h"
#include "server/broker/calls/shared_call.h"
#include "server/core/group/group_record.h"
#include "server/core/transaction/transaction_table.h"

namespace andyx::server {
namespace {

template <protocol::Body type, typename Request, typename Response>
constexpr CallType<Request, Response> transaction_call(std::uint32_t retry_ms,
                                                       void (*serve)(CoreLoop&, const Request&,
                                                                     Done<Response>)) {
  // The timeout exceeds the time that a coordinator lets a request wait.
  return {{.response = protocol::Body::CoordinatorReply,
           .timeout_ms = limits::kTransactionWaitMs + 2'000,
           .retry_ms = retry_ms},
          serve,
          [](flatbuffers::FlatBufferBuilder& builder, const Request& request) {
            return write_bytes_frame(builder, type, encode_transaction_value(request));
          },
          [](const protocol::Frame& frame, const Request&) {
            return decode_transaction_value<Response>(carried_bytes(frame.body()));
          }};
}

}  // namespace

frame::Body write_bytes_frame(flatbuffers::FlatBufferBuilder& builder, protocol::Body type,
                              std::string_view bytes, CallId id) {
  const auto vector =
      builder.CreateVector(reinterpret_cast<const std::uint8_t*>(bytes.data()), bytes.size());
  return node_body(type, protocol::CreateNodeCall(builder, vector, std::to_underlying(id)));
}

ByteSpan carried_bytes(const void* body) {
  const auto* bytes = static_cast<const protocol::NodeCall*>(body)->request();
  return bytes == nullptr ? ByteSpan() : ByteSpan(bytes->data(), bytes->size());
}

flatbuffers::Offset<GroupCursorField> write_group_cursor(flatbuffers::FlatBufferBuilder& builder,
                                                         const std::optional<GroupCursor>& cursor) {
  if (!cursor) return {};
  return builder.CreateVector(std::vector{cursor->table, cursor->version, cursor->deletions});
}

std::optional<GroupCursor> read_group_cursor(const GroupCursorField* field) {
  if (field == nullptr || field->size() < 3) return std::nullopt;
  return GroupCursor{field->Get(0), field->Get(1), field->Get(2)};
}

constexpr CallType<AwaitRequest, void> kAwaitCall{
    {.timeout_ms = kMainCallMs},
    [](CoreLoop& here, const AwaitRequest& request, StatusDone done) {
      after_image(here, request.version, std::move(done));
    },
    [](flatbuffers::FlatBufferBuilder& builder, const AwaitRequest& request) {
      return node_body(protocol::Body::NodeAwait,
                       protocol::CreateNodeAwait(builder, request.version));
    }};

// The timeout is shorter than that of a forwarded request for a redrive.
constexpr CallType<InternalBatch, void> kAppendCall{
    {.timeout_ms = 8'000, .is_repeatable = false, .yields = true},
    [](CoreLoop& here, const InternalBatch& request, StatusDone done) {
      with_partition(
          here, request.topic, request.partition,
          [batch = request.batch, stored = std::move(done)](Result<Partition*> found) mutable {
            ANDYX_TRY_DONE(stored, found);
            (*found)->produce_queue().append_internal(std::move(batch), std::move(stored));
          });
    },
    [](flatbuffers::FlatBufferBuilder& builder, const InternalBatch& request) {
      const auto bytes = builder.CreateVector(request.batch.data(), request.batch.size());
      return node_body(protocol::Body::Produce,
                       protocol::CreateProduce(builder, request.topic, request.partition,
                                               request.epoch, protocol::Acks::quorum, bytes));
    }};

// Yielding lets the loop serve its clients between the pages.
constexpr CallType<GroupPageRequest, GroupPage> kGroupPageCall{
    {.response = protocol::Body::GroupListReply, .retry_ms = limits::kNodeGatherMs, .yields = true},
    read_group_page,
    [](flatbuffers::FlatBufferBuilder& builder, const GroupPageRequest& request) {
      const GroupQuery& query = request.query;
      const auto name_space = builder.CreateString(query.name_space);
      const auto after_name_space = builder.CreateString(request.after.name_space);
      const auto after_group = builder.CreateString(request.after.id);
      const auto id = builder.CreateString(query.id);
      const auto cursor = write_group_cursor(builder, query.since);
      return node_body(protocol::Body::GroupList,
                       protocol::CreateGroupList(builder, request.partition, query.topic,
                                                 name_space, query.members, query.offsets,
                                                 after_name_space, after_group, cursor, id));
    },
    [](const protocol::Frame& frame, const GroupPageRequest&) -> Result<GroupPage> {
      const auto& reply = *frame.body_as_GroupListReply();
      if (reply.groups() == nullptr) return malformed_response();
      auto groups = decode_group_views({reply.groups()->data(), reply.groups()->size()});
      ANDYX_TRY(groups);
      return GroupPage{std::move(*groups), reply.more(), read_group_cursor(reply.cursor()),
                       reply.is_reset(), reply.metadata_position()};
    }};

constexpr CallType<TransactionRequest, TransactionGrant> kTransactionCall =
    transaction_call<protocol::Body::CoordinatorRequest>(limits::kNodeGatherMs,
                                                         call_local_coordinator);
constexpr CallType<TransactionPageRequest, TransactionPage> kTransactionPageCall =
    transaction_call<protocol::Body::CoordinatorList>(limits::kNodeGatherMs, read_transaction_page);
constexpr CallType<MarkerRequest, MarkerResult> kMarkerCall =
    transaction_call<protocol::Body::TransactionMarkers>(0, write_local_markers);

}  // namespace andyx::server
