#include "server/core/transaction/transactional_ids.h"

#include <algorithm>
#include <cassert>
#include <utility>

#include "server/core/base/future_times.h"

namespace andyx::server {

std::size_t TransactionalIds::bytes_of(const TransactionKey& key) { return 192 + key.id.size(); }

TransactionalIds::Entry TransactionalIds::unpack(TransactionKey key, const Packed& packed) {
  return {.stored = {.key = std::move(key),
                     .producer = {packed.producer, packed.epoch},
                     .previous = {packed.previous, packed.previous_epoch},
                     .timeout_ms = packed.timeout_ms,
                     .state = packed.state,
                     .number = packed.number,
                     .owner = {packed.owner, packed.owner_epoch},
                     .forced = packed.forced,
                     .started_us = packed.started_us,
                     .updated_us = packed.updated_us},
          .connection = packed.connection};
}

std::optional<TransactionalIds::Entry> TransactionalIds::find(const TransactionKey& key) const {
  const auto space = namespaces_.find(key.name_space);
  if (space == namespaces_.end()) return std::nullopt;
  const auto id = space->second.ids.find(key.id);
  if (id == space->second.ids.end()) return std::nullopt;
  return unpack(key, id->second);
}

void TransactionalIds::put(const Entry& entry) {
  const StoredTransaction& stored = entry.stored;
  Namespace& space = namespaces_[stored.key.name_space];
  const Packed packed{.producer = stored.producer.id,
                      .previous = stored.previous.id,
                      .owner = stored.owner.id,
                      .number = stored.number,
                      .started_us = stored.started_us,
                      .updated_us = stored.updated_us,
                      .connection = entry.connection,
                      .epoch = stored.producer.epoch,
                      .previous_epoch = stored.previous.epoch,
                      .owner_epoch = stored.owner.epoch,
                      .timeout_ms = stored.timeout_ms,
                      .state = stored.state,
                      .forced = stored.forced};
  const auto [id, added] = space.ids.insert_or_assign(stored.key.id, packed);
  space.newest_us = std::max(space.newest_us, stored.updated_us);
  if (!added) return;
  ledger_.change(tenant_in(stored.key.name_space), 0, bytes_of(stored.key));
  if (!space.by_use.empty()) space.enqueue(stored.updated_us, id);
}

void TransactionalIds::erase(const TransactionKey& key) {
  const auto space = namespaces_.find(key.name_space);
  if (space == namespaces_.end() || space->second.ids.erase(key.id) == 0) return;
  space->second.by_use.clear();
  ledger_.change(tenant_in(key.name_space), bytes_of(key), 0);
}

void TransactionalIds::for_each(const TransactionQuery& query, const TransactionKey& after,
                                const std::function<bool(const StoredTransaction&)>& visit) const {
  for (auto space = namespaces_.lower_bound(std::max(query.name_space, after.name_space));
       space != namespaces_.end(); ++space) {
    if (!query.name_space.empty() && space->first != query.name_space) return;
    const Ids& ids = space->second.ids;
    for (auto at = space->first == after.name_space ? ids.upper_bound(after.id) : ids.begin();
         at != ids.end(); ++at) {
      const auto& [id, packed] = *at;
      if (query.producer_id != 0 && query.producer_id != packed.producer &&
          query.producer_id != packed.owner)
        continue;
      if (!visit(unpack({space->first, id}, packed).stored)) return;
    }
  }
}

void TransactionalIds::Namespace::enqueue(TimeUs used_us, Ids::iterator id) {
  by_use.push_back({used_us, id});
  std::ranges::push_heap(by_use, std::greater(), &Queued::used_us);
  newest_us = std::max(newest_us, used_us);
}

std::optional<std::string> TransactionalIds::Namespace::take_idle(TimeUs now_us, TimeUs idle_us) {
  // The heap is built after loading, and again after the clock was set back.
  if (by_use.empty() || is_future(newest_us, now_us)) {
    by_use.clear();
    newest_us = 0;
    for (auto id = ids.begin(); id != ids.end(); ++id) {
      const TimeUs used_us = id->second.updated_us;
      enqueue(is_future(used_us, now_us) ? now_us : used_us, id);
    }
  }
  assert(by_use.size() == ids.size());
  while (!by_use.empty() && by_use.front().used_us <= now_us - idle_us) {
    std::ranges::pop_heap(by_use, std::greater(), &Queued::used_us);
    const auto [queued_us, id] = by_use.back();
    by_use.pop_back();
    const TimeUs used_us = is_open(id->second.state) ? now_us - idle_us + 1 : id->second.updated_us;
    if (used_us <= queued_us || is_future(used_us, now_us)) return std::move(ids.extract(id).key());
    enqueue(used_us, id);
  }
  return std::nullopt;
}

std::vector<TransactionKey> TransactionalIds::expire(std::string_view tenant, TimeUs now_us,
                                                     TimeUs idle_us, std::size_t at_most) {
  std::vector<TransactionKey> expired;
  for (auto space = namespaces_.lower_bound(tenant);
       space != namespaces_.end() && space->first.starts_with(tenant);) {
    const std::string_view owner = tenant_in(space->first);
    while (expired.size() < at_most && (tenant.empty() || owner == tenant)) {
      auto id = space->second.take_idle(now_us, idle_us);
      if (!id) break;
      expired.push_back({space->first, std::move(*id)});
      ledger_.change(owner, bytes_of(expired.back()), 0);
    }
    space = space->second.ids.empty() ? namespaces_.erase(space) : std::next(space);
  }
  return expired;
}

}  // namespace andyx::server
