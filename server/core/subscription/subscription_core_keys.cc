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

KeyOrder::Holder holder_of(const StreamTable::Stream& stream) {
  return {.stream = stream.id,
          .is_worker = stream.is_worker && !injected(InjectedFault::kWorkerSharesKey)};
}

}  // namespace

// Fresh messages, in order; those whose stream cannot take them now are set aside.
void SubscriptionCore::take_fresh_keyed(Take& take) {
  if (keys_->unread() > 0) return;
  const Offset end = std::min(take.end(), committed_);
  const Offset start = next_ = next_fresh();
  const std::uint64_t messages = next_ < end ? end - next_ : 0;
  const std::uint64_t chunk = std::max<std::uint64_t>(
      (messages + streams_.able() - 1) / std::max<std::size_t>(streams_.able(), 1), 1);
  Stream* anybody = nullptr;  // who gets what has no key, or a free one of a queue
  std::uint64_t left = 0;     // of the chunk
  while (next_ < end && streams_.able() > 0 && window() > 0 && !take.full()) {
    if (!take_fresh_keyed_one(take, chunk, left, anybody)) break;
    next_ = std::min(next_fresh(), committed_);
  }
  count_scanned(saturating_sub(next_, start));
  sort_and_join(take.out, take.first_range);
}

// The message at next_. False: not now.
bool SubscriptionCore::take_fresh_keyed_one(Take& take, std::uint64_t chunk, std::uint64_t& left,
                                            Stream*& anybody) {
  const Offset offset = next_;
  const std::uint32_t key = take.batch.key_of(offset);
  if (retries_.later().contains(offset)) {  // since a restart: it holds up what follows of its key
    if (key != 0) keys_->learn(offset, key, {.ready = false, .has_started = true});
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
    keys_->park(offset, key, cursor_.history().contains(offset));
    ++next_;
    return true;
  }
  const std::uint64_t before = take.taken.messages;
  next_ = emit(offset, offset, *stream, take);
  if (has_exclusive_keys() && injected(InjectedFault::kAcquiredKeyStaysFree)) return true;
  if (take.taken.messages > before) keys_->hold(offset, key, holder_of(*stream));
  return true;
}

std::optional<Offset> SubscriptionCore::next_redelivery_keyed() const {
  const auto first_head = [this](Offset from) {
    std::optional<Offset> first = keys_->next_for(KeyOrder::kAnybody, from);
    if (has_exclusive_keys()) return first;
    for (const Stream& stream : streams_) {
      if (!stream.able()) continue;
      const auto next = keys_->next_for(stream.id, from);
      if (next && (!first || *next < *first)) first = next;
    }
    return first;
  };
  if (!is_queue()) {
    const auto next = first_head(redelivery_from_);
    return next ? next : first_head(0);
  }
  if (keys_->unread() > 0) return keys_->first_unread();
  const auto oldest = first_head(0);
  return oldest && !awaits_scan(*oldest) ? oldest : std::nullopt;
}

// After a restart, a due job waits until the scan has found the jobs that may precede it: those
// with lower offsets, and those that have started. It does not wait for a scan that needs its room.
bool SubscriptionCore::awaits_scan(Offset head) const {
  if (head < next_ && failed_end_ <= next_) return false;
  if (!due_.matured().contains(head) || next_fresh() >= std::max(head + 1, failed_end_))
    return false;
  return !look_ahead_full() &&
         (window() >= 2 || !has_reachable_unanswered() || !locks_.held().empty());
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
      keys_->learn(*at, key, {});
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

// Delivers the first pending job of each key whose stream has room, and the jobs without a key.
void SubscriptionCore::take_waiting_jobs(Offset from, Take& take) {
  const Batch& batch = take.batch;
  const std::uint64_t unread = keys_->unread();
  for (Offset at = keys_->first_unread(); from <= at && at < take.end();
       at = keys_->first_unread()) {
    const bool has_time = batch.delayed && !batch.bytes.empty();
    keys_->read(at, batch.key_of(at),
                {.ready = retries_.waiting().contains(at),
                 .has_started = cursor_.history().contains(at),
                 .due_us = has_time ? batch.due_key_of(at).at_us : 0});
  }
  // A job that is still unread can be due earlier than those that were admitted with it.
  if (keys_->unread() > 0 && keys_->unread() < unread) return;
  const Offset end = std::min(take.end(), keys_->first_unread());
  const auto next = [&](StreamId target) {
    const Offset at = keys_->next_for(target, from).value_or(kNoOffset);
    return at < end && !take.full() && !awaits_scan(at) ? at : kNoOffset;
  };
  Stream* stream = nullptr;
  std::uint64_t left = 0;  // of that stream's part of the batch
  for (Offset at = next(KeyOrder::kAnybody); at != kNoOffset;
       at = next(KeyOrder::kAnybody), --left) {
    const auto* const retry = retries_.waiting().lower(at);
    const StreamId avoid = retry != nullptr && retry->first <= at ? retry->value.avoid : 0;
    if (left == 0 || stream->id == avoid || StreamTable::room(*stream, take.offer) == 0) {
      stream = streams_.next(take.offer, avoid);
      left = 1 + (batch.count / std::max<std::size_t>(streams_.able(), 1));
    }
    if (stream == nullptr) break;
    emit_waiting_keyed(at, keys_->key_of(at), *stream, take);
  }
  for (Stream& holder : streams_) {
    if (has_exclusive_keys()) break;
    if (holder.held == 0 || !holder.able()) continue;
    for (Offset at = next(holder.id); at != kNoOffset && StreamTable::room(holder, take.offer) > 0;
         at = next(holder.id)) {
      // The jobs of one take arrive in the order of their offsets.
      const std::uint32_t key = keys_->key_of(at);
      if (take.taken.messages > 0 && keys_->last_held(key) > at) break;
      emit_waiting_keyed(at, key, holder, take);
    }
  }
  sort_and_join(take.out, take.first_range);
}

void SubscriptionCore::emit_waiting_keyed(Offset offset, std::uint32_t key, Stream& stream,
                                          Take& take) {
  const std::uint64_t before = take.taken.messages;
  emit(offset, offset, stream, take);
  retries_.remove_waiting({offset, offset});
  if (take.taken.messages > before)
    keys_->hold(offset, key, holder_of(stream));
  else
    keys_->forget(offset);  // it is dead
}

// ---- Keys that wait for a retry or are busy ----

bool SubscriptionCore::look_ahead_full() const {
  return keys_ && keys_->parked().offsets() >= limits_.look_ahead;
}

// Makes room for other keys.
void SubscriptionCore::defer(std::span<const Offset> backlog) {
  for (const Offset offset : backlog) {
    if (!may_defer(offset)) continue;
    retries_.remove_waiting({offset, offset});
    keys_->defer(offset, keys_->key_of(offset));
  }
}

// Requires a full look-ahead and a stream that has room. In other types than a queue, a full
// look-ahead is the back-pressure of a slow consumer.
void SubscriptionCore::defer_busy_keys(Now now) {
  if (next_redelivery_keyed() || (next_fresh() >= committed_ && !keys_->deferred().next())) return;
  if (starvation_.observe(now.steady_us, keys_->deliveries()) &&
      !injected(InjectedFault::kBusyKeysNotDeferred))
    defer(keys_->find_busy_backlog());
}

void SubscriptionCore::count_scanned(std::uint64_t offsets) {
  if (swept_ < limits_.look_ahead) return;
  scanned_ += offsets;
  if (scanned_ >= limits_.look_ahead) swept_ = scanned_ = 0;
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

// The fresh lane reads the backlog of released keys before it continues with new messages. In a
// queue, the two take turns.
std::optional<Offset> SubscriptionCore::next_deferred() const {
  const auto next = keys_ ? keys_->deferred().next() : std::nullopt;
  const bool yields = next && is_queue() && swept_ >= limits_.look_ahead &&
                      next_fresh() < committed_ && window() >= 2;
  return yields ? std::nullopt : next;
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
    ++swept_;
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
