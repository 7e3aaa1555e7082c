// The commands under "cluster disk". One thread.
#pragma once

#include "andyx/admin.h"
#include "tools/cli/arguments.h"

namespace andyx::cli {

struct DiskOptions {
  NodeId node = 0;
  client::DiskCommand command{};
};

Result<tools::ExitStatus> run_disk_command(Session& session, const DiskOptions& options);

}  // namespace andyx::cli
