#include "server/broker/memory/connection_memory.h"

#include <algorithm>
#include <string>
#include <utility>

#include "server/base/log.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/session/session.h"

namespace andyx::server {
namespace {

// A client is stalled if it has moved fewer bytes than this in 100 ticks, which take two seconds.
constexpr std::size_t kMinProgressBytes = 32 * limits::kKiB;
constexpr std::uint64_t kStalledTicks = 100;

constexpr std::size_t kSmallBufferBytes = 16 * limits::kKiB;
// Lets the start of the next request arrive with the end of a reserved one.
constexpr std::size_t kSpareBufferBytes = 4 * limits::kKiB;
// Small requests share one turn, because each turn pauses and resumes the socket.
constexpr std::size_t kTurnBytes = 64 * limits::kKiB;
// A connection gathers this much before it writes, so a shorter queue says nothing of the client.
constexpr std::size_t kShortQueueBytes = 256 * limits::kKiB;
// Send queues are charged in steps, so that small responses do not touch the shared counters.
constexpr std::size_t kQueueStepBytes = 16 * limits::kKiB;
constexpr std::uint64_t kQueueStuckMs = 5'000;

}  // namespace

ConnectionMemory::ConnectionMemory(Session& session, Owner& owner)
    : session_(session),
      owner_(owner),
      governor_(*session.loop().node().governor),
      state_(governor_.loops_.at(session.loop().index())),
      receiving_(governor_.budget_.charge(MemoryKind::kReceiving)),
      queued_(governor_.budget_.charge(MemoryKind::kResponses)),
      proxied_(governor_.budget_.charge(MemoryKind::kProxied)) {
  state_.connections.emplace(session.id(), this);
}

ConnectionMemory::~ConnectionMemory() { state_.connections.erase(session_.id()); }

// ---- Receiving

bool ConnectionMemory::reserve(std::size_t request_bytes, Share share) {
  if (request_bytes <= std::max(kSmallRequestBytes, reservation_.bytes()) || session_.is_node())
    return true;
  if (waits()) return false;
  reservation_ = {};  // waiting with a reservation could deadlock
  MemoryGate& gate = governor_.gate(share);
  if (gate.is_open(request_bytes))
    reservation_ = gate.charge(request_bytes);
  else
    wait(share, request_bytes, &ConnectionMemory::reservation_);
  return !waits();
}

std::size_t ConnectionMemory::receive_allowance() const {
  if (!governor_.limits_receive_buffers() || session_.is_node()) return 0;
  return std::max(kSmallBufferBytes, reservation_.bytes() + kSpareBufferBytes);
}

void ConnectionMemory::set_received(std::size_t buffer_bytes, std::size_t incomplete_bytes) {
  if (evicted_) return;
  receiving_.resize(std::max(buffer_bytes, reservation_.bytes()));
  if (incomplete_bytes_ == 0 || incomplete_bytes < incomplete_bytes_)
    restart(received_);
  else
    advance(received_, incomplete_bytes - incomplete_bytes_);
  incomplete_bytes_ = incomplete_bytes;
}

bool ConnectionMemory::should_shrink_buffer() const {
  return reservation_.bytes() == 0 && receiving_.bytes() > kSmallRequestBytes &&
         governor_.limits_receive_buffers() && !session_.is_node();
}

// ---- Starting requests

bool ConnectionMemory::may_start(Share share, const Request& request) {
  if (share == Share::kProxy && reservation_.bytes() > 0) return true;  // it has its room
  if (turn_.bytes() >= request.bytes) {
    turn_.resize(turn_.bytes() - request.bytes);
    return true;
  }
  if (waits()) return false;
  end_turn();
  // The connection's own requests do not count, so a lone producer is never held back.
  if (governor_.gate(share).is_open(request.bytes, request.in_flight_bytes) || session_.is_node())
    return true;
  wait(share, std::max(request.bytes, std::min(request.bytes + request.buffered_bytes, kTurnBytes)),
       &ConnectionMemory::turn_);
  return false;
}

void ConnectionMemory::started() {
  incomplete_bytes_ = 0;
  if (reservation_.bytes() == 0) return;
  reservation_ = {};
  governor_.memory_freed(session_.loop());
}

void ConnectionMemory::end_turn() {
  if (turn_.bytes() == 0) return;
  turn_ = {};
  governor_.memory_freed(session_.loop());
}

void ConnectionMemory::answered() { governor_.memory_freed(session_.loop()); }

void ConnectionMemory::wait(Share share, std::size_t bytes,
                            MemoryCharge ConnectionMemory::* grant) {
  MemoryGate& gate = governor_.gate(share);
  waits_for_ = &gate;
  poll_later();
  CoreLoop& loop = session_.loop();
  const auto hand_over = [&state = state_, &governor = governor_, &loop, id = session_.id(),
                          grant](MemoryCharge room) {
    const auto found = state.connections.find(id);
    if (found == state.connections.end()) return governor.memory_freed(loop);
    ConnectionMemory& self = *found->second;
    self.waits_for_ = nullptr;
    self.*grant = std::move(room);
    self.owner_.check_memory();
  };
  gate.wait(bytes, loop.net_loop().now_ms(), [&loop, hand_over](MemoryCharge room) {
    loop.net_loop().post(
        [hand_over, room = std::move(room)]() mutable { hand_over(std::move(room)); });
  });
}

bool ConnectionMemory::waits_for_its_turn() const {
  return waits() && session_.loop().net_loop().now_ms() < waits_for_->moved_ms() + kQueueStuckMs;
}

// ---- Sending

void ConnectionMemory::set_queued(std::size_t bytes) {
  if (evicted_) return;
  if (queued_.bytes() == 0)
    restart(sent_);
  else
    advance(sent_, queued_bytes_ - std::min(bytes, queued_bytes_));
  queued_bytes_ = bytes;
  queued_.resize(bytes - bytes % kQueueStepBytes);
  if (queued_.bytes() > 0) poll_later();
}

bool ConnectionMemory::congested() const {
  return queued_bytes_ >= kShortQueueBytes && governor_.limits_send_queues() && !session_.is_node();
}

void ConnectionMemory::set_proxied(std::size_t bytes, bool progress) {
  if (evicted_) return;
  bytes -= bytes % kQueueStepBytes;
  if (progress || proxied_.bytes() == 0 || bytes < proxied_.bytes()) restart(forwarded_);
  proxied_.resize(bytes);
  if (bytes > 0) poll_later();
}

// ---- For the governor

void ConnectionMemory::poll_later() {
  if (!std::exchange(polled_, true)) state_.polled.insert(session_.id());
}

void ConnectionMemory::poll() {
  polled_ = false;
  if (waits()) poll_later();
  owner_.check_memory();
}

void ConnectionMemory::advance(Progress& progress, std::size_t bytes) const {
  progress.bytes += bytes;
  if (progress.bytes >= kMinProgressBytes) restart(progress);
}

bool ConnectionMemory::is_stalled(const Progress& progress) const {
  return state_.ticks - progress.since_tick >= kStalledTicks;
}

std::size_t ConnectionMemory::stalled_bytes(Direction direction) const {
  if (evicted_ || session_.is_node()) return 0;
  const bool stopped_reading = queued_.bytes() > 0 && is_stalled(sent_);
  if (direction == Direction::kOutbound) return stopped_reading ? queued_.bytes() : 0;
  const std::size_t proxied = is_stalled(forwarded_) ? proxied_.bytes() : 0;
  // The server does not read from a client that does not read, so that also stalls its requests.
  const bool stopped_sending = incomplete_bytes_ > 0 && is_stalled(received_);
  const bool blocks_others = stopped_sending || (stopped_reading && reservation_.bytes() > 0);
  const std::size_t bytes = proxied + (blocks_others ? receiving_.bytes() : 0);
  return bytes > kSmallBufferBytes ? bytes : 0;
}

void ConnectionMemory::disconnect(Direction direction, std::size_t bytes) {
  const bool can_send = direction == Direction::kInbound && queued_.bytes() == 0;
  const Error reason{
      .code = ErrorCode::kOverloaded,
      .message = "the node is short of memory and closed this connection, which held " +
                 std::to_string(bytes) + " bytes of " +
                 (direction == Direction::kInbound ? "unfinished requests" : "unread responses") +
                 " and made no progress for 2 seconds",
      .specific_remedy =
          "Connect again, send each request without pausing, and keep reading from the connection. "
          "An administrator can raise the server option memory-limit."};
  log::warn("disconnected a stalled client to free memory",
            {{"peer", session_.peer()}, {"message", reason.message}});
  evicted_ = true;
  for (MemoryCharge* charge : {&reservation_, &turn_, &receiving_, &queued_, &proxied_})
    charge->resize(0);
  owner_.evict(reason, can_send);
}

}  // namespace andyx::server
