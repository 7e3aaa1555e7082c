// Frames over a connection of bytes: cuts what is received into whole ones, without copying, and
// sends each as the pieces that it consists of. Owned by one loop, as the connection under it.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "protocol/base/error.h"
#include "protocol/base/limits.h"
#include "protocol/base/shared_bytes.h"
#include "protocol/frame/frame_reader.h"
#include "protocol/frame/frame_writer.h"
#include "protocol/net/tcp.h"

namespace andyx::link {

class FrameConnection;

class FrameHandler {
 public:
  virtual ~FrameHandler() = default;
  // A whole frame, size prefix included; not yet verified.
  virtual void on_frame(FrameConnection& connection, SharedBytes frame) = 0;
  // Returns the size of the next receive buffer, or 0 to let the reader choose it.
  virtual std::size_t receive_allowance() const { return 0; }
  // After the frames of one read: a place to coalesce work.
  virtual void on_read_end(FrameConnection& connection) = 0;
  // The send queue has fallen under half of its bound, after it was over it.
  virtual void on_writable(FrameConnection& connection) = 0;
  // The received bytes are no frames (kFrameTooLarge, kBadFrame). What is sent from here is still
  // delivered (within a second); then the connection closes with this error.
  virtual void on_stream_error(FrameConnection&, const Error&) {}
  // As net::ConnectionHandler has it.
  virtual bool on_peer_ended(FrameConnection&) { return false; }
  // Once, last call: closed by the peer, by close(), or by an error (kConnectionLost,
  // kFrameTooLarge, …). The connection must not be used afterwards (it is destroyed after this
  // returns).
  virtual void on_closed(FrameConnection& connection, const Error& reason) = 0;
};

// Its owner may destroy it at any moment, from within every callback too.
class FrameConnection final : private net::ConnectionHandler {
 public:
  // Begins to receive. `handler` outlives it, and is called from the loop only.
  FrameConnection(std::unique_ptr<net::Connection> connection, FrameHandler& handler,
                  std::size_t max_frame_bytes = limits::kMaxFrameBytes,
                  frame::Framing framing = frame::Framing::kNative);
  ~FrameConnection() override;
  FrameConnection(const FrameConnection&) = delete;
  FrameConnection& operator=(const FrameConnection&) = delete;

  void set_max_frame_bytes(std::size_t bytes) { reader_.set_max_frame_bytes(bytes); }
  void shrink_buffer() { reader_.shrink(); }
  const frame::FrameReader& reader() const { return reader_; }

  // Never blocks or reorders. False when the queue is over its bound: the frame is queued all the
  // same; stop producing until on_writable.
  bool send(frame::OutFrame frame);
  std::size_t queued_bytes() const { return connection_->queued_bytes(); }

  // Reading may be paused for back-pressure; frames already received are kept.
  void pause_reading();
  void resume_reading();

  // As net::Connection has them.
  void close(std::uint32_t linger_ms, Error reason);
  std::optional<net::LooseConnection> let_go();
  std::uint64_t last_received_ms() const { return connection_->last_received_ms(); }
  const std::string& peer() const { return connection_->peer(); }
  std::uint32_t retransmissions() const { return connection_->retransmissions(); }
  bool encrypted() const { return connection_->encrypted(); }
  std::vector<net::CertifiedName> certified_names() const { return connection_->certified_names(); }

  // What was received and not handed out; nothing is left here. For on_stream_error.
  SharedBytes take_unread() { return reader_.take_rest(); }

 private:
  bool may_deliver() const { return !paused_ && connection_->open(); }
  void deliver_frames();

  std::span<std::uint8_t> receive_buffer(net::Connection&) override;
  void on_received(net::Connection&, std::size_t n) override;
  void on_resumed(net::Connection&) override { deliver_frames(); }
  void on_writable(net::Connection&) override { handler_.on_writable(*this); }
  bool on_peer_ended(net::Connection&) override { return handler_.on_peer_ended(*this); }
  void on_closed(net::Connection&, const Error& reason) override {
    handler_.on_closed(*this, reason);
  }

  FrameHandler& handler_;
  frame::FrameReader reader_;
  SharedBytes zeros_;  // padding
  bool paused_ = false;
  bool* destroyed_ = nullptr;  // of the delivery under way
  std::unique_ptr<net::Connection> connection_;
};

}  // namespace andyx::link
