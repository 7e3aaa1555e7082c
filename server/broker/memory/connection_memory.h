// The memory of one client connection, in any protocol. The frontend reports its buffers here and
// asks before it receives or starts a request. In return it gets back-pressure that is fair among
// all connections, and it is told to disconnect a client that holds memory without progress.
//
// For each request:
//   1. reserve() as soon as its size is known, and set_received() after each read;
//   2. may_start() once it is complete, if it writes messages;
//   3. started() when it has been handed to an operation.
// If reserve() or may_start() returns false, stop reading, and ask again in check_memory(). A
// request that has a reservation can always be received completely, so this cannot deadlock.
//
// Connections of other nodes are counted, but never wait and are never disconnected.
//
// Thread: the connection's loop. It must be destroyed before its session.
#pragma once

#include <cstddef>
#include <cstdint>

#include "protocol/base/error.h"
#include "server/base/memory_budget.h"
#include "server/broker/memory/memory_governor.h"

namespace andyx::server {

class Session;

class ConnectionMemory {
 public:
  // Its methods are called from the event loop, never from within a call to ConnectionMemory.
  class Owner {
   public:
    virtual ~Owner() = default;
    // Reports the buffers again and retries what had to wait. It is called when memory has been
    // granted, and every 20 ms while the connection waits or has a long send queue.
    virtual void check_memory() = 0;
    // Closes the connection and frees its buffers. If `can_send` is false, the client has stopped
    // reading, so close immediately instead of sending `reason`.
    virtual void evict(const Error& reason, bool can_send) = 0;
  };

  // A request up to this size needs no reservation.
  static constexpr std::size_t kSmallRequestBytes = 32 << 10;

  ConnectionMemory(Session& session, Owner& owner);
  ~ConnectionMemory();
  ConnectionMemory(const ConnectionMemory&) = delete;
  ConnectionMemory& operator=(const ConnectionMemory&) = delete;

  // Reserves memory for the request that is arriving, or queues for it and returns false. A request
  // that will be passed on over another connection must use kProxy. With kReceive, such requests
  // could take all the memory that the other end needs to receive them.
  bool reserve(std::size_t request_bytes, Share share = Share::kReceive);
  // Returns the size that the receive buffer should have, or 0 if memory is plentiful.
  std::size_t receive_allowance() const;
  // Reports the capacity of the receive buffers and how much of an incomplete request they hold.
  // Pass 0 for `incomplete_bytes` while the server is the reason that nothing arrives.
  void set_received(std::size_t buffer_bytes, std::size_t incomplete_bytes);
  // Stops expecting progress until the next call of set_received().
  void pause_receiving() { incomplete_bytes_ = 0; }
  // Returns whether the receive buffer must give up the capacity that it does not use.
  bool should_shrink_buffer() const;

  struct Request {
    std::size_t bytes = 0;
    std::size_t buffered_bytes = 0;   // of later requests, which may share its turn
    std::size_t in_flight_bytes = 0;  // of earlier requests on this connection
  };
  // Returns whether a complete request may start, or queues it and returns false. `share` is
  // kWrite, or kProxy if the request goes to another node.
  bool may_start(Share share, const Request& request);
  // Releases the reservation of the request.
  void started();
  // Gives up the rest of the connection's turn. Call it when no complete request is buffered.
  void end_turn();
  // Lets waiting work use the memory of a request that has been answered.
  void answered();

  // Reports the length of the send queue. Call it before and after queuing something.
  void set_queued(std::size_t bytes);
  // Returns whether nothing large may be queued until the client has read what is queued.
  bool congested() const;
  // Reports the bytes that wait to be sent to other nodes, and whether those nodes respond.
  void set_proxied(std::size_t bytes, bool progress);

  bool waits() const { return waits_for_ != nullptr; }
  // Returns whether the connection waits in a queue that is moving.
  bool waits_for_its_turn() const;

 private:
  friend class MemoryGovernor;

  // Time is counted in ticks of the loop, so a loop that was blocked does not blame its clients.
  struct Progress {
    std::uint64_t since_tick = 0;
    std::size_t bytes = 0;
  };

  void wait(Share share, std::size_t bytes, MemoryCharge ConnectionMemory::* grant);
  void advance(Progress& progress, std::size_t bytes) const;
  void restart(Progress& progress) const { progress = {.since_tick = state_.ticks}; }
  bool is_stalled(const Progress& progress) const;
  void poll_later();
  void poll();
  std::size_t stalled_bytes(Direction direction) const;
  void disconnect(Direction direction, std::size_t bytes);

  Session& session_;
  Owner& owner_;
  MemoryGovernor& governor_;
  MemoryGovernor::LoopState& state_;
  MemoryCharge reservation_, turn_, receiving_, queued_, proxied_;
  const MemoryGate* waits_for_ = nullptr;
  std::size_t incomplete_bytes_ = 0, queued_bytes_ = 0;
  Progress received_, sent_, forwarded_;
  bool polled_ = false, evicted_ = false;
};

}  // namespace andyx::server
