// The part of the command line about the cluster: its nodes, and where copies and mains lie.
// Values.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "protocol/base/ids.h"

namespace andyx::cli {

// The options of a command that can wait for its goal.
struct Waiting {
  bool wait = false;
  std::optional<std::uint32_t> timeout_ms{};  // not specified: no limit
};

struct ClusterStatusCommand {
  bool check = false;
};
struct ClusterNodes {};
struct ClusterRemove {
  NodeId node = 0;
};
struct ClusterAdd {
  NodeId node = 0;
};
struct ClusterDrain {
  NodeId node = 0;
  bool off = false;
  Waiting waiting{};
};
struct ClusterDemote {
  NodeId node = 0;
  bool off = false;
  std::string automatic{};  // "on", "off", or empty if a node is named
};
struct ClusterReplace {
  NodeId node = 0;
  bool accept_data_loss = false;
};
// Neither: shows whether it is paused.
struct ClusterBalance {
  bool pause = false, resume = false;
  std::optional<std::uint64_t> rate{};
};
struct ClusterSafeToStop {
  NodeId node = 0;
  Waiting waiting{};
};
struct ClusterMove {
  std::string topic;
  std::uint32_t partition = 0;
  NodeId to = 0;
  NodeId from = 0;  // 0: the main's copy
};
struct ClusterElect {
  std::string topic;
  std::uint32_t partition = 0;
  NodeId to = 0;
  bool accept_data_loss = false;
};
struct ClusterErase {
  NodeId node = 0;  // 0: all nodes
  bool status = false, no_wait = false;
  std::optional<std::uint32_t> wait_timeout_ms{};
};

}  // namespace andyx::cli
