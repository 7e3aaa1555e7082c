// A partition without other copies, on a disk that has changed some of its bytes.
#include <doctest/doctest.h>

#include "server/core/partition/state_keys.h"
#include "subscription_generated.h"
#include "tests/server/broker/kept_disk.h"
#include "tests/server/broker/nobody_listens.h"
#include "tests/server/broker/partition_harness.h"

using namespace andyx;
using namespace andyx::server;
using testing::KeptDisk;

namespace {

constexpr std::uint32_t kStream = 1;
constexpr auto kMode = protocol::SubscriptionMode::nonresilient;

// An open partition with a subscription from its start.
struct Subscribed : PartitionHarness {
  explicit Subscribed(KeptDisk& disk) : PartitionHarness(disk.open()) {
    subscribe(protocol::StartKind::earliest, kMode);
    open();
  }
};

// Three messages in each batch.
void produce(PartitionHarness& harness, int batches) {
  for (int i = 0; i < batches; ++i) harness.produce({0, 0, 0});
}

void attach(PartitionHarness& harness, std::uint32_t stream = kStream) {
  REQUIRE(harness.until([&] { return harness.subscription().ready(); }));
  harness.run([&] {
    harness.subscription().open_stream(
        {0, stream}, std::make_shared<andyx::server::test::NobodyListens>(),
        {.attach_epoch = stream, .credit_bytes = 1 << 20, .credit_messages = 100'000}, {},
        [](const Result<StreamOpened>&) {});
  });
}

void acknowledge(PartitionHarness& harness, const std::vector<OffsetRange>& ranges) {
  harness.run([&] {
    harness.subscription().answer({0, kStream}, protocol::AnswerKind::acknowledge, ranges, 0,
                                  [](const Status&) {});
  });
  REQUIRE(harness.until([&] { return harness.partition().cursor_log().idle(); }));
}

// Returns the offset of the internal log's record that holds the change.
Offset store_change(PartitionHarness& harness,
                    const std::function<void(SubscriptionCore&)>& change) {
  Offset offset = 0;
  harness.run([&] {
    offset = harness.partition().replicated_log(true).copy().end;
    change(harness.subscription().core());
    harness.partition().cursor_log().changed(kSubscription, nullptr);
  });
  REQUIRE(harness.until([&] { return harness.partition().cursor_log().idle(); }));
  return offset;
}

}  // namespace

TEST_CASE("alone, a partition loses the batch that is damaged, says so, and goes on behind it") {
  KeptDisk disk;
  {
    Subscribed harness(disk);
    produce(harness, 10);
  }
  disk.damage(data_log(kPartition), 13);
  Subscribed harness(disk);
  attach(harness);
  CHECK(harness.until([&] { return harness.subscription().core().stats().in_flight == 27; }));
  harness.run([&] {
    const auto stats = harness.subscription().core().stats();
    CHECK(stats.lost == 3);
    CHECK(stats.lag == 27);
    CHECK(harness.partition().lost_messages().ranges() == std::vector<OffsetRange>{{12, 14}});
    CHECK(harness.loop().healing().damaged_copies(kPartition).empty());
  });
  produce(harness, 1);
  CHECK(harness.end() == 33);
  CHECK(harness.until([&] { return harness.subscription().core().stats().in_flight == 30; }));
}

TEST_CASE("what was lost is known after a restart, and a subscription that begins then passes it") {
  KeptDisk disk;
  {
    PartitionHarness harness(disk.open());
    harness.open();
    produce(harness, 3);
  }
  disk.damage(data_log(kPartition), 0);
  {
    PartitionHarness harness(disk.open());
    harness.open();
    CHECK(harness.until([&] { return harness.partition().lost_messages().count() == 3; }));
    CHECK(harness.until([&] { return harness.shard().lost().empty(); }));
  }
  Subscribed harness(disk);
  attach(harness);
  harness.run([&] {
    CHECK(harness.partition().lost_messages().ranges() == std::vector<OffsetRange>{{0, 2}});
    CHECK(harness.subscription().core().floor() == 3);
  });
}

TEST_CASE("a damaged answer is asked for again, and costs no other") {
  KeptDisk disk;
  Offset answer = 0;
  {
    Subscribed harness(disk);
    produce(harness, 10);
    attach(harness);
    REQUIRE(harness.until([&] { return harness.subscription().core().stats().in_flight == 30; }));
    acknowledge(harness, {{20, 21}});
    answer = harness.shard().log_state(internal_log(kPartition))->end_offset;
    acknowledge(harness, {{10, 11}});
    acknowledge(harness, {{5, 6}});
  }
  disk.damage(internal_log(kPartition), answer);
  Subscribed harness(disk);
  REQUIRE(harness.until([&] { return harness.subscription().ready(); }));
  harness.run([&] {
    const auto state = harness.subscription().core().state();
    CHECK(state.answered == std::vector<OffsetRange>{{5, 6}, {20, 21}});
  });
}

TEST_CASE("a corrupt record of a reset does not bring the earlier acknowledgements back") {
  KeptDisk disk;
  Offset reset = 0;
  {
    Subscribed harness(disk);
    produce(harness, 10);
    const auto deliver_all = [&] {
      attach(harness);
      REQUIRE(harness.until([&] { return harness.subscription().core().stats().in_flight == 30; }));
    };
    deliver_all();
    acknowledge(harness, {{0, 19}});
    reset = harness.shard().log_state(internal_log(kPartition))->end_offset;
    harness.run([&] { harness.subscription().reset(0, [](const Status&) {}); });
    REQUIRE(harness.until([&] { return harness.partition().cursor_log().idle(); }));
    deliver_all();
    acknowledge(harness, {{0, 4}});
  }
  disk.damage(internal_log(kPartition), reset);
  Subscribed harness(disk);
  REQUIRE(harness.until([&] { return harness.subscription().ready(); }));
  harness.run([&] { CHECK(harness.subscription().core().floor() == 5); });
}

TEST_CASE("a delayed message is not skipped if the record that it became due is corrupt") {
  KeptDisk disk;
  const DueKey due{net::wall_time_us() + kHour, 1};
  Offset matured = 0;
  {
    Subscribed harness(disk);
    harness.produce({0});
    attach(harness);
    REQUIRE(harness.until([&] { return harness.subscription().core().stats().in_flight == 1; }));
    acknowledge(harness, {{0, 0}});
    harness.produce({due.at_us, 0, 0});
    REQUIRE(harness.until([&] { return harness.subscription().core().stats().in_flight == 2; }));
    acknowledge(harness, {{2, 2}});
    matured = store_change(harness, [&](SubscriptionCore& core) { core.mature({&due, 1}, due); });
    SUBCASE("another record follows") { acknowledge(harness, {{3, 3}}); }
    SUBCASE("it is the last record, and the index row has been deleted") {
      harness.run([&] { harness.partition().due_index().passed(due); });
      REQUIRE(harness.tick_until(net::wall_time_us(), [&] {
        const DueIndex& index = harness.partition().due_index();
        return index.rows_removed_to() == due && !index.removing();
      }));
    }
  }
  disk.damage(internal_log(kPartition), matured);
  Subscribed harness(disk);
  attach(harness);
  CHECK(harness.until([&] { return harness.subscription().core().stats().in_flight == 3; }));
  harness.run([&] { CHECK(harness.subscription().core().floor() == 1); });
}

TEST_CASE("dead letters do not reuse the sequence numbers of a corrupt record") {
  KeptDisk disk;
  Offset last = 0;
  {
    Subscribed harness(disk);
    REQUIRE(harness.until([&] { return harness.subscription().ready(); }));
    for (const std::uint64_t letters : {3, 7}) {
      last = store_change(harness, [&](SubscriptionCore& core) {
        core.apply({.subscription = kSubscription, .dead_lettered = letters});
        core.change_lost();
      });
    }
  }
  disk.damage(internal_log(kPartition), last);
  Subscribed harness(disk);
  REQUIRE(harness.until([&] { return harness.subscription().ready(); }));
  harness.run([&] {
    CHECK(harness.subscription().core().state().dead_lettered >= 7);
    CHECK(harness.subscription().core().stats().dead_lettered == 3);
  });
}

TEST_CASE("a subscription whose beginning is damaged begins there again, not where the log ends") {
  KeptDisk disk;
  {
    PartitionHarness harness(disk.open());
    harness.subscribe(protocol::StartKind::latest);
    harness.open();
    REQUIRE(harness.until([&] { return harness.subscription().ready(); }));
    produce(harness, 4);
  }
  disk.damage(internal_log(kPartition), 0);
  PartitionHarness harness(disk.open());
  harness.subscribe(protocol::StartKind::latest);
  harness.open();
  REQUIRE(harness.until([&] { return harness.subscription().ready(); }));
  harness.run([&] { CHECK(harness.subscription().core().floor() == 0); });
}

TEST_CASE("a damaged snapshot of the subscriptions costs nothing: there is the one before it") {
  KeptDisk disk;
  constexpr Offset kMessages = 10'000;
  std::vector<OffsetRange> answered;
  for (Offset at = 1; at < kMessages; at += 2) answered.push_back({at, at});
  const auto log = internal_log(kPartition);
  {
    Subscribed harness(disk);
    harness.produce(std::vector<TimeUs>(kMessages), 1);
    attach(harness);
    REQUIRE(harness.until(
        [&] { return harness.subscription().core().stats().in_flight == kMessages; }));
    acknowledge(harness, answered);
    // Until the log begins with the last snapshot but one.
    const auto trimmed = [&] { return harness.shard().log_state(log)->start_offset > 0; };
    for (int i = 0; i < 1'000 && !trimmed(); ++i) {
      harness.run([&] {
        harness.subscription().core().change_lost();  // all of it is written again
        harness.partition().cursor_log().changed(kSubscription, {});
      });
      REQUIRE(harness.until([&] { return harness.partition().cursor_log().idle(); }));
    }
    REQUIRE(trimmed());
    acknowledge(harness, {{0, 0}});
  }
  {
    const auto shard = disk.open();
    const auto content = CursorLog::read(*shard, kPartition);
    REQUIRE(content);
    REQUIRE(content->snapshot);
    CHECK(*content->snapshot > shard->log_state(log)->start_offset);
    disk.damage(log, *content->snapshot);
  }
  Subscribed harness(disk);
  REQUIRE(harness.until([&] { return harness.subscription().ready(); }));
  answered.erase(answered.begin());  // 0 and 1 are below the floor
  harness.run([&] {
    CHECK(harness.subscription().core().floor() == 2);
    CHECK(harness.subscription().core().state().answered == answered);
  });
}

TEST_CASE("a partition that cannot be opened costs itself, and says why") {
  KeptDisk disk;
  {
    PartitionHarness harness(disk.open());
    harness.open();
    produce(harness, 1);
  }
  storage::WriteGroup group;
  group.puts.push_back({storage::Table::kCursor, producer_snapshot_key(kPartition), "damaged"});
  REQUIRE(storage::test::write(disk.shard(), std::move(group)) == ErrorCode::kOk);
  PartitionHarness harness(disk.open());
  harness.open();
  harness.run([&] {
    BrokerLoop& loop = harness.loop();
    CHECK(loop.find_copy(kPartition) == nullptr);
    REQUIRE(loop.unopened().contains(kPartition));
    CHECK(loop.unopened().at(kPartition).reason.contains("producer snapshot"));
    CHECK(loop.healing().damaged(kPartition));
  });
}
