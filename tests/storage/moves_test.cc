// Batches are cut, copied or given back while somebody reads them: that is no damage.
#include <doctest/doctest.h>

#include <atomic>
#include <filesystem>
#include <future>
#include <thread>

#include "tests/integration/support/wait_until.h"
#include "tests/storage/support/open.h"
#include "tests/storage/support/read_hook.h"

namespace andyx::storage::test {
namespace {

using andyx::test::wait_until;

// Log 2 lies in several generations, between the larger batches of log 1. Once armed, the next read
// of a batch by another thread is held up.
struct HeldReader {
  static constexpr std::size_t kPayload = 3'000;
  static constexpr Offset kEnd = 200;
  using Read = Result<std::vector<SharedBytes>>;

  TempDir directory{TempDir::kMemory};
  ShardOptions options{.directory = directory.path(), .generation_bytes = 300'000};
  std::shared_ptr<ReadHook> disk = std::make_shared<ReadHook>();
  std::atomic<bool> armed{false}, held{false}, released{false};
  std::unique_ptr<StorageShard> shard;

  HeldReader() {
    disk->on_read = [this, owner = std::this_thread::get_id()](const std::string& path) {
      if (std::this_thread::get_id() == owner || !path.ends_with(".log") || !armed.exchange(false))
        return;
      held = true;
      wait_until([this] { return released.load(); });
    };
    shard = open_or_fail(options, disk);
    for (Offset base = 0; base < kEnd; ++base) {
      REQUIRE(append(*shard, 1, base, {.payload_bytes = 3 * kPayload}) == ErrorCode::kOk);
      REQUIRE(append(*shard, 2, base, {.payload_bytes = kPayload}) == ErrorCode::kOk);
    }
  }
  ~HeldReader() { released = true; }

  std::future<Read> begin_reading_all(LogId log) {
    armed = true;
    auto read =
        std::async(std::launch::async, [this, log] { return shard->read(log, 0, 8 << 20); });
    REQUIRE(wait_until([this] { return held.load(); }));
    return read;
  }
  std::string first_segment() {
    std::vector<std::string> segments;
    REQUIRE(wait_until([&] {
      segments = files_in(directory.path() + "/segments", ".log");
      return segments.size() > 2;
    }));
    return segments.front();
  }
};

TEST_CASE_FIXTURE(HeldReader, "the scrubber takes for lost nothing that was copied while it read") {
  const std::string segment = first_segment();
  REQUIRE(shard->close());
  shard.reset();
  options.scrub_period_ms = 10;
  armed = true;
  shard = open_or_fail(options, disk);
  REQUIRE(wait_until([this] { return held.load(); }));
  REQUIRE(shard->drop_log(1));
  REQUIRE(wait_until([&] { return !std::filesystem::exists(segment); }));
  released = true;
  REQUIRE(wait_until([&] { return shard->status().scrubbed_us != 0; }));
  CHECK(shard->lost().empty());
  CHECK(read_all(*shard, 2, 0, kPayload) == kEnd);
}

TEST_CASE_FIXTURE(HeldReader, "a read ends when what it reads is given back meanwhile") {
  const std::string segment = first_segment();
  auto read = begin_reading_all(1);
  for (LogId log = 1; log <= 2; ++log) REQUIRE(shard->advance_start(log, kEnd));
  REQUIRE(wait_until([&] { return !std::filesystem::exists(segment); }));
  released = true;
  CHECK(read.wait_for(andyx::test::kGenerous) == std::future_status::ready);
  CHECK(shard->lost().empty());
  REQUIRE(shard->drop_log(1));  // ends one that would not
  const Read batches = read.get();
  CHECK((batches || batches.error().code == ErrorCode::kOffsetOutOfRange));
}

TEST_CASE_FIXTURE(HeldReader,
                  "one read never has both batches that were cut and those after them") {
  auto read = begin_reading_all(1);
  REQUIRE(shard->truncate(1, 1));
  for (Offset base = 1; base < kEnd; ++base)
    REQUIRE(append(*shard, 1, base, {.epoch = 2}) == ErrorCode::kOk);
  released = true;
  const Read batches = read.get();
  REQUIRE(batches);
  const auto epoch_of = [](const SharedBytes& bytes) {
    return batch::read_header(bytes.span())->main_epoch;
  };
  REQUIRE(batches->size() > 1);
  CHECK(epoch_of(batches->at(1)) == epoch_of(batches->back()));
}

TEST_CASE("a tail that is cut while it is read is not taken for lost") {
  const TempDir directory{TempDir::kMemory};
  const auto shard = open_or_fail({.directory = directory.path()});
  REQUIRE(append(*shard, 1, 0) == ErrorCode::kOk);
  std::atomic<int> refused{0};
  {
    const auto keep_reading = [&](const std::stop_token& stop) {
      while (!stop.stop_requested()) {
        if (!shard->read(1, 1, 1 << 20)) ++refused;
      }
    };
    const std::jthread one(keep_reading), other(keep_reading);
    for (int round = 0; round < 300; ++round) {
      REQUIRE(append(*shard, 1, 1) == ErrorCode::kOk);
      REQUIRE((round % 2 == 0 ? shard->truncate(1, 1).has_value()
                              : shard->reset_log(1, 1, {}).has_value()));
    }
  }
  CHECK(refused == 0);
  CHECK(shard->status().lost_changes == 0);
}

}  // namespace
}  // namespace andyx::storage::test
