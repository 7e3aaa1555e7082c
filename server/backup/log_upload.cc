#include "server/backup/log_upload.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>
#include "protocol/base/try.h"
#include "protocol/batch/checksum.h"
#include "server/base/log.h"
#include "server/broker/partition/abort_index.h"
#include "server/broker/partition/log_ids.h"
#include "server/broker/replication/replicated_log.h"
#include "server/broker/tiering/stored_objects.h"
#include "server/core/backup/object_encoding.h"
#include "server/core/batch/batch_editor.h"

namespace andyx::server {
namespace {

constexpr std::size_t kChunkBlockBytes = limits::kMiB, kMaxChunkBlocks = 1'024;
// Retention deletes whole blocks, so this is how late it can be.
constexpr TimeUs kMaxBlockAgeUs = 3'600'000'000;

struct ReadBlock {
  ChunkBlock block;
  SharedBytes bytes;
  MainEpoch epoch = 0;
};

std::vector<std::string> encode_positions(CursorRecord positions) {
  std::ranges::sort(positions.changes, {}, &CursorChange::subscription);
  std::vector<std::string> records;
  for (std::span<const CursorChange> rest = positions.changes; records.empty() || !rest.empty();) {
    std::size_t count = 0;
    for (std::size_t bytes = 0; count < rest.size(); ++count) {
      bytes += change_bytes(rest[count]);
      if (count > 0 && bytes > limits::kMiB) break;
    }
    records.emplace_back(as_text(encode_cursor_record(rest.first(count), positions.due_removed, 0,
                                                      positions.expired_dead_letters)));
    rest = rest.subspan(count);
  }
  return records;
}

class LogUpload {
 public:
  LogUpload(const UploadContext& context, const LogCut& cut, const LogBackup& previous)
      : context_(context),
        cut_(cut),
        previous_(previous),
        local_(context.shard, data_log(cut.partition)),
        result_{previous} {}

  Result<UploadedLog> run() {
    if (log_.has_messages != (cut_.pin != nullptr)) log_ = {};
    log_.partition = cut_.partition;
    log_.has_messages = cut_.pin != nullptr;
    if (log_.has_messages) {
      ANDYX_TRY(upload_messages());
    } else {
      if (is_tail_old()) begin_tail();
      log_.start = log_.end = cut_.end;
    }
    ANDYX_TRY(upload_positions());
    return result_;
  }

  bool lacks_local_chunk() const { return lacks_local_chunk_; }

 private:
  Offset chunks_end() const { return std::max(log_.start, log_.chunks.to); }
  RemoteLog chunks() const { return {&context_.cache, log_.remote()}; }
  bool is_tail_old() const {
    return log_.tail_began_us < context_.tails_from_us || log_.tail_began_us > context_.now_us;
  }

  void begin_tail() {
    log_.end = chunks_end();
    log_.first_bundle = context_.queue.backup();
    log_.tail_began_us = context_.now_us;
    log_.positions_hash = 0;
  }

  Status upload_messages() {
    closes_chunk_ = log_.tail_began_us != 0 && is_tail_old();
    ANDYX_TRY(drop_other_history());
    ANDYX_TRY(follow_compaction());
    if (log_.start != previous_.start || log_.chunks != previous_.chunks) {
      const auto bytes = chunks().bytes_from(log_.start);
      ANDYX_TRY(bytes);
      log_.chunk_bytes = *bytes;
    }
    ANDYX_TRY(apply_local_retention());
    ANDYX_TRY(check_evicted_chunks());
    const Offset read_from = chunks_end();
    const auto is_complete = upload_chunks(closes_chunk_ ? cut_.stable : result_.evict_below);
    ANDYX_TRY(is_complete);
    if (is_tail_old() || log_.end < chunks_end()) begin_tail();
    if (*is_complete) ANDYX_TRY(upload_tail());
    if (log_.end != previous_.end || log_.first_bundle != previous_.first_bundle)
      log_.epoch = cut_.epoch_before(log_.end);
    const auto marks = ReplicatedLog::read_marks(context_.shard, cut_.partition);
    ANDYX_TRY(marks);
    if (cut_.pin->truncated_at < cut_.end || marks->reach > cut_.end ||
        marks->horizon > std::max(read_from, log_.clean))
      return fail(ErrorCode::kOverloaded, "it was moved, truncated or compacted during the upload",
                  "The next backup includes it.");
    return {};
  }

  bool is_in_log(Offset end, MainEpoch epoch) const {
    const MainEpoch here = end <= cut_.pin->start ? 0 : cut_.epoch_before(end);
    return end <= cut_.end && (here == 0 || here == epoch);
  }

  // After an unclean election or the loss of all replicas, offsets are assigned again.
  Status drop_other_history() {
    if (!is_in_log(log_.end, log_.epoch)) {
      log::warn(
          "a partition has lost messages that earlier backups contain",
          {{"partition", cut_.name},
           {"remedy",
            "Run andyx-cli backup restore-topic with --backup before those backups expire."}});
      // Even the chunks before the divergence can have another outcome of a transaction.
      log_ = {.partition = cut_.partition, .has_messages = true};
    }
    log_.start = std::max(log_.start, cut_.start);
    if (log_.remote().empty()) log_.chunks = {};
    if (cut_.remote.end() <= log_.start || (!log_.chunks.empty() && log_.chunks == cut_.adopted))
      return {};
    // The chunks that the partition itself needs take precedence, as after the restore of a topic.
    const auto shared = chunks().chunks_below(cut_.remote.end());
    ANDYX_TRY(shared);
    if (shared->last == cut_.remote.chunks.last) return {};
    log_.chunks = cut_.remote.chunks;
    log_.tail_began_us = 0;
    result_.is_root = true;
    return check_exists(log_.chunks);
  }

  Status check_exists(const ChunkSpan& chunks) {
    const std::string key = chunk_key(kChunkFolder, chunks);
    const auto found = context_.store.get(key, ByteRange{0, 1});
    ANDYX_TRY(found);
    if (*found) return {};
    lacks_local_chunk_ = chunks.to > cut_.pin->start;
    return unusable_object(key,
                           fmt::format("it is missing; it had the offsets before {}", chunks.to));
  }

  // Something else may have deleted a chunk since its upload, and the disks have the last copies.
  Status check_evicted_chunks() {
    if (result_.evict_below <= cut_.pin->start) return {};
    const auto evicted = chunks().chunks_below(result_.evict_below);
    if (!evicted) ANDYX_TRY(check_exists(log_.chunks));
    ANDYX_TRY(evicted);
    return RemoteLog(&context_.cache, {std::max(cut_.pin->start, log_.start), *evicted})
        .for_each_chunk([this](const ChunkSpan& chunk) { return check_exists(chunk); });
  }

  // The store is like a follower: it must not keep a value and miss the tombstone that deletes it.
  Status follow_compaction() {
    const auto marks = ReplicatedLog::read_marks(context_.shard, cut_.partition);
    ANDYX_TRY(marks);
    // Removed values must leave the store eventually, and before readers could get them from there.
    const bool has_removed_values = marks->clean > std::max(log_.clean, cut_.pin->start);
    const bool is_outdated = !cut_.settings.compaction.enabled() ||
                             log_.copied_us < context_.copies_from_us ||
                             log_.chunk_bytes > 2 * local_.state().bytes + kChunkBlockBytes;
    if (marks->horizon > std::max(chunks_end(), log_.clean) ||
        (has_removed_values && is_outdated)) {
      log_.chunks = cut_.remote.chunks;
      log_.tail_began_us = 0;
    }
    if (log_.chunks == cut_.remote.chunks && log_.tail_began_us == 0) {
      log_.clean = marks->clean;
      log_.copied_us = context_.now_us;
    }
    log_.clean = std::min(log_.clean, marks->clean);
    if (marks->clean > chunks_end()) closes_chunk_ = true;  // to stay ahead of the horizon
    return {};
  }

  Status apply_local_retention() {
    log_.local_from = std::max(cut_.local_from, cut_.pin->start);
    if (cut_.pin->start >= cut_.end) return {};
    const auto younger_than = [&](std::int64_t ms) {
      return local_.find_time(context_.now_us - ms * 1'000);
    };
    if (cut_.settings.dedup_window_ms != 0) {
      const auto window = younger_than(cut_.settings.dedup_window_ms);
      ANDYX_TRY(window);
      log_.local_from = std::min(log_.local_from, *window);
    }
    const TieringSettings& tiering = cut_.settings.tiering;
    if (!tiering.enabled) return {};
    auto evicted = tiering.local_ms == kNotSet ? Offset{0} : younger_than(tiering.local_ms);
    ANDYX_TRY(evicted);
    if (tiering.local_bytes != kNotSet) {
      const auto sized = local_.find_size(tiering.local_bytes);
      ANDYX_TRY(sized);
      evicted = std::max(*evicted, sized->from);
    }
    result_.evict_below = std::min({*evicted, log_.local_from, cut_.stable});
    return {};
  }

  // Returns false if the time is up.
  Result<bool> upload_chunks(Offset at_least_to) {
    if (log_.end == cut_.end && !is_tail_old() && chunks_end() >= at_least_to) return true;
    for (bool is_first = true; chunks_end() < cut_.stable; is_first = false) {
      const auto unstable = local_.bytes_from(cut_.stable), all = local_.bytes_from(chunks_end());
      ANDYX_TRY(unstable);
      ANDYX_TRY(all);
      const bool is_full = *all >= *unstable + context_.chunk_bytes;
      if (!is_full && chunks_end() >= at_least_to) break;
      if (is_full && !is_first && net::steady_now() > context_.deadline) return false;
      ANDYX_TRY(upload_chunk(chunks_end() < at_least_to ? at_least_to : cut_.stable));
      log_.tail_began_us = 0;
    }
    return true;
  }

  // The chunk ends with the batch that reaches `to`, unless it is full before that.
  Status upload_chunk(Offset to) {
    if (!last_index_ && !log_.chunks.empty()) {
      const auto stored = context_.cache.index(log_.chunks);
      if (!stored) ANDYX_TRY(check_exists(log_.chunks));
      ANDYX_TRY(stored);
      last_index_ = *stored;
    }
    const auto index = std::make_shared<ChunkIndex>();
    if (last_index_) index->earlier = last_index_->earlier_of_next(log_.start);
    ChunkSpan& chunk = index->chunk;
    chunk = {.last = context_.queue.new_id(),
             .folder = last_index_ ? log_.chunks.folder : cut_.partition,
             .from = chunks_end(),
             .to = chunks_end(),
             .first_byte = log_.chunks.end_byte};
    std::vector<SharedBytes> blocks;
    std::size_t bytes = 0;
    while (chunk.to < to && bytes < context_.chunk_bytes && blocks.size() < kMaxChunkBlocks) {
      auto read = read_block(chunk.to, to, cut_.stable);
      ANDYX_TRY(read);
      read->block.position = std::exchange(bytes, bytes + read->bytes.size());
      chunk.to = read->block.to;
      chunk.epoch = read->epoch;
      chunk.append_time_us = std::max(chunk.append_time_us, read->block.append_time_us);
      chunk.max_time_us = std::max(chunk.max_time_us, read->block.max_time_us);
      index->blocks.push_back(read->block);
      blocks.push_back(std::move(read->bytes));
    }
    chunk.end_byte = chunk.first_byte + bytes;
    const auto aborted =
        read_aborted_transactions(context_.shard, cut_.partition, chunk.from, chunk.to);
    ANDYX_TRY(aborted);
    index->aborted = aborted->list();
    context_.cache.add(index);
    last_index_ = index;
    log_.chunks = index->head();
    log_.chunk_bytes += bytes;
    return context_.queue.add_chunk(cut_.partition, *index, std::move(blocks));
  }

  // Reads batches that begin below `to`. Only a gap can reach past `limit`, and is shortened.
  Result<ReadBlock> read_block(Offset from, Offset to, Offset limit) const {
    const auto batches = local_.read(from, std::min(kChunkBlockBytes, context_.chunk_bytes));
    ANDYX_TRY(batches);
    if (batches->empty())
      return fail(ErrorCode::kOffsetOutOfRange, "it was truncated during the upload",
                  "The next backup includes it.");
    ReadBlock read{.block = {.from = from, .to = from}};
    ChunkBlock& block = read.block;
    std::vector<SharedBytes> parts;
    const auto take = [&](const SharedBytes& bytes, const batch::Header& header) {
      parts.push_back(bytes);
      read.epoch = header.main_epoch;
      block.to = header.end_offset();
      block.bytes += bytes.size();
      // A time from a wrong clock must not stop retention.
      block.append_time_us =
          std::max(block.append_time_us,
                   std::min(header.append_time_us, context_.now_us + limits::kMaxClockErrorUs));
      block.max_time_us = std::max(block.max_time_us, header.last_time_us);
      return Status();
    };
    const TimeUs until_us =
        batch::read_header(batches->front().span())->append_time_us + kMaxBlockAgeUs;
    for (const SharedBytes& stored : *batches) {
      if (block.to >= to || batch::read_header(stored.span())->append_time_us > until_us) break;
      ANDYX_TRY(for_each_part(stored, block.to, limit, take));
    }
    read.bytes = SharedBytes::allocate(block.bytes);
    std::uint8_t* out = read.bytes.mutable_data();
    for (const SharedBytes& part : parts) out = std::copy_n(part.data(), part.size(), out);
    block.checksum = batch::checksum64(read.bytes.span());
    ANDYX_TRY(context_.pace(block.bytes));
    return read;
  }

  Status upload_tail() {
    while (log_.end < cut_.end) {
      const auto read = read_block(log_.end, cut_.end, cut_.end);
      ANDYX_TRY(read);
      ANDYX_TRY(
          context_.queue.add_section({cut_.partition, std::string(as_text(read->bytes.span()))}));
      log_.end = read->block.to;
      log_.last_bundle = context_.queue.backup();
    }
    return {};
  }

  Status upload_positions() {
    std::vector<std::string> records = encode_positions(cut_.positions);
    std::uint64_t hash = 1;
    for (const std::string& record : records) hash += batch::checksum64(as_byte_span(record));
    if (std::exchange(log_.positions_hash, hash) == hash) return {};
    log_.last_bundle = context_.queue.backup();
    for (std::string& record : records)
      ANDYX_TRY(context_.queue.add_section({cut_.partition, {}, std::move(record)}));
    return {};
  }

  const UploadContext& context_;
  const LogCut& cut_;
  const LogBackup& previous_;
  const LogSource local_;
  UploadedLog result_;
  LogBackup& log_ = result_.backup;
  ChunkCache::Index last_index_;
  bool closes_chunk_ = false, lacks_local_chunk_ = false;
};

}  // namespace

Result<UploadedLog> upload_log(const UploadContext& context, const LogCut& cut,
                               const LogBackup& previous) {
  LogUpload upload(context, cut, previous);
  auto uploaded = upload.run();
  if (!upload.lacks_local_chunk()) return uploaded;
  log::error("uploading a partition again",
             {{"partition", cut.name}, {"error", uploaded.error().message}});
  return LogUpload(context, cut, {}).run();
}

Status for_each_part(const SharedBytes& stored, Offset from, Offset to,
                     const std::function<Status(const SharedBytes&, const batch::Header&)>& take) {
  const batch::Header header = *batch::read_header(stored.span());
  if (from <= header.base_offset && header.end_offset() <= to) return take(stored, header);
  to = std::min(to, header.end_offset());
  for (from = std::max(from, header.base_offset); from < to;) {
    const auto part = batch::batch_part(stored, from, to);
    ANDYX_TRY(part);
    const batch::Header of_part = *batch::read_header(part->span());
    ANDYX_TRY(take(*part, of_part));
    from = of_part.end_offset();
  }
  return {};
}

}  // namespace andyx::server
