// dead list, dead redrive.
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <mutex>

#include "clients/text/dead_letters.h"
#include "clients/text/show_text.h"
#include "tools/cli/print_result.h"
#include "tools/cli/session.h"
#include "tools/common/output.h"

namespace andyx::cli {
namespace {

constexpr std::uint32_t kDeadReadBytes = 1'048'576;

std::string_view header(const client::Message& message, std::string_view name) {
  return origin_header(message, name).value_or("-");
}

void append_line(std::string& out, const client::Message& message) {
  out.append(number(message.partition)).append(":").append(number(message.offset)).append("\t");
  out.append(header(message, "andyx-dead-subscription")).append("\t");
  out.append(header(message, "andyx-dead-partition")).append(":");
  out.append(header(message, "andyx-dead-offset")).append("\t");
  out.append(header(message, "andyx-dead-deliveries")).append("\t");
  append_message(out, Print::kKeyValue, message);
}

// Explains why a command found no dead letters.
void note_none(client::Admin& admin, const std::string& topic,
               const std::optional<std::string>& subscription) {
  std::string text = topic_url(topic) + " has no waiting dead letters";
  if (subscription) {
    text += " of the subscription '" + *subscription + "'";
    const auto all = admin.list_subscriptions(topic);
    if (all &&
        std::ranges::find(*all, *subscription, &client::SubscriptionInfo::name) == all->end())
      text += ", which does not exist. Run andyx-cli subscription list " + topic_name(topic);
  }
  print_note(text);
}

void note_before_list(const Session& session, const DeadLetters& letters) {
  if (letters.redriven_after_first > 0) {
    print_note("this list can include up to " +
               counted(letters.redriven_after_first, "dead letter") +
               " that dead redrive has already sent back and will not send again");
  }
  if (!session.json()) {
    print_note(
        "the columns are partition:offset, subscription, original partition:offset, deliveries, key (if any) and payload");
  }
}

}  // namespace

Outcome run_command(Session& session, const DeadList& command) {
  auto admin = session.client.admin();
  const std::string dead = dead_topic(command.topic);
  tools::Output output(STDOUT_FILENO);
  const auto letters = find_dead(admin, command.topic);  // they may have outlived it
  if (!letters) {
    if (letters.error().code != ErrorCode::kUnknownTopic) return std::unexpected(letters.error());
    if (auto topic = admin.describe_topic(command.topic); !topic)
      return std::unexpected(topic.error());
    note_none(admin, command.topic, command.subscription);
    return tools::kDone;
  }
  std::uint64_t printed = 0;
  tools::ExitStatus status = tools::kDone;
  const auto enough = [&] {
    return output.closed() || (command.count && printed >= *command.count);
  };
  for (std::uint32_t partition = 0; partition < letters->first.size(); ++partition) {
    for (Offset at = letters->first[partition]; !enough();) {
      auto read = admin.read(dead, partition, at, kDeadReadBytes);
      if (!read && read.error().go_on_at > at) {  // damaged on the disk: the others are listed
        tools::print_error("andyx-cli", read.error());
        status = tools::kRefused;
        at = read.error().go_on_at;
        continue;
      }
      if (!read) return std::unexpected(read.error());
      if (read->next_offset == at) break;
      at = read->next_offset;
      client::Message message;
      while (!enough() && read->messages.next(message)) {
        if (!is_dead_of(message, command.subscription)) continue;
        if (printed == 0) note_before_list(session, *letters);
        if (session.json())
          append_message(output.buffer(), Print::kJson, message);
        else
          append_line(output.buffer(), message);
        ++printed;
        if (Status written = output.written(); !written) return std::unexpected(written.error());
      }
      if (!read->messages.status()) return std::unexpected(read->messages.status().error());
    }
  }
  if (Status flushed = output.flush(); !flushed) return std::unexpected(flushed.error());
  if (printed == 0 && !enough() && status == tools::kDone)
    note_none(admin, command.topic, command.subscription);
  return status;
}

Outcome run_command(Session& session, const DeadRedrive& command) {
  auto admin = session.client.admin();
  if (auto topic = admin.describe_topic(command.topic); !topic)
    return std::unexpected(topic.error());
  const Redriven done = redrive(session.client, {.topic = command.topic,
                                                 .subscription = command.subscription,
                                                 .count = command.count,
                                                 .timeout_ms = session.options.timeout_ms});
  if (session.json())
    std::fputs(json_line({{"topic", topic_url(command.topic)}, {"redriven", done.sent}}).c_str(),
               stdout);
  else
    std::printf("%llu %s sent back to %s\n", static_cast<unsigned long long>(done.sent),
                done.sent == 1 ? "message" : "messages", topic_url(command.topic).c_str());
  if (!done.status) return std::unexpected(done.status.error());
  if (done.sent == 0 && command.count != 0U) note_none(admin, command.topic, command.subscription);
  return tools::kDone;
}

}  // namespace andyx::cli
