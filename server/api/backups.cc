#include "server/api/backups.h"

#include <fmt/format.h>

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "protocol/base/try_done.h"
#include "server/backup/backup_calls.h"
#include "server/broker/calls/ask.h"
#include "server/broker/calls/over_mains.h"
#include "server/broker/loop/core_loop.h"
#include "server/core/metadata/apply_commands.h"

namespace andyx::server {
namespace {

void ask_backup_controller(CoreLoop& here, BackupRequest request, Done<BackupState> done) {
  constexpr std::uint32_t kBackupCallMs = 120'000;  // finding a topic can take many downloads
  ask_controller(here, backup_call(kBackupCallMs), std::move(request),
                 [&here, done = std::move(done)](Result<BackupResponse> response) mutable {
                   ANDYX_TRY_DONE(done, response);
                   after_image(here, response->version,
                               [state = std::move(response->state), done = std::move(done)](
                                   const Status&) mutable { done(std::move(state)); });
                 });
}

// Only mains have pending bytes.
std::vector<NodeId> online_mains(const Image& image) {
  std::vector<NodeId> nodes = online_brokers(image);
  std::erase_if(nodes, [&](NodeId node) { return image.loads.of(node).mains == 0; });
  return nodes;
}

// The problem has the code kOverloaded, because with any other, a client that waits for a backup
// would conclude that the backup has failed. The backup's own problem reports offline partitions.
BackupState with_pending_bytes(BackupState state, const Responses<BackupResponse>& brokers) {
  std::string missing;
  for (const auto& [node, response] : brokers) {
    if (response)
      state.pending_bytes += response->state.pending_bytes;
    else
      missing +=
          fmt::format("; the pending bytes omit node {}: {}", node, response.error().message);
  }
  if (!missing.empty() && state.problem_code == ErrorCode::kOk) {
    state.set_problem({.code = ErrorCode::kOverloaded,
                       .message = "the status is incomplete",
                       .specific_remedy = "Run andyx-cli cluster status, then try again."});
  }
  state.problem += missing;
  return state;
}

}  // namespace

void request_backup(Admitted<Action::kBackupCreate> admitted, bool take_over, bool verify,
                    Done<BackupState> done) {
  if (verify) {
    if (take_over)
      return done(fail(ErrorCode::kBadArgument, "a verification cannot take the object store over",
                       "Specify either take_over or verify."));
    return ask_backup_controller(admitted.loop(), {.step = BackupStep::kVerify}, std::move(done));
  }
  ask_backup_controller(admitted.loop(),
                        {.step = take_over ? BackupStep::kTakeOver : BackupStep::kCreate},
                        std::move(done));
}

void list_stored_backups(Admitted<Action::kBackupList> admitted, Done<BackupState> done) {
  ask_backup_controller(admitted.loop(), {.step = BackupStep::kList}, std::move(done));
}

void describe_backups(Admitted<Action::kBackupStatus> admitted, Done<BackupState> done) {
  CoreLoop& here = admitted.loop();
  ask_backup_controller(here, {.step = BackupStep::kStatus},
                        [&here, done = std::move(done)](Result<BackupState> known) mutable {
                          ANDYX_TRY_DONE(done, known);
                          ask_each(here, backup_call(), online_mains(here.image()),
                                   {.step = BackupStep::kPendingBytes},
                                   [state = std::move(*known), done = std::move(done)](
                                       const Responses<BackupResponse>& brokers) mutable {
                                     done(with_pending_bytes(std::move(state), brokers));
                                   });
                        });
}

void restore_topic(Admitted<Action::kBackupRestoreTopic> admitted, std::string topic,
                   std::string new_name, BackupId backup, bool allows_missing_chunks,
                   Done<BackupState> done) {
  ask_backup_controller(admitted.loop(),
                        {.step = BackupStep::kRestoreTopic,
                         .backup = backup,
                         .topic = std::move(topic),
                         .new_name = std::move(new_name),
                         .allows_missing_chunks = allows_missing_chunks},
                        std::move(done));
}

}  // namespace andyx::server
