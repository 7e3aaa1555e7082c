#include "server/backup/restore_plan.h"

#include <fmt/format.h>
#include <algorithm>
#include <map>
#include <utility>
#include "server/backup/object_check.h"
#include "server/backup/stored_chunks.h"

namespace andyx::server {
namespace {

// Returns the span of the chunks below `local_from`. Only the index of the last one has it, so a
// chunk that has lost both copies of its index cannot be the last one.
Result<ChunkSpan> chunks_that_stay(ObjectStore& store, const RestoredLog& log,
                                   const std::vector<ChunkSpan>& chunks) {
  const Offset local_from = log.is_compacted ? 0 : log.source.local_from;
  auto end = std::ranges::upper_bound(chunks, local_from, {}, &ChunkSpan::to);
  if (!chunks.empty() && end == chunks.end()) return log.source.chunks;
  for (; end != chunks.begin(); --end) {
    const auto index = read_stored_index(store, *std::prev(end));
    ANDYX_TRY(index);
    if (*index) return (*index)->head();
  }
  return ChunkSpan{};
}

Result<PlannedLog> plan_log_restore(ObjectStore& store, const RestoredLog& log) {
  const auto chunks = chunks_of_range(store, log.source.remote());
  ANDYX_TRY(chunks);
  const auto remote = chunks_that_stay(store, log, *chunks);
  ANDYX_TRY(remote);
  PlannedLog planned{log, *remote};
  ListedSizes sizes(store);
  for (const ChunkSpan& chunk : *chunks) {
    const auto bytes = sizes.of(chunk_key(kChunkFolder, chunk));
    ANDYX_TRY(bytes);
    planned.chunks.push_back(
        {chunk, chunk.level != 0 || bytes->value_or(0) < chunk.end_byte - chunk.first_byte});
  }
  return planned;
}

Status plan_bundle_downloads(ObjectStore& store, const Manifest& manifest, RestorePlan& plan) {
  std::map<std::string, std::size_t> by_key;
  for (const ObjectId id : manifest.bundles) {
    if (std::ranges::none_of(plan.logs,
                             [id](const PlannedLog& log) { return log.source.needs(id); }))
      continue;
    by_key[object_key(kBundleFolder, id)] = plan.bundles.size();
    plan.bundles.push_back({id, std::nullopt});
  }
  ListedSizes sizes(store);
  for (const auto& [key, index] : by_key) {
    const auto bytes = sizes.of(key);
    ANDYX_TRY(bytes);
    plan.bundles[index].bytes = *bytes;
    plan.local_bytes += bytes->value_or(0);
  }
  return {};
}

void drop_unchecked_chunks(PlannedLog& log) {
  std::erase_if(log.chunks, [&](const PlannedChunk& chunk) {
    return chunk.span.to <= log.remote.to && !chunk.is_damaged;
  });
  log.chunks.shrink_to_fit();
}

}  // namespace

Result<RestorePlan> plan_restore(Downloader& downloader, const Manifest& manifest,
                                 const std::vector<RestoredLog>& logs,
                                 std::uint64_t max_checked_bytes) {
  RestorePlan plan;
  std::uint64_t remote_bytes = 0;
  const auto add = [&](PlannedLog& log) {
    for (const PlannedChunk& chunk : log.chunks)
      (chunk.span.to <= log.remote.to ? remote_bytes : plan.local_bytes) +=
          chunk.span.end_byte - chunk.span.first_byte;
    if (remote_bytes > max_checked_bytes) drop_unchecked_chunks(log);
    plan.logs.push_back(std::move(log));
    downloader.show_progress([&] {
      return fmt::format("checked the chunks of {} of {} partitions", plan.logs.size(),
                         logs.size());
    });
    return Status();
  };
  DownloadQueue queue(downloader, 0);
  for (const RestoredLog& log : logs)
    ANDYX_TRY(queue.add(
        0, [&store = downloader.store(), &log] { return plan_log_restore(store, log); }, add));
  ANDYX_TRY(queue.finish());
  if (remote_bytes > max_checked_bytes) {
    plan.unchecked_bytes = remote_bytes;
    for (PlannedLog& log : plan.logs) drop_unchecked_chunks(log);
  }
  ANDYX_TRY(plan_bundle_downloads(downloader.store(), manifest, plan));
  return plan;
}

}  // namespace andyx::server
