// Which stream a message may go to so that messages of one key reach one consumer at a time, in
// order: a part of SubscriptionCore, for shared subscriptions and queues ordered by key. Pure; one
// thread.
//
// A key is the 32-bit hash of the record table; 0 (none) has no order. A key has messages in flight
// (all with one stream, its holder) and pending ones (to be redelivered, or set aside before their
// first delivery). Its head, the first pending one, is the only one that may be delivered next: to
// the holder, or to the stream that rendezvous hashing gives while nothing is in flight. So keys of
// a consumer that joins or leaves move once they are drained.
//
// When a message has to come again, later ones of its key are taken back from the holder. The key
// is then delivered carefully: one message at a time, and one more for each that is answered. So no
// more is ever taken back than was answered since the last time.
//
// A key waits for a retry until one of its messages is acknowledged again. Its backlog can then be
// deferred (DeferredKeys), so that it does not fill the look-ahead and stop all other keys.
//
// Messages whose key is not known (it is read with their batch) are pending for anybody.
//
// In a queue, a free key goes to anybody. A worker holds at most one job of a key, and so does
// every member of a share group. A key keeps its delayed jobs that have become due in the order of
// their times, and its other jobs in the order of their offsets. A job that has started stays
// first. Otherwise, the first job of either list goes next, whichever has the lower offset. A key
// that is busy can be deferred too, and is then refilled to its share of the look-ahead.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <span>
#include <tuple>
#include <utility>
#include <vector>

#include "protocol/base/ids.h"
#include "server/core/base/flat_map.h"
#include "server/core/base/range_map.h"
#include "server/core/subscription/deferred_keys.h"
#include "server/core/subscription/stream_id.h"

namespace andyx::server {

class KeyOrder {
 public:
  static constexpr StreamId kAnybody = 0;
  enum class Mode : std::uint8_t {
    kSticky,     // the type shared
    kQueue,      // the type queue
    kExclusive,  // a share group, which is a queue whose streams are all workers
  };

  KeyOrder(Mode mode, std::uint32_t look_ahead) : mode_(mode), look_ahead_(look_ahead) {}
  KeyOrder(const KeyOrder&) = delete;
  KeyOrder& operator=(const KeyOrder&) = delete;

  // Those that get messages, ascending. Targets of what is pending are found anew.
  void set_streams(std::vector<StreamId> streams);

  std::uint32_t key_of(Offset offset) const {  // 0: none, or not known
    const Message* message = messages_.find(offset);
    return message == nullptr ? 0 : message->key;
  }
  // Has pending messages: fresh ones have to wait behind them.
  bool blocked(std::uint32_t key) const;
  // Who gets its next message; nothing while nobody may.
  std::optional<StreamId> target(std::uint32_t key) const;
  // `offset`, of `key`, is the next one of its key to be delivered.
  bool is_head(Offset offset, std::uint32_t key) const;

  struct Holder {
    StreamId stream = 0;
    bool is_worker = false;
  };
  struct Waiting {
    bool ready = true;         // otherwise, it waits for a retry
    bool has_started = false;  // it has been delivered before
    TimeUs due_us = 0;         // not 0: the time of a delayed job that has become due
  };
  void hold(Offset offset, std::uint32_t key, Holder holder);             // it is in flight now
  void park(Offset offset, std::uint32_t key, bool has_started = false);  // fresh, and has to wait
  void learn(Offset offset, std::uint32_t key, Waiting waiting);  // pending; its key was read
  // Returns the stream that holds messages of the key, or 0.
  StreamId holder(std::uint32_t key) const;
  // Returns the message of a held key that was delivered last.
  Offset last_held(std::uint32_t key) const { return keys_.find(key)->last_held; }
  // Returns the message of the same key that is in flight before this one, or kNoOffset.
  Offset held_before(Offset offset) const;
  // A key gets no delivery until each call of pin() has been matched by one of unpin().
  void pin(std::uint32_t key);
  void unpin(std::uint32_t key);
  // In flight, or of unknown key: it waits for redelivery; `ready`: or else for its time.
  void pend(Offset offset, bool ready);
  // Returns, in ascending order, the messages in flight that follow one of `returned` both in the
  // log and in the order of delivery. The two orders differ for a delayed message, which the
  // consumer may have prefetched while it was processing a higher offset. `returned` is ascending,
  // and contains pending messages of one key. In a queue, only the order of delivery counts.
  std::vector<Offset> held_behind(std::span<const Offset> returned) const;
  void take_back(Offset offset, StreamId from);  // a pending one: answers of `from` are too late
  void be_careful(Offset offset);                // with its key, from now on
  // Nothing of its key is in flight or pending before it.
  bool alone(Offset offset) const;
  void forget(Offset offset);  // answered, or out of delivery
  void clear();

  // In a queue, a delayed job that has become due is unread until its key is known. It can be the
  // next job of any key, so it has to be read before further jobs are delivered.
  void add_unread(Offset first, Offset last);
  void read(Offset offset, std::uint32_t key, Waiting waiting);
  Offset first_unread() const { return unread_.empty() ? kNoOffset : unread_.lower(0)->first; }
  std::uint64_t unread() const { return unread_.offsets(); }

  // Returns the pending messages, except the first, of each key that waits for a retry and has
  // changed since the last call.
  std::vector<Offset> take_backlog();
  // Returns the pending jobs of each key that exceed its share of the look-ahead.
  std::vector<Offset> find_busy_backlog() const;
  // Defers a message of either backlog, or a fresh message of a key that is deferred already.
  void defer(Offset offset, std::uint32_t key);
  // Moves past deferred().next(), whose key is `key`, and parks that message if its key is
  // released.
  void reread(std::uint32_t key);
  // Forgets the deferred messages in first..last.
  void drop_deferred(Offset first, Offset last);
  // Returns released keys that have no deferred messages left to normal delivery.
  void finish_released();

  std::uint64_t deliveries() const { return deliveries_; }
  // Counts the pending messages that could be delivered now.
  std::size_t heads() const { return heads_.size(); }
  const DeferredKeys& deferred() const { return deferred_; }
  const RangeMap<Nothing>& parked() const { return parked_; }
  const RangeMap<StreamId>& taken_back() const { return taken_back_; }  // until in flight again
  // The first pending message at or above `from` that `stream` may be given now.
  std::optional<Offset> next_for(StreamId stream, Offset from) const;

 private:
  using Pending = std::set<std::pair<std::uint32_t, Offset>>;
  struct Message {
    std::uint32_t key = 0;
    bool pending = false;
    bool ready = false;
    // In flight: its neighbours of the same key, in the order of delivery.
    Offset before = kNoOffset, behind = kNoOffset;
    std::uint64_t delivery = 0;  // the value of deliveries_ after its latest delivery
    TimeUs due_us = 0;           // as in Waiting
  };
  struct Key {
    StreamId holder = 0;
    std::uint32_t held = 0;
    std::uint32_t pending = 0;  // its entries of pending_
    std::uint32_t due = 0;      // its entries of due_
    std::uint32_t pins = 0;
    bool is_exclusive = false;   // its holder gets no further message of it
    Offset started = kNoOffset;  // the pending job that stays first
    Offset last_held = kNoOffset;
    Offset head = kNoOffset;  // its entry of heads_, and under whom
    StreamId head_target = 0;
    // These are valid while it has pending messages. They save a search of the whole look-ahead,
    // because messages usually join at one end and leave at the other.
    Pending::const_iterator oldest{}, newest{};
  };

  bool moves(std::uint32_t hash, const Key& key, std::span<const StreamId> added,
             std::span<const StreamId> removed) const;
  std::optional<StreamId> rendezvous(std::uint32_t key) const;
  std::optional<StreamId> target(std::uint32_t hash, const Key& key) const;
  void set_pending(Offset offset, std::uint32_t key, Waiting waiting);
  void unpend(Offset offset, const Message& message, Key& key);
  void unhold(const Message& message, Key& key);
  void refresh(std::uint32_t hash);  // its head; forgets keys that have nothing
  std::optional<Offset> first_pending(std::uint32_t hash, const Key& key) const;
  bool waits_for_retry(std::uint32_t hash, const Key& key, std::optional<Offset> first) const;
  std::size_t share() const;
  bool is_stocked(std::uint32_t hash, const Key& key, std::optional<Offset> first) const;
  bool is_due(std::optional<Offset> pending) const;

  Mode mode_;
  std::uint32_t look_ahead_;
  std::uint64_t deliveries_ = 0;
  std::vector<StreamId> streams_;
  FlatMap<Offset, Message> messages_;  // of known keys: in flight and pending
  FlatMap<std::uint32_t, Key> keys_;
  Pending pending_;                                          // of known keys
  std::set<std::tuple<std::uint32_t, TimeUs, Offset>> due_;  // replaces it for due jobs
  std::set<std::pair<StreamId, Offset>> heads_;  // ready: by target; and all of unknown or no key
  RangeMap<Nothing> parked_;
  RangeMap<Nothing> unread_;  // QueueLimits bounds it
  RangeMap<StreamId> taken_back_;
  FlatMap<std::uint32_t, std::uint32_t> careful_;  // key -> how many of it may be in flight
  std::set<std::uint32_t> backlogged_;             // keys for take_backlog()
  DeferredKeys deferred_;
};

}  // namespace andyx::server
