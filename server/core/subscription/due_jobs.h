// The delayed messages of a subscription. Delivery *passes* a message that is not due, which puts
// it into the answered set. When the due index reports its time, the message has *matured*: it is
// unfinished again, even if it is below the ack floor. The class also counts the messages that are
// not due, for DelayedCounter.
//
// A part of SubscriptionCore. QueueLimits bounds the matured messages. Pure; one thread.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "server/core/base/due_key.h"
#include "server/core/base/range_map.h"
#include "server/core/subscription/cancelled_set.h"
#include "server/core/subscription/cursor_record.h"
#include "server/core/subscription/offset_set.h"

namespace andyx::server {

class DueJobs {
 public:
  // The messages that belong to the subscription.
  struct Scope {
    const OffsetSet* answered = nullptr;
    Offset first = 0;  // the lowest one that is still in the log
  };

  // ---- Stored state

  // Returns the last row of the due index that has been admitted.
  DueKey cursor() const { return cursor_; }
  const RangeMap<Nothing>& matured() const { return ranges().matured; }
  // Counts the messages that were passed and are after the cursor.
  std::uint64_t passed() const { return passed_; }
  // Applies a stored change, which can replace the whole state.
  void apply(const CursorChange& change, bool replaces);
  // Forgets the messages from `from` on, because delivery is going to reach them again.
  void rewind(Offset from, DueKey min_cursor);
  // Removes the matured messages in `range`, and calls visit(piece) for them. Returns their number.
  template <typename Visit>
  std::uint64_t remove(OffsetRange range, const Visit& visit) {
    if (!ranges_) return 0;
    const std::uint64_t before = ranges_->matured.offsets();
    ranges_->matured.cut(range.first, range.last, visit);
    withhold(range);
    return before - ranges_->matured.offsets();
  }

  // ---- Admitting

  // Counts a message that delivery has passed.
  void note_passed(DueKey row);
  // Moves the cursor over these rows of the index, and returns the offsets that have matured.
  std::vector<Offset> admit(std::span<const DueKey> rows, DueKey cursor, Scope scope);
  // Returns the matured messages that must not be delivered until their change is committed.
  const RangeMap<Nothing>& maturing() const { return ranges().maturing; }
  RangeMap<Nothing> take_maturing();
  // Keeps messages out of the result of take_maturing().
  void withhold(OffsetRange range);

  // ---- Cancelled messages

  // The partition's set must outlive this object.
  void set_cancelled(const CancelledSet* cancelled) { cancelled_ = cancelled; }
  const CancelledSet* cancelled() const { return cancelled_; }
  bool has_cancelled() const { return cancelled_ != nullptr && !cancelled_->empty(); }
  // Counts the cancelled offsets from `from` up to but not including `to`.
  std::uint64_t count_cancelled(Offset from, Offset to) const {
    return has_cancelled() ? cancelled_->count(from, to) : 0;
  }
  bool is_cancelled(Offset offset) const { return count_cancelled(offset, offset + 1) > 0; }
  // Removes a message after the cursor from the counts, because it has just been cancelled.
  void note_cancelled(DueKey row, bool is_passed);

  // ---- Counting; SubscriptionCore describes these calls

  // Counts the messages that are not due. Until a recount has ended, it knows only the passed ones.
  std::uint64_t not_due() const { return not_due_.value_or(passed_); }
  // Returns an offset above all of them.
  Offset not_due_end() const { return not_due_end_; }
  bool needs_recount() const { return !not_due_ || miscounted_; }
  // Notes that a message was finished before delivery reached it, and may have been a delayed one.
  void note_finished_early() { miscounted_ = miscounted_ || not_due_.value_or(1) > 0; }
  // These save and restore that note, for a caller that knows that its messages were due.
  bool is_miscounted() const { return miscounted_; }
  void set_miscounted(bool miscounted) { miscounted_ = miscounted; }
  void forget_counts();
  void add_not_due(std::uint64_t messages, Offset end);
  void became_due(std::span<const DueKey> rows, Offset end, Scope scope);
  void begin_recount(Offset end);
  void recount(std::span<const DueKey> rows, DueKey horizon, Scope scope);
  // Replaces the counts, including passed().
  void end_recount();

 private:
  struct Ranges {  // Most subscriptions never need these.
    RangeMap<Nothing> matured, maturing;
  };
  struct Recount {
    Offset end = 0;
    DueKey position;  // the last row that was counted
    std::uint64_t not_due = 0, passed = 0;

    // Returns true if the scan will not come to this row, so that changes must be counted directly.
    bool covers(DueKey row) const { return row.offset >= end || row <= position; }
  };
  const Ranges& ranges() const {
    static const Ranges none;
    return ranges_ ? *ranges_ : none;
  }
  Ranges& make_ranges();

  DueKey cursor_;
  std::uint64_t passed_ = 0;
  std::unique_ptr<Ranges> ranges_;
  const CancelledSet* cancelled_ = nullptr;
  std::optional<std::uint64_t> not_due_;  // passed or not; empty until they are counted
  Offset not_due_end_ = 0;
  std::optional<Recount> recount_;
  bool miscounted_ = false;  // `passed_` may be wrong
};

}  // namespace andyx::server
