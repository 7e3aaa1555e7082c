// What a session is told without having asked, and whether it takes more. A way in implements it
// for each of its connections: it writes the event in its protocol and brings it to the connection.
//
// Threads: as the methods say. Shared by the partitions that deliver to the session, on any loop;
// outlives the connection.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <span>

#include "protocol/base/error.h"
#include "protocol/base/ids.h"
#include "protocol/base/limits.h"
#include "server/core/subscription/coordinator_core.h"
#include "server/core/subscription/outgoing.h"

namespace andyx::server {

// How much partitions on other loops may still send before the connection has taken what it has.
// Atomics: no lock on the way of a message.
struct DeliveryGate {
  std::atomic<bool> congested{false};      // its send queue is over the bound
  std::atomic<bool> over_quota{false};     // its client has to wait
  std::atomic<bool> counted{false};        // towards a quota: no more than needed is on its way
  std::atomic<std::size_t> in_transit{0};  // bytes between a partition's loop and the connection's
  std::atomic<bool> someone_waits{false};  // a partition stopped for it and wants to be told

  static constexpr std::size_t kMaxInTransitBytes = 4 * limits::kMiB;
  static constexpr std::size_t kMaxCountedBytes = 64 * limits::kKiB;
  bool open() const {
    return !congested.load(std::memory_order_relaxed) &&
           !over_quota.load(std::memory_order_relaxed) &&
           in_transit.load(std::memory_order_relaxed) <
               (counted.load(std::memory_order_relaxed) ? kMaxCountedBytes : kMaxInTransitBytes);
  }
  // The same for a partition: after false, Session::wake_streams tells it when that is over.
  bool open_or_wait() {
    if (open()) return true;
    someone_waits.store(true);
    return open();
  }
};

class SessionEvents {
 public:
  virtual ~SessionEvents() = default;

  // ---- On the loop of the stream's partition; `stream` is the number that the session gave it.
  virtual void deliver(std::uint32_t stream, Outgoing messages) = 0;
  // Reports that the stream no longer holds these messages. docs/protocol.md describes the reasons.
  enum class Withdrawal : std::uint8_t { kTakenBack, kLost, kFinished };
  virtual void withdrawn(std::uint32_t stream, Withdrawal why,
                         std::span<const protocol::OffsetRange> ranges) = 0;
  // Reports that a pause of the subscription has started or ended, for consumers that prefetch.
  virtual void pause_changed(std::uint32_t /*stream*/, bool /*is_paused*/) {}
  // The stream was ended by the server.
  virtual void stream_ended(std::uint32_t stream, const Error& reason) = 0;

  // ---- On the session's own loop, of a consumer that it has attached.
  // The partitions that it has now, all of them.
  virtual void assigned(SubscriptionId subscription, std::uint64_t attach_epoch,
                        std::span<const PartitionGrant> grants) = 0;
  virtual void detached(SubscriptionId subscription, std::uint64_t attach_epoch,
                        const Error& reason) = 0;

  // It may not go on: its connection ends, once it was told why.
  virtual void end(const Error& reason) = 0;

  DeliveryGate gate;
};

}  // namespace andyx::server
