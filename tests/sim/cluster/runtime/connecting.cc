// How a simulated process listens and connects.
#include <cassert>
#include <utility>

#include "tests/sim/cluster/runtime/loop.h"
#include "tests/sim/cluster/runtime/process.h"
#include "tests/sim/cluster/runtime/socket.h"

namespace andyx::simulation {
namespace {

class SimulatedListener final : public net::Listener {
 public:
  SimulatedListener(Process& owner, net::Loop& loop, const net::Address& address,
                    net::OnAccept on_accept)
      : port_(address.port), on_accept_(std::make_shared<net::OnAccept>(std::move(on_accept))) {
    const auto accept = [running = SimulatedLoop::reference_to(loop),
                         listening = std::weak_ptr(on_accept_)](int descriptor) {
      if (*running == nullptr || listening.expired()) return false;
      (*running)->add_event(
          [running, listening, socket = net::LooseConnection(descriptor)]() mutable {
            if (const auto accepted = listening.lock())
              (*accepted)(*net::take_over(**running, std::move(socket)));
          });
      return true;
    };
    Socket::listen({&owner, address, accept});
  }
  std::uint16_t port() const override { return port_; }

 private:
  std::uint16_t port_;
  std::shared_ptr<net::OnAccept> on_accept_;
};

class SimulatedConnecting final : public net::Connecting {
 public:
  SimulatedConnecting(net::Loop& loop, Socket& socket, std::uint32_t timeout_ms,
                      net::OnConnected done)
      : loop_(SimulatedLoop::reference_to(loop)),
        socket_(socket),
        timer_(loop.timer()),
        done_(std::make_shared<net::OnConnected>(std::move(done))) {
    timer_->start(timeout_ms, 0, [this] { finish(); });
    socket.watch([this] {
      if (*loop_ == nullptr) return;
      (*loop_)->add_event([this, pending = std::weak_ptr(done_)] {
        if (!pending.expired()) finish();
      });
    });
  }
  ~SimulatedConnecting() override {
    if (done_) socket_.close();
  }

 private:
  void finish() {
    timer_->stop();
    const net::OnConnected done = std::move(*std::exchange(done_, nullptr));
    if (socket_.is_connected())
      return done(net::take_over(**loop_, net::LooseConnection(socket_.descriptor())));
    const bool is_refused = socket_.is_reset();
    socket_.close();
    done(std::unexpected(Error{.code = is_refused ? ErrorCode::kUnreachable : ErrorCode::kTimedOut,
                               .message = "cannot connect to " + socket_.peer().address().text() +
                                          (is_refused ? ": connection refused" : ": timed out"),
                               .refused = is_refused}));
  }

  SimulatedLoop::Reference loop_;
  Socket& socket_;
  std::unique_ptr<net::Loop::Timer> timer_;
  std::shared_ptr<net::OnConnected> done_;  // null once it has been called
};

}  // namespace

// A host runs one server at a time, on fixed ports, so addresses cannot conflict.
Result<net::AddressClaim> Process::claim_address(const net::Address& address) {
  assert(address.host == host_ && address.port != 0);
  return net::AddressClaim(address, -1);
}

Result<std::unique_ptr<net::Listener>> Process::listen(net::Loop& loop, const net::Address& address,
                                                       net::OnAccept on_accept) {
  return std::make_unique<SimulatedListener>(*this, loop, address, std::move(on_accept));
}

Result<std::unique_ptr<net::Listener>> Process::listen_to_owner(net::Loop& loop,
                                                                const std::string& path,
                                                                net::OnAccept on_accept) {
  return listen(loop, {.host = path}, std::move(on_accept));
}

std::unique_ptr<net::Connecting> Process::connect(net::Loop& loop, const net::Address& address,
                                                  std::uint32_t timeout_ms, net::OnConnected done) {
  return std::make_unique<SimulatedConnecting>(loop, Socket::connect(*this, address), timeout_ms,
                                               std::move(done));
}

Result<std::pair<net::LooseConnection, net::LooseConnection>> Process::loose_pair() {
  const Socket& socket = Socket::create_pair(*this);
  return std::pair(net::LooseConnection(socket.descriptor()),
                   net::LooseConnection(socket.peer().descriptor()));
}

}  // namespace andyx::simulation
