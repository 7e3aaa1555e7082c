// Partitions with copies on several nodes: the shell around the cores of replication, over real
// loops, frames and disks: simulated ones, and RocksDB.
#include <algorithm>
#include <chrono>
#include <optional>

#include "server/broker/loop/log_ids.h"
#include "server/core/batch/gaps_and_markers.h"
#include "server/core/partition/due_row.h"
#include "server/core/partition/state_keys.h"
#include "subscription_generated.h"
#include "tests/server/broker/nobody_listens.h"
#include "tests/sim/cluster/scripted/cluster.h"

namespace andyx::server::testing {
namespace {

struct OnSimulatedDisk {
  static constexpr DiskKind kKind = DiskKind::kSimulated;
};
struct OnRocksDb {
  static constexpr DiskKind kKind = DiskKind::kRocksDb;
};
#define ANDYX_DISKS OnSimulatedDisk, OnRocksDb

const storage::LogId kLog = data_log(kPartition);

std::vector<std::string> messages(std::uint64_t from, std::uint64_t to) {
  std::vector<std::string> all;
  for (std::uint64_t sequence = from; sequence < to; ++sequence)
    all.push_back(ScriptedCluster::payload(sequence));
  return all;
}

Copies three(std::uint32_t min_in_sync = 2) {
  return {.replicas = {1, 2, 3}, .in_sync = {1, 2, 3}, .observers = {}, .min_in_sync = min_in_sync};
}

void produce_all(ScriptedCluster& cluster, NodeId main, std::uint64_t from, std::uint64_t to) {
  for (std::uint64_t sequence = from; sequence < to; ++sequence) {
    const Status stored = cluster.produce(main, sequence);
    if (!stored) FAIL("sequence ", sequence, ": ", stored.error().message);
  }
}

bool same_log(ScriptedCluster& cluster, NodeId a, NodeId b, storage::LogId log = kLog) {
  return wait_until([&] { return cluster.log(a, log) == cluster.log(b, log); });
}

// Attaches, is given all there is, and acknowledges offsets [first, last]. True when that is
// durable on the whole in-sync set.
bool acknowledge(ScriptedCluster& cluster, NodeId main, Offset first, Offset last) {
  static std::uint32_t stream = 0;
  ++stream;
  if (!cluster.until(main, [](Partition& p) {
        auto* s = p.subscriptions().find(kSubscription);
        return s != nullptr && s->ready();
      }))
    return false;
  cluster.run(main, [&](BrokerLoop& loop) {
    auto* s = loop.find_partition(kPartition)->subscriptions().find(kSubscription);
    s->open_stream({0, stream}, std::make_shared<test::NobodyListens>(),
                   {.attach_epoch = stream, .credit_bytes = 1 << 20, .credit_messages = 1'000}, {},
                   [](const Result<StreamOpened>&) {});
  });
  const bool held = cluster.until(main, [&](Partition& p) {
    return p.subscriptions().find(kSubscription)->core().stats().in_flight > last - first;
  });
  cluster.run(main, [&](BrokerLoop& loop) {
    const OffsetRange range{first, last};
    loop.find_partition(kPartition)
        ->subscriptions()
        .find(kSubscription)
        ->answer({0, stream}, protocol::AnswerKind::acknowledge, std::span(&range, 1), 0,
                 [](const Status&) {});
  });
  CHECK(held);
  return held && cluster.until(main, [](Partition& p) {
    const LocalCopy& copy = p.cursor_log().log().copy();
    return p.cursor_log().idle() && copy.committed == copy.end;
  });
}

Offset floor_at(ScriptedCluster& cluster, NodeId main) {
  Offset floor = 0;
  cluster.run(main, [&](BrokerLoop& loop) {
    floor = loop.find_partition(kPartition)->subscriptions().find(kSubscription)->core().floor();
  });
  return floor;
}

// As if others wrote on a node all the time, and more than it can pay for in a year had been read
// for replicas in advance.
class InDebt {
 public:
  InDebt(ScriptedCluster& cluster, NodeId node) {
    cluster.run(node, [this](BrokerLoop& loop) {
      writers_ = net::Thread([this, &pace = loop.node().pace] {
        for (; !is_ending_; net::sleep_for(std::chrono::milliseconds(5))) {
          pace.wrote(1'000);
          owes_ = owes_ || pace.take(std::uint64_t{1} << 60);
        }
      });
    });
    CHECK(wait_until([this] { return owes_; }));
  }
  ~InDebt() { is_ending_ = true; }

 private:
  bool owes_ = false, is_ending_ = false;
  net::Thread writers_;  // in the node's process, which must not be killed first
};

// While `away` is, node 2 becomes main, with 20 batches of 300 KB, none of them in memory.
void leave_behind(ScriptedCluster& cluster, NodeId away) {
  REQUIRE(cluster.until_serving(1));
  cluster.kill(away);
  cluster.lose(away);
  for (std::uint64_t sequence = 0; sequence < 20; ++sequence)
    REQUIRE(cluster.produce(1, sequence, 300'000));
  cluster.elect(2);
  REQUIRE(cluster.until_serving(2));
}

// Node 1 alone stores offsets 3 to 7. Node 2 alone then stores 3 and 4 in the epoch that this
// returns, and node 1 is elected again.
MainEpoch supersede_second_epoch(ScriptedCluster& cluster) {
  REQUIRE(cluster.until_serving(1));
  produce_all(cluster, 1, 0, 3);
  cluster.cut(1, 2);
  for (std::uint64_t sequence = 3; sequence < 8; ++sequence)
    REQUIRE(cluster.produce_lightly(1, sequence).get() == ErrorCode::kOk);
  cluster.lose(1);
  REQUIRE(cluster.until(2, [](Partition& p) { return p.is_main(); }));
  for (const std::uint64_t sequence : {20, 21})
    REQUIRE(cluster.produce_lightly(2, sequence).get() == ErrorCode::kOk);
  const MainEpoch epoch = cluster.record().main_epoch;
  cluster.lose(2);
  cluster.find(1);
  REQUIRE(cluster.until(1, [&](Partition& p) { return p.is_main() && p.core().epoch() > epoch; }));
  return epoch;
}

std::size_t due_rows_on(ScriptedCluster& cluster, NodeId node) {
  std::size_t rows = 0;
  const auto count = [&](std::string_view, std::string_view) { return ++rows > 0; };
  CHECK(cluster.disk(node).shard().scan(storage::Table::kCursor, due_prefix(kPartition), count));
  return rows;
}

bool whole(ScriptedCluster& cluster) {
  return wait_until([&] { return cluster.record().in_sync.size() == 3; });
}

}  // namespace

TEST_CASE_TEMPLATE("what is answered at quorum is on every in-sync copy, and outlives the main",
                   Disk, ANDYX_DISKS) {
  ScriptedCluster cluster(3, three(), Disk::kKind);
  REQUIRE(cluster.until_serving(1));
  produce_all(cluster, 1, 0, 50);
  for (const NodeId node : {1, 2, 3}) CHECK(cluster.log(node, kLog) == messages(0, 50));
  CHECK(cluster.copy(1).committed == 50);

  cluster.run(2, [](BrokerLoop& loop) {
    CHECK(loop.find_partition(kPartition) == nullptr);
    CHECK(loop.find_copy(kPartition)->not_main().code == ErrorCode::kNotMain);
    CHECK(loop.find_copy(kPartition)->not_main().node == 1);
  });

  cluster.kill(1);
  cluster.lose(1);
  const NodeId main = cluster.main();
  REQUIRE(main == 2);
  REQUIRE(cluster.until_serving(main));
  CHECK(cluster.copy(main).committed == 50);
  CHECK(cluster.produce(main, 49));  // again: stored once
  CHECK(cluster.copy(main).end == 50);
  produce_all(cluster, main, 50, 60);
  CHECK(cluster.log(3, kLog) == messages(0, 60));

  // The old one comes back, and is taken into the set when it has caught up.
  cluster.start(1);
  CHECK(same_log(cluster, 1, main));
  CHECK(wait_until([&] { return cluster.record().in_sync.size() == 3; }));
  produce_all(cluster, main, 60, 62);
  CHECK(cluster.log(1, kLog) == messages(0, 62));
}

TEST_CASE_TEMPLATE("below min-in-sync a quorum write is refused before anything is stored", Disk,
                   ANDYX_DISKS) {
  ScriptedCluster cluster(3, three(), Disk::kKind);
  REQUIRE(cluster.until_serving(1));
  produce_all(cluster, 1, 0, 3);
  for (const NodeId node : {2, 3}) {
    cluster.kill(node);
    cluster.lose(node);
  }
  REQUIRE(cluster.until(1, [](Partition& p) { return p.replication().in_sync.size() == 1; }));
  CHECK(cluster.produce(1, 3).error().code == ErrorCode::kNotInSync);
  CHECK(cluster.copy(1).end == 3);
  cluster.produce_lightly(1, 3);  // acks main is taken, and is not committed
  REQUIRE(cluster.until(1, [](Partition& p) { return p.core().durable_offset() == 4; }));
  CHECK(cluster.copy(1).committed == 3);
  // A duplicate of it may be stored: never "not stored".
  CHECK(cluster.produce(1, 3).error().code == ErrorCode::kTimedOut);
  cluster.start(2);
  REQUIRE(cluster.until(1, [](Partition& p) { return p.core().committed_offset() == 4; }));
  CHECK(cluster.produce(1, 4));
}

TEST_CASE("a truncation and a follower's start replay little, and keep the sequences exact") {
  constexpr std::size_t kGeneration = 16 * limits::kKiB;
  ScriptedCluster cluster(3, three());
  REQUIRE(cluster.until_serving(1));
  for (const NodeId id : {1, 3})
    cluster.run(id, [](BrokerLoop& loop) { loop.node().config.generation_bytes = kGeneration; });
  for (std::uint64_t sequence = 0; sequence < 100; ++sequence)
    REQUIRE(cluster.produce(1, sequence, 1'000));
  cluster.cut(1, 2);
  cluster.cut(1, 3);
  // More batches than a producer remembers are uncommitted when a snapshot becomes due.
  for (std::uint64_t sequence = 100; sequence < 200; ++sequence)
    cluster.produce_lightly(1, sequence);
  REQUIRE(cluster.until(1, [](Partition& p) { return p.core().durable_offset() == 200; }));
  cluster.lose(1);
  REQUIRE(cluster.until_serving(2));
  const std::size_t before = cluster.disk(1).counts().read_bytes;
  cluster.heal();
  REQUIRE(cluster.until(1, [](Partition& p) { return p.core().end_offset() == 100; }));
  CHECK(cluster.disk(1).counts().read_bytes - before < kGeneration);
  cluster.kill(3);
  cluster.start(3);
  for (const NodeId id : {1, 3}) {
    cluster.run(id, [](BrokerLoop& loop) {
      const ProducerTable& table = loop.find_copy(kPartition)->core().producers();
      for (const std::uint64_t sequence : {99, 100}) {
        const auto verdict =
            table.check(*batch::read_header(ScriptedCluster::batch(sequence, 1'000).span()));
        CHECK((verdict && verdict->duplicate == (sequence == 99)));
      }
    });
  }
  CHECK(cluster.disk(3).counts().read_bytes < kGeneration);
}

TEST_CASE_TEMPLATE("a tail that only a deposed main has is cut when it comes back", Disk,
                   ANDYX_DISKS) {
  ScriptedCluster cluster(3, three(), Disk::kKind);
  REQUIRE(cluster.until_serving(1));
  cluster.subscribe(protocol::StartKind::earliest);
  produce_all(cluster, 1, 0, 10);
  cluster.cut(1, 2);
  cluster.cut(1, 3);
  for (std::uint64_t sequence = 10; sequence < 14; ++sequence) cluster.produce_lightly(1, sequence);
  REQUIRE(cluster.until(1, [](Partition& p) { return p.core().durable_offset() == 14; }));
  const auto waiting = cluster.begin_produce(1, ScriptedCluster::batch(14));

  cluster.lose(1);  // it hears of that, too
  REQUIRE(cluster.until_serving(2));
  REQUIRE(waiting.wait_for(std::chrono::seconds(30)));
  CHECK(waiting.get().error().code == ErrorCode::kTimedOut);
  // Others under the same sequences as those that go.
  for (std::uint64_t sequence = 10; sequence < 13; ++sequence)
    CHECK(cluster.produce(2, sequence, 150));
  CHECK(cluster.copy(1).end == 15);
  cluster.heal();
  CHECK(same_log(cluster, 1, 2));
  CHECK(cluster.log(1, kLog).size() == 13);
  // Its producers were rolled back: it takes over from there.
  cluster.find(1);
  REQUIRE(wait_until([&] { return cluster.record().in_sync.size() == 3; }));
  cluster.elect(1);
  REQUIRE(cluster.until_serving(1));
  CHECK(cluster.produce(1, 12, 150));
  CHECK(cluster.copy(1).end == 13);
  CHECK(cluster.produce(1, 13));
  CHECK(cluster.copy(1).end == 14);
}

TEST_CASE_TEMPLATE("a deposed main reports only the discarded messages that it acknowledged", Disk,
                   ANDYX_DISKS) {
  ScriptedCluster cluster(3, three(), Disk::kKind);
  REQUIRE(cluster.until_serving(1));
  produce_all(cluster, 1, 0, 10);
  cluster.cut(1, 2);
  cluster.cut(1, 3);
  std::uint64_t acknowledged = 0;
  bool restarts = false;
  SUBCASE("none") {}
  SUBCASE("none, and it restarts") { restarts = true; }
  SUBCASE("two") { acknowledged = 2; }
  for (std::uint64_t i = 0; i < acknowledged; ++i)
    REQUIRE(cluster.produce_lightly(1, 10 + i).get() == ErrorCode::kOk);
  cluster.disk(1).hold();
  auto in_flight = cluster.produce_lightly(1, 10 + acknowledged);
  REQUIRE(wait_until([&] { return cluster.disk(1).held() > 0; }));
  cluster.lose(1);
  REQUIRE(in_flight.get() == ErrorCode::kTimedOut);
  cluster.disk(1).release();
  REQUIRE(cluster.until(
      1, [&](Partition& p) { return p.core().durable_offset() == 11 + acknowledged; }));
  if (restarts) {
    REQUIRE(wait_until([&] {
      const auto row =
          cluster.disk(1).shard().get(storage::Table::kCursor, DiscardWatch::row_key(kPartition));
      return row && *row == std::string(16, '\0');
    }));
    cluster.kill(1);
    cluster.start(1);
  }
  REQUIRE(cluster.until_serving(2));
  cluster.heal();
  CHECK(same_log(cluster, 1, 2));
  CHECK(cluster.discarded().count() == acknowledged);
}

TEST_CASE_TEMPLATE("what a main acknowledged before it heard of its end outlives two changes of it",
                   Disk, ANDYX_DISKS) {
  ScriptedCluster cluster(3, three(), Disk::kKind);
  REQUIRE(cluster.until_serving(1));
  produce_all(cluster, 1, 0, 3);
  cluster.deafen(1);
  cluster.deafen(2);
  cluster.elect(2);
  cluster.elect(3);  // node 3 follows node 1 no more, which knows nothing of all this
  REQUIRE(cluster.until(3, [](Partition& p) { return p.replication().main == 3; }));
  for (std::uint64_t sequence = 3; sequence < 6; ++sequence)
    REQUIRE(cluster.produce_lightly(1, sequence).get() == ErrorCode::kOk);
  cluster.hear();
  REQUIRE(cluster.until_serving(3));
  CHECK(cluster.log(3, kLog) == messages(0, 6));
  produce_all(cluster, 3, 6, 8);
  for (const NodeId other : {1, 2}) CHECK(same_log(cluster, 3, other));
}

TEST_CASE_TEMPLATE("a main reports no more what it could not pull when it followed", Disk,
                   ANDYX_DISKS) {
  ScriptedCluster cluster(3, three(), Disk::kKind);
  REQUIRE(cluster.until_serving(1));
  cluster.cut(1, 2);
  REQUIRE(wait_until([&] { return cluster.says_failing(); }));
  cluster.kill(1);  // nobody else can say that he pulls well again
  cluster.elect(2);
  CHECK(wait_until([&] { return !cluster.says_failing(); }));
}

TEST_CASE_TEMPLATE("a replica with nothing takes the log from where it begins, and its producers",
                   Disk, ANDYX_DISKS) {
  ScriptedCluster cluster(3, three(), Disk::kKind);
  REQUIRE(cluster.until_serving(1));
  produce_all(cluster, 1, 0, 20);
  cluster.run(1, [](BrokerLoop& loop) { loop.find_partition(kPartition)->advance_start(20); });
  cluster.kill(3);
  cluster.lose(3);
  cluster.wipe(3);
  cluster.start(3);
  REQUIRE(cluster.until(3, [](Partition& p) { return p.core().start_offset() == 20; }));
  REQUIRE(wait_until([&] { return cluster.record().in_sync.size() == 3; }));
  cluster.elect(3);
  REQUIRE(cluster.until_serving(3));
  CHECK(cluster.produce(3, 19));  // retention has removed it: known all the same
  CHECK(cluster.copy(3).end == 20);
  CHECK(cluster.produce(3, 20));
  CHECK(cluster.copy(3).end == 21);
}

TEST_CASE_TEMPLATE("a confirmed answer, and the start of a subscription, outlive the main", Disk,
                   ANDYX_DISKS) {
  ScriptedCluster cluster(3, three(), Disk::kKind);
  REQUIRE(cluster.until_serving(1));
  produce_all(cluster, 1, 0, 5);
  cluster.subscribe(protocol::StartKind::latest);
  REQUIRE(cluster.until(1, [](Partition& p) {
    auto* s = p.subscriptions().find(kSubscription);
    return s != nullptr && s->ready();
  }));
  produce_all(cluster, 1, 5, 15);
  REQUIRE(acknowledge(cluster, 1, 5, 8));
  cluster.kill(1);
  cluster.lose(1);
  REQUIRE(cluster.until_serving(2));
  CHECK(floor_at(cluster, 2) == 9);
  REQUIRE(acknowledge(cluster, 2, 9, 14));
  cluster.elect(3);  // an orderly one
  REQUIRE(cluster.until_serving(3));
  CHECK(floor_at(cluster, 3) == 15);
  CHECK(cluster.until(2, [](Partition& p) { return !p.is_main() && p.subscriptions().empty(); }));
}

TEST_CASE_TEMPLATE("a new main serves only what is committed by the copies of its epoch", Disk,
                   ANDYX_DISKS) {
  ScriptedCluster cluster(3, three(), Disk::kKind);
  REQUIRE(cluster.until_serving(1));
  produce_all(cluster, 1, 0, 3);
  cluster.disk(3).hold();  // it holds records, and they are not durable
  cluster.begin_produce(1, ScriptedCluster::batch(3));
  REQUIRE(cluster.until(2, [](Partition& p) { return p.core().durable_offset() == 4; }));
  cluster.kill(1);
  cluster.lose(1);
  REQUIRE(cluster.until(2, [](Partition& p) { return p.is_main(); }));
  cluster.run(2, [](BrokerLoop& loop) {
    auto* p = loop.find_partition(kPartition);
    CHECK_FALSE(p->serving());
    CHECK(p->not_main().node == 2);
    p->reader().resolve(protocol::StartKind::latest, 0, [](Result<Offset> found) {
      CHECK(found.error().code == ErrorCode::kNotMain);
    });
  });
  cluster.disk(3).release();
  REQUIRE(cluster.until_serving(2));
  CHECK(cluster.copy(2).committed == 4);
}

TEST_CASE_TEMPLATE("an observer pulls, and nobody waits for it", Disk, ANDYX_DISKS) {
  ScriptedCluster cluster(2, {.replicas = {1, 2}, .in_sync = {1}, .observers = {2}}, Disk::kKind);
  REQUIRE(cluster.until_serving(1));
  produce_all(cluster, 1, 0, 5);
  CHECK(same_log(cluster, 1, 2));
  cluster.disk(2).hold();
  produce_all(cluster, 1, 5, 10);
  CHECK(cluster.copy(1).committed == 10);
  cluster.disk(2).release();
  CHECK(same_log(cluster, 1, 2));
  CHECK(cluster.proposals() == 0);
}

TEST_CASE_TEMPLATE("what storage refuses while earlier writes are under way is fetched again", Disk,
                   ANDYX_DISKS) {
  ScriptedCluster cluster(2, {.replicas = {1, 2}, .in_sync = {1}, .observers = {2}}, Disk::kKind);
  REQUIRE(cluster.until_serving(1));
  produce_all(cluster, 1, 0, 5);
  REQUIRE(same_log(cluster, 1, 2));
  cluster.disk(2).hold();
  produce_all(cluster, 1, 5, 6);
  REQUIRE(wait_until([&] { return cluster.copy(2).end == 6; }));
  cluster.disk(2).fill(true);
  produce_all(cluster, 1, 6, 7);
  REQUIRE(wait_until([&] { return cluster.disk(2).refused() > 0; }));
  cluster.disk(2).fill(false);
  cluster.disk(2).release();  // the write before the refused one succeeds after it
  CHECK(same_log(cluster, 1, 2));
}

// A full disk rejects a marker while the replica is still storing the rest of the same response.
TEST_CASE("a main rolls back every rejected append while an older write is in progress") {
  ScriptedCluster cluster(2, {.replicas = {1, 2}, .in_sync = {1}, .observers = {2}});
  REQUIRE(cluster.until_serving(1));
  cluster.kill(2);
  produce_all(cluster, 1, 0, 1);
  cluster.disk(1).hold();
  auto older = cluster.produce_lightly(1, 1);
  REQUIRE(wait_until([&] {
    bool is_submitted = false;
    cluster.run(1, [&](BrokerLoop& loop) {
      is_submitted = loop.disks().writes(1).oldest_awaited_us() > 0;
    });
    return is_submitted;
  }));
  cluster.disk(1).fill(true);
  for (int attempt = 0; attempt < 3; ++attempt) {
    auto rejected = cluster.produce_lightly(1, 2);
    REQUIRE(wait_until([&] { return cluster.copy(1).end == 2; }));
    CHECK(rejected.get() == ErrorCode::kDiskFull);
  }
  cluster.disk(1).fill(false);
  cluster.disk(1).release();
  CHECK(older.get() == ErrorCode::kOk);
  CHECK(cluster.produce(1, 2));
}

TEST_CASE("a replica with a full disk stores nothing that follows a rejected marker") {
  ScriptedCluster cluster(2, {.replicas = {1, 2}, .in_sync = {1}, .observers = {2}});
  REQUIRE(cluster.until_serving(1));
  cluster.disk(2).fill(true);
  cluster.run(1, [](BrokerLoop& loop) {
    loop.find_partition(kPartition)
        ->produce_queue()
        .append_internal(batch::make_marker({.producer_id = kProducer + 1}), [](const Status&) {});
  });
  produce_all(cluster, 1, 0, 1);
  const std::size_t before = cluster.disk(2).refused();
  REQUIRE(wait_until([&] { return cluster.disk(2).refused() >= before + 4; }));
  cluster.disk(2).fill(false);
  CHECK(wait_until([&] { return cluster.copy(2).durable == 2; }));
}

TEST_CASE_TEMPLATE("copies come to a partition that had one, go, and come again", Disk,
                   ANDYX_DISKS) {
  ScriptedCluster cluster(2, {.replicas = {1}, .in_sync = {1}, .observers = {}}, Disk::kKind);
  REQUIRE(cluster.until_serving(1));
  cluster.subscribe(protocol::StartKind::earliest);
  produce_all(cluster, 1, 0, 10);
  REQUIRE(acknowledge(cluster, 1, 0, 3));
  for (int round = 0; round < 2; ++round) {
    cluster.change([](PartitionRecord& record) { record.replicas = {1, 2}; });
    REQUIRE(wait_until([&] { return cluster.record().in_sync.size() == 2; }));
    produce_all(cluster, 1, 10 + round, 11 + round);
    CHECK(cluster.log(2, kLog) == cluster.log(1, kLog));
    CHECK(same_log(cluster, 1, 2, internal_log(kPartition)));
    cluster.change([](PartitionRecord& record) {
      record.replicas = {1};
      record.in_sync = {1};
    });
    REQUIRE(wait_until([&] {
      bool gone = false;
      cluster.run(2, [&](BrokerLoop& loop) { gone = loop.find_copy(kPartition) == nullptr; });
      return gone;
    }));
    CHECK(cluster.log(2, kLog).empty());
    CHECK(cluster.produce(1, 11 + round));
  }
  CHECK(floor_at(cluster, 1) == 4);
}

TEST_CASE_TEMPLATE("a main reads for a replica that nobody waits for only at the node's pace", Disk,
                   ANDYX_DISKS) {
  ScriptedCluster cluster(3, three(), Disk::kKind);
  leave_behind(cluster, 3);
  std::optional<InDebt> debt(std::in_place, cluster, 2);
  cluster.start(3);
  // What cannot be read yet is no reason to doubt that the main hears.
  CHECK(cluster.until(3, [](Partition& p) {
    const ReplicaCore* replica = p.replicated_log(false).replica();
    return replica != nullptr && replica->matched() && !replica->in_doubt();
  }));
  for (std::uint64_t sequence = 20; sequence < 40; ++sequence)
    REQUIRE(cluster.produce(2, sequence));
  CHECK(cluster.copy(3).end == 0);
  debt.reset();
  CHECK(whole(cluster));  // nobody writes any more: there is no limit
  CHECK(cluster.copy(3).end == 40);
}

TEST_CASE_TEMPLATE("while too few copies are in sync a replica catches up at full speed", Disk,
                   ANDYX_DISKS) {
  ScriptedCluster cluster(3, three(), Disk::kKind);
  leave_behind(cluster, 3);
  cluster.change([](PartitionRecord& partition) { partition.min_in_sync = 3; });
  REQUIRE(cluster.until(
      2, [](Partition& p) { return p.replicated_log(false).main()->record().min_in_sync == 3; }));
  const InDebt debt(cluster, 2);
  cluster.start(3);
  CHECK(whole(cluster));
  CHECK(cluster.produce(2, 20));
}

TEST_CASE_TEMPLATE("what a replica stores while it is out of the set counts as nobody's write",
                   Disk, ANDYX_DISKS) {
  ScriptedCluster cluster(3, three(), Disk::kKind);
  leave_behind(cluster, 3);
  cluster.start(3);
  bool limited = false;
  CHECK(wait_until([&] {
    cluster.run(3, [&](BrokerLoop& loop) { limited |= loop.node().pace.limit().has_value(); });
    return cluster.record().in_sync.size() == 3;
  }));
  CHECK(cluster.copy(3).end == 20);
  CHECK_FALSE(limited);
}

TEST_CASE_TEMPLATE("a replica asks for what nobody waits for only at its own node's pace", Disk,
                   ANDYX_DISKS) {
  ScriptedCluster cluster(3, three(), Disk::kKind);
  leave_behind(cluster, 3);
  cluster.cut(3, 2);
  cluster.start(3);
  std::optional<InDebt> debt(std::in_place, cluster, 3);
  cluster.heal();
  // How far behind it is it learns from the first answer.
  CHECK(cluster.until(3, [](Partition& p) { return p.replicated_log(false).copy().end > 0; }));
  for (std::uint64_t sequence = 20; sequence < 40; ++sequence)
    REQUIRE(cluster.produce(2, sequence));
  CHECK(cluster.copy(3).end < 20);
  debt.reset();
  CHECK(whole(cluster));
  CHECK(cluster.copy(3).end == 40);
}

TEST_CASE_TEMPLATE("replicas let go of delayed messages when their main has", Disk, ANDYX_DISKS) {
  ScriptedCluster cluster(3, three(), Disk::kKind);
  REQUIRE(cluster.until_serving(1));
  const TimeUs soon = net::wall_time_us() + 1'000'000, later = soon + 3'600'000'000;
  for (std::uint64_t sequence = 0; sequence < 5; ++sequence)
    REQUIRE(cluster.produce(1, sequence, 100, sequence == 2 ? later : soon));
  const auto rows_are = [&](NodeId node, std::size_t rows) {
    return wait_until([&] { return due_rows_on(cluster, node) == rows; });
  };
  for (const NodeId node : {1, 2, 3}) {
    CAPTURE(node);
    CHECK(rows_are(node, 1));  // nobody is subscribed: what is due is needed no more
  }

  // Who takes over waits for the rest, and knows up to where others may lack rows.
  cluster.kill(1);
  cluster.lose(1);
  REQUIRE(cluster.until_serving(2));
  REQUIRE(cluster.until(2, [](Partition& p) { return p.due_index().counted(); }));
  cluster.run(2, [&](BrokerLoop& loop) {
    const DueIndex& due = loop.find_partition(kPartition)->due_index();
    CHECK(due.oldest_delayed() == 2);
    CHECK(due.removed_to() >= DueKey{soon, 4});
    CHECK(due.removed_to() < DueKey{later, 2});
  });

  // A copy that comes late gets rows that are needed no more, and lets go of them too.
  cluster.wipe(1);
  cluster.start(1);
  REQUIRE(wait_until([&] { return cluster.record().in_sync.size() == 3; }));
  CHECK(rows_are(1, 1));
}

TEST_CASE_TEMPLATE("rows that a subscription waits for stay on every copy", Disk, ANDYX_DISKS) {
  ScriptedCluster cluster(3, three(), Disk::kKind);
  REQUIRE(cluster.until_serving(1));
  cluster.subscribe(protocol::StartKind::earliest);
  REQUIRE(cluster.until(1, [](Partition& p) {
    auto* s = p.subscriptions().find(kSubscription);
    return s != nullptr && s->ready();
  }));
  const TimeUs soon = net::wall_time_us() + 1'000'000, later = soon + 3'600'000'000;
  for (std::uint64_t sequence = 0; sequence < 3; ++sequence)
    REQUIRE(cluster.produce(1, sequence, 100, sequence == 1 ? soon : later));
  produce_all(cluster, 1, 3, 6);
  REQUIRE(acknowledge(cluster, 1, 3, 5));
  // What has come to be delivered goes everywhere, and nothing else.
  for (const NodeId node : {1, 2, 3}) {
    CAPTURE(node);
    CHECK(wait_until([&] { return due_rows_on(cluster, node) == 2; }));
  }
  cluster.kill(1);
  cluster.lose(1);
  REQUIRE(cluster.until_serving(2));
  REQUIRE(cluster.until(2, [](Partition& p) { return p.due_index().counted(); }));
  CHECK(due_rows_on(cluster, 2) == 2);
  // The one that was due and not answered is not lost with its row.
  CHECK(acknowledge(cluster, 2, 1, 1));
}

TEST_CASE("a new main rejects acks main until its followers have matched its log") {
  ScriptedCluster cluster(3, {.replicas = {1, 2, 3}, .in_sync = {1, 2, 3}, .min_in_sync = 2});
  REQUIRE(cluster.until_serving(1));
  produce_all(cluster, 1, 0, 3);
  cluster.cut(2, 3);
  cluster.cut(1, 2);
  cluster.lose(1);
  REQUIRE(cluster.until(2, [](Partition& p) { return p.is_main(); }));
  CHECK(cluster.produce_lightly(2, 3).get() == ErrorCode::kNotMain);
  cluster.heal();
  REQUIRE(cluster.until_serving(2));
  CHECK(cluster.produce_lightly(2, 3).get() == ErrorCode::kOk);
}

TEST_CASE("a restarted main of two replicas waits until the other one returns or is given up") {
  ScriptedCluster cluster(2, {.replicas = {1, 2}});
  REQUIRE(cluster.until_serving(1));
  produce_all(cluster, 1, 0, 3);
  cluster.kill(1);
  cluster.kill(2);
  cluster.distrust_disks();
  cluster.start(1);
  cluster.lose(2);
  net::sleep_for(std::chrono::minutes(3));  // Simulated time, which must not end the wait.
  CHECK(cluster.record().is_eligible(2));
  CHECK(cluster.produce_lightly(1, 3).get() == ErrorCode::kNotMain);
  SUBCASE("it returns") { cluster.start(2); }
  SUBCASE("it is given up") { cluster.give_up(2); }
  REQUIRE(cluster.until_serving(1));
  produce_all(cluster, 1, 3, 4);
  CHECK(cluster.log(1, kLog) == messages(0, 4));
}

TEST_CASE("a new main accepts acks main below min-in-sync") {
  ScriptedCluster cluster(2, {.replicas = {1, 2}, .in_sync = {1, 2}, .min_in_sync = 2});
  REQUIRE(cluster.until_serving(1));
  produce_all(cluster, 1, 0, 3);
  cluster.cut(1, 2);
  REQUIRE(cluster.produce_lightly(1, 3).get() == ErrorCode::kOk);
  cluster.lose(1);
  REQUIRE(cluster.until(2, [](Partition& p) { return p.is_main(); }));
  REQUIRE(cluster.record().is_eligible(1));
  CHECK(cluster.produce_lightly(2, 4).get() == ErrorCode::kOk);

  // Node 1 can still return with a batch that node 2 rejects because of the loss.
  bool may_be_stored = false;
  const auto note = [&](const AppendAnswer& answer) {
    may_be_stored = !answer && answer.error().may_be_stored;
  };
  cluster.run(2, [&](BrokerLoop& loop) {
    const SharedBytes bytes = ScriptedCluster::batch(5);
    ProduceQueue& queue = loop.find_copy(kPartition)->produce_queue();
    queue.produce(*batch::read_header(bytes.span()), bytes, 0, protocol::Acks::main, note,
                  {.epoch = 1, .end = 4});
  });
  CHECK(may_be_stored);
}

TEST_CASE("acknowledged messages survive if the former main is removed right after the election") {
  std::vector<NodeId> remaining = {2};
  SUBCASE("one replica remains") {}
  SUBCASE("fewer than min-in-sync remain in sync") { remaining = {2, 3}; }
  ScriptedCluster cluster(3, three());
  REQUIRE(cluster.until_serving(1));
  produce_all(cluster, 1, 0, 3);
  cluster.kill(3);
  cluster.lose(3);
  cluster.cut(1, 2);
  REQUIRE(cluster.produce_lightly(1, 3).get() == ErrorCode::kOk);
  cluster.deafen(2);
  cluster.elect(2);
  cluster.change([&](PartitionRecord& record) {
    record.replicas = remaining;
    record.in_sync = {2};
    record.min_in_sync = static_cast<std::uint32_t>(remaining.size());
  });
  REQUIRE(cluster.until(1, [](Partition& p) { return p.removed(); }));
  cluster.heal();
  cluster.hear();
  REQUIRE(cluster.until(2, [](Partition& p) { return p.is_main(); }));
  CHECK(cluster.log(2, kLog) == messages(0, 4));
}

TEST_CASE(
    "a change of the internal log is confirmed if a second replica is added during its write") {
  std::optional<Status> confirmed;
  ScriptedCluster cluster(2, {.replicas = {1}, .in_sync = {1}});
  REQUIRE(cluster.until_serving(1));
  cluster.disk(1).hold();
  cluster.run(1, [&](BrokerLoop& loop) {
    loop.find_partition(kPartition)->cursor_log().prove_main([&](Status status) {
      confirmed = std::move(status);
    });
  });
  REQUIRE(cluster.until(1, [](Partition& p) { return p.replicated_log(true).copy().end > 0; }));
  cluster.change([](PartitionRecord& record) { record.replicas = {1, 2}; });
  REQUIRE(cluster.until(1, [](Partition& p) { return p.replicated(); }));
  cluster.disk(1).release();
  CHECK(cluster.until(1, [&](Partition&) { return confirmed && confirmed->has_value(); }));
}

TEST_CASE("a stored batch is not rejected because a later acknowledged one was discarded") {
  ScriptedCluster cluster(3, three());
  REQUIRE(cluster.until_serving(1));
  produce_all(cluster, 1, 0, 3);
  cluster.elect(2);
  REQUIRE(cluster.until_serving(2));
  const auto send_after_loss = [&](std::uint64_t sequence) {
    ErrorCode code = ErrorCode::kInternal;
    cluster.run(2, [&](BrokerLoop& loop) {
      const SharedBytes bytes = ScriptedCluster::batch(sequence);
      loop.find_partition(kPartition)
          ->produce_queue()
          .produce(*batch::read_header(bytes.span()), bytes, 0, protocol::Acks::main,
                   [&](const AppendAnswer& answer) {
                     code = answer ? ErrorCode::kOk : answer.error().error.code;
                   },
                   {.epoch = 1, .end = 4});
    });
    return code;
  };
  CHECK(send_after_loss(2) == ErrorCode::kOk);
  CHECK(send_after_loss(4) == ErrorCode::kAcknowledgedLost);
}

TEST_CASE("a replica that replaces a truncated epoch with an older one knows it after a restart") {
  ScriptedCluster cluster(2, {.replicas = {1, 2}, .in_sync = {1, 2}, .min_in_sync = 2});
  supersede_second_epoch(cluster);
  cluster.heal();
  REQUIRE(same_log(cluster, 1, 2));
  const auto stored_table = [&](NodeId node) {
    return *cluster.disk(node).shard().get(storage::Table::kCursor,
                                           epochs_row_key(kPartition, false));
  };
  CHECK(stored_table(2) == stored_table(1));
  cluster.cut(1, 2);
  cluster.kill(2);
  cluster.start(2);
  CHECK(cluster.copy(2).end == 8);
  CHECK(cluster.copy(2).epochs == cluster.copy(1).epochs);
}

TEST_CASE(
    "a new main with a full disk pauses between its attempts to store the former main's tail") {
  ScriptedCluster cluster(2, {.replicas = {1, 2}, .in_sync = {1, 2}});
  REQUIRE(cluster.until_serving(1));
  produce_all(cluster, 1, 0, 3);
  cluster.disk(2).fill(true);
  REQUIRE(cluster.produce_lightly(1, 3).get() == ErrorCode::kOk);
  cluster.elect(2);
  REQUIRE(cluster.until(2, [](Partition& p) { return !p.replicated_log(false).replica(); }));
  const auto started = net::steady_now();
  const std::size_t before = cluster.disk(2).refused();
  REQUIRE(wait_until([&] { return cluster.disk(2).refused() >= before + 5; }));
  CHECK(net::steady_now() - started >= std::chrono::milliseconds(400));
  cluster.disk(2).fill(false);
  REQUIRE(cluster.until_serving(2));
  CHECK(cluster.log(2, kLog) == messages(0, 4));
}

TEST_CASE("a start corrects an epoch table that disagrees with the log") {
  ScriptedCluster cluster(3, three());
  REQUIRE(cluster.until_serving(1));
  produce_all(cluster, 1, 0, 3);
  EpochTable wrong = cluster.copy(1).epochs;
  cluster.elect(2);
  REQUIRE(cluster.until_serving(2));
  produce_all(cluster, 2, 3, 8);
  REQUIRE(same_log(cluster, 2, 3));
  SUBCASE("it lacks the last epoch") {}
  SUBCASE("it has a truncated epoch") {
    wrong = cluster.copy(2).epochs;
    wrong.record(wrong.last_epoch() + 1, 5);
  }
  cluster.cut(2, 3);
  bool is_written = false;
  cluster.run(3, [&](BrokerLoop& loop) {
    const auto row = wrong.encode();
    const storage::StatePut put{storage::Table::kCursor, epochs_row_key(kPartition, false),
                                std::string(row.begin(), row.end())};
    loop.disks().writes(1).add({}, {put},
                               [&](ErrorCode error) { is_written = error == ErrorCode::kOk; });
  });
  REQUIRE(cluster.until(3, [&](Partition&) { return is_written; }));
  cluster.kill(3);
  cluster.start(3);
  CHECK(cluster.copy(3).epochs == cluster.copy(2).epochs);
}

TEST_CASE("a main with a longer, older tail reports the messages of the epoch that it missed") {
  ScriptedCluster cluster(2, {.replicas = {1, 2}, .in_sync = {1, 2}, .min_in_sync = 2});
  const MainEpoch missed = supersede_second_epoch(cluster);
  const auto is_lost = [&](Acknowledged ack) {
    Status held;
    cluster.run(
        1, [&](BrokerLoop& loop) { held = loop.find_copy(kPartition)->discards().check(ack); });
    return !held && held.error().code == ErrorCode::kAcknowledgedLost;
  };
  SUBCASE("the producer knows where its messages of that epoch start") {
    CHECK(is_lost({.epoch = missed, .end = 5, .span = 2}));
  }
  SUBCASE("the other replica has reported the loss") {
    cluster.change([&](PartitionRecord& record) { record.discarded.add({missed, 3, 5}); });
    CHECK(wait_until([&] { return is_lost({.epoch = missed, .end = 5}); }));
  }
  CHECK(cluster.discarded().count() == 2);
  CHECK_FALSE(is_lost({.epoch = missed, .end = 3}));  // a duplicate of an earlier epoch's batch
}

}  // namespace andyx::server::testing
