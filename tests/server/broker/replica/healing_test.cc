// Copies with damage on their disks: each change of a byte costs a batch of that copy until another
// one has given it back.
#include "server/broker/replica/healing.h"

#include "server/broker/loop/log_ids.h"
#include "tests/sim/cluster/scripted/cluster.h"

namespace andyx::server::testing {
namespace {

const storage::LogId kHealedLog = data_log(kPartition);
constexpr std::uint64_t kMessages = 30;  // one in each batch

Copies three_copies() {
  return {.replicas = {1, 2, 3}, .in_sync = {1, 2, 3}, .observers = {}, .min_in_sync = 2};
}

std::vector<std::string> messages() {
  std::vector<std::string> all;
  all.reserve(kMessages);
  for (std::uint64_t sequence = 0; sequence < kMessages; ++sequence)
    all.push_back(ScriptedCluster::payload(sequence));
  return all;
}

struct Damaged {
  ScriptedCluster cluster{3, three_copies()};

  Damaged() {
    REQUIRE(cluster.until_serving(1));
    for (std::uint64_t sequence = 0; sequence < kMessages; ++sequence)
      REQUIRE(cluster.produce(1, sequence));
  }
  // While the node is down: what it has in memory would be damaged, too.
  void damage(NodeId node, std::initializer_list<Offset> offsets, storage::LogId log = kHealedLog) {
    cluster.kill(node);
    for (const Offset offset : offsets) cluster.disk(node).damage(log, offset);
    cluster.start(node);
  }
  // Has found all of it, and has it back.
  bool whole(NodeId node) {
    return wait_until([&] {
      storage::StorageShard& shard = cluster.disk(node).shard();
      for (Offset at = 0; at < kMessages;) {
        const auto read = shard.read(kHealedLog, at, 1 << 20);
        if (!read || read->empty()) return false;
        at = batch::read_header(read->back().span())->end_offset();
      }
      bool damaged = true;
      cluster.run(node, [&](BrokerLoop& loop) { damaged = loop.healing().damaged(kPartition); });
      return !damaged;
    });
  }
  LostMessages lost(NodeId node) {
    LostMessages found;
    cluster.run(node,
                [&](BrokerLoop& loop) { found = loop.find_copy(kPartition)->lost_messages(); });
    return found;
  }
};

}  // namespace

TEST_CASE("what is damaged on one disk comes back from another, on replicas and on the main") {
  Damaged damaged;
  damaged.damage(2, {12, 13, 20});
  CHECK(damaged.whole(2));
  damaged.damage(1, {0, 29});  // main again, or not
  CHECK(damaged.whole(1));
  for (const NodeId node : {1, 2, 3}) {
    CHECK(damaged.cluster.log(node, kHealedLog) == messages());
    CHECK(damaged.lost(node).count() == 0);
  }
}

TEST_CASE("copies that are damaged in different places make each other whole") {
  Damaged damaged;
  ScriptedCluster& cluster = damaged.cluster;
  for (const NodeId node : {1, 2, 3}) cluster.kill(node);
  for (const Offset offset : {3, 4, 5, 6}) cluster.disk(1).damage(kHealedLog, offset);
  for (const Offset offset : {5, 6, 7, 8}) cluster.disk(2).damage(kHealedLog, offset);
  for (const Offset offset : {4, 7, 20}) cluster.disk(3).damage(kHealedLog, offset);
  for (const NodeId node : {1, 2, 3}) cluster.start(node);
  for (const NodeId node : {1, 2, 3}) {
    CHECK(damaged.whole(node));
    CHECK(cluster.log(node, kHealedLog) == messages());
  }
}

TEST_CASE("messages count as lost only when every copy is there and none has them") {
  Damaged damaged;
  ScriptedCluster& cluster = damaged.cluster;
  cluster.subscribe(protocol::StartKind::earliest);
  for (const NodeId node : {1, 2, 3}) cluster.kill(node);
  for (const NodeId node : {1, 2, 3}) cluster.disk(node).damage(kHealedLog, 10);
  cluster.disk(1).damage(kHealedLog, 11);
  cluster.disk(2).damage(kHealedLog, 11);
  cluster.lose(3);
  cluster.start(1);
  cluster.start(2);
  const NodeId main = cluster.main();
  REQUIRE(cluster.until_serving(main));
  // Reading finds the damage; what is behind it is served.
  const auto read_at = [&](Offset offset) {
    (void)cluster.disk(3 - main).shard().read(kHealedLog, offset, 1);  // finds it there, too
    return cluster.disk(main).shard().read(kHealedLog, offset, 1);
  };
  REQUIRE(read_at(10).error().go_on_at >= 11);
  REQUIRE(read_at(11).error().go_on_at == 12);
  // The other copy was asked, and asks itself, again and again.
  for (int round = 0; round < 3; ++round) {
    REQUIRE(cluster.until(main, [&](Partition& p) {
      const auto damaged_copies = broker_of(p.loop()).healing().damaged_copies(kPartition);
      return damaged_copies == std::vector<NodeId>{1, 2};
    }));
  }
  CHECK(damaged.lost(main).count() == 0);
  CHECK(read_at(10).error().go_on_at == 12);

  cluster.start(3);
  for (const NodeId node : {1, 2, 3}) {
    CHECK(damaged.whole(node));
    auto expected = messages();
    expected.erase(expected.begin() + 10);
    CHECK(cluster.log(node, kHealedLog) == expected);
    CHECK(damaged.lost(node).ranges() == std::vector<OffsetRange>{{10, 10}});
  }
  // Its subscription has passed it, as if it were answered.
  CHECK(cluster.until(cluster.main(), [&](Partition& p) {
    auto* subscription = p.subscriptions().find(kSubscription);
    return subscription != nullptr && subscription->core().stats().lost == 1 &&
           subscription->core().stats().lag == kMessages - 1;
  }));
  // A copy that comes anew takes the log as it is, and knows what is missing.
  const NodeId other = cluster.main() == 3 ? 2 : 3;
  cluster.kill(other);
  cluster.lose(other);
  cluster.wipe(other);
  cluster.start(other);
  CHECK(damaged.whole(other));
  CHECK(wait_until([&] { return damaged.lost(other).count() == 1; }));
}

TEST_CASE("a replica that lacks what is damaged at its main gets it all the same") {
  Damaged damaged;
  ScriptedCluster& cluster = damaged.cluster;
  cluster.kill(3);
  cluster.lose(3);
  cluster.wipe(3);
  damaged.damage(1, {7});
  cluster.elect(1);
  REQUIRE(cluster.until_serving(1));
  cluster.start(3);
  CHECK(damaged.whole(3));
  CHECK(cluster.log(3, kHealedLog) == messages());
  CHECK(wait_until([&] { return cluster.record().in_sync.size() == 3; }));
}

TEST_CASE("a corrupt replica does not report a clean offset that would block its repair") {
  KeptDisk disk;
  storage::StorageShard& shard = disk.shard();
  const storage::LogId other_log = internal_log(kPartition);
  const auto batch_at = [](Offset offset) { return storage::test::make_batch(kHealedLog, offset); };
  CompactionMarks marks{.clean = 8, .reach = 8};
  storage::WriteGroup group{
      .appends = {{other_log, batch_at(0)}},
      .puts = {{storage::Table::kCursor, compaction_row_key(kPartition, CompactionRow::kMarksAlone),
                StoredMarks{1, marks}.encode()}}};
  for (Offset at = 0; at < 10; ++at) group.appends.push_back({kHealedLog, batch_at(at)});
  REQUIRE(storage::test::write(shard, std::move(group)) == ErrorCode::kOk);
  const auto corrupt = [&](storage::LogId log, Offset offset) {
    disk.damage(log, offset);
    REQUIRE(!shard.read(log, offset, 1));
  };
  const auto polled = [&] {
    return Healing::read_range(shard, kHealedLog, 0, 0).value().marks.clean;
  };

  corrupt(other_log, 0);
  corrupt(kHealedLog, 9);
  CHECK(polled() == 8);
  for (const Offset offset : {3, 5}) corrupt(kHealedLog, offset);
  CHECK(polled() == 3);

  // The first batch comes from a less compacted replica, the second after the horizon has risen.
  const CompactionMarks later{.clean = 8, .horizon = polled(), .reach = 8};
  marks.take(3, {.clean = 2, .reach = 2});
  CHECK(marks.may_restore(5, false, later));

  // The replica is still a clean source for the repair of others.
  CHECK(Healing::read_range(shard, kHealedLog, 0, 2).value().marks.clean == 8);

  for (const Offset offset : {3, 5}) REQUIRE(shard.restore(kHealedLog, {batch_at(offset)}));
  CHECK(polled() == 8);
}

}  // namespace andyx::server::testing
