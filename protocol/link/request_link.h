// One connection to one node that answers requests, as clients and other nodes keep it: connects,
// says hello, looks whether the other side lives, comes back with back-off; sends requests within a
// window and hands each answer to whom asked. What is said and checked, and when it is too silent,
// is up to the class that derives from it. Owned by one loop; every call and callback on its
// thread.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <unordered_map>
#include <utility>

#include "protocol/base/error.h"
#include "protocol/frame/frame_writer.h"
#include "protocol/link/frame_connection.h"
#include "protocol/link/proof.h"
#include "protocol/link/reply.h"
#include "protocol/net/local.h"
#include "protocol/net/loop.h"
#include "protocol/tls/tls.h"

namespace andyx::link {

struct RequestLinkOptions {
  std::uint32_t patience_ms = 1'000;  // for an attempt to connect, and for the answer to hello
  std::uint32_t backoff_min_ms = 20, backoff_max_ms = 500;
  std::uint64_t seed = 1;              // of the back-off's jitter
  std::shared_ptr<tls::Client> tls{};  // null: without
  // Proved after each hello, where wants_proof(); null: none.
  std::shared_ptr<const Credentials> credentials{};
  net::OpenEnd open{};  // to a server within this process; empty: connects to the address
};

class RequestLink : private FrameHandler {
 public:
  const net::Address& address() const { return address_; }
  bool up() const { return state_ == State::kUp; }
  bool ended() const { return state_ == State::kEnded; }
  bool idle() const { return calls_.empty(); }  // nobody waits for an answer

 protected:
  enum class State { kDown, kWaiting, kConnecting, kHello, kUp, kEnded };

  // Does nothing before connect().
  RequestLink(net::Loop& loop, net::Address address, const RequestLinkOptions& options);
  ~RequestLink() override;

  // ---- What each side has of its own ----

  virtual frame::Body write_hello(flatbuffers::FlatBufferBuilder& builder) = 0;
  // What came back, an ErrorReply too. An error: the link is lost, for that reason.
  virtual Status hello_answered(ReplyFrame frame) = 0;
  // Whether the other side, whose hello was taken, can be told who speaks.
  virtual bool wants_proof() const { return false; }
  virtual void proof_ended(const Proof&) {}  // whether or not it has succeeded
  virtual void came_up() = 0;
  // After each interval that look_every() has set. Since the last look something was received, or
  // sent.
  virtual void look(bool received, bool sent) = 0;
  // A frame that nobody asked for.
  virtual void pushed(ReplyFrame frame) = 0;
  // The response to a ping of send_ping().
  virtual void ponged(std::uint64_t /*id*/, const protocol::Pong& /*pong*/) {}
  // Of a request that was open when the link went down or ended.
  virtual ReplyError error_of_open(const Error& reason, bool was_sent) const = 0;
  // It was up and is not any more, or an attempt to connect has failed. Open requests are answered.
  // Nothing connects again by itself: connect_again().
  virtual void went_down(const Error& reason) = 0;

  // ---- The connection ----

  net::Loop& loop() const { return loop_; }
  State state() const { return state_; }
  void connect();        // at once; an attempt that is under way is given up
  void connect_again();  // where it is down: as soon as the back-off allows it
  void forget_failures() { failures_ = 0; }
  void set_address(net::Address address) { address_ = std::move(address); }  // of the next attempt
  void look_every(std::uint64_t ms);                                         // while up
  std::uint64_t send_ping();  // while up; returns its id
  void lost(Error reason);
  void lost_in_silence(std::uint64_t silent_ms);
  void rest();  // closes, without telling
  // Closes for good, after `linger_ms` at most; open requests are answered. Nothing is told.
  void end(const Error& reason, std::uint32_t linger_ms);
  const FrameConnection& connection() const { return *connection_; }  // while up

  // ---- Requests ----

  std::uint64_t new_id() { return next_id_++; }  // correlation id of a frame
  frame::FrameWriter& writer() { return writer_; }
  // Once it is up. `on_reply` is called once, from the loop or from end(). `timeout_ms`: then
  // kTimedOut, or kUnreachable where it was not sent yet; 0: no limit.
  void submit(std::uint64_t id, frame::OutFrame frame, std::uint32_t timeout_ms, OnReply on_reply);
  void send(frame::OutFrame frame);  // while up; past the window
  std::size_t open_requests() const { return calls_.size(); }
  std::size_t unsent_bytes() const {
    return waiting_bytes_ + (up() ? connection_->queued_bytes() : 0);
  }

 private:
  struct Call {
    OnReply on_reply;  // null: its time was up, and the other side still owes the answer
    std::optional<frame::OutFrame> unsent;
    std::size_t size_bytes = 0;
    std::uint64_t deadline_ms = 0;  // 0: none
  };
  using Calls = std::unordered_map<std::uint64_t, Call>;

  void connected(Result<std::unique_ptr<net::Connection>> made);
  void say_hello();
  void limit_handshake(std::uint32_t patience_ms);
  void take_hello(ReplyFrame frame);
  void take_proof(const ReplyFrame& frame);
  void is_up();
  void answer_open(const Error& reason);

  bool window_open(std::size_t size_bytes) const;
  void send_waiting();
  void send_call(Call& call, frame::OutFrame frame);
  Call take_unsent(Calls::iterator at);
  void answered(ReplyFrame frame);
  void arm_deadline();
  void expire();

  void on_frame(FrameConnection&, SharedBytes bytes) override;
  void on_read_end(FrameConnection&) override {}
  void on_writable(FrameConnection&) override {}
  void on_stream_error(FrameConnection& connection, const Error& error) override;
  void on_closed(FrameConnection&, const Error& reason) override { lost(reason); }

  net::Loop& loop_;
  net::Address address_;
  const RequestLinkOptions options_;
  State state_ = State::kDown;
  std::uint32_t failures_ = 0;  // in a row
  std::uint64_t not_before_ms_ = 0;
  std::uint64_t random_;

  std::unique_ptr<net::Connecting> connecting_;
  std::unique_ptr<FrameConnection> connection_;
  std::unique_ptr<net::Loop::Timer> timer_;  // back-off, then hello, then looks
  std::optional<Proof> proof_;               // under way, after the hello
  std::uint64_t seen_received_ms_ = 0;
  bool sent_since_look_ = false;

  frame::FrameWriter writer_;
  std::uint64_t next_id_ = 1;
  Calls calls_;
  std::deque<std::uint64_t> waiting_;  // ids of calls that are not sent yet
  std::size_t waiting_bytes_ = 0;
  std::size_t in_flight_ = 0, in_flight_bytes_ = 0;
  std::set<std::pair<std::uint64_t, std::uint64_t>> deadlines_;  // (when, id)
  std::unique_ptr<net::Loop::Timer> deadline_timer_;
};

}  // namespace andyx::link
