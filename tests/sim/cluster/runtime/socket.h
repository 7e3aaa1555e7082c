// One end of a simulated TCP connection, as the kernel sees it. Its functions never block. Sockets
// are never destroyed, and descriptors are not reused.
#pragma once

#include <functional>
#include <list>
#include <span>
#include <string>
#include <string_view>

#include "protocol/net/tcp.h"
#include "tests/sim/cluster/runtime/scheduler.h"

namespace andyx::simulation {

struct Link;

// A port of a process. If several listen on one address, each connection goes to a random one.
struct ListeningPort {
  Process* owner = nullptr;
  net::Address address;
  // Returns false if it has stopped listening. It is called outside of all fibers.
  std::function<bool(int descriptor)> accept;
};

class Socket {
 public:
  // The socket later becomes connected, or is reset if nothing listens at `address`.
  static Socket& connect(Process& owner, const net::Address& address);
  static void listen(ListeningPort port);
  // Returns one end of a connection within the process.
  static Socket& create_pair(Process& owner);
  static Socket& of(int descriptor);
  static void close_all_of(const Process& owner);

  int descriptor() const { return descriptor_; }
  Socket& peer() const { return of(descriptor_ ^ 1); }
  const net::Address& address() const { return address_; }
  bool is_connected() const { return is_connected_; }
  bool is_reset() const { return is_reset_; }
  bool has_input() const { return !input_.empty(); }
  // Returns whether the peer sends nothing after the present input.
  bool has_ended() const { return has_ended_ || is_reset_; }

  // Sets what is called if one of the above changes or there is room to write. It must not wait.
  void watch(std::function<void()> changed) { changed_ = std::move(changed); }
  // These return the number of bytes. The peer's window limits a write.
  std::size_t write(std::string_view bytes);
  std::size_t read(std::span<std::uint8_t> into);
  void shut_down();
  void close();

  // These are for network.h.
  void reset();
  void lose_unsent() { in_flight_.clear(); }
  void deliver_after(Time delay);

 private:
  enum class Kind : std::uint8_t { kConnect, kAccept, kData, kEnd, kReset };
  struct Segment {
    Kind kind;
    Time arrival;
    std::string bytes;
  };

  static Socket& create(Process& owner, const net::Address& to);
  void send(Kind kind, std::string_view bytes = {});
  void deliver();
  void receive(const Segment& segment);
  void accept();
  void notify() const;

  int descriptor_ = 0;
  Process* owner_ = nullptr;
  net::Address address_;
  Link* link_ = nullptr;  // to the peer
  std::list<Segment> in_flight_;
  std::string input_;
  std::size_t window_ = 0;  // the bytes that it may send before the peer has to read
  bool is_connected_ = false, has_ended_ = false, is_reset_ = false;
  bool is_shut_down_ = false, is_closed_ = false, is_delivering_ = false;
  std::function<void()> changed_;
};

}  // namespace andyx::simulation
