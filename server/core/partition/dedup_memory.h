// Divides a node's memory for message ids among its partitions. All ids together can take the
// memory limit, because earlier versions kept limits::kBaseDedupIds in every partition. The ids
// that a partition has beyond that number must also fit into a smaller pool.
//
// If a pool is full, tenants get equal parts of it, and so do the partitions of a tenant that has
// used up its part. A partition below its part can overdraw the pool until a larger one has been
// resized.
//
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

  struct Limits {
    std::size_t all_ids = 0, extra_ids = 0;
  };
  // The extra ids get 1/16 of the limit, but enough for ten minutes at 1,000 ids per second.
  static Limits limits_for(std::uint64_t memory_limit_bytes);
  explicit DedupMemory(Limits limits) : all_(limits.all_ids), extra_(limits.extra_ids) {}

  // Returns how much more memory the ids use than the pool of extra ids has.
  std::size_t excess_bytes() const;

  // What one partition has taken from a DedupMemory, which must outlive it.
  class Share {
   public:
    Share() = default;
    Share(const Share&) = delete;
    Share& operator=(const Share&) = delete;
    ~Share();

    bool is_empty() const { return ids_ == 0; }
    // Returns how many of `wanted` ids the partition may keep.
    std::size_t resize(DedupMemory& memory, std::string_view tenant, std::size_t wanted);

   private:
    DedupMemory* memory_ = nullptr;
    std::string tenant_;
    std::size_t ids_ = 0;
  };

 private:
  class Pool {
   public:
    explicit Pool(std::size_t max_ids) : max_ids_(max_ids) {}

    std::size_t max_ids() const { return max_ids_; }
    std::size_t used_ids() const { return used_ids_; }
    // Replaces a share of `held` ids, and returns its new size.
    std::size_t exchange(const std::string& tenant, std::size_t held, std::size_t wanted);

   private:
    struct Use {
      std::size_t shares = 0, ids = 0;
    };

    std::size_t max_ids_;
    std::size_t used_ids_ = 0;
    std::map<std::string, Use, std::less<>> tenants_;  // those with nonempty shares
  };

  // Does the same as Pool::exchange() in both pools.
  std::size_t exchange(const std::string& tenant, std::size_t held, std::size_t wanted);

  mutable std::mutex mutex_;
  Pool all_, extra_;
};

}  // namespace andyx::server
