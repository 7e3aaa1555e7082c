#include "server/core/partition/dedup_memory.h"

#include <algorithm>

#include "protocol/base/limits.h"

namespace andyx::server {

std::size_t DedupMemory::ids_for(std::uint64_t memory_limit_bytes) {
  return std::max<std::uint64_t>(memory_limit_bytes / 16, 40 * limits::kMiB) / kBytesPerId;
}

DedupMemory::Share::~Share() {
  if (ids_ != 0) pool_->exchange(tenant_, ids_, 0);
}

std::size_t DedupMemory::Share::resize(DedupMemory& pool, std::string_view tenant,
                                       std::size_t wanted) {
  if (ids_ == 0) {
    pool_ = &pool;
    tenant_ = tenant;
  }
  const std::size_t guaranteed = std::min<std::size_t>(wanted, limits::kGuaranteedDedupIds);
  ids_ = pool_->exchange(tenant_, ids_, wanted - guaranteed);
  return guaranteed + ids_;
}

std::size_t DedupMemory::exchange(const std::string& tenant, std::size_t held, std::size_t wanted) {
  const std::scoped_lock lock(mutex_);
  used_ids_ -= held;
  const auto shares = shares_.try_emplace(tenant).first;
  if (held == 0) ++shares->second;
  const std::size_t equal_part = max_ids_ / shares_.size() / shares->second;
  const std::size_t free = max_ids_ - std::min(used_ids_, max_ids_);
  const std::size_t granted = std::min(wanted, std::max(free, equal_part));
  used_ids_ += granted;
  if (granted == 0 && --shares->second == 0) shares_.erase(shares);
  return granted;
}

}  // namespace andyx::server
