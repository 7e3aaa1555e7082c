#include "tests/sim/cluster/runtime/socket.h"

#include <algorithm>
#include <deque>
#include <utility>

#include "tests/sim/cluster/runtime/history.h"
#include "tests/sim/cluster/runtime/link.h"
#include "tests/sim/cluster/runtime/network.h"
#include "tests/sim/cluster/runtime/process.h"

namespace andyx::simulation {
namespace {

constexpr std::size_t kWindowBytes = 256 << 10;
constexpr std::uint64_t kSplitOneIn = 16;

std::deque<Socket> sockets;  // the two ends of a connection are neighbors
std::map<std::string, std::vector<ListeningPort>> listening_ports;

}  // namespace

Socket& Socket::create(Process& owner, const net::Address& to) {
  const int descriptor = static_cast<int>(sockets.size());
  const net::Address from{owner.host(),
                          static_cast<std::uint16_t>(32'768 + descriptor / 2 % 32'768)};
  for (const int end : {0, 1}) {
    Socket& socket = sockets.emplace_back();
    socket.descriptor_ = descriptor + end;
    socket.address_ = end == 0 ? from : to;
    socket.link_ = &link_between(socket.address_.host, end == 0 ? to.host : from.host);
    socket.link_->senders.push_back(&socket);
    socket.window_ = kWindowBytes;
  }
  of(descriptor).owner_ = &owner;
  return of(descriptor);
}

Socket& Socket::connect(Process& owner, const net::Address& address) {
  Socket& socket = create(owner, address);
  socket.send(Kind::kConnect);
  return socket;
}

void Socket::listen(ListeningPort port) {
  auto& ports = listening_ports[port.address.text()];
  ports.push_back(std::move(port));
}

Socket& Socket::create_pair(Process& owner) {
  Socket& socket = create(owner, {owner.host(), 0});
  socket.peer().owner_ = &owner;
  socket.is_connected_ = socket.peer().is_connected_ = true;
  return socket;
}

Socket& Socket::of(int descriptor) { return sockets.at(descriptor); }

void Socket::close_all_of(const Process& owner) {
  for (Socket& socket : sockets) {
    if (socket.owner_ == &owner) socket.close();
  }
}

std::size_t Socket::write(std::string_view bytes) {
  bytes = bytes.substr(0, window_);
  if (bytes.empty() || is_reset_) return 0;
  window_ -= bytes.size();
  add_to_trace(bytes);
  const std::size_t split =
      network_rng().one_in(kSplitOneIn) ? network_rng().below(bytes.size()) : 0;
  if (split > 0) send(Kind::kData, bytes.substr(0, split));
  send(Kind::kData, bytes.substr(split));
  return bytes.size();
}

std::size_t Socket::read(std::span<std::uint8_t> into) {
  const std::size_t size = input_.copy(reinterpret_cast<char*>(into.data()), into.size());
  input_.erase(0, size);
  if (std::exchange(peer().window_, peer().window_ + size) == 0) peer().notify();
  return size;
}

void Socket::shut_down() {
  if (!std::exchange(is_shut_down_, true) && !is_reset_) send(Kind::kEnd);
}

// What was written before still arrives, however late.
void Socket::close() {
  if (std::exchange(is_closed_, true)) return;
  changed_ = nullptr;
  if (!is_connected_) lose_unsent();
  if (!is_connected_ || has_input())
    reset();
  else
    shut_down();
  std::string().swap(input_);
}

void Socket::reset() {
  if (std::exchange(is_reset_, true)) return;
  send(Kind::kReset);
  notify();
}

void Socket::send(Kind kind, std::string_view bytes) {
  if (!link_->has_power) return;
  const Time delay =
      network_rng().between(50, 300) + link_->delay - network_rng().below(link_->delay / 10 + 1);
  in_flight_.push_back({kind, now() + delay, std::string(bytes)});
  if (!std::exchange(is_delivering_, true)) deliver_after(delay);
}

void Socket::deliver_after(Time delay) {
  after(delay, [this] { deliver(); });
}

void Socket::deliver() {
  if (link_->is_blocked) return link_->stalled.push_back(this);
  for (; !in_flight_.empty() && in_flight_.front().arrival <= now(); in_flight_.pop_front()) {
    const Segment& segment = in_flight_.front();
    const auto* const filter =
        find_filter(*this, segment.kind == Kind::kConnect, segment.bytes.size());
    if (filter == nullptr) {
      peer().receive(segment);
    } else if (!filter->rejects) {
      return link_->stalled.push_back(this);
    } else {
      in_flight_.clear();
      is_reset_ = true;
      notify();
      break;
    }
  }
  is_delivering_ = !in_flight_.empty();
  if (is_delivering_) deliver_after(in_flight_.front().arrival - now());
}

void Socket::receive(const Segment& segment) {
  if (is_closed_ || is_reset_) {
    const bool is_resetting = !in_flight_.empty() && in_flight_.back().kind == Kind::kReset;
    if (segment.kind != Kind::kReset && !is_resetting) send(Kind::kReset);
    return;
  }
  switch (segment.kind) {
    case Kind::kConnect:
      return accept();
    case Kind::kAccept:
      is_connected_ = true;
      break;
    case Kind::kData:
      input_ += segment.bytes;
      break;
    case Kind::kEnd:
      has_ended_ = true;
      break;
    case Kind::kReset:
      is_reset_ = true;
      break;
  }
  notify();
}

void Socket::accept() {
  for (auto& ports = listening_ports[address_.text()]; !ports.empty();) {
    const auto port =
        ports.begin() + static_cast<std::ptrdiff_t>(network_rng().below(ports.size()));
    if (port->owner->is_alive() && port->accept(descriptor_)) {
      owner_ = port->owner;
      is_connected_ = true;
      return send(Kind::kAccept);
    }
    ports.erase(port);
  }
  reset();
}

void Socket::notify() const {
  if (changed_) changed_();
}

}  // namespace andyx::simulation
