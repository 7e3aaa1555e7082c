// A node that starts without a controller, with an image that may be out of date.
#include "server/broker/replication/sole_copy.h"

#include <doctest/doctest.h>

#include <memory>

#include "server/core/partition/state_keys.h"
#include "server/runtime/durable_rows.h"
#include "tests/server/broker/partition_harness.h"
#include "tests/storage/support/memory_shard.h"

namespace andyx::server {
namespace {

TEST_CASE("an old image lets a node lead only what its disk knows to be the only copy") {
  for (const bool noted : {false, true}) {
    CAPTURE(noted);
    auto shard = storage::open_memory_shard({});
    if (noted)
      REQUIRE(write_durably(*shard, {{storage::Table::kCursor, sole_copy_key(kPartition), "1"}}));
    PartitionHarness harness(std::move(shard));
    auto image = std::make_shared<Image>();
    image->position = 1;
    image->nodes.put(std::make_shared<const NodeRecord>(
        NodeRecord{.id = 1, .incarnation = 7, .host = "before", .alive = true}));
    const auto topic = std::make_shared<const Topic>(harness.topic());
    image->topics.put(topic);
    image->topics_by_id.put(topic);
    harness.run([&] {
      REQUIRE(harness.loop().open_partitions(image));
      CHECK(harness.loop().find_copy(kPartition)->is_main() == noted);
    });
  }
}

}  // namespace
}  // namespace andyx::server
