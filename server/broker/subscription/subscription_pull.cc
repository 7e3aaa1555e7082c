// Delivery to the consumers of a Kafka share group, which request messages instead of granting
// credit in advance. A stream has credit only during its turn, so the core does not divide a batch
// among the consumers, and nothing goes in flight that a response will not carry.
#include <algorithm>
#include <cassert>
#include <utility>

#include <fmt/format.h>

#include "server/broker/memory/memory_governor.h"
#include "server/broker/subscription/subscribed_log.h"
#include "server/broker/subscription/subscription.h"
#include "server/core/batch/open_batch.h"

namespace andyx::server {
namespace {

// The work for one request in one turn of the loop. Opening a batch counts with its size.
constexpr std::size_t kMaxPullWorkBytes = 2 * limits::kMiB, kPullWorkBytesPerTake = limits::kKiB;

}  // namespace

void Subscription::acquire(StreamKey key, std::shared_ptr<Acquisition> acquisition,
                           std::size_t part) {
  assert(pulled_ && ready_);
  follow_key_order();
  StreamId id = find_stream(key);
  if (id == 0) {
    id = next_stream_id_++;
    if (auto attached = core().attach(id, {}, now()); !attached)
      return acquisition->end(part, std::unexpected(attached.error()));
    streams_.emplace(id, Stream{.key = key});
    stream_ids_[key] = id;
    streams_changed();
  }
  Stream& stream = streams_.at(id);
  if (!stream.acquisition) pulling_.push_back(id);
  stream.acquisition = std::move(acquisition);
  stream.part = part;
  pump();
}

void Subscription::answer_acquired(StreamKey key, std::span<const RangeAnswer> answers,
                                   const AcquisitionTerms& terms, StatusDone done) {
  const StreamId id = find_stream(key);
  // A retry is confirmed without being applied, so it must be of the same kind. A renewal has no
  // effect that outlasts the lock.
  const auto is_retry = [&](const RangeAnswer& one) {
    const std::vector<RangeAnswer>& failed = streams_.at(id).retriable;
    const auto found = std::ranges::lower_bound(
        failed, one.range.last, {}, [](const RangeAnswer& earlier) { return earlier.range.last; });
    return found != failed.end() && found->range.first <= one.range.first &&
           found->kind == one.kind && one.kind != protocol::AnswerKind::extend;
  };
  // To its last holder, a late response looks like a longer lock. A late release has no effect.
  const auto counts = [&](const RangeAnswer& one) {
    return core_.holds(id, one.range, one.kind != protocol::AnswerKind::extend);
  };
  for (const RangeAnswer& one : answers) {
    if (id != 0 && (counts(one) || is_retry(one))) continue;
    return done(fail(ErrorCode::kNotYours,
                     fmt::format("this consumer does not hold all of the offsets {} to {}; their "
                                 "lock may have expired, in which case they are redelivered",
                                 one.range.first, one.range.last)));
  }
  if (answers.empty()) return done({});
  core_.set_limits(id, terms.ack_timeout_us, terms.max_deliveries, terms.backoff);
  const Now present = now();
  Status applied;
  for (const RangeAnswer& one : answers) {
    if (applied && counts(one)) applied = core_.answer(id, one.kind, {&one.range, 1}, 0, present);
  }
  pump_later();
  const auto renews = [](const RangeAnswer& one) {
    return one.kind == protocol::AnswerKind::extend;
  };
  if (!applied || std::ranges::all_of(answers, renews)) return done(applied);
  await_replicas_if_needed();
  partition_.cursor_log().changed(
      core_.id(), [this, id, alive = std::weak_ptr(alive_),
                   request = std::vector(answers.begin(), answers.end()),
                   done = std::move(done)](Status durable) mutable {
        if (!alive.expired() && streams_.contains(id))
          streams_.at(id).retriable = durable ? std::vector<RangeAnswer>{} : std::move(request);
        done(std::move(durable));
      });
}

// A change releases all locks, because the keys of the messages in flight are not known.
void Subscription::follow_key_order() {
  follow_metadata();
  if (group_orders_keys_ != core_.has_exclusive_keys()) rebuild_core(group_orders_keys_);
}

// Returns false if it has used up the budget of this turn.
bool Subscription::serve_pulls() {
  if (!pulling_.empty()) follow_key_order();
  while (!pulling_.empty() && !awaits_replicas_) {
    Stream& stream = streams_.at(pulling_.front());
    {
      Acquisition::Turn turn(*stream.acquisition, stream.part);
      const bool finished = turn.is_full() || pull(pulling_.front(), turn);
      // If the oldest request gets nothing, there is nothing for the others either.
      if (turn.is_empty() && !turn.is_full()) return finished;
    }
    stream.acquisition.reset();
    pulling_.pop_front();
  }
  return true;
}

// Adds what is in memory, and starts to read the rest. Returns false if it has used up the budget
// of this turn.
bool Subscription::pull(StreamId id, Acquisition::Turn& turn) {
  const AcquisitionTerms& terms = turn.terms();
  core_.set_limits(id, terms.ack_timeout_us, terms.max_deliveries, terms.backoff);
  const LogView view = terms.read_committed ? LogView::kVisible : LogView::kCommitted;
  const std::uint32_t rewrites = partition_.reader().rewrites();
  if (view != view_ || rewrites != known_rewrites_) {
    view_ = view;
    known_rewrites_ = rewrites;
    read_ahead_ = {};
    open_batches_.reset();
    drop_filter();
  }
  const bool reads_ahead = !partition_.loop().node().governor->limits_read_ahead();
  std::vector<SubscriptionCore::Want> postponed;  // kept pending, so the other lane continues
  const Now present = now();
  ack_timeout_ms_ = terms.ack_timeout_us / 1'000;
  pull_work_bytes_ = 0;
  while (pull_work_bytes_ < kMaxPullWorkBytes && (reads_ahead || !turn.is_full())) {
    pull_work_bytes_ += kPullWorkBytesPerTake;
    core_.set_credit(id, 1);
    const auto want = core_.next_want(present);
    if (!want) break;
    if (terms.read_committed && want->from >= partition_.core().stable_offset()) {
      postponed.push_back(*want);
      continue;
    }
    if (SharedBytes batch; !find_batch(*want, batch)) {
      fetch(*want);
    } else if (!await_filter(*want, batch) && !take_pulled(id, *want, batch, turn)) {
      postponed.push_back(*want);
    }
  }
  for (const auto& want : postponed) core_.fetch_failed(want);
  core_.set_credit(id, 0);
  turn.finish();
  return pull_work_bytes_ < kMaxPullWorkBytes;
}

// Returns false if the wanted message cannot be added to this acquisition.
bool Subscription::take_pulled(StreamId id, const SubscriptionCore::Want& want,
                               const SharedBytes& batch, Acquisition::Turn& turn) {
  Acquisition::Turn::Source source{*batch::read_header(batch.span()), batch};
  const batch::Header& header = source.header;
  const AcquisitionTerms& terms = turn.terms();
  const bool delayed = (header.flags & batch::kFlagDeliverAt) != 0;
  SubscriptionCore::Batch offered{.base_offset = header.base_offset,
                                  .count = header.count,
                                  .size_bytes = header.size_bytes,
                                  .bytes = delayed ? batch.span() : ByteSpan{},
                                  .delayed = delayed};
  if (pass_over(want, header) || filter_out(want, offered)) return true;
  if (delayed && want.from == core_.next_fresh() && core_.pass_not_due(offered)) {
    core_.fetch_failed(want);
    return true;
  }
  if (turn.is_full() || core_.in_flight() >= terms.max_in_flight) return false;
  // A message is delivered alone on its last attempt. Otherwise, a message that crashes its
  // consumers would turn all the messages that were delivered with it into dead letters. So is one
  // whose lock has expired, because its batch may have been too large for the lock.
  const SubscriptionCore::Run run = core_.run_at(want);
  const bool alone =
      run.has_timed_out || (run.failures > 0 && run.failures + 1 >= terms.max_deliveries);
  if (alone && !turn.is_empty()) return false;
  if (has_rate_limit() && !limit_to_rate(want, offered)) return false;
  offered.limit =
      std::min({offered.limit, header.end_offset(), (alone ? want.from : run.last) + 1});
  std::uint64_t messages = offered.limit - want.from;
  // With key order, a consumer that took a whole batch would hold the keys of all other consumers.
  const bool is_ordered = core_.has_exclusive_keys();
  if (is_ordered || !turn.whole_batches())
    messages = std::min({messages, turn.room(), terms.max_in_flight - core_.in_flight()});

  const bool may_skip = is_ordered || (delayed && header.count > 1);
  if (may_skip || 2 * messages <= header.count) {
    if (await_open(want, source)) return true;
    const OffsetRange records = source.open->next_records(want.from);
    if (records.first > want.from) {
      core_.fetch_failed(want);
      core_.pass_compacted(unlocked_range(want, records.first - 1));
      return true;
    }
    offered.limit = std::min(offered.limit, records.last + 1);
    offered.open = source.open.get();
  }
  if (!may_skip) offered.limit = std::min(offered.limit, want.from + messages);
  if (!turn.fits(source, {want.from, offered.limit - 1})) {
    turn.fill();
    return false;
  }

  core_.set_credit(id, messages);
  taken_.clear();
  messages = core_.take(want, offered, now(), taken_).messages;
  if (taken_.empty()) return true;
  if (has_rate_limit()) spend_rate(messages);
  count_pulled(header, turn.add(source, taken_));
  if (alone) turn.fill();
  return true;
}

// Returns the wanted message and following ones up to `last`, of which none is in flight.
// Compaction can remove messages that are in flight. A share consumer must keep its locks on them,
// or all of its acknowledgements on this partition would be rejected.
OffsetRange Subscription::unlocked_range(const SubscriptionCore::Want& want, Offset last) const {
  const bool is_set_aside =
      core_.has_exclusive_keys() && (want.redelivery || want.from < core_.next_fresh());
  return {want.from, is_set_aside ? want.from : std::min(last, core_.run_at(want).last)};
}

// Records the deliveries in `taken_`.
void Subscription::count_pulled(const batch::Header& header, std::size_t bytes) {
  const TimeUs took_us = net::wall_time_us() - header.append_time_us;
  partition_.loop().counters().delivered.add(
      static_cast<std::uint64_t>(std::max<TimeUs>(took_us, 0)));
  partition_.traffic().add_out(bytes);
  TopicCounts& counts = partition_.loop().topic_counters().of(partition_.topic_id());
  counts.traffic.bytes_out += bytes;
  SubscriptionCounts& own = counts.subscriptions[record_->id];
  own.recent.bytes += bytes;
  own.recent.latency.add(took_us);
  for (const auto& range : taken_) {
    const std::uint64_t messages = range.last - range.first + 1;
    counts.traffic.messages_out += messages;
    own.recent.messages += messages;
    if (range.first_delivered_us > 0) own.redelivered += messages;
  }
}

}  // namespace andyx::server
