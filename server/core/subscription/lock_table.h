// Records which stream holds which message of a subscription, and until when. A message is locked
// from its delivery until its stream responds to it, ends, or exceeds the ack timeout. Locks are
// not stored.
//
// A part of SubscriptionCore, whose window bounds the locks. Pure; one thread.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "server/core/base/range_map.h"
#include "server/core/subscription/stream_id.h"

namespace andyx::server {

class LockTable {
 public:
  struct Lock {
    StreamId stream = 0;
    TimeUs delivered_us = 0;  // the wall time of the first delivery
    TimeUs deadline_us = 0;   // a steady time; 0 if the lock does not expire
    bool operator==(const Lock&) const = default;
  };
  using Entry = RangeMap<Lock>::Entry;
  static constexpr OffsetRange kAllOffsets{0, kNoOffset - 1};

  const RangeMap<Lock>& held() const { return held_; }
  // Returns the stream that holds the message, or 0.
  StreamId holder(Offset offset) const;
  // Returns the parts of `range` that the stream holds, in ascending order.
  std::vector<Entry> held_by(StreamId stream, OffsetRange range = kAllOffsets) const;
  // Returns true if the stream holds all of `range`.
  bool holds(StreamId stream, OffsetRange range) const;
  // Returns the first part of `range` that another stream holds.
  std::optional<OffsetRange> first_foreign(StreamId stream, OffsetRange range) const;

  // Locks messages that have no lock.
  void lock(OffsetRange range, const Lock& lock);
  // Ends the locks in `range`, and calls visit(const Entry&) for each. `visit` must not use the
  // locks.
  template <typename Visit>
  void release(OffsetRange range, Visit&& visit) {
    held_.cut(range.first, range.last, std::forward<Visit>(visit));
  }
  // Moves the deadline of the locks and leftovers that the stream has in `range`.
  void extend(StreamId stream, OffsetRange range, TimeUs deadline_us);
  void clear() { *this = {}; }

  // Returns a steady time before which no lock expires.
  std::optional<TimeUs> next_deadline_us() const;
  struct Expired {
    std::vector<Entry> locks;         // The caller must release them.
    std::vector<std::uint32_t> keys;  // of the leftovers that have been removed
  };
  // Visits all locks, but only once that time has passed.
  Expired find_expired(TimeUs now_us);

  // A job of a queue is lapsed from its ack timeout or the end of its stream until it is finished.
  // An acknowledgement of such a job can count even though its stream does not hold it.
  struct Lapse {
    StreamId last_holder = 0;  // 0 if the job has been delivered again since
    std::uint32_t timeouts = 0;
    bool operator==(const Lapse&) const = default;
  };
  const RangeMap<Lapse>& lapsed() const { return lapsed_; }
  // Adds `lapse.timeouts` to those of the jobs, and returns the highest sum.
  std::uint32_t add_lapse(OffsetRange range, const Lapse& lapse);
  bool is_lapsed(OffsetRange range) const;
  // Returns true if the stream holds each job of `range`, or was the last to hold it until it
  // lapsed.
  bool held_last(StreamId stream, OffsetRange range) const;
  void forget_lapsed(OffsetRange range) { lapsed_.cut(range.first, range.last); }

  // A leftover is the lock of a job that was finished without its holder, which may still be
  // running it. It occupies the job's key until that stream responds, ends or exceeds its timeout.
  void add_leftover(Offset offset, const Lock& lock, std::uint32_t key);
  bool has_leftovers() const { return !leftovers_.empty(); }
  bool has_leftover(Offset offset) const { return leftovers_.contains(offset); }
  bool has_leftovers_of(StreamId stream) const;
  // Gives the leftover of one stream a new lock. Returns false if that stream has none there.
  bool move_leftover(Offset offset, StreamId from, const Lock& to);
  // Removes the stream's leftovers in `range`, and returns their keys.
  std::vector<std::uint32_t> take_leftovers(StreamId stream, OffsetRange range);

  // An orphan is a message that was deleted while it was locked. Its stream can still acknowledge
  // it with outputs. Call the first function before the locks are released.
  void note_deleted(OffsetRange range);
  bool has_orphans() const { return !orphans_.empty(); }
  bool is_orphan_of(StreamId stream, Offset offset) const;
  // Removes and returns the stream's orphans in `range`.
  std::vector<OffsetRange> take_orphans(StreamId stream, OffsetRange range);

 private:
  void note_deadline(TimeUs deadline_us);

  struct Leftover {
    Lock lock;
    std::uint32_t key = 0;
  };

  RangeMap<Lock> held_;
  RangeMap<Lapse> lapsed_;                // add_lapse() bounds it
  std::map<Offset, Leftover> leftovers_;  // Their keys get no further jobs, which bounds them.
  RangeMap<StreamId> orphans_;            // at most limits::kMaxAnsweredRanges
  TimeUs deadline_us_ = 0;                // no lock expires before it; 0 if none expires
};

}  // namespace andyx::server
