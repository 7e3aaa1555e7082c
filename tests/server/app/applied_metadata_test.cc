// What a node notes of the metadata that it applied, and what it keeps when it starts with others.
#include "server/app/applied_metadata.h"
#include "server/runtime/durable_rows.h"

#include <doctest/doctest.h>

#include <algorithm>

#include "server/app/data_directory.h"
#include "server/app/kept_logs.h"
#include "server/app/metadata_group.h"
#include "server/broker/loop/log_ids.h"
#include "server/broker/source/log_owner.h"
#include "server/core/partition/state_keys.h"
#include "server/metadata/recovered_image.h"
#include "server/metadata/snapshot.h"
#include "tests/server/core/metadata/cluster_history.h"
#include "tests/storage/support/memory_shard.h"
#include "tests/storage/support/test_batches.h"

namespace andyx::server::test {
namespace {

constexpr NodeId kSelf = 1;

TEST_CASE("only what lets a node write more than before is noted at once") {
  Cluster cluster(3);
  REQUIRE(cluster.create("t", 1, 2).status);
  const auto gives = [&](auto change) {
    const auto before = std::make_shared<const Image>(cluster.image());
    change();
    return gives_more(*before, cluster.image(), kSelf);
  };
  const auto copies = cluster.at().replicas;
  const NodeId main = cluster.at().main;
  CHECK(gives([&] { REQUIRE(cluster.create("u", 1, 1).status); }));
  CHECK(gives(
      [&] { REQUIRE(cluster.apply(CreateSubscriptionCommand{1, "s", {}, {}, {}, 0}).status); }));
  CHECK(gives([&] { REQUIRE(cluster.apply(ReserveProducerIdsCommand{10}).status); }));
  CHECK_FALSE(gives([&] { REQUIRE(cluster.apply(DrainNodeCommand{3, true}).status); }));
  CHECK_FALSE(gives([&] { REQUIRE(cluster.apply(CreateScopeCommand{"tenant", ""}).status); }));
  // A new epoch counts where there is a copy.
  const bool is_here = std::ranges::find(copies, kSelf) != copies.end();
  CHECK(gives([&] { REQUIRE(cluster.add_node(main, 2).status); }) == is_here);
}

struct AppliedFixture {
  std::unique_ptr<storage::StorageShard> shard = storage::open_memory_shard({});
  Cluster cluster{1};

  void append(PartitionId partition) {
    REQUIRE(storage::test::append(*shard, data_log(partition), 0) == ErrorCode::kOk);
  }
  void note(const Image& image) {
    const AppliedMark mark = mark_of(image, kSelf);
    REQUIRE(put_durably(*shard, "metadata-applied",
                        std::string(reinterpret_cast<const char*>(&mark), sizeof mark)));
  }
  void note_with_copy(const Image& image) {
    note(image);
    const EntryBytes bytes = encode_snapshot(image);
    REQUIRE(put_durably(*shard, "metadata-image", std::string(bytes.begin(), bytes.end())));
  }
  KeptLogs keep(const Image& image) {
    auto kept = logs_to_keep(*shard, image, kSelf, "data");
    REQUIRE(kept);
    drop_orphan_logs(*shard, image, *kept);
    return *kept;
  }
};

TEST_CASE_FIXTURE(AppliedFixture,
                  "logs of deleted topics go with current metadata, and stay with others") {
  REQUIRE(cluster.create("a", 1, 1).status);
  const Image older = cluster.image();
  REQUIRE(cluster.create("b", 1, 1).status);
  for (const PartitionId partition : {1u, 2u, 3u}) append(partition);
  note(cluster.image());
  CHECK(keep(cluster.image()).empty());
  CHECK_FALSE(shard->log_state(data_log(3)));  // of a topic that was deleted

  CHECK(keep(older) == KeptLogs{data_log(2)});
  const auto recovered = recovered_image(older, {.group = 9, .alone = {}, .survivor = kSelf});
  CHECK(keep(*recovered) == KeptLogs{data_log(2)});
  note(*recovered);
  // What is deleted from now on goes.
  append(4);
  CHECK(keep(*recovered) == KeptLogs{data_log(2)});
  CHECK_FALSE(shard->log_state(data_log(4)));
  CHECK(*give_up_kept_logs(*shard) == 1);
  CHECK(keep(*recovered).empty());
  CHECK_FALSE(shard->log_state(data_log(2)));
  CHECK(shard->log_state(data_log(1)));
}

TEST_CASE_FIXTURE(AppliedFixture,
                  "another history of the same length is not taken for the same one") {
  Cluster other{1};
  REQUIRE(cluster.create("a", 1, 1).status);
  REQUIRE(other.create("b", 1, 1).status);
  append(5);
  note(cluster.image());
  REQUIRE(cluster.image().position == other.image().position);
  CHECK(keep(other.image()) == KeptLogs{data_log(5)});
}

TEST_CASE_FIXTURE(AppliedFixture, "a log without an owner belongs to the last applied metadata") {
  Cluster other{1};
  REQUIRE(cluster.create("a", 1, 1).status);
  REQUIRE(other.create("b", 1, 1).status);
  append(1);
  REQUIRE(write_durably(*shard, {{storage::Table::kCursor, producer_snapshot_key(1), "state"}}));
  note_with_copy(cluster.image());
  CHECK(keep(cluster.image()).empty());
  CHECK(keep(other.image()) == KeptLogs{data_log(1)});
  note_with_copy(other.image());
  CHECK(keep(other.image()) == KeptLogs{data_log(1)});

  CHECK(*give_up_kept_logs(*shard) == 1);
  CHECK(*give_up_kept_logs(*shard) == 0);
  CHECK(keep(other.image()).empty());
  for (const std::string& key : {producer_snapshot_key(1), log_owner_key(1)})
    CHECK_FALSE(shard->get(storage::Table::kCursor, key)->has_value());
  append(1);
}

TEST_CASE_FIXTURE(AppliedFixture, "a kept log of an unknown topic is not given to a new topic") {
  Cluster lost{1};
  REQUIRE(lost.create("lost", 1, 1).status);
  append(1);
  note(lost.image());
  REQUIRE(keep(cluster.image()) == KeptLogs{data_log(1)});
  note(cluster.image());

  SUBCASE("only a backup can claim it") {
    REQUIRE(cluster.create("new", 1, 1).status);
    CHECK(keep(cluster.image()) == KeptLogs{data_log(1)});
    CHECK(keep(*recovered_image(lost.image(), {.group = 9, .alone = {}})).empty());
    CHECK(shard->log_state(data_log(1))->end_offset == 1);
  }
  SUBCASE("its id is usable after it has been freed") {
    REQUIRE(give_up_kept_logs(*shard));
    CHECK(keep(cluster.image()).empty());
    append(1);
  }
}

TEST_CASE("a malformed owner row matches no topic") {
  const LogOwner owner{.topic = 1, .index = 2, .created_us = 3, .path = "a/b/c/d"};
  const std::string row = *owner.row(1).value;
  Image image;
  image.group = 9;
  for (std::size_t size = 0; size <= row.size(); ++size)
    CHECK(LogOwner::decode(row.substr(0, size)).matches(owner, image) == (size == row.size()));
}

TEST_CASE_FIXTURE(AppliedFixture,
                  "each recovery continues above the previous one, from any backup") {
  REQUIRE(cluster.create("t", 1, 1).status);
  std::vector<Image> backups{cluster.image()};
  for (std::uint64_t group = 1; group <= 30; ++group) {
    CAPTURE(group);
    const Image last = backups.back();
    const Image from = backups[97 % backups.size()];
    const Image now = *recover_on(*shard, from, {.group = group, .alone = {}});
    CHECK(is_recovered_from(now, from));
    CHECK(now.position >= last.position + kLostPositions);
    CHECK(now.next_topic_id >= last.next_topic_id + kLostIds);
    CHECK(now.next_partition_id >= last.next_partition_id + kLostIds);
    CHECK(now.next_subscription_id >= last.next_subscription_id + kLostIds);
    CHECK(now.next_producer_id >= last.next_producer_id + kLostProducerIds);
    CHECK(now.find_partition(1, 0)->main_epoch >=
          last.find_partition(1, 0)->main_epoch + kLostEpochs);
    note_with_copy(now);
    backups.push_back(now);
  }
}

}  // namespace
}  // namespace andyx::server::test
