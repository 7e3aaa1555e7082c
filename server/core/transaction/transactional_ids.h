// All transactional ids of one coordinator in a compact form, without the participants of their
// transactions. Pure; one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/core/base/tenant_ledger.h"
#include "server/core/transaction/transaction_requests.h"

namespace andyx::server {

class TransactionalIds {
 public:
  struct Entry {
    StoredTransaction stored;
    std::uint64_t deadline_ms = 0;  // of an ongoing transaction; it is not kept here
    std::uint64_t connection = 0;   // the newest that has changed it in this epoch
  };

  explicit TransactionalIds(std::size_t max_tenant_bytes) : ledger_(max_tenant_bytes) {}
  TransactionalIds(const TransactionalIds&) = delete;
  TransactionalIds& operator=(const TransactionalIds&) = delete;

  // Returns the memory that an id takes.
  static std::size_t bytes_of(const TransactionKey& key);
  const TenantLedger& ledger() const { return ledger_; }

  std::optional<Entry> find(const TransactionKey& key) const;
  // Adds or replaces an id, whatever the limit.
  void put(const Entry& entry);
  void erase(const TransactionKey& key);
  // Visits the ids after `after` that have the query's namespace and producer, in ascending order,
  // until `visit` returns false.
  void for_each(const TransactionQuery& query, const TransactionKey& after,
                const std::function<bool(const StoredTransaction&)>& visit) const;

  // Erases up to `at_most` ids of one tenant, or of all if it is empty, that have had no open
  // transaction for `idle_us`. Within a namespace, the least recently used ones are first.
  std::vector<TransactionKey> expire(std::string_view tenant, TimeUs now_us, TimeUs idle_us,
                                     std::size_t at_most);

 private:
  struct Packed {
    ProducerId producer, previous, owner;
    TransactionNumber number;
    TimeUs started_us, updated_us;
    std::uint64_t connection;
    std::uint32_t epoch, previous_epoch, owner_epoch;
    std::int32_t timeout_ms;
    TransactionState state;
    bool forced;
  };
  using Ids = std::map<std::string, Packed>;
  struct Queued {
    TimeUs used_us = 0;  // a lower bound, so that using an id need not move it
    Ids::iterator id;
  };
  struct Namespace {
    Ids ids;
    std::deque<Queued> by_use;  // a heap of all ids, or empty until expire() has built it
    TimeUs newest_us = 0;       // in the heap, or of a later use

    void enqueue(TimeUs used_us, Ids::iterator id);
    std::optional<std::string> take_idle(TimeUs now_us, TimeUs idle_us);
  };

  static Entry unpack(TransactionKey key, const Packed& packed);

  std::map<std::string, Namespace, std::less<>> namespaces_;
  TenantLedger ledger_;
};

}  // namespace andyx::server
