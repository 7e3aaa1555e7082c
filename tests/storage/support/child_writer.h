// A process that writes to a shard until it is killed, and says on a pipe what was acknowledged.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "storage/storage_shard.h"

namespace andyx::storage::test {

inline constexpr LogId kChildLogs = 4;
inline constexpr std::size_t kChildPayloadBytes = 300;

struct ChildAck {
  LogId log = 0;
  Offset end = 0;
};

// What main() does in the child; never returns 0 before it is killed.
int run_child_writer(const std::string& directory, std::size_t generation_bytes);

// Starts the child, kills it after `acks` acknowledgements, and returns the acknowledged ends.
std::map<LogId, Offset> kill_child_writer_after(const std::string& directory,
                                                std::size_t generation_bytes, std::size_t acks);

}  // namespace andyx::storage::test
