// What the times of messages mean for a subscription that has reached their batch: an expired
// message is left out, and a delayed one waits until it can no longer be cancelled.
#include <algorithm>
#include <utility>

#include "protocol/batch/byte_order.h"
#include "protocol/batch/expiry_mark.h"
#include "server/broker/subscription/subscribed_log.h"
#include "server/broker/subscription/subscription.h"
#include "server/core/subscription/expiry.h"

namespace andyx::server {

struct Subscription::Expiring {
  struct Lane {
    ExpiryTimes times;
    MemoryCharge memory;
    // A sweep visits every message that waits, but only the oldest fresh one.
    Offset swept_to = 0;                  // kNoOffset until the next sweep
    std::uint64_t ticket = 0;             // of its latest want
    RangeMap<std::int64_t> next_read_ms;  // for the messages that it has visited
  };
  std::array<Lane, 2> lanes{};      // for fresh messages, and for redeliveries
  std::uint64_t next_sweep_ms = 0;  // 0 if no timer is set
};

Subscription::Expiring& Subscription::expiring() {
  if (!expiring_) expiring_ = std::make_shared<Expiring>();
  return *expiring_;
}

void Subscription::drop_expiry_times() {
  if (expiring_) expiring_->lanes = {};
}

ExpiryRules Subscription::expiry_rules(const SubscriptionCore::Want& want, TimeUs append_time_us) {
  return {.now_us = net::wall_time_us(),
          .max_age_ms = record_->delivery.max_age_ms,
          .times = batch::has_expiry_mark(append_time_us) ? &expiring().lanes[want.redelivery].times
                                                          : nullptr,
          .max_ranges = pulled_ ? 1U : 1'024U,  // A share consumer takes only one range at a time.
          .replay_end = core_.replay_end()};
}

// Returns true if the want has to stay pending. Otherwise, it sets `expired_` for filter_out().
bool Subscription::await_times(const SubscriptionCore::Want& want, const SharedBytes& batch) {
  expired_.ranges.clear();
  expired_.end = kNoOffset;
  const bool is_marked =
      batch::has_expiry_mark(batch::load<TimeUs>(batch.data() + batch::at::kAppendTime));
  const std::int64_t max_age_ms = record_->delivery.max_age_ms;
  const bool is_maturing = durable_due_cursor_ < core_.due_cursor();
  if (!is_marked && max_age_ms == 0 && !is_maturing) [[likely]]
    return false;
  const batch::Header header = *batch::read_header(batch.span());
  if (header.records() == 0) return false;
  if (is_marked) partition_.subscriptions().note_stored_batch(batch);
  if (is_marked && await_expiry_times(want, batch, header)) return true;
  const bool is_clock_trusted = partition_.loop().node().clock.is_trusted;  // before it is read
  expired_ =
      find_expired(batch.span(), header, want.from, expiry_rules(want, header.append_time_us));
  // Each message can have its own entry in Deliver.expiries, and the frame must have room for them.
  if (!pulled_ && (is_marked || (max_age_ms > 0 && (header.flags & batch::kFlagDeliverAt) != 0)))
    expired_.end = std::min(expired_.end, want.from + limits::kMaxRangesPerAnswer);
  if (!expired_.ranges.empty() && !is_clock_trusted) {
    later([this, want] { core_.fetch_failed(want); });
    return true;
  }
  return is_maturing && await_due_cursor(want, batch, header);
}

// A main that has not seen the present due cursor could still cancel the messages that it has just
// reached, so delivery stops before the first of them.
bool Subscription::await_due_cursor(const SubscriptionCore::Want& want, const SharedBytes& batch,
                                    const batch::Header& header) {
  if ((header.flags & batch::kFlagDeliverAt) == 0) return false;
  for (Offset offset = want.from; offset < std::min(header.end_offset(), expired_.end); ++offset) {
    const auto index = static_cast<std::uint32_t>(offset - header.base_offset);
    const DueKey row{batch::deliver_at_us(batch.span(), index), offset};
    if (row.at_us > header.append_time_us && row > durable_due_cursor_ && row <= core_.due_cursor())
      expired_.end = offset;
  }
  if (expired_.end > want.from) return false;
  partition_.cursor_log().changed(
      core_.id(), [this, want, cursor = core_.due_cursor(),
                   alive = std::weak_ptr(alive_)](const Status& durable) {
        if (alive.expired()) return;
        // The passed messages of the same keys must become due first.
        const bool would_overtake =
            core_.has_queue_keys() && scanning_due_ && durable_due_cursor_ < cursor;
        if (!durable || would_overtake) return later([this, want] { core_.fetch_failed(want); });
        durable_due_cursor_ = std::max(durable_due_cursor_, cursor);
        core_.fetch_failed(want);
        pump_later();
      });
  return true;
}

// Parses the headers like a filter: small batches on the loop, and others in the FilterQueue.
bool Subscription::await_expiry_times(const SubscriptionCore::Want& want, const SharedBytes& batch,
                                      const batch::Header& header) {
  constexpr std::size_t kMaxBytesOnLoop = 8 * limits::kKiB;
  constexpr Offset kRedeliveryLookAhead = 64;
  Expiring::Lane& lane = expiring().lanes[want.redelivery];
  if (lane.times.covers(want.from)) return false;
  const OffsetRange wanted{want.from, want.redelivery ? std::max(want.from + kRedeliveryLookAhead,
                                                                 core_.run_at(want).last)
                                                      : end_offset() - 1};
  if (header.kind == batch::Kind::kNative && header.body_bytes <= kMaxBytesOnLoop) {
    if (auto times = read_expiry_times({&batch, 1}, wanted)) {
      lane.times = std::move(*times);
      lane.memory = {};
      return false;
    }
  }
  auto finish = [this, want, view = view_,
                 alive = std::weak_ptr(alive_)](Result<ExpiryTimes> read) {
    if (alive.expired()) return;
    if (!read) return fetched(want, std::unexpected(read.error()));
    if (view == view_) {
      Expiring::Lane& to = expiring().lanes[want.redelivery];
      to.times = std::move(*read);
      to.memory = partition_.loop().node().memory.charge(
          MemoryKind::kReads, to.times.entries.capacity() * sizeof(ExpiryTimes::Entry));
    }
    core_.fetch_failed(want);
    pump();
  };
  std::vector<SharedBytes> run = batches_to_filter(want, batch);
  std::size_t bytes = 0;
  for (const SharedBytes& each : run) bytes += each.size();
  FilterQueue& queue = partition_.loop().filters();
  const std::string& tenant = partition_.topic().name.tenant;
  const FilterPace::Duration lag(net::wall_time_us() - header.append_time_us);
  queue.add(tenant, [&queue, tenant, lag, batches = std::move(run), wanted, finish,
                     memory = partition_.loop().node().memory.charge(MemoryKind::kReads, bytes)] {
    const std::uint64_t began_ns = net::monotonic_ns();
    return [&queue, tenant, lag, finish, read = read_expiry_times(batches, wanted),
            worked = filter_time_since(began_ns)]() mutable {
      queue.charge(tenant, worked, lag);
      finish(std::move(read));
    };
  });
  return true;
}

// Applies what await_times() has found, and limits `batch` to the part that it has checked.
void Subscription::leave_out_expired(const SubscriptionCore::Want& want,
                                     SubscriptionCore::Batch& batch) {
  using enum SubscriptionCore::LeftOut;
  batch.limit = std::min(batch.limit, expired_.end);
  if (expired_.ranges.empty()) return;
  const std::uint64_t before = core_.ttl_expired();
  const auto why = record_->delivery.dead_letter_expired ? kExpiredDeadLetter : kExpired;
  batch.limit = std::min(batch.limit, core_.filter_out(want, batch, expired_.ranges, why));
  partition_.loop().topic_counters().of(partition_.topic_id(), record_->id).ttl_expired +=
      core_.ttl_expired() - before;
}

// Tells the consumers when the messages in `taken_` expire.
void Subscription::add_expiries(const SubscriptionCore::Want& want, const SharedBytes& batch,
                                const batch::Header& header) {
  if (record_->delivery.max_age_ms == 0 && !batch::has_expiry_mark(header.append_time_us)) return;
  // A wrong clock must expire nothing.
  CoreLoop& loop = partition_.loop();
  if (!loop.node().clock.is_trusted) return;
  const ExpiryRules rules = expiry_rules(want, header.append_time_us);
  for (const SubscriptionCore::DeliveredRange& taken : taken_) {
    Outgoing& out = streams_.at(taken.stream).out;
    for (Offset at = taken.first; at <= taken.last;) {
      const ExpiryRun run = expiry_run(batch.span(), header, {at, taken.last}, rules);
      const std::int64_t left_ms = std::max<std::int64_t>(run.at_ms - (rules.now_us / 1'000), 1);
      if (std::in_range<std::uint32_t>(left_ms))
        out.expiries.emplace_back(at, static_cast<std::uint32_t>(run.last - at + 1),
                                  static_cast<std::uint32_t>(left_ms));
      at = run.last + 1;
    }
  }
}

// ---- Messages that delivery does not reach ----

// Returns the offset from which no message can expire.
Offset Subscription::expiring_end() const {
  return record_->delivery.max_age_ms > 0 ? kNoOffset : partition_.subscriptions().ttl_end();
}

// Leaves out cancelled and expired messages without waiting for a consumer, the end of a pause or
// a retry. Returns false if it has used up the budget of this turn.
bool Subscription::sweep() {
  const bool has_passed_all = core().pass_cancelled();
  if (expiring_end() == 0) return has_passed_all;
  if (core_.oldest_unanswered() >= expiring_end()) {
    if (streams_.empty()) drop_expiry_times();
    return has_passed_all;
  }
  CoreLoop& loop = partition_.loop();
  const bool has_ttl = core_.oldest_unanswered() < partition_.subscriptions().ttl_end();
  const std::int64_t period_ms = has_ttl ? 0 : record_->delivery.max_age_ms / 10;
  constexpr std::size_t kSweptRangesPerMs = 20;
  const std::uint64_t at_ms =
      loop.net_loop().now_ms() +
      static_cast<std::uint64_t>(std::clamp<std::int64_t>(period_ms, 1'000, 60'000)) +
      (expiring().lanes[1].next_read_ms.size() / kSweptRangesPerMs);
  // A shorter period replaces the timer.
  if (expiring_->next_sweep_ms == 0 || at_ms < expiring_->next_sweep_ms) {
    expiring_->next_sweep_ms = at_ms;
    loop.deadlines().add(at_ms, alive_, [this, at_ms] {
      if (expiring_->next_sweep_ms != at_ms) return;
      expiring_->next_sweep_ms = 0;
      for (Expiring::Lane& lane : expiring_->lanes)
        if (lane.swept_to == kNoOffset) lane.swept_to = 0;
      pump();
    });
  }
  // Waiting for the clock would occupy a lane that can deliver other messages.
  if (!streams_.empty() && !loop.node().clock.is_trusted) return has_passed_all;
  return sweep_lane(true) && sweep_lane(false) && has_passed_all;
}

bool Subscription::sweep_lane(bool redelivery) {
  constexpr int kMaxBatchesPerSweep = 256;
  Expiring::Lane& lane = expiring().lanes[redelivery];
  for (int batches = 0; batches < kMaxBatchesPerSweep; ++batches) {
    if (lane.swept_to == kNoOffset || core_.is_pending(redelivery)) return true;
    const auto want = core_.oldest_want(redelivery, lane.swept_to);
    // Dead letters that fill the window make room again before the next sweep.
    if (!want && !redelivery && lane.swept_to == 0 && streams_.empty() &&
        core_.stats().dead_waiting > 0)
      return true;
    if (!want || want->from >= std::min(expiring_end(), partition_.core().stable_offset())) {
      if (want) core_.fetch_failed(*want);
      lane.next_read_ms.cut(std::exchange(lane.swept_to, kNoOffset), kNoOffset);
      if (streams_.empty() || flow_.was_paused) {
        lane.times = {};
        lane.memory = {};
      }
      return true;
    }
    if (want->from > 0) lane.next_read_ms.cut(lane.swept_to, want->from - 1);
    lane.ticket = want->ticket;
    const auto* const known = lane.next_read_ms.lower(want->from);
    if (known != nullptr && known->first <= want->from &&
        net::wall_time_us() / 1'000 < known->value) {
      lane.swept_to = known->last + 1;
    } else if (!sweep_batch(*want)) {
      return true;
    }
    core_.fetch_failed(*want);
  }
  return false;
}

// Leaves out the wanted message, or notes when it expires. Returns false if it has to wait.
bool Subscription::sweep_batch(const SubscriptionCore::Want& want) {
  SharedBytes stored;
  if (!find_batch(want, stored)) {
    // Waiting for the dead letters lets one read supply many rounds of them.
    if ((streams_.empty() || flow_.was_paused) && core_.stats().dead_waiting > 0)
      core_.fetch_failed(want);
    else
      fetch(want);
    return false;
  }
  if (await_filter(want, stored)) return false;
  const batch::Header header = *batch::read_header(stored.span());
  SubscriptionCore::Batch offered{.base_offset = header.base_offset,
                                  .count = header.count,
                                  .size_bytes = header.size_bytes,
                                  .bytes = stored.span(),
                                  .delayed = (header.flags & batch::kFlagDeliverAt) != 0};
  if (pass_over(want, header) || filter_out(want, offered) ||
      (!want.redelivery && core_.pass_not_due(offered)))
    return true;
  Offset last = want.from;
  if (const auto run = core_.next_waiting(want.from); want.redelivery && run && run->first == last)
    last = std::max(last, std::min({run->last, header.last_offset(), offered.limit - 1}));
  const ExpiryRules rules = expiry_rules(want, header.append_time_us);
  std::int64_t earliest_ms = kNeverExpires;
  for (Offset at = want.from; at <= last;) {
    const ExpiryRun run = expiry_run(stored.span(), header, {at, last}, rules);
    earliest_ms = std::min(earliest_ms, run.at_ms);
    at = run.last + 1;
  }
  Expiring::Lane& lane = expiring().lanes[want.redelivery];
  lane.next_read_ms.cut(want.from, last);
  lane.next_read_ms.insert(want.from, last, earliest_ms);
  lane.swept_to = last + 1;
  return true;
}

bool Subscription::is_sweeping(const SubscriptionCore::Want& want) const {
  return expiring_ && expiring_->lanes[want.redelivery].ticket == want.ticket;
}

// Ends a sweep whose read has failed. The consumers may not need that batch, so they continue.
void Subscription::postpone_sweep(const SubscriptionCore::Want& want) {
  constexpr std::int64_t kRetrySweepMs = 10'000;
  Expiring::Lane& lane = expiring().lanes[want.redelivery];
  lane.next_read_ms.cut(want.from, want.from);
  lane.next_read_ms.insert(want.from, want.from, (net::wall_time_us() / 1'000) + kRetrySweepMs);
  lane.swept_to = kNoOffset;
  core_.fetch_failed(want);
  pump_later();
}

}  // namespace andyx::server
