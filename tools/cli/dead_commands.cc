// dead list, dead redrive, dead discard.
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <mutex>

#include "clients/text/dead_letters.h"
#include "clients/text/show_text.h"
#include "protocol/auth/dead_letter_topic.h"
#include "protocol/base/escaped_text.h"
#include "tools/cli/message_printer.h"
#include "tools/cli/print_result.h"
#include "tools/cli/session.h"
#include "tools/common/output.h"

namespace andyx::cli {
namespace {

std::string header(const client::Message& message, std::string_view name) {
  return escape_field(origin_header(message, name).value_or("-"));
}

void append_line(std::string& out, const client::DeadLetter& letter, bool wide,
                 MessageDecoder& decoder) {
  const client::Message message = decoder.printable(letter.message);
  out.append(number(message.partition)).append(":").append(number(message.offset)).append("\t");
  out.append(header(message, "andyx-dead-subscription")).append("\t");
  out.append(header(message, "andyx-dead-partition")).append(":");
  out.append(header(message, "andyx-dead-offset")).append("\t");
  out.append(header(message, "andyx-dead-deliveries")).append("\t");
  if (wide) {  // The reason is a consumer's text, so it is quoted.
    out.append(escape_lines(json_line(Json(letter.reason))));
    out.back() = '\t';
  }
  if (message.key) out.append(escape_field(*message.key)).append("\t");
  out.append(escape_field(message.payload)).append("\n");
}

// Explains why a command found no dead letters.
void note_none(Session& session, const std::string& topic,
               const std::optional<std::string>& subscription) {
  if (is_dead_letter_topic(topic)) {
    const std::string stem = topic.substr(0, topic.size() - kDeadLetterSuffix.size());
    print_note(
        topic_url(topic) +
        " is a dead-letter topic, but this command expects the original topic. Run andyx-cli dead list " +
        (shortened_name_prefix(stem) ? "TOPIC" : session.short_name(stem)));
    return;
  }
  std::string text = topic_url(topic) + " has no waiting dead letters";
  if (subscription) {
    text += " of the subscription '" + *subscription + "'";
    const auto all = session.client.admin().list_subscriptions(topic);
    if (all &&
        std::ranges::find(*all, *subscription, &client::SubscriptionInfo::name) == all->end())
      text +=
          ", which does not exist. Run andyx-cli subscription list " + session.short_name(topic);
  }
  print_note(text);
}

void note_kafka_groups(Session& session, const std::string& topic) {
  std::string missing;
  const auto groups = kafka_groups_of(session.client.admin(), topic, missing);
  if (!groups || !missing.empty())
    return print_note("any Kafka groups on this topic also receive the redriven messages");
  for (const std::string& id : *groups)
    print_note("the Kafka group " + id +
               " also receives the redriven messages, with the header andyx-redrive-subscription");
}

void note_columns(const Session& session) {
  if (session.json()) return;
  print_note(
      std::string(
          "the columns are partition:offset, subscription, original partition:offset, deliveries, ") +
      (session.options.wide ? "reason, key (if any) and payload"
                            : "key (if any) and payload; --wide adds the reason"));
}

}  // namespace

Outcome run_command(Session& session, const DeadList& command) {
  tools::Output output(STDOUT_FILENO);
  std::uint64_t printed = 0;
  Status written, decoded;
  MessageDecoder decoder(session.client.admin(), decoding_if(command.decode));
  const auto print = [&](const client::DeadLetter& letter) {
    decoded = decoder.decode(command.topic, letter.message);
    if (!decoded) return false;
    if (printed++ == 0) note_columns(session);
    if (session.json() && !decoder.shown().empty())
      append_decoded_message(output.buffer(), letter.message, decoder.shown());
    else if (session.json())
      append_escaped_message(output.buffer(), Print::kJson, letter.message);
    else
      append_line(output.buffer(), letter, session.options.wide, decoder);
    written = output.written();
    return written && !output.closed();
  };
  const Status listed =
      session.client.dead_letters(command.topic)
          .list({.subscription = command.subscription, .count = command.count}, print);
  if (written) written = output.flush();
  if (!written) return std::unexpected(written.error());
  if (!decoded) return std::unexpected(decoded.error());
  if (!listed) return std::unexpected(listed.error());
  if (printed == 0 && command.count != 0U) note_none(session, command.topic, command.subscription);
  return tools::kDone;
}

Outcome run_command(Session& session, const DeadRedrive& command) {
  auto admin = session.client.admin();
  if (auto topic = admin.describe_topic(command.topic); !topic)
    return std::unexpected(topic.error());
  if (command.only_failed_subscription) note_kafka_groups(session, command.topic);
  const Redriven done = redrive(
      session.client, {.topic = command.topic,
                       .subscription = command.subscription,
                       .count = command.count,
                       .ids = command.ids.empty() ? std::nullopt : std::optional(command.ids),
                       .only_failed_subscription = command.only_failed_subscription});
  if (session.json())
    std::fputs(json_line({{"topic", topic_url(command.topic)}, {"redriven", done.sent}}).c_str(),
               stdout);
  else
    std::printf("%llu %s sent back to %s\n", static_cast<unsigned long long>(done.sent),
                done.sent == 1 ? "message" : "messages", topic_url(command.topic).c_str());
  if (!done.status) return std::unexpected(done.status.error());
  if (done.sent == 0 && command.count != 0U)
    note_none(session, command.topic, command.subscription);
  return tools::kDone;
}

Outcome run_command(Session& session, const DeadDiscard& command) {
  const client::DeadLetterOutcome done =
      session.client.dead_letters(command.topic).discard(command.ids);
  if (done.status || done.count > 0) {
    const std::string text =
        session.json() ? json_line({{"topic", topic_url(command.topic)}, {"discarded", done.count}})
                       : "discarded " + counted(done.count, "dead letter") + " of " +
                             topic_url(command.topic) + '\n';
    std::fputs(text.c_str(), stdout);
  }
  if (!done.status) return std::unexpected(done.status.error());
  return tools::kDone;
}

}  // namespace andyx::cli
