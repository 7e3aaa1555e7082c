#include "tests/sim/cluster/kafka/connection.h"

#include <algorithm>
#include <array>

namespace andyx::simulation::kafka {

namespace {

constexpr std::uint32_t kConnectTimeoutMs = 1'500;
constexpr std::size_t kSizeBytes = 4, kRequestHeaderBytes = 14, kResponseHeaderBytes = 8;
constexpr std::size_t kRequestCorrelationIdAt = 8;

std::uint32_t load_uint32(const std::uint8_t* at) {
  return std::uint32_t{at[0]} << 24 | at[1] << 16 | at[2] << 8 | at[3];
}

}  // namespace

struct Connection::State final : net::ConnectionHandler {
  std::span<std::uint8_t> receive_buffer(net::Connection&) override { return buffer; }
  void on_received(net::Connection&, std::size_t size) override {
    input.insert(input.end(), buffer.data(), buffer.data() + size);
    wake(user);
  }
  void on_resumed(net::Connection&) override {}
  void on_writable(net::Connection&) override {}
  void on_closed(net::Connection&, const Error&) override {
    is_closed = true;
    wake(user);
  }
  void on_connected(Result<std::unique_ptr<net::Connection>> result) {
    is_closed = !result;
    if (result) {
      socket = std::move(*result);
      socket->set_handler(this);
    }
    wake(user);
  }
  bool has_frame() const {
    return input.size() >= kSizeBytes && input.size() - kSizeBytes >= load_uint32(input.data());
  }

  Fiber* user = current_fiber();
  std::unique_ptr<net::Connecting> connecting;
  std::unique_ptr<net::Connection> socket;
  std::array<std::uint8_t, 4096> buffer;
  std::vector<std::uint8_t> input;
  bool is_closed = false;
};

Connection::Connection(net::Loop& loop, const net::Address& address)
    : loop_(loop), host_(address.host), state_(std::make_shared<State>()) {
  loop.post([&] {
    state_->connecting = net::connect(loop, address, kConnectTimeoutMs, [this](auto result) {
      state_->on_connected(std::move(result));
    });
  });
  while (!state_->socket && !state_->is_closed) suspend(std::nullopt);
}

bool Connection::is_open() const { return state_ && !state_->is_closed; }

bool Connection::has_response() const { return state_ && state_->has_frame(); }

// The socket must be destroyed on its loop.
void Connection::close() {
  if (state_) loop_.post([state = std::move(state_)] { state->socket.reset(); });
}

void Connection::write_header(wire::Writer& out, const wire::Api& kind) {
  out.fixed(std::int32_t{0});  // the size
  out.fixed(kind.key);
  out.fixed(out.version());
  out.fixed(++correlation_id_);
  out.fixed(std::int16_t{0});  // an empty client id
  out.tag_count(0);
}

void Connection::send_frame(const wire::Encoded& request, bool expects_response) {
  if (!is_open()) return;
  if (expects_response) headers_.push_back(request.fields.slice(0, kRequestHeaderBytes));
  net::Pieces pieces;
  std::size_t at = 0;
  for (const auto& [position, records] : request.records) {
    pieces.body.push_back(request.fields.slice(at, position - at));
    pieces.body.push_back(records);
    at = position;
  }
  pieces.tail = request.fields.slice(at, request.fields.size() - at);
  loop_.post([state = state_, pieces] {
    if (!state->is_closed) state->socket->send(pieces);
  });
}

SharedBytes Connection::receive_frame(Time timeout) {
  const Time deadline = now() + timeout;
  while (is_open() && !state_->has_frame() && now() < deadline) suspend(deadline);
  if (!state_ || !state_->has_frame()) {
    close();
    return {};
  }
  std::vector<std::uint8_t>& input = state_->input;
  const std::size_t size = kSizeBytes + load_uint32(input.data());
  if (headers_.empty() || size < kResponseHeaderBytes ||
      load_uint32(&input[kSizeBytes]) != load_uint32(headers_[0].data() + kRequestCorrelationIdAt))
    violation("kafka-bad-response", "a response does not belong to the oldest request");
  SharedBytes frame = SharedBytes::allocate(kRequestHeaderBytes + size - kResponseHeaderBytes);
  std::copy(input.data() + kResponseHeaderBytes, input.data() + size,
            std::copy_n(headers_[0].data(), kRequestHeaderBytes, frame.mutable_data()));
  input.erase(input.begin(), input.begin() + static_cast<std::ptrdiff_t>(size));
  headers_.pop_front();
  return frame;
}

}  // namespace andyx::simulation::kafka
