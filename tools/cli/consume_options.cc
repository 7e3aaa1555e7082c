#include "tools/cli/consume_options.h"

#include "protocol/base/job_limits.h"
#include "protocol/base/limits.h"
#include "tools/cli/print_options.h"
#include "tools/common/options.h"

namespace andyx::cli {
namespace {

using tools::add_choice;
using tools::add_duration;
using tools::add_integer;
using tools::add_number;
using tools::add_parsed;

void add_consumer(CLI::App& app, Consume& consume) {
  app.add_option("--consumer", consume.consumer,
                 "Name of this consumer, which must be unique within the subscription (default: a "
                 "random name)")
      ->type_name("NAME");
  add_integer(app, "--priority", consume.priority, "N",
              "With --type failover, partitions go to the consumers with the highest priority, and "
              "the others stand by (default 0)");
  add_duration<std::uint32_t>(
      app, "--ack-timeout", consume.ack_timeout_ms,
      "Redeliver a message that is not acknowledged within this time, such as 30s (default: "
      "the subscription's timeout, if any). Time spent waiting for the reader of the output or for --exec does not count",
      1, limits::kMaxAckTimeoutMs);
  add_number<std::uint64_t>(
      app, "--prefetch", consume.prefetch, "N",
      "Total number of messages to prefetch, divided among the partitions (at least one each). Other consumers cannot "
      "receive them (default: adaptive with --type queue, 1 with --exec, 100 with --type shared, otherwise 1000000)",
      1, limits::kMaxCreditMessages);
  add_number<std::uint32_t>(
      app, "--max-unconfirmed-acks", consume.max_unconfirmed_acks, "N",
      "In a resilient unique or failover subscription, pause while N acknowledgements of a partition "
      "are not durable yet. A crash repeats at most N messages per partition. 0 turns prefetching "
      "off (default: the subscription's limit, or 4096)");
  add_number<std::uint32_t>(app, "--max-deliveries", consume.max_deliveries, "N",
                            "Move a message to the dead-letter topic after N failed deliveries "
                            "(default: the subscription's limit, if any). See andyx-cli help dead",
                            1);
  app.add_flag(
      "--key-ordered", consume.key_ordered,
      "For a new shared subscription or queue, deliver messages with the same key in order");
  app.add_flag("--no-create", consume.no_create, "Fail if the subscription does not exist");
  app.add_flag("--wait-for-topic", consume.wait_for_topic,
               "If the topic does not exist, wait for it, and then start with its first message");
  tools::add_duration<std::uint32_t>(
      app, "--delete-after-idle", consume.delete_after_idle_ms,
      "Delete a new subscription after this long without a consumer (default: never)",
      limits::kMinSubscriptionIdleMs, limits::kMaxSubscriptionIdleMs);
  app.add_flag("--take-over", consume.take_over,
               "Disconnect the current consumer of a unique subscription, or the consumer with the "
               "same name");
}

}  // namespace

void add_backoff_options(CLI::App& app, client::DeliverySettings& settings, bool is_new) {
  add_duration<std::uint32_t>(
      app, "--backoff", settings.backoff_ms,
      std::string("Wait this long before the first retry of a failed message, and "
                  "twice as long before each further one") +
          (is_new ? " (default 1s for a queue, otherwise 0)" : ""),
      0, limits::kMaxRedeliveryDelayMs);
  add_duration<std::uint32_t>(
      app, "--max-backoff", settings.max_backoff_ms,
      std::string("Longest wait before a retry") + (is_new ? " (default 1m)" : ""), 0,
      limits::kMaxRedeliveryDelayMs);
}

void add_subscription_filter(CLI::App& app, client::DeliverySettings& settings, bool is_new) {
  // An unset shell variable must not create a subscription without its filter.
  const auto check_filter = [is_new](const std::string& text) {
    return is_new && text.empty() ? "must not be empty" : "";
  };
  const std::string removal = is_new ? "" : ". An empty value removes this filter";
  app.add_option_function<std::string>(
         "--where", [&settings](const std::string& text) { settings.where = text; },
         "Deliver only messages that meet these conditions, such as 'total > 100 and (region = eu or region = uk)'" +
             removal)
      ->type_name("CONDITIONS")
      ->check(check_filter);
  app.add_option_function<std::string>(
         "--key", [&settings](const std::string& text) { settings.key = text; },
         "Deliver only messages with this key" + removal)
      ->type_name("KEY")
      ->check(check_filter);
}

void add_consume(CLI::App& parent, Consume& consume, Chosen& chosen) {
  CLI::App& app = add_command(
      parent, "consume", "Print and acknowledge the messages of a subscription", chosen, consume);
  add_topic_name(app, consume.topic);
  app.add_option("-s,--subscription", consume.subscription,
                 "Name of the subscription. It is created if it does not exist")
      ->required()
      ->type_name("NAME");
  add_choice(app, "--type", consume.type, tools::type_choices(),
             std::string(kTypeMeaning) +
                 "The default is the subscription's type, or unique for a new one");
  add_choice(app, "--mode", consume.mode, tools::mode_choices(),
             std::string(kModeMeaning) +
                 "The default is the subscription's mode, or resilient for a new one");
  add_parsed(app, "--from", consume.from, &tools::parse_start, kStartType,
             "Where a new subscription starts (default latest, which delivers only new messages). "
             "An existing subscription continues from its position");
  add_number<std::uint64_t>(app, "-n,--count", consume.count, "N",
                            "Exit after N messages. If no message arrives for --idle-exit (or "
                            "--timeout) before that, exit with status 4");
  add_duration<std::uint32_t>(
      app, "--idle-exit", consume.idle_exit_ms,
      "Exit if no message arrives for this long, such as 5s (default: keep waiting)");
  add_choice(
      app, "--answer", consume.answer, tools::answer_choices(),
      "How to acknowledge each message. ack: processed. skip: not processed, and not to be "
      "redelivered. unack: to be redelivered. dead: to be moved to the dead-letter topic (default ack)");
  add_duration<std::uint32_t>(
      app, "--delay", consume.delay_ms,
      "With --answer unack or after --exec fails, wait this long before redelivery (default: the subscription's back-off, if any)",
      0, limits::kMaxRedeliveryDelayMs);
  app.add_option("--reason", consume.reason,
                 "With --answer dead, the reason to store with each dead letter")
      ->type_name("TEXT");
  app.add_option(
         "--exec", consume.exec,
         "Run this shell command for each message, with the payload on standard input and the other fields in ANDYX_MESSAGE_* variables. "
         "Exit status 0 acknowledges the message; after any other, it is retried later")
      ->type_name("COMMAND")
      ->excludes("--answer");
  app.add_option(
         "--produce-to", consume.produce_to,
         "Store the command's output in this topic exactly once, with the message's key, as part of the acknowledgement. "
         "The output is one message of up to 1 MiB, even if it is empty, and keeps a final newline")
      ->type_name("TOPIC")
      ->needs("--exec");
  app.add_flag(
         "--skip-empty-output", consume.skip_empty_output,
         "Store nothing if the command prints nothing, so that it can filter. Tombstones are still passed on")
      ->needs("--produce-to");
  add_number<std::uint32_t>(
      app, "--concurrency", consume.concurrency, "N",
      "In a queue, run the command of --exec for up to N messages at a time (default 1)", 1,
      limits::kMaxWorkConcurrency);
  add_consumer(app, consume);
  add_print(app, consume);
  CLI::App& settings = *app.add_option_group(
      "Settings of a new subscription",
      "Creating it with these requires admin. An existing one must have the same filter");
  add_backoff_options(settings, consume.delivery, true);
  add_subscription_filter(settings, consume.delivery, true);
  app.footer(
      "Examples:\n"
      "  andyx-cli consume orders -s billing --from earliest\n"
      "  andyx-cli consume jobs -s workers --type queue    (run one for each worker)\n"
      "  andyx-cli consume jobs -s workers --type queue --exec ./handle-job --concurrency 4\n"
      "  andyx-cli consume orders -s totals --exec 'jq -j .total' --produce-to totals\n"
      "  andyx-cli consume orders -s billing --count 5 --print json");
  app.callback([&app, &chosen, &consume] {
    // An unset shell variable would otherwise acknowledge every message.
    if (consume.exec && CLI::detail::trim_copy(*consume.exec).empty())
      throw CLI::ValidationError("--exec", "the command is empty");
    if (app.count("--produce-to") > 0 && consume.produce_to.value_or("").empty())
      throw CLI::ValidationError("--produce-to", "must not be empty");
    if (consume.delay_ms > 0 && !consume.exec &&
        consume.answer != client::AnswerKind::kUnacknowledge)
      throw CLI::ValidationError("--delay", "requires --answer unack or --exec");
    if (app.count("--concurrency") > 0 && !consume.exec)
      throw CLI::ValidationError("--concurrency", "requires --exec");
    if (!consume.reason.empty() && consume.answer != client::AnswerKind::kDeadLetter)
      throw CLI::ValidationError("--reason", "requires --answer dead");
    chosen = consume;
  });
}

}  // namespace andyx::cli
