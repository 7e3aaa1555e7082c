// Divides a node's memory among its clients: it limits each use to a share, makes work wait if its
// share is full, and disconnects stalled clients if waiting does not help. Frontends use it through
// ConnectionMemory. The shares are separate, so stalled consumers do not stop producers.
//
// Thread-safe, unless a method says otherwise. Node owns it, and the first BrokerLoop creates it.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <string_view>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "server/base/config.h"
#include "server/base/memory_budget.h"
#include "server/broker/memory/memory_gate.h"
#include "server/broker/memory/read_ahead_shares.h"
#include "server/broker/memory/write_window.h"
#include "server/core/partition/dedup_memory.h"

namespace andyx::server {

class ConnectionMemory;
class CoreLoop;

// What work can wait for. Each share has one gate.
enum class Share : std::uint8_t {
  kReceive,  // large requests while they arrive
  kWrite,    // requests in flight, limited by the write window
  kProxy,    // requests on their way to another node
  kSend,     // reads from disk, and the responses and deliveries that wait to be sent
};
inline constexpr std::array<std::string_view, 4> kShareNames{"receive", "write", "proxy", "send"};

enum class Direction : std::uint8_t { kInbound, kOutbound };

class MemoryGovernor {
 public:
  // Sets the capacity of `budget`, which must outlive the governor.
  MemoryGovernor(MemoryBudget& budget, const Config& config);

  std::uint64_t limit_bytes() const { return limit_bytes_; }
  DedupMemory& dedup_memory() { return dedup_memory_; }
  MemoryGate& gate(Share share) { return gates_[static_cast<std::size_t>(share)]; }
  const MemoryGate& gate(Share share) const { return gates_[static_cast<std::size_t>(share)]; }

  // Returns whether connections must keep their receive buffers small.
  bool limits_receive_buffers() const {
    return budget_.used_bytes(MemoryKind::kReceiving) >= gate(Share::kReceive).limit_bytes();
  }
  // Returns whether connections must keep their send queues short.
  bool limits_send_queues() const {
    return budget_.used_bytes(MemoryKind::kResponses) >= gate(Share::kSend).limit_bytes() / 4;
  }
  // Returns whether subscriptions must read little at a time, and drop what they cannot deliver.
  bool limits_read_ahead() const {
    return gate(Share::kSend).used_bytes() >= gate(Share::kSend).limit_bytes() / 4;
  }
  ReadAheadShares& read_ahead_shares() { return read_ahead_shares_; }
  // Returns whether the requests that wait for quotas have used up their share.
  bool limits_throttled_requests() const {
    return budget_.used_bytes(MemoryKind::kThrottled) > max_throttled_bytes_;
  }

  // Counts Kafka groups and transactional ids. The shares of clients shrink as these grow.
  [[nodiscard]] MemoryCharge charge_groups() { return groups_.charge(MemoryKind::kRequests); }
  std::size_t group_bytes() const { return groups_.used_bytes(); }
  // Stored and parsed schemas count in the same way.
  void set_schema_bytes(std::size_t bytes) { schema_bytes_ = bytes; }
  std::size_t schema_bytes() const { return schema_bytes_; }

  // Grants memory that was freed, at the end of the loop's turn. On the thread of `loop`.
  void memory_freed(CoreLoop& loop);
  // Reports how long a write took.
  void wrote(std::uint64_t took_us);
  // Call it every 20 ms on the thread of each loop, with the age of its oldest unfinished write.
  void short_tick(CoreLoop& loop, std::uint64_t oldest_write_us);
  // Drops all waiting work. Call it after the loops have stopped, and before they are destroyed.
  void release();

  // Returns whether work has recently waited for half a second or longer.
  bool overloaded() const { return overloaded_.load(std::memory_order_relaxed); }
  std::uint64_t disconnects() const { return disconnects_.load(std::memory_order_relaxed); }

 private:
  friend class ConnectionMemory;

  // Only `largest_stalled_bytes` is used by other threads than the loop's.
  struct alignas(64) LoopState {
    std::unordered_map<std::uint64_t, ConnectionMemory*> connections;  // by session id
    std::unordered_set<std::uint64_t> polled;                          // checked at the next tick
    std::uint64_t ticks = 0;
    bool grant_scheduled = false;
    std::array<std::atomic<std::size_t>, 2> largest_stalled_bytes{};  // by Direction
  };

  void grant(std::uint64_t now_ms);
  bool is_exhausted(Direction direction) const;
  void shrink_receive_buffers(LoopState& state);
  void disconnect_stalled(LoopState& state, Direction direction, std::uint64_t now_ms);
  void adjust_write_window();
  void adjust_shares();
  void report_overload(std::uint64_t now_ms);

  MemoryBudget& budget_;
  const std::uint64_t limit_bytes_;
  DedupMemory dedup_memory_{DedupMemory::limits_for(limit_bytes_)};
  const std::size_t capacity_bytes_, max_throttled_bytes_;
  // Reservations are counted apart from the buffers of connections that wait for one. Those buffers
  // could otherwise fill the share, and no request would ever be received completely.
  MemoryBudget reservations_;
  MemoryBudget groups_;
  ReadAheadShares read_ahead_shares_;
  std::atomic<std::size_t> schema_bytes_{0};
  std::array<MemoryGate, kShareNames.size()> gates_;
  std::vector<LoopState> loops_;  // by the index of the loop
  std::atomic<std::uint64_t> fastest_write_us_{std::numeric_limits<std::uint64_t>::max()};
  std::atomic<bool> disk_late_{false}, overloaded_{false};
  std::atomic<std::uint64_t> disconnects_{0};

  // These belong to the first loop.
  WriteWindow window_;
  std::size_t adjusted_for_bytes_ = 0;
  std::uint64_t write_waits_ = 0;
  std::uint64_t overloaded_until_ms_ = 0, next_warning_ms_ = 0;
  bool warned_ = false;
};

}  // namespace andyx::server
