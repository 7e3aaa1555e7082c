// Owns the HTTP port for the whole life of a node, so that health checks are answered before
// storage is recovered and until the node has stopped. While the full HTTP service runs, it passes
// each new connection on to that service. The socket is never reopened, so no connection is lost in
// between.
//
// Threads: runs its own; the methods may be called from any other. Owned by Server. It uses only
// the node's config, address, tls, hold and stopping.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>

#include "protocol/net/tcp.h"
#include "protocol/net/threads.h"

namespace andyx::server {

struct Node;

class HealthListener {
 public:
  // Returns null if HTTP is off, or if its default address is unavailable, which is logged. Returns
  // an error if the address in --http-listen is unavailable.
  static Result<std::unique_ptr<HealthListener>> start(const Node& node);
  ~HealthListener();

  const net::Address& address() const { return claim_.address(); }

  // Passes new connections to `service`, which is called on the listener's thread. With an empty
  // function, the listener answers them itself again. The previous function is not called after
  // this returns.
  using Service = std::function<void(net::LooseConnection)>;
  void forward_to(Service service);

 private:
  class Connection;

  HealthListener(const Node& node, net::AddressClaim claim, std::unique_ptr<net::Loop> loop);
  void run();
  void accept(std::unique_ptr<net::Connection> connection);
  bool forward(net::Connection& connection);

  const Node& node_;
  const net::AddressClaim claim_;
  const std::unique_ptr<net::Loop> loop_;
  std::unique_ptr<net::Listener> listener_;
  std::map<std::uint64_t, std::unique_ptr<Connection>> connections_;  // oldest first
  std::uint64_t next_id_ = 0;
  std::array<std::uint8_t, 4'096> buffer_{};
  std::mutex service_mutex_;
  Service service_;
  net::Thread thread_;
};

}  // namespace andyx::server
