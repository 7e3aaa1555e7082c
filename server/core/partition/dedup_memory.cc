#include "server/core/partition/dedup_memory.h"

#include <algorithm>

#include "protocol/base/limits.h"

namespace andyx::server {
namespace {

std::size_t ids_beyond(std::size_t ids, std::size_t limit) { return ids - std::min(ids, limit); }

}  // namespace

DedupMemory::Limits DedupMemory::limits_for(std::uint64_t memory_limit_bytes) {
  const auto extra_bytes = std::max<std::uint64_t>(memory_limit_bytes / 16, 40 * limits::kMiB);
  return {.all_ids = memory_limit_bytes / kBytesPerId, .extra_ids = extra_bytes / kBytesPerId};
}

std::size_t DedupMemory::excess_bytes() const {
  const std::scoped_lock lock(mutex_);
  return ids_beyond(all_.used_ids(), extra_.max_ids()) * kBytesPerId;
}

DedupMemory::Share::~Share() {
  if (ids_ != 0) memory_->exchange(tenant_, ids_, 0);
}

std::size_t DedupMemory::Share::resize(DedupMemory& memory, std::string_view tenant,
                                       std::size_t wanted) {
  if (ids_ == 0) {
    memory_ = &memory;
    tenant_ = tenant;
  }
  ids_ = memory_->exchange(tenant_, ids_, wanted);
  return ids_;
}

std::size_t DedupMemory::exchange(const std::string& tenant, std::size_t held, std::size_t wanted) {
  constexpr std::size_t kBase = limits::kBaseDedupIds;
  const std::scoped_lock lock(mutex_);
  const std::size_t extra =
      extra_.exchange(tenant, ids_beyond(held, kBase), ids_beyond(wanted, kBase));
  const std::size_t granted = all_.exchange(tenant, held, std::min(wanted, kBase) + extra);
  if (const std::size_t used = ids_beyond(granted, kBase); used < extra)
    extra_.exchange(tenant, extra, used);
  return granted;
}

std::size_t DedupMemory::Pool::exchange(const std::string& tenant, std::size_t held,
                                        std::size_t wanted) {
  if (held == 0 && wanted == 0) return 0;
  const auto found = tenants_.try_emplace(tenant).first;
  Use& use = found->second;
  used_ids_ -= held;
  use.ids -= held;
  if (held == 0) ++use.shares;
  const std::size_t tenant_part = max_ids_ / tenants_.size();
  const std::size_t granted =
      std::min(wanted, std::max({ids_beyond(max_ids_, used_ids_), ids_beyond(tenant_part, use.ids),
                                 tenant_part / use.shares}));
  used_ids_ += granted;
  use.ids += granted;
  if (granted == 0 && --use.shares == 0) tenants_.erase(found);
  return granted;
}

}  // namespace andyx::server
