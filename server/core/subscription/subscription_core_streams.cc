// How the streams of a SubscriptionCore attach and end, and how it finds a message that crashes
// them.
#include <algorithm>
#include <cassert>
#include <utility>

#include "protocol/base/try.h"
#include "server/core/subscription/subscription_core_take.h"
#include "subscription_generated.h"

namespace andyx::server {

Result<SubscriptionCore::Attached> SubscriptionCore::attach(StreamId stream,
                                                            const StreamOptions& options, Now now,
                                                            std::span<const Claim> claims) {
  StreamOptions granted = options;
  granted.pipelined =
      options.pipelined && resilient() && type_ != protocol::SubscriptionType::shared;
  granted.worker = options.worker && key_mode_ == KeyOrder::Mode::kQueue;
  const bool has_timeout =
      options.ack_timeout_us > 0 || (options.inherit && policy_.ack_timeout_ms > 0);
  if (key_mode_ != KeyOrder::Mode::kQueue || !(granted.worker || has_timeout) ||
      !roster_.has_room_for(options.session))
    granted.session = 0;
  ANDYX_TRY(streams_.check(granted));
  // A request that had to read its claims first can be overtaken by the one that replaces it.
  if (const Stream* const newer =
          granted.session == 0 ? nullptr : streams_.find_session(granted.session);
      newer != nullptr && newer->suspended_until_us == 0 &&
      newer->attach_epoch > options.attach_epoch)
    return fail(ErrorCode::kNotMain, "the consumer has opened a newer stream in the meantime");
  detach(stream, now);
  Attached attached{.pipelined = granted.pipelined};
  // The only consumer opens again when its connection broke, which may not be known here yet.
  if (options.attach_epoch > streams_.attach_epoch() ||
      type_ != protocol::SubscriptionType::shared) {
    for (const Stream& older : streams_)
      if (!older.retired && older.session == 0) attached.ended.push_back(older.id);
    for (const StreamId older : attached.ended) detach(older, now);
  }
  const Stream* const same_session =
      granted.session == 0 ? nullptr : streams_.find_session(granted.session);
  const StreamId former = same_session == nullptr ? 0 : same_session->id;
  streams_.add(stream, granted, policy_);
  if (granted.session != 0)
    join_roster(stream, former, granted.worker ? options.lock_limit_ms : 0, claims, attached, now);
  Stream& added = *streams_.find(stream);
  attached.ack_timeout_us = added.ack_timeout_us;
  attached.max_unconfirmed_acks = added.ack_limit.acks;
  // Only the client knows when the application receives a message of a pipelined stream.
  if (attached.pipelined) added.ack_timeout_us = 0;
  streams_changed();
  attached.floor = cursor_.answered().floor();
  attached.committed = committed_;
  return attached;
}

void SubscriptionCore::detach(StreamId stream, Now now) {
  Stream* found = streams_.find(stream);
  if (found == nullptr) return;
  give_back_all(*found, now);
  free_leftovers(stream, LockTable::kAllOffsets);
  if (found->session != 0) {
    roster_.leave(found->session);
    cursor_.touch();
  }
  streams_.remove(stream);
  streams_changed();
}

void SubscriptionCore::close(StreamId stream, std::span<const OffsetRange> in_hand, Now now) {
  Stream* found = streams_.find(stream);
  if (found == nullptr) return;
  RangeMap<Nothing> unseen;
  unseen.insert(0, committed_);
  for (const OffsetRange& range : in_hand) unseen.cut(range.first, range.last);
  return_unseen(*found, unseen.ranges());
  detach(stream, now);
}

Status SubscriptionCore::credit(StreamId stream, std::uint64_t bytes, std::uint64_t messages,
                                Now now) {
  return streams_.add_credit(stream, bytes, messages, now.steady_us);
}

// A consumer that the limit holds back pauses at least once in two round trips and a sync.
void SubscriptionCore::ack_limit_reached(StreamId stream, Now now) {
  constexpr TimeUs kReportedForUs = 5'000'000;
  if (Stream* found = streams_.find(stream))
    found->paused_until_us = now.steady_us + kReportedForUs;
}

void SubscriptionCore::pause(StreamId stream, bool paused) {
  if (Stream* found = streams_.find(stream))
    streams_.change(*found, [&] { found->paused = paused; });
}

void SubscriptionCore::set_credit(StreamId stream, std::uint64_t messages) {
  streams_.set_credit(*streams_.find(stream), messages);
}

void SubscriptionCore::set_limits(StreamId stream, std::uint64_t ack_timeout_us,
                                  std::uint32_t max_deliveries, Backoff backoff) {
  Stream& found = *streams_.find(stream);
  found.ack_timeout_us = ack_timeout_us;
  found.max_deliveries = max_deliveries;
  found.backoff = backoff;
}

void SubscriptionCore::abandon(StreamId stream, Now now) {
  std::vector<OffsetRange> mine;
  for (const auto& held : locks_.held_by(stream)) mine.push_back({held.first, held.last});
  give_back(mine, {.backs_off = false}, now);
  detach(stream, now);
}

bool SubscriptionCore::holds(StreamId stream, OffsetRange range, bool or_lapsed) const {
  range.first = std::max(range.first, oldest_unanswered());
  if (locks_.holds(stream, range)) return true;
  return or_lapsed && locks_.held_last(stream, range) &&
         retries_.dead().next(range.first) > range.last;
}

void SubscriptionCore::revoke(std::uint64_t attach_epoch) {
  streams_.revoke(attach_epoch);
  streams_changed();
}

bool SubscriptionCore::drained(std::uint64_t attach_epoch) const {
  return streams_.is_drained(attach_epoch);
}

void SubscriptionCore::retire(std::uint64_t attach_epoch, Now now) {
  streams_.retire_epoch(attach_epoch);
  for (Stream& stream : streams_) {
    if (stream.attach_epoch > attach_epoch) continue;
    stream.owes |= stream.held > 0;
    give_back_all(stream, now);
    streams_.change(stream, [&] { stream.retired = true; });
  }
  streams_changed();
}

std::vector<StreamId> SubscriptionCore::end_retired() { return streams_.remove_retired(); }

bool SubscriptionCore::attached(StreamId stream) const { return streams_.find(stream) != nullptr; }

// Who takes part in the order of keys.
void SubscriptionCore::streams_changed() {
  if (!keys_ || is_queue()) return;
  std::vector<StreamId> live;
  for (const Stream& stream : streams_)
    if (stream.live() && !stream.tests) live.push_back(stream.id);
  keys_->set_streams(std::move(live));
}

// ---- Suspects ----

void SubscriptionCore::give_back_all(Stream& stream, Now now) {
  answer_orphans(stream.id, {0, committed_}, false);
  if (stream.held > 0) {
    retries_.edit_suspects().consumer_ended();
    for (const auto& held : locks_.held_by(stream.id)) {
      if (is_queue()) locks_.add_lapse({held.first, held.last}, {});
      for (Offset at = held.first; at <= held.last;)
        at = give_back_at_end({at, held.last}, held.value.delivered_us, now) + 1;
    }
    assert(stream.held == 0);
  }
  first_before_others();
}

// The first part of the range that has one history. Returns its end.
Offset SubscriptionCore::give_back_at_end(OffsetRange range, TimeUs first_delivered_us, Now now) {
  if (retries_.edit_suspects().doubt(range, first_delivered_us)) {
    put_back(range.first, range.last, 0);
    return range.last;
  }
  const std::uint64_t delay_us = crash_delay_us(range.first, now);
  give_back({&range, 1}, {.delay_us = delay_us, .backs_off = false}, now);
  acquit_suspects();
  if (retries_.dead().waiting().contains(range.first)) return range.last;
  retries_.remove_waiting({range.first, range.last});
  retries_.edit_suspects().suspect(range.first, first_delivered_us);
  if (delay_us == 0) wait(range, 0);
  return range.last;
}

// Each partition tests its own suspect, possibly on the same worker, so one crash counts against
// all of them. Delays from half to one and a half times the back-off let the healthy ones finish.
std::uint64_t SubscriptionCore::crash_delay_us(Offset offset, Now now) const {
  if (key_mode_ != KeyOrder::Mode::kQueue) return 0;
  const std::uint32_t failures = run_at({.from = offset}).failures + 1;
  const auto backoff_us = static_cast<std::uint64_t>(backoff_due_us(policy_, failures, 0));
  if (backoff_us == 0) return 0;
  // The microseconds of the wall clock differ between partitions, even on one loop.
  const std::uint64_t mixed =
      (static_cast<std::uint64_t>(now.wall_us) + offset) * 0x9E3779B97F4A7C15ULL;
  return (backoff_us / 2) + ((mixed >> 24U) % backoff_us);
}

// A range without a suspect, or one suspect. Resilient subscriptions deliver one at a time as it
// is.
void SubscriptionCore::wait(const OffsetRange& range, StreamId avoid) {
  if (resilient()) return retries_.add(range, {.avoid = avoid});
  const bool suspect = !retries_.add_unless_suspect(range, avoid);
  if (!keys_) return;
  for (Offset offset = range.first; offset <= range.last; ++offset) keys_->pend(offset, !suspect);
}

void SubscriptionCore::acquit_suspects() {
  const RangeMap<Nothing> acquitted = retries_.edit_suspects().acquit();
  acquitted.for_each([&](const auto& entry) { wait({entry.first, entry.last}, 0); });
}

bool SubscriptionCore::suspects_turn() const {
  const auto* first = retries_.suspects().waiting().lower(0);
  return first != nullptr && (!catches_up_ || next_to_catch_up() == first->first);
}

// Who gets suspects now: the one that holds least. It gets nothing else until there are none.
SubscriptionCore::Stream* SubscriptionCore::find_tester() {
  Stream* tester = streams_.tester();
  if (tester != nullptr && locks_.holder(retries_.suspects().last_delivered()) == tester->id)
    return tester;
  if (tester != nullptr && tester->ready() && suspects_turn()) return tester;
  end_test();
  if (!suspects_turn()) return nullptr;
  tester = streams_.choose_tester();
  if (tester != nullptr) streams_changed();
  return tester;
}

void SubscriptionCore::end_test() {
  if (!streams_.has_tester()) return;
  streams_.end_test();
  streams_changed();
}

std::optional<SubscriptionCore::Want> SubscriptionCore::next_suspect() {
  if (!streams_.has_tester() && retries_.suspects().waiting().empty()) return std::nullopt;
  const Stream* tester = find_tester();
  if (tester == nullptr || tester->held > 0 || !tester->ready() || redelivery_.pending)
    return std::nullopt;
  if (retries_.suspects().tested_enough()) {
    acquit_suspects();
  } else if (const auto next = retries_.suspects().next(keys_.get())) {
    redelivery_ = {.pending = true, .ticket = next_ticket_++};
    return Want{.from = *next, .redelivery = true, .ticket = redelivery_.ticket};
  }
  end_test();
  return std::nullopt;
}

void SubscriptionCore::take_suspect(Offset offset, Take& take) {
  Stream* tester = find_tester();
  if (tester == nullptr || tester->held > 0 || !tester->ready()) return;
  if (keys_ && !keys_->alone(offset)) return;
  tester->offer = take.offer.id;
  tester->taken = 0;
  retries_.edit_suspects().delivered(offset);
  if (keys_)
    emit_waiting_keyed(offset, take.batch.key_of(offset), *tester, take);
  else
    emit(offset, offset, *tester, take);
}

}  // namespace andyx::server
