#include "server/native/reply.h"

#include <string>

#include "frame_generated.h"
#include "server/native/client_connection.h"
#include "server/native/native_door.h"

namespace andyx::server {

Reply& Reply::operator=(Reply&& other) noexcept {
  std::swap(home_, other.home_);
  connection_id_ = other.connection_id_;
  correlation_id_ = other.correlation_id_;
  charge_ = other.charge_;
  return *this;
}

Reply::~Reply() {
  if (home_ != nullptr)
    error({ErrorCode::kTimedOut, "the node shut down before the outcome of the request was known"});
}

std::shared_ptr<PushedFrames> Reply::pushed_frames() const {
  return home_->find(connection_id_)->pushed_frames();
}

void Reply::send(frame::OutFrame frame) {
  std::exchange(home_, nullptr)->answer(connection_id_, std::move(frame), charge_);
}

void Reply::error(const Error& error) {
  count(error.code);
  send(error_frame(correlation_id_, error));
}

void Reply::count(ErrorCode code) const {
  auto& errors = home_->loop().node().errors;
  errors[static_cast<std::size_t>(code) % errors.size()].fetch_add(1, std::memory_order_relaxed);
}

void Reply::refuse(const Error& error) {
  count(error.code);
  body(protocol::Body::ErrorReply, [&](flatbuffers::FlatBufferBuilder& builder) {
    return make_error(builder, error, nullptr, false);
  });
}

void Reply::done() {
  body(protocol::Body::Done,
       [](flatbuffers::FlatBufferBuilder& builder) { return protocol::CreateDone(builder); });
}

void Reply::outcome(const Status& status) {
  if (!status) return error(status.error());
  done();
}

void Reply::last_error(const Error& why) {
  NativeDoor& home = *home_;
  error(why);
  if (auto* connection = home.find(connection_id_)) connection->close(why);
}

void Reply::end_connection(Error reason) {
  NativeDoor& home = *home_;
  none();
  if (auto* connection = home.find(connection_id_)) connection->close_with_error(std::move(reason));
}

void Reply::none() { std::exchange(home_, nullptr)->answer(connection_id_, std::nullopt, charge_); }

}  // namespace andyx::server
