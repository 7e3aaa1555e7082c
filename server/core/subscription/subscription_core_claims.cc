// How the jobs of a queue stay with their workers across streams, and how a key stays occupied
// after its job has finished.
#include <algorithm>
#include <cassert>

#include "server/core/subscription/subscription_core.h"

namespace andyx::server {

// ---- Claims ----

void SubscriptionCore::suspend(StreamId stream, Now now) {
  Stream* const found = streams_.find(stream);
  if (found == nullptr) return;
  if (found->session == 0 || (found->held == 0 && !locks_.has_leftovers_of(stream)))
    return detach(stream, now);
  locks_.extend(stream, LockTable::kAllOffsets, 0);  // Their holder cannot extend them now.
  streams_.suspend(*found, roster_.note_absent(found->session, now.steady_us));
}

void SubscriptionCore::expect_session(std::uint64_t session, Now now) {
  const TimeUs until_us = roster_.expect(session, now.steady_us);
  Stream* const former = streams_.find_session(session);
  if (former != nullptr && former->suspended_until_us != 0) former->suspended_until_us = until_us;
}

StreamId SubscriptionCore::leave(std::uint64_t session, Now now) {
  if (!roster_.contains(session)) return 0;
  if (const Stream* const found = streams_.find_session(session)) {
    const StreamId id = found->id;
    close(id, {}, now);
    return id;
  }
  roster_.leave(session);
  cursor_.touch();
  return 0;
}

// On the same main, a session can claim what its former stream holds. A new main knows only that
// nobody holds a job that is waiting for its retry.
void SubscriptionCore::join_roster(StreamId id, StreamId former, std::uint32_t lock_limit_ms,
                                   std::span<const Claim> claims, Attached& attached, Now now) {
  RangeMap<Nothing> claimable, lost, finished, invalid, running_on;
  if (former != 0) {
    for (const auto& held : locks_.held_by(former)) claimable.insert(held.first, held.last);
    const LockTable::Lock renewed{.stream = id,
                                  .deadline_us = streams_.find(id)->deadline_us(now.steady_us)};
    for (const Claim& job : claims)
      if (locks_.move_leftover(job.offset, former, renewed))
        running_on.insert(job.offset, job.offset);
    streams_.find(former)->session = 0;  // The session stays in the roster.
    close(former, {}, now);
    attached.ended.push_back(former);
  }
  Stream& stream = *streams_.find(id);
  // The entry of a known session may not be committed either.
  streams_.change(stream, [&] { stream.awaited_commit = next_commit_ticket(); });
  const Roster::Standing standing = roster_.join(
      stream.session,
      {.limit_ms = lock_limit_ms, .has_claims = !claims.empty(), .ticket = stream.awaited_commit});
  if (roster_.has_changes()) cursor_.touch();
  attached.lock_limit_ms = roster_.limit_ms(stream.session);
  has_joining_ = attached.takes_claims = true;
  for (const Claim& job : claims) {
    const Offset offset = job.offset;
    assert(offset < committed_);
    const bool may_claim = standing == Roster::Standing::kAwaited
                               ? !retries_.later().contains(offset)
                               : claimable.contains(offset);
    if (standing == Roster::Standing::kReset) {
      invalid.insert(offset, offset);
    } else if (running_on.contains(offset)) {
      finished_elsewhere_.push_back({id, {offset, offset}});
    } else if (next_unanswered(offset) != offset) {
      finished.insert(offset, offset);
    } else if (!may_claim || !claim(stream, job, now)) {
      lost.insert(offset, offset);
      locks_.add_lapse({offset, offset}, {});
    }
  }
  attached.lost_claims = lost.ranges();
  attached.finished_claims = finished.ranges();
  attached.invalid_claims = invalid.ranges();
}

// Returns false if the stream cannot have this unfinished job.
bool SubscriptionCore::claim(Stream& stream, Claim job, Now now) {
  const Offset offset = job.offset;
  const StreamId key_holder = keys_ ? keys_->holder(job.key) : 0;
  if (locks_.holder(offset) != 0 || (key_holder != 0 && key_holder != stream.id)) return false;
  if (locks_.has_leftover(offset) || retries_.dead().next(offset) == offset ||
      due_.maturing().contains(offset))
    return false;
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
  // Lapses are not stored, and an earlier failure may have been an ack timeout.
  if (history.contains(offset)) locks_.add_lapse({offset, offset}, {});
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
      if (stream.awaited_commit <= ticket && (is_committed || !stream.is_worker))
        streams_.change(stream, [&] { stream.awaited_commit = 0; });
      has_joining_ = has_joining_ || stream.awaited_commit != 0;
    }
  }
  if (!is_committed) return;
  for (const std::uint64_t session : roster_.committed(ticket)) {
    if (Stream* const stream = streams_.find_session(session)) streams_.outdate(*stream);
  }
  const auto end = std::ranges::upper_bound(uncommitted_, ticket, {}, &Pin::ticket);
  for (auto at = uncommitted_.begin(); at != end; ++at) keys_->unpin(at->key);
  uncommitted_.erase(uncommitted_.begin(), end);
}

void SubscriptionCore::free_leftovers(StreamId stream, OffsetRange range) {
  for (const std::uint32_t key : locks_.take_leftovers(stream, range)) keys_->unpin(key);
}

}  // namespace andyx::server
