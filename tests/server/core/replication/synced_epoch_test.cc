#include "server/core/replication/synced_epoch.h"

#include <doctest/doctest.h>

#include "server/core/replication/replica_core.h"
#include "tests/server/core/replication/main_core_fixture.h"

namespace andyx::server::synced_epoch_test {

template <typename Core>
std::vector<SyncedEpoch> rows_of(Core& core) {
  std::vector<SyncedEpoch> rows;
  for (const auto& action : core.take_actions()) {
    if (const auto* row = std::get_if<StoreSyncedEpoch>(&action)) rows.push_back(row->synced);
  }
  return rows;
}

constexpr SyncedEpoch kRow{.epoch = 5, .last_epoch = 3, .end = 10};

// The main of epoch 5 inherits ten records of epoch 3, so epoch 4 may have written others.
struct Inheritance : main_core_test::Fixture {
  explicit Inheritance(std::vector<NodeId> in_sync = {1, 2, 3}) : Fixture(3, std::move(in_sync)) {
    copy.epochs.clear();
    copy.epochs.record(3, 0);
  }
  void store_row() {
    REQUIRE(rows_of(core()) == std::vector{kRow});
    copy.synced = kRow;
    core().epoch_synced(now);
  }
  void report(NodeId node, MainEpoch synced_epoch) {
    FetchEntry reported = entry(node, 10, 3, 10);
    reported.synced_epoch = synced_epoch;
    fetch(reported);
  }
};

TEST_CASE("a synced epoch outranks a snapshot of an epoch in between") {
  CHECK(recency_of({4, 99}, {3, 10}) == Recency::kLaterEpoch);
  CHECK(recency_of({4, 99}, {3, 10, 5}) == Recency::kBehind);
  CHECK(recency_of({3, 10, 5}, {4, 99}) == Recency::kLaterEpoch);
  CHECK(recency_of({3, 10, 5}, {3, 10}) == Recency::kEqual);
  CHECK(recency_of({5, 11}, {3, 10, 5}) == Recency::kLonger);
}

TEST_CASE("a synced epoch applies only to the log for which it was stored") {
  Inheritance f;
  f.copy.synced = *SyncedEpoch::decode(kRow.encode());
  CHECK(f.copy.synced_epoch() == 5);
  f.copy.end = 9;
  CHECK(f.copy.synced_epoch() == 0);
  f.copy.epochs.record(4, 9);
  f.copy.end = 10;
  CHECK(f.copy.synced_epoch() == 0);
  CHECK_FALSE(SyncedEpoch::decode("short"));
}

TEST_CASE("inherited records are committed when the whole in-sync set has stored the epoch") {
  Inheritance f;
  f.store_row();
  f.report(2, 0);
  CHECK(f.answer().synced_epoch == 5);
  f.report(3, 0);
  f.report(2, 5);
  CHECK(f.copy.committed == 0);
  f.report(3, 5);
  CHECK(f.copy.committed == 10);
  CHECK(f.core().serving());
}

TEST_CASE("a record of the main's epoch takes the place of the synced epoch") {
  Inheritance f;
  f.append(11, protocol::Acks::quorum, 1);
  f.core().durable(11, f.now);
  f.fetch(2, 11, 5, 11);
  f.fetch(3, 11, 5, 10);
  CHECK(f.copy.committed == 0);
  f.progress(3, 11);
  CHECK(f.copy.committed == 11);
}

TEST_CASE("a record that can still be truncated does not take the place of the synced epoch") {
  Inheritance f;
  f.store_row();
  f.report(2, 5);
  f.append(11, protocol::Acks::quorum, 1);
  f.fetch(3, 11, 5, 11);
  CHECK(f.copy.committed == 0);
}

TEST_CASE("a main serves if storage rejects an append that has hidden its synced epoch") {
  Inheritance f({1});
  f.record.min_in_sync = 1;
  f.append(11, protocol::Acks::quorum, 1);
  f.store_row();
  CHECK_FALSE(f.core().serving());
  f.core().append_refused(10, f.now);
  CHECK(f.core().serving());
}

TEST_CASE("no synced epoch is stored if no log can outrank the main's") {
  Inheritance f;
  SUBCASE("after an ordinary failover") { f.copy.epochs.record(4, 9); }
  SUBCASE("if the log is known to be committed") { f.copy.committed = 10; }
  SUBCASE("if the previous epoch has stored one") { f.copy.synced = {4, 3, 10}; }
  SUBCASE("before the main is confirmed") { f.copy.is_unconfirmed = true; }
  CHECK(rows_of(f.core()).empty());
}

TEST_CASE("a follower that does not store the synced epoch leaves the in-sync set") {
  Inheritance f;
  f.store_row();
  for (const std::uint64_t step_ms : {0, 2'000, 2'000}) {
    f.now += step_ms;
    f.report(2, 5);
    f.report(3, 0);
    f.core().tick(f.now);
  }
  CHECK(f.proposed() == main_core_test::Nodes{1, 2});
}

TEST_CASE("a follower joins the in-sync set only with the synced epoch") {
  Inheritance f({1});
  f.store_row();
  f.report(2, 0);
  f.core().tick(f.now);
  CHECK(f.proposed().empty());
  f.report(2, 5);
  CHECK(f.proposed() == main_core_test::Nodes{1, 2});
}

TEST_CASE(
    "a follower stores the synced epoch once, and only when the main's whole log is durable") {
  LocalCopy copy{.end = 6, .durable = 6, .epochs = {}};
  copy.epochs.record(3, 0);
  ReplicaCore core(2, 20, copy, 1);
  core.follow(5, 1, 0);
  const auto receive = [&](std::vector<BatchSpan> batches) {
    REQUIRE(core.answered({.kind = FetchAnswer::Kind::kMatched,
                           .main_epoch = 5,
                           .incarnation = 20,
                           .request = core.next_request() - 1,
                           .from = copy.end,
                           .to = 10,
                           .synced_epoch = 5},
                          batches, 0));
    return rows_of(core);
  };
  CHECK(receive({{3, 6, 8}}).empty());
  CHECK(receive({{3, 8, 10}}).empty());
  core.durable(10, 0);
  CHECK(rows_of(core) == std::vector{kRow});
  CHECK(receive({}).empty());

  copy.synced = kRow;
  core.epoch_synced();
  CHECK(std::get<SendFetch>(core.take_actions().at(0)).entry.synced_epoch == 5);
}

}  // namespace andyx::server::synced_epoch_test
