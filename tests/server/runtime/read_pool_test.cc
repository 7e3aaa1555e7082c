#include "server/runtime/read_pool.h"

#include <doctest/doctest.h>

#include <atomic>
#include <latch>
#include <string>

#include "storage/background_budget.h"

namespace andyx::server {
namespace {

TEST_CASE("background reads wait for the others, but do not starve") {
  std::latch started(1), released(1);
  std::string order;
  ReadPool pool(1, 100);
  pool.submit([&] {
    started.count_down();
    released.wait();
  });
  started.wait();
  for (int i = 0; i < 2; ++i) pool.submit_background([&] { order += 'b'; });
  for (unsigned i = 0; i < ReadPool::kMaxOvertakes + 2; ++i) pool.submit([&] { order += 'f'; });
  released.count_down();
  pool.stop();
  CHECK(order == std::string(ReadPool::kMaxOvertakes, 'f') + "bffb");
}

TEST_CASE("only the reads that a client waits for reduce the budget for background work") {
  static std::atomic<std::int64_t> now_us;
  for (const bool is_background : {false, true}) {
    storage::BackgroundBudget budget([] { return std::chrono::microseconds(now_us); });
    ReadPool pool(1, 8, "andyx-read", &budget);
    const auto read = [] { now_us += 100'000; };
    REQUIRE((is_background ? pool.submit_background(read) : pool.submit(read)));
    pool.stop();
    CHECK(budget.charge(std::chrono::milliseconds(1), 0).count() == (is_background ? 0 : 5'000));
  }
}

TEST_CASE("a job that is charged to the budget for background work does not also reduce it") {
  static std::atomic<std::int64_t> now_us;
  storage::BackgroundBudget budget([] { return std::chrono::microseconds(now_us); });
  ReadPool pool(1, 8, "andyx-read", &budget);
  REQUIRE(pool.submit_paced([] { now_us += 100'000; }));
  pool.stop();
  CHECK(budget.charge(std::chrono::milliseconds(1), 0).count() == 0);
}

TEST_CASE("background reads leave threads and room in the queue to the others") {
  std::latch concurrent(3);
  std::atomic<int> finished = 0;
  ReadPool pool(4, 8);
  const auto blocked = [&] {
    concurrent.wait();
    ++finished;
  };
  int accepted = 0;
  while (pool.submit_background(blocked)) ++accepted;
  for (int i = 0; i < 3; ++i) CHECK(pool.submit([&] { concurrent.arrive_and_wait(); }));
  pool.stop();
  CHECK(finished.load() == accepted);
}

TEST_CASE("large reads leave a quarter of the threads to small ones") {
  std::latch started(6), concurrent(2);
  std::atomic<int> running = 0;
  ReadPool pool(8, 100);
  for (int i = 0; i < 20; ++i) {
    REQUIRE(pool.submit_read(ReadPool::kMaxSmallReadBytes + 1, [&] {
      if (++running <= 6) started.count_down();
      concurrent.wait();
    }));
  }
  started.wait();
  for (int i = 0; i < 2; ++i)
    CHECK(pool.submit_read(ReadPool::kMaxSmallReadBytes, [&] { concurrent.arrive_and_wait(); }));
  pool.stop();
  CHECK(running.load() == 20);
}

TEST_CASE("large and small reads take turns if no thread is free") {
  std::latch started(1), released(1);
  std::string order;
  ReadPool pool(1, 100);
  pool.submit([&] {
    started.count_down();
    released.wait();
  });
  started.wait();
  for (int i = 0; i < 4; ++i)
    pool.submit_read(ReadPool::kMaxSmallReadBytes + 1, [&] { order += 'L'; });
  for (int i = 0; i < 3; ++i) pool.submit_read(1, [&] { order += 's'; });
  released.count_down();
  pool.stop();
  CHECK(order == "sLsLsLL");
}

}  // namespace
}  // namespace andyx::server
