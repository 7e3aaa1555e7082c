#include "protocol/base/slab_arena.h"

#include <sys/mman.h>

#include <iterator>

namespace andyx {

SlabArena::SlabArena(std::size_t size_bytes, std::size_t spare_bytes, Pages pages)
    : size_bytes_(size_bytes),
      spare_bytes_(spare_bytes),
      page_bytes_(pages == Pages::kHuge ? kHugePageBytes : kOtherPageBytes),
      mapped_(::mmap(nullptr, size_bytes + page_bytes_, PROT_READ | PROT_WRITE,
                     MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0)) {
  if (mapped_ == MAP_FAILED) return;
  users_.resize(size_bytes / page_bytes_);
  begin_ = static_cast<std::uint8_t*>(mapped_) + page_bytes_ -
           reinterpret_cast<std::uintptr_t>(mapped_) % page_bytes_;
  if (pages == Pages::kHuge) ::madvise(begin_, size_bytes, MADV_HUGEPAGE);
  add_hole(0, size_bytes);
}

SlabArena::~SlabArena() {
  if (begin_ != nullptr) ::munmap(mapped_, size_bytes_ + page_bytes_);
}

void* SlabArena::take(std::size_t size_bytes) {
  const std::lock_guard lock(mutex_);
  const auto smallest = by_size_.lower_bound({size_bytes, 0});
  if (smallest == by_size_.end()) return nullptr;
  const auto [hole_bytes, at] = *smallest;
  remove_hole(holes_.find(at));
  if (hole_bytes > size_bytes) add_hole(at + size_bytes, hole_bytes - size_bytes);
  for (std::size_t page = at / page_bytes_; page * page_bytes_ < at + size_bytes; ++page) {
    if (users_[page]++ == 0) spare_pages_.erase(page);
  }
  return begin_ + at;
}

void SlabArena::give_back(void* memory, std::size_t size_bytes) {
  auto at = static_cast<std::size_t>(static_cast<std::uint8_t*>(memory) - begin_);
  std::size_t end = at + size_bytes;
  const std::lock_guard lock(mutex_);
  for (std::size_t page = at / page_bytes_; page * page_bytes_ < end; ++page) {
    if (--users_[page] == 0) spare_pages_.insert(page);
  }
  if (const auto after = holes_.find(end); after != holes_.end()) {
    end += after->second;
    remove_hole(after);
  }
  if (const auto after = holes_.lower_bound(at); after != holes_.begin()) {
    if (const auto before = std::prev(after); before->first + before->second == at) {
      at = before->first;
      remove_hole(before);
    }
  }
  add_hole(at, end - at);
  release_spare_pages();
}

void SlabArena::add_hole(std::size_t at, std::size_t size_bytes) {
  holes_.emplace(at, size_bytes);
  by_size_.emplace(size_bytes, at);
}

void SlabArena::remove_hole(Holes::iterator hole) {
  by_size_.erase({hole->second, hole->first});
  holes_.erase(hole);
}

// The last ones: holes are used from their begin.
void SlabArena::release_spare_pages() {
  while (spare_pages_.size() * page_bytes_ > spare_bytes_) {
    const std::size_t page = *spare_pages_.rbegin();
    spare_pages_.erase(page);
    ::madvise(begin_ + page * page_bytes_, page_bytes_, MADV_DONTNEED);
  }
}

}  // namespace andyx
