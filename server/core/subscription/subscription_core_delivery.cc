// How a SubscriptionCore chooses the next batch, and divides it among its streams.
#include <algorithm>
#include <cassert>
#include <cstring>

#include "protocol/base/injected_fault.h"
#include "protocol/batch/batch_reader.h"
#include "server/core/batch/open_batch.h"
#include "server/core/subscription/subscription_core_take.h"

namespace andyx::server {
namespace {

// Fresh messages that may pass for each redelivered one while redeliveries wait.
constexpr std::int64_t kFreshPerRedelivery = 4;
// A batch is divided by what is left of it; when that is in very many pieces, by an estimate.
constexpr int kMaxPiecesCounted = 64;

}  // namespace

std::uint32_t SubscriptionCore::Batch::key_of(Offset offset) const {
  if (open != nullptr) return open->key_hash(offset);
  if (bytes.empty()) return 0;
  return batch::table_entry(bytes, static_cast<std::uint32_t>(offset - base_offset)).key_hash;
}

DueKey SubscriptionCore::Batch::due_key_of(Offset offset) const {
  return {batch::deliver_at_us(bytes, static_cast<std::uint32_t>(offset - base_offset)), offset};
}

// Passes over what waits here since a restart; but keys of it have to be read.
Offset SubscriptionCore::next_fresh() const {
  Offset at = cursor_.answered().next_missing(next_);
  if (!retries_.has_rare() && claimed_ahead_.empty()) return at;
  const auto skip = [&](const auto& map) {
    const auto* entry = map.lower(at);
    if (entry == nullptr || entry->first > at) return false;
    at = cursor_.answered().next_missing(entry->last + 1);
    return true;
  };
  while (skip(claimed_ahead_) || skip(retries_.dead().round()) || skip(retries_.dead().waiting()) ||
         (!keys_ && skip(retries_.later()))) {
  }
  return at;
}

std::uint64_t SubscriptionCore::unanswered() const {
  std::uint64_t messages = locks_.held().offsets() + retries_.offsets() + due_.maturing().offsets();
  if (keys_) messages += keys_->parked().offsets();
  return messages;
}

// Returns whether an answer can make room in the window. After a restart, due jobs wait for the
// fresh ones before them, so those must not wait for their answers.
bool SubscriptionCore::has_reachable_unanswered() const {
  if (!has_queue_keys() || due_.matured().empty()) return unanswered() > 0;
  return unanswered() > due_.matured().offsets() || due_.matured().lower(0)->first < next_fresh();
}

// How many fresh messages may be delivered. Were all unanswered ones answered in the worst order,
// at most every second would leave a range; so the answered set stays within its bound whatever
// comes. A deferred range is not answered as it is, so it counts as one message. If there are many,
// the simpler bound of one new range for each unanswered message allows more.
std::uint64_t SubscriptionCore::window() const {
  // The additional due jobs of a queue need room in the stored state too.
  const std::uint64_t open =
      unanswered() + (saturating_sub(due_.matured().offsets(), limits::kMaxMatured) / 2);
  const std::uint64_t free = saturating_sub(limits_.gaps, cursor_.answered().range_count());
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
  if (look_ahead_full() || (keys_ && keys_->unread() > 0)) return false;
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
  if (!fresh || redelivery_owed_ >= kFreshPerRedelivery || has_queue_keys()) return true;
  // It was first, and had to wait for others of its key.
  return keys_ &&
         (keys_->parked().contains(redelivery) || keys_->taken_back().contains(redelivery));
}

std::optional<SubscriptionCore::Want> SubscriptionCore::next_want(Now now) {
  if (roster_.is_waiting()) return std::nullopt;
  if (keys_) {
    keys_->finish_released();
    if (look_ahead_full() || window() < 2) defer(keys_->take_backlog());
  }
  if (auto suspect = next_suspect()) return suspect;
  if (streams_.able() == 0) return std::nullopt;
  if (has_queue_keys() && look_ahead_full() && now.steady_us != 0) defer_busy_keys(now);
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
  if (const auto* lapsed = locks_.lapsed().lower(want.from)) {
    const bool is_lapsed = lapsed->first <= want.from;
    run.last = std::min(run.last, is_lapsed ? lapsed->last : lapsed->first - 1);
    run.has_timed_out = is_lapsed && lapsed->value.timeouts > 0;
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
  if (want.redelivery && has_queue_keys())
    take_waiting_jobs(want.from, take);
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
  const DueKey row = batch.due_key_of(offset);
  TimeUs append_time_us = 0;  // what was due when it was appended is not in the index
  std::memcpy(&append_time_us, batch.bytes.data() + batch::at::kAppendTime, sizeof append_time_us);
  return row.at_us <= append_time_us || (row <= due_.cursor() && !due_.is_cancelled(offset));
}

// False: the answered set has no room for it.
bool SubscriptionCore::pass(const Batch& batch, Offset first, Offset last) {
  if (!cursor_.joins_answered(first, last) && window() < 2) return false;
  for (Offset offset = first; offset <= last; ++offset) due_.note_passed(batch.due_key_of(offset));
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
    if (const auto* claimed = claimed_ahead_.lower(next_))
      last = std::min(last, claimed->first - 1);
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
  const TimeUs deadline_us = stream.deadline_us(take.now.steady_us);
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

}  // namespace andyx::server
