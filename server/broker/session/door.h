// A way in to one loop: a listener and its connections, in one protocol. Each connection has a
// Session. Owned by the loop, every call on its thread.
#pragma once

#include "protocol/base/error.h"

namespace andyx::server {

class Door {
 public:
  virtual ~Door() = default;
  virtual void short_tick() = 0;    // every 20 ms
  virtual void every_second() = 0;  // looks for silent connections
  virtual void take_no_more() = 0;  // new connections are refused
  // The same, and those that are there end when what is queued for them was sent.
  virtual void close(const Error& why) = 0;
  // Closes the connections of clients, but keeps listening and keeps those of other nodes.
  virtual void disconnect_clients(const Error& why) = 0;
  // The loop has ended: lets go of the connections. What is still answered goes nowhere.
  virtual void loop_ended() = 0;
};

}  // namespace andyx::server
