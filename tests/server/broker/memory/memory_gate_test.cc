#include "server/broker/memory/memory_gate.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <deque>
#include <map>
#include <utility>

namespace andyx::server::memory_gate_test {
namespace {

constexpr std::size_t kLimit = 8'000;

struct Gate {
  MemoryBudget budget;
  MemoryGate gate{budget, MemoryKind::kRequests, kLimit};
  std::deque<std::pair<int, MemoryCharge>> running;  // by the order of their grants

  void wait(int client, std::size_t bytes) {
    gate.wait(bytes, 0,
              [this, client](MemoryCharge room) { running.emplace_back(client, std::move(room)); });
  }
  bool runs(int client) const {
    return std::ranges::any_of(running, [&](const auto& one) { return one.first == client; });
  }
  // Completes the oldest request, and returns its client and size.
  std::pair<int, std::size_t> complete() {
    REQUIRE(!running.empty());
    const std::pair done{running.front().first, running.front().second.bytes()};
    running.pop_front();
    gate.grant(0);
    return done;
  }
};

TEST_CASE("memory budget: a charge counts once, wherever it moves, until it is destroyed") {
  MemoryBudget budget;
  budget.set_capacity(100);
  MemoryCharge first = budget.charge(MemoryKind::kReads, 70);
  {
    MemoryCharge second = budget.charge(MemoryKind::kHttp, 30);
    CHECK(budget.under_pressure());
    second = std::move(first);
    CHECK(budget.used_bytes(MemoryKind::kHttp) == 0);
    second.resize(20);
    CHECK(budget.used_bytes(MemoryKind::kReads) == 20);
    CHECK(!budget.under_pressure());
  }
  CHECK(budget.used_bytes() == 0);
}

TEST_CASE_FIXTURE(Gate, "memory gate: a small request does not wait behind 200 large ones") {
  for (int client = 0; client < 200; ++client) wait(client, 1'000);
  for (int i = 0; i < 20; ++i) complete();
  CHECK(gate.used_bytes() <= kLimit);
  wait(200, 10);
  CHECK(runs(200));
}

TEST_CASE_FIXTURE(Gate, "memory gate: small requests do not starve a large one") {
  constexpr int kClients = 200;
  for (int client = 1; client < kClients; ++client) wait(client, 100);
  wait(0, 3'000);
  std::map<int, std::size_t> served;
  std::size_t total = 0;
  while (total < 10'000'000) {
    const auto [client, bytes] = complete();
    served[client] += bytes;
    total += bytes;
    wait(client, bytes);
  }
  for (int client = 0; client < kClients; ++client) CHECK(served[client] >= total / kClients / 2);
}

TEST_CASE_FIXTURE(Gate, "memory gate: a request larger than the share passes alone") {
  wait(0, 2 * kLimit);
  wait(1, 2 * kLimit);
  CHECK(running.size() == 1);
  complete();
  CHECK(runs(1));
}

TEST_CASE_FIXTURE(Gate, "memory gate: memory held by others delays waiters, within a bound") {
  const MemoryCharge others = budget.charge(MemoryKind::kRequests, kLimit);
  for (int client = 0; client < 100; ++client) wait(client, 1'000);
  gate.grant(MemoryGate::kStarvedMs - 1);
  CHECK(running.empty());
  gate.grant(MemoryGate::kStarvedMs);
  CHECK(running.size() == 1);
  for (std::uint64_t i = 2; i < 100; ++i) gate.grant(i * MemoryGate::kStarvedMs);
  CHECK(gate.used_bytes() == 2 * kLimit);
}

}  // namespace
}  // namespace andyx::server::memory_gate_test
