// How a SubscriptionCore applies acknowledgements, nacks and timeouts.
#include <algorithm>
#include <cassert>
#include <map>
#include <string>
#include <utility>

#include "protocol/base/injected_fault.h"
#include "server/core/subscription/subscription_core.h"
#include "subscription_generated.h"

namespace andyx::server {

using protocol::AnswerKind;

namespace {

constexpr std::uint64_t kMaxDelayUs = limits::kMaxRedeliveryDelayMs * 1'000;

std::string describe(const OffsetRange& range) {
  return "offsets " + std::to_string(range.first) + " to " + std::to_string(range.last);
}

bool settles(AnswerKind kind) {
  return kind == AnswerKind::acknowledge || kind == AnswerKind::skip;
}

// Returns true if the consumer is done with the message, so that the answer counts even if it is
// late.
bool is_final(AnswerKind kind) { return settles(kind) || kind == AnswerKind::dead_letter; }

// Returns nothing if the ranges are ascending and disjoint, or invalid. Repeated ranges would
// multiply the work for the messages in them.
std::vector<OffsetRange> merge_if_overlapping(std::span<const OffsetRange> ranges) {
  const auto overlaps = [](const OffsetRange& a, const OffsetRange& b) {
    return b.first <= a.last;
  };
  if (ranges.size() > limits::kMaxRangesPerAnswer ||
      std::ranges::adjacent_find(ranges, overlaps) == ranges.end())
    return {};
  RangeMap<Nothing> merged;
  for (const OffsetRange& range : ranges) {
    if (range.first > range.last || range.last == kNoOffset) return {};
    merged.cut(range.first, range.last);
    merged.insert(range.first, range.last);
  }
  return merged.ranges();
}

// Half of the bound, so that delivery can go on and close the gaps.
Status check_ranges_ahead(std::size_t ranges) {
  if (ranges <= limits::kMaxAnsweredRanges / 2) return {};
  return fail(ErrorCode::kLimitReached,
              "too many separate offset ranges were acknowledged before their delivery",
              "Acknowledge the oldest messages first, and only after they have been delivered.");
}

}  // namespace

Status SubscriptionCore::may_acknowledge(std::span<const OffsetRange> ranges) const {
  const auto separate =
      static_cast<std::size_t>(std::ranges::count_if(ranges, [&](const OffsetRange& range) {
        return !cursor_.joins_answered(range.first, range.last);
      }));
  return separate == 0 ? Status{} : check_ranges_ahead(cursor_.answered().range_count() + separate);
}

Status SubscriptionCore::answer(StreamId stream, AnswerKind kind,
                                std::span<const OffsetRange> ranges, std::uint64_t delay_us,
                                Now now, std::string_view reason) {
  const std::vector<OffsetRange> merged = merge_if_overlapping(ranges);
  const std::span<const OffsetRange> given = ranges;
  if (!merged.empty()) ranges = merged;
  if (auto fits = check_answer(stream, kind, ranges, delay_us); !fits) {
    // The error is that of the first wrong range in the order of the request.
    Status first = check_answer(stream, kind, given, delay_us);
    return first ? fits : first;
  }
  Stream& from = *streams_.find(stream);
  if (from.retired && !is_final(kind)) return {};
  const std::uint64_t held_before = from.held;
  if (from.is_worker && keys_ && (is_final(kind) || kind == AnswerKind::unacknowledge))
    for (const OffsetRange& range : ranges) pin_until_commit(stream, range);
  if (kind == AnswerKind::unacknowledge)
    give_back(ranges, {.delay_us = delay_us, .error = is_queue() ? reason : ""}, now);
  if (kind == AnswerKind::dead_letter) reject(ranges, reason, now);
  if (kind == AnswerKind::give_back) return_unseen(from, ranges);
  if (kind == AnswerKind::give_back && from.prefetch)
    streams_.change(from, [&] { from.prefetch->given_back(held_before - from.held); });
  for (const OffsetRange& range : ranges) {
    if (locks_.has_orphans() && kind != AnswerKind::extend)
      answer_orphans(stream, range, settles(kind));
    if (settles(kind)) {
      const std::uint64_t settled = settle_unless_late(range, stream);
      if (kind == AnswerKind::skip) cursor_.totals().skipped += settled;
    } else if (kind == AnswerKind::extend) {
      const bool expires = !injected(InjectedFault::kLockNeverExpires);
      if (from.ack_timeout_us > 0)
        locks_.extend(stream, range, expires ? from.deadline_us(now.steady_us) : 0);
    } else if (kind == AnswerKind::expired) {
      for (const auto& held : locks_.held_by(stream, range))
        leave_out(held.first, held.last,
                  policy_.dead_letter_expired ? LeftOut::kExpiredDeadLetter : LeftOut::kExpired);
    }
    if (locks_.has_leftovers() && kind != AnswerKind::extend) free_leftovers(stream, range);
  }
  if (!from.pipeline || from.held == held_before) return {};
  if (is_final(kind) || kind == AnswerKind::expired)
    from.pipeline->answered(held_before - from.held);
  else
    take_back_all(from);
  return {};
}

Status SubscriptionCore::check_answer(StreamId stream, AnswerKind kind,
                                      std::span<const OffsetRange> ranges,
                                      std::uint64_t delay_us) const {
  const Stream* from = streams_.find(stream);
  if (from == nullptr)
    return fail(ErrorCode::kUnknownStream,
                "cannot acknowledge messages because the stream is not open");
  if (ranges.size() > limits::kMaxRangesPerAnswer)
    return fail(ErrorCode::kBadArgument,
                "the acknowledgement has " + std::to_string(ranges.size()) +
                    " offset ranges, but the limit is " +
                    std::to_string(limits::kMaxRangesPerAnswer),
                "Split the ranges over several requests.");
  if (delay_us > kMaxDelayUs)
    return fail(ErrorCode::kBadArgument,
                "the redelivery delay of " + std::to_string(delay_us / 1'000) +
                    " ms exceeds the limit of " + std::to_string(limits::kMaxRedeliveryDelayMs) +
                    " ms",
                "Use a shorter delay, or produce the message again as a delayed message.");
  const Offset delivered = next_fresh();
  const bool others_hold = locks_.held().offsets() > from->held && kind != AnswerKind::expired &&
                           (!from->is_worker || kind != AnswerKind::extend);
  std::size_t ahead = 0;
  for (const OffsetRange& range : ranges) {
    if (range.first > range.last)
      return fail(ErrorCode::kBadArgument, describe(range) + " are not a valid range",
                  "Specify the lower offset first.");
    if (range.last >= committed_)
      return fail(ErrorCode::kOffsetOutOfRange,
                  "cannot acknowledge " + describe(range) + ": the partition ends before offset " +
                      std::to_string(committed_),
                  "Acknowledge only messages that were delivered to this consumer.");
    if ((range.last > delivered && !claimed_ahead_.contains(range.last)) ||
        splits_deferred(range, stream))
      ++ahead;
    // Late: what a retired stream gives back or extends is no longer its own.
    if (!others_hold || (from->retired && !is_final(kind))) continue;
    const auto foreign = locks_.first_foreign(stream, range);
    if (foreign && !(settles(kind) && may_finish_late(stream, range)))
      return fail(ErrorCode::kNotYours, "cannot acknowledge " + describe(range) + ": offset " +
                                            std::to_string(foreign->first) +
                                            " is in flight to another consumer");
  }
  if (ahead == 0 || !is_final(kind)) return {};
  // A dead letter occupies a range of the history until it is stored.
  const std::size_t marked = kind == AnswerKind::dead_letter ? cursor_.history().size() : 0;
  return check_ranges_ahead(cursor_.answered().range_count() + marked + ahead);
}

// Returns true if each job that other streams hold in `range` is lapsed, and is the oldest of its
// key apart from those that are finished with it.
bool SubscriptionCore::may_finish_late(StreamId stream, OffsetRange range) const {
  if (injected(InjectedFault::kLateAckRejected)) return false;
  for (auto part = locks_.first_foreign(stream, range); part;
       part = locks_.first_foreign(stream, {part->last + 1, range.last})) {
    if (!locks_.is_lapsed(*part)) return false;
    for (Offset offset = part->first; keys_ && offset <= part->last; ++offset) {
      const Offset before = keys_->held_before(offset);
      if (before != kNoOffset && (before < range.first || before > range.last)) return false;
    }
  }
  return true;
}

Result<bool> SubscriptionCore::check_outputs(StreamId stream, Offset offset) const {
  const OffsetRange message{offset, offset};
  if (auto fits = check_answer(stream, AnswerKind::acknowledge, {&message, 1}, 0); !fits)
    return std::unexpected(std::move(fits.error()));
  if (next_unanswered(offset) != offset || retries_.dead().round().contains(offset)) {
    if (locks_.is_orphan_of(stream, offset)) return true;
    if (!cursor_.removed().contains(offset)) return false;
    return fail(
        ErrorCode::kNotYours,
        "cannot accept outputs for offset " + std::to_string(offset) +
            ": it is no longer in flight to this consumer, and may have expired or been deleted without an acknowledgement",
        "Check whether the target has the outputs, because the message is not redelivered.");
  }
  // If another stream holds it, check_answer() has found that it is the oldest job of its key.
  if ((!resilient() && !keys_) || locks_.held().contains(offset)) return true;
  // A worker only receives the oldest job of a key. For others, the scan must have reached the job.
  if (locks_.is_lapsed(message) && !keys_->taken_back().contains(offset) &&
      (streams_.find(stream)->is_worker || (keys_->key_of(offset) != 0 && keys_->alone(offset))))
    return true;
  // The acknowledgement of a message that was taken back would be ignored.
  if (offset == oldest_unanswered() && !(keys_ && keys_->taken_back().contains(offset)))
    return true;
  return fail(ErrorCode::kNotYours,
              "cannot acknowledge offset " + std::to_string(offset) +
                  " with outputs: it is no longer in flight to this consumer, and has to be "
                  "processed after an earlier message",
              "Process the message again when it is redelivered.");
}

// All but what was taken back from the stream: it speaks of an earlier delivery.
std::uint64_t SubscriptionCore::settle_unless_late(const OffsetRange& range, StreamId stream) {
  if (!keys_ || keys_->taken_back().empty()) return settle(range.first, range.last, stream);
  std::vector<OffsetRange> late;
  for (auto* entry = keys_->taken_back().lower(range.first);
       entry != nullptr && entry->first <= range.last;
       entry = keys_->taken_back().lower(entry->last + 1))
    if (entry->value == stream) late.push_back({entry->first, entry->last});
  std::uint64_t settled = 0;
  Offset from = range.first;
  for (const OffsetRange& hole : late) {
    if (from < hole.first) settled += settle(from, hole.first - 1, stream);
    from = hole.last + 1;
  }
  return from <= range.last ? settled + settle(from, range.last, stream) : settled;
}

// All but what is on its way to the dead-letter topic: that has its answer.
std::uint64_t SubscriptionCore::settle(Offset first, Offset last, StreamId by) {
  std::uint64_t settled = 0;
  if (!retries_.dead().round().empty()) {
    for (auto* round = retries_.dead().round().lower(first);
         round != nullptr && round->first <= last; round = retries_.dead().round().lower(first)) {
      const OffsetRange hole{round->first, round->last};
      if (first < hole.first) settled += settle_all(first, hole.first - 1, by);
      if (hole.last >= last) return settled;
      first = hole.last + 1;
    }
  }
  return settled + settle_all(first, last, by);
}

std::uint64_t SubscriptionCore::settle_all(Offset first, Offset last, StreamId by) {
  std::uint64_t settled = cursor_.finish({first, last});
  if (settled > 0 && last >= next_) due_.note_finished_early();
  settled += settle_matured(first, last);
  if (settled == 0) return 0;
  drop(first, last, by);
  locks_.forget_lapsed({first, last});
  return settled;
}

// A message in the current round of dead letters keeps its history until that round ends.
std::uint64_t SubscriptionCore::settle_matured(Offset first, Offset last) {
  return due_.remove({first, last}, [&](const auto& piece) {
    cursor_.note_matured_finished({piece.first, piece.last}, unfinished());
  });
}

// Takes first..last out of delivery, wherever they are. In a queue, a job's key stays with a holder
// other than `by`.
void SubscriptionCore::drop(Offset first, Offset last, StreamId by) {
  const auto forget = [&](const auto& piece) {
    if (!keys_) return;
    for (Offset offset = piece.first; offset <= piece.last; ++offset) keys_->forget(offset);
  };
  std::vector<LockTable::Entry> foreign;
  locks_.release({first, last}, [&](const LockTable::Entry& piece) {
    streams_.find(piece.value.stream)->held -= piece.last - piece.first + 1;
    if (is_queue() && piece.value.stream != by)
      foreign.push_back(piece);
    else
      forget(piece);
  });
  for (const LockTable::Entry& piece : foreign) {
    if (by != 0 && streams_.find(piece.value.stream)->session != 0)
      finished_elsewhere_.push_back({piece.value.stream, {piece.first, piece.last}});
    for (Offset offset = piece.first; keys_ && offset <= piece.last; ++offset) {
      const std::uint32_t key = keys_->key_of(offset);
      if (key == 0) continue;
      keys_->pin(key);
      locks_.add_leftover(offset, piece.value, key);
    }
    forget(piece);
  }
  claimed_ahead_.cut(first, last);
  retries_.drop({first, last}, forget);
  if (!keys_) return;
  while (const auto* parked = keys_->parked().lower(first)) {
    if (parked->first > last) break;
    forget(OffsetRange{std::max(parked->first, first), std::min(parked->last, last)});
  }
  keys_->drop_deferred(first, last);
}

// Whatever is held there waits for redelivery. The failure counts, except during a pause.
void SubscriptionCore::give_back(std::span<const OffsetRange> ranges, const Failure& failure,
                                 Now now) {
  const auto due_us_of = [&](const Stream& from, std::uint32_t failures) -> TimeUs {
    if (failure.delay_us > 0) return now.steady_us + static_cast<TimeUs>(failure.delay_us);
    if (!failure.backs_off || from.reached_limit(failures)) return 0;
    const DeliveryPolicy own{.backoff_ms = from.backoff.first_ms,
                             .max_backoff_ms = from.backoff.max_ms};
    return backoff_due_us(from.inherits_backoff ? policy_ : own, std::max(failures, 1U),
                          now.steady_us);
  };
  const bool is_paused = now.wall_us < policy_.paused_until_us;
  const std::uint32_t counted = is_paused && failure.dead_reason.empty() ? 0 : 1;
  std::vector<RangeMap<Cursor::History>::Entry> before;
  std::vector<Offset> retried;  // where keys are in order
  const auto piece = [&](const LockTable::Entry& held) {
    Stream& from = *streams_.find(held.value.stream);
    const StreamId avoid = failure.others_first ? from.id : 0;
    from.held -= held.last - held.first + 1;
    if (retries_.has_rare())
      retries_.edit_suspects().trust(held.first, held.last);  // the consumer goes on
    before.clear();
    cursor_.history().for_each_in(held.first, held.last, [&](Offset first, Offset last) {
      before.push_back({first, last, cursor_.history().lower(first)->value});
    });
    Offset at = held.first;
    const auto back = [&](Offset to, std::uint32_t count, TimeUs first_delivered_us) {
      if (at >= to) return;
      const TimeUs due_us = due_us_of(from, count);
      const TimeUs due_wall_us = due_us == 0 ? 0 : now.wall_us + (due_us - now.steady_us);
      std::string reason(failure.dead_reason);
      if (reason.empty() && from.reached_limit(count)) {
        reason = kDeliveryLimitReason;
        if (!failure.error.empty()) reason.append(": ").append(failure.error);
      }
      give_back_piece({at, to - 1, first_delivered_us, count, due_wall_us, reason}, avoid, due_us);
      at = to;
    };
    for (const auto& known : before) {
      back(known.first, counted, held.value.delivered_us);
      back(known.last + 1, known.value.count + counted, known.value.first_delivered_us);
    }
    back(held.last + 1, counted, held.value.delivered_us);
    if (!keys_) return;
    for (Offset offset = held.first; offset <= held.last; ++offset) retried.push_back(offset);
  };
  for (const OffsetRange& range : ranges) locks_.release(range, piece);
  if (keys_)
    for (const Offset first : take_back_behind(std::move(retried))) keys_->be_careful(first);
}

// Makes dead letters of the unanswered messages in `ranges`, whether or not they are in flight.
void SubscriptionCore::reject(std::span<const OffsetRange> ranges, std::string_view reason,
                              Now now) {
  if (reason.empty()) reason = kDefaultDeadReason;
  RangeMap<Nothing> unheld;
  for (const OffsetRange& range : ranges) {
    unheld.cut(range.first, range.last);
    unheld.insert(range.first, range.last);
    const auto exclude = [&](Offset first, Offset last) { unheld.cut(first, last); };
    locks_.held().for_each_in(range.first, range.last, exclude);
    retries_.dead().for_each_in(range.first, range.last, exclude);
    if (keys_) keys_->taken_back().for_each_in(range.first, range.last, exclude);
  }
  give_back(ranges, {.backs_off = false, .dead_reason = reason}, now);
  for (const OffsetRange& range : unheld.ranges()) {
    if (next_unanswered(range.first) > range.last) continue;
    RedeliveryRange mark{range.first, range.last, now.wall_us, 1, 0, std::string(reason)};
    if (const auto* known = cursor_.history().lower(range.first);
        known != nullptr && known->first <= range.first) {
      mark.first_delivered_us = known->value.first_delivered_us;
      mark.count = known->value.count + (known->value.dead_reason.empty() ? 1 : 0);
    }
    cursor_.record_unless_finished(mark, unfinished());
    queue_dead_letters(range.first, range.last);
  }
}

// Queues the messages that the history marks as dead letters, so that they need no consumer.
void SubscriptionCore::queue_dead_letters(Offset first, Offset last) {
  cursor_.history().for_each_in(first, last, [&](Offset from, Offset to) {
    if (cursor_.history().lower(from)->value.dead_reason.empty()) return;
    drop(from, to);
    due_.withhold({from, to});
    retries_.edit_dead().add(from, to);
  });
}

// The application of a pipelined stream has not received any of the messages that it still holds.
void SubscriptionCore::take_back_all(Stream& stream) {
  assert(stream.held == locks_.held().offsets());
  locks_.held().for_each([&](const LockTable::Entry& held) {
    if (!taken_back_.empty() && taken_back_.back().stream == stream.id &&
        taken_back_.back().range.last + 1 == held.first)
      taken_back_.back().range.last = held.last;
    else
      taken_back_.push_back({stream.id, {held.first, held.last}});
  });
  put_back(0, kNoOffset, 0);
  stream.pipeline->restart();
}

// Later messages of their keys wait behind these again, as if they had never been delivered.
// Returns the first of each key.
std::vector<Offset> SubscriptionCore::take_back_behind(std::vector<Offset> waiting) {
  std::ranges::sort(waiting);
  std::map<std::uint32_t, std::vector<Offset>> by_key;
  std::erase_if(waiting, [&](Offset offset) {
    const std::uint32_t key = keys_->key_of(offset);
    if (key == 0) return true;
    std::vector<Offset>& returned = by_key[key];
    returned.push_back(offset);
    return returned.size() > 1;
  });
  for (const Offset first : waiting) {
    for (const Offset later : keys_->held_behind(by_key.at(keys_->key_of(first)))) {
      const StreamId stream = locks_.holder(later);
      put_back(later, later, 0);
      keys_->take_back(later, stream);
      taken_back_.push_back({stream, {later, later}});
    }
  }
  return waiting;
}

// Whatever is held there waits for redelivery, uncounted.
void SubscriptionCore::put_back(Offset first, Offset last, StreamId avoid) {
  locks_.release({first, last}, [&](const LockTable::Entry& held) {
    streams_.find(held.value.stream)->held -= held.last - held.first + 1;
    wait({held.first, held.last}, avoid);
  });
}

// The application never got them.
void SubscriptionCore::return_unseen(Stream& stream, std::span<const OffsetRange> ranges) {
  std::vector<OffsetRange> mine;
  for (const OffsetRange& range : ranges)
    for (const auto& held : locks_.held_by(stream.id, range))
      mine.push_back({held.first, held.last});
  for (const OffsetRange& range : mine) put_back(range.first, range.last, stream.id);
  if (keys_) {
    std::vector<Offset> returned;
    for (const OffsetRange& range : mine)
      for (Offset offset = range.first; offset <= range.last; ++offset) returned.push_back(offset);
    take_back_behind(std::move(returned));
  }
  if (!mine.empty()) first_before_others();
}

// A partition's only consumer gets what comes again before anything new.
void SubscriptionCore::first_before_others() {
  if (type_ == protocol::SubscriptionType::shared || resilient()) return;
  catches_up_ = true;
  redelivery_from_ = 0;
}

void SubscriptionCore::give_back_piece(const RedeliveryRange& piece, StreamId avoid,
                                       TimeUs due_us) {
  cursor_.record_failure(piece);
  const bool dead = !piece.dead_reason.empty();
  if (dead)
    retries_.edit_dead().add(piece.first, piece.last);
  else
    retries_.add({piece.first, piece.last}, {.due_us = due_us, .avoid = avoid});
  if (!keys_) return;
  for (Offset offset = piece.first; offset <= piece.last; ++offset) {
    if (dead || (due_us > 0 && injected(InjectedFault::kBackoffFreesKey)))
      keys_->forget(offset);
    else
      keys_->pend(offset, due_us == 0);
  }
}

// ---- Time ----

// Coarse: each part notes one deadline, and scans its entries when that has passed.
std::optional<TimeUs> SubscriptionCore::next_deadline_us() const {
  std::optional<TimeUs> next_us;
  if (const Stream* const suspended = streams_.first_suspended())
    next_us = suspended->suspended_until_us;
  for (const auto at_us : {locks_.next_deadline_us(), retries_.next_deadline_us(),
                           roster_.deadline_us(), starvation_.deadline_us()})
    if (at_us) next_us = std::min(*at_us, next_us.value_or(*at_us));
  return next_us;
}

void SubscriptionCore::advance(Now now) {
  const LockTable::Expired expired = locks_.find_expired(now.steady_us);
  if (!expired.locks.empty()) time_out(expired.locks, now);
  for (const std::uint32_t key : expired.keys) keys_->unpin(key);
  for (const Stream* suspended = streams_.first_suspended();
       suspended != nullptr && suspended->suspended_until_us <= now.steady_us;
       suspended = streams_.first_suspended())
    detach(suspended->id, now);
  roster_.advance(now.steady_us);
  if (roster_.has_changes()) cursor_.touch();
  starvation_.advance(now.steady_us);
  for (const auto& due : retries_.take_due(now.steady_us))
    become_due(due.first, due.last, due.value.avoid);
}

void SubscriptionCore::time_out(std::span<const LockTable::Entry> locks, Now now) {
  std::vector<OffsetRange> ranges;
  for (const LockTable::Entry& lock : locks) {
    const OffsetRange range = ranges.emplace_back(OffsetRange{lock.first, lock.last});
    if (!is_queue()) continue;
    const StreamId stream = lock.value.stream;
    if (locks_.add_lapse(range, {.last_holder = stream, .timeouts = 1}) > 1)
      repeated_timeout_ = range.first;
    if (streams_.find(stream)->session != 0) lost_locks_.push_back({stream, range});
  }
  give_back(ranges, {.others_first = true}, now);
}

// After a restart they may lie where fresh delivery has not come to yet: it will find them.
void SubscriptionCore::become_due(Offset first, Offset last, StreamId avoid) {
  if (first < next_) wait({first, std::min(last, next_ - 1)}, avoid);
  const auto wait_now = [&](Offset from, Offset to) { wait({from, to}, avoid); };
  due_.matured().for_each_in(std::max(first, next_), last, wait_now);
  claimed_ahead_.for_each_in(std::max(first, next_), last, wait_now);
}

}  // namespace andyx::server
