// How a SubscriptionCore stores and restores its state, and follows its settings and its partition.
#include <algorithm>
#include <cassert>
#include <string>
#include <utility>

#include "protocol/base/injected_fault.h"
#include "server/core/subscription/subscription_core.h"
#include "subscription_generated.h"

namespace andyx::server {

// ---- Durable state: its changes, and its rebuilding ----

void SubscriptionCore::create(Offset start, DueKey due_cursor) {
  cursor_.start_at(start, unfinished());
  due_.rewind(start, due_cursor);
  next_ = start;
  cursor_.totals().cancelled = due_.count_cancelled(start, kNoOffset);
}

void SubscriptionCore::apply(const CursorChange& change) {
  assert(streams_.empty() && change.subscription == id_);
  assert(change.kind != CursorChange::Kind::kDeleted);
  if (injected(InjectedFault::kCursorStateNotCarried) && change.kind == CursorChange::Kind::kUpdate)
    return;
  const bool replaces = cursor_.is_replaced_by(change);
  if (replaces) retries_ = {};
  due_.apply(change, replaces);
  if (retries_.has_rare() || change.dead_lettered > 0 || !change.dead_round.empty())
    retries_.edit_dead().restore(change.dead_lettered, change.dead_round);
  cursor_.apply(change, unfinished());
  roster_.apply(change);
  next_ = cursor_.answered().floor();
}

void SubscriptionCore::redeliver_from(Offset offset, DueKey due_removed) {
  assert(streams_.empty());
  next_ = std::min(std::max(offset, cursor_.start()), cursor_.answered().floor());
  cursor_.rewind(next_);
  due_.rewind(next_, due_removed);
}

void SubscriptionCore::skip_dead_letter_sequences(MainEpoch epoch) {
  assert(streams_.empty());
  retries_.edit_dead().skip_sequences(epoch);
  cursor_.touch_all();
}

// The log begins here: nothing below is delivered any more. What was not answered there, nor on its
// way to the dead-letter topic, has expired.
void SubscriptionCore::raise_floor(Offset floor) {
  if (floor == 0) return;
  note_removal(0, floor - 1);
  drop(0, floor - 1);
  locks_.forget_lapsed({0, floor - 1});
  std::uint64_t expired = settle_matured(0, floor - 1);
  if (const Offset from = cursor_.answered().floor(); floor > from) {
    expired -= count_unpassed_cancelled(floor);
    retries_.dead().round().for_each_in(
        from, floor - 1, [&](Offset first, Offset last) { expired -= last - first + 1; });
  }
  cursor_.totals().expired += expired + cursor_.finish_below(floor, unfinished());
}

void SubscriptionCore::open(Offset log_start, Offset committed, Now now) {
  assert(streams_.empty() && log_start <= committed);
  log_start_ = log_start;
  committed_ = committed;
  if (injected(InjectedFault::kLatestEvaluatedAgain) && !cursor_.has_change() &&
      floor() == cursor_.start() && cursor_.answered().range_count() == 0) {
    cursor_.start_at(committed, unfinished());
  }
  const bool ahead = cursor_.answered().floor() > committed || cursor_.replay_end() > committed ||
                     cursor_.answered().next_range(committed) ||
                     cursor_.history().lower(committed) != nullptr ||
                     due_.matured().lower(committed) != nullptr ||
                     retries_.dead().round().lower(committed) != nullptr;
  if (ahead) {
    cursor_.truncate(committed);
    due_.remove({committed, kNoOffset}, [](const auto&) {});
    if (retries_.has_rare()) retries_.edit_dead().cut_round(committed);
  }
  next_ = cursor_.answered().floor();
  raise_floor(log_start);
  next_ = cursor_.answered().floor();
  if (key_mode_ != KeyOrder::Mode::kQueue) roster_ = Roster(limits_.lease_ms);
  if (!injected(InjectedFault::kClaimsIgnored)) roster_.await_members(now.steady_us);
  cursor_.history().for_each([&](const RangeMap<Cursor::History>::Entry& entry) {
    failed_end_ = entry.last + 1;
    const TimeUs left = entry.value.due_us == 0 ? 0 : entry.value.due_us - now.wall_us;
    if (left <= 0 || injected(InjectedFault::kBackoffForgotten)) return;
    constexpr auto kMost = static_cast<TimeUs>(limits::kMaxRedeliveryDelayMs) * 1'000;
    retries_.add({entry.first, entry.last}, {.due_us = now.steady_us + std::min(left, kMost)});
  });
  queue_dead_letters(0, kNoOffset);
  retries_.dead().round().for_each(
      [&](const auto& entry) { retries_.drop({entry.first, entry.last}, [](const auto&) {}); });
  RangeMap<Nothing> matured = due_.matured();
  const auto exclude = [&](Offset first, Offset last) { matured.cut(first, last); };
  retries_.dead().for_each_in(0, kNoOffset - 1, exclude);
  if (keys_)
    matured.for_each([&](const auto& entry) { keys_->add_unread(entry.first, entry.last); });
  retries_.later().for_each_in(0, kNoOffset - 1, exclude);
  matured.for_each([&](const auto& entry) { retries_.add({entry.first, entry.last}, {}); });
  if (!keys_) return;
  retries_.waiting().for_each([&](const auto& entry) {
    for (Offset offset = entry.first; offset <= entry.last; ++offset) keys_->pend(offset, true);
  });
}

std::optional<CursorChange> SubscriptionCore::take_change() {
  if (!cursor_.has_change()) return std::nullopt;
  CursorChange change = cursor_.take_change(begin_change(), unfinished());
  roster_.take_changes(change);
  return change;
}

void SubscriptionCore::change_lost() { cursor_.touch_all(); }

CursorChange SubscriptionCore::state() const {
  CursorChange whole = cursor_.state(begin_change(), unfinished());
  roster_.add_members(whole);
  return whole;
}

// Returns a change with the fields that the cursor does not know.
CursorChange SubscriptionCore::begin_change() const {
  return {.subscription = id_,
          .due_cursor = due_.cursor(),
          .delayed = due_.passed(),
          .dead_lettered = retries_.dead().sequence()};
}

// ---- Settings ----

void SubscriptionCore::set_policy(const DeliveryPolicy& policy) {
  streams_.follow_policy(policy_, policy);
  policy_ = policy;
  streams_changed();
}

std::vector<StreamId> SubscriptionCore::end_outdated(Now now) {
  std::vector<StreamId> ended = streams_.find_outdated();
  for (const StreamId id : ended) suspend(id, now);
  return ended;
}

void SubscriptionCore::change_type(protocol::SubscriptionType type, protocol::SubscriptionMode mode,
                                   bool key_ordered, Now now, KeyOrder::Mode key_mode) {
  while (const Stream* const suspended = streams_.first_suspended()) detach(suspended->id, now);
  roster_ = Roster(limits_.lease_ms);
  assert(streams_.empty());
  SubscriptionCore changed(id_, type, mode, key_ordered, limits_, key_mode);
  changed.due_.set_cancelled(due_.cancelled());
  changed.apply(state());
  changed.open(log_start_, committed_, now);
  changed.cursor_.touch_all();
  changed.policy_ = policy_;
  changed.streams_ = std::move(streams_);  // for its epochs
  changed.next_ticket_ = next_ticket_;
  *this = std::move(changed);
}

// ---- The partition ----

void SubscriptionCore::committed(Offset offset) { committed_ = std::max(committed_, offset); }

void SubscriptionCore::log_start_advanced(Offset start) {
  assert(start <= committed_);
  log_start_ = std::max(log_start_, start);
  raise_floor(log_start_);
}

void SubscriptionCore::lose(Offset first, Offset last) {
  if (first >= committed_) return;
  note_removal(first, last);
  cursor_.totals().lost += settle(first, std::min(last, committed_ - 1));
}

void SubscriptionCore::acknowledge(OffsetRange range) {
  if (range.first < committed_) settle(range.first, std::min(range.last, committed_ - 1));
}

void SubscriptionCore::pass_compacted(OffsetRange range) {
  note_removal(range.first, range.last);
  acknowledge(range);
}

void SubscriptionCore::pass_undelayed(OffsetRange range) {
  const bool was_miscounted = due_.is_miscounted();
  acknowledge(range);
  due_.set_miscounted(was_miscounted);
}

Result<std::vector<StreamId>> SubscriptionCore::reset(Offset to) {
  if (to < log_start_ || to > committed_)
    return fail(ErrorCode::kOffsetOutOfRange,
                "cannot reset the subscription to offset " + std::to_string(to) +
                    ": the partition starts at offset " + std::to_string(log_start_) +
                    " and ends at offset " + std::to_string(committed_),
                "Choose an offset within that range.");
  std::vector<StreamId> ended = streams_.clear();
  fresh_.pending = redelivery_.pending = false;
  locks_.clear();
  roster_.reset();
  claimed_ahead_.clear();
  uncommitted_.clear();
  failed_end_ = 0;
  retries_.clear();
  if (keys_) keys_->clear();
  due_.rewind(0, {});
  due_.forget_counts();
  cursor_.totals().cancelled += due_.count_cancelled(to, cursor_.start());
  cursor_.start_at(to, unfinished());
  next_ = to;
  streams_changed();
  return ended;
}

}  // namespace andyx::server
