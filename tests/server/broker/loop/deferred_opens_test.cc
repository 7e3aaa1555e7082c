// A loop that gets many new replicas in one image.
#include "server/broker/assembly/routing.h"
#include "tests/sim/cluster/scripted/cluster.h"

namespace andyx::server::testing {
namespace {

constexpr std::uint32_t kNewReplicas = 10 * DeferredOpens::kOpensPerTurn;

}  // namespace

TEST_CASE("a loop serves other requests while it opens many new replicas, and barriers wait") {
  ScriptedCluster cluster(1, Copies{{1}});
  REQUIRE(cluster.until_serving(1));
  cluster.add_partitions(std::vector(kNewReplicas, Copies{{1}}));

  const net::Promise<std::size_t> after_loops, after_image;
  cluster.run(1, [&](BrokerLoop& loop) {
    CHECK(loop.partitions().size() < kNewReplicas / 2);
    const auto last = find_main_here(loop, kPartition + kNewReplicas, loop.image().position);
    CHECK((!last && last.error().code == ErrorCode::kNotMain));
    after_all_loops(loop.node(), loop, [&] { after_loops.set(loop.partitions().size()); });
    loop.when_image(loop.image().position, 0, [&](bool is_reached) {
      after_image.set(is_reached ? loop.partitions().size() : 0);
    });
  });
  CHECK(after_loops.get() == kNewReplicas + 1);
  CHECK(after_image.get() == kNewReplicas + 1);
  CHECK(cluster.begin_produce(1, ScriptedCluster::batch(0), kNewReplicas).get());
}

TEST_CASE("a barrier does not wait for the replicas of a later image") {
  ScriptedCluster cluster(1, Copies{{1}});
  cluster.add_partitions(std::vector(kNewReplicas, Copies{{1}}));
  const net::Promise<bool> is_last_deferred;
  cluster.run(1, [&](BrokerLoop& loop) {
    loop.deferred_opens().when_opened([&] {
      is_last_deferred.set(loop.deferred_opens().contains(kPartition + (2 * kNewReplicas)));
    });
  });
  cluster.add_partitions(std::vector(kNewReplicas, Copies{{1}}));
  CHECK(is_last_deferred.get());
}

TEST_CASE("a replica that is moved away while it is deferred is never opened") {
  ScriptedCluster cluster(2, Copies{{1}});
  cluster.add_partitions(std::vector(kNewReplicas, Copies{{1}}));
  cluster.change(
      [](PartitionRecord& record) {
        record.main = 2;
        record.replicas = record.in_sync = {2};
      },
      kNewReplicas);

  const net::Promise<> opened;
  cluster.run(1, [&](BrokerLoop& loop) {
    CHECK(loop.deferred_opens().contains(kPartition + kNewReplicas));
    loop.deferred_opens().when_opened([&] { opened.set(); });
  });
  opened.get();
  cluster.run(1, [&](BrokerLoop& loop) {
    CHECK(loop.partitions().size() == kNewReplicas);
    CHECK(loop.find_copy(kPartition + kNewReplicas) == nullptr);
  });
}

}  // namespace andyx::server::testing
