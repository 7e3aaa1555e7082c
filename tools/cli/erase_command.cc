// `cluster erase`: starts an erasure pass on every node, and waits until all have finished.
#include <algorithm>
#include <cstdio>

#include "clients/text/show.h"
#include "clients/text/show_text.h"
#include "tools/cli/cluster_wait.h"
#include "tools/cli/confirmation.h"
#include "tools/cli/erasure_progress.h"
#include "tools/cli/print_result.h"

namespace andyx::cli {
namespace {

// Returns the progress of the passes that have not finished, or an empty string if there are none.
std::string erasure_progress(const client::ErasureStatus& status) {
  std::uint64_t unfinished = 0, percent = 0;
  for (const client::NodeErasure& node : status.nodes) {
    unfinished += is_erasing(node) ? 1 : 0;
    percent += is_erasing(node) ? erasure_percent(node) : 100;
  }
  if (unfinished == 0) return "";
  return number(percent / status.nodes.size()) + "%, " + counted(unfinished, "node") +
         " still erasing";
}

// Returns false if --wait-timeout expires first.
Result<bool> await_erasure(client::Admin& admin, const ClusterErase& command,
                           client::ErasureStatus& status) {
  ClusterWait wait({.wait = true, .timeout_ms = command.wait_timeout_ms});
  while (true) {
    const std::string progress = erasure_progress(status);
    if (progress.empty()) return true;
    if (!wait.pause(progress)) return false;
    const auto later = admin.erasure_status(command.node);
    if (!later) return std::unexpected(later.error());
    for (client::NodeErasure& node : status.nodes) {
      if (is_erasing(node)) update_erasure(node, *later);
    }
  }
}

Outcome run_erasure(Session& session, const ClusterErase& command,
                    const client::ErasureStatus& before) {
  client::Admin admin = session.client.admin();
  auto status = admin.erase_deleted(command.node);
  if (!status) return std::unexpected(status.error());
  const Result<bool> in_time = command.no_wait ? true : await_erasure(admin, command, *status);
  if (!in_time) return std::unexpected(in_time.error());
  for (client::NodeErasure& node : status->nodes) count_erasure_since(node, before);
  if (Outcome shown = show(session, status, &erasure_json, &erasure_table); !shown) return shown;
  if (!*in_time) return tools::kTimedOut;
  const auto has_failed = [](const client::NodeErasure& node) {
    return !node.note.empty() || (!node.pending() && !node.error.empty());
  };
  if (std::ranges::none_of(status->nodes, has_failed)) return tools::kDone;
  std::fputs("andyx-cli: the erasure is incomplete; fix the cause and run the command again\n",
             stderr);
  return tools::kRefused;
}

}  // namespace

Outcome run_command(Session& session, const ClusterErase& command) {
  const auto before = session.client.admin().erasure_status(command.node);
  if (!before || command.status) return show(session, before, &erasure_json, &erasure_table);
  const std::string consequences =
      "This erases all deleted messages from " + counted(before->nodes.size(), "node") +
      ", including those that failovers and repairs have saved in cut/.\n";
  return run_confirmed(session, consequences,
                       [&] { return run_erasure(session, command, *before); });
}

}  // namespace andyx::cli
