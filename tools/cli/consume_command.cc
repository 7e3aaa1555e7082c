#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <thread>

#include "clients/text/start_check.h"
#include "clients/text/time_text.h"
#include "protocol/base/try.h"
#include "protocol/net/loop.h"
#include "tools/cli/consume_exec.h"
#include "tools/cli/consume_idle.h"
#include "tools/cli/consume_work.h"
#include "tools/cli/message_printer.h"
#include "tools/cli/print_result.h"
#include "tools/cli/printed_messages.h"
#include "tools/cli/session.h"
#include "tools/common/output.h"
#include "tools/common/stop_signal.h"

namespace andyx::cli {
namespace {

constexpr std::uint64_t kSharedPrefetch = 100;
constexpr std::uint32_t kPollMs = 50;  // how soon a signal is noticed, or that the reader has gone
// At a pipe that somebody has to read: most readers need no longer than the first looks take.
constexpr int kLooksWithoutSleep = 20;
constexpr std::chrono::microseconds kShortestSleep{50}, kLongestSleep{20'000};
// For the reader of the output after a signal, without any progress.
constexpr std::uint64_t kLastLookMs = 500;

std::uint64_t now_ms() { return net::monotonic_ns() / 1'000'000; }

// Returns the type that the subscription has or is going to have. `existing` can be null.
client::SubscriptionType expected_type(const Consume& command,
                                       const client::SubscriptionInfo* existing) {
  if (existing != nullptr) return existing->type;
  return command.type.value_or(client::SubscriptionType::kUnique);
}

client::ConsumerOptions consumer_options(const Session& session, const Consume& command,
                                         client::SubscriptionType type) {
  client::ConsumerOptions options;
  options.topic = command.topic;
  options.subscription = command.subscription;
  options.start = command.from.value_or(client::Start::latest());
  options.answer_timeout_ms = session.options.timeout_ms;
  options.name = command.consumer;
  options.priority = command.priority;
  options.take_over = command.take_over;
  options.create = !command.no_create;
  options.delete_after_idle_ms = command.delete_after_idle_ms;
  options.ack_timeout_ms = command.ack_timeout_ms;
  options.max_deliveries = command.max_deliveries;
  options.max_unconfirmed_acks =
      command.max_unconfirmed_acks.value_or(options.max_unconfirmed_acks);
  if (command.type) options.type = *command.type;
  if (command.mode) options.mode = *command.mode;
  options.key_ordered = command.key_ordered;
  // A queue adapts its prefetch unless a limit is set.
  if (type == client::SubscriptionType::kQueue && !command.prefetch) return options;
  // What one consumer has fetched ahead the others can't work on.
  if (type == client::SubscriptionType::kShared) options.credit_messages = kSharedPrefetch;
  if (command.exec) options.credit_messages = 1;
  options.credit_messages = command.prefetch.value_or(options.credit_messages);
  // What is fetched ahead and not wanted would count as delivered.
  if (command.count)
    options.credit_messages = std::clamp<std::uint64_t>(*command.count, 1, options.credit_messages);
  return options;
}

// Returns true if the subscription delays retries. `existing` can be null.
bool has_backoff(const Consume& command, const client::SubscriptionInfo* existing) {
  if (existing != nullptr) return existing->delivery.backoff_ms.value_or(0) > 0;
  return command.type == client::SubscriptionType::kQueue;
}

Consume after_waiting_for_topic(Session& session, Consume command) {
  print_note("waiting for the topic " + command.topic + " to be created");
  const auto is_missing = [](const Result<client::TopicInfo>& topic) {
    return !topic && topic.error().code == ErrorCode::kUnknownTopic;
  };
  do std::this_thread::sleep_for(std::chrono::milliseconds(250));
  while (is_missing(session.client.admin().describe_topic(command.topic)));
  if (!command.from || command.from->kind == client::Start::Kind::kLatest)
    command.from = client::Start::earliest();
  return command;
}

// As --from takes it.
std::string from_text(const client::Start& start) {
  switch (start.kind) {
    case client::Start::Kind::kEarliest:
      return "earliest";
    case client::Start::Kind::kLatest:
      return "latest";
    case client::Start::Kind::kOffset:
      return "offset:" + std::to_string(start.value);
    case client::Start::Kind::kTime:
      return tools::format_time(start.value);
  }
  return {};
}

// Where it starts, on stderr, unless that is plain.
void tell_start(const Consume& command, bool exists) {
  const std::string start = from_text(command.from.value_or(client::Start::latest()));
  const char* const topic = command.topic.c_str();
  const char* const name = command.subscription.c_str();
  if (!exists) {
    std::fprintf(stderr, "andyx-cli: created subscription '%s', which starts at %s\n", name,
                 start.c_str());
  } else if (command.from) {
    std::fprintf(stderr,
                 "andyx-cli: subscription '%s' already exists, so --from %s is ignored. To move "
                 "it, run: andyx-cli subscription reset %s %s --to %s\n",
                 name, start.c_str(), topic, name, start.c_str());
  }
}

bool has_filter(const Consume& command) { return command.delivery.where || command.delivery.key; }

// Subscribing can create a subscription, but cannot give it these settings.
bool has_subscription_settings(const Consume& command) {
  return has_filter(command) || command.delivery.backoff_ms || command.delivery.max_backoff_ms;
}

Result<client::SubscriptionInfo> create_with_settings(Session& session, const Consume& command) {
  if (command.type == client::SubscriptionType::kQueue &&
      command.mode == client::SubscriptionMode::kResilient)
    return fail(ErrorCode::kBadArgument, "a queue is always nonresilient", "Omit --mode.");
  client::SubscriptionSpec spec;
  spec.type = command.type.value_or(spec.type);
  spec.mode = command.mode.value_or(spec.mode);
  spec.start = command.from.value_or(spec.start);
  spec.key_ordered = command.key_ordered;
  spec.delivery = command.delivery;
  if (command.delete_after_idle_ms > 0)
    spec.delivery.delete_after_idle_ms = command.delete_after_idle_ms;
  return session.client.admin().create_subscription(command.topic, command.subscription, spec);
}

// Fails if the subscription has another filter, because the command would acknowledge messages
// that the user did not ask for. Other differences cause only a note.
Status check_existing_settings(const Consume& command, const client::DeliverySettings& existing) {
  const client::DeliverySettings& wanted = command.delivery;
  const std::string alter =
      "andyx-cli subscription alter " + command.topic + ' ' + command.subscription;
  if ((wanted.where && wanted.where != existing.where) ||
      (wanted.key && wanted.key != existing.key)) {
    return fail(ErrorCode::kSubscriptionConflict,
                "subscription '" + command.subscription + "' already exists without this filter",
                "Use another subscription, or change the filter with " + alter + '.');
  }
  const auto note_ignored = [&](const char* option, bool differs) {
    if (differs)
      print_note("subscription '" + command.subscription + "' already exists, so " + option +
                 " is ignored. To change it, use " + alter);
  };
  note_ignored("--backoff",
               wanted.backoff_ms && wanted.backoff_ms != existing.backoff_ms.value_or(0));
  note_ignored("--max-backoff", wanted.max_backoff_ms &&
                                    wanted.max_backoff_ms != existing.max_backoff_ms.value_or(0));
  note_ignored("--delete-after-idle",
               command.delete_after_idle_ms > 0 &&
                   command.delete_after_idle_ms != existing.delete_after_idle_ms);
  return {};
}

// Whoever wants a second consumer meets this first: the default type has one.
Error tell_of_types(Error error, const Consume& command, client::SubscriptionType type) {
  const std::string alter =
      "andyx-cli subscription alter " + command.topic + ' ' + command.subscription;
  if (error.code == ErrorCode::kSubscriptionBusy && type == client::SubscriptionType::kUnique) {
    error.specific_remedy =
        "To share the messages among several workers, run: " + alter +
        " --type queue. With --type failover instead, each partition has one consumer and stays in "
        "order. To replace the other consumer, stop it or pass --take-over.";
  } else if (error.code == ErrorCode::kSubscriptionConflict) {
    error.specific_remedy =
        "Omit --type, --mode and --key-ordered to use the subscription as it is, or change it "
        "with: " +
        alter + " --type TYPE --mode MODE";
  }
  return error;
}

// Finds the mistakes in --produce-to before the command runs for a message.
Status check_output_topic(Session& session, const Consume& command) {
  if (topic_url(*command.produce_to) == topic_url(command.topic)) {
    return fail(ErrorCode::kBadArgument,
                "--produce-to is the consumed topic, so every output would become another input",
                "Specify another topic.");
  }
  const auto topic = session.client.admin().describe_topic(*command.produce_to);
  if (!topic && topic.error().code == ErrorCode::kUnauthorized)
    return std::unexpected(with_needed_permission(topic.error(), "produce"));
  // Any other error may not apply to the outputs.
  if (topic || topic.error().code != ErrorCode::kUnknownTopic) return {};
  return fail(
      ErrorCode::kUnknownTopic, "--produce-to: " + topic.error().message,
      "Create it with andyx-cli topic create " + session.short_name(*command.produce_to) + '.');
}

// The message of a consumer that runs one command at a time.
class PolledMessage final : public HeldMessage {
 public:
  PolledMessage(client::Consumer& consumer, const client::Message& message,
                const tools::StopSignal& stop)
      : consumer_(consumer), message_(message), stop_(stop) {}

  const client::Message& message() const override { return message_; }
  void while_running() override {
    if (stop_.stopped() && !std::exchange(reported_stop_, true)) report_waiting_for_command();
    const std::uint32_t timeout_ms = consumer_.ack_timeout_ms();
    if (timeout_ms == 0 || now_ms() - extended_ms_ < timeout_ms / 4) return;
    extended_ms_ = now_ms();
    consumer_.extend(message_);
  }
  bool is_interrupted() override { return stop_.stopped(); }
  void acknowledge() override { consumer_.acknowledge(message_); }
  Confirmation acknowledge(const client::Output& output) override {
    Confirmation result;
    const std::uint64_t dropped = consumer_.stats().outputs_dropped;
    result.status = consumer_.acknowledge_and_wait(message_, {&output, 1}, &result.is_answered);
    result.dropped = consumer_.stats().outputs_dropped != dropped;
    return result;
  }
  bool retry(const std::string&, std::uint32_t delay_ms) override {
    consumer_.unacknowledge(message_, delay_ms);
    return true;
  }
  void give_back() override {
    consumer_.answer(client::AnswerKind::kGiveBack, message_.partition,
                     {message_.offset, message_.offset});
  }

 private:
  client::Consumer& consumer_;
  const client::Message& message_;
  const tools::StopSignal& stop_;
  std::uint64_t extended_ms_ = now_ms();
  bool reported_stop_ = false;
};

class Consuming {
 public:
  Consuming(Session& session, client::Consumer& consumer, const Consume& command, bool queue,
            bool backoff)
      : consumer_(consumer),
        command_(command),
        queue_(queue),
        printer_(session, command),
        label_(printer_.label(command.topic)),
        decoder_(session.client.admin(), decoding_if(command.decode)),
        output_(STDOUT_FILENO),
        idle_(session, command, [&consumer] { return consumer.stats().reconnects; }) {
    if (command.exec) executor_.emplace(session, command, backoff);
  }

  // Until --count, --idle-exit, a signal, or the reader of the output is gone.
  Outcome run() {
    const Outcome outcome = consume();
    // What is in the pipe may still be read.
    const Status flushed = flush();
    while (outcome && flushed && printed_.waiting() > 0 && wait_for_reader()) continue;
    if (output_.closed() || !output_.is_pipe()) give_back_waiting();
    if (outcome && !flushed) return std::unexpected(flushed.error());
    if (outcome && executor_ && !signal_.stopped() && executor_->report_failures())
      return tools::kCommandFailed;
    return outcome;
  }

  // What a signal has left, on stderr.
  void tell_end() const {
    if (!signal_.stopped()) return;
    if (executor_) return executor_->report_stop();
    std::fprintf(stderr, "andyx-cli: stopped; %s printed, %llu %s\n",
                 counted(consumed_, "message").c_str(),
                 static_cast<unsigned long long>(printed_.taken()), answered_text());
  }

 private:
  const char* answered_text() const {
    if (command_.answer == client::AnswerKind::kUnacknowledge) return "returned for redelivery";
    if (command_.answer == client::AnswerKind::kDeadLetter) return "moved to the dead letters";
    return "acknowledged";
  }

  // The reader of a queue is a worker, and other workers cannot get what waits in its pipe.
  std::size_t may_wait() const { return queue_ ? 1 : printed_.may_wait(); }

  Outcome consume() {
    idle_.restart();
    while (!enough() && !signal_.stopped() && !output_.closed()) {
      const std::uint64_t wait_ms =
          printed_.waiting() > 0 ? 0 : std::min<std::uint64_t>(kPollMs, idle_.left_ms());
      auto batch = consumer_.poll(static_cast<std::uint32_t>(wait_ms));
      if (!batch) return std::unexpected(batch.error());
      if (!batch->empty()) {
        if (Status handled = executor_ ? execute(*batch) : handle(*batch); !handled)
          return std::unexpected(handled.error());
      } else if (printed_.waiting() > 0) {
        wait_for_reader();
      } else {
        output_.watch_reader({});
      }
      if (enough()) break;
      if (const std::optional<Outcome> idled = idle_.check(consumed_)) return *idled;
    }
    return tools::kDone;
  }

  // An unavailable schema is not the message's fault, so the delivery does not count as failed.
  Status decode(const client::Message& message) {
    Status decoded = decoder_.decode(command_.topic, message);
    if (!decoded)
      consumer_.answer(client::AnswerKind::kGiveBack, message.partition,
                       {message.offset, message.offset});
    return decoded;
  }

  // Prints, and answers what the reader of the output has taken: a message whose output is lost is
  // delivered again.
  Status handle(client::MessageBatch& batch) {
    client::Message message;
    bool news = false;
    while (!enough() && !output_.closed() && batch.next(message)) {
      ANDYX_TRY(decode(message));
      printer_.append(output_.buffer(), label_, message, decoder_);
      printed_.add(message.partition, message.offset, output_.appended_bytes());
      ++consumed_;
      // With --answer unack every message comes again, for ever: that is no news.
      news |= command_.answer != client::AnswerKind::kUnacknowledge || message.delivery_count == 1;
      if (Status written = hand_over(); !written) return written;
      if (signal_.stopped()) break;
    }
    if (news) idle_.restart();  // once: looking at the clock costs as much as reading a message
    const Status read = batch.status();
    if (Status flushed = flush(); !flushed) return flushed;
    return read;
  }

  Status execute(client::MessageBatch& batch) {
    client::Message message;
    while (!enough() && !signal_.stopped() && !output_.closed() && batch.next(message)) {
      PolledMessage held(consumer_, message, signal_);
      ANDYX_TRY(executor_->run(held));
      ++consumed_;
      idle_.restart();
      output_.watch_reader({});
    }
    return batch.status();
  }

  // To a pipe no more at once than PrintedMessages allows.
  Status hand_over() {
    if (!output_.is_pipe()) return output_.written();
    if (++unflushed_ < may_wait() && !output_.is_large()) return {};
    if (Status flushed = flush(); !flushed) return flushed;
    while (printed_.waiting() >= may_wait() && wait_for_reader()) continue;
    return {};
  }

  // Everything to the reader, who may take long for it.
  Status flush() {
    unflushed_ = 0;
    const std::uint64_t began_ms = now_ms();
    const Status flushed = output_.flush([this] {
      answer_taken();
      extend_waiting();
    });
    answer_taken();
    idle_.exclude(now_ms() - began_ms);
    return flushed;
  }

  void answer_taken() {
    while (const auto run = printed_.take(output_.taken_bytes())) {
      if (command_.answer == client::AnswerKind::kDeadLetter)
        consumer_.dead_letter(run->partition, run->range, command_.reason);
      else
        consumer_.answer(command_.answer, run->partition, run->range, command_.delay_ms);
    }
  }

  // What waits for the reader is not late: it is going to be read here.
  void extend_waiting() {
    const std::uint64_t now = now_ms();
    if (now < extend_at_ms_) return;
    const std::uint32_t timeout_ms = consumer_.ack_timeout_ms();
    if (timeout_ms == 0) return;
    extend_at_ms_ = now + timeout_ms / 4;
    printed_.for_each_waiting([&](std::uint32_t partition, Offset offset) {
      consumer_.answer(client::AnswerKind::kExtend, partition, {offset, offset});
    });
  }

  // Nobody is going to read them, which is not their fault.
  void give_back_waiting() {
    answer_taken();
    printed_.for_each_waiting([&](std::uint32_t partition, Offset offset) {
      consumer_.answer(client::AnswerKind::kGiveBack, partition, {offset, offset});
    });
  }

  // Until the reader takes something. False when that is not to be expected any more.
  bool wait_for_reader() {
    const std::uint64_t began_ms = now_ms();
    const std::uint64_t taken_before = printed_.taken();
    std::chrono::microseconds sleep{0};
    for (int looks = 0; printed_.taken() == taken_before; ++looks) {
      if (output_.closed()) return false;
      if (signal_.stopped() && now_ms() - began_ms > kLastLookMs) return false;
      if (looks < kLooksWithoutSleep) {
        std::this_thread::yield();
      } else {
        sleep = std::clamp(2 * sleep, kShortestSleep, kLongestSleep);
      }
      output_.watch_reader(sleep);
      answer_taken();
      extend_waiting();
    }
    idle_.exclude(now_ms() - began_ms);
    return true;
  }

  bool enough() const { return command_.count && consumed_ >= *command_.count; }

  client::Consumer& consumer_;
  const Consume& command_;
  const bool queue_;
  const MessagePrinter printer_;
  const std::string label_;
  MessageDecoder decoder_;
  tools::Output output_;
  IdleLimit idle_;
  tools::StopSignal signal_;
  std::optional<MessageExecutor> executor_;
  PrintedMessages printed_;
  std::size_t unflushed_ = 0;  // messages, of a pipe
  std::uint64_t consumed_ = 0;
  std::uint64_t extend_at_ms_ = 0;
};

// Options that contradict a queue are left to a plain consumer, which reports the conflict.
bool wants_worker(const Consume& command, client::SubscriptionType type) {
  using enum client::SubscriptionType;
  return command.exec && type == kQueue && command.type != kUnique && command.type != kFailover &&
         command.mode != client::SubscriptionMode::kResilient;
}

}  // namespace

Outcome run_command(Session& session, const Consume& command) {
  if (command.exec) {
    if (Status valid = check_shell_syntax(*command.exec); !valid)
      return std::unexpected(valid.error());
  }
  if (command.produce_to) ANDYX_TRY(check_output_topic(session, command));
  auto existing = session.client.admin().describe_subscription(command.topic, command.subscription);
  if (!existing && existing.error().code == ErrorCode::kUnknownTopic && command.wait_for_topic)
    return run_command(session, after_waiting_for_topic(session, command));
  bool missing = !existing && existing.error().code == ErrorCode::kUnknownSubscription;
  if (!existing && !missing &&
      (!command.type || !command.mode || has_subscription_settings(command)))
    return std::unexpected(existing.error());
  if (missing && command.from) {
    const Status reachable = check_start(session.client.admin(), command.topic, *command.from);
    if (!reachable) return std::unexpected(reachable.error());
  }
  if (missing && has_subscription_settings(command)) {
    if (!command.no_create) existing = create_with_settings(session, command);
    // Workers that start together all try to create the subscription.
    if (!existing && existing.error().code == ErrorCode::kSubscriptionExists) {
      existing = session.client.admin().describe_subscription(command.topic, command.subscription);
      missing = false;
    }
    ANDYX_TRY(existing);
  }
  if (existing && !missing) ANDYX_TRY(check_existing_settings(command, existing->delivery));
  const client::SubscriptionInfo* const info = existing ? &*existing : nullptr;
  const client::SubscriptionType type = expected_type(command, info);
  client::ConsumerOptions options = consumer_options(session, command, type);
  // Without a type, the server would report the default one as the reason for a mismatch.
  if (options.key_ordered && !options.type && info != nullptr) options.type = info->type;
  if (wants_worker(command, type)) {
    const auto worker = open_worker(session, command, options);
    if (!worker) return std::unexpected(tell_of_types(worker.error(), command, type));
    if (existing || missing) tell_start(command, !missing);
    return run_worker(session, command, **worker, has_backoff(command, info));
  }
  auto consumer = session.client.subscribe(options);
  if (!consumer) return std::unexpected(tell_of_types(consumer.error(), command, type));
  if (existing || missing) tell_start(command, !missing);
  if (command.concurrency > 1) print_note("--concurrency is ignored, because it requires a queue");
  Consuming consuming(session, *consumer, command, type == client::SubscriptionType::kQueue,
                      has_backoff(command, info));
  const Outcome consumed = consuming.run();
  const Status confirmed = consumer->close();
  consuming.tell_end();
  if (!consumed || confirmed) return consumed;
  return std::unexpected(confirmed.error());
}

}  // namespace andyx::cli
