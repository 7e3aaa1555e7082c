// A subscription on one partition: the shell around SubscriptionCore. Finds the batches that the
// core wants in the tail cache or in storage, frames them for the streams, and does what the core
// asks for in time: ack timeouts, delayed messages, dead letters. The consumers of a Kafka share
// group pull their messages instead; that part is in subscription_pull.cc.
//
// Thread: the partition's loop. Owned by SubscribedLog.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "protocol/batch/batch_reader.h"
#include "server/base/memory_budget.h"
#include "server/broker/log/block_turn.h"
#include "server/broker/log/read_ahead.h"
#include "server/broker/loop/watched_work.h"
#include "server/broker/session/session_events.h"
#include "server/broker/subscription/acquisition.h"
#include "server/broker/subscription/claims.h"
#include "server/broker/subscription/dead_letters.h"
#include "server/broker/subscription/stream_opened.h"
#include "server/core/metadata/image.h"
#include "server/core/subscription/expiry.h"
#include "server/core/subscription/lag_search.h"
#include "server/core/subscription/outgoing.h"
#include "server/core/subscription/stream_key.h"
#include "server/core/subscription/subscription_core.h"
#include "server/runtime/done.h"

namespace andyx::server {

class SubscribedLog;
struct QueuedAnswer;

class Subscription {
 public:
  Subscription(SubscribedLog& partition, std::shared_ptr<const SubscriptionRecord> record);
  ~Subscription();

  const SubscriptionRecord& record() const { return *record_; }
  // Takes the present record, which differs if the subscription has been altered.
  void update(std::shared_ptr<const SubscriptionRecord> record);
  // As of the partition's committed offset: a subscription without streams is not told of each.
  SubscriptionCore& core();

  // Its start is fixed; `ready`: and durable. Until then nothing attaches.
  bool started() const { return started_; }
  bool ready() const { return ready_; }
  void recovered();              // its state came from the log
  void start_at(Offset offset);  // new: makes that durable, then is ready
  void start_failed(const Error& error);
  // Told once, when the start is fixed and durable or has failed. After a failure (a full disk)
  // this starts anew.
  void when_ready(std::move_only_function<void(Status)> ready);

  // `to` hears what comes of it, by the number in `key`.
  void open_stream(StreamKey key, std::shared_ptr<SessionEvents> to,
                   SubscriptionCore::StreamOptions options, const Claims& claims,
                   Done<StreamOpened> done);
  // Notes that a consumer has returned in time, although its stream has to wait before it opens.
  void expect_session(std::uint64_t session) { core_.expect_session(session, now()); }
  // Forgets a worker that has ended, and calls `done` when that is committed.
  void leave(std::uint64_t session, StatusDone done);
  // `in_hand`: what the application got, where that is known. Otherwise, a worker keeps its jobs
  // for a while.
  void close_stream(StreamKey key, const std::optional<std::vector<OffsetRange>>& in_hand = {});
  // `paused` reports that the consumer has reached its limit of unconfirmed acknowledgements.
  void credit(StreamKey key, std::uint64_t bytes, std::uint64_t messages, bool paused = false);
  // `done` when it is durable.
  void answer(StreamKey key, protocol::AnswerKind kind, std::span<const OffsetRange> ranges,
              std::uint64_t delay_ms, StatusDone done, std::string_view reason = {});
  // Gives an acknowledgement with outputs its place among the answers of its stream. Call the
  // second function when its verdict is set.
  void queue_answer(StreamKey key, std::shared_ptr<QueuedAnswer> queued);
  void apply_queued_answers();
  // Returns true for a share group. Its streams use the next two methods instead of open_stream(),
  // credit() and answer().
  bool pulled() const { return pulled_; }
  // Opens the stream if necessary, and adds messages to one part of `acquisition`: now, or when
  // some become available. Streams are served in the order of their waiting. It must be ready().
  void acquire(StreamKey key, std::shared_ptr<Acquisition> acquisition, std::size_t part);
  // Applies all of the acknowledgements, and calls `done` when they are durable. Applies none and
  // returns kNotYours unless the stream holds all of their messages, or was the last to hold those
  // whose locks have expired. Such a lock cannot be renewed.
  void answer_acquired(StreamKey key, std::span<const RangeAnswer> answers,
                       const AcquisitionTerms& terms, StatusDone done);

  // Acknowledges messages without a stream, and calls `done` when that is durable.
  void acknowledge(std::span<const OffsetRange> ranges, StatusDone done);
  // Returns a token that excludes other callers while it exists. Returns null if another caller
  // holds one, or if the subscription has streams.
  std::shared_ptr<void> lock();
  void reset(Offset to, StatusDone done);
  void end_all_streams(const Error& reason);
  // It is not served here any more: ends its streams, answers who waits for anything.
  void end(const Error& reason);
  // The partition passes to another consumer: streams up to this epoch get nothing more; `drained`
  // when what they hold is answered, after limits::kDrainTimeoutMs at the latest.
  void revoke(std::uint64_t attach_epoch, std::move_only_function<void()> drained);

  void committed(Offset stable);                      // while there are streams
  void log_start_advanced(Offset start, bool asked);  // see Partition::advance_start
  void lose(Offset first, Offset last);               // gone for good: goes on behind them
  // Stores and reports what a count of delayed messages has changed.
  void delayed_counted();
  // Finds where and since when the subscription lags. Calls `found` on this loop, possibly
  // immediately, or never if there is no lag or the log cannot be read.
  void find_lag_start(std::function<void(LagStart)> found);
  // Returns why nothing is delivered, as a text of blocked_reason.h.
  std::string_view blocked();
  // Returns the limit that is holding back the consumer, if any.
  AckLimit paused_at() const;
  // Delivers what it can, up to a budget for each turn of the loop.
  void pump();
  void pump_later();  // at the end of this turn
  void clock_moved() { wake(); }
  // A congested connection may take frames again.
  void resume();
  // Delivers what the rate limit now allows. Returns false if it may have to read its batch first.
  bool take_rate_turn();

 private:
  struct Stream {
    StreamKey key;
    std::shared_ptr<SessionEvents> to;  // null if the subscription is pulled
    bool hurries = false;               // has only so long for a frame: an ack timeout, or a drain
    bool has_session = false, is_worker = false;
    Outgoing out;
    bool paused = false;
    bool unconfirmed = false;                    // paused while the subscription awaits replicas
    std::shared_ptr<Acquisition> acquisition{};  // set while it is in `pulling_`
    std::size_t part = 0;
    std::vector<RangeAnswer> retriable{};  // of its last request, if that was applied but failed
  };
  struct Drain {
    std::uint64_t attach_epoch = 0;
    std::uint64_t until_ms = 0;
    std::move_only_function<void()> drained;
  };

  Now now() const;
  Offset end_offset() const;
  void streams_changed();
  void apply_policy();
  void rebuild_core(bool key_ordered);
  void end_stream(StreamId id, const Error& reason);
  static Error restart_reason(const Stream& stream, std::string message);
  void restart_stream(StreamId id, std::string message);
  StreamId find_stream(StreamKey key) const;  // 0: none
  std::unexpected<Error> stream_not_open() const;
  void apply_answer(StreamId id, protocol::AnswerKind kind, std::span<const OffsetRange> ranges,
                    std::uint64_t delay_ms, StatusDone done, std::string_view reason);
  void make_start_durable();
  void become_ready(Status status);
  void note_changes();
  void await_commit(std::uint64_t ticket);
  void report_expired(std::string_view event, std::string_view remedy, std::uint64_t& logged_ms);
  void search_lag(LagSearch search, int reads, std::function<void(LagStart)> found);

  // Time.
  void arm();
  void wake();
  void check_drains();
  void end_retired();
  void end_outdated();
  void mature();
  void matured(Result<std::vector<DueKey>> due);
  void make_matured_durable();
  void due_passed_by_all();
  void later(std::function<void()> run);

  // Waiting for replicas.
  bool await_replicas_if_needed();
  void poll_replicas(bool could_confirm);
  StatusDone postponing_failure(StatusDone done);

  // Delivering.
  bool push();
  // Sets `batch`, or returns false if it has to be fetched. Pass the same one again for the next
  // batch, so that those of a run need no reference count each.
  bool find_batch(const SubscriptionCore::Want& want, SharedBytes& batch);
  std::size_t deliver(const SubscriptionCore::Want& want, const SharedBytes& batch);
  bool pass_over(const SubscriptionCore::Want& want, const batch::Header& header);
  Status hand_over(Stream& stream, const batch::Header& header, const SharedBytes& batch);
  void flush(StreamId id, Stream& stream);
  void flush_all();
  void tell_taken_back();
  void notify(SessionEvents::Withdrawal why,
              std::span<const SubscriptionCore::TakenBack> withdrawn);
  void note_redelivery_read(Offset from, const batch::Runs& batches);
  void await_block_turn(const SubscriptionCore::Want& want);
  void fetch(const SubscriptionCore::Want& want);
  void fetched(const SubscriptionCore::Want& want, Result<batch::Runs> read);

  // The right to grant locks, in subscription_locks.cc.
  bool may_grant_locks();
  // Ends all streams with kNotMain if the proof fails and there is still no lease.
  void prove_main(StatusDone done);
  // Returns true if deliveries must wait for a proof.
  bool await_proof();

  // Filtering, in subscription_filter.cc.
  struct Filtering;
  void follow_metadata();
  void drop_filter();
  void await_schema(const SubscriptionCore::Want& want);
  bool await_filter(const SubscriptionCore::Want& want, const SharedBytes& batch);
  std::vector<SharedBytes> batches_to_filter(const SubscriptionCore::Want& want,
                                             const SharedBytes& first);
  bool await_evaluation(const SubscriptionCore::Want& want, const SharedBytes& batch);
  bool filter_out(const SubscriptionCore::Want& want, SubscriptionCore::Batch& batch);
  void leave_out_rejected(const SubscriptionCore::Want& want, SubscriptionCore::Batch& batch);

  // Expired and newly due messages, in subscription_times.cc.
  struct Expiring;
  Expiring& expiring();
  void drop_expiry_times();
  bool await_times(const SubscriptionCore::Want& want, const SharedBytes& batch);
  bool await_due_cursor(const SubscriptionCore::Want& want, const SharedBytes& batch,
                        const batch::Header& header);
  bool await_expiry_times(const SubscriptionCore::Want& want, const SharedBytes& batch,
                          const batch::Header& header);
  void leave_out_expired(const SubscriptionCore::Want& want, SubscriptionCore::Batch& batch);
  ExpiryRules expiry_rules(const SubscriptionCore::Want& want, TimeUs append_time_us);
  void add_expiries(const SubscriptionCore::Want& want, const SharedBytes& batch,
                    const batch::Header& header);
  Offset expiring_end() const;
  bool sweep();
  bool sweep_lane(bool redelivery);
  bool sweep_batch(const SubscriptionCore::Want& want);
  bool is_sweeping(const SubscriptionCore::Want& want) const;
  void postpone_sweep(const SubscriptionCore::Want& want);

  // Pausing and the rate limit, in subscription_flow.cc.
  struct Flow {
    bool was_paused = false;   // at the last pump()
    bool waits = false;        // it is in its loop's RateLine
    bool keeps_batch = false;  // it is near the front, so it keeps its batch even if memory is low
    bool has_turn = false;     // it has not used its last turn, and so joins at the front
  };
  bool is_paused() const;
  void follow_pause();
  std::optional<TimeUs> next_pause_check_us(Now present) const;
  bool has_rate_limit() const { return record_->delivery.max_rate != 0; }
  std::string_view blocked_by_rate() const;
  bool limit_to_rate(const SubscriptionCore::Want& want, SubscriptionCore::Batch& batch);
  void spend_rate(std::uint64_t messages);
  void leave_rate_line();

  // Noticing consumers that are stuck, in subscription_progress.cc.
  void watch_progress();
  void check_progress(Offset oldest_before, std::uint32_t failures_before);
  void check_queue_limits();
  void report_repeated_timeout();
  void expect_wait(std::uint64_t wait_ms);

  // Outputs, in subscription_outputs.cc.
  bool has_full_outbox() const;
  bool awaits_key_outputs() const;
  bool has_queued_answer(StreamId id) const;
  bool try_answer(QueuedAnswer& queued);
  void reject_outputs(QueuedAnswer& queued);

  // Deleting a temporary subscription, in subscription_expiry.cc.
  static constexpr std::uint64_t kReconnectGraceMs = 30'000;
  void watch_idleness(std::uint64_t grace_ms = 0);
  void check_idleness(std::uint64_t not_before_ms);

  // Pulling.
  void follow_key_order();
  bool serve_pulls();
  bool pull(StreamId id, Acquisition::Turn& turn);
  bool take_pulled(StreamId id, const SubscriptionCore::Want& want, const SharedBytes& batch,
                   Acquisition::Turn& turn);
  OffsetRange unlocked_range(const SubscriptionCore::Want& want, Offset last) const;
  void count_pulled(const batch::Header& header, std::size_t bytes);

  // The open batches of a share group, in subscription_open.cc.
  struct OpenBatches;
  std::shared_ptr<const batch::OpenBatch> find_open_batch(Offset offset);
  void keep_open(batch::OpenBatch opened);
  bool await_open(const SubscriptionCore::Want& want, Acquisition::Turn::Source& source);
  void trim_open_batches();

  SubscribedLog& partition_;
  std::shared_ptr<const SubscriptionRecord> record_;
  SubscriptionCore core_;
  DeadLetters dead_letters_;
  const bool pulled_;
  LogView view_ = LogView::kNative;  // if it is pulled: that of the last request
  bool group_orders_keys_ = false;   // as of `filter_position_`
  bool started_ = false;
  bool ready_ = false;
  bool start_failed_ = false;           // and nobody has asked since
  std::uint64_t expired_reported_ = 0;  // the core's count at the last report
  std::uint64_t expired_logged_ms_ = 0, delayed_expired_logged_ms_ = 0;
  bool purged_ = false;   // a purge, not retention, last moved the start of the log
  LagSearch lag_search_;  // the last one, which the next may continue
  std::vector<std::move_only_function<void(Status)>> when_ready_;
  std::unordered_map<StreamId, Stream> streams_;
  std::unordered_map<StreamKey, StreamId, StreamKeyHash> stream_ids_;
  StreamId next_stream_id_ = 1;
  std::vector<StreamId> filled_;  // streams with a frame under construction
  std::vector<StreamId> paused_;
  std::list<StreamId> pulling_;  // streams with an acquisition, oldest first
  std::vector<Drain> drains_;
  // Batches from storage, ascending, one read's worth; of fresh messages, and of redeliveries.
  struct ReadAhead {
    batch::Runs batches;
    batch::BatchIterator next;
    Offset from = 0;  // what was wanted last
    MemoryCharge memory;
  };
  std::array<ReadAhead, 2> read_ahead_;
  struct LastRead {
    Offset end = 0;
    Offset reach = 0;  // A want within this distance of the end continues the read.
    std::size_t bytes = 0;
  };
  LastRead redelivery_read_;
  std::shared_ptr<OpenBatches> open_batches_;  // null if there are none
  std::size_t pull_work_bytes_ = 0;            // what the present pull() has used of its budget
  std::uint32_t known_rewrites_ = 0;           // of the log, at the last pull()
  WatchedWork watched_, watched_limit_, watched_locks_;
  std::uint64_t locks_expiring_until_ms_ = 0;  // 0 unless that problem is raised
  Offset expiring_job_ = 0;
  bool is_watching_progress_ = false;
  std::uint64_t ack_timeout_ms_ = 0;  // of the latest stream
  std::uint64_t expected_until_ms_ = 0;
  BlockTurn block_turn_;  // for the first deliveries of tiered messages
  std::vector<SubscriptionCore::DeliveredRange> taken_;         // reused
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);  // reads under way look at it
  std::uint64_t wake_at_ms_ = ~std::uint64_t{0};                // the earliest entry of Deadlines
  std::shared_ptr<Filtering> filtering_;                        // null without a filter
  Position filter_position_ = 0;      // of the metadata from which it was taken
  std::shared_ptr<bool> idle_watch_;  // replacing it cancels the previous watch
  std::weak_ptr<void> lock_;
  std::shared_ptr<Expiring> expiring_;  // null until a message can expire
  ExpiredOffsets expired_;              // of the batch that await_filter() has last let through
  DueKey durable_due_cursor_;
  Flow flow_;
  bool pump_scheduled_ = false;
  bool scanning_due_ = false;
  bool awaits_replicas_ = false;
  bool awaits_proof_ = false;
  std::uint64_t proved_until_ms_ = 0;  // a boot time
  std::vector<StatusDone> postponed_;  // only nacks that were in flight when that wait began
  std::vector<std::shared_ptr<QueuedAnswer>> queued_;  // requests in flight of open streams
  bool applies_queued_ = false;
};

}  // namespace andyx::server
