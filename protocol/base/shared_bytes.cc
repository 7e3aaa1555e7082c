#include "protocol/base/shared_bytes.h"

#include <atomic>
#include <cassert>
#include <cstdlib>
#include <cstring>
#include <new>
#include <optional>
#include <utility>

#include "protocol/base/limits.h"
#include "protocol/base/slab_arena.h"

namespace andyx {

// The bytes follow the slab's own fields; 16 keeps them aligned as malloc would.
struct alignas(16) SharedBytes::Slab {
  using Arena = std::optional<SlabArena::Pages>;  // none: malloc

  std::atomic<std::uint32_t> holders{1};
  Arena arena;
  std::size_t capacity;

  Slab(std::size_t capacity_bytes, Arena from) : arena(from), capacity(capacity_bytes) {}
  std::uint8_t* bytes() { return reinterpret_cast<std::uint8_t*>(this + 1); }

  void acquire() { holders.fetch_add(1, std::memory_order_relaxed); }
  void release() {
    // A sole holder needs no atomic write: nobody is left who could race with it.
    if (holders.load(std::memory_order_acquire) == 1 ||
        holders.fetch_sub(1, std::memory_order_acq_rel) == 1) {
      give_back(this);
    }
  }
  static Slab* make(std::size_t capacity_bytes, Arena arena);
  static void give_back(Slab* slab);
};

namespace {

// Under a sanitizer every slab is one of its own, so that a late use is seen.
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
constexpr bool kPooled = false;
#elif defined(__has_feature)
constexpr bool kPooled = !__has_feature(address_sanitizer) && !__has_feature(thread_sanitizer);
#else
constexpr bool kPooled = true;
#endif

constexpr std::size_t kLeastPooledBytes = 32 * limits::kKiB, kMostPooledBytes = 2 * limits::kMiB;

constexpr std::size_t whole_pages(std::size_t bytes) {
  return (bytes + SharedBytes::kPageBytes - 1) / SharedBytes::kPageBytes * SharedBytes::kPageBytes;
}

// Never destroyed: slabs may end after them.
SlabArena& arena_of(SlabArena::Pages pages) {
  if (pages == SlabArena::Pages::kHuge) {
    static auto* const huge =
        new SlabArena(limits::kPagesArenaBytes, limits::kPagesPoolBytes, pages);
    return *huge;
  }
  static auto* const any = new SlabArena(limits::kSlabArenaBytes, limits::kSlabPoolBytes, pages);
  return *any;
}

}  // namespace

SharedBytes::Slab* SharedBytes::Slab::make(std::size_t capacity_bytes, Arena arena) {
  void* memory = kPooled && arena ? arena_of(*arena).take(sizeof(Slab) + capacity_bytes) : nullptr;
  if (memory != nullptr) return new (memory) Slab(capacity_bytes, arena);
  memory = std::malloc(sizeof(Slab) + capacity_bytes);
  if (memory == nullptr) std::abort();
  return new (memory) Slab(capacity_bytes, std::nullopt);
}

void SharedBytes::Slab::give_back(Slab* slab) {
  if (!slab->arena) return std::free(slab);
  arena_of(*slab->arena).give_back(slab, sizeof(Slab) + slab->capacity);
}

SharedBytes::SharedBytes(Slab* slab, std::uint8_t* data, std::size_t size)
    : slab_(slab), data_(data), size_(size) {}

SharedBytes::SharedBytes(const SharedBytes& other) noexcept
    : slab_(other.slab_), data_(other.data_), size_(other.size_) {
  if (slab_ != nullptr) slab_->acquire();
}

SharedBytes::SharedBytes(SharedBytes&& other) noexcept
    : slab_(std::exchange(other.slab_, nullptr)),
      data_(std::exchange(other.data_, nullptr)),
      size_(std::exchange(other.size_, 0)) {}

SharedBytes& SharedBytes::operator=(SharedBytes other) noexcept {
  std::swap(slab_, other.slab_);
  std::swap(data_, other.data_);
  std::swap(size_, other.size_);
  return *this;
}

SharedBytes::~SharedBytes() {
  if (slab_ != nullptr) slab_->release();
}

SharedBytes SharedBytes::allocate(std::size_t size_bytes) {
  if (size_bytes == 0) return {};
  const bool large = kPooled && size_bytes >= kLeastPooledBytes && size_bytes <= kMostPooledBytes;
  Slab* slab = large ? Slab::make(whole_pages(size_bytes), SlabArena::Pages::kAny)
                     : Slab::make(size_bytes, std::nullopt);
  return {slab, slab->bytes(), size_bytes};
}

SharedBytes SharedBytes::allocate_pages(std::size_t least_bytes) {
  const std::size_t size_bytes = whole_pages(least_bytes);
  Slab* slab = Slab::make(size_bytes + kPageBytes, SlabArena::Pages::kHuge);
  const auto address = reinterpret_cast<std::uintptr_t>(slab->bytes());
  return {slab, slab->bytes() + (whole_pages(address) - address), size_bytes};
}

SharedBytes SharedBytes::copy_of(ByteSpan bytes) {
  auto copy = allocate(bytes.size());
  if (!bytes.empty()) std::memcpy(copy.data_, bytes.data(), bytes.size());
  return copy;
}

SharedBytes SharedBytes::slice(std::size_t offset, std::size_t size_bytes) const {
  assert(offset <= size_ && size_bytes <= size_ - offset);
  if (slab_ == nullptr) return {};
  slab_->acquire();
  return {slab_, data_ + offset, size_bytes};
}

std::size_t SharedBytes::charged_bytes() const { return slab_ == nullptr ? 0 : slab_->capacity; }

bool SharedBytes::unique() const {
  return slab_ == nullptr || slab_->holders.load(std::memory_order_acquire) == 1;
}

}  // namespace andyx
