// The streams of a subscription on one partition, with their credit and their attach epochs. It
// chooses a stream that has room for a message. A stream is a consumer that is attached to this
// partition.
//
// A part of SubscriptionCore. The limit on consumers bounds the streams. Pure; one thread.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "protocol/base/error.h"
#include "server/core/subscription/pacing.h"
#include "server/core/subscription/stream_id.h"

namespace andyx::server {

class StreamTable {
 public:
  struct Options {
    std::uint64_t attach_epoch = 0;
    std::uint64_t credit_bytes = 0;
    std::uint64_t credit_messages = 0;
    std::uint64_t ack_timeout_us = 0;  // given back when unanswered for so long; 0: never
    std::uint32_t max_deliveries = 0;  // then to the dead-letter topic; 0: no end
    bool inherit = false;    // use the policy's back-off, and its values for those above that are 0
    bool pipelined = false;  // send ahead in mode resilient, unless the subscription is shared
    bool adaptive = false;   // adapt the prefetch to the rate at which credit is returned
    std::uint32_t max_unconfirmed_acks = 0;  // the consumer's own limit; 0: it has none
    std::uint64_t session = 0;  // not 0: the consumer claims its jobs when it opens a stream again
    bool worker = false;        // the stream holds at most one job of a key
    std::uint32_t lock_limit_ms = 0;  // of a worker that can be given one; see Roster
  };
  struct Stream {
    StreamId id = 0;
    std::uint64_t attach_epoch = 0;
    std::int64_t credit_bytes = 0;
    std::uint64_t credit_messages = 0;
    std::uint64_t ack_timeout_us = 0;
    std::uint64_t held = 0;  // messages
    std::uint32_t max_deliveries = 0;
    Backoff backoff{};  // unless it inherits one
    bool paused = false;
    bool draining = false;
    bool retired = false;
    bool owes = false;        // retired, and held something then
    bool tests = false;       // gets suspects only, one at a time
    std::uint64_t offer = 0;  // the Offer to which the next two apply
    std::uint64_t allowed = 0;
    std::uint64_t taken = 0;
    bool inherits_backoff = false, inherits_timeout = false, inherits_limit = false;
    bool outdated = false;  // it is draining because a setting that it inherited has changed
    std::optional<PipelineWindow> pipeline{};
    AckLimit ack_limit{};        // of a pipelined stream
    TimeUs paused_until_us = 0;  // steady: until then, the consumer counts as paused at that limit
    bool waits_until_empty = false;  // pipelined: it holds, or is about to get, a message alone
    std::optional<AdaptivePrefetch> prefetch{};

    std::uint64_t session = 0;
    bool is_worker = false;
    std::uint64_t awaited_commit = 0;  // not 0: the ticket of the change that adds it to the roster
    TimeUs suspended_until_us = 0;     // not 0: it has no consumer, but keeps its locks until then

    bool live() const { return !draining && !retired && suspended_until_us == 0; }
    bool has_credit() const {
      return credit_bytes > 0 && credit_messages > 0 && (!prefetch || prefetch->room() > 0);
    }
    bool ready() const { return live() && !paused && awaited_commit == 0 && has_credit(); }
    bool able() const { return ready() && !tests; }
    // Returns when a lock that is taken or extended now expires, or 0 if it does not.
    TimeUs deadline_us(TimeUs now_us) const {
      return ack_timeout_us == 0 ? 0 : now_us + static_cast<TimeUs>(ack_timeout_us);
    }
    bool reached_limit(std::uint32_t failures) const {
      return max_deliveries > 0 && failures >= max_deliveries;
    }
  };
  // One batch while it is being divided among the streams.
  struct Offer {
    std::uint64_t id = 0;  // differs from that of every earlier offer
    std::uint32_t count = 0, size_bytes = 0;
  };

  // Returns null if the stream is not attached. add() and remove() invalidate the pointer.
  Stream* find(StreamId id);
  const Stream* find(StreamId id) const { return const_cast<StreamTable*>(this)->find(id); }
  Stream* find_session(std::uint64_t session);
  auto begin() { return streams_.begin(); }
  auto end() { return streams_.end(); }
  auto begin() const { return streams_.begin(); }
  auto end() const { return streams_.end(); }
  std::size_t size() const { return streams_.size(); }
  bool empty() const { return streams_.empty(); }
  // Returns the number of streams that can take a message now.
  std::size_t able() const { return able_; }
  // Calls `apply`. Every change that can affect Stream::able() must be made this way.
  template <typename Apply>
  void change(Stream& stream, const Apply& apply) {
    able_ -= stream.able() ? 1 : 0;
    apply();
    able_ += stream.able() ? 1 : 0;
  }

  // ---- Attaching and ending

  // Returns kStaleAttach or kCreditOverflow if a stream cannot attach with these options.
  Status check(const Options& options) const;
  // Returns the highest epoch with which a stream has attached.
  std::uint64_t attach_epoch() const { return attach_epoch_; }
  // Adds a stream that has passed check(). `options.pipelined` must be false unless it is granted.
  Stream& add(StreamId id, const Options& options, const DeliveryPolicy& policy);
  // Removes a stream that holds nothing.
  void remove(StreamId id);
  // Removes all streams, and returns their ids. The epochs remain.
  std::vector<StreamId> clear();

  // Applies a new policy. Streams that cannot follow it become outdated, and get no more messages.
  void follow_policy(const DeliveryPolicy& before, const DeliveryPolicy& policy);
  // Stops deliveries to a live stream, so that its consumer opens one with other terms.
  void outdate(Stream& stream);
  // Returns the outdated streams that hold no messages or are workers.
  std::vector<StreamId> find_outdated();

  // Stops deliveries to a stream whose consumer has until this steady time to return.
  void suspend(Stream& stream, TimeUs until_us);
  // Returns the suspended stream whose time ends first, or null.
  const Stream* first_suspended() const;

  // Stops deliveries to the streams up to this epoch, including those that have yet to attach.
  void revoke(std::uint64_t attach_epoch);
  // Returns true if the streams up to this epoch hold nothing.
  bool is_drained(std::uint64_t attach_epoch) const;
  // Rejects further streams up to this epoch.
  void retire_epoch(std::uint64_t attach_epoch);
  // Removes and returns the retired streams from which no late acknowledgement is expected.
  std::vector<StreamId> remove_retired();

  // ---- Credit

  // Fails with kUnknownStream or kCreditOverflow.
  Status add_credit(StreamId id, std::uint64_t bytes, std::uint64_t messages, TimeUs now_us);
  // Replaces the credit with this many messages of any size.
  void set_credit(Stream& stream, std::uint64_t messages);
  // Lets the adaptive streams forget what they took more than a period ago.
  void advance_prefetch(TimeUs now_us);

  // ---- Dividing a batch

  // Returns how many more messages of the offer the stream can take.
  static std::uint64_t room(Stream& stream, const Offer& offer);
  // Returns the next stream that has room, or null. It returns `avoid` only if no other has room.
  Stream* next(const Offer& offer, StreamId avoid);
  // Charges messages of the offer to the stream's credit, and counts them as held.
  void deliver(Stream& stream, const Offer& offer, std::uint64_t messages, TimeUs now_us);
  // These save and restore the position of the round robin.
  std::size_t turn() const { return turn_; }
  void set_turn(std::size_t turn) { turn_ = turn; }

  // ---- The tester, which gets only possible poison messages

  // Returns null if there is none.
  Stream* tester() { return find(tester_); }
  bool has_tester() const { return tester_ != 0; }
  // Makes the stream that holds least the tester. Returns null if no stream can take a message.
  Stream* choose_tester();
  void end_test();

 private:
  std::vector<Stream> streams_;  // ordered by id
  std::size_t able_ = 0, suspended_ = 0;
  std::size_t turn_ = 0;
  StreamId tester_ = 0;
  std::uint64_t attach_epoch_ = 0, revoked_epoch_ = 0, retired_epoch_ = 0;
  bool has_outdated_ = false;  // some stream may be outdated
  bool has_adaptive_ = false;  // some stream may be adaptive
};

}  // namespace andyx::server
