// dead list, dead redrive.
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <mutex>

#include "tools/cli/dead_letters.h"
#include "tools/cli/session.h"
#include "tools/cli/show_text.h"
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
  return tools::kDone;
}

}  // namespace andyx::cli
