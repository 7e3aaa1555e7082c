// Only the thread sanitizer can make this test fail; see protocol/net/duplicate_descriptor.h.
#include <atomic>
#include <thread>
#include <vector>

#include "tests/net/net_fixture.h"

namespace andyx::net {

TEST_CASE("a listener may reuse the numbers of descriptors that another event loop has closed") {
  constexpr int kAttempts = 4;
  const auto unused = claim_address({"127.0.0.1", 0}).value();
  std::vector<std::unique_ptr<Connecting>> attempts;
  std::atomic<int> failed{0};
  LoopThread client, server;
  REQUIRE(client.loop().post([&] {
    for (int i = 0; i < kAttempts; ++i) {
      attempts.push_back(connect(client.loop(), unused.address(), 60'000,
                                 [&](auto) { failed.fetch_add(1, std::memory_order_relaxed); }));
    }
  }));
  // Relaxed on purpose: only the kernel's table of descriptors orders the two threads.
  while (failed.load(std::memory_order_relaxed) < kAttempts) std::this_thread::yield();
  CHECK(
      server.on([&] { return listen(server.loop(), {"127.0.0.1", 0}, [](auto) {}).has_value(); }));
  client.on([&] { attempts.clear(); });
}

}  // namespace andyx::net
