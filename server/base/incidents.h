// What this node has recently ignored, forgotten or dropped because of a mistake or a limit. Each
// kind of incident is a problem of its topic until it has not happened for a while, or until a
// change of the topic has removed its cause. It costs nothing until an incident is added.
//
// Thread: any. Owned by Node.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string_view>
#include <tuple>
#include <utility>

#include "server/core/cluster/problem.h"

namespace andyx::server {

struct Incident {
  static constexpr std::uint64_t kHourMs = 3'600'000, kDayMs = 24 * kHourMs;

  // Returns the problem, or nothing if it does not apply to the topic as it is now. `count` is the
  // sum of this kind's incidents. It runs under a lock, and on any thread.
  using Describe = std::function<std::optional<Problem>(const Topic& topic, std::uint64_t count)>;

  std::string_view code;  // of a ProblemKind, which outlives this
  TopicId topic = 0;      // 0: it concerns the node, and `describe` gets an empty topic
  NodeId cause = 0;       // keeps the incidents that different nodes have caused apart
  std::uint64_t count = 1;
  std::uint64_t shown_for_ms = kHourMs;
  Describe describe;
};

class Incidents {
 public:
  // Replaces the topic's earlier incident with this code, and adds its count. Returns false if
  // there was one.
  bool add(Incident incident);
  // Also removes the incidents that have ended, and those of deleted topics, which bounds the size.
  Problems list(const Image& image);

 private:
  struct Entry {
    Incident incident;
    TimeUs added_us = 0;  // on the wall clock

    bool has_ended(TimeUs now_us) const;
  };

  std::mutex mutex_;
  std::map<std::tuple<TopicId, std::string_view, NodeId>, Entry> entries_;
};

}  // namespace andyx::server
