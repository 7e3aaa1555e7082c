#include "storage/background_rate.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <chrono>
#include <string>
#include <vector>

#include "storage/background_budget.h"
#include "storage/paced_table.h"
#include "tests/storage/support/fault_fs.h"
#include "tests/storage/support/open.h"

namespace andyx::storage::background_rate_test {
namespace {

using namespace std::chrono_literals;
using Duration = BackgroundBudget::Duration;

constexpr double kMiB = 1 << 20;
Duration model_time = 1h;

// A volume that transfers a burst of 50 ms immediately, and then throttles all requests.
struct Volume {
  double bytes_per_second = 0;
  Duration spent_until{};

  Duration end_of(double bytes) {
    spent_until = std::max<Duration>(spent_until, model_time - 50ms) +
                  std::chrono::duration_cast<Duration>(1s * (bytes / bytes_per_second));
    return std::max(spent_until, model_time) + 800us;
  }
};

struct Outcome {
  double job_mib_per_second = 0;
  Duration p99_commit{};
};

// Runs a job in steps of 4 MiB for a minute, while producers commit 12 MiB per second.
Outcome run(double volume_mib_per_second, double min_share, bool charges_bytes = true) {
  constexpr Duration kCommitPeriod = 4ms, kTotal = 60s;
  BackgroundBudget budget([] { return model_time; });
  Volume volume{.bytes_per_second = volume_mib_per_second * kMiB};
  std::vector<Duration> waits;
  Duration commit_began = model_time, commit_ends = volume.end_of(0);
  Duration step_begins = model_time + 1s, step_ends = Duration::max();
  double steps = 0;
  for (const Duration end = model_time + kTotal; model_time < end; model_time += 100us) {
    if (model_time >= commit_ends) {
      waits.push_back(model_time - commit_began);
      budget.count_commit(waits.back());
      commit_ends = Duration::max();
    }
    if (commit_ends == Duration::max() && model_time >= commit_began + kCommitPeriod) {
      commit_ends = volume.end_of(
          12 * kMiB * (std::chrono::duration<double>(model_time - commit_began).count()));
      commit_began = model_time;
    }
    if (model_time >= step_ends) {
      ++steps;
      step_begins = model_time +
                    budget.charge(model_time - step_begins, min_share, charges_bytes ? 4 << 20 : 0);
      step_ends = Duration::max();
    }
    if (step_ends == Duration::max() && model_time >= step_begins)
      step_ends = volume.end_of(4 * kMiB);
  }
  std::ranges::sort(waits);
  return {4 * steps / (kTotal / 1s), waits[waits.size() * 99 / 100]};
}

}  // namespace

TEST_CASE("on a throttled volume, commits wait less if the bytes of background work are charged") {
  const Outcome outcome = run(125, 0);
  CHECK(outcome.p99_commit < run(125, 0, false).p99_commit * 2 / 3);
  CHECK(outcome.job_mib_per_second > 60);
}

TEST_CASE("the rate of background work grows on a fast disk") {
  CHECK(run(2'000, 0).job_mib_per_second > 500);
}

TEST_CASE("a job keeps the rate of its minimum share although commits are slow") {
  CHECK(run(60, 0.25).job_mib_per_second > 39);
  CHECK(run(125, 1).job_mib_per_second > 105);
}

TEST_CASE("bytes cost nothing once producers have stopped") {
  BackgroundRate rate;
  CHECK(rate.charge(1 << 20, 1ms, 1h) < 1h);
  rate.count_commit(1ms, 1h);
  CHECK(rate.charge(1 << 20, 1ms, 1h) > 1h + 20ms);
  CHECK(rate.charge(1 << 20, 1ms, 1h + 2s) < 1h);
}

TEST_CASE("a table is written with pauses while producers commit, unless the flush is urgent") {
  const test::TempDir directory(test::TempDir::kMemory);
  const auto pace = std::make_shared<TablePace>();
  pace->budget = std::make_shared<BackgroundBudget>([] { return model_time; });
  const auto pause_for_table = [&] {
    const std::string path = directory.path() + "/000001.sst", bytes((1 << 20) + 100, 'x');
    std::unique_ptr<rocksdb::FSWritableFile> file;
    REQUIRE(rocksdb::FileSystem::Default()->NewWritableFile(path, {}, &file, nullptr).ok());
    PacedTable table(std::move(file), pace);
    const Duration before = pace->budget->paused();
    REQUIRE(table.Append(bytes, {}, nullptr).ok());
    REQUIRE(table.Close({}, nullptr).ok());
    CHECK(test::read_file(path) == bytes);
    return pace->budget->paused() - before;
  };
  CHECK(pause_for_table() == 0us);
  pace->budget->count_commit(1ms);
  CHECK(pause_for_table() > 40ms);
  pace->is_urgent = true;
  CHECK(pause_for_table() == 0us);
}

}  // namespace andyx::storage::background_rate_test
