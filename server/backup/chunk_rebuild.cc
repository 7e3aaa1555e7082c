#include "server/backup/chunk_rebuild.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>
#include "protocol/base/try.h"
#include "protocol/batch/checksum.h"
#include "server/backup/job_patience.h"
#include "server/backup/log_upload.h"
#include "server/backup/object_check.h"
#include "server/backup/upload_queue.h"
#include "server/broker/assembly/broker_loop.h"
#include "server/broker/loop/log_ids.h"
#include "server/broker/replica/partition.h"
#include "server/broker/source/remote_storage.h"
#include "server/broker/source/stored_objects.h"

namespace andyx::server {
namespace {

// Returns nothing if the disk no longer has the same batches.
Result<std::optional<SharedBytes>> block_from_disk(const LogSource& log, const ChunkBlock& block) {
  std::vector<std::uint8_t> bytes;
  Offset next = block.from;
  const auto take = [&](const SharedBytes& part, const batch::Header& header) {
    bytes.insert(bytes.end(), part.span().begin(), part.span().end());
    next = header.end_offset();
    return Status();
  };
  while (next < block.to && bytes.size() < block.bytes) {
    const storage::LogState state = log.state();
    if (next < state.start_offset || next >= state.end_offset) return std::nullopt;
    const auto batches = log.read(next, block.bytes);
    if (!batches && batches.error().code == ErrorCode::kCorrupt) return std::nullopt;
    ANDYX_TRY(batches);
    const Offset from = next;
    for (const SharedBytes& stored : *batches) {
      if (next < block.to) ANDYX_TRY(for_each_part(stored, next, block.to, take));
    }
    if (next == from) return std::nullopt;
  }
  if (batch::checksum64(bytes) != block.checksum) return std::nullopt;
  return SharedBytes::copy_of(bytes);
}

Result<BackupResponse> rebuild_chunk(const Node& node, const LogBackup& wanted, Offset tiered_end) {
  PatientStore store(*node.remote->store, job_patience([&node] { return !node.stopping; }));
  const auto is_written = write_chunk_again(
      store, node.remote->cache, LogSource(*node.shard, data_log(wanted.partition)), wanted.chunks);
  ANDYX_TRY(is_written);
  const ChunkRebuild otherwise =
      wanted.chunks.to <= tiered_end ? ChunkRebuild::kTiered : ChunkRebuild::kDifferent;
  return BackupResponse{.state = {.rebuild = *is_written ? ChunkRebuild::kWritten : otherwise}};
}

}  // namespace

Result<bool> write_chunk_again(ObjectStore& store, ChunkCache& cache, const LogSource& log,
                               const ChunkSpan& chunk) {
  auto index = read_stored_index(store, chunk);
  ANDYX_TRY(index);
  if (!*index) {
    const auto cached = cache.index(chunk);
    if (!cached) return false;
    *index = **cached;
  }
  const std::string key = chunk_key(kChunkFolder, chunk);
  std::vector<SharedBytes> parts;
  for (const ChunkBlock& block : (*index)->blocks) {
    auto bytes = block_from_disk(log, block);
    ANDYX_TRY(bytes);
    if (!*bytes) bytes = store.get(key, ByteRange{block.position, block.bytes});
    if (!bytes || !*bytes || batch::checksum64((*bytes)->span()) != block.checksum) return false;
    parts.push_back(std::move(**bytes));
  }
  parts = encode_chunk(**index, std::move(parts));
  ANDYX_TRY(store.put(key, parts));
  ANDYX_TRY(put_bytes(store, chunk_key(kIndexFolder, chunk), parts[parts.size() - 2]));
  return true;
}

void serve_chunk_rebuild(CoreLoop& here, const BackupRequest& request, Done<BackupResponse> done) {
  if (request.logs.size() != 1)
    return done(fail(ErrorCode::kBadArgument, "the request does not name exactly one chunk"));
  Done<BackupResponse> respond = [&here,
                                  then = std::move(done)](Result<BackupResponse> result) mutable {
    here.net_loop().post([response = std::move(result), last = std::move(then)]() mutable {
      last(std::move(response));
    });
  };
  CoreLoop& loop = here.node().loop_of(request.logs.front().partition);
  loop.net_loop().post([&loop, wanted = request.logs.front(), then = std::move(respond)]() mutable {
    Partition* const main = broker_of(loop).find_partition(wanted.partition);
    if (main == nullptr || !main->serving())
      return then(fail(ErrorCode::kNotMain, "its partition is offline or has changed its main",
                       "If this persists, run andyx-cli cluster status."));
    loop.off_loop(
        [&node = loop.node(), wanted, tiered_end = main->location().remote().end(),
         last = std::move(then)]() mutable { last(rebuild_chunk(node, wanted, tiered_end)); },
        &loop.node().remote->readers, true);
  });
}

}  // namespace andyx::server
