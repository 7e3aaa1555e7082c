#include "storage/read_pace.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "storage/database.h"
#include "storage/direct_writer.h"
#include "storage/steady_time.h"
#include "tests/skip.h"
#include "tests/storage/support/interleaved.h"
#include "tests/storage/support/read_hook.h"

namespace andyx::storage::read_pace_test {
namespace {

using namespace std::chrono_literals;
using Duration = ReadPace::Duration;

constexpr double kMiB = 1 << 20;
constexpr std::uint64_t kStepBytes = ReadPace::kMinStepBytes;

Duration time_for(double bytes, double mib_per_second) {
  return std::chrono::duration_cast<Duration>(1s * (bytes / kMiB / mib_per_second));
}

struct Outcome {
  Duration median_commit{}, p99_commit{};
  double read_mib_per_second = 0, written_mib_per_second = 0;
  bool was_limited = false;
};

// A volume that transfers a burst of 50 ms immediately, and then throttles all requests. Each
// commit makes three requests in a row, and writes what producers have sent since the last one.
struct Replay {
  static constexpr int kRequestsPerCommit = 3;

  double volume_mib_per_second = 125, producer_mib_per_second = 10;
  Duration latency = 1ms;
  bool obeys_pace = true;
  ReadPace pace;
  Duration now = 1h, spent_until{};
  Duration commit_began = now, request_ends = now;
  int requests = 0;
  double commit_bytes = 0;

  Duration end_of(double bytes) {
    spent_until =
        std::max<Duration>(spent_until, now - 50ms) + time_for(bytes, volume_mib_per_second);
    return std::max(spent_until, now) + latency;
  }

  void begin_commit() {
    const std::chrono::duration<double> since = now - std::exchange(commit_began, now);
    commit_bytes = std::min(producer_mib_per_second * since.count(), 4.0) * kMiB;
    pace.begin_commit(now);
    requests = 0;
  }

  Outcome run(std::size_t readers, Duration duration) {
    Outcome outcome;
    std::vector<Duration> waits, read_ends(readers);
    Duration read_starts = Duration::max();
    const double seconds = std::chrono::duration<double>(duration).count();
    for (const Duration end = now + duration; now < end; now += 100us) {
      if (now >= request_ends && requests == kRequestsPerCommit) {
        waits.push_back(now - commit_began);
        pace.count_commit(waits.back(), static_cast<std::uint64_t>(commit_bytes), now);
        outcome.written_mib_per_second += commit_bytes / kMiB / seconds;
        begin_commit();
      }
      if (now >= request_ends) request_ends = end_of(requests++ == 0 ? commit_bytes : 4'096);
      const auto idle = std::ranges::find_if(read_ends, [&](Duration each) { return each <= now; });
      if (idle == read_ends.end()) continue;
      if (read_starts == Duration::max()) read_starts = now + pace.charge(kStepBytes, now);
      if (obeys_pace && now < read_starts) continue;
      read_starts = Duration::max();
      *idle = end_of(kStepBytes);
      outcome.read_mib_per_second += kStepBytes / kMiB / seconds;
      outcome.was_limited = outcome.was_limited || pace.step_bytes(now) != 0;
    }
    std::ranges::sort(waits);
    outcome.median_commit = waits[waits.size() / 2];
    outcome.p99_commit = waits[waits.size() * 99 / 100];
    return outcome;
  }
};

// Lowers the rate to its minimum, with commits that end at `end`.
void slow_down(ReadPace& pace, Duration end) {
  for (const Duration now : {end - 100ms, end}) {
    pace.charge(1, now);
    pace.count_commit(now == end ? 1ms : 100ms, 100, now);
  }
  pace.charge(1, end);
  pace.count_commit(100ms, 100, end + 100ms);
}

// Sets a low limit that outlasts a slow test.
void limit_for_an_hour(ReadPace& pace) {
  const Duration now(steady_us());
  slow_down(pace, now - 100ms);
  pace.count_commit(1h, 100, now + 1h);
  REQUIRE(pace.step_bytes(now) == kStepBytes);
}

}  // namespace

TEST_CASE_FIXTURE(Replay, "a replay gets most of a throttled volume, and commits stay short") {
  SUBCASE("producers start first") { run(0, 5s); }
  SUBCASE("the replay starts first") { run(16, 5s); }
  const Outcome outcome = run(16, 60s);
  CHECK(outcome.median_commit < 4ms);
  CHECK(outcome.p99_commit < 20ms);
  CHECK(outcome.read_mib_per_second > 95);
  CHECK(pace.step_bytes(now + 2s) == 0);
  run(0, 5s);
  CHECK(pace.step_bytes(now) == 0);

  obeys_pace = false;
  CHECK(run(16, 10s).median_commit > 80ms);
}

TEST_CASE_FIXTURE(Replay, "reads are not limited if they do not slow commits down") {
  volume_mib_per_second = 20'000;
  SUBCASE("a fast disk") {}
  SUBCASE("a disk whose syncs are always slow") { latency = 20ms; }
  run(0, 5s);
  CHECK_FALSE(run(16, 10s).was_limited);
}

TEST_CASE_FIXTURE(Replay,
                  "a replay regains its rate if commits have become slow for another reason") {
  volume_mib_per_second = 1'000;
  run(0, 5s);
  run(16, 5s);
  latency = 10ms;
  run(16, 15s);
  CHECK(run(16, 10s).read_mib_per_second > 350);
}

TEST_CASE_FIXTURE(Replay, "a replay can catch up with producers that would use the whole volume") {
  producer_mib_per_second = 120;
  run(0, 5s);
  const Outcome outcome = run(16, 60s);
  CHECK(outcome.read_mib_per_second > 1.5 * outcome.written_mib_per_second);
  CHECK(outcome.written_mib_per_second > 30);
}

TEST_CASE("the writes that a stall has held back do not lift the limit on reads") {
  ReadPace pace;
  slow_down(pace, 1h);
  pace.count_commit(1ms, 10 << 20, 1h + 200ms);
  pace.charge(1 << 20, 1h + 200ms);
  CHECK(pace.charge(1, 1h + 200ms) > 20ms);
}

TEST_CASE("occasional commits do not keep the limit of an earlier replay") {
  ReadPace pace;
  slow_down(pace, 1h);
  REQUIRE(pace.step_bytes(1h + 200ms) == kStepBytes);
  pace.count_commit(1ms, 100, 1h + 2s);
  CHECK(pace.step_bytes(1h + 2s) == 0);
}

TEST_CASE("a reader does not wait for the turns of all earlier ones") {
  constexpr int kReaders = 64;
  ReadPace pace;
  limit_for_an_hour(pace);
  pace.charge(1ULL << 40, Duration(steady_us()));
  std::vector<Duration> waits(kReaders);
  {
    std::vector<std::jthread> readers;
    readers.reserve(kReaders);
    for (Duration& waited : waits)
      readers.emplace_back([&] { waited = pace.await_turn(1ULL << 40); });
  }
  CHECK(std::ranges::min(waits) >= ReadPace::kMaxWait);
  CHECK(std::ranges::max(waits) < kReaders * ReadPace::kMaxWait * 3 / 4);
  CHECK(pace.total_wait() == std::ranges::fold_left(waits, Duration(), std::plus()));
}

TEST_CASE("concurrent readers share the rate, and a large read delays the next one only briefly") {
  constexpr int kReaders = 4;
  ReadPace pace;
  limit_for_an_hour(pace);
  const Duration began(steady_us());
  pace.charge(1ULL << 40, began);
  CHECK(pace.charge(1, began) == ReadPace::kMaxWait);
  {
    std::vector<std::jthread> readers(kReaders);
    for (std::jthread& reader : readers) reader = std::jthread([&] { pace.await_turn(1 << 20); });
  }
  CHECK(Duration(steady_us()) - began > ReadPace::kMaxWait + ((kReaders - 1) * 25ms));
}

TEST_CASE("limited reads get every batch, and prefetch only as far as one step reaches") {
  const test::TempDir on_disk;
  if (!suits_direct_io(on_disk.path())) {
    andyx::test::skip_case("the temporary directory is on neither ext4 nor XFS");
    return;
  }
  test::Interleaved store;
  store.options.directory = on_disk.path() + "/data";
  store.options.sorts_generations = false;
  store.fill_small_generation();
  const Generation generation = store.shard->status().generation;
  store.open();
  store.shard.reset();

  const auto hook = std::make_shared<test::ReadHook>();
  const auto database = Database::open(hook,
                                       {.path = store.options.directory + "/db",
                                        .segments_path = store.options.directory + "/segments",
                                        .generation_bytes = store.options.generation_bytes},
                                       {.failed = [](const std::string& why) { FAIL(why); },
                                        .flushed = [] {},
                                        .segment_kept = [] {}})
                            .value();
  Segments& segments = database->segments();
  ReadPace& pace = segments.read_pace();
  limit_for_an_hour(pace);
  const RunRow row = database->runs_of(generation).value().at(7);
  for (const auto& [file, bytes] : segments.kept()) segments.forget_cached(file);

  // A read calls both hooks, and a prefetch only the second one.
  int requests = 0, most_requests = 0;
  hook->on_read = [&](const std::string& path) {
    if (path.ends_with(".log")) most_requests = std::max(most_requests, std::exchange(requests, 0));
  };
  hook->on_request = [&](const std::string& path, std::size_t) {
    requests += path.ends_with(".log") ? 1 : 0;
  };
  batch::RunWriter out(batch::Form::kStored);
  Offset next = 0;
  Database::Damage damage;
  pace.charge(1ULL << 40, Duration(steady_us()));
  SUBCASE("a consumer waits, and gets one step once it has waited long enough") {
    Duration throttled{};
    REQUIRE(database->read_run(row.log, row.run, next, 1 << 20, out, damage, &throttled));
    CHECK(throttled >= ReadPace::kMaxWait);
    CHECK(pace.total_wait() == throttled);
    CHECK(next == test::Interleaved::kPerBatch * kStepBytes / ReadPace::kOperationBytes);
    while (next < store.end) {
      throttled = {};
      REQUIRE(database->read_run(row.log, row.run, next, 1 << 20, out, damage, &throttled));
    }
  }
  SUBCASE("other readers do not wait") {
    REQUIRE(database->read_run(row.log, row.run, next, 1 << 20, out, damage));
    CHECK(pace.total_wait() == Duration(0));
  }
  CHECK(next == store.end);
  CHECK(out.take().size() == store.end / test::Interleaved::kPerBatch);
  CHECK(most_requests == kStepBytes / ReadPace::kOperationBytes);
}

}  // namespace andyx::storage::read_pace_test
