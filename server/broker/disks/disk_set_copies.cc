// The part of DiskSet that records earlier copies and their marks.
#include <cassert>

#include "protocol/base/try.h"
#include "server/broker/disks/disk_set.h"
#include "server/core/partition/state_keys.h"
#include "server/runtime/durable_rows.h"

namespace andyx::server {
namespace {

constexpr std::string_view kCopyMarkPrefix = "disk-copy/";

}  // namespace

Result<CopyMarks> read_copy_marks(const storage::StorageShard& first) {
  CopyMarks marks;
  const auto take = [&](std::string_view key, std::string_view value) {
    key.remove_prefix(kCopyMarkPrefix.size() - 1);
    if (key.size() == 10 && value.size() == 1)
      marks[{partition_of_state_key(key), partition_of_state_key(key.substr(5))}] =
          static_cast<CopyMark>(value.front());
    return true;
  };
  ANDYX_TRY(first.scan(storage::Table::kMeta, kCopyMarkPrefix, take));
  return marks;
}

storage::StatePut copy_mark_row(PartitionId id, std::uint32_t number, CopyMark mark) {
  storage::StatePut row{
      storage::Table::kMeta,
      std::string(kCopyMarkPrefix) + state_key('/', id).substr(1) + state_key('/', number),
      std::nullopt};
  if (mark != CopyMark::kNone) row.value.emplace(1, static_cast<char>(mark));
  return row;
}

std::vector<EarlierCopy> DiskSet::copies() const {
  const Lock lock(mutex_);
  std::vector<EarlierCopy> found;
  for (const EarlierCopy& copy : copies_) {
    const auto route = routes_.find(copy.id);
    const DiskIndex routed = route == routes_.end() ? 0 : route->second->disk;
    if (!states_[copy.disk].is_offline() && disks_[routed].number != disks_[copy.disk].number)
      found.push_back(copy);
  }
  return found;
}

std::vector<PartitionId> DiskSet::partitions_with_copies() const {
  const Lock lock(mutex_);
  std::vector<PartitionId> ids;
  ids.reserve(copies_.size());
  for (const EarlierCopy& copy : copies_) ids.push_back(copy.id);
  for (const auto& [key, mark] : marks_) {
    if (mark == CopyMark::kKept) ids.push_back(key.first);
  }
  return ids;
}

bool DiskSet::has_copy(EarlierCopy copy) const {
  const Lock lock(mutex_);
  return copies_.contains(copy);
}

void DiskSet::add_copy(EarlierCopy copy) {
  const Lock lock(mutex_);
  copies_.insert(copy);
}

void DiskSet::forget_copy(EarlierCopy copy) {
  set_mark(copy, CopyMark::kNone);
  const Lock lock(mutex_);
  copies_.erase(copy);
}

CopyMark DiskSet::mark_of(EarlierCopy copy) const {
  const Lock lock(mutex_);
  const auto found = marks_.find({copy.id, disks_[copy.disk].number});
  return found == marks_.end() ? CopyMark::kNone : found->second;
}

void DiskSet::remember_mark(EarlierCopy copy, CopyMark mark) {
  const std::pair key(copy.id, disks_[copy.disk].number);
  if (mark == CopyMark::kNone)
    marks_.erase(key);
  else
    marks_[key] = mark;
}

void DiskSet::set_mark(EarlierCopy copy, CopyMark mark) {
  if (mark_of(copy) == mark) return;
  const Lock lock(mutex_);
  const storage::StatePut row = copy_mark_row(copy.id, disks_[copy.disk].number, mark);
  if (write_then(*disks_[0].shard, {.appends = {}, .puts = {row}}, [](ErrorCode) {}))
    remember_mark(copy, mark);
}

bool DiskSet::pin(PartitionId id) {
  const Lock lock(mutex_);
  assert(pinned_ == 0);
  if (id == moving_ || route_of(id)->is_changing) return false;
  pinned_ = id;
  return true;
}

void DiskSet::unpin() {
  const Lock lock(mutex_);
  pinned_ = 0;
}

Status DiskSet::return_to(EarlierCopy copy) {
  Lock lock(mutex_);
  assert(copy.id == pinned_ && copies_.contains(copy));
  const std::shared_ptr<Route> route = route_of(copy.id);
  const EarlierCopy replaced{copy.id, route->disk};
  route->is_changing = true;
  changed_.wait(lock, [&] { return route->writers == 0 || is_stopping_; });
  Status stored =
      is_stopping_ ? fail(ErrorCode::kShuttingDown, "the node is shutting down") : Status{};
  lock.unlock();
  std::vector<storage::StatePut> rows = route_rows(copy.id, copy.disk);
  rows.push_back(copy_mark_row(copy.id, disks_[replaced.disk].number, CopyMark::kKept));
  if (stored) stored = write_durably(*disks_[0].shard, std::move(rows));
  lock.lock();
  if (stored) {
    set_disk(*route, copy.disk);
    copies_.erase(copy);
    copies_.insert(replaced);
    remember_mark(copy, CopyMark::kNone);
    remember_mark(replaced, CopyMark::kKept);
  }
  route->is_uncertain = !stored && stored.error().code == ErrorCode::kStorageFailed;
  route->is_changing = false;
  changed_.notify_all();
  return stored;
}

}  // namespace andyx::server
