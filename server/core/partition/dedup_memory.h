// Divides a node's memory for message ids among its partitions. Each partition can always keep
// limits::kGuaranteedDedupIds, and the ids beyond those come from this pool. If the pool is full,
// tenants get equal parts of it, and so do the partitions of a tenant that need it.
//
// A partition below its part can overdraw the pool until a larger one has been resized.
// Thread: any. A Share belongs to one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <string_view>

namespace andyx::server {

class DedupMemory {
 public:
  // An entry of DedupWindow, its node in the hash table, and its bucket.
  static constexpr std::size_t kBytesPerId = 80;

  // The pool has 1/16 of the limit, but enough for ten minutes at 1,000 ids per second.
  static std::size_t ids_for(std::uint64_t memory_limit_bytes);
  explicit DedupMemory(std::size_t max_ids) : max_ids_(max_ids) {}

  // What one partition has taken from a pool, which must outlive it.
  class Share {
   public:
    Share() = default;
    Share(const Share&) = delete;
    Share& operator=(const Share&) = delete;
    ~Share();

    bool is_empty() const { return ids_ == 0; }
    // Returns how many of `wanted` ids the partition may keep, including the guaranteed ones.
    std::size_t resize(DedupMemory& pool, std::string_view tenant, std::size_t wanted);

   private:
    DedupMemory* pool_ = nullptr;
    std::string tenant_;
    std::size_t ids_ = 0;
  };

 private:
  // Replaces a share of `held` ids, and returns its new size.
  std::size_t exchange(const std::string& tenant, std::size_t held, std::size_t wanted);

  const std::size_t max_ids_;
  std::mutex mutex_;
  std::size_t used_ids_ = 0;
  std::map<std::string, std::size_t, std::less<>> shares_;  // the nonempty ones of each tenant
};

}  // namespace andyx::server
