#include "server/core/subscription/subscription_core.h"

#include <algorithm>
#include <cassert>
#include <cstring>
#include <limits>
#include <map>
#include <string>
#include <utility>

#include "protocol/base/injected_fault.h"
#include "protocol/base/try.h"
#include "protocol/batch/batch_reader.h"
#include "server/core/batch/open_batch.h"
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

// Half of the bound, so that delivery can go on and close the gaps.
Status check_ranges_ahead(std::size_t ranges) {
  if (ranges <= limits::kMaxAnsweredRanges / 2) return {};
  return fail(ErrorCode::kLimitReached,
              "too many separate offset ranges were acknowledged before their delivery",
              "Acknowledge the oldest messages first, and only after they have been delivered.");
}

// Fresh messages that may pass for each redelivered one while redeliveries wait.
constexpr std::int64_t kFreshPerRedelivery = 4;
// A batch is divided by what is left of it; when that is in very many pieces, by an estimate.
constexpr int kMaxPiecesCounted = 64;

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

// 0: none.
std::uint32_t key_of(const SubscriptionCore::Batch& batch, Offset offset) {
  if (batch.open != nullptr) return batch.open->key_hash(offset);
  if (batch.bytes.empty()) return 0;
  return batch::table_entry(batch.bytes, static_cast<std::uint32_t>(offset - batch.base_offset))
      .key_hash;
}

DueKey due_key_of(const SubscriptionCore::Batch& batch, Offset offset) {
  const auto index = static_cast<std::uint32_t>(offset - batch.base_offset);
  return {batch::deliver_at_us(batch.bytes, index), offset};
}

std::uint64_t saturating_sub(std::uint64_t from, std::uint64_t amount) {
  return from - std::min(from, amount);
}

}  // namespace

struct SubscriptionCore::Take {
  const Batch& batch;
  Now now;
  StreamTable::Offer offer;
  std::vector<DeliveredRange>& out;
  std::size_t first_range;  // of this take in `out`
  Taken taken = {};

  Offset end() const { return std::min(batch.base_offset + batch.count, batch.limit); }
  bool full() const {
    return out.size() - first_range >= kMaxRangesPerTake ||
           taken.redeliveries >= kMaxRedeliveriesPerTake;
  }
};

SubscriptionCore::SubscriptionCore(SubscriptionId id, protocol::SubscriptionType type,
                                   protocol::SubscriptionMode mode, bool key_ordered,
                                   std::uint32_t key_look_ahead, KeyOrder::Mode key_mode)
    : id_(id), type_(type), mode_(mode), key_mode_(key_mode), key_look_ahead_(key_look_ahead) {
  if (key_ordered && !resilient()) keys_ = std::make_unique<KeyOrder>(key_mode);
}

SubscriptionCore::~SubscriptionCore() = default;
SubscriptionCore::SubscriptionCore(SubscriptionCore&&) noexcept = default;
SubscriptionCore& SubscriptionCore::operator=(SubscriptionCore&&) noexcept = default;

bool SubscriptionCore::resilient() const { return mode_ == protocol::SubscriptionMode::resilient; }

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
  cursor_.history().for_each([&](const RangeMap<Cursor::History>::Entry& entry) {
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
  return cursor_.take_change(begin_change(), unfinished());
}

void SubscriptionCore::change_lost() { cursor_.touch_all(); }

CursorChange SubscriptionCore::state() const { return cursor_.state(begin_change(), unfinished()); }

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

std::vector<StreamId> SubscriptionCore::end_outdated() {
  std::vector<StreamId> ended = streams_.find_outdated();
  for (const StreamId id : ended) detach(id, {});
  return ended;
}

void SubscriptionCore::change_type(protocol::SubscriptionType type, protocol::SubscriptionMode mode,
                                   bool key_ordered, Now now) {
  assert(streams_.empty());
  SubscriptionCore changed(id_, type, mode, key_ordered, key_look_ahead_, key_mode_);
  changed.due_.set_cancelled(due_.cancelled());
  changed.apply(state());
  changed.open(log_start_, committed_, now);
  changed.cursor_.touch_all();
  changed.policy_ = policy_;
  changed.streams_ = std::move(streams_);  // for its epochs
  changed.next_ticket_ = next_ticket_;
  *this = std::move(changed);
}

// ---- Streams and the partition ----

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

Status SubscriptionCore::may_acknowledge(std::span<const OffsetRange> ranges) const {
  const auto separate =
      static_cast<std::size_t>(std::ranges::count_if(ranges, [&](const OffsetRange& range) {
        return !cursor_.joins_answered(range.first, range.last);
      }));
  return separate == 0 ? Status{} : check_ranges_ahead(cursor_.answered().range_count() + separate);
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

Result<SubscriptionCore::Attached> SubscriptionCore::attach(StreamId stream,
                                                            const StreamOptions& options, Now now) {
  ANDYX_TRY(streams_.check(options));
  detach(stream, now);
  Attached attached;
  // The only consumer opens again when its connection broke, which may not be known here yet.
  if (options.attach_epoch > streams_.attach_epoch() ||
      type_ != protocol::SubscriptionType::shared) {
    for (const Stream& older : streams_)
      if (!older.retired) attached.ended.push_back(older.id);
    for (const StreamId older : attached.ended) detach(older, now);
  }
  StreamOptions granted = options;
  granted.pipelined = attached.pipelined =
      options.pipelined && resilient() && type_ != protocol::SubscriptionType::shared;
  Stream& added = streams_.add(stream, granted, policy_);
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

bool SubscriptionCore::holds(StreamId stream, OffsetRange range) const {
  return locks_.holds(stream, {std::max(range.first, oldest_unanswered()), range.last});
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
  if (!keys_ || has_exclusive_keys()) return;
  std::vector<StreamId> live;
  for (const Stream& stream : streams_)
    if (stream.live() && !stream.tests) live.push_back(stream.id);
  keys_->set_streams(std::move(live));
}

// ---- Answers, and what comes back unanswered ----

Status SubscriptionCore::answer(StreamId stream, AnswerKind kind,
                                std::span<const OffsetRange> ranges, std::uint64_t delay_us,
                                Now now, std::string_view reason) {
  if (auto fits = check_answer(stream, kind, ranges, delay_us); !fits) return fits;
  Stream& from = *streams_.find(stream);
  if (from.retired && !is_final(kind)) return {};
  const std::uint64_t held_before = from.held;
  if (kind == AnswerKind::unacknowledge) give_back(ranges, {.delay_us = delay_us}, now);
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
      if (from.ack_timeout_us > 0 && from.held > 0)
        locks_.extend(stream, range, now.steady_us + static_cast<TimeUs>(from.ack_timeout_us));
    } else if (kind == AnswerKind::expired) {
      for (const auto& held : locks_.held_by(stream, range))
        leave_out(held.first, held.last,
                  policy_.dead_letter_expired ? LeftOut::kExpiredDeadLetter : LeftOut::kExpired);
    }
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
  const bool others_hold = locks_.held().offsets() > from->held && kind != AnswerKind::expired;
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
    if (range.last > delivered || splits_deferred(range, stream)) ++ahead;
    // Late: what a retired stream gives back or extends is no longer its own.
    if (!others_hold || (from->retired && !is_final(kind))) continue;
    if (const auto foreign = locks_.first_foreign(stream, range))
      return fail(ErrorCode::kNotYours, "cannot acknowledge " + describe(range) + ": offset " +
                                            std::to_string(foreign->first) +
                                            " is in flight to another consumer");
  }
  if (ahead == 0 || !is_final(kind)) return {};
  // A dead letter occupies a range of the history until it is stored.
  const std::size_t marked = kind == AnswerKind::dead_letter ? cursor_.history().size() : 0;
  return check_ranges_ahead(cursor_.answered().range_count() + marked + ahead);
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
  if ((!resilient() && !keys_) || locks_.held().contains(offset)) return true;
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
  if (!keys_ || keys_->taken_back().empty()) return settle(range.first, range.last);
  std::vector<OffsetRange> late;
  for (auto* entry = keys_->taken_back().lower(range.first);
       entry != nullptr && entry->first <= range.last;
       entry = keys_->taken_back().lower(entry->last + 1))
    if (entry->value == stream) late.push_back({entry->first, entry->last});
  std::uint64_t settled = 0;
  Offset from = range.first;
  for (const OffsetRange& hole : late) {
    if (from < hole.first) settled += settle(from, hole.first - 1);
    from = hole.last + 1;
  }
  return from <= range.last ? settled + settle(from, range.last) : settled;
}

// All but what is on its way to the dead-letter topic: that has its answer.
std::uint64_t SubscriptionCore::settle(Offset first, Offset last) {
  std::uint64_t settled = 0;
  if (!retries_.dead().round().empty()) {
    for (auto* round = retries_.dead().round().lower(first);
         round != nullptr && round->first <= last; round = retries_.dead().round().lower(first)) {
      const OffsetRange hole{round->first, round->last};
      if (first < hole.first) settled += settle_all(first, hole.first - 1);
      if (hole.last >= last) return settled;
      first = hole.last + 1;
    }
  }
  return settled + settle_all(first, last);
}

std::uint64_t SubscriptionCore::settle_all(Offset first, Offset last) {
  std::uint64_t settled = cursor_.finish({first, last});
  if (settled > 0 && last >= next_) due_.note_finished_early();
  settled += settle_matured(first, last);
  if (settled > 0) drop(first, last);
  return settled;
}

// A message in the current round of dead letters keeps its history until that round ends.
std::uint64_t SubscriptionCore::settle_matured(Offset first, Offset last) {
  return due_.remove({first, last}, [&](const auto& piece) {
    cursor_.note_matured_finished({piece.first, piece.last}, unfinished());
  });
}

// Takes first..last out of delivery, wherever they are.
void SubscriptionCore::drop(Offset first, Offset last) {
  const auto forget = [&](const auto& piece) {
    if (!keys_) return;
    for (Offset offset = piece.first; offset <= piece.last; ++offset) keys_->forget(offset);
  };
  locks_.release({first, last}, [&](const LockTable::Entry& piece) {
    streams_.find(piece.value.stream)->held -= piece.last - piece.first + 1;
    forget(piece);
  });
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
      if (reason.empty() && from.reached_limit(count)) reason = kDeliveryLimitReason;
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

// ---- Suspects ----

void SubscriptionCore::give_back_all(Stream& stream, Now now) {
  answer_orphans(stream.id, {0, committed_}, false);
  if (stream.held > 0) {
    retries_.edit_suspects().consumer_ended();
    for (const auto& held : locks_.held_by(stream.id)) {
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
  give_back({&range, 1}, {.backs_off = false}, now);
  acquit_suspects();
  if (retries_.dead().waiting().contains(range.first)) return range.last;
  retries_.remove_waiting({range.first, range.last});
  retries_.edit_suspects().suspect(range.first, first_delivered_us);
  wait(range, 0);
  return range.last;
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
    emit_waiting_keyed(offset, key_of(take.batch, offset), *tester, take);
  else
    emit(offset, offset, *tester, take);
}

// ---- Time ----

// Of ack timeouts and delayed redeliveries. Coarse: one noted deadline, and a scan of what is held
// when it has passed.
std::optional<TimeUs> SubscriptionCore::next_deadline_us() const {
  const auto lock_us = locks_.next_deadline_us();
  const auto retry_us = retries_.next_deadline_us();
  if (lock_us && retry_us) return std::min(*lock_us, *retry_us);
  return lock_us ? lock_us : retry_us;
}

void SubscriptionCore::advance(Now now) {
  if (const auto expired = locks_.find_expired(now.steady_us); !expired.empty())
    give_back(expired, {.others_first = true}, now);
  for (const auto& due : retries_.take_due(now.steady_us))
    become_due(due.first, due.last, due.value.avoid);
}

// After a restart they may lie where fresh delivery has not come to yet: it will find them.
void SubscriptionCore::become_due(Offset first, Offset last, StreamId avoid) {
  if (first < next_) wait({first, std::min(last, next_ - 1)}, avoid);
  due_.matured().for_each_in(std::max(first, next_), last,
                             [&](Offset from, Offset to) { wait({from, to}, avoid); });
}

// ---- Delivery ----

// Passes over what waits here since a restart; but keys of it have to be read.
Offset SubscriptionCore::next_fresh() const {
  Offset at = cursor_.answered().next_missing(next_);
  if (!retries_.has_rare()) return at;
  const auto skip = [&](const auto& map) {
    const auto* entry = map.lower(at);
    if (entry == nullptr || entry->first > at) return false;
    at = cursor_.answered().next_missing(entry->last + 1);
    return true;
  };
  while (skip(retries_.dead().round()) || skip(retries_.dead().waiting()) ||
         (!keys_ && skip(retries_.later()))) {
  }
  return at;
}

std::uint64_t SubscriptionCore::unanswered() const {
  std::uint64_t messages = locks_.held().offsets() + retries_.offsets() + due_.maturing().offsets();
  if (keys_) messages += keys_->parked().offsets();
  return messages;
}

// Returns whether an answer can make room in the window. After a restart, unread messages wait for
// the fresh ones before them, so those must not wait for their answers.
bool SubscriptionCore::has_reachable_unanswered() const {
  return unanswered() > (keys_ ? keys_->unread() : 0);
}

// How many fresh messages may be delivered. Were all unanswered ones answered in the worst order,
// at most every second would leave a range; so the answered set stays within its bound whatever
// comes. A deferred range is not answered as it is, so it counts as one message. If there are many,
// the simpler bound of one new range for each unanswered message allows more.
std::uint64_t SubscriptionCore::window() const {
  const std::uint64_t open = unanswered();
  const std::uint64_t free =
      saturating_sub(limits::kMaxAnsweredRanges, cursor_.answered().range_count());
  const std::uint64_t deferred = keys_ ? keys_->deferred().ranges().size() : 0;
  const std::uint64_t room = std::max(free, saturating_sub(2 * free, deferred));
  if (room > open) return room - open;
  return has_reachable_unanswered() ? 0 : 1;  // the one at the floor never adds a range
}

// Resilient: one message at a time, and nothing passes one that is not answered. On a pipelined
// stream, the client sees to that for the messages that it holds.
bool SubscriptionCore::in_order_blocked() const {
  if (!resilient()) return false;
  if (!retries_.later().empty() || !retries_.dead().empty()) return true;
  if (locks_.held().empty()) return false;
  const Stream& holder = *streams_.find(locks_.held().lower(0)->value.stream);
  return !holder.pipeline || holder.waits_until_empty || holder.held >= holder.pipeline->size();
}

// Resilient: returns the waiting message that goes next. A failed message goes before delayed
// messages that became due in the meantime. Apart from those, the order is that of the offsets.
Offset SubscriptionCore::next_in_order() const {
  Offset lowest = retries_.waiting().lower(0)->first;
  for (const auto* known = cursor_.history().lower(0); known != nullptr;
       known = cursor_.history().lower(known->last + 1)) {
    const auto* waiting = retries_.waiting().lower(known->first);
    if (waiting == nullptr) break;
    if (waiting->first > known->last) continue;
    const Offset failed = std::max(waiting->first, known->first);
    if (due_.matured().contains(failed)) return failed;
    while (due_.matured().contains(lowest)) {
      const Offset after = due_.matured().lower(lowest)->last + 1;
      lowest = std::max(retries_.waiting().lower(after)->first, after);
    }
    break;
  }
  return lowest;
}

// Returns up to where first..last can be sent on a pipelined stream now, if at all. A message that
// has failed or is a suspect goes alone: it is likely to fail again, and if the consumer crashes,
// the cause must be clear.
std::optional<Offset> SubscriptionCore::pipeline_last(Stream& stream, Offset first, Offset last) {
  if (stream.held > 0 && stream.waits_until_empty) return std::nullopt;
  if (retries_.suspects().tested_enough() && !retries_.suspects().doubts().empty())
    acquit_suspects();
  const Offset suspect = retries_.suspects().first_suspect({first, last});
  const auto* failed = cursor_.history().lower(first);
  const Offset alone =
      std::min(suspect, failed == nullptr ? kNoOffset : std::max(failed->first, first));
  stream.waits_until_empty = alone == first;
  if (alone > first) return std::min(last, alone - 1);
  if (stream.held > 0) return std::nullopt;
  if (suspect == first) retries_.edit_suspects().delivered(first);
  return first;
}

std::optional<Offset> SubscriptionCore::next_to_catch_up() const {
  if (!catches_up_) return std::nullopt;
  const auto* suspect = retries_.suspects().waiting().lower(0);
  const auto* other = retries_.waiting().lower(redelivery_from_);
  if (suspect == nullptr && other == nullptr) return std::nullopt;
  return std::min(suspect == nullptr ? kNoOffset : suspect->first,
                  other == nullptr ? kNoOffset : std::max(other->first, redelivery_from_));
}

bool SubscriptionCore::may_fetch_fresh() const {
  if (catches_up_ || fresh_.pending) return false;
  if (const auto deferred = next_deferred()) return may_restore(*deferred);
  if (next_fresh() >= committed_ || in_order_blocked()) return false;
  if (window() < 2 && has_reachable_unanswered()) return false;  // passing one needs a range
  if (look_ahead_full() || (keys_ && keys_->first_unread() < next_fresh())) return false;
  return !resilient() || (retries_.waiting().empty() && !redelivery_.pending);
}

std::optional<Offset> SubscriptionCore::next_redelivery() const {
  if (redelivery_.pending || in_order_blocked()) return std::nullopt;
  if (keys_) return next_redelivery_keyed();
  if (retries_.waiting().empty()) return std::nullopt;
  if (resilient()) {
    if (fresh_.pending) return std::nullopt;
    return next_in_order();
  }
  const auto* next = retries_.waiting().lower(redelivery_from_);
  return next == nullptr ? retries_.waiting().lower(0)->first
                         : std::max(next->first, redelivery_from_);
}

bool SubscriptionCore::share_is_due(Offset redelivery, bool fresh) const {
  if (!fresh || redelivery_owed_ >= kFreshPerRedelivery || has_exclusive_keys()) return true;
  // It was first, and had to wait for others of its key.
  return keys_ &&
         (keys_->parked().contains(redelivery) || keys_->taken_back().contains(redelivery));
}

std::optional<SubscriptionCore::Want> SubscriptionCore::next_want() {
  if (keys_) {
    keys_->finish_released();
    if (look_ahead_full() || window() < 2) defer_backlog();
  }
  if (auto suspect = next_suspect()) return suspect;
  if (streams_.able() == 0) return std::nullopt;
  catches_up_ = next_to_catch_up().has_value();
  const bool fresh = may_fetch_fresh();
  const auto redelivery = next_redelivery();
  if (!fresh && !redelivery) return std::nullopt;
  const bool redeliver = redelivery && share_is_due(*redelivery, fresh);
  Lane& lane = redeliver ? redelivery_ : fresh_;
  lane = {.pending = true, .ticket = next_ticket_++};
  return Want{.from = redeliver ? *redelivery : next_deferred().value_or(next_fresh()),
              .redelivery = redeliver,
              .ticket = lane.ticket};
}

void SubscriptionCore::fetch_failed(const Want& want) {
  Lane& lane = want.redelivery ? redelivery_ : fresh_;
  if (lane.ticket == want.ticket) lane.pending = false;
}

SubscriptionCore::Run SubscriptionCore::run_at(const Want& want) const {
  Run run{.last = committed_ - 1};
  if (const auto* known = cursor_.history().lower(want.from)) {
    if (known->first <= want.from)
      run = {.last = known->last, .failures = known->value.count};
    else
      run.last = known->first - 1;
  }
  if (want.redelivery) {
    const auto* waiting = retries_.waiting().lower(want.from);
    if (waiting != nullptr && waiting->first <= want.from)
      run.last = std::min(run.last, waiting->last);
  } else if (const auto answered = cursor_.answered().next_range(want.from)) {
    run.last = std::min(run.last, answered->first - 1);
  }
  return run;
}

SubscriptionCore::Taken SubscriptionCore::take(const Want& want, const Batch& batch, Now now,
                                               std::vector<DeliveredRange>& out) {
  Lane& lane = want.redelivery ? redelivery_ : fresh_;
  if (!lane.pending || lane.ticket != want.ticket) return {};
  lane.pending = false;
  assert(batch.count > 0 && batch.size_bytes > 0);
  assert(batch.base_offset <= want.from && want.from - batch.base_offset < batch.count);
  Take take{.batch = batch,
            .now = now,
            .offer = {.id = next_ticket_++, .count = batch.count, .size_bytes = batch.size_bytes},
            .out = out,
            .first_range = out.size()};
  if (const auto first = next_to_catch_up(); first && (!want.redelivery || want.from != *first))
    return {};
  if (want.redelivery && retries_.suspects().waiting().contains(want.from)) {
    take_suspect(want.from, take);
    return take.taken;
  }
  streams_.advance_prefetch(now.steady_us);
  if (streams_.able() == 0 || in_order_blocked()) return {};
  // Messages may have been taken back while the batch was being read.
  if (resilient() && !retries_.waiting().empty() &&
      (!want.redelivery || want.from != next_in_order()))
    return {};
  if (want.redelivery && has_exclusive_keys())
    take_waiting_exclusive(want.from, take);
  else if (want.redelivery)
    keys_ ? take_waiting_keyed(want.from, take) : take_waiting(want.from, take);
  else if (next_deferred())
    reread_deferred(take);
  else if (next_fresh() >= batch.base_offset)  // what was due later may lie before it
    keys_ ? take_fresh_keyed(take) : take_fresh(take);
  share(want.redelivery, static_cast<std::int64_t>(take.taken.messages));
  return take.taken;
}

// What a lane got while the other one had work, too. One large redelivery is paid back at most
// once, and nothing is owed for what was redelivered while there was nothing else to do.
void SubscriptionCore::share(bool redelivery, std::int64_t messages) {
  if (retries_.waiting().empty() || next_fresh() >= committed_)
    redelivery_owed_ = 0;
  else if (redelivery)
    redelivery_owed_ = std::max(redelivery_owed_, std::int64_t{0}) - kFreshPerRedelivery * messages;
  else
    redelivery_owed_ += messages;
}

// Of the due index this subscription has read no more than its cursor: what is behind will come.
bool SubscriptionCore::due(const Batch& batch, Offset offset) const {
  if (!batch.delayed || batch.bytes.empty() || injected(InjectedFault::kDelayIgnored)) return true;
  const DueKey row = due_key_of(batch, offset);
  TimeUs append_time_us = 0;  // what was due when it was appended is not in the index
  std::memcpy(&append_time_us, batch.bytes.data() + batch::at::kAppendTime, sizeof append_time_us);
  return row.at_us <= append_time_us || (row <= due_.cursor() && !due_.is_cancelled(offset));
}

// False: the answered set has no room for it.
bool SubscriptionCore::pass(const Batch& batch, Offset first, Offset last) {
  if (!cursor_.joins_answered(first, last) && window() < 2) return false;
  for (Offset offset = first; offset <= last; ++offset) due_.note_passed(due_key_of(batch, offset));
  cursor_.finish({first, last});
  return true;
}

// Evenly, in contiguous chunks; who gets one more than the others changes from batch to batch.
void SubscriptionCore::take_fresh(Take& take) {
  const Offset end = std::min(take.end(), committed_);
  next_ = next_fresh();
  if (next_ >= end) return;
  std::uint64_t messages = end - next_;
  int pieces = 0;
  for (auto known = cursor_.answered().next_range(next_);
       known && known->first < end && pieces < kMaxPiecesCounted;
       known = cursor_.answered().next_range(known->last + 1), ++pieces)
    messages -= std::min(known->last + 1, end) - known->first;
  const std::uint64_t share = messages / streams_.able(), more = messages % streams_.able();
  const std::size_t visits = share > 0 ? streams_.able() : more;
  std::size_t turn = streams_.turn();
  for (std::uint64_t i = 0; i < visits && next_ < end && !take.full(); ++i) {
    Stream* stream = streams_.next(take.offer, 0);
    if (stream == nullptr) break;
    const bool single = resilient() && !stream->pipeline;
    const std::uint64_t quota =
        single ? 1 : std::min(share + (i < more), StreamTable::room(*stream, take.offer));
    if (i < more || single) turn = streams_.turn();
    take_fresh_for(*stream, quota, end, take);
    if (single) break;
  }
  streams_.set_turn(turn);
}

void SubscriptionCore::take_fresh_for(Stream& stream, std::uint64_t quota, Offset end, Take& take) {
  while (quota > 0 && next_ < end && !take.full()) {
    const std::uint64_t allowed = std::min(quota, window());
    if (allowed == 0) return;
    Offset last = std::min(end - 1, next_ + allowed - 1);
    if (const auto known = cursor_.answered().next_range(next_))
      last = std::min(last, known->first - 1);
    if (retries_.has_rare()) {
      last = std::min(last, retries_.dead().next(next_) - 1);
      if (const auto* later = retries_.later().lower(next_))
        last = std::min(last, later->first - 1);
    }
    if (take.batch.delayed) {
      const bool first_due = due(take.batch, next_);
      Offset to = next_ + 1;
      while (to <= last && due(take.batch, to) == first_due) ++to;
      last = to - 1;
      if (!first_due) {
        if (!pass(take.batch, next_, last)) return;
        next_ = std::min(next_fresh(), committed_);
        continue;
      }
    }
    if (stream.pipeline) {
      const auto allowed_last = pipeline_last(stream, next_, last);
      if (!allowed_last) return;
      last = *allowed_last;
    }
    const std::uint64_t before = take.taken.messages;
    next_ = emit(next_, last, stream, take);
    next_ = std::min(next_fresh(), committed_);
    quota -= take.taken.messages - before;
  }
}

void SubscriptionCore::take_waiting(Offset from, Take& take) {
  if (resilient() && (retries_.waiting().empty() || !retries_.waiting().contains(from))) return;
  std::uint64_t messages = 0;
  int pieces = 0;
  for (auto* waiting = retries_.waiting().lower(from);
       waiting != nullptr && waiting->first < take.end() && pieces < kMaxPiecesCounted;
       waiting = retries_.waiting().lower(waiting->last + 1), ++pieces)
    messages += std::min(waiting->last + 1, take.end()) - std::max(waiting->first, from);
  const std::uint64_t chunk = (messages + streams_.able() - 1) / streams_.able();
  const auto* suspect = catches_up_ ? retries_.suspects().waiting().lower(from) : nullptr;
  const Offset end = std::min(take.end(), suspect == nullptr ? kNoOffset : suspect->first);
  redelivery_from_ = from;
  while (!take.full()) {
    const auto* waiting = retries_.waiting().lower(redelivery_from_);
    if (waiting == nullptr || waiting->first >= end) break;
    Stream* stream = streams_.next(take.offer, waiting->value.avoid);
    if (stream == nullptr) break;
    const Offset first = std::max(waiting->first, redelivery_from_);
    const bool single = resilient() && !stream->pipeline;
    const std::uint64_t allowed =
        single ? 1 : std::min(chunk, StreamTable::room(*stream, take.offer));
    std::optional<Offset> last = std::min({waiting->last, end - 1, first + allowed - 1});
    if (stream->pipeline) last = pipeline_last(*stream, first, *last);
    if (!last) break;
    redelivery_from_ = emit(first, *last, *stream, take);
    retries_.remove_waiting({first, redelivery_from_ - 1});
    if (single) break;
  }
}

// Puts first..last in flight, in pieces of equal history, until the take is full; or among the dead
// what was delivered too often. Returns the offset behind what was put.
Offset SubscriptionCore::emit(Offset first, Offset last, Stream& stream, Take& take) {
  const TimeUs deadline_us = stream.ack_timeout_us == 0
                                 ? 0
                                 : take.now.steady_us + static_cast<TimeUs>(stream.ack_timeout_us);
  Offset at = first;
  while (at <= last && !take.full()) {
    const auto* known = cursor_.history().lower(at);
    DeliveredRange piece{.stream = stream.id, .first = at, .last = last};
    if (known != nullptr && known->first > at) {
      piece.last = std::min(last, known->first - 1);
    } else if (known != nullptr) {
      if (!known->value.dead_reason.empty() || stream.reached_limit(known->value.count)) {
        const Offset to = std::min(last, known->last);
        retries_.edit_dead().add(at, to);
        at = to + 1;
        continue;
      }
      const std::uint64_t room = kMaxRedeliveriesPerTake - take.taken.redeliveries;
      piece.last = std::min({last, known->last, at + room - 1});
      piece.delivered_before = known->value.count;
      piece.first_delivered_us = known->value.first_delivered_us;
    }
    if (const auto* doubt = retries_.suspects().doubts().lower(at)) {
      if (doubt->first > at) {
        piece.last = std::min(piece.last, doubt->first - 1);
      } else {
        const std::uint64_t room = kMaxRedeliveriesPerTake - take.taken.redeliveries;
        piece.last = std::min({piece.last, doubt->last, at + room - 1});
        if (piece.first_delivered_us == 0)
          piece.first_delivered_us = doubt->value.first_delivered_us;
      }
    }
    if (piece.first_delivered_us > 0) take.taken.redeliveries += piece.last - piece.first + 1;
    const std::uint64_t messages = piece.last - piece.first + 1;
    take.taken.messages += messages;
    take.out.push_back(piece);
    const TimeUs first_us =
        piece.first_delivered_us > 0 ? piece.first_delivered_us : take.now.wall_us;
    locks_.lock({piece.first, piece.last}, {stream.id, first_us, deadline_us});
    streams_.deliver(stream, take.offer, messages, take.now.steady_us);
    at = piece.last + 1;
  }
  return at;
}

// ---- Delivery in the order of keys ----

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
  const std::uint32_t key = key_of(take.batch, offset);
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
    const std::uint32_t key = key_of(take.batch, *at);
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
      emit_waiting_keyed(*at, key_of(take.batch, *at), stream, take);
    }
  }
  sort_and_join(take.out, take.first_range);
}

// Delivers the first pending message of each free key, and the messages without a key.
void SubscriptionCore::take_waiting_exclusive(Offset from, Take& take) {
  const Offset read_end = std::min(take.end(), next_fresh());
  for (Offset at = keys_->first_unread(); from <= at && at < read_end; at = keys_->first_unread())
    keys_->read(at, key_of(take.batch, at), retries_.waiting().contains(at));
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
    const std::uint32_t key = key_of(take.batch, *offset);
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

// ---- Delayed messages ----

std::size_t SubscriptionCore::mature_room() const {
  if (!due_.maturing().empty()) return 0;
  const std::uint64_t matured = due_.matured().offsets();
  if (matured >= limits::kMaxMatured) return 0;
  return std::min<std::uint64_t>(limits::kMaxMatured - matured, window());
}

void SubscriptionCore::mature(std::span<const DueKey> due, DueKey cursor) {
  assert(due.size() <= mature_room());
  if (cursor <= due_.cursor()) return;
  for (const Offset offset : due_.admit(due, cursor, due_scope())) cursor_.note_matured(offset);
  cursor_.touch();
}

void SubscriptionCore::matured_durable() {
  due_.take_maturing().for_each([&](const auto& entry) {
    wait({entry.first, entry.last}, 0);
    if (keys_) keys_->add_unread(entry.first, entry.last);
  });
}

void SubscriptionCore::delayed_cancelled(DueKey row) {
  if (row.offset < cursor_.start()) return;
  due_.note_cancelled(row, cursor_.answered().contains(row.offset));
  ++cursor_.totals().cancelled;
  cursor_.touch();
}

// Deleted messages that had not been passed were unanswered, so raise_floor() has counted them.
void SubscriptionCore::end_recount() {
  const std::uint64_t passed = due_.passed();
  due_.end_recount();
  if (due_.passed() == passed) return;
  cursor_.totals().expired += saturating_sub(passed, due_.passed());
  cursor_.touch();
}

// ---- Dead letters ----

bool SubscriptionCore::is_left_out(Offset offset) const {
  return next_unanswered(offset) != offset || retries_.dead().next(offset) == offset;
}

std::optional<OffsetRange> SubscriptionCore::next_waiting(Offset from) const {
  std::optional<OffsetRange> next;
  const auto consider = [&](const auto* entry) {
    if (entry != nullptr && (!next || entry->first < next->first))
      next = OffsetRange{std::max(entry->first, from), entry->last};
  };
  consider(retries_.waiting().lower(from));
  consider(retries_.later().lower(from));
  consider(retries_.suspects().waiting().lower(from));
  if (!keys_) return next;
  consider(keys_->parked().lower(from));
  // A deferred backlog has no bound and no room in the window, so only its oldest message counts.
  const auto* const deferred = keys_->deferred().ranges().lower(0);
  if (deferred != nullptr && deferred->first >= from && window() > 2) {
    const OffsetRange oldest{deferred->first, deferred->first};
    consider(&oldest);
  }
  return next;
}

std::optional<SubscriptionCore::Want> SubscriptionCore::oldest_want(bool redelivery, Offset from) {
  if (redelivery)
    from = next_waiting(from).value_or(OffsetRange{kNoOffset, kNoOffset}).first;
  else
    from = window() < 2 || next_fresh() < from ? kNoOffset : next_fresh();
  Lane& lane = redelivery ? redelivery_ : fresh_;
  if (lane.pending || from >= committed_) return std::nullopt;
  lane = {.pending = true, .ticket = next_ticket_++};
  return Want{.from = from, .redelivery = redelivery, .ticket = lane.ticket};
}

bool SubscriptionCore::begin_dead_round() {
  if (retries_.dead().empty() || !retries_.edit_dead().begin_round()) return false;
  cursor_.touch();
  return true;
}

std::optional<SubscriptionCore::DeadRound> SubscriptionCore::dead_round() const {
  if (retries_.dead().round().empty()) return std::nullopt;
  DeadRound round{.sequence = retries_.dead().sequence(), .letters = {}};
  retries_.dead().round().for_each([&](const auto& entry) {
    for (Offset offset = entry.first; offset <= entry.last; ++offset) {
      DeadLetter letter{.offset = offset};
      const auto* known = cursor_.history().lower(offset);
      if (known != nullptr && known->first <= offset) {
        letter.deliveries = known->value.count;
        letter.first_delivered_us = known->value.first_delivered_us;
        letter.reason = known->value.dead_reason;
      }
      round.letters.push_back(letter);
    }
  });
  return round;
}

void SubscriptionCore::dead_round_done(std::uint64_t sequence) {
  if (!retries_.has_rare()) return;
  const RangeMap<Nothing> round = retries_.edit_dead().end_round(sequence);
  if (round.empty()) return;
  round.for_each([&](const auto& entry) {
    settle_all(entry.first, entry.last);
    cursor_.end_dead_round({entry.first, entry.last});
  });
}

// ---- Views ----

SubscriptionCore::Stats SubscriptionCore::stats() const {
  const std::uint64_t deferred = keys_ ? keys_->deferred().ranges().offsets() : 0;
  Stats stats{.floor = cursor_.answered().floor(),
              .committed = committed_,
              .answered_above_floor = cursor_.answered().count_above_floor(),
              .in_flight = locks_.held().offsets(),
              .waiting_redelivery = retries_.waiting().offsets() +
                                    retries_.suspects().waiting().offsets() +
                                    retries_.later().offsets(),
              .set_aside = keys_ ? keys_->parked().offsets() + deferred : 0,
              .deferred = deferred,
              .skipped = cursor_.totals().skipped,
              .lost = cursor_.totals().lost,
              .expired = cursor_.totals().expired,
              .delayed = due_.not_due(),
              .dead_lettered = retries_.dead().lettered(),
              .dead_waiting = retries_.dead().offsets(),
              .filtered = cursor_.totals().filtered,
              .ttl_expired = cursor_.totals().ttl_expired,
              .cancelled = cursor_.totals().cancelled};
  const Offset answered_end =
      stats.floor + stats.answered_above_floor + count_unpassed_cancelled(committed_);
  stats.lag = committed_ > answered_end ? committed_ - answered_end : 0;
  stats.lag += due_.matured().offsets();
  // The offsets behind an open transaction are not in the lag, so neither are their delayed ones.
  const std::uint64_t visible_delayed =
      saturating_sub(stats.delayed, saturating_sub(due_.not_due_end(), committed_));
  // Passed messages count as answered above. The count of those that are not due trails the clock
  // slightly, but whatever delivery is working on is certainly due.
  stats.lag = std::max(saturating_sub(stats.lag + due_.passed(), visible_delayed),
                       std::min(stats.lag, unanswered()));
  for (const Stream& stream : streams_) {
    stats.credit_messages += stream.credit_messages;
    stats.credit_bytes +=
        static_cast<std::uint64_t>(std::max<std::int64_t>(stream.credit_bytes, 0));
  }
  return stats;
}

Offset SubscriptionCore::oldest_unanswered() const {
  const Offset oldest = std::min(cursor_.answered().floor(), committed_);
  const auto* matured = due_.matured().lower(0);
  return matured == nullptr ? oldest : std::min(oldest, matured->first);
}

Offset SubscriptionCore::next_unanswered(Offset from) const {
  Offset next = cursor_.answered().next_missing(from);
  if (const auto* matured = due_.matured().lower(from))
    next = std::min(next, std::max(matured->first, from));
  return next < committed_ ? next : kNoOffset;
}

AckLimit SubscriptionCore::paused_at(Now now) const {
  for (const Stream& stream : streams_) {
    if (stream.live() && stream.held > 0 && now.steady_us < stream.paused_until_us)
      return stream.ack_limit;
  }
  return {};
}

std::string_view SubscriptionCore::blocked() const {
  const auto any = [&](auto&& is) { return std::any_of(streams_.begin(), streams_.end(), is); };
  if (!any([](const Stream& s) { return !s.retired; })) return "no consumer is attached";
  if (!any([](const Stream& s) { return s.live(); })) return "the partition changes its consumer";
  const bool dead = !retries_.dead().empty();
  const bool later = !retries_.later().empty();
  if (resilient()) {
    if (!locks_.held().empty()) return "waiting for the answer to the message in flight";
    if (later) return "waiting for the delay of an unacknowledged message";
    if (dead) return "waiting for the dead-letter topic";
  }
  if (streams_.has_tester() && streams_.able() == 0)
    return "a message over which consumers have ended is delivered alone";
  const bool fresh = next_fresh() < committed_ || next_deferred();
  const bool set_aside = keys_ && !(keys_->parked().empty() && keys_->deferred().ranges().empty());
  if (retries_.waiting().empty() && !fresh && !set_aside) {
    if (later) return "waiting for the delay of an unacknowledged message";
    if (dead) return "waiting for the dead-letter topic";
    return "nothing to deliver";
  }
  // A share consumer has no credit between its turns, even if it is waiting.
  const bool needs_credit =
      !has_exclusive_keys() || next_redelivery_keyed() || (fresh && !look_ahead_full());
  if (needs_credit && !any([](const Stream& s) { return s.live() && s.has_credit(); }))
    return "the consumer has given no credit";
  if (needs_credit && streams_.able() == 0)
    return "the connection of the consumer is congested, or over a quota";
  if (keys_ ? next_redelivery_keyed().has_value() : !retries_.waiting().empty()) return {};
  if (has_exclusive_keys() && due_.matured().offsets() >= limits::kMaxMatured)
    return "look-ahead for key order is full";
  if (!fresh && later && locks_.held().empty())
    return "waiting for the delay of an unacknowledged message";
  if (!fresh) return "waiting for the consumers that have the keys of what is left";
  if (look_ahead_full()) return "look-ahead for key order is full";
  if (window() < 2 && unanswered() > 0)
    return "too many unanswered messages: the set of answers above them is full";
  return {};
}

}  // namespace andyx::server
