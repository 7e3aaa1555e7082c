// Who is told what of a batch, where the disk takes its time or refuses.
#include <doctest/doctest.h>

#include <optional>

#include "tests/server/broker/kept_disk.h"
#include "tests/server/broker/partition_harness.h"
#include "tests/storage/support/memory_shard.h"

namespace andyx::server {
namespace {

SharedBytes batch_of(std::uint64_t sequence) {
  batch::BatchBuilder builder;
  REQUIRE(builder.add({.payload = "x"}));
  return builder.build({.producer_id = 7, .producer_epoch = 1, .sequence = sequence});
}

}  // namespace

TEST_CASE("a repeat of a stored batch is answered when the batch in front of it is refused") {
  testing::KeptDisk disk;
  PartitionHarness harness(disk.open());
  harness.open();
  const auto produce = [&](std::uint64_t sequence, std::optional<AppendAnswer>& answer) {
    SharedBytes bytes = batch_of(sequence);
    harness.run([&] {
      const auto header = *batch::read_header(bytes.span());
      harness.partition().produce_queue().produce(
          header, std::move(bytes), 0, protocol::Acks::main,
          [&](AppendAnswer outcome) { answer = std::move(outcome); });
    });
  };
  std::optional<AppendAnswer> first, second, repeat;
  REQUIRE(harness.until([&] { return harness.loop().disks().cursor_writes(1).idle(); }));
  disk.hold();
  produce(0, first);
  REQUIRE(harness.until([&] { return disk.held() == 1; }));
  produce(1, second);
  produce(0, repeat);
  disk.release_one();
  REQUIRE(harness.until([&] { return first.has_value(); }));
  harness.run([&] {
    CHECK_FALSE(second);
    CHECK_FALSE(repeat);
    harness.partition().produce_queue().refused(harness.end(), ErrorCode::kDiskFull);
    REQUIRE(second);
    CHECK_FALSE(*second);
    REQUIRE(repeat);
    REQUIRE(*repeat);
    CHECK((*repeat)->duplicate);
    CHECK((*repeat)->base_offset == (*first)->base_offset);
  });
  disk.release();
}

}  // namespace andyx::server
