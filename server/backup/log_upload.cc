#include "server/backup/log_upload.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>
#include "protocol/base/try.h"
#include "protocol/batch/checksum.h"
#include "protocol/net/environment.h"
#include "server/backup/object_check.h"
#include "server/base/log.h"
#include "server/broker/log/abort_index.h"
#include "server/broker/loop/log_ids.h"
#include "server/broker/replication/replicated_log.h"
#include "server/broker/source/stored_objects.h"
#include "server/core/backup/object_encoding.h"
#include "server/core/batch/batch_editor.h"

namespace andyx::server {
namespace {

constexpr std::size_t kMaxChunkBlocks = 1'024;
// Small chunks are merged when the last of this many tails ends, which is once a day.
constexpr TimeUs kTailsPerMerge = 24;

std::vector<std::string> encode_positions(CursorRecord positions) {
  std::ranges::sort(positions.changes, {}, &CursorChange::subscription);
  std::vector<std::string> records;
  for (std::span<const CursorChange> rest = positions.changes; records.empty() || !rest.empty();) {
    std::size_t count = 0;
    for (std::size_t bytes = 0; count < rest.size(); ++count) {
      bytes += change_bytes(rest[count]);
      if (count > 0 && bytes > limits::kMiB) break;
    }
    records.emplace_back(as_text(encode_cursor_record(
        rest.first(count), positions.due_removed, 0, positions.expired_dead_letters, {},
        positions.note, positions.skipped, positions.retention_loss)));
    rest = rest.subspan(count);
  }
  return records;
}

class LogUpload {
 public:
  LogUpload(const UploadContext& context, const LogCut& cut, const LogBackup& previous,
            bool may_merge)
      : context_(context),
        cut_(cut),
        previous_(previous),
        local_(context.shard, data_log(cut.partition)),
        result_{previous},
        may_merge_(may_merge) {}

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
    upload_positions();
    return result_;
  }

  bool lacks_local_chunk() const { return lacks_local_chunk_; }
  bool has_failed_to_merge() const { return has_failed_to_merge_; }

 private:
  Offset chunks_end() const { return std::max(log_.start, log_.chunks.to); }
  RemoteLog chunks() const { return {&context_.cache, log_.remote()}; }
  // Returns the end of the chunks that no merge replaces.
  Offset permanent_end() const {
    const SmallChunks& small = log_.small_chunks;
    return std::max({cut_.pin->start, log_.start, small.count == 0 ? log_.chunks.to : small.from});
  }
  std::uint64_t min_chunk_bytes() const { return context_.chunk_bytes / 4; }
  bool is_tail_old() const {
    return log_.tail_began_us < context_.tails_from_us || log_.tail_began_us > context_.now_us;
  }

  void begin_tail() {
    log_.end = chunks_end();
    log_.first_bundle = context_.queue.backup();
    log_.tail_began_us = context_.now_us;
    log_.positions_hash = 0;
  }

  // Otherwise, every attempt would upload the chunks before a lost range again, and then fail.
  Status check_new_batches_readable() const {
    for (const storage::LostStretch& lost : std::ranges::equal_range(
             context_.lost, data_log(cut_.partition), {}, &storage::LostStretch::log)) {
      const Offset from = std::max({lost.from, log_.end, chunks_end(), cut_.pin->start});
      if (from < std::min(lost.to, cut_.end)) ANDYX_TRY(local_.read(from, 1));
    }
    return {};
  }

  Status upload_messages() {
    closes_chunk_ = log_.tail_began_us != 0 && is_tail_old();
    ANDYX_TRY(drop_other_history());
    ANDYX_TRY(follow_compaction());
    if (log_.chunks != previous_.chunks || permanent_end() >= log_.chunks.to)
      log_.small_chunks = {};
    ANDYX_TRY(apply_local_retention());
    const auto at_least_to = plan_chunks();
    ANDYX_TRY(at_least_to);
    ANDYX_TRY(count_chunk_bytes());
    ANDYX_TRY(check_new_batches_readable());
    const Offset read_from = chunks_end();
    // After a failed write, the earlier chunks still count, if they pass the check below.
    const Status uploaded = upload_batches(*at_least_to);
    if (!uploaded && context_.queue.status_of(cut_.partition)) return uploaded;
    const auto marks = ReplicatedLog::read_marks(context_.shard, cut_.partition);
    ANDYX_TRY(marks);
    if (cut_.pin->truncated_at < cut_.end || marks->reach > cut_.end ||
        marks->horizon > std::max(read_from, log_.compacted.clean))
      return fail(ErrorCode::kOverloaded, "it was moved, truncated or compacted during the upload",
                  "The next backup includes it.");
    return {};
  }

  Status upload_batches(Offset at_least_to) {
    const auto is_complete = upload_chunks(at_least_to);
    ANDYX_TRY(is_complete);
    ANDYX_TRY(find_evicted_chunks());  // before the tail, because a failure can cause another pass
    if (is_tail_old() || log_.end < chunks_end()) begin_tail();
    if (*is_complete) ANDYX_TRY(upload_tail());
    if (log_.end != previous_.end || log_.first_bundle != previous_.first_bundle)
      log_.epoch = cut_.epoch_before(log_.end);
    return {};
  }

  bool is_in_log(Offset end, MainEpoch epoch) const {
    const MainEpoch here = end <= cut_.pin->start ? 0 : cut_.epoch_before(end);
    return end <= cut_.end && (here == 0 || here == epoch);
  }

  // Misses the messages of earlier epochs that are lost too.
  std::uint64_t count_lost_messages() const {
    if (log_.end <= log_.start) return 0;
    Offset common_end = std::min(cut_.end, log_.end - 1);
    for (const EpochTable::Entry& entry : cut_.epochs.entries())
      if (entry.epoch > log_.epoch) common_end = std::min(common_end, entry.start);
    return log_.end - std::max(common_end, log_.start);
  }

  // After an unclean election or the loss of all replicas, offsets are assigned again.
  Status drop_other_history() {
    if (!is_in_log(log_.end, log_.epoch)) {
      log::warn("a partition has lost messages that earlier backups contain",
                {{"partition", cut_.name},
                 {"remedy", "Recover them with andyx-cli backup restore-topic and --backup."}});
      result_.lost_messages = count_lost_messages();
      // Even the chunks before the divergence can have another outcome of a transaction.
      log_ = {.partition = cut_.partition, .has_messages = true};
    }
    log_.start = std::max(log_.start, cut_.start);
    if (log_.remote().empty()) log_.chunks = {};
    // If the newest manifest was lost, the adopted chunks can end below the evicted messages.
    const bool has_evicted_chunks =
        !log_.chunks.empty() && log_.chunks == cut_.adopted && log_.chunks.to >= cut_.remote.end();
    if (cut_.remote.end() <= log_.start || has_evicted_chunks) return {};
    // The chunks that the partition itself needs take precedence, as after the restore of a topic.
    const auto shared = chunks_below(cut_.remote.end());
    ANDYX_TRY(shared);
    if (shared->last == cut_.remote.chunks.last) return {};
    log_.chunks = cut_.remote.chunks;
    log_.tail_began_us = 0;
    result_.is_root = true;
    ANDYX_TRY(fetch_index(log_.chunks));
    return {};
  }

  // The cache gives up within seconds, and does not tell a lost index from an unavailable store.
  // This function does neither, and fills the cache.
  Result<ChunkCache::Index> fetch_index(const ChunkSpan& span) {
    auto stored = read_stored_index(context_.store, span);
    ANDYX_TRY(stored);
    if (!*stored) {
      lacks_local_chunk_ = span.to > cut_.pin->start;
      return unusable_object(
          chunk_key(kChunkFolder, span),
          fmt::format("it and its index are missing or corrupt; they lead to the offsets before {}",
                      span.to));
    }
    auto index = std::make_shared<const ChunkIndex>(std::move(**stored));
    context_.cache.add(index);
    return index;
  }

  // Fetches the indexes that lead to `offset`, and returns the last one.
  Result<ChunkCache::Index> fetch_indexes_to(Offset offset) {
    for (ChunkSpan span = log_.chunks;;) {
      auto index = fetch_index(span);
      ANDYX_TRY(index);
      span = (*index)->spans_from(std::max(span.from, offset)).front();
      if (span.last == (*index)->chunk.last) return index;
    }
  }

  Result<ChunkSpan> chunks_below(Offset offset) {
    if (auto below = chunks().chunks_below(offset)) return below;
    const auto index = fetch_indexes_to(offset);
    ANDYX_TRY(index);
    if ((*index)->chunk.from > log_.start) ANDYX_TRY(fetch_index((*index)->earlier.back()));
    return chunks().chunks_below(offset);
  }

  Status count_chunk_bytes() {
    if (log_.start == previous_.start && log_.chunks == previous_.chunks) return {};
    auto bytes = chunks().bytes_from(log_.start);
    if (!bytes) {
      ANDYX_TRY(fetch_indexes_to(log_.start));
      bytes = chunks().bytes_from(log_.start);
    }
    ANDYX_TRY(bytes);
    log_.chunk_bytes = *bytes;
    return {};
  }

  Status find_evicted_chunks() {
    const Offset below = std::min(evict_below_, permanent_end());
    if (below <= cut_.pin->start) return {};
    const auto evicted = chunks_below(below);
    ANDYX_TRY(evicted);
    if (evicted->to > std::max(cut_.pin->start, log_.start)) result_.evicted = *evicted;
    return {};
  }

  // The store is like a follower: it must not keep a value and miss the tombstone that deletes it.
  Status follow_compaction() {
    const auto marks = ReplicatedLog::read_marks(context_.shard, cut_.partition);
    ANDYX_TRY(marks);
    // Removed values must leave the store eventually, and before readers could get them from there.
    const bool has_removed_values = marks->clean > std::max(log_.compacted.clean, cut_.pin->start);
    const bool is_outdated = !cut_.settings.compaction.enabled() ||
                             log_.compacted.copied_us < context_.copies_from_us ||
                             log_.compacted.copied_us > context_.now_us + net::kClockToleranceUs ||
                             log_.chunk_bytes > 2 * local_.state().bytes + kChunkBlockBytes;
    if (marks->horizon > std::max(chunks_end(), log_.compacted.clean) ||
        (has_removed_values && is_outdated)) {
      log_.chunks = cut_.remote.chunks;
      log_.tail_began_us = 0;
    }
    if (log_.chunks == cut_.remote.chunks && log_.tail_began_us == 0) {
      log_.compacted.clean = marks->clean;
      log_.compacted.copied_us = context_.now_us;
    }
    log_.compacted.clean = std::min(log_.compacted.clean, marks->clean);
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
    evict_below_ = std::min({*evicted, log_.local_from, cut_.stable});
    return {};
  }

  // Returns an estimate.
  Result<std::uint64_t> bytes_between(Offset from, Offset to) const {
    if (from >= to) return 0;
    const auto later = local_.bytes_from(to), all = local_.bytes_from(from);
    ANDYX_TRY(later);
    ANDYX_TRY(all);
    return *all - std::min(*all, *later);
  }

  // Local retention normally waits until a chunk is worth its requests. The exceptions cannot
  // recur with every scheduled backup.
  bool evicts_any_amount() const {
    return evict_below_ > permanent_end() &&
           (cut_.pin->start == 0 ||
            (context_.is_urgent && (log_.end == cut_.end || cut_.settings.tiering.local_ms == 0)));
  }

  // Returns how far the chunks must reach. If the small chunks are due, it drops them, so that
  // their batches become a part of the next chunk. That one is permanent, so no batch is merged
  // twice.
  Result<Offset> plan_chunks() {
    const auto evictable = bytes_between(permanent_end(), evict_below_);
    ANDYX_TRY(evictable);
    const bool is_forced = evicts_any_amount();
    const bool frees_disk = is_forced || (*evictable > 0 && *evictable >= min_chunk_bytes());
    const Offset to = closes_chunk_ ? cut_.stable : (frees_disk ? evict_below_ : 0);
    const SmallChunks small = log_.small_chunks;
    is_permanent_ = frees_disk;
    if (small.count == 0) return to;
    const auto pending = bytes_between(chunks_end(), cut_.stable);
    ANDYX_TRY(pending);
    const bool is_full = *pending >= context_.chunk_bytes, adds_chunk = to > chunks_end();
    const bool is_old =
        context_.tails_from_us - small.since_us >= (kTailsPerMerge - 1) * context_.tail_us ||
        small.since_us > context_.now_us;
    if (!frees_disk && !is_full && !is_old &&
        small.bytes + (adds_chunk ? *pending : 0) < min_chunk_bytes())
      return to;
    const bool merges = may_merge_ && (small.count > 1 || (adds_chunk && !is_full));
    is_permanent_ = !merges || is_forced || context_.merge_bytes > 0;
    if (!is_permanent_) return closes_chunk_ ? cut_.stable : 0;
    if (merges) ANDYX_TRY(drop_small_chunks());
    log_.small_chunks = {};
    return is_full ? to : std::max(to, merged_to_);
  }

  // Does nothing if the disk cannot replace them.
  Status drop_small_chunks() {
    const Offset from = permanent_end();
    const auto marks = ReplicatedLog::read_marks(context_.shard, cut_.partition);
    ANDYX_TRY(marks);
    // They can have the only copy of a tombstone for a value in an earlier chunk.
    if (marks->horizon > std::max(from, log_.compacted.clean) || log_.chunks.to > cut_.stable)
      return {};
    const auto kept = chunks_below(from);
    ANDYX_TRY(kept);
    if (std::max(kept->to, log_.start) != from) return {};
    context_.merge_bytes -= std::min(context_.merge_bytes, log_.small_chunks.bytes);
    merged_to_ = std::exchange(log_.chunks, *kept).to;
    log_.tail_began_us = 0;
    return {};
  }

  void note_chunk(const ChunkIndex& index) {
    const std::uint64_t bytes = index.chunk.end_byte - index.chunk.first_byte;
    log_.chunks = index.head();
    log_.chunk_bytes += bytes;
    log_.tail_began_us = 0;
    SmallChunks& small = log_.small_chunks;
    if (!is_permanent_ && (small.count > 0 || bytes < min_chunk_bytes())) {
      if (small.count == 0) small = {.from = index.chunk.from, .since_us = context_.tails_from_us};
      ++small.count;
      small.bytes += bytes;
      if (small.bytes > context_.chunk_bytes) small = {};
    }
    LogBackup& step = result_.steps.emplace_back(log_);
    step.end = index.chunk.to;
    step.epoch = cut_.epoch_before(step.end);
  }

  // Returns false if the time is up.
  Result<bool> upload_chunks(Offset at_least_to) {
    if (log_.end == cut_.end && !is_tail_old() && chunks_end() >= at_least_to) return true;
    for (bool is_first = true; chunks_end() < cut_.stable; is_first = false) {
      const auto pending = bytes_between(chunks_end(), cut_.stable);
      ANDYX_TRY(pending);
      const bool is_full = *pending >= context_.chunk_bytes;
      if (!is_full && chunks_end() >= at_least_to) break;
      if (is_full && !is_first && net::steady_now() > context_.deadline) return false;
      ANDYX_TRY(upload_chunk(chunks_end() < at_least_to ? at_least_to : cut_.stable));
    }
    return true;
  }

  // The chunk ends with the batch that reaches `to`, unless it is full before that.
  Status upload_chunk(Offset to) {
    if (!last_index_ && !log_.chunks.empty()) {
      auto stored = context_.cache.index(log_.chunks);
      if (!stored) stored = fetch_index(log_.chunks);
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
      if (chunk.to < merged_to_) ANDYX_TRY(check_mergeable(read));
      ANDYX_TRY(read);
      blocks.push_back(context_.buffers.join(read->batches));
      read->block.checksum = batch::checksum64(blocks.back().span());
      read->block.position = std::exchange(bytes, bytes + read->block.bytes);
      chunk.to = read->block.to;
      chunk.epoch = read->epoch;
      chunk.append_time_us = std::max(chunk.append_time_us, read->block.append_time_us);
      chunk.max_time_us = std::max(chunk.max_time_us, read->block.max_time_us);
      index->blocks.push_back(read->block);
    }
    chunk.end_byte = chunk.first_byte + bytes;
    const auto aborted =
        read_aborted_transactions(context_.shard, cut_.partition, chunk.from, chunk.to);
    ANDYX_TRY(aborted);
    index->aborted = aborted->list();
    context_.cache.add(index);
    last_index_ = index;
    note_chunk(*index);
    return context_.queue.add_chunk(cut_.partition, *index, std::move(blocks));
  }

  // The small chunks can have the last copy of what the disk has lost.
  Status check_mergeable(const Result<ReadBlock>& read) {
    has_failed_to_merge_ = read ? read->has_lost : read.error().code == ErrorCode::kCorrupt;
    if (!has_failed_to_merge_) return {};
    return fail(ErrorCode::kCorrupt, "the disk lacks messages of its chunks");
  }

  Result<ReadBlock> read_block(Offset from, Offset to, Offset limit) const {
    const net::Instant began = net::steady_now();
    auto read = read_local_block(local_, {from, to, limit}, context_.chunk_bytes, context_.now_us);
    const auto duration = std::chrono::ceil<std::chrono::microseconds>(net::steady_now() - began);
    if (read) ANDYX_TRY(context_.pace(read->block.bytes, duration));
    return read;
  }

  Status upload_tail() {
    while (log_.end < cut_.end) {
      const auto read = read_block(log_.end, cut_.end, cut_.end);
      ANDYX_TRY(read);
      ANDYX_TRY(context_.queue.add_section(cut_.partition, read->batches, ""));
      log_.end = read->block.to;
      log_.last_bundle = context_.queue.backup();
    }
    return {};
  }

  // The queue reports a failure later.
  void upload_positions() {
    const std::vector<std::string> records = encode_positions(cut_.positions);
    std::uint64_t hash = 1;
    for (const std::string& record : records) hash += batch::checksum64(as_byte_span(record));
    if (std::exchange(log_.positions_hash, hash) == hash) return;
    log_.last_bundle = context_.queue.backup();
    for (const std::string& record : records)
      (void)context_.queue.add_section(cut_.partition, {}, record);
  }

  const UploadContext& context_;
  const LogCut& cut_;
  const LogBackup& previous_;
  const LogSource local_;
  UploadedLog result_;
  LogBackup& log_ = result_.backup;
  ChunkCache::Index last_index_;
  const bool may_merge_;
  Offset evict_below_ = 0, merged_to_ = 0;
  bool closes_chunk_ = false, lacks_local_chunk_ = false, has_failed_to_merge_ = false;
  bool is_permanent_ = false;  // no merge replaces the new chunks
};

}  // namespace

Result<UploadedLog> upload_log(const UploadContext& context, const LogCut& cut,
                               const LogBackup& previous) {
  LogUpload upload(context, cut, previous, true);
  auto uploaded = upload.run();
  if (upload.has_failed_to_merge()) return LogUpload(context, cut, previous, false).run();
  if (uploaded || !upload.lacks_local_chunk()) return uploaded;
  log::error("uploading a partition again",
             {{"partition", cut.name}, {"error", uploaded.error().message}});
  return LogUpload(context, cut, {}, true).run();
}

std::optional<LogBackup> UploadedLog::stored_part(const LogBackup& previous,
                                                  Offset stored_below) const {
  const auto lost = std::ranges::upper_bound(steps, stored_below, {}, &LogBackup::end);
  if (lost == steps.begin() || std::prev(lost)->end < previous.end) return std::nullopt;
  LogBackup part = *std::prev(lost);
  // The chunks cover the previous tail, so its bundles supply only the positions.
  part.first_bundle = previous.first_bundle;
  part.last_bundle = previous.last_bundle;
  return part;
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

std::vector<storage::LostStretch> lost_ranges_by_log(const storage::StorageShard& shard) {
  std::vector<storage::LostStretch> lost = shard.lost();
  std::ranges::sort(lost, {}, [](const auto& each) { return std::pair(each.log, each.from); });
  return lost;
}

}  // namespace andyx::server
