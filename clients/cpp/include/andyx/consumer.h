// Receiving the messages of one subscription. Thread-safe. The server pushes, within credits;
// messages wait here until poll() takes them or the handler gets them. Every message is answered:
// acknowledged, skipped, or unacknowledged (delivered again). After a reconnect, what was not
// confirmed may be delivered again: at least once.
//
// Threads that share a consumer do not keep the order of a key. For a queue, use Client::work().
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "andyx/message_batch.h"
#include "andyx/producer.h"
#include "andyx/types.h"

namespace andyx::client {

class ClientImpl;
class Consumer;
class ConsumerImpl;
struct InnerClient;

// kExtend: still working on it; its ack timeout begins anew. kGiveBack: not worked on at all; it is
// delivered again, and does not count as failed. kDeadLetter: see Consumer::dead_letter().
enum class AnswerKind : std::uint8_t {
  kAcknowledge = 0,
  kSkip = 1,
  kUnacknowledge = 2,
  kExtend = 3,
  kGiveBack = 4,
  kDeadLetter = 5
};

// Runs on a thread of the consumer's own; may block, may answer from inside or later.
using MessageHandler = std::function<void(Consumer&, MessageBatch&)>;

struct ConsumerOptions {
  std::string topic;
  std::string subscription;
  std::string name{};  // of this consumer, unique among those attached; empty: a random one
  // If you leave one of these unset, the consumer adopts that of an existing subscription. Without
  // a type, it also adopts the key ordering. A new subscription is unique and resilient by default.
  // A queue is always nonresilient.
  std::optional<SubscriptionType> type{};
  std::optional<SubscriptionMode> mode{};
  Start start = Start::latest();  // for a subscription that this call creates
  bool create = true;             // where it is missing; else kUnknownSubscription
  bool key_ordered = false;       // shared: messages of one key stay in order
  std::int32_t priority = 0;      // failover: partitions go to the highest
  bool take_over = false;  // detaches who is in the way: the consumer of a unique subscription, or
                           // the one of the same name; it ends with kStaleAttach
  // These two override the subscription's DeliverySettings for this consumer, unless they are 0.
  // The timeout starts when the application gets the message from its batch.
  std::uint32_t ack_timeout_ms = 0;
  std::uint32_t max_deliveries = 0;
  std::size_t credit_bytes = 16 * 1024 * 1024;  // received and not yet taken, over all partitions
  // The same in messages. With the default, a queue adapts the prefetch to the consumer's speed.
  std::uint64_t credit_messages = 1'000'000;
  std::uint32_t answer_timeout_ms = 30'000;  // of flush_answers(), without any progress
  MessageHandler handler{};                  // set: poll() must not be called
  std::function<void(const Error&)>
      on_error{};  // with a handler: the consumer cannot go on; its thread
  // The partitions that this consumer has from now on, at first and after each change. On the
  // client's thread: must not wait.
  std::function<void(const std::vector<std::uint32_t>&)> on_assigned{};
  // poll(0) has messages now, or an error: for programs that wait for other things, too. On the
  // client's thread: must not wait, nor call the consumer.
  std::function<void()> on_received{};
  // In a resilient unique or failover subscription, the consumer prefetches, and returns the next
  // message of a partition as soon as you have acknowledged the previous one. It pauses while this
  // many acknowledgements of the partition are not durable yet, so a crash repeats at most this
  // many messages per partition, in order. With 0, nothing is prefetched, and each message waits
  // until the previous acknowledgement is durable. If you leave it at 4,096, a limit in the
  // subscription's DeliverySettings takes its place.
  std::uint32_t max_unconfirmed_acks = 4'096;
  // If this consumer creates the subscription, it is deleted after this long without a consumer.
  std::uint32_t delete_after_idle_ms = 0;
  // If the topic does not exist, subscribe() waits this long for it.
  std::uint32_t wait_for_topic_ms = 0;
};

// A message that an acknowledgement writes. The topic must exist, and there is no message id.
// Without a key or a partition, the outputs of one input partition go to the same partition.
struct Output {
  std::string_view topic{};
  OutMessage message{};
};

struct ConsumerStats {
  std::uint64_t messages_received = 0;
  std::uint64_t bytes_received = 0;
  std::uint64_t answers_confirmed = 0;  // messages
  // Messages whose answer came too late: their partition, or they themselves, had gone to another
  // consumer. They may be delivered again, there.
  std::uint64_t answers_refused = 0;
  std::uint64_t reconnects = 0;  // how often, after a loss, everything assigned was open again
  std::size_t buffered_bytes = 0;
  // Acknowledgements whose outputs were not written, because the message had already been answered
  // or their topic was deleted.
  std::uint64_t outputs_dropped = 0;
  // The same for those that were sent more than once. An earlier attempt may have written them.
  std::uint64_t outputs_in_doubt = 0;
};

class Consumer {
 public:
  Consumer(Consumer&&) noexcept;
  Consumer& operator=(Consumer&&) noexcept;
  ~Consumer();  // detaches without waiting for answers

  // The next received messages, all of one partition; an empty batch when none came in time, also
  // while no server answers: the consumer comes back by itself, however long that takes. An error
  // when the consumer cannot go on: kSubscriptionBusy, kUnknownSubscription, kUnknownTopic,
  // kStaleAttach (another one has taken over), kBadBatch…, kShuttingDown. When the application
  // takes no message and gives no answer for `ack_timeout_ms`, what it has not looked at goes back
  // to the server, for others; the batch ends there. Unless the subscription is shared, only of
  // partitions that have unanswered messages. In a resilient subscription and in a queue, a batch
  // has one message. A larger batch skips messages that expire while you read it. It ends early if
  // the subscription is paused, and the rest follows after the pause.
  Result<MessageBatch> poll(std::uint32_t timeout_ms);

  // Queue an answer and return; neighbours are sent together. An offset that was never delivered,
  // or was answered before, is ignored by the server. `delay_ms`, for kUnacknowledge: delivered
  // again after that. In a key-ordered subscription, no later message of the key is handed out
  // after kUnacknowledge or kGiveBack until the message has been redelivered. These two wait up to
  // a second for the server. If it has not responded by then, the partition's batches end early,
  // and poll() returns nothing from that partition until it does.
  // While it catches up in deliveries of 512 KiB and more, acknowledgements gather for up to 10 ms.
  void answer(AnswerKind kind, std::uint32_t partition, OffsetRange range,
              std::uint32_t delay_ms = 0);
  void acknowledge(const Message& m) {
    answer(AnswerKind::kAcknowledge, m.partition, {m.offset, m.offset});
  }
  // Acknowledges the message and writes up to 1 MiB of outputs, exactly once: if the message has
  // already been answered, the outputs are dropped. Like the other answers, it is only queued, but
  // it blocks to look up a new topic, and while 512 such answers or 8 MiB are unconfirmed. If it
  // returns an error, nothing was queued, and you still have to answer the message. If the server
  // rejects an output, nothing is written, the message is redelivered as after unacknowledge(), and
  // flush_answers() returns that error.
  //
  // Dropped outputs are not an error; they cause a warning, and count in stats(). In mode
  // resilient, the next message waits for outputs to a topic with a key index.
  Status acknowledge(const Message& m, std::span<const Output> outputs);
  // Does the same, and waits for the outcome, which flush_answers() then does not report. Success
  // means that the message is durably answered, by this call or an earlier one. kNotYours means
  // that the consumer lost the message before the confirmation, and kTimedOut that it is still
  // being retried. If `queued` is not null, it is set to false if you still have to answer the
  // message, and to true otherwise.
  Status acknowledge_and_wait(const Message& m, std::span<const Output> outputs,
                              bool* queued = nullptr);
  void skip(const Message& m) { answer(AnswerKind::kSkip, m.partition, {m.offset, m.offset}); }
  void unacknowledge(const Message& m, std::uint32_t delay_ms = 0) {
    answer(AnswerKind::kUnacknowledge, m.partition, {m.offset, m.offset}, delay_ms);
  }
  void extend(const Message& m) { answer(AnswerKind::kExtend, m.partition, {m.offset, m.offset}); }
  // Moves the message to the dead-letter topic without further retries. The first 512 bytes of
  // `reason` are stored with it.
  void dead_letter(const Message& m, std::string_view reason = {}) {
    dead_letter(m.partition, {m.offset, m.offset}, reason);
  }
  void dead_letter(std::uint32_t partition, OffsetRange range, std::string_view reason = {});
  // Every message of the batch, but for those that have gone back to the server unseen.
  void answer(AnswerKind kind, const MessageBatch& batch, std::uint32_t delay_ms = 0);
  void acknowledge(const MessageBatch& batch) { answer(AnswerKind::kAcknowledge, batch); }

  // Waits until every answer given so far is durable on the server. Fails with kNotYours if an
  // acknowledgement or skip since the last call came too late to count: those messages may be
  // delivered again, and the consumer remains usable.
  Status flush_answers();
  // flush_answers(), then detaches; ends the handler's thread. Idempotent.
  Status close();

  ConsumerStats stats() const;
  // Returns the ack timeout that applies: the consumer's own or the subscription's, or 0 for none.
  std::uint32_t ack_timeout_ms() const;

 private:
  friend class Client;
  friend class ConsumerImpl;
  friend InnerClient;
  explicit Consumer(std::shared_ptr<ConsumerImpl> impl, bool owns = true);
  void release();
  std::shared_ptr<ConsumerImpl> impl_;
  bool owns_ = true;  // false: the one that a handler is given
};

}  // namespace andyx::client
