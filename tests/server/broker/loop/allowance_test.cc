// What is used of a quota, by a clock of the test's own.
#include <doctest/doctest.h>

#include <algorithm>
#include <random>
#include <vector>

#include "protocol/base/limits.h"
#include "server/broker/loop/allowance.h"
#include "tests/seed.h"

namespace andyx::server {
namespace {

constexpr std::uint64_t kSecondNs = 1'000'000'000;
constexpr std::uint64_t kStart = 1'000 * kSecondNs;

TEST_CASE("a second's worth may be used at once, and what is over it waits for its time") {
  Allowance allowance("tenant shop");
  allowance.bound_by({.bytes_in = 1'000});
  CHECK(allowance.use(&Quotas::bytes_in, 1'000, kStart).until_ns <= kStart);
  const Allowance::Wait wait = allowance.use(&Quotas::bytes_in, 500, kStart);
  CHECK(wait.until_ns == kStart + kSecondNs / 2);
  CHECK(allowance.text_of(*wait.quota) == "quota-bytes-in=1000 of tenant shop");
  CHECK(allowance.use(&Quotas::bytes_out, 1'000'000, kStart).until_ns == 0);
  allowance.bound_by({});
  CHECK(allowance.use(&Quotas::bytes_in, 1'000'000, kStart).until_ns == 0);
}

TEST_CASE("who waits for a quota waits no more when it is another one") {
  Allowances all;
  const auto allowance = all.find("tenant shop", {.bytes_in = 1'000});
  const QuotaKey& quota = *allowance->use(&Quotas::bytes_in, 9'000, kStart).quota;
  CHECK(allowance->paid_ns(quota) == kStart + 8 * kSecondNs);
  CHECK(all.find("tenant shop", {.bytes_in = 1'000}) == allowance);
  CHECK(allowance->paid_ns(quota) == kStart + 8 * kSecondNs);
  CHECK(all.find("tenant shop", {.bytes_in = 2'000}) == allowance);
  CHECK(allowance->paid_ns(quota) == 0);
}

TEST_CASE("nobody waits longer than clients have patience") {
  Allowance allowance("user alice");
  allowance.bound_by({.bytes_out = 1});
  constexpr std::uint64_t kMost = limits::kMaxQuotaWaitMs * 1'000'000ull;
  for (int i = 0; i < 3; ++i)
    CHECK(allowance.use(&Quotas::bytes_out, limits::kMaxFrameBytes, kStart).until_ns ==
          kStart + kMost);
}

TEST_CASE("connections that wait as they are told use no more than the quota") {
  std::mt19937_64 random(andyx::test::printed_seed());
  const auto pick = [&](std::uint64_t least, std::uint64_t most) {
    return std::uniform_int_distribution<std::uint64_t>(least, most)(random);
  };
  const std::uint64_t quota = pick(1'000, 1'000'000);
  Allowance allowance("tenant shop");
  allowance.bound_by({.bytes_in = quota});
  std::vector<std::uint64_t> free_ns(pick(1, 10), kStart);  // of each connection
  std::uint64_t used = 0, now_ns = kStart;
  const std::uint64_t end_ns = kStart + 60 * kSecondNs;
  for (;;) {
    const auto next = std::ranges::min_element(free_ns);
    now_ns = std::max(now_ns, *next);
    if (now_ns >= end_ns) break;
    const std::uint64_t bytes = pick(1, quota / 10);
    used += bytes;
    *next = std::max(now_ns + 1, allowance.use(&Quotas::bytes_in, bytes, now_ns).until_ns);
  }
  // A second's worth at the beginning, and the last request of each.
  CHECK(used <= quota * 61 + free_ns.size() * quota / 10);
  CHECK(used >= quota * 60);
}

TEST_CASE("connections are counted, and one too many is refused until another has gone") {
  Allowance allowance("user alice");
  allowance.bound_by({.connections = 2});
  CHECK(allowance.connect());
  CHECK(allowance.connect());
  CHECK_FALSE(allowance.connect());
  allowance.disconnect();
  CHECK(allowance.connect());
  allowance.bound_by({});
  CHECK(allowance.connect());
}

TEST_CASE("all connections of an owner share what is left, and new ones begin where others ended") {
  Allowances all;
  CHECK(all.find("user bob", {}) == nullptr);
  const Quotas quotas{.requests = 10};
  const std::uint64_t now_ns = 1'000'000 * kSecondNs;
  all.find("user alice", quotas)->use(&Quotas::requests, 100, now_ns);
  for (int i = 0; i < 1'000; ++i) all.find("user " + std::to_string(i), quotas);
  CHECK(all.find("user alice", quotas)->use(&Quotas::requests, 10, now_ns).until_ns ==
        now_ns + 10 * kSecondNs);
}

}  // namespace
}  // namespace andyx::server
