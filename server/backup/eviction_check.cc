#include "server/backup/eviction_check.h"

#include <fmt/format.h>
#include <algorithm>
#include <utility>
#include "protocol/base/try.h"
#include "server/backup/chunk_rebuild.h"
#include "server/backup/object_check.h"
#include "server/base/log.h"
#include "server/broker/loop/log_ids.h"
#include "server/broker/source/stored_objects.h"
#include "server/objects/patient_store.h"

namespace andyx::server {

void EvictionCheck::start(const LogCut& cut, const RemoteRange& range) {
  const Offset from = std::max(range.start, cut.pin->start);
  Offset next = from;
  bool is_late = false;
  const auto visit = [&](const NeededObject& object) -> Status {
    if (object.kind != ObjectKind::kChunk) return {};
    is_late = next != from && net::steady_now() > deadline_;
    if (is_late) return fail(ErrorCode::kTimedOut, "the time for checks is over");
    submit(cut.partition, object.chunk);
    next = object.chunk.to;
    return {};
  };
  std::unique_lock lock(mutex_);
  Status walked = outage_;
  lock.unlock();
  if (walked) walked = for_each_object(context_.store, {from, range.chunks}, cut.partition, visit);
  lock.lock();
  Progress& progress = logs_[cut.partition];
  progress.checked_below = std::min(progress.checked_below, next);
  if (walked || is_late) return;
  progress.status = walked;
  if (is_transient(walked.error())) outage_ = walked;
}

void EvictionCheck::submit(PartitionId partition, const ChunkSpan& chunk) {
  constexpr unsigned kMaxInFlight = 16;
  wait_for(kMaxInFlight - 1);
  std::unique_lock lock(mutex_);
  // The walk returns a longer span only if it cannot reach its chunks.
  if (chunk.level != 0) {
    Progress& progress = logs_[partition];
    progress.checked_below = std::min(progress.checked_below, chunk.from);
    progress.is_unreachable = true;
    return;
  }
  ++in_flight_;
  lock.unlock();
  ReadPool::Job job = [this, partition, chunk] {
    context_.store.lower_thread_priority();
    std::unique_lock held(mutex_);
    const Status available = outage_;
    held.unlock();
    Result<bool> intact = available ? is_intact(chunk) : std::unexpected(available.error());
    // If the store responds to other requests, writing the object again may make it readable.
    if (available && !intact && is_transient(intact.error()) &&
        context_.store.list(kOwnerFolder, {}))
      intact = false;
    held.lock();
    Progress& progress = logs_[partition];
    if (!intact) {
      progress.checked_below = std::min(progress.checked_below, chunk.from);
      progress.status = std::unexpected(intact.error());
      if (is_transient(intact.error())) outage_ = progress.status;
    } else if (!*intact) {
      progress.damaged.push_back(chunk);
    }
    --in_flight_;
    checked_.notify_all();
  };
  if (!threads_.submit(std::move(job))) job();  // NOLINT(bugprone-use-after-move): see ReadPool
}

Result<bool> EvictionCheck::is_intact(const ChunkSpan& chunk) const {
  for (const ObjectKind kind : {ObjectKind::kChunk, ObjectKind::kIndex}) {
    const NeededObject object = NeededObject::of_chunk(kind, chunk);
    const auto condition = check_object(context_.store, object, CheckDepth::kContents);
    ANDYX_TRY(condition);
    if (*condition == ObjectCondition::kIntact) continue;
    log::error("found a damaged object before its messages left the disks",
               {{"object", object.key}, {"condition", condition_name(*condition)}});
    return false;
  }
  return true;
}

Result<bool> EvictionCheck::repair(const LogCut& cut, const ChunkSpan& chunk) const {
  auto written = write_chunk_again(context_.store, context_.cache,
                                   LogSource(context_.shard, data_log(cut.partition)), chunk);
  if (!written.value_or(false)) return written;
  auto intact = is_intact(chunk);
  if (intact.value_or(false))
    log::info("uploaded a damaged chunk again",
              {{"partition", cut.name}, {"object", chunk_key(kChunkFolder, chunk)}});
  return intact;
}

EvictionCheck::Outcome EvictionCheck::finish(const LogCut& cut, const RemoteRange& range) {
  wait_for(0);
  Progress& progress = logs_[cut.partition];
  Outcome outcome{.status = progress.status, .needs_upload = progress.is_unreachable};
  std::ranges::sort(progress.damaged, {}, &ChunkSpan::from);
  for (const ChunkSpan& chunk : progress.damaged) {
    const Result<bool> repaired = outage_ ? repair(cut, chunk) : std::unexpected(outage_.error());
    if (repaired.value_or(false)) continue;
    progress.checked_below = std::min(progress.checked_below, chunk.from);
    if (repaired) {
      outcome.needs_upload = true;
    } else {
      outcome.status = std::unexpected(repaired.error());
      if (is_transient(repaired.error())) outage_ = outcome.status;
    }
    break;
  }
  if (outcome.needs_upload)
    outcome.status = fail(ErrorCode::kObjectStoreUnavailable,
                          "one of its chunks is damaged, so its messages stay on the disks",
                          "The next backup uploads them again.");
  if (progress.checked_below > std::max(range.start, cut.pin->start))
    outcome.verified = RemoteLog(&context_.cache, range)
                           .chunks_below(progress.checked_below)
                           .value_or(ChunkSpan{});
  return outcome;
}

void EvictionCheck::wait_for(unsigned max_in_flight) {
  std::unique_lock lock(mutex_);
  checked_.wait(lock, [&] { return in_flight_ <= max_in_flight; });
}

}  // namespace andyx::server
