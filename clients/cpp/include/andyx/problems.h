// What needs attention in a cluster; see Admin::problems(). Values.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "andyx/types.h"

namespace andyx::client {

struct ProblemInfo {
  std::string id, code;  // docs/reference/problems.md lists the codes
  bool is_error = false;
  std::string summary, remedy;
  std::vector<std::string> effects;
  std::vector<NodeId> nodes;
  std::string topic, subscription;        // either can be empty
  std::vector<std::uint32_t> partitions;  // at most 100
  TimeUs since_us = 0;                    // 0: unknown
  TimeUs muted_until_us = 0;              // 0: not muted
};

struct ProblemListing {
  struct Mute {
    std::string problem;  // an id, or a code
    TimeUs until_us = 0;
  };

  std::vector<ProblemInfo> problems;  // at most 100; errors are first, and muted problems last
  std::uint64_t omitted = 0;
  std::uint64_t waiting_dead_letters = 0;
  std::vector<NodeId> silent_nodes;
  std::vector<Mute> mutes;
};

struct ProblemOptions {
  std::string topic{};  // if set, only the problems that can concern this topic are listed
  // Lists only what the nodes raise themselves. That is cheap, but leaves out the problems that
  // follow from the cluster status or from the state of subscriptions.
  bool brief = false;
};

}  // namespace andyx::client
