// Writes a damaged chunk again, with the same key and the same bytes, which also repairs the older
// backups that need it. The stored index has the checksum of each block, so the log needs no pin:
// whatever has changed since the upload is noticed.
//
// Thread: any core loop, where `done` is called too. The work runs on the threads of the store.
#pragma once

#include "server/core/backup/backup_messages.h"
#include "server/runtime/done.h"

namespace andyx::server {

class ChunkCache;
class LogSource;
class CoreLoop;
class ObjectStore;

// Writes the chunk and its index. Returns false if the index is lost, or if a block is intact
// neither on the disk nor in the store. It blocks, so it must not run on a loop.
Result<bool> write_chunk_again(ObjectStore& store, ChunkCache& cache, const LogSource& log,
                               const ChunkSpan& chunk);

// Serves BackupStep::kRebuildChunk on the main of the partition.
void serve_chunk_rebuild(CoreLoop& here, const BackupRequest& request, Done<BackupResponse> done);

}  // namespace andyx::server
