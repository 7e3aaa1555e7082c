#include "protocol/link/frame_connection.h"

#include <utility>

namespace andyx::link {
namespace {

constexpr std::uint32_t kLastWordsLingerMs = 1'000;

}  // namespace

FrameConnection::FrameConnection(std::unique_ptr<net::Connection> connection, FrameHandler& handler,
                                 std::size_t max_frame_bytes, frame::Framing framing)
    : handler_(handler),
      reader_(max_frame_bytes, limits::kReceiveSlabBytes, framing),
      connection_(std::move(connection)) {
  connection_->set_handler(this);
}

FrameConnection::~FrameConnection() {
  if (destroyed_ != nullptr) *destroyed_ = true;
}

// ---- Receiving ----

std::span<std::uint8_t> FrameConnection::receive_buffer(net::Connection&) {
  return reader_.receive_buffer(handler_.receive_allowance());
}

void FrameConnection::on_received(net::Connection&, std::size_t n) {
  reader_.received(n);
  deliver_frames();
}

void FrameConnection::deliver_frames() {
  if (!may_deliver()) return;
  bool destroyed = false;
  destroyed_ = &destroyed;
  while (may_deliver()) {
    auto frame = reader_.next();
    if (!frame) {
      handler_.on_stream_error(*this, frame.error());
      if (destroyed) return;
      if (connection_->open()) close(queued_bytes() == 0 ? 0 : kLastWordsLingerMs, frame.error());
      break;
    }
    if (!*frame) break;
    handler_.on_frame(*this, std::move(**frame));
    if (destroyed) return;
  }
  if (connection_->open()) handler_.on_read_end(*this);
  if (!destroyed) destroyed_ = nullptr;
}

void FrameConnection::pause_reading() {
  paused_ = true;
  connection_->pause_reading();
}

void FrameConnection::resume_reading() {
  paused_ = false;
  connection_->resume_reading();
}

// ---- Sending ----

bool FrameConnection::send(frame::OutFrame frame) {
  constexpr std::uint8_t kZeros[8] = {};
  if (frame.padding > 0 && zeros_.empty()) zeros_ = SharedBytes::copy_of(kZeros);
  return connection_->send(
      {.head = std::move(frame.head),
       .body = std::move(frame.payload),
       .tail = frame.padding > 0 ? zeros_.slice(0, frame.padding) : SharedBytes()});
}

// ---- Closing ----

void FrameConnection::close(std::uint32_t linger_ms, Error reason) {
  connection_->close(linger_ms, std::move(reason));
}

std::optional<net::LooseConnection> FrameConnection::let_go() {
  auto loose = connection_->let_go();
  // Where nothing was received yet, it has what came along from the loop before.
  if (loose && reader_.buffered_bytes() > 0) loose->unread = reader_.take_rest();
  return loose;
}

}  // namespace andyx::link
