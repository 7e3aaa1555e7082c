// A net::Connection on a simulated socket. It behaves like protocol/net/uv_connection.cc.
#include <cassert>
#include <cstring>
#include <utility>

#include "tests/sim/cluster/runtime/loop.h"
#include "tests/sim/cluster/runtime/process.h"
#include "tests/sim/cluster/runtime/socket.h"

namespace andyx::simulation {
namespace {

class SimulatedConnection final : public net::Connection {
 public:
  SimulatedConnection(SimulatedLoop& loop, Socket& socket, SharedBytes unread)
      : loop_(loop), socket_(socket), unread_(std::move(unread)), last_received_ms_(loop.now_ms()) {
    const bool is_pair = socket.address().port == 0 || socket.peer().address().port == 0;
    peer_ = is_pair ? "local" : socket.peer().address().text();
    loop.add_socket(socket.descriptor(),
                    [this] { abort({ErrorCode::kShuttingDown, "the event loop has stopped"}); });
    socket.watch([this] { poll_later(); });
  }
  ~SimulatedConnection() override { abort({}); }

  void set_handler(net::ConnectionHandler* handler) override {
    handler_ = handler;
    if (state_ != State::kOpen || is_paused_) return;
    if (unread_.empty())
      start_reading();
    else
      loop_.at_end_of_turn(if_alive(&SimulatedConnection::resume));
  }

  bool send(net::Pieces pieces) override {
    if (state_ != State::kOpen) return false;
    assert(loop_.on_loop_thread());
    if (output_.empty()) loop_.at_end_of_turn(if_alive(&SimulatedConnection::flush));
    append(pieces.head);
    for (const SharedBytes& piece : pieces.body) append(piece);
    append(pieces.tail);
    is_over_bound_ = is_over_bound_ || output_.size() > kBound;
    return !is_over_bound_;
  }
  std::size_t queued_bytes() const override { return output_.size(); }

  void pause_reading() override {
    is_paused_ = true;
    if (state_ == State::kOpen) is_reading_ = false;
  }
  void resume_reading() override {
    if (std::exchange(is_paused_, false) && state_ == State::kOpen)
      loop_.at_end_of_turn(if_alive(&SimulatedConnection::resume));
  }

  bool open() const override { return state_ == State::kOpen && handler_ != nullptr; }
  void close(std::uint32_t linger_ms, Error reason) override {
    if (linger_ms == 0) return abort(std::move(reason));
    if (state_ != State::kOpen) return;
    state_ = State::kLingering;
    reason_ = std::move(reason);
    linger_ = loop_.timer();
    linger_->start(linger_ms, 0, [this] { abort({}); });
    start_reading();
    flush();
  }

  std::optional<net::LooseConnection> let_go() override {
    if (state_ != State::kOpen || !output_.empty() || has_peer_ended_) return std::nullopt;
    state_ = State::kClosed;
    socket_.watch(nullptr);
    loop_.remove_socket(socket_.descriptor(), [] {});
    net::LooseConnection loose(socket_.descriptor());
    loose.unread = std::move(unread_);
    return loose;
  }

  std::uint64_t last_received_ms() const override { return last_received_ms_; }
  const std::string& peer() const override { return peer_; }

 private:
  enum class State : std::uint8_t { kOpen, kLingering, kClosed };
  static constexpr std::size_t kBound = limits::kMaxQueuedSendBytesPerConnection;

  net::Task if_alive(void (SimulatedConnection::*call)()) {
    return [this, call, alive = std::weak_ptr(alive_)] {
      if (!alive.expired()) (this->*call)();
    };
  }

  void append(const SharedBytes& bytes) {
    if (!bytes.empty()) output_.append(reinterpret_cast<const char*>(bytes.data()), bytes.size());
  }

  void flush() {
    if (state_ == State::kClosed) return;
    if (socket_.is_reset() && !output_.empty() && !is_reading_) return lose();
    output_.erase(0, socket_.write(output_));
    if (is_over_bound_ && output_.size() < kBound / 2) {
      is_over_bound_ = false;
      loop_.at_end_of_turn(if_alive(&SimulatedConnection::report_writable));
    }
    if (state_ != State::kLingering || !output_.empty()) return;
    socket_.shut_down();
    if (has_peer_ended_) lose();
  }
  void report_writable() {
    if (open()) handler_->on_writable(*this);
  }

  void resume() {
    if (is_paused_ || !open()) return;
    const std::weak_ptr alive = alive_;
    const SharedBytes unread = std::exchange(unread_, {});
    if (unread.empty()) handler_->on_resumed(*this);
    for (std::size_t at = 0; at < unread.size() && !alive.expired() && open();) {
      const auto room = handler_->receive_buffer(*this);
      const std::size_t size = std::min(room.size(), unread.size() - at);
      std::memcpy(room.data(), unread.data() + at, size);
      at += size;
      handler_->on_received(*this, size);
    }
    if (!alive.expired() && open() && !is_paused_) start_reading();
  }
  void start_reading() {
    is_reading_ = !has_peer_ended_;
    if (socket_.has_input() || socket_.has_ended()) poll_later();
  }

  void poll_later() {
    if (!std::exchange(will_poll_, true)) loop_.add_event(if_alive(&SimulatedConnection::poll));
  }
  void poll() {
    will_poll_ = false;
    flush();
    if (state_ == State::kClosed || !is_reading_) return;
    if (socket_.has_input())
      receive();
    else if (socket_.has_ended())
      receive_end();
  }
  void receive() {
    static std::uint8_t discarded[16 << 10];
    const std::size_t size = socket_.read(open() ? handler_->receive_buffer(*this) : discarded);
    last_received_ms_ = loop_.now_ms();
    if (socket_.has_input() || socket_.has_ended()) poll_later();
    if (open()) handler_->on_received(*this, size);
  }
  void receive_end() {
    if (socket_.is_reset()) return lose();
    has_peer_ended_ = true;
    is_reading_ = false;
    const std::weak_ptr alive = alive_;
    const bool stays = open() ? handler_->on_peer_ended(*this) : !output_.empty();
    if (!stays && !alive.expired()) lose();
  }

  void lose() {
    abort({ErrorCode::kConnectionLost,
           peer_ + (socket_.is_reset() ? ": connection reset by peer" : ": closed by the peer")});
  }
  // A lingering connection keeps its first reason.
  void abort(Error reason) {
    if (state_ == State::kOpen) reason_ = std::move(reason);
    if (std::exchange(state_, State::kClosed) == State::kClosed) return;
    linger_.reset();
    socket_.close();
    loop_.remove_socket(socket_.descriptor(), if_alive(&SimulatedConnection::report_closed));
  }
  void report_closed() {
    output_.clear();
    if (handler_ != nullptr) std::exchange(handler_, nullptr)->on_closed(*this, Error(reason_));
  }

  SimulatedLoop& loop_;  // valid until the connection is closed
  Socket& socket_;
  SharedBytes unread_;
  std::uint64_t last_received_ms_;
  std::string peer_, output_;
  net::ConnectionHandler* handler_ = nullptr;
  State state_ = State::kOpen;
  Error reason_;
  std::unique_ptr<net::Loop::Timer> linger_;
  bool is_paused_ = false, is_reading_ = false, has_peer_ended_ = false;
  bool is_over_bound_ = false, will_poll_ = false;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>();  // any callback can destroy this object
};

}  // namespace

Result<std::unique_ptr<net::Connection>> Process::take_over(net::Loop& loop, int socket,
                                                            SharedBytes unread) {
  SimulatedLoop* const running = *SimulatedLoop::reference_to(loop);
  if (running == nullptr) return fail(ErrorCode::kConnectionLost, "the event loop is stopping");
  return std::make_unique<SimulatedConnection>(*running, Socket::of(socket), std::move(unread));
}

void Process::close_socket(int socket) { Socket::of(socket).close(); }

}  // namespace andyx::simulation
