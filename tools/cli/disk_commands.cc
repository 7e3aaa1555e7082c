#include "tools/cli/disk_commands.h"

#include <string>

#include "clients/text/show_text.h"
#include "protocol/base/escaped_text.h"
#include "tools/cli/confirmation.h"
#include "tools/cli/print_result.h"

namespace andyx::cli {
namespace {

std::string disk_offsets_text(const client::DiskResult::Partition& one) {
  if (one.end_offset == kNoOffset) return "unknown offsets";
  if (one.start_offset == one.end_offset) return "no messages";
  return "offsets " + std::to_string(one.start_offset) + " to " +
         std::to_string(one.end_offset - 1);
}

std::string disk_result_text(const client::DiskResult& result) {
  std::string text;
  for (const client::DiskResult::Partition& one : result.partitions) {
    text += escape_field(topic_name(one.topic) + " partition " + number(one.partition) + " on " +
                         one.directory + ", " + disk_offsets_text(one) +
                         (one.note.empty() ? "" : ": " + one.note)) +
            '\n';
  }
  if (result.unlisted > 0) text += "and " + counted(result.unlisted, "further partition") + '\n';
  return text + note_line(result.note);
}

Outcome print_disk_result(const Session& session, const DiskOptions& options,
                          const client::DiskResult& result, bool is_changed,
                          const std::string& conclusion) {
  if (!session.json()) return print(disk_result_text(result) + conclusion + '\n');
  Json partitions = Json::array();
  const auto if_known = [](Offset offset) {
    return offset == kNoOffset ? Json(nullptr) : Json(offset);
  };
  for (const client::DiskResult::Partition& one : result.partitions) {
    partitions.push_back({{"topic", topic_url(one.topic)},
                          {"partition", one.partition},
                          {"directory", one.directory},
                          {"start_offset", if_known(one.start_offset)},
                          {"end_offset", if_known(one.end_offset)},
                          {"note", one.note}});
  }
  return print(json_line({{"node_id", options.node},
                          {"changed", is_changed},
                          {"partitions", partitions},
                          {"unlisted", result.unlisted},
                          {"note", result.note}}));
}

}  // namespace

Outcome run_disk_command(Session& session, const DiskOptions& options) {
  using Action = client::DiskCommand::Action;
  const std::string node = "node " + number(options.node);
  client::DiskCommand harmless = options.command;
  harmless.accept_data_loss = false;
  const auto listed = session.client.admin().disk_command(options.node, harmless);
  if (!listed) return std::unexpected(listed.error());
  if (harmless.action == Action::kAdd)
    return print_disk_result(session, options, *listed, true,
                             node + " now uses " + harmless.directory);
  if (harmless.action == Action::kListCopies) {
    const std::size_t count = listed->partitions.size() + listed->unlisted;
    return print_disk_result(session, options, *listed, false,
                             node + " keeps " + number(count) + (count == 1 ? " copy" : " copies"));
  }
  if (!options.command.accept_data_loss) {
    const Outcome printed = print_disk_result(
        session, options, *listed, false,
        "nothing was changed: to proceed, run the command again with --accept-data-loss");
    return printed ? tools::kRefused : printed;
  }
  return run_confirmed(session, disk_result_text(*listed), [&]() -> Outcome {
    const auto done = session.client.admin().disk_command(options.node, options.command);
    if (!done) return std::unexpected(done.error());
    return print_disk_result(session, options, *done, true, node + " has carried out the command");
  });
}

}  // namespace andyx::cli
