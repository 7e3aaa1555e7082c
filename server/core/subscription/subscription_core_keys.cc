// How a SubscriptionCore delivers messages in the order of their keys.
#include <algorithm>
#include <utility>

#include "protocol/base/injected_fault.h"
#include "server/core/subscription/subscription_core_take.h"

namespace andyx::server {
namespace {

// Ranges of a stream that touch and tell the same are one.
void sort_and_join(std::vector<SubscriptionCore::DeliveredRange>& out, std::size_t from) {
  if (out.size() - from < 2) return;
  std::sort(out.begin() + static_cast<std::ptrdiff_t>(from), out.end(),
            [](const auto& a, const auto& b) {
              return std::pair{a.stream, a.first} < std::pair{b.stream, b.first};
            });
  std::size_t to = from;
  for (std::size_t i = from + 1; i < out.size(); ++i) {
    auto& last = out[to];
    const auto& next = out[i];
    if (next.stream == last.stream && next.first == last.last + 1 &&
        next.delivered_before == last.delivered_before &&
        next.first_delivered_us == last.first_delivered_us)
      last.last = next.last;
    else
      out[++to] = next;
  }
  out.resize(to + 1);
}

}  // namespace

// Fresh messages, in order; those whose stream cannot take them now are set aside.
void SubscriptionCore::take_fresh_keyed(Take& take) {
  const Offset end = std::min({take.end(), committed_, keys_->first_unread()});
  next_ = next_fresh();
  const std::uint64_t messages = next_ < end ? end - next_ : 0;
  const std::uint64_t chunk = std::max<std::uint64_t>(
      (messages + streams_.able() - 1) / std::max<std::size_t>(streams_.able(), 1), 1);
  Stream* anybody = nullptr;  // who gets what has no key, or a free exclusive one
  std::uint64_t left = 0;     // of the chunk
  while (next_ < end && streams_.able() > 0 && window() > 0 && !take.full()) {
    if (!take_fresh_keyed_one(take, chunk, left, anybody)) break;
    next_ = std::min(next_fresh(), committed_);
  }
  sort_and_join(take.out, take.first_range);
}

// The message at next_. False: not now.
bool SubscriptionCore::take_fresh_keyed_one(Take& take, std::uint64_t chunk, std::uint64_t& left,
                                            Stream*& anybody) {
  const Offset offset = next_;
  const std::uint32_t key = take.batch.key_of(offset);
  if (retries_.later().contains(offset)) {  // since a restart: it holds up what follows of its key
    if (key != 0) keys_->learn(offset, key, false);
    ++next_;
    return true;
  }
  if (!due(take.batch, offset)) return pass(take.batch, offset, offset);
  if (keys_->deferred().contains(key)) {
    keys_->defer(offset, key);
    ++next_;
    return true;
  }
  Stream* stream = nullptr;
  std::optional<StreamId> target = KeyOrder::kAnybody;
  if (key != 0) target = keys_->blocked(key) ? std::nullopt : keys_->target(key);
  if (target == KeyOrder::kAnybody) {
    if (left == 0 || StreamTable::room(*anybody, take.offer) == 0) {
      anybody = streams_.next(take.offer, 0);
      left = chunk;
    }
    if (anybody == nullptr) return false;
    --left;
    stream = anybody;
  } else if (target) {
    stream = streams_.find(*target);
    if (stream != nullptr && StreamTable::room(*stream, take.offer) == 0) stream = nullptr;
  }
  if (stream == nullptr) {
    if (look_ahead_full()) return false;
    keys_->park(offset, key);
    ++next_;
    return true;
  }
  const std::uint64_t before = take.taken.messages;
  next_ = emit(offset, offset, *stream, take);
  if (has_exclusive_keys() && injected(InjectedFault::kAcquiredKeyStaysFree)) return true;
  if (take.taken.messages > before) keys_->hold(offset, key, stream->id);
  return true;
}

std::optional<Offset> SubscriptionCore::next_redelivery_keyed() const {
  if (has_exclusive_keys()) {
    // After a restart, an unread message must wait until the keys before it are known again.
    const Offset oldest =
        std::min(keys_->next_for(KeyOrder::kAnybody, 0).value_or(kNoOffset), keys_->first_unread());
    return oldest < next_fresh() ? std::optional(oldest) : std::nullopt;
  }
  for (const Offset from : {redelivery_from_, Offset{0}}) {
    std::optional<Offset> first = keys_->next_for(KeyOrder::kAnybody, from);
    for (const Stream& stream : streams_) {
      if (!stream.able()) continue;
      const auto next = keys_->next_for(stream.id, from);
      if (next && (!first || *next < *first)) first = next;
    }
    if (first) return first;
  }
  return std::nullopt;
}

// Waiting and set aside: whatever is the first of its key, and its stream can take it. Delivering
// it may make the next of the key the first.
void SubscriptionCore::take_waiting_keyed(Offset from, Take& take) {
  redelivery_from_ = take.end();
  const auto next = [&](StreamId stream, Offset at) {
    const auto found = keys_->next_for(stream, at);
    return found && *found < take.end() ? found : std::nullopt;
  };
  for (auto at = next(KeyOrder::kAnybody, from); at; at = next(KeyOrder::kAnybody, *at + 1)) {
    const std::uint32_t key = take.batch.key_of(*at);
    if (key != 0) {
      keys_->learn(*at, key, true);
      continue;
    }
    const auto* waiting = retries_.waiting().lower(*at);
    Stream* stream = take.full() ? nullptr : streams_.next(take.offer, waiting->value.avoid);
    if (stream == nullptr) {
      redelivery_from_ = std::min(redelivery_from_, *at);
      break;
    }
    emit_waiting_keyed(*at, 0, *stream, take);
  }
  for (Stream& stream : streams_) {
    for (auto at = next(stream.id, from); at; at = next(stream.id, *at + 1)) {
      if (take.full() || StreamTable::room(stream, take.offer) == 0) {
        redelivery_from_ = std::min(redelivery_from_, *at);
        break;
      }
      emit_waiting_keyed(*at, take.batch.key_of(*at), stream, take);
    }
  }
  sort_and_join(take.out, take.first_range);
}

// Delivers the first pending message of each free key, and the messages without a key.
void SubscriptionCore::take_waiting_exclusive(Offset from, Take& take) {
  const Offset read_end = std::min(take.end(), next_fresh());
  for (Offset at = keys_->first_unread(); from <= at && at < read_end; at = keys_->first_unread())
    keys_->read(at, take.batch.key_of(at), retries_.waiting().contains(at));
  const Offset end = std::min(take.end(), keys_->first_unread());
  Stream* const stream = streams_.next(take.offer, 0);
  while (stream != nullptr && StreamTable::room(*stream, take.offer) > 0 && !take.full()) {
    const Offset at = keys_->next_for(KeyOrder::kAnybody, from).value_or(kNoOffset);
    if (at >= end) break;
    emit_waiting_keyed(at, keys_->key_of(at), *stream, take);
  }
  sort_and_join(take.out, take.first_range);
}

void SubscriptionCore::emit_waiting_keyed(Offset offset, std::uint32_t key, Stream& stream,
                                          Take& take) {
  const std::uint64_t before = take.taken.messages;
  emit(offset, offset, stream, take);
  retries_.remove_waiting({offset, offset});
  if (take.taken.messages > before)
    keys_->hold(offset, key, stream.id);
  else
    keys_->forget(offset);  // it is dead
}

// ---- Keys that wait for a retry ----

bool SubscriptionCore::look_ahead_full() const {
  return keys_ && keys_->parked().offsets() >= key_look_ahead_;
}

// Makes room for other keys. Keys that only wait for a slow consumer are not deferred: the full
// look-ahead is their back-pressure.
void SubscriptionCore::defer_backlog() {
  for (const Offset offset : keys_->take_backlog()) {
    if (!may_defer(offset)) continue;
    retries_.remove_waiting({offset, offset});
    keys_->defer(offset, keys_->key_of(offset));
  }
}

// Deferred messages do not count against window(), so any state that stays behind for them needs a
// bound of its own.
bool SubscriptionCore::may_defer(Offset offset) const {
  if (keys_->parked().contains(offset)) return true;
  return retries_.waiting().contains(offset) && keys_->taken_back().contains(offset) &&
         !cursor_.history().contains(offset) && !due_.matured().contains(offset) &&
         keys_->taken_back().size() + retries_.suspects().doubts().size() <=
             2 * std::size_t{limits::kMaxAnsweredRanges};
}

// The fresh lane reads the backlog of released keys before it continues with new messages.
std::optional<Offset> SubscriptionCore::next_deferred() const {
  return keys_ ? keys_->deferred().next() : std::nullopt;
}

// The message at the floor always joins, so the backlog drains even if the answered set is full.
bool SubscriptionCore::may_restore(Offset offset) const {
  return !look_ahead_full() && (window() >= 2 || cursor_.joins_answered(offset, offset));
}

// Parks the batch's messages of released keys; the redelivery lane delivers them.
void SubscriptionCore::reread_deferred(const Take& take) {
  while (const auto offset = next_deferred()) {
    if (*offset < take.batch.base_offset || *offset >= take.end()) return;
    const std::uint32_t key = take.batch.key_of(*offset);
    // Compaction has removed this message. The shell settles it when it is wanted.
    if (key == 0 && take.batch.open != nullptr) return;
    if (keys_->deferred().released(key) && !may_restore(*offset)) return;
    keys_->reread(key);
  }
}

// Returns true if answering `range` adds a range that window() has not reserved. A late answer to a
// message that was taken back from `stream` is ignored, so it adds none.
bool SubscriptionCore::splits_deferred(const OffsetRange& range, StreamId stream) const {
  const auto* deferred = keys_ ? keys_->deferred().ranges().lower(range.first) : nullptr;
  if (deferred == nullptr || deferred->first > range.last) return false;
  const Offset first = std::max(deferred->first, range.first);
  const auto* late = keys_->taken_back().lower(first);
  if (late != nullptr && late->first <= first && late->value == stream) return false;
  return !cursor_.joins_answered(range.first, range.last);
}

}  // namespace andyx::server
