// A RaftStore on a simulated disk. It belongs to the process that opens it.
#pragma once

#include "raft/store/raft_store.h"
#include "tests/raft/core/memory_log_storage.h"
#include "tests/sim/cluster/disk/device.h"

namespace andyx::simulation {

struct StoredRaftLog : Stored<raft::MemoryLogStorage> {
  std::string identity;
};

// Both arguments must outlive the result.
std::unique_ptr<raft::RaftStore> open_simulated_raft_store(Device& device, StoredRaftLog& stored);

}  // namespace andyx::simulation
