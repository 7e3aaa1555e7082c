// The fetch sessions of a node. A tenant can use 1/16 of memory-limit for them. Beyond that, its
// clients send full requests. A session ends after two idle minutes.
//
// Thread: any. Shared by all Kafka doors.
#pragma once

#include <expected>
#include <list>
#include <memory>
#include <mutex>
#include <string>
#include <unordered_map>

#include "server/base/memory_budget.h"
#include "server/core/base/tenant_ledger.h"
#include "server/kafka/data/fetch_session.h"
#include "server/kafka/exchange.h"

namespace andyx::server::kafka {

class FetchSessionCache {
 public:
  struct Borrowed {
    std::int32_t id = 0;  // 0: the request has no session
    std::unique_ptr<FetchSession> session;
  };

  explicit FetchSessionCache(std::size_t memory_limit_bytes) : ledger_(memory_limit_bytes / 16) {}

  // Applies the request to its session, or to a new one. No other request can use that session
  // until give_back(). Call it on the connection's loop.
  std::expected<Borrowed, wire::ErrorCode> borrow(Exchange& exchange,
                                                  const wire::FetchRequest& request);
  // Ends the session if `borrowed` has only its id.
  void give_back(Borrowed borrowed);
  void expire();

 private:
  struct Slot {
    std::int32_t id = 0, next_epoch = 1;
    std::string owner;  // the namespace and the user
    bool uses_topic_ids = false;
    std::unique_ptr<FetchSession> session{};
    MemoryCharge memory;
    std::uint64_t used_ms = 0;
  };
  using Slots = std::list<Slot>;

  Borrowed create(Exchange& exchange, const wire::FetchRequest& request);
  Slots::iterator find(std::int32_t id, const std::string& owner);
  bool resize(Slots::iterator slot, std::size_t bytes);
  void erase(Slots::iterator slot);

  std::mutex mutex_;
  Slots slots_;  // the least recently used one first
  std::unordered_map<std::int32_t, Slots::iterator> by_id_;
  TenantLedger ledger_;
};

inline constexpr std::int16_t kFetchTopicIdVersion = 13;

}  // namespace andyx::server::kafka
