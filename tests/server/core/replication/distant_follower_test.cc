// Replication at long round trips, in simulated time.
#include <functional>
#include <map>

#include "server/core/replication/fetch_sizes.h"
#include "tests/server/core/replication/main_core_fixture.h"

namespace andyx::server::main_core_test {
namespace {

// Returns whether node 3 is proposed for the in-sync set within 10 s of steady writes. It stays
// `behind_ms` behind what the main offers it.
bool joins_under_writes(std::uint64_t round_trip_ms, std::uint64_t behind_ms) {
  constexpr std::uint64_t kSyncMs = 5;
  Fixture f(3, {1, 2});
  std::multimap<std::uint64_t, std::function<void()>> arrivals;
  Offset durable = 10;
  arrivals.emplace(f.now + 3'000, [&] { f.fetch(3, 10, 4, 10); });
  for (Offset end = 11; end < 10'000; ++end, ++f.now) {
    f.append(end, Acks::quorum, end);
    f.core().durable(end, f.now);
    f.fetch(2, end, 5, end);
    while (arrivals.contains(f.now)) arrivals.extract(arrivals.begin()).mapped()();
    if (f.now % 100 == 0) f.core().tick(f.now);
    if (f.proposed() == Nodes{1, 2, 3}) return true;
    for (const AnswerFetch& sent : f.answers) {
      if (sent.replica != 3) continue;
      const Offset to = sent.answer.to - behind_ms;
      arrivals.emplace(f.now + round_trip_ms, [&, to] { f.fetch(3, to, 5, durable); });
      arrivals.emplace(f.now + round_trip_ms + kSyncMs, [&, to] {
        durable = to;
        f.progress(3, to);
      });
    }
  }
  return false;
}

TEST_CASE("a follower that keeps up joins under steady writes at every round trip") {
  for (const std::uint64_t round_trip_ms : {1U, 60U, 140U, 200U}) {
    CAPTURE(round_trip_ms);
    CHECK(joins_under_writes(round_trip_ms, 0));
    CHECK_FALSE(joins_under_writes(round_trip_ms, 2'000));
  }
}

TEST_CASE("a log can catch up at the guaranteed rate at every round trip") {
  for (const std::uint64_t round_trip_ms : {1U, 60U, 200U}) {
    FetchSizes sizes;
    sizes.set_round_trip(1, round_trip_ms);
    sizes.received(1, 7, sizes.bytes(7));
    CHECK(sizes.bytes(7) * 1'000 / round_trip_ms > limits::kMinCatchUpBytesPerSecond);
  }
}

TEST_CASE("only a few busy partitions of distant mains get large fetches") {
  FetchSizes sizes;
  sizes.set_round_trip(1, 1);
  sizes.set_round_trip(2, 60);
  const auto grows = [&](NodeId main, PartitionId partition, std::size_t received = limits::kMiB) {
    sizes.received(main, partition, received);
    return sizes.bytes(partition) == FetchSizes::kLargeBytes;
  };
  CHECK_FALSE(grows(1, 100));
  for (PartitionId partition = 0; partition < 10; ++partition)
    CHECK(grows(2, partition) == (partition < FetchSizes::kMaxLargePartitions));
  CHECK_FALSE(grows(2, 0, 100));
  CHECK(grows(2, 8));
  sizes.expire();
  CHECK(grows(2, 9));
}

}  // namespace
}  // namespace andyx::server::main_core_test
