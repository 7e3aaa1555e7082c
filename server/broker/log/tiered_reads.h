// A partition's reads of tiered messages for clients. They take turns with those of other tenants
// for the threads of the store, equal ones share a thread, and their failures are logged.
//
// Thread: the partition's loop. Owned by PartitionReader.
#pragma once

#include <cstddef>
#include <list>
#include <map>
#include <memory>
#include <string_view>
#include <vector>
#include "server/broker/log/read_ahead.h"
#include "server/broker/log/read_request.h"
#include "server/broker/source/fair_turns.h"
#include "server/broker/source/remote_log.h"

namespace andyx::server {

class PartitionLog;

// The state of a reader at an unreadable offset (see blocked_reason.h).
inline constexpr std::string_view kWaitsForObjectStore = "waiting for the object store";

class TieredReads {
 public:
  struct Wanted {
    Offset offset = 0;
    std::size_t max_bytes = 0;
    LogView view = LogView::kCommitted;
    auto operator<=>(const Wanted&) const = default;
  };

  TieredReads(const PartitionLog& partition, PartitionReader& reader)
      : partition_(partition), reader_(reader) {}

  bool holds(Offset offset) const;
  // Calls `done` on this loop, but never immediately, and only if `caller` still exists. The
  // download continues in any case.
  void read(const Wanted& wanted, std::weak_ptr<const void> caller, RunRead done);
  // Works like RemoteLog::messages_end(), and calls `done` on this loop.
  void find_messages_end(Offset to, Done<Offset> done);
  bool is_reading(const Wanted& wanted) const { return reads_.contains(wanted); }
  // Returns whether the cache has room for another block, besides those that this tenant awaits.
  bool has_room() const;

  // These work like those of RemoteLog.
  Result<LogRun> read_cached(Offset offset, std::size_t max_bytes, Isolation isolation) const;
  bool is_cached(Offset offset) const { return remote().cached_block(offset).has_value(); }
  void prefetch(Offset offset) const { remote().prefetch_from(offset); }
  void pass(Offset offset) const { remote().pass(offset); }
  bool is_unreadable(Offset offset) const { return remote().is_unreadable(offset); }

 private:
  struct Waiter {
    std::weak_ptr<const void> caller;
    RunRead done;
  };
  struct Read {
    std::shared_ptr<FairTurns::Turn> turn;
    std::vector<Waiter> waiters;
  };

  RemoteLog remote() const;
  // Returns null on a node without a store, where it calls `start` immediately.
  std::shared_ptr<FairTurns::Turn> take_turn(net::Task start) const;
  void finish(const Wanted& wanted, const Result<LogRun>& run);
  void log_failure(Offset offset, const Error& error) const;

  const PartitionLog& partition_;
  PartitionReader& reader_;
  std::map<Wanted, Read> reads_;  // each ends within seconds of getting its turn
  std::list<std::shared_ptr<FairTurns::Turn>> lookups_;  // one for each request in flight
};

}  // namespace andyx::server
