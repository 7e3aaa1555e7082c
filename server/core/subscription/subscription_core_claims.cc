// How the jobs of a queue stay with their workers across streams, and how a key stays occupied
// after its job has finished.
#include <algorithm>
#include <cassert>

#include "protocol/base/job_limits.h"
#include "server/core/subscription/subscription_core.h"

namespace andyx::server {

// ---- Claims ----

void SubscriptionCore::suspend(StreamId stream, Now now) {
  Stream* const found = streams_.find(stream);
  if (found == nullptr) return;
  if (found->session == 0 || found->held == 0) return detach(stream, now);
  locks_.extend(stream, LockTable::kAllOffsets, 0);  // Their holder cannot extend them now.
  streams_.suspend(*found, now.steady_us + (TimeUs{limits::kClaimTimeoutMs} * 1'000));
}

// A session that is not in the roster has been away too long, or the subscription has been reset.
void SubscriptionCore::join_roster(Stream& stream, std::span<const Claim> claims,
                                   Attached& attached, Now now) {
  const bool is_new = roster_.join(stream.session);
  if (is_new) cursor_.touch();
  // The entry of a known session may not be committed either.
  streams_.change(stream, [&] { stream.awaited_commit = next_commit_ticket(); });
  has_joining_ = attached.takes_claims = true;
  RangeMap<Nothing> lost, finished;
  for (const Claim& job : claims) {
    assert(job.offset < committed_);
    if (next_unanswered(job.offset) != job.offset) {
      finished.insert(job.offset, job.offset);
    } else if (is_new || !claim(stream, job, now)) {
      lost.insert(job.offset, job.offset);
      locks_.add_lapse({job.offset, job.offset}, {});
    }
  }
  attached.lost_claims = lost.ranges();
  attached.finished_claims = finished.ranges();
}

// Returns false if the stream cannot have this unfinished job.
bool SubscriptionCore::claim(Stream& stream, Claim job, Now now) {
  const Offset offset = job.offset;
  const StreamId key_holder = keys_ ? keys_->holder(job.key) : 0;
  if (locks_.holder(offset) != 0 || (key_holder != 0 && key_holder != stream.id)) return false;
  if (retries_.dead().next(offset) == offset || due_.maturing().contains(offset)) return false;
  // The jobs that the previous main had delivered fit into its window.
  const bool is_ahead = offset >= next_ && !due_.matured().contains(offset);
  if (is_ahead && unanswered() >= 2 * std::uint64_t{limits::kMaxAnsweredRanges}) return false;
  drop(offset, offset);
  if (is_ahead) claimed_ahead_.insert(offset, offset);
  const auto& history = cursor_.history();
  const TimeUs first_us =
      history.contains(offset) ? history.lower(offset)->value.first_delivered_us : now.wall_us;
  locks_.lock({offset, offset}, {stream.id, first_us, stream.deadline_us(now.steady_us)});
  ++stream.held;
  if (keys_) keys_->hold(offset, job.key, {.stream = stream.id, .is_worker = stream.is_worker});
  return true;
}

// ---- Waiting for a commit ----

std::uint64_t SubscriptionCore::next_commit_ticket() {
  if (commit_ticket_ == 0) commit_ticket_ = next_ticket_++;
  return commit_ticket_;
}

// If the key's next job started earlier, a failover could lose this response and repeat its job
// after that one.
void SubscriptionCore::pin_until_commit(StreamId stream, OffsetRange range) {
  const auto pin = [this](Offset first, Offset last) {
    for (Offset offset = first; offset <= last; ++offset) {
      const std::uint32_t key = keys_->key_of(offset);
      if (key == 0) continue;
      keys_->pin(key);
      uncommitted_.push_back({next_commit_ticket(), key});
    }
  };
  for (const auto& held : locks_.held_by(stream, range)) pin(held.first, held.last);
  locks_.lapsed().for_each_in(range.first, range.last, pin);
}

void SubscriptionCore::report_commit(std::uint64_t ticket, bool is_committed) {
  if (std::exchange(has_joining_, false)) {
    for (Stream& stream : streams_) {
      if (stream.awaited_commit <= ticket)
        streams_.change(stream, [&] { stream.awaited_commit = 0; });
      has_joining_ = has_joining_ || stream.awaited_commit != 0;
    }
  }
  if (!is_committed) return;
  const auto end = std::ranges::upper_bound(uncommitted_, ticket, {}, &Pin::ticket);
  for (auto at = uncommitted_.begin(); at != end; ++at) keys_->unpin(at->key);
  uncommitted_.erase(uncommitted_.begin(), end);
}

void SubscriptionCore::free_leftovers(StreamId stream, OffsetRange range) {
  for (const std::uint32_t key : locks_.take_leftovers(stream, range)) keys_->unpin(key);
}

}  // namespace andyx::server
