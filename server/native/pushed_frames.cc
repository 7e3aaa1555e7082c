#include "server/native/pushed_frames.h"

#include <utility>

#include "frame_generated.h"
#include "server/broker/loop/core_loop.h"
#include "server/native/client_connection.h"
#include "server/native/native_door.h"
#include "server/native/reply.h"
#include "server/runtime/frame_writer.h"

namespace andyx::server {
namespace {

// `fill(builder)` returns the table's offset.
template <typename Fill>
frame::OutFrame unasked(protocol::Body type, Fill fill) {
  return frame_writer().write(0, [&](flatbuffers::FlatBufferBuilder& builder) {
    return frame::Body{static_cast<std::uint8_t>(type), fill(builder).Union()};
  });
}

}  // namespace

// To the connection's loop, where it is still there.
template <typename Give>
void PushedFrames::bring(std::size_t bytes, Give give) {
  gate.in_transit.fetch_add(bytes, std::memory_order_relaxed);
  MemoryCharge charge = door_.loop().node().memory.charge(MemoryKind::kResponses, bytes);
  door_.loop().run_or_post([self = shared_from_this(), give = std::move(give), bytes,
                            charge = std::move(charge)]() mutable {
    charge.resize(0);
    auto* connection = self->door_.find(self->connection_);
    if (connection != nullptr) give(*connection);
    self->gate.in_transit.fetch_sub(bytes, std::memory_order_relaxed);
    if (connection != nullptr && self->gate.open()) connection->session().wake_streams();
  });
}

void PushedFrames::push(frame::OutFrame frame, std::optional<std::uint32_t> stream) {
  const auto give = [stream](ClientConnection& connection, frame::OutFrame out) {
    stream ? connection.deliver(*stream, std::move(out)) : connection.push(std::move(out));
  };
  if (door_.loop().net_loop().on_loop_thread()) {
    if (auto* connection = door_.find(connection_)) give(*connection, std::move(frame));
    return;
  }
  const std::size_t bytes = frame.size_bytes();
  bring(bytes, [give, frame = std::move(frame)](ClientConnection& connection) mutable {
    give(connection, std::move(frame));
  });
}

void PushedFrames::send(std::vector<frame::OutFrame> frames) {
  std::size_t bytes = 0;
  for (const frame::OutFrame& frame : frames) bytes += frame.size_bytes();
  bring(bytes, [frames = std::move(frames)](ClientConnection& connection) mutable {
    for (frame::OutFrame& frame : frames) connection.push(std::move(frame));
  });
}

void PushedFrames::deliver(std::uint32_t stream, Outgoing messages) {
  const auto fill = [&](flatbuffers::FlatBufferBuilder& builder, auto vector) {
    auto ranges = builder.CreateVectorOfStructs(messages.ranges);
    auto redeliveries =
        messages.redeliveries.empty()
            ? flatbuffers::Offset<flatbuffers::Vector<const protocol::Redelivery*>>{}
            : builder.CreateVectorOfStructs(messages.redeliveries);
    const auto expiries =
        messages.expiries.empty() ? 0 : builder.CreateVectorOfStructs(messages.expiries);
    auto body = protocol::CreateDeliver(builder, stream, ranges, redeliveries, vector,
                                        messages.charged_bytes, 0, expiries);
    return frame::Body{static_cast<std::uint8_t>(protocol::Body::Deliver), body.Union()};
  };
  push(frame_writer().write_with_payload(0, std::move(messages.batches), fill), stream);
}

void PushedFrames::withdrawn(std::uint32_t stream, Withdrawal why,
                             std::span<const protocol::OffsetRange> ranges) {
  push(unasked(protocol::Body::Deliver, [&](flatbuffers::FlatBufferBuilder& builder) {
    const auto vector = builder.CreateVectorOfStructs(ranges.data(), ranges.size());
    protocol::DeliverBuilder body(builder);
    body.add_stream(stream);
    if (why == Withdrawal::kTakenBack) body.add_taken_back(vector);
    if (why == Withdrawal::kLost) body.add_lost(vector);
    if (why == Withdrawal::kFinished) body.add_finished(vector);
    return body.Finish();
  }));
}

void PushedFrames::pause_changed(std::uint32_t stream, bool is_paused) {
  push(unasked(protocol::Body::Deliver, [&](flatbuffers::FlatBufferBuilder& builder) {
    return protocol::CreateDeliver(builder, stream, 0, 0, 0, 0, 0, 0, is_paused, !is_paused);
  }));
}

void PushedFrames::stream_ended(std::uint32_t stream, const Error& reason) {
  push(unasked(protocol::Body::StreamClosed, [&](flatbuffers::FlatBufferBuilder& builder) {
    const auto error = make_error(builder, reason);
    return protocol::CreateStreamClosed(builder, stream, error);
  }));
}

void PushedFrames::assigned(SubscriptionId subscription, std::uint64_t attach_epoch,
                            std::span<const PartitionGrant> grants) {
  std::vector<std::uint32_t> partitions;
  std::vector<std::uint64_t> epochs;
  for (const PartitionGrant& grant : grants) {
    partitions.push_back(grant.partition);
    epochs.push_back(grant.epoch);
  }
  push(unasked(protocol::Body::Assigned, [&](flatbuffers::FlatBufferBuilder& builder) {
    return protocol::CreateAssignedDirect(builder, subscription, attach_epoch, &partitions,
                                          &epochs);
  }));
}

void PushedFrames::detached(SubscriptionId subscription, std::uint64_t attach_epoch,
                            const Error& reason) {
  push(unasked(protocol::Body::Detached, [&](flatbuffers::FlatBufferBuilder& builder) {
    const auto error = make_error(builder, reason);
    return protocol::CreateDetached(builder, subscription, attach_epoch, error);
  }));
}

void PushedFrames::end(const Error& reason) {
  if (auto* connection = door_.find(connection_)) connection->close_with_error(reason);
}

}  // namespace andyx::server
