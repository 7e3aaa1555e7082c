// One subscription on one partition: what is answered, in flight, and to be delivered next. Pure:
// no IO, no clock; events in, decisions out. Of payloads it reads the record tables only. One
// thread (the loop of the partition's main).
//
// Every offset below next_ is exactly one of: answered, in flight (held by a stream), waiting for
// redelivery (at once, or later), dead (waiting for the dead-letter topic), or set aside for the
// order of its key (parked, or deferred while that key waits for a retry or is busy). From next_ on
// an offset is fresh, or answered ahead; or, after a restart, one of those that wait. Delayed
// messages whose time has not come are passed: they count as answered until the due index brings
// them; then they are `matured`, unanswered in spite of the answered set, also below the floor. All
// are kept as ranges.
//
// A stream is a consumer attached to this partition. In a shared subscription streams of one attach
// epoch share the flow, and an attach with a newer epoch ends those of older ones; in the other
// types every attach ends the stream before it.
//
// A queue is a subscription of that type or a share group. docs/concepts/queues.md has its rules,
// and docs/internals/subscriptions.md lists the classes that this one combines.
//
// Work is pulled:
//   while (auto want = core.next_want()) {             // at most one pending for each lane
//     find the batch that holds want->from, in the tail cache or by a read; until then the lane
//     waits
//     core.take(*want, batch, now, ranges);            // may be empty: things changed meanwhile
//   }
// and so are durable changes: take_change() after each round of events, written as records of the
// internal log; answers are confirmed when their record is durable.
//
// Bound: delivered and unanswered messages, and the ranges they may leave in the answered set, stay
// under limits::kMaxAnsweredRanges; at the bound fresh delivery pauses, and no state is dropped.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "protocol/base/error.h"
#include "protocol/base/ids.h"
#include "protocol/base/limits.h"
#include "protocol/base/shared_bytes.h"
#include "server/core/base/queue_limits.h"
#include "server/core/base/range_map.h"
#include "server/core/subscription/cursor.h"
#include "server/core/subscription/due_jobs.h"
#include "server/core/subscription/key_order.h"
#include "server/core/subscription/lock_table.h"
#include "server/core/subscription/offset_set.h"
#include "server/core/subscription/retry_queue.h"
#include "server/core/subscription/roster.h"
#include "server/core/subscription/starvation.h"
#include "server/core/subscription/stream_table.h"

namespace andyx::protocol {  // of the generated headers, which are too heavy for everybody
enum class SubscriptionType : std::uint8_t;
enum class SubscriptionMode : std::uint8_t;
enum class AnswerKind : std::uint8_t;
}  // namespace andyx::protocol

namespace andyx::batch {
class OpenBatch;
}  // namespace andyx::batch

namespace andyx::server {

// Both clocks, read by the shell: deliver-at times and what is durable are by the wall, the rest is
// steady.
struct Now {
  TimeUs wall_us = 0;
  TimeUs steady_us = 0;
};

class SubscriptionCore {
 public:
  // One of: create() for a new subscription, or apply() of its changes; then open(). `key_ordered`
  // matters to nonresilient ones: resilient ones are in order as they are. `key_mode` also
  // specifies whether it is a queue.
  SubscriptionCore(SubscriptionId id, protocol::SubscriptionType type,
                   protocol::SubscriptionMode mode, bool key_ordered, QueueLimits limits = {},
                   KeyOrder::Mode key_mode = KeyOrder::Mode::kSticky);
  ~SubscriptionCore();
  SubscriptionCore(SubscriptionCore&&) noexcept;
  SubscriptionCore& operator=(SubscriptionCore&&) noexcept;

  // --- Durable state

  // A new subscription that begins at `start`. Its change has to be durable before attach is
  // answered. `due_cursor`: up to where the due index has rows no more.
  void create(Offset start, DueKey due_cursor = {});
  // Rebuilds: a snapshot (kState) or the next change of the log. Not kDeleted: the shell drops the
  // core.
  void apply(const CursorChange& change);
  // These compensate for lost changes (see CursorGaps). Call them before any stream is opened.
  void redeliver_from(Offset offset, DueKey due_removed);
  void skip_dead_letter_sequences(MainEpoch epoch);
  // The partition serves: its log is [log_start, committed). A floor below the start rises to it;
  // what lies above the end (a forced loss of data) is cut. Delays go on with what is left of them
  // by the wall clock.
  void open(Offset log_start, Offset committed, Now now);

  // What has changed durably since the last call, coalesced; nothing when nothing has.
  std::optional<CursorChange> take_change();
  bool has_change() const { return cursor_.has_change(); }
  // A change that was taken was not written: the next take_change() carries the whole state.
  void change_lost();
  void touch() { cursor_.touch(); }  // makes take_change() return a change
  CursorChange state() const;        // kState: the snapshot

  // --- Settings

  // Sets the values that streams with `inherit` use. The ack timeout and the AckLimit of a stream
  // never change, so streams that would now get others receive no more messages; see
  // end_outdated().
  void set_policy(const DeliveryPolicy& policy);
  // Suspends and returns the outdated streams that hold no messages or are workers.
  std::vector<StreamId> end_outdated(Now now = {});
  // Continues at the same position, as after a restart. Only suspended streams may be attached.
  void change_type(protocol::SubscriptionType type, protocol::SubscriptionMode mode,
                   bool key_ordered, Now now, KeyOrder::Mode key_mode = KeyOrder::Mode::kSticky);

  // --- The partition

  void committed(Offset offset);          // never back
  void log_start_advanced(Offset start);  // retention: the floor rises with it
  // These messages are gone for good, damaged on the disk: what is committed of them and not
  // answered counts as answered from here on, and as lost.
  void lose(Offset first, Offset last);
  // Acknowledges committed messages without a stream: those that are meant only for another
  // subscription, and dead letters that have been handled.
  void acknowledge(OffsetRange range);
  // Does the same for offsets whose messages compaction may have removed.
  void pass_compacted(OffsetRange range);
  // Does the same for offsets that never had a delayed message, which saves counting those again.
  void pass_undelayed(OffsetRange range);
  // Returns kLimitReached if acknowledging these could leave too many separate ranges.
  Status may_acknowledge(std::span<const OffsetRange> ranges) const;

  // Moves the cursor; what was answered or in flight is forgotten. Ends all streams (their answers
  // speak of the past): the ids returned are no longer attached. A dead-letter round goes on.
  // kOffsetOutOfRange outside [log start, committed].
  Result<std::vector<StreamId>> reset(Offset to);
  // Returns the end of the messages that a reset has made the subscription deliver again.
  Offset replay_end() const { return cursor_.replay_end(); }

  // --- Streams

  using StreamOptions = StreamTable::Options;
  struct Claim {  // of a job that the consumer received on an earlier stream
    Offset offset = 0;
    std::uint32_t key = 0;  // its hash, if the queue has key order
  };
  struct Attached {
    Offset floor = 0;
    Offset committed = 0;
    std::vector<StreamId> ended;  // by it (never `stream` itself, nor retired ones)
    bool pipelined = false;
    std::uint64_t ack_timeout_us = 0;  // in effect; the consumer of a pipelined stream enforces it
    std::uint32_t max_unconfirmed_acks = 0;  // likewise; 0 unless the stream is pipelined
    bool takes_claims =
        false;  // the session is in the roster, and the stream holds the other claims
    std::vector<OffsetRange> lost_claims{}, finished_claims{}, invalid_claims{};
    std::uint32_t lock_limit_ms = 0;  // 0: the stream is given none
  };
  // kStaleAttach: a newer epoch was here, or this one is retired. kCreditOverflow. A stream that is
  // attached already starts anew, and one of the same session ends. `claims` must be ascending and
  // committed.
  Result<Attached> attach(StreamId stream, const StreamOptions& options, Now now,
                          std::span<const Claim> claims = {});
  // Keeps the locks of a stream for as long as the Roster waits, so that its consumer can claim
  // them. A stream without a session or without locks is detached instead.
  void suspend(StreamId stream, Now now);
  // Extends that time, or the wait of a new main, for a session whose stream cannot open yet.
  void expect_session(std::uint64_t session, Now now);
  // Releases the jobs of a session that has ended, and stops waiting for it. Returns the stream
  // that this has closed, or 0.
  StreamId leave(std::uint64_t session, Now now);
  // Everything it held waits for redelivery, uncounted: what ended the consumer is not known. After
  // the second end over a message it comes alone, and each further one counts as a failed delivery.
  // Unknown streams are ignored.
  void detach(StreamId stream, Now now);
  // As detach(), but the application got no more than `in_hand`: the rest is given back, and this
  // end says nothing against it.
  void close(StreamId stream, std::span<const OffsetRange> in_hand, Now now);
  // kUnknownStream; kCreditOverflow over limits::kMaxCredit…: the shell ends the stream.
  Status credit(StreamId stream, std::uint64_t bytes, std::uint64_t messages, Now now = {});
  // Records that the consumer of a pipelined stream has paused at its AckLimit.
  void ack_limit_reached(StreamId stream, Now now);
  // Its connection is congested: as if it had no credit.
  void pause(StreamId stream, bool paused);

  // For consumers that request messages instead of granting credit in advance. The stream must be
  // attached, without `inherit`.
  // Replaces the stream's credit with this many messages of any size.
  void set_credit(StreamId stream, std::uint64_t messages);
  // Applies to later deliveries, extensions and failures.
  void set_limits(StreamId stream, std::uint64_t ack_timeout_us, std::uint32_t max_deliveries,
                  Backoff backoff = {});
  // Detaches the stream, and counts a failed delivery of each message that it holds.
  void abandon(StreamId stream, Now now);
  // Returns true if all of `range` is in flight to the stream or below oldest_unanswered(). With
  // `or_lapsed`, its lock may also have expired, provided that the message has not been delivered
  // again and is not a dead letter.
  bool holds(StreamId stream, OffsetRange range, bool or_lapsed = false) const;

  // The partition changes its consumer. revoke: streams up to this epoch get nothing more (nor do
  // those that attach under it yet). drained:
  // they hold nothing. retire: what they hold is given back; they stay for late acknowledgements
  // only.
  void revoke(std::uint64_t attach_epoch);
  bool drained(std::uint64_t attach_epoch) const;
  void retire(std::uint64_t attach_epoch, Now now);
  // Detaches retired streams that held nothing when they were retired, and of the others all but
  // the latest limits::kMaxRetiredStreams (by id): a late answer would count for nothing, or has
  // not come for as many changes of the consumer.
  std::vector<StreamId> end_retired();

  // All or nothing, idempotent; the first answer to a message wins. Below the floor: answered
  // already, unless matured. Unacknowledging (again after `delay_us`), extending (its ack timeout
  // begins anew) or giving back (the application never got it: comes again, uncounted) what is not
  // in flight with this stream changes nothing. Where keys are in order, what has to come again
  // takes later messages of its key back from its stream, uncounted: the stream's answers to them
  // change nothing until they are in flight again. Errors: kUnknownStream, kBadArgument (first >
  // last, too many ranges, delay over limits::kMaxRedeliveryDelayMs), kOffsetOutOfRange (not
  // committed), kNotYours (held by another stream), kLimitReached (answers far ahead of delivery
  // that leave too many ranges).
  //
  // On a pipelined stream, a message that has to be redelivered takes back all the others that the
  // stream holds. `reason` applies to the kind dead_letter, and in a queue to a nack at the
  // delivery limit. The kind expired is ignored for messages that the stream does not hold.
  //
  // In a queue, any stream can acknowledge or skip a lapsed job that is the oldest of its key.
  Status answer(StreamId stream, protocol::AnswerKind kind, std::span<const OffsetRange> ranges,
                std::uint64_t delay_us, Now now, std::string_view reason = {});

  // Returns whether an acknowledgement of this message would be its first answer, so that its
  // outputs count. Fails as answer() would. If the order matters, it also returns kNotYours unless
  // the stream holds the message or all earlier ones are answered.
  //
  // A message that was deleted in flight still awaits the first answer of its stream. For any other
  // that may have been deleted or have expired without an answer, it returns kNotYours.
  Result<bool> check_outputs(StreamId stream, Offset offset) const;

  struct TakenBack {
    StreamId stream = 0;
    OffsetRange range;
  };
  // Since the last call: after answer() and advance(), for the consumers to be told.
  std::vector<TakenBack> taken_back() { return std::exchange(taken_back_, {}); }
  // These do the same for the streams that have a session. They return the jobs whose locks have
  // expired, and those that a late acknowledgement of another stream has finished.
  std::vector<TakenBack> lost_locks() { return std::exchange(lost_locks_, {}); }
  std::vector<TakenBack> finished_elsewhere() { return std::exchange(finished_elsewhere_, {}); }

  // The key of a worker's response and a new member of the roster wait until their change is
  // committed. This returns a ticket if any have begun to wait since the last call, and otherwise
  // 0.
  std::uint64_t take_commit_ticket() { return std::exchange(commit_ticket_, 0); }
  // Reports the outcome for all changes before that call. After a failure, workers and keys wait
  // for another report, and the other streams start without their entries.
  void report_commit(std::uint64_t ticket, bool is_committed);

  // --- Time

  // Steady; never later than the earliest ack timeout or delayed redelivery, maybe earlier.
  std::optional<TimeUs> next_deadline_us() const;
  // Gives back what has timed out; delayed redeliveries become due. Cheap before the deadline.
  void advance(Now now);

  // --- Delivery

  struct Want {
    Offset from = 0;
    bool redelivery = false;
    std::uint64_t ticket = 0;  // tells a want of before from the present one
  };
  struct Batch {
    Offset base_offset = 0;
    std::uint32_t count = 0;
    std::uint32_t size_bytes = 0;
    ByteSpan bytes = {};       // of all of it, for its record table; empty: no keys, no delays
    bool delayed = false;      // it has a deliver-at column
    Offset limit = kNoOffset;  // nothing is taken from this offset on
    const batch::OpenBatch* open = nullptr;  // if set, the keys come from it instead of `bytes`

    // Returns the hash of a message's key, or 0 if it has none.
    std::uint32_t key_of(Offset offset) const;
    // Requires `delayed`.
    DueKey due_key_of(Offset offset) const;
  };
  struct DeliveredRange {
    StreamId stream = 0;
    Offset first = 0;
    Offset last = 0;
    std::uint32_t delivered_before = 0;  // and failed
    TimeUs first_delivered_us = 0;  // > 0: a consumer may have had it; each is named in the frame
  };
  struct Taken {
    std::uint64_t messages = 0;
    std::uint64_t redeliveries = 0;  // of these; at most kMaxRedeliveriesPerTake
  };
  static constexpr std::uint64_t kMaxRedeliveriesPerTake = 10'000;
  static constexpr std::size_t kMaxRangesPerTake = limits::kMaxRangesPerAnswer;

  // The next batch to fetch. It is pending until take() or fetch_failed(); meanwhile the other lane
  // (fresh and deferred messages; redeliveries, matured and parked messages) may want a batch, too.
  // Redeliveries get one message in five while both have work. Without `now`, busy keys are not
  // deferred.
  std::optional<Want> next_want(Now now = {});

  // Ranges of `batch`, which holds want.from, that go to streams with credit now; appended to
  // `out`, ascending for each stream. They are in flight from here on. To each stream as many as
  // its credit allows, at least one while bytes and messages are both above 0; charged as
  // credit_charge() of all that it gets here, so that bytes may fall below 0 by a share of one
  // message. Nothing when the want is out of date; also when all that is due was passed, set aside
  // or found dead: next_want() goes on behind it.
  Taken take(const Want& want, const Batch& batch, Now now, std::vector<DeliveredRange>& out);
  // The batch could not be read (now); it is wanted again at the next call.
  void fetch_failed(const Want& want);

  // Settles the messages of `batch` that the filter has rejected, if the lane of `want` would
  // deliver them. `rejected` is in ascending order. Returns the offset of the first range that does
  // not fit into the window, or kNoOffset. If want.from is settled, the want is no longer pending.
  // The same applies to expired messages, which can become dead letters instead.
  enum class LeftOut : std::uint8_t { kFiltered, kExpired, kExpiredDeadLetter };
  Offset filter_out(const Want& want, const Batch& batch, std::span<const OffsetRange> rejected,
                    LeftOut why = LeftOut::kFiltered);
  // Returns true if the message is answered, or on its way to the dead-letter topic.
  bool is_left_out(Offset offset) const;
  std::uint64_t filtered() const { return cursor_.totals().filtered; }
  std::uint64_t ttl_expired() const { return cursor_.totals().ttl_expired; }
  // These let messages expire while no stream takes them. The first wants the oldest message of a
  // lane from `from` on. The second passes the next fresh messages, and returns false if the first
  // of them is due.
  std::optional<Want> oldest_want(bool redelivery, Offset from = 0);
  bool pass_not_due(const Batch& batch);
  bool is_pending(bool redelivery) const { return (redelivery ? redelivery_ : fresh_).pending; }
  // Returns the first messages from `from` on that wait for a redelivery, a delay or their key.
  std::optional<OffsetRange> next_waiting(Offset from) const;
  // Passes the cancelled messages that delivery has come to. Returns false if more of them follow.
  bool pass_cancelled();

  struct Run {
    Offset last = 0;
    std::uint32_t failures = 0;
    bool has_timed_out = false;  // in a queue, since this main began to serve
  };
  // Returns how often the delivery of want.from has failed, and how far the same holds for the
  // consecutive messages that the lane delivers next.
  Run run_at(const Want& want) const;

  // --- Delayed messages (deliver-at)
  // Fresh delivery passes what the due index still has to bring: a message whose DueKey is behind
  // due_cursor(). So each comes once, and, as the index is read up to the wall clock, never early.

  DueKey due_cursor() const { return due_.cursor(); }  // the index is read behind it
  // Entries of the index that may be handed in now. 0 until the last ones are durable.
  std::size_t mature_room() const;
  // The entries of the index up to `cursor`, in order. What was passed is unanswered again; the
  // rest fresh delivery will find due, or it is not this subscription's. A durable change.
  void mature(std::span<const DueKey> due, DueKey cursor);
  // The change of the last mature() is durable: what it brought may be delivered.
  void matured_durable();
  // A cancelled message is passed and never becomes due. The partition's set must outlive the core.
  void set_cancelled(const CancelledSet& cancelled) { due_.set_cancelled(&cancelled); }
  // Counts a message after the due cursor that has just been added to that set. A durable change.
  void delayed_cancelled(DueKey row);

  // --- Counting delayed messages, for DelayedCounter. Until the first recount has ended, stats()
  // knows only those that delivery has passed.

  // Returns the lowest offset that belongs to this subscription and is still in the log.
  Offset first_offset() const { return std::max(cursor_.start(), log_start_); }
  bool needs_recount() const { return due_.needs_recount(); }
  // Adds newly committed messages that are not due, and are below `end`.
  void delayed_added(std::uint64_t messages, Offset end) { due_.add_not_due(messages, end); }
  // Subtracts the rows below offset `end`.
  void delayed_became_due(std::span<const DueKey> rows, Offset end) {
    due_.became_due(rows, end, due_scope());
  }
  // Starts to count the rows below offset `end`. A reset cancels the recount.
  void begin_recount(Offset end) { due_.begin_recount(end); }
  // Takes the next rows of the index; those after `horizon` are not due.
  void recount(std::span<const DueKey> rows, DueKey horizon) {
    due_.recount(rows, horizon, due_scope());
  }
  // Replaces the counts. Passed messages that were not found have expired: a durable change.
  void end_recount();

  // --- Dead letters: what came back for the max_deliveries-th time is set aside, in rounds moved
  // to the dead-letter topic, and then counts as answered.

  struct DeadLetter {
    Offset offset = 0;
    std::uint32_t deliveries = 0;
    TimeUs first_delivered_us = 0;
    std::string reason{};  // empty means kDeliveryLimitReason
  };
  struct DeadRound {
    std::uint64_t sequence = 0;  // of the first letter; the others follow
    std::vector<DeadLetter> letters;
  };
  // Up to limits::kMaxDeadLettersPerRound become the round, a durable change. False: none is set
  // aside, or a round is under way.
  bool begin_dead_round();
  std::optional<DeadRound> dead_round() const;   // the one under way, also after a restart
  void dead_round_done(std::uint64_t sequence);  // committed there; a durable change

  // --- Views

  std::uint64_t expired() const { return cursor_.totals().expired; }  // as in stats()
  std::uint64_t in_flight() const { return locks_.held().offsets(); }
  struct Stats {
    Offset floor = 0;
    Offset committed = 0;
    std::uint64_t answered_above_floor = 0;
    std::uint64_t in_flight = 0;
    std::uint64_t waiting_redelivery = 0;  // with those that wait for a delay, or have matured
    std::uint64_t set_aside = 0;           // for the order of their keys
    std::uint64_t deferred = 0;            // of these: kept as offset ranges only
    std::uint64_t skipped = 0;             // since creation
    std::uint64_t lost = 0;                // likewise: damaged before they were answered
    std::uint64_t expired = 0;             // likewise: removed by retention before they were
    std::uint64_t lag = 0;                 // messages up to committed that are due and not answered
    std::uint64_t credit_bytes = 0;        // of all streams, debts as 0
    std::uint64_t credit_messages = 0;
    std::uint64_t delayed = 0;        // not due yet
    std::uint64_t dead_lettered = 0;  // since creation
    std::uint64_t dead_waiting = 0;   // set aside for the dead-letter topic, the round included
    std::uint64_t filtered = 0;       // since creation
    std::uint64_t ttl_expired = 0, cancelled = 0;  // likewise
  };
  Stats stats() const;
  // What soft retention has to keep; committed when nothing is unanswered.
  Offset oldest_unanswered() const;
  // Returns the first committed offset from `from` on that is neither answered nor passed, or
  // kNoOffset.
  Offset next_unanswered(Offset from) const;
  // Why nothing is delivered; empty when something is.
  std::string_view blocked() const;
  // Describes the limit that keeps a queue from starting further jobs. Empty if there is none.
  std::string_view reached_limit() const;
  // Returns true if a job is running within its lock, and this one is not waiting for a retry.
  bool awaits_running_job(Offset offset) const;
  // Returns the last job since the previous call whose lock has expired more than once, or
  // kNoOffset.
  Offset take_repeated_timeout() { return std::exchange(repeated_timeout_, kNoOffset); }
  // Returns the limit at which the consumer has paused in the last seconds, provided that it still
  // has messages to process. Otherwise, `acks` is 0.
  AckLimit paused_at(Now now) const;
  // Returns the next offset that is going to be delivered for the first time.
  Offset next_fresh() const;

  SubscriptionId id() const { return id_; }
  protocol::SubscriptionType type() const { return type_; }
  protocol::SubscriptionMode mode() const { return mode_; }
  bool is_queue() const { return key_mode_ != KeyOrder::Mode::kSticky; }
  bool has_queue_keys() const { return keys_ && is_queue(); }
  bool has_exclusive_keys() const { return keys_ && key_mode_ == KeyOrder::Mode::kExclusive; }
  Offset floor() const { return cursor_.answered().floor(); }
  bool attached(StreamId stream) const;  // or retired
  std::size_t streams() const { return streams_.size(); }

 private:
  using Stream = StreamTable::Stream;
  struct Lane {
    bool pending = false;
    std::uint64_t ticket = 0;
  };
  struct Take;  // one take() under way

  void streams_changed();
  bool resilient() const;
  DueJobs::Scope due_scope() const {
    return {.answered = &cursor_.answered(), .first = first_offset()};
  }

  // Answers.
  Status check_answer(StreamId stream, protocol::AnswerKind kind,
                      std::span<const OffsetRange> ranges, std::uint64_t delay_us) const;
  bool may_finish_late(StreamId stream, OffsetRange range) const;
  // How many were not answered before. `by` is the stream that has responded, if any.
  std::uint64_t settle(Offset first, Offset last, StreamId by = 0);
  std::uint64_t settle_unless_late(const OffsetRange& range, StreamId stream);
  std::uint64_t settle_all(Offset first, Offset last, StreamId by = 0);
  std::uint64_t settle_matured(Offset first, Offset last);
  void drop(Offset first, Offset last, StreamId by = 0);
  struct Failure {
    std::uint64_t delay_us = 0;
    bool backs_off = true;           // applies if there is no delay
    bool others_first = false;       // prefer another stream for the redelivery
    std::string_view dead_reason{};  // not empty: the messages become dead letters
    std::string_view error{};        // is added to the reason at the delivery limit
  };
  void give_back(std::span<const OffsetRange> ranges, const Failure& failure, Now now);
  void queue_dead_letters(Offset first, Offset last);
  void reject(std::span<const OffsetRange> ranges, std::string_view reason, Now now);
  void take_back_all(Stream& stream);
  void give_back_piece(const RedeliveryRange& piece, StreamId avoid, TimeUs due_us);
  std::vector<Offset> take_back_behind(std::vector<Offset> waiting);
  void put_back(Offset first, Offset last, StreamId avoid);
  void return_unseen(Stream& stream, std::span<const OffsetRange> ranges);
  void first_before_others();
  void note_removal(Offset first, Offset last);
  void answer_orphans(StreamId stream, OffsetRange range, bool is_done);
  void become_due(Offset first, Offset last, StreamId avoid);

  void time_out(std::span<const LockTable::Entry> locks, Now now);

  // Claims, and keys that outlast their jobs.
  void join_roster(StreamId id, StreamId former, std::uint32_t lock_limit_ms,
                   std::span<const Claim> claims, Attached& attached, Now now);
  bool claim(Stream& stream, Claim job, Now now);
  std::uint64_t next_commit_ticket();
  void pin_until_commit(StreamId stream, OffsetRange range);
  void free_leftovers(StreamId stream, OffsetRange range);

  // Messages over which consumers ended.
  void give_back_all(Stream& stream, Now now);
  Offset give_back_at_end(OffsetRange range, TimeUs first_delivered_us, Now now);
  std::uint64_t crash_delay_us(Offset offset, Now now) const;
  void wait(const OffsetRange& range, StreamId avoid);
  void acquit_suspects();
  bool suspects_turn() const;
  std::optional<Want> next_suspect();
  Stream* find_tester();
  void end_test();
  void take_suspect(Offset offset, Take& take);

  // Durable state.
  Cursor::Unfinished unfinished() const {
    return {.matured = &due_.matured(), .dead_round = &retries_.dead().round()};
  }
  void raise_floor(Offset floor);
  CursorChange begin_change() const;

  // Delivery.
  std::uint64_t unanswered() const;
  bool has_reachable_unanswered() const;
  std::uint64_t window() const;
  std::optional<Offset> next_to_catch_up() const;
  bool in_order_blocked() const;
  Offset next_in_order() const;
  std::optional<Offset> pipeline_last(Stream& stream, Offset first, Offset last);
  bool may_fetch_fresh() const;
  std::optional<Offset> next_redelivery() const;
  bool share_is_due(Offset redelivery, bool fresh) const;
  bool due(const Batch& batch, Offset offset) const;
  std::uint64_t count_unpassed_cancelled(Offset end) const;
  Offset filter_fresh(const Batch& batch, OffsetRange range, LeftOut why);
  void leave_out(Offset first, Offset last, LeftOut why);
  bool pass(const Batch& batch, Offset first, Offset last);
  void share(bool redelivery, std::int64_t messages);
  Offset emit(Offset first, Offset last, Stream& stream, Take& take);
  void take_fresh(Take& take);
  void take_fresh_for(Stream& stream, std::uint64_t quota, Offset end, Take& take);
  void take_waiting(Offset from, Take& take);
  void take_fresh_keyed(Take& take);
  bool take_fresh_keyed_one(Take& take, std::uint64_t chunk, std::uint64_t& left, Stream*& anybody);
  void take_waiting_keyed(Offset from, Take& take);
  void take_waiting_jobs(Offset from, Take& take);
  bool awaits_scan(Offset head) const;
  std::optional<Offset> next_redelivery_keyed() const;
  void emit_waiting_keyed(Offset offset, std::uint32_t key, Stream& stream, Take& take);

  // Keys that wait for a retry or are busy.
  bool look_ahead_full() const;
  void defer(std::span<const Offset> backlog);
  void defer_busy_keys(Now now);
  void count_scanned(std::uint64_t offsets);
  bool may_defer(Offset offset) const;
  std::optional<Offset> next_deferred() const;
  bool may_restore(Offset offset) const;
  void reread_deferred(const Take& take);
  bool splits_deferred(const OffsetRange& range, StreamId stream) const;

  SubscriptionId id_;
  protocol::SubscriptionType type_;
  protocol::SubscriptionMode mode_;
  KeyOrder::Mode key_mode_;
  QueueLimits limits_;
  DeliveryPolicy policy_;

  Cursor cursor_;
  DueJobs due_;
  LockTable locks_;
  RetryQueue retries_;
  std::unique_ptr<KeyOrder> keys_;  // of ordered ones
  Roster roster_{limits_.lease_ms};
  Starvation starvation_;
  Offset next_ = 0;
  RangeMap<Nothing>
      claimed_ahead_;      // unfinished jobs that were claimed before `next_` reached them
  Offset failed_end_ = 0;  // The messages that had failed before open() are below it.
  // The sweep of deferred messages and the fresh scan take turns. These count their offsets.
  std::uint64_t swept_ = 0, scanned_ = 0;
  Offset log_start_ = 0;
  Offset committed_ = 0;
  StreamTable streams_;
  Lane fresh_, redelivery_;
  std::uint64_t next_ticket_ = 1;
  Offset redelivery_from_ = 0;        // goes round, so that one message cannot starve the others
  std::int64_t redelivery_owed_ = 0;  // fresh messages that passed waiting ones, less their share
  // What a consumer of a unique or failover subscription held when it left goes before anything
  // else, to whoever comes next: all that waits from redelivery_from_ on, suspects too, in order.
  bool catches_up_ = false;

  struct Pin {
    std::uint64_t ticket = 0;
    std::uint32_t key = 0;
  };
  std::vector<Pin> uncommitted_;  // ascending; a pinned key gets no further job, which bounds them
  std::uint64_t commit_ticket_ = 0;
  bool has_joining_ = false;  // some stream may wait for its entry in the roster

  std::vector<TakenBack> taken_back_, lost_locks_, finished_elsewhere_;
  Offset repeated_timeout_ = kNoOffset;
};

}  // namespace andyx::server
