// Simulates three nodes on a store that loses changes.
#include "server/stores/repairing_store.h"

#include <array>
#include <random>

#include "server/metadata/snapshot.h"
#include "tests/seed.h"
#include "tests/server/core/metadata/metadata_commands.h"
#include "tests/server/stores/lossy_store.h"

namespace andyx::server::test::repair {
namespace {

struct ThreeCopies {
  struct Member {
    StoreContent* primary = nullptr;
    std::map<std::string, std::optional<std::string>> disk;
    std::optional<StoreReport> report;  // empty while the node is down
    std::unique_ptr<MetadataStore> store;
  };

  ThreeCopies() {
    for (const NodeId id : kIds) {
      members[id].primary = &content;
      start(id);
    }
    REQUIRE(change(1));
    REQUIRE(settle());
  }

  bool fails() { return has_faults && random() % 4 == 0; }
  void start(NodeId id, std::uint64_t store_id = 1, Position known = 0) {
    Member& member = members[id];
    StoreRepairOptions options{.node = id,
                               .store_id = store_id,
                               .known = known,
                               .retry_ms = 0,
                               .await_controller_ms = 3'600'000};
    options.rows.read = [&member](const std::string& key) { return member.disk[key]; };
    options.rows.write = [&member, this](const std::vector<storage::StatePut>& puts) -> Status {
      if (fails()) return fail(ErrorCode::kUnreachable, "not written");
      for (const storage::StatePut& put : puts) member.disk[put.key] = put.value;
      return fails() ? Status(fail(ErrorCode::kUnreachable, "written late")) : Status();
    };
    options.publish = [&member](const StoreReport& report) { member.report = report; };
    options.ask_others = [this, id](const Image&) {
      StoreReports reports;
      for (const auto& [other, each] : members) {
        if (other != id) reports[other] = each.report;
      }
      return reports;
    };
    options.on_repaired = [this] { ++repairs; };
    member.report.reset();
    member.store = make_repairing_store(
        std::make_unique<LossyStore>(member.primary, [this] { return fails(); }), options);
  }

  // Makes the node the controller, and returns whether it has confirmed a change.
  bool change(NodeId id) {
    MetadataStore& store = *members[id].store;
    const auto head = store.head();
    if (!head) return false;
    const StoreClaim claim{
        .token = std::to_string(++claims), .epoch = head->claim.epoch + 1, .holder = id};
    if (head->claim.holder != id && store.claim(head->claim.token, claim) != true) return false;
    REQUIRE((head->end == 0 || head->end == history.image().position));
    history.create_topic(std::to_string(claims));
    const std::vector entries(history.entries().begin() + static_cast<std::ptrdiff_t>(head->end),
                              history.entries().end());
    return store.append(head->end, members[id].primary->head.claim.token, entries) == true;
  }
  // The controller writes more entries than a copy keeps, in several snapshots. The `readers` see
  // each of them, and the other nodes only the last snapshot.
  void pass_snapshots(NodeId controller, const std::vector<NodeId>& readers) {
    REQUIRE(change(controller));
    MetadataStore& store = *members[controller].store;
    for (int snapshot = 0; snapshot < 4; ++snapshot) {
      std::vector<EntryBytes> entries(400);
      for (EntryBytes& entry : entries) {
        history.create_topic("same");
        entry = history.entries().back();
      }
      REQUIRE(store.append(content.head.end, content.head.claim.token, entries) == true);
      REQUIRE(put_parts(store, {content.head.end, encode_snapshot(history.image())}, [] {}));
      REQUIRE(store.put_snapshot(content.head.end));
      REQUIRE(store.head());
      for (const NodeId reader : readers) REQUIRE(members[reader].store->head());
      REQUIRE(store.trim(content.head.end));
    }
    REQUIRE(settle());
  }
  void check_repaired(int times) {
    REQUIRE(settle());
    CHECK(content.head.end == history.image().position);
    CHECK(repairs == times);
  }
  // Returns whether all nodes can use their stores after a few polls.
  bool settle() {
    std::ptrdiff_t usable = 0;
    for (int round = 0; round < 4; ++round)
      usable = std::ranges::count_if(
          members, [](auto& each) { return each.second.store && each.second.store->head(); });
    return usable == 3;
  }

  static constexpr std::array<NodeId, 3> kIds{1, 2, 3};
  std::mt19937 random{andyx::test::printed_seed()};
  History history = History::with_node();
  StoreContent content;
  std::map<NodeId, Member> members;
  bool has_faults = false;
  int repairs = 0, claims = 0;
};

TEST_CASE_FIXTURE(
    ThreeCopies,
    "no confirmed change is lost, although nodes, disks and repairs fail after each loss") {
  for (int loss = 0; loss < 200; ++loss) {
    const NodeId controller = kIds[random() % 3];
    REQUIRE(change(controller));
    const StoreContent earlier = random() % 4 == 0 ? StoreContent{} : content;
    for (auto left = 1 + random() % 4; left > 0; --left) {
      REQUIRE(change(controller));
      REQUIRE(members[kIds[random() % 3]].store->head());
    }
    const ControllerEpoch epoch = std::exchange(content, earlier).head.claim.epoch;
    for (const NodeId id : kIds) start(id);
    has_faults = true;
    for (int step = 0; step < 20; ++step) {
      const NodeId id = kIds[random() % 3];
      if (random() % 6 == 0) start(id);
      // A node that has missed the lost changes must not continue without them.
      if (members[id].store->head() && content.head.end < history.image().position)
        REQUIRE_FALSE(change(id));
    }
    has_faults = false;
    REQUIRE(settle());
    REQUIRE(decode_snapshot(content.snapshot).value()->hash() == history.image().hash());
    REQUIRE(content.head.claim.epoch > epoch);
    REQUIRE(repairs == loss + 1);
  }
}

TEST_CASE_FIXTURE(ThreeCopies,
                  "a second primary is not repaired while a node still uses the first") {
  StoreContent promoted = content;
  REQUIRE(change(1));
  REQUIRE(settle());
  members[2].primary = members[3].primary = &promoted;
  CHECK_FALSE(settle());
  CHECK(change(1));
  CHECK_FALSE(change(2));
  CHECK(repairs == 0);
  members[1].primary = &promoted;
  REQUIRE(settle());
  CHECK(promoted.head.end == history.image().position);
  // The first primary has the same entries, but an outdated epoch.
  members[3].primary = &content;
  CHECK_FALSE(change(3));
}

TEST_CASE_FIXTURE(ThreeCopies, "a store is not overwritten unless that is certain to be right") {
  const StoreContent earlier = content;
  History other = history;
  for (int i = 0; i < 3; ++i) REQUIRE(change(1));
  REQUIRE(settle());
  content = earlier;
  SUBCASE("a node does not respond") { members[3] = {}; }
  SUBCASE("a node cannot reach the store") { members[3].primary = nullptr; }
  SUBCASE("the metadata was moved") { content.head.claim.holder = kMovedAway; }
  SUBCASE("the address has changed") {
    for (const NodeId id : kIds) start(id, 2, history.image().position);
  }
  SUBCASE("the history differs") {
    other.create_topic("other");
    content.entries[content.head.end++] = other.entries().back();
    CHECK(code_of(members[1].store->head()) == ErrorCode::kDataLoss);
  }
  settle();
  CHECK(content.snapshot.empty());
}

TEST_CASE_FIXTURE(ThreeCopies,
                  "a store that returns to the same old backup is repaired each time") {
  const StoreContent backup = content;
  for (int loss = 1; loss <= 4; ++loss) {
    REQUIRE(change(1));
    REQUIRE(settle());
    content = backup;
    REQUIRE(settle());
    CHECK(repairs == loss);
  }
}

TEST_CASE_FIXTURE(ThreeCopies,
                  "a former controller does not continue a store that has lost its successor") {
  const StoreContent earlier = content;
  REQUIRE(change(2));
  content = earlier;
  start(1);
  REQUIRE(members[1].store->head());
  CHECK_FALSE(members[1].store->claim(earlier.head.claim.token,
                                      {.token = "again", .epoch = 9, .holder = 1}));
}

TEST_CASE_FIXTURE(ThreeCopies, "a store that is many snapshots behind is repaired") {
  const StoreContent earlier = content;
  SUBCASE("all nodes have followed it") { pass_snapshots(1, {2, 3}); }
  SUBCASE("each node has skipped some entries since") {
    pass_snapshots(1, {});
    pass_snapshots(2, {});
  }
  SUBCASE("version 0.4.0 has written the copies") {
    for (auto& [id, member] : members) {
      REQUIRE(std::erase_if(member.disk, [](auto& row) { return row.first.contains("hashes"); }) >
              0);
      start(id);
    }
    pass_snapshots(1, {2, 3});
  }
  for (const NodeId id : kIds) start(id);
  content = earlier;
  check_repaired(1);
  const StoreContent repaired = content;
  pass_snapshots(3, {1, 2});
  content = repaired;
  check_repaired(2);
}

TEST_CASE_FIXTURE(ThreeCopies, "the newest node repairs a state that only an older node has seen") {
  REQUIRE(change(1));
  const StoreContent earlier = content;
  pass_snapshots(1, {});
  REQUIRE(change(3));
  content = earlier;
  check_repaired(1);
}

TEST_CASE_FIXTURE(ThreeCopies, "a store that diverged many snapshots ago is not overwritten") {
  StoreContent diverged = content;
  History other = history;
  other.create_topic("other");
  diverged.entries[diverged.head.end++] = other.entries().back();
  pass_snapshots(1, {2});
  REQUIRE(change(3));
  content = diverged;
  CHECK_FALSE(settle());
  CHECK(code_of(members[1].store->head()) == ErrorCode::kDataLoss);
  // The newest node has skipped that version.
  CHECK(code_of(members[3].store->head()) == ErrorCode::kUnreachable);
  CHECK(content.snapshot.empty());
}

TEST_CASE_FIXTURE(ThreeCopies, "a state that no copy can verify is left to the operator") {
  const StoreContent earlier = content;
  pass_snapshots(1, {2, 3});
  for (auto& [id, member] : members) {
    std::erase_if(member.disk, [](auto& row) { return row.first.contains("hashes"); });
    start(id);
  }
  content = earlier;
  CHECK_FALSE(settle());
  CHECK(content.snapshot.empty());
  for (const NodeId id : kIds) {
    MetadataStore& store = *members[id].store;
    CHECK(store.head().error().specific_remedy == store.manual_repair());
  }
}

TEST_CASE_FIXTURE(ThreeCopies, "a repair is reported once, whatever happens after it is written") {
  const StoreContent earlier = content;
  REQUIRE(change(1));
  REQUIRE(settle());
  content = earlier;
  for (const NodeId id : {2U, 3U}) REQUIRE_FALSE(members[id].store->head());
  const auto write_repair = [&](int& fault) {
    fault = 1;
    REQUIRE_FALSE(members[1].store->head());
    REQUIRE(content.head.end == history.image().position);
  };
  SUBCASE("its node continues") { write_repair(content.lost_claim_requests); }
  SUBCASE("its node restarts") {
    write_repair(content.lost_claim_requests);
    start(1);
  }
  SUBCASE("another node completes it") {
    write_repair(content.lost_claim_requests);
    REQUIRE(change(2));
    CHECK(repairs == 1);
  }
  SUBCASE("its node does not learn that it has completed it") {
    write_repair(content.lost_claim_responses);
    REQUIRE(change(2));
  }
  SUBCASE("another node does not learn that it has completed it") {
    write_repair(content.lost_claim_requests);
    content.lost_claim_responses = 1;
    REQUIRE_FALSE(change(2));
  }
  check_repaired(1);
}

}  // namespace
}  // namespace andyx::server::test::repair
