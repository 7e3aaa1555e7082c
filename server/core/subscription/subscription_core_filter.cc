// How a SubscriptionCore leaves out the messages that are filtered, expired, cancelled or deleted.
#include <cassert>

#include "server/core/subscription/subscription_core.h"

namespace andyx::server {

Offset SubscriptionCore::filter_out(const Want& want, const Batch& batch,
                                    std::span<const OffsetRange> rejected, LeftOut why) {
  const Offset begin = want.redelivery ? want.from : std::max(want.from, next_);
  const Offset end = std::min({batch.base_offset + batch.count, batch.limit, committed_});
  assert(batch.base_offset <= want.from && want.from < batch.base_offset + batch.count);
  // Only messages that are due are settled, so the count of delayed messages stays correct.
  const bool was_miscounted = due_.is_miscounted();
  const auto settle_those_in = [this, why](const auto& map, OffsetRange range) {
    for (const auto* entry = map.lower(range.first);
         entry != nullptr && entry->first <= range.last;) {
      const Offset last = std::min(entry->last, range.last);
      leave_out(std::max(entry->first, range.first), last, why);
      entry = last == range.last ? nullptr : map.lower(last + 1);
    }
  };
  Offset limit = kNoOffset;
  for (const OffsetRange& each : rejected) {
    if (each.first >= end) break;
    const OffsetRange range{std::max(each.first, begin), std::min(each.last, end - 1)};
    if (range.first > range.last) continue;
    if (want.redelivery && why != LeftOut::kFiltered) {
      for (auto run = next_waiting(range.first); run && run->first <= range.last;
           run = next_waiting(run->last + 1))
        leave_out(run->first, std::min(run->last, range.last), why);
    } else if (want.redelivery) {
      // The wanted message may be a possible poison message, which is in neither of the maps.
      if (range.first == want.from) leave_out(want.from, want.from, why);
      settle_those_in(retries_.waiting(), range);
      if (keys_) settle_those_in(keys_->parked(), range);
    } else if (range.first > want.from && window() <= 2) {
      limit = range.first;
      break;
    } else {
      limit = filter_fresh(batch, range, why);
      if (limit != kNoOffset) break;
    }
  }
  due_.set_miscounted(was_miscounted);
  // Otherwise, the end of their round would look like an answer ahead of delivery.
  if (why == LeftOut::kExpiredDeadLetter && !want.redelivery)
    next_ = std::min(next_fresh(), committed_);
  if (is_left_out(want.from)) fetch_failed(want);
  return limit;
}

// A delayed message is filtered when it becomes due, because the due index would bring it back. A
// dead letter that has not been written yet stays one. Returns where it has stopped, or kNoOffset.
Offset SubscriptionCore::filter_fresh(const Batch& batch, OffsetRange range, LeftOut why) {
  for (Offset at = cursor_.answered().next_missing(range.first); at <= range.last;) {
    if (at > range.first && window() <= 2) return at;
    Offset last = batch.delayed ? at : range.last;
    const auto* const claimed = claimed_ahead_.lower(at);
    if (claimed != nullptr && claimed->first <= at) {
      at = cursor_.answered().next_missing(claimed->last + 1);
      continue;
    }
    if (claimed != nullptr) last = std::min(last, claimed->first - 1);
    if (const auto answered = cursor_.answered().next_range(at))
      last = std::min(last, answered->first - 1);
    // A dead letter stays unanswered until it is stored, so each one needs room in the window.
    if (why == LeftOut::kExpiredDeadLetter)
      last = std::min(last, at + std::max<std::uint64_t>(window(), 3) - 3);
    const auto* failed = cursor_.history().lower(at);
    const bool has_failed = failed != nullptr && failed->first <= at;
    if (failed != nullptr) last = std::min(last, has_failed ? failed->last : failed->first - 1);
    if (due(batch, at) && (!has_failed || failed->value.dead_reason.empty()))
      leave_out(at, last, why);
    at = cursor_.answered().next_missing(last + 1);
  }
  return kNoOffset;
}

// For dead letters, all of first..last must be unanswered.
void SubscriptionCore::leave_out(Offset first, Offset last, LeftOut why) {
  if (why != LeftOut::kFiltered) cursor_.set_removed({first, last}, true);
  if (why != LeftOut::kExpiredDeadLetter) {
    (why == LeftOut::kFiltered ? cursor_.totals().filtered : cursor_.totals().ttl_expired) +=
        settle(first, last);
    return;
  }
  for (Offset at = first; at <= last;) {
    RedeliveryRange mark{.first = at, .last = last, .dead_reason = std::string(kExpiredReason)};
    if (const auto* known = cursor_.history().lower(at); known != nullptr && known->first > at) {
      mark.last = std::min(last, known->first - 1);
    } else if (known != nullptr) {
      mark.last = std::min(last, known->last);
      mark.first_delivered_us = known->value.first_delivered_us;
      mark.count = known->value.count;
    }
    cursor_.record_unless_finished(mark, unfinished());
    at = mark.last + 1;
  }
  queue_dead_letters(first, last);
  cursor_.totals().ttl_expired += last - first + 1;
}

bool SubscriptionCore::pass_not_due(const Batch& batch) {
  const Offset first = next_fresh();
  const Offset end = std::min({batch.base_offset + batch.count, batch.limit, committed_});
  if (first < batch.base_offset) return false;
  for (Offset at = first; at < end && !due(batch, at) && pass(batch, at, at);) at = next_fresh();
  return next_fresh() != first;
}

bool SubscriptionCore::pass_cancelled() {
  constexpr int kMaxPassedPerCall = 16'384;
  if (!due_.has_cancelled()) return true;
  for (int passed = 0; passed < kMaxPassedPerCall; ++passed) {
    const Offset at = next_fresh();
    if (at >= committed_ || !due_.is_cancelled(at) || !cursor_.joins_answered(at, at)) return true;
    cursor_.finish({at, at});
  }
  return false;
}

// Counts the cancelled messages below `end` that delivery has not passed. They are neither lag nor
// a loss.
std::uint64_t SubscriptionCore::count_unpassed_cancelled(Offset end) const {
  std::uint64_t messages = due_.count_cancelled(floor(), end);
  for (auto passed = cursor_.answered().next_range(floor());
       messages > 0 && passed && passed->first < end;
       passed = cursor_.answered().next_range(passed->last + 1))
    messages -= due_.count_cancelled(passed->first, std::min(passed->last + 1, end));
  return messages;
}

// ---- Messages that end without an answer, while a worker may still have outputs for them ----

// Call it before the messages are settled.
void SubscriptionCore::note_removal(Offset first, Offset last) {
  locks_.note_deleted({first, last});
  for (Offset at = next_unanswered(first); at <= last && at != kNoOffset;) {
    Offset to = at;  // A matured message is in the answered set.
    if (!cursor_.answered().contains(at)) {
      const auto answered = cursor_.answered().next_range(at);
      to = std::min(last, (answered ? answered->first : committed_) - 1);
    }
    cursor_.set_removed({at, to}, true);
    at = next_unanswered(to + 1);
  }
}

void SubscriptionCore::answer_orphans(StreamId stream, OffsetRange range, bool is_done) {
  for (const OffsetRange& each : locks_.take_orphans(stream, range)) {
    if (is_done) cursor_.set_removed(each, false);
  }
}

}  // namespace andyx::server
