#include "server/runtime/read_pool.h"

#include <doctest/doctest.h>

#include <atomic>
#include <latch>
#include <string>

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
  CHECK(pool.is_busy());
  for (int i = 0; i < 2; ++i) pool.submit_background([&] { order += 'b'; });
  for (unsigned i = 0; i < ReadPool::kMaxOvertakes + 2; ++i) pool.submit([&] { order += 'f'; });
  released.count_down();
  pool.stop();
  CHECK(order == std::string(ReadPool::kMaxOvertakes, 'f') + "bffb");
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
  CHECK_FALSE(pool.is_busy());
  for (int i = 0; i < 3; ++i) CHECK(pool.submit([&] { concurrent.arrive_and_wait(); }));
  pool.stop();
  CHECK(finished.load() == accepted);
}

}  // namespace
}  // namespace andyx::server
