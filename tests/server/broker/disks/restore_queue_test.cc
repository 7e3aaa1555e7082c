#include "server/broker/disks/restore_queue.h"

#include <doctest/doctest.h>

#include <set>

namespace andyx::server {
namespace {

using PartitionIds = std::vector<PartitionId>;

TEST_CASE("the most endangered replicas are restored first, a few at a time") {
  RestoreQueue queue;
  CHECK(queue.admit({{1, 2, 2}, {2, 2, 2}, {3, 1, 1}, {4, 2, 3}, {5, 1, 2}}, 0) ==
        PartitionIds{5, 4, 3, 1});
  for (std::uint64_t now_ms = 1'000; now_ms < 60'000; now_ms += 1'000) {
    queue.update(now_ms, [now_ms](PartitionId) { return now_ms; });
    CHECK(queue.admit({{2, 2, 2}}, now_ms).empty());
  }
  queue.update(60'000,
               [](PartitionId id) { return id == 5 ? std::nullopt : std::optional<Offset>(1); });
  CHECK(queue.admit({{2, 2, 2}, {6, 2, 2}}, 60'000) == PartitionIds{2});
}

TEST_CASE("replicas that receive nothing do not hold up the one behind them") {
  RestoreQueue queue;
  std::set<PartitionId> waiting;
  for (PartitionId id = 1; id <= 200; ++id) waiting.insert(id);
  std::uint64_t now_ms = 0;
  for (; waiting.contains(200) && now_ms < 60'000; now_ms += 200) {
    queue.update(now_ms, [](PartitionId) { return Offset{0}; });
    std::vector<RestoreQueue::Candidate> candidates;
    candidates.reserve(waiting.size());
    for (const PartitionId id : waiting) candidates.push_back({id, 1, 1});
    for (const PartitionId id : queue.admit(candidates, now_ms)) waiting.erase(id);
  }
  CHECK(now_ms <= 7 * RestoreQueue::kPatienceMs);
}

TEST_CASE("a replica whose restore fails waits longer each time") {
  RestoreQueue queue;
  for (const std::uint64_t pause_ms : {200U, 400U, 800U}) {
    queue.failed(1, 0);
    CHECK_FALSE(queue.is_due(1, pause_ms - 1));
    CHECK(queue.is_due(1, pause_ms));
  }
  CHECK(queue.is_due(2, 0));
  queue.retry_now();
  CHECK(queue.is_due(1, 0));
}

}  // namespace
}  // namespace andyx::server
