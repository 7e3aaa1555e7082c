// Records which messages of a subscription are finished and how often the others have failed, and
// builds the changes that store this in the partition's internal log.
//
// A part of SubscriptionCore, whose window bounds the ranges. Pure; one thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "server/core/subscription/cursor_notes.h"
#include "server/core/subscription/offset_set.h"

namespace andyx::server {

class Cursor {
 public:
  struct History {  // of a message that was delivered and is not finished
    std::uint32_t count = 0;
    TimeUs first_delivered_us = 0;
    TimeUs due_us = 0;
    std::string dead_reason{};
    bool operator==(const History&) const = default;
  };
  struct Totals {  // since the subscription was created
    std::uint64_t skipped = 0, lost = 0, expired = 0, filtered = 0, ttl_expired = 0, cancelled = 0;
  };
  // These messages keep their history even if they are in the answered set.
  struct Unfinished {
    const RangeMap<Nothing>* matured = nullptr;
    const RangeMap<Nothing>* dead_round = nullptr;
  };

  // Returns the finished messages, and the delayed ones that delivery has passed.
  const OffsetSet& answered() const { return answered_; }
  const RangeMap<History>& history() const { return history_; }
  // Returns the offset at which the subscription was created, or to which it was last reset.
  Offset start() const { return start_; }
  Offset replay_end() const { return replay_end_; }
  const Totals& totals() const { return totals_; }
  Totals& totals() { return totals_; }  // The next change includes them.
  // Returns true if finishing first..last adds no range to the answered set.
  bool joins_answered(Offset first, Offset last) const {
    return first <= answered_.floor() || answered_.contains(first - 1) ||
           answered_.contains(last + 1);
  }

  // ---- Changes. Each is noted for the next take_change().

  // Starts at an offset, or continues from there after a reset.
  void start_at(Offset offset, Unfinished unfinished);
  // Lowers the ack floor, and forgets what was finished above it.
  void rewind(Offset floor);
  // Forgets everything from `end` on, because the log has lost it.
  void truncate(Offset end);
  // Finishes messages, and returns how many were not in the answered set.
  std::uint64_t finish(OffsetRange range);
  // Does the same for all offsets below `floor`, except for the history of `unfinished`.
  std::uint64_t finish_below(Offset floor, Unfinished unfinished);
  // Replaces the history of messages that were in flight.
  void record_failure(const RedeliveryRange& range);
  // Does the same for those messages of `range` that are not finished.
  void record_unless_finished(const RedeliveryRange& range, Unfinished unfinished);
  // These two note that delayed messages have become unfinished again, or are finished after that.
  void note_matured(Offset offset) { notes_.matured(offset); }
  void note_matured_finished(OffsetRange range, Unfinished unfinished);
  // Forgets the history of dead letters that retention deleted during their round.
  void end_dead_round(OffsetRange range);

  // These messages may have been deleted or have expired without an acknowledgement.
  const RangeMap<Nothing>& removed() const { return removed_; }
  void set_removed(OffsetRange range, bool is_removed);

  // ---- The internal log

  bool has_change() const { return notes_.changed(); }
  // These make take_change() return an update, or the whole state.
  void touch() { notes_.change(); }
  void touch_all() { notes_.change_whole(); }
  // Completes a change that has the fields of the other parts. has_change() must be true.
  CursorChange take_change(CursorChange change, Unfinished unfinished);
  CursorChange state(CursorChange change, Unfinished unfinished) const;
  // Returns true if a stored change replaces the state. The floor of an update falls only if the
  // record of a reset before it was corrupt.
  bool is_replaced_by(const CursorChange& change) const {
    return change.kind == CursorChange::Kind::kState || change.floor < answered_.floor();
  }
  // Applies a stored change, after the other parts have done so.
  void apply(const CursorChange& change, Unfinished unfinished);

 private:
  void set_history(const RedeliveryRange& range, Unfinished unfinished);
  void forget_history(OffsetRange range, Unfinished kept);
  void add_totals(CursorChange& change, Unfinished unfinished) const;

  OffsetSet answered_;
  RangeMap<History> history_;
  RangeMap<Nothing> removed_;  // set_removed() bounds it
  Totals totals_;
  Offset start_ = 0, replay_end_ = 0;
  CursorNotes notes_;
};

}  // namespace andyx::server
