// What stands behind a Consumer: its attachment says which partitions it has, and each of them gets
// a stream to where its main is. Received messages wait in the buffer for poll(), or for the
// handler's thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <unordered_map>
#include <vector>

#include "andyx/consumer.h"
#include "clients/cpp/src/attachment.h"
#include "clients/cpp/src/client_impl.h"
#include "clients/cpp/src/partition_route.h"
#include "clients/cpp/src/partition_stream.h"
#include "clients/cpp/src/receive_buffer.h"
#include "clients/cpp/src/watched_links.h"
#include "protocol/net/threads.h"

namespace andyx::client {

// Returns as much of `reason` as the server stores, without splitting a UTF-8 character.
std::string_view truncated_reason(std::string_view reason);

class ConsumerImpl final : public Part,
                           public std::enable_shared_from_this<ConsumerImpl>,
                           public LinkUser,
                           public ReceiveBuffer::Owner,
                           public Attachment::Owner,
                           public PartitionStream::Owner {
 public:
  static Result<std::shared_ptr<ConsumerImpl>> open(const std::shared_ptr<ClientImpl>& client,
                                                    ConsumerOptions options);
  // The same without a handler and without waiting: `done` on the client's thread as a rule.
  using OnMade = std::function<void(Result<std::shared_ptr<ConsumerImpl>>)>;
  static void open(const std::shared_ptr<ClientImpl>& client, ConsumerOptions options, OnMade done);
  // Starts the consumer of a worker, and returns it so that abandon() can interrupt the start.
  // `done` is called when the first partition is open, unless this fails.
  static Result<std::shared_ptr<ConsumerImpl>> start_worker(
      const std::shared_ptr<ClientImpl>& client, ConsumerOptions options, WorkerRole role,
      std::function<void(Result<bool>)> done);
  ~ConsumerImpl();

  Result<MessageBatch> poll(std::uint32_t timeout_ms);
  void answer(AnswerKind kind, std::uint32_t partition, OffsetRange range, std::uint32_t delay_ms) {
    if (!client_->inherited()) buffer_.answer(kind, partition, range, delay_ms);
  }
  void answer(AnswerKind kind, const MessageBatch& batch, std::uint32_t delay_ms) {
    if (client_->inherited()) return;
    buffer_.answer(kind, batch.partition(), [&] { return batch.answerable(); }, delay_ms);
  }
  Status acknowledge(const Message& input, std::span<const Output> outputs, bool waits,
                     bool* queued);
  void dead_letter(std::uint32_t partition, OffsetRange range, std::string_view reason);
  std::uint32_t ack_timeout_ms() const {
    return client_->inherited() ? 0 : buffer_.ack_timeout_ms();
  }
  std::optional<Error> ended() const { return buffer_.ended(); }
  ReceiveBuffer& buffer() { return buffer_; }  // A worker takes its jobs from it.
  // Passes a warning about this topic to the application. Any thread.
  void post_warning(Warning warning);
  void leave_to_others() { buffer_.leave_to_others(); }
  Status flush_answers(std::optional<net::Instant> deadline = {});
  // Waits for the server until `deadline` at the latest.
  Status close(std::optional<net::Instant> deadline = {});
  void abandon();  // detaches; nothing is called afterwards
  ConsumerStats stats() const;

 private:
  using Answers = PartitionStream::Answers;
  // A partition that is ours and could not be opened.
  struct Retry {
    std::uint32_t failures = 0;
    std::uint64_t not_before_ms = 0;
  };

  ConsumerImpl(std::shared_ptr<ClientImpl> client, ConsumerOptions options, std::string topic,
               std::optional<WorkerRole> worker);
  static Result<std::shared_ptr<ConsumerImpl>> make(const std::shared_ptr<ClientImpl>& client,
                                                    ConsumerOptions options,
                                                    std::optional<WorkerRole> worker = {});
  void handle_messages();
  void await_streams(std::optional<net::Instant> deadline);

  // Everything from here on: the client's thread, but for what ReceiveBuffer calls.
  void begin(std::move_only_function<void(Result<bool>)> done);
  void check_complete();
  std::string why_unreadable() const;
  void warn_if_unreadable();
  void start_over(const Error& error, bool retriable);
  void end(const Error& reason) override;

  // The partitions that are ours.
  void apply_assignment();
  void learn_partitions();
  void open_missing();
  void open_stream(std::uint32_t partition, std::uint64_t epoch, NodeLink& link);
  bool can_leave_rosters() const;
  void leave_streams();
  void leave_rosters(const net::Promise<>& left);
  enum class Claims { kKeep, kRelease };
  void drop_streams(Claims claims = Claims::kRelease);
  bool do_work();
  void watch_ack_timeouts();
  void extend_unseen();
  void check_deadlines();
  void supervise_jobs();
  void report_jobs();

  // Where their mains are.
  void refresh();
  void leave_replaced();
  NodeLink* link_of(std::uint32_t partition) const;
  void link_up(NodeLink&) override { open_missing(); }
  void link_down(NodeLink& link, const Error& reason) override;
  void link_silent(NodeLink& link) override;

  void work_due() override;
  bool may_wait() const override { return !client_->on_thread(); }

  std::shared_ptr<void> keep_alive() override { return shared_from_this(); }
  void learned(const TopicMetadata& topic) override;
  void attached(TopicId topic_id, const SubscriptionKind& kind) override;
  void lease_renewed(const NodeLink& link, std::uint64_t until_ms) override;
  void assigned(Attachment::Assignment partitions) override;
  void detached() override;
  void stop(const Error& reason) override;

  void stream_opened(std::uint32_t partition) override;
  void stream_refused(std::uint32_t partition, const Error& error) override;
  void stream_lost(std::uint32_t partition, const Error& error) override;
  void stream_failed(std::uint32_t partition, const Error& error) override;
  void stream_retired(std::uint32_t partition) override { streams_.erase(partition); }

  const std::shared_ptr<ClientImpl> client_;
  const ConsumerOptions options_;
  const std::string topic_;  // the full path
  ReceiveBuffer buffer_;
  WatchedLinks links_;
  Attachment attachment_;
  std::unordered_map<std::uint32_t, std::shared_ptr<PartitionStream>> streams_;  // by partition

  Attachment::Assignment assignment_;
  TopicId topic_id_ = 0;
  std::vector<PartitionRoute> routes_;                        // of each partition of the topic
  std::unordered_map<std::uint32_t, Retry> retries_;          // by partition
  std::unordered_map<std::uint32_t, std::uint32_t> refused_;  // how often in a row, as stale
  Error last_error_{ErrorCode::kTimedOut, "a partition could not be opened"};
  std::move_only_function<void(Result<bool>)> on_attached_;
  std::optional<net::Promise<>> can_leave_;  // while close() waits for streams to open again
  bool complete_ = false;                    // attached, and everything that was assigned is open
  bool learning_ = false;                    // partitions that are new to us
  bool refreshing_ = false;
  bool ended_ = false;
  std::uint32_t watched_timeout_ms_ = 0;  // the ack timeout that `unseen_timer_` runs for
  std::atomic<std::uint64_t> reconnects_{0};
  std::atomic<bool> close_called_{false};
  std::unique_ptr<net::Loop::Timer> reopen_timer_, unseen_timer_, gather_timer_, deadline_timer_;
  std::unique_ptr<net::Loop::Timer> unreadable_timer_, expiry_timer_, job_timer_;
  std::uint64_t jobs_extended_ms_ = 0;
  std::uint32_t unreadable_checks_ = 0;  // in a row
  net::Thread handler_thread_;
  std::mutex handler_thread_mutex_;  // several threads, and the handler, may close the consumer
};

}  // namespace andyx::client
