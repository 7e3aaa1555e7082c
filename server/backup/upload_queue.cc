#include "server/backup/upload_queue.h"

#include <cstdint>
#include <mutex>
#include <string>
#include <utility>
#include <vector>
#include "protocol/base/try.h"
#include "server/core/backup/object_encoding.h"

namespace andyx::server {

void UploadQueue::expect_failure(PartitionId partition) {
  const std::scoped_lock lock(mutex_);
  expected_.insert(partition);
}

Status UploadQueue::add_chunk(PartitionId partition, const ChunkIndex& index,
                              std::vector<SharedBytes> blocks) {
  const SharedBytes footer = encode_object(index);
  const std::uint64_t footer_bytes = footer.size();
  blocks.push_back(footer);
  blocks.push_back(SharedBytes::copy_of(
      {reinterpret_cast<const std::uint8_t*>(&footer_bytes), sizeof footer_bytes}));
  ANDYX_TRY(put(partition, chunk_key(kChunkFolder, index.chunk), std::move(blocks)));
  return put(partition, chunk_key(kIndexFolder, index.chunk), {footer});
}

Status UploadQueue::add_section(BundleSection section) {
  bundle_bytes_ += sizeof section + section.batches.size() + section.positions.size();
  bundle_.sections.push_back(std::move(section));
  // Encoding needs several copies.
  return bundle_bytes_ < remote_.buffer_bytes / 32 ? Status() : close_bundle();
}

Status UploadQueue::close_bundle() {
  if (std::exchange(bundle_bytes_, 0) == 0) return {};
  bundles_.push_back(new_id());
  return put(0, object_key(kBundleFolder, bundles_.back()),
             {encode_object(std::exchange(bundle_, {}))});
}

Result<std::vector<ObjectId>> UploadQueue::finish() {
  ANDYX_TRY(close_bundle());
  ANDYX_TRY(wait_for(0));
  return bundles_;
}

// The caller of these two holds the mutex.
Status UploadQueue::status_of(PartitionId partition) const {
  const auto found = failed_.find(partition);
  return found == failed_.end() ? status_ : Status(std::unexpected(found->second));
}

void UploadQueue::record_failure(PartitionId partition, const Error& error) {
  constexpr int kMaxUnexpectedFailures = 3;
  if (!status_) return;
  if (partition != 0 && failed_.emplace(partition, error).second && !expected_.contains(partition))
    ++unexpected_failures_;
  if (partition == 0 || unexpected_failures_ == kMaxUnexpectedFailures)
    status_ = std::unexpected(error);
}

Status UploadQueue::put(PartitionId partition, std::string key, std::vector<SharedBytes> parts) {
  std::size_t bytes = 64 * limits::kKiB;  // so that the number of small objects is limited too
  for (const SharedBytes& part : parts) bytes += part.size();
  ANDYX_TRY(wait_for(remote_.buffer_bytes / 2));
  const std::scoped_lock lock(mutex_);
  const bool is_queued = writers_.submit(
      [this, partition, bytes, key = std::move(key), parts = std::move(parts)]() mutable {
        remote_.store->lower_thread_priority();
        std::unique_lock held(mutex_);
        Status stored = status_of(partition);
        held.unlock();
        if (stored) stored = remote_.store->put(key, std::exchange(parts, {}));
        held.lock();
        if (!stored) record_failure(partition, stored.error());
        bytes_in_flight_ -= bytes;
        written_.notify_all();
      });
  if (is_queued)
    bytes_in_flight_ += bytes;
  else
    status_ = fail(ErrorCode::kShuttingDown, "the node is shutting down");
  return status_of(partition);
}

Status UploadQueue::wait_for(std::size_t max_bytes_in_flight) {
  std::unique_lock lock(mutex_);
  written_.wait(lock, [&] { return bytes_in_flight_ <= max_bytes_in_flight; });
  return status_;
}

}  // namespace andyx::server
