// Creates the first node of a new cluster from a backup. If it is interrupted or rejected, the next
// attempt continues it, and no node starts on the directory meanwhile. The store changes only after
// everything has been downloaded. It blocks.
#pragma once

#include <functional>
#include <string>
#include "server/app/node_storage.h"
#include "server/base/backup_arguments.h"

namespace andyx::server {

// `progress` also gets retries and the reasons for a rejection, and can run on other threads.
struct RestoreOutput {
  std::function<void(const std::string& line)> progress, result;
};

Status restore_cluster(const BackupArguments& arguments, NodeStorage& storage,
                       const RestoreOutput& output);

}  // namespace andyx::server
