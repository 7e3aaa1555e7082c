#include "protocol/base/slab_arena.h"

#include <doctest/doctest.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <random>
#include <span>
#include <vector>

#include "tests/seed.h"

namespace andyx {
namespace {

constexpr std::size_t kArenaPage = SlabArena::kHugePageBytes;

std::size_t resident_bytes(void* memory, std::size_t size_bytes) {
  const auto page = static_cast<std::size_t>(::sysconf(_SC_PAGESIZE));
  std::vector<unsigned char> pages(size_bytes / page);
  REQUIRE(::mincore(memory, size_bytes, pages.data()) == 0);
  return page * static_cast<std::size_t>(
                    std::ranges::count_if(pages, [](int in) { return (in & 1) != 0; }));
}

TEST_CASE("an arena keeps no more unused memory than its spare pages") {
  SlabArena arena(8 * kArenaPage, 2 * kArenaPage, SlabArena::Pages::kHuge);
  void* const all = arena.take(8 * kArenaPage);
  REQUIRE(all != nullptr);
  CHECK(arena.take(16) == nullptr);
  std::memset(all, 1, 8 * kArenaPage);
  arena.give_back(all, 8 * kArenaPage);
  CHECK(resident_bytes(all, 8 * kArenaPage) == 2 * kArenaPage);
}

TEST_CASE("a few slabs that outlive a burst do not keep the memory between them") {
  constexpr std::size_t kSlab = 64 << 10, kAll = 8 * kArenaPage;
  SlabArena arena(kAll, 0, SlabArena::Pages::kAny);
  std::vector<void*> slabs;
  while (void* const slab = arena.take(kSlab)) slabs.push_back(std::memset(slab, 1, kSlab));
  REQUIRE(slabs.size() == 256);
  ::madvise(slabs[0], kAll, MADV_NOHUGEPAGE);  // or the kernel may fill them again
  for (std::size_t i = 0; i < slabs.size(); ++i) {
    if (i % 32 != 0) arena.give_back(slabs[i], kSlab);
  }
  CHECK(resident_bytes(slabs[0], kAll) == 8 * kSlab);
}

TEST_CASE("an arena whose addresses are refused has no room") {
  SlabArena arena(std::size_t{1} << 62, 0, SlabArena::Pages::kAny);
  CHECK(arena.take(16) == nullptr);
}

TEST_CASE("slabs of an arena keep their bytes while others come and go, and leave one hole") {
  const auto seed = andyx::test::printed_seed();
  std::mt19937 random(seed);
  SlabArena arena(4 * kArenaPage, 0, SlabArena::Pages::kAny);
  std::vector<std::span<char>> slabs(12);
  const auto drop = [&](std::size_t i) {
    if (slabs[i].empty()) return;
    const std::vector<char> own(slabs[i].size(), static_cast<char>(i + 1));
    REQUIRE(std::memcmp(own.data(), slabs[i].data(), own.size()) == 0);
    arena.give_back(slabs[i].data(), slabs[i].size());
    slabs[i] = {};
  };
  for (int step = 0; step < 500; ++step) {
    const std::size_t i = random() % slabs.size(), size = 16 * (1 + random() % 100'000);
    drop(i);
    if (void* const memory = arena.take(size))
      slabs[i] = {static_cast<char*>(std::memset(memory, static_cast<int>(i + 1), size)), size};
  }
  for (std::size_t i = 0; i < slabs.size(); ++i) drop(i);
  CHECK(arena.take(4 * kArenaPage) != nullptr);
}

}  // namespace
}  // namespace andyx
