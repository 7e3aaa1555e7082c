// The answer that a request is owed: exactly one. Made on the connection's loop, may travel to any
// other loop and be answered there; the frame then goes back by the mailbox of its home.
#pragma once

#include <cstdint>
#include <memory>
#include <utility>

#include "protocol/base/error.h"
#include "protocol/base/ids.h"
#include "protocol/frame/frame_writer.h"
#include "server/encoding/error_frame.h"
#include "server/runtime/done.h"
#include "server/runtime/frame_writer.h"

namespace andyx::server {

class NativeDoor;
class PushedFrames;

// What a connection keeps of a request until it is answered.
struct Charge {
  std::size_t bytes = 0;  // of its in-flight budget
  TopicId topic = 0;      // whose messages are asked for; 0: none
  bool is_produce = false;
};

class Reply {
 public:
  Reply(NativeDoor& home, std::uint64_t connection_id, std::uint64_t correlation_id, Charge charge)
      : home_(&home),
        connection_id_(connection_id),
        correlation_id_(correlation_id),
        charge_(charge) {}
  Reply(Reply&& other) noexcept
      : home_(std::exchange(other.home_, nullptr)),
        connection_id_(other.connection_id_),
        correlation_id_(other.correlation_id_),
        charge_(other.charge_) {}
  Reply& operator=(Reply&& other) noexcept;
  // A request that was dropped on the way (its loop stopped) is answered kTimedOut: a batch of it
  // may have reached storage.
  ~Reply();

  std::uint64_t correlation_id() const { return correlation_id_; }
  // The way back for what is told later, of itself. On the connection's loop, before the answer.
  std::shared_ptr<PushedFrames> pushed_frames() const;

  void send(frame::OutFrame frame);  // built with correlation_id()
  void error(const Error& error);
  // The same for one whose code invites to try again, which is of no use here: clients do not, by
  // themselves.
  void refuse(const Error& error);
  void done();
  void outcome(const Status& status);  // done(), or the error
  // No answer is owed (Credit): only the budget is given back.
  void none();
  // Nothing that follows is to be believed: the connection closes behind this answer, on its loop.
  void last_error(const Error& error);
  // The same, where the request has no answer: the connection is told the reason.
  void end_connection(Error reason);

  // A body without payload: `fill(builder)` returns the table's offset.
  template <typename BodyType, typename Fill>
  void body(BodyType type, Fill&& fill) {
    send(frame_writer().write(correlation_id_, [&](flatbuffers::FlatBufferBuilder& builder) {
      return frame::Body{static_cast<std::uint8_t>(type), fill(builder).Union()};
    }));
  }

 private:
  void count(ErrorCode code) const;

  NativeDoor* home_;  // null: answered or moved from
  std::uint64_t connection_id_;
  std::uint64_t correlation_id_;
  Charge charge_;
};

// What an operation is to call at its end: an error is answered as such, success by Done, or by
// what `encode(value, reply)` makes of it.
inline StatusDone then_done(Reply reply) {
  return [reply = std::move(reply)](const Status& status) mutable { reply.outcome(status); };
}
template <typename T, typename Encode>
Done<T> then(Reply reply, Encode encode) {
  return [reply = std::move(reply), encode = std::move(encode)](Result<T> value) mutable {
    if (!value) return reply.error(value.error());
    encode(std::move(*value), std::move(reply));
  };
}

}  // namespace andyx::server
