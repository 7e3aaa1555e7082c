// The messages of a subscription that wait for a redelivery: now, after a delay, or alone as
// possible poison messages. It also keeps those that wait for the dead-letter topic. A message is
// in at most one of these sets.
//
// A part of SubscriptionCore, whose window bounds the sets. Pure; one thread.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "server/core/base/range_map.h"
#include "server/core/subscription/dead_letter_rounds.h"
#include "server/core/subscription/stream_id.h"
#include "server/core/subscription/suspects.h"

namespace andyx::server {

class RetryQueue {
 public:
  struct Retry {
    TimeUs due_us = 0;   // a steady time; 0 if it can be delivered now
    StreamId avoid = 0;  // gets the message only if no other stream has room
    bool operator==(const Retry&) const = default;
  };
  using Entry = RangeMap<Retry>::Entry;

  const RangeMap<Retry>& waiting() const { return waiting_; }
  const RangeMap<Retry>& later() const { return rare().later; }
  const Suspects& suspects() const { return rare().suspects; }
  const DeadLetterRounds& dead() const { return rare().dead; }
  Suspects& edit_suspects() { return make_rare().suspects; }
  DeadLetterRounds& edit_dead() { return make_rare().dead; }
  // Returns false if waiting() is the only set that has ever had a message.
  bool has_rare() const { return rare_ != nullptr; }
  // Counts the messages of all sets.
  std::uint64_t offsets() const;

  // Adds messages to waiting(), or to later() if they have a due time.
  void add(OffsetRange range, const Retry& retry);
  // Adds messages to waiting(), unless the range is a possible poison message. Returns false in
  // that case, in which it waits among the suspects.
  bool add_unless_suspect(OffsetRange range, StreamId avoid);
  void remove_waiting(OffsetRange range) { waiting_.cut(range.first, range.last); }
  // Removes messages from all sets except the current round of dead letters. Calls visit(piece) for
  // those that were going to be redelivered.
  template <typename Visit>
  void drop(OffsetRange range, const Visit& visit) {
    waiting_.cut(range.first, range.last, visit);
    if (!rare_) return;
    rare_->later.cut(range.first, range.last, visit);
    rare_->dead.drop(range.first, range.last);
    rare_->suspects.drop(range.first, range.last, visit);
  }
  // Empties all sets except the current round of dead letters.
  void clear();

  // Returns a steady time before which no delay ends.
  std::optional<TimeUs> next_deadline_us() const;
  // Removes and returns the messages whose delay has ended. It visits all of later(), but only
  // once that time has passed.
  std::vector<Entry> take_due(TimeUs now_us);

 private:
  struct Rare {  // Most subscriptions never need these.
    RangeMap<Retry> later;
    TimeUs deadline_us = 0;  // 0 if there is none
    Suspects suspects;
    DeadLetterRounds dead;
  };
  const Rare& rare() const {
    static const Rare none;
    return rare_ ? *rare_ : none;
  }
  Rare& make_rare();
  void note_deadline(TimeUs due_us);

  RangeMap<Retry> waiting_;
  std::unique_ptr<Rare> rare_;
};

}  // namespace andyx::server
