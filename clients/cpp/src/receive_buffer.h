// The callers' side of a consumer: received messages wait here until the application takes them,
// its answers until the client's thread sends them. Knows what the application has and has not
// answered, has not looked at, or has answered too late. Thread-safe.
//
// Key order. Only the server knows which later messages it takes back when a message is to be
// redelivered, and it names them before it confirms the answer. Until then the partition is on
// hold. When a stream ends, the server redelivers everything in order, so nothing more of that
// stream is handed out, and no request for redelivery is carried over to the next one.
//
// A pipelined stream is put on hold in the same way. In addition, it hands out a message only after
// the previous one is answered, and only while the consumer holds its leases.
//
// If a queue's stream takes claims, the jobs that the application has received outlast it, together
// with their requests for redelivery. A worker holds one job of a key, so it is never on hold.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include "andyx/consumer.h"
#include "clients/cpp/src/answer_queue.h"
#include "clients/cpp/src/expiries.h"
#include "clients/cpp/src/held_ranges.h"
#include "clients/cpp/src/job_reports.h"
#include "clients/cpp/src/job_table.h"
#include "clients/cpp/src/split_delivery.h"
#include "clients/cpp/src/taken_batches.h"
#include "protocol/net/threads.h"

namespace andyx::client {

// What the subscription is, which can differ each time that the consumer attaches.
struct SubscriptionKind {
  SubscriptionType type = SubscriptionType::kUnique;
  SubscriptionMode mode = SubscriptionMode::kResilient;
  bool key_ordered = false;
  bool operator==(const SubscriptionKind&) const = default;
};

// Returns the kind of subscription that a consumer with these options creates.
inline SubscriptionKind requested_kind(const ConsumerOptions& options) {
  return {options.type.value_or(SubscriptionType::kUnique),
          options.mode.value_or(SubscriptionMode::kResilient), options.key_ordered};
}

// What the server has granted to a stream.
struct StreamTerms {
  bool pipelined = false;
  std::uint32_t ack_timeout_ms = 0;
  std::uint32_t max_unconfirmed_acks = 0;  // 0: not specified
  bool takes_claims = false;
  std::uint32_t lock_limit_ms = 0;  // of a worker; 0: not specified
};

// The claims that a new stream does not hold, as in StreamOpenReply.
struct RejectedClaims {
  std::vector<OffsetRange> lost{}, finished{}, invalid{};
};

// What distinguishes the consumer of Client::work() from a plain one.
struct WorkerRole {
  std::uint32_t time_limit_ms = 0;
};

class ReceiveBuffer {
 public:
  // The consumer. Called on any thread, with the mutex held: must not call back.
  class Owner {
   public:
    virtual void work_due() = 0;        // take_work() is to follow, on the client's thread
    virtual bool may_wait() const = 0;  // this thread, for answers

   protected:
    ~Owner() = default;
  };
  struct Received {
    std::uint32_t partition = 0;
    SharedBytes batches{};
    std::vector<OffsetRange> ranges;
    std::vector<MessageBatch::Redelivery> redeliveries{};
    std::uint64_t credit_bytes = 0, credit_messages = 0;
    std::shared_ptr<BatchProgress> progress{};  // once it is taken
    // Replaces `batches` and `redeliveries` if the messages are taken one at a time.
    std::shared_ptr<SplitDelivery> split{};
    std::uint64_t received_ms = 0;
    Expiries expiries{};
    std::shared_ptr<JobRun> run{};  // replaces `progress` if a worker has taken it
  };
  struct Credit {
    std::uint64_t bytes = 0, messages = 0;
    bool paused = false;  // Messages have had to wait at the limit of unconfirmed acknowledgements.
  };
  using Ranges = std::vector<OffsetRange>;
  using RangesByPartition = std::vector<Ranges>;

  ReceiveBuffer(const ConsumerOptions& options, Owner& owner, std::optional<WorkerRole> worker = {})
      : options_(options), owner_(owner), worker_(worker), kind_(requested_kind(options)) {}

  static std::uint64_t clock_ms();  // for leases and deadlines

  // ---- Callers ----
  Result<Received> take(std::uint32_t timeout_ms);  // without ranges: none came in time
  void answer(AnswerKind kind, std::uint32_t partition, OffsetRange range, std::uint32_t delay_ms,
              std::string_view reason = {});
  // `ranges` is called when nothing can be taken back from the application meanwhile.
  void answer(AnswerKind kind, std::uint32_t partition, const std::function<Ranges()>& ranges,
              std::uint32_t delay_ms);
  // Queues an acknowledgement with outputs, unless too many stay unconfirmed for too long.
  Status acknowledge(std::uint32_t partition, Offset offset,
                     const std::shared_ptr<Outputs>& outputs);
  // Waits for the outcome of such an acknowledgement, which must have been queued as awaited.
  Status await(Outputs& outputs);
  Status flush_answers(std::optional<net::Instant> deadline = {});
  ConsumerStats stats() const;
  std::uint32_t ack_timeout_ms() const;  // the shortest one of the streams; 0: none has one
  bool closed() const;
  std::optional<Error> ended() const;  // nothing more will come
  // What nobody has looked at is for those who share the subscription, until more is taken.
  void leave_to_others();
  // Makes a batch skip those of its `unread` messages that have expired. During a pause, it skips
  // the others too, and they return to the buffer.
  void withdraw_unread(BatchProgress& progress, Received unread);

  // ---- The threads of a worker ----
  bool is_worker() const { return worker_.has_value(); }
  // Queues what the server is to receive for a handler's result, which can be nothing. With
  // outputs, it waits while too many are unconfirmed, until cancel_for_shutdown(). Returns false if
  // the handler has stopped because it was asked to, so that an error is not the job's fault.
  bool end_run(const JobRun& run, const Verdict& verdict);
  // Gives back all prefetched jobs and grants no more credit. take() then returns immediately.
  void stop_intake();
  void cancel_for_shutdown();

  // ---- The client's thread ----
  void grow(std::size_t partitions);
  void set_kind(const SubscriptionKind& kind);  // while there is no stream
  const SubscriptionKind& kind() const { return kind_; }
  // Returns true if the server is to adapt the prefetch, because the application has set no limit.
  bool is_adaptive() const {
    return kind_.type == SubscriptionType::kQueue &&
           (is_worker() || options_.credit_messages == kDefaultCredit);
  }
  bool holds_keys_back() const { return kind_.key_ordered && !is_worker(); }
  Credit credit() const;           // of each partition
  void fail(const Error& reason);  // callers are told

  void add(Received received);
  // Stops or continues handing out the partition's messages. add() also ends a pause.
  void set_paused(std::uint32_t partition, bool paused);
  void expire_received();
  // The server delivers them again, behind an earlier message of their key. The application doesn't
  // get to see them before, if it hasn't yet.
  void taken_back(std::uint32_t partition, const Ranges& ranges);
  // Nothing more of the partition is handed out: it goes to another consumer.
  void give_back(std::uint32_t partition, const Ranges& received);
  void give_back_received(std::uint32_t partition);
  bool all_answered(std::uint32_t partition) const;  // that was handed out of the present stream
  // What the application got and has not answered; `unseen`: of take_unseen().
  Ranges in_hand(std::uint32_t partition, const Ranges& unseen) const;
  void stream_opened(std::uint32_t partition, const StreamTerms& terms,
                     const RejectedClaims& rejected = {});
  // `keep`: answers that are not confirmed are given again on the next stream.
  using Unconfirmed = std::map<std::uint64_t, AnswerQueue::Group>;  // in the order of sending
  void stream_ended(std::uint32_t partition, Unconfirmed unconfirmed, bool keep);

  // Partitions that have answers to send, or credit to grant.
  struct Work {
    std::vector<std::uint32_t> answers, credit;
    bool reports = false;  // take_reports() is to follow
    bool gathers = false;  // acknowledgements: all_answers_due() is to follow after kGatherMs
  };
  static constexpr std::uint32_t kGatherMs = 10;
  // The limit for each stream. More answers gather until one of its requests is confirmed.
  static constexpr std::size_t kUnconfirmedRequests = 4;
  Work take_work();
  Credit take_credit(std::uint32_t partition);
  // Outputs are never joined, so they cannot wait for room in the window as other answers do. If it
  // is full, this returns only them, and what precedes them.
  std::optional<AnswerQueue::Group> take_answers(std::uint32_t partition, bool window_full = false);
  enum class AnswerOutcome { kConfirmed, kRefused, kSendAgain };
  void answers_sent(std::uint32_t partition, AnswerQueue::Group group, AnswerOutcome outcome);
  // Returns true if a new stream is needed, because the redelivery may have been dropped.
  bool outputs_rejected(std::uint32_t partition, const AnswerQueue::Group& group,
                        const Error& error);
  // Counts outputs that the server has dropped. Returns true if a warning is due.
  bool note_dropped(Outputs& outputs);
  // Notes that the server lacks replicas, for the error of flush_answers(). Returns true if a
  // warning is due, which is at most every 30 seconds.
  bool note_pause(const std::string& reason);
  void drop_answers(std::uint32_t partition);
  void all_answers_due();

  // What was sent ahead and the application has not got yet. Its ack timeouts are to begin anew
  // while the application works, and once more behind it; when that stands still, it is given back
  // here instead. A partition's only consumer keeps it unless it owes an answer: what is on its way
  // would pass it.
  RangesByPartition to_extend(std::uint64_t now_ms);
  RangesByPartition take_unseen();  // nothing of it is handed out any more

  // A pipelined stream hands out messages only before both of these times, in clock_ms().
  void set_attachment_lease(std::uint64_t until_ms);
  void extend_stream_lease(std::uint32_t partition, std::uint64_t until_ms);
  // Fails the messages of pipelined streams whose ack timeout has passed, and gives back those of a
  // queue that have waited too long. Returns the time until the next call, if one is needed.
  std::optional<std::uint64_t> check_deadlines(std::uint64_t now_ms);

  // Returns true if the partition's present or last stream has taken claims.
  bool takes_claims(std::uint32_t partition) const;
  // Returns the partitions whose present or last stream has been given a lock limit.
  std::vector<std::uint32_t> partitions_with_lock_limit() const;
  std::vector<JobClaim> claims(std::uint32_t partition) const;
  void forget_claims(std::uint32_t partition);  // The stream is closed, which releases its jobs.
  void locks_expired(std::uint32_t partition, const Ranges& ranges);      // Deliver.lost
  void finished_by_other(std::uint32_t partition, const Ranges& ranges);  // Deliver.finished
  Ranges jobs_to_extend(std::uint32_t partition) const;
  // Notes a response to an extension or a StreamOpen that was sent at this time.
  void locks_confirmed(std::uint32_t partition, std::uint64_t sent_ms);
  // Cancels a worker's handlers that have exceeded their time limit or may have lost their lock.
  // Returns the time until the next call.
  std::uint64_t check_runs(std::uint64_t now_ms);
  JobReports::Due take_reports();

 private:
  static inline const std::uint64_t kDefaultCredit = ConsumerOptions{}.credit_messages;

  struct Slot {
    AnswerQueue answers;
    HeldRanges in_hand;  // taken, and neither answered nor given back
    // Of these, those of the present stream. Tracked for failover, where the stream closes after
    // them, for key order, and on a pipelined stream.
    HeldRanges held;
    HeldRanges answered;  // while there was no stream, and not confirmed: they may come once more
    HeldRanges copies;    // of in_hand: delivered once more meanwhile
    TakenBatches taken;
    HeldRanges given_back;                // and not received since: answers to them are too late
    Credit credit;                        // taken, not yet granted back
    Credit withheld;                      // granted when the application takes messages again
    std::uint32_t waiting = 0;            // received, not yet taken
    std::uint32_t redeliveries_sent = 0;  // requests for redelivery that await their response
    bool answers_due = false, credit_due = false;  // in the lists of work_
    bool gathers = false;                          // all of its answers may wait
    StreamTerms terms;                             // of the present stream, or else of the last one
    std::uint64_t waiting_credit = 0;  // in messages, of what is received and not yet taken
    std::uint64_t unconfirmed = 0;     // messages answered
    std::uint32_t requests_sent = 0;   // answers without outputs that await their response
    // Of a pipelined stream. `current` is the message in `held`.
    Offset current = 0;
    std::uint64_t current_since_ms = 0, lease_until_ms = 0;
    bool pause_reported = false;  // since the last confirmation
    // The subscription is paused. This outlasts the stream, as the application's batches can.
    std::shared_ptr<std::atomic<bool>> paused = std::make_shared<std::atomic<bool>>(false);
    HeldRanges postponed;          // removed from a batch by a pause, and not handed out since
    std::uint64_t generation = 0;  // the number of streams that have ended
    JobTable jobs;
    std::uint64_t locks_confirmed_ms = 0;
  };

  bool shares() const {
    return kind_.type == SubscriptionType::kShared || kind_.type == SubscriptionType::kQueue;
  }
  // Returns whether each message waits until the previous acknowledgement is confirmed.
  bool is_lockstep() const {
    return options_.max_unconfirmed_acks == 0 && kind_.mode == SubscriptionMode::kResilient &&
           !shares();
  }
  bool keeps_order(const Slot& slot) const { return holds_keys_back() || slot.terms.pipelined; }
  // The rest of one may be taken back while the application reads it.
  bool batches_close(const Slot& slot) const {
    return slot.terms.ack_timeout_ms > 0 || options_.handler || kind_.key_ordered;
  }

  // With the mutex.
  void due(std::uint32_t partition, bool Slot::* flag, std::vector<std::uint32_t>& list);
  void answers_due(std::uint32_t partition) {
    slots_[partition].gathers = false;
    due(partition, &Slot::answers_due, work_.answers);
  }
  void credit_due(std::uint32_t partition) { due(partition, &Slot::credit_due, work_.credit); }
  void tell_work();
  void end_gathering();
  bool is_bulk(const Received& received) const;
  bool can_wait_for_credit(const Slot& slot) const;
  void resume();
  void release_credit(std::uint32_t partition);
  Received remove_received(const std::deque<Received>::iterator& at);
  void answer_range(const Verdict& verdict, std::uint32_t partition, OffsetRange range);
  void answer_ours(const Verdict& verdict, std::uint32_t partition, OffsetRange range);
  void queue_answer(const Verdict& verdict, std::uint32_t partition, OffsetRange range);
  bool on_hold(const Slot& slot) const;
  bool is_available(const Slot& slot) const;
  void announce();
  std::deque<Received>::iterator first_available();
  void let_keys_settle(AnswerKind kind, std::uint32_t partition,
                       std::unique_lock<std::mutex>& lock);
  void end_batches(std::uint32_t partition);
  Ranges discard_unread(Slot& slot);
  void drop_queued_answers(Slot& slot);
  void leave_hand(std::uint32_t partition, OffsetRange range);
  void give_back(std::uint32_t partition, OffsetRange range);
  void return_received(std::uint32_t partition);
  void give_back_unseen(std::uint32_t partition);
  void drop_unseen(std::uint32_t partition, const HeldRanges& gone);
  void drop_prefetched(std::uint32_t partition, const HeldRanges& gone);
  void drop_received(std::uint32_t partition);
  void release_emptied(const Received& received);
  void drop_from_group(Slot& slot, AnswerQueue::Group& group, const HeldRanges& gone);
  bool has_room_for_outputs() const;
  void queue_outputs(std::uint32_t partition, Offset offset,
                     const std::shared_ptr<Outputs>& outputs);
  void settle(Slot& slot, std::uint64_t messages);
  void refuse(Slot& slot, AnswerKind kind, std::uint64_t messages);
  void finish_outputs(Outputs* outputs, Status outcome);
  void outputs_came_late(Outputs* outputs);
  Error unconfirmed_error(std::uint64_t count, bool at_deadline = false) const;
  void count_late(AnswerKind kind, std::uint64_t messages);
  void add_received(RangesByPartition& ranges) const;

  // With the mutex, in receive_buffer_prefetch.cc.
  Received split_off(const std::deque<Received>::iterator& from);
  bool is_at_ack_limit(const Slot& slot) const;
  void report_pause(std::uint32_t partition);
  bool may_continue_pipeline(const Slot& slot) const;
  bool prepare_pipelined_answer(AnswerKind kind, std::uint32_t partition, OffsetRange range);
  std::uint64_t expire_current(std::uint32_t partition, std::uint64_t now_ms);
  void pass_turn(std::uint32_t partition);
  std::uint64_t give_back_stale(std::uint64_t now_ms);
  bool expire(Received& received, std::uint64_t now_ms);
  std::deque<Received>::iterator first_unexpired();
  void withdraw(BatchProgress& progress, Slot& slot, OffsetRange range);
  void postpone(BatchProgress& progress, Received unread);

  // With the mutex, in receive_buffer_jobs.cc.
  void reports_due();
  void start_job(Received& received);
  void keep_redelivered_runs(const Received& received, HeldRanges& kept);
  void lose_jobs(std::uint32_t partition, const Ranges& ranges, std::string_view cause);
  void cancel_finished(Slot& slot, OffsetRange range);
  void void_jobs(std::uint32_t partition, OffsetRange range, std::string_view cause);
  void keep_claimed_jobs(Slot& slot);
  void reject_claims(std::uint32_t partition, const RejectedClaims& rejected);
  void drop_queued(Slot& slot, AnswerQueue::Kinds kinds, const HeldRanges& gone);
  void note_late_ack(std::uint32_t partition, AnswerKind kind, Offset first, std::uint64_t count);

  const ConsumerOptions& options_;
  Owner& owner_;
  const std::optional<WorkerRole> worker_;

  mutable std::mutex mutex_;
  net::Condition changed_;
  SubscriptionKind kind_;  // written only by the client's thread, which reads it without the mutex
  std::vector<Slot> slots_;  // by partition; their number only grows
  std::deque<Received> queue_;
  Credit credit_;
  Work work_;
  bool work_told_ = false;
  bool in_bulk_ = false;  // what was taken last
  bool gathers_ = false;
  std::optional<Error> failed_;
  std::string pause_reason_;  // until the next confirmation
  std::uint64_t next_pause_warning_ms_ = 0, next_drop_warning_ms_ = 0;
  std::uint64_t unconfirmed_ = 0;  // messages answered
  std::uint64_t late_ = 0;  // acknowledgements and skips that did not count, since the last flush
  std::uint64_t settled_ = 0;  // messages whose answers were confirmed or refused
  std::uint64_t next_outputs_ = 0;
  std::size_t output_bytes_ = 0;    // charged for unconfirmed outputs
  std::size_t key_changes_ = 0;     // unconfirmed outputs to topics with a key index
  std::optional<Error> rejection_;  // of outputs, the first since the last flush
  ConsumerStats stats_;
  bool active_ = false;             // the application took or answered something; until looked at
  std::uint64_t active_at_ms_ = 0;  // when that was seen, or there was nothing for it
  bool withholds_ = false;          // some slot does
  bool idle_ = false;               // the last take() returned nothing
  bool announces_ = false;          // take_work() has to call announce()
  std::uint32_t last_turn_ = 0;     // the partition that pass_turn() chose last
  std::uint64_t attached_until_ms_ = 0;
  std::uint64_t idle_since_ms_ = 0;  // when take() last returned nothing, in a queue
  JobReports reports_;
  bool intake_stopped_ = false;
  bool cancelled_for_shutdown_ = false;
};

}  // namespace andyx::client
