// The rule about the committed offsets of Kafka groups. It is fed with every event in order. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <utility>

#include "tests/fault/history/checker.h"
#include "tests/fault/history/history.h"

namespace andyx::test::fault {

class GroupRules {
 public:
  GroupRules(const Cast& cast, Findings& findings) : cast_(cast), findings_(findings) {}

  void observe(std::uint64_t at, const Event& event);  // `at` is its index in the history

 private:
  // The highest offset that was confirmed up to an index of the history.
  using Commits = std::map<std::uint64_t, Offset>;

  const Cast& cast_;
  Findings& findings_;
  std::map<std::pair<SubscriptionIndex, std::uint32_t>, Commits>
      commits_;  // by group and partition
};

}  // namespace andyx::test::fault
