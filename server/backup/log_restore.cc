#include "server/backup/log_restore.h"

#include <fmt/format.h>
#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>
#include "protocol/base/try.h"
#include "protocol/batch/checksum.h"
#include "server/backup/log_writer.h"
#include "server/backup/object_check.h"
#include "server/broker/source/stored_objects.h"

namespace andyx::server {
namespace {

// Estimates the remaining time from the rate so far. A request counts like some bytes, because
// latency dominates with small objects.
class RestoreProgress {
 public:
  void expect(std::uint64_t bytes) { total_.add(bytes, 1); }
  void advance(std::uint64_t bytes, std::uint64_t objects) { done_.add(bytes, objects); }

  std::string text() const {
    std::string line =
        fmt::format("downloaded {} of {} MB and {} of {} objects", done_.bytes / 1'000'000,
                    total_.bytes / 1'000'000, done_.objects, total_.objects);
    if (done_.work() == 0) return line;
    const std::chrono::duration<double> elapsed = net::steady_now() - began_;
    const auto seconds = 1 + static_cast<std::uint64_t>(std::max(
                                 0.0, elapsed.count() * (total_.work() / done_.work() - 1)));
    return line + (seconds < 120 ? fmt::format("; about {} s left", seconds)
                                 : fmt::format("; about {} min left", seconds / 60));
  }

 private:
  struct Amount {
    std::uint64_t bytes = 0, objects = 0;
    void add(std::uint64_t more_bytes, std::uint64_t more_objects) {
      bytes += more_bytes;
      objects += more_objects;
    }
    double work() const { return static_cast<double>(bytes + objects * 256 * limits::kKiB); }
  };
  Amount total_, done_;
  net::Instant began_ = net::steady_now();
};

// A log keeps this time until it is uploaded from its start again, as after an unclean election or
// the removal of tombstones. With another one, the same offsets can have other messages.
bool is_same_copy(const LogBackup& older, const LogBackup& log) {
  return older.has_messages && older.compacted.copied_us == log.compacted.copied_us;
}

class LogsRestore {
 public:
  LogsRestore(Downloader& downloader, const OpenedBackup& backup, const RestorePlan& plan,
              RestoreWrites writes, bool reads_everything)
      : downloader_(downloader),
        store_(downloader.store()),
        backup_(backup),
        plan_(plan),
        writes_(std::move(writes)),
        reads_everything_(reads_everything) {}

  Result<RestoreDamage> run(const LogRestoreOptions& options) {
    ANDYX_TRY(begin());
    ANDYX_TRY(read_chunks());
    ANDYX_TRY(read_bundles());
    for (auto& [id, log] : logs_) {
      if (!log.writer.checkpoint().is_finished && !log.is_skipped)
        ANDYX_TRY(fill(log, log.plan.source.end));
    }
    ANDYX_TRY(recover_positions());
    // Objects also seem to be missing if a directory is unmounted, or if the backup expires.
    if (!writes_.damage.objects.empty()) ANDYX_TRY(get_existing(store_, backup_.name.key()));
    const bool finishes =
        writes_.shard != nullptr && (writes_.allows_losses || writes_.damage.losses.empty());
    for (auto& [id, log] : logs_) {
      if (finishes) ANDYX_TRY(log.writer.finish(options.keeps_checkpoints, options.later_damage));
      log.writer.save();
      if (log.has_damaged_chunk) writes_.damage.shortened_logs.push_back(shortened(log));
      ANDYX_TRY(writes_.flush_if_full());
    }
    ANDYX_TRY(writes_.flush());
    return std::move(writes_.damage);
  }

 private:
  struct Log {
    const PlannedLog& plan;
    LogWriter writer;
    std::size_t first_bundle = 0, end_bundle = 0;  // its own among those of the plan
    Offset local_from = 0, check_from = 0;         // where this attempt begins
    LogHole hole{};
    bool has_damaged_chunk = false, has_damaged_bundle = false;  // of those that the disk needs
    bool is_skipped = false;                                     // its bundles are not read

    bool is_local(const ChunkSpan& chunk) const { return chunk.to > plan.remote.to; }
    // A chunk that stays in the store can have been lost since an earlier attempt checked it.
    Offset wanted_from(const PlannedChunk& chunk) const {
      if (is_local(chunk.span)) return local_from;
      return chunk.is_damaged ? plan.source.start : check_from;
    }
    bool awaits_bundle(std::size_t index) const {
      return !is_skipped && !writer.checkpoint().is_finished &&
             first_bundle + writer.checkpoint().bundles <= index && index < end_bundle;
    }
  };
  using IndexPointer = std::shared_ptr<const ChunkIndex>;
  using SectionVisitor = std::function<Status(ObjectId, const BundleSection&)>;

  Status begin() {
    for (const PlannedLog& planned : plan_.logs) {
      Log& log =
          logs_.emplace(planned.source.partition, Log{planned, LogWriter(writes_, store_, planned)})
              .first->second;
      Manifest own{.logs = {planned.source}};
      bool lacks_bundle = false;
      for (std::size_t index = 0; index < plan_.bundles.size(); ++index) {
        if (!planned.source.needs(plan_.bundles[index].id)) continue;
        if (own.bundles.empty()) log.first_bundle = index;
        log.end_bundle = index + 1;
        own.bundles.push_back(plan_.bundles[index].id);
        lacks_bundle = lacks_bundle || !plan_.bundles[index].bytes;
      }
      log.is_skipped = !reads_everything_ && !lacks_bundle;
      const std::string identity =
          fmt::format("{} {} {} {} {} {}", batch::checksum64(encode_object(own).span()),
                      planned.remote.to, planned.is_compacted, planned.keeps_positions,
                      planned.owner.topic, planned.owner.created_us);
      ANDYX_TRY(log.writer.begin(batch::checksum64(as_byte_span(identity))));
      log.local_from = log.writer.checkpoint().is_finished ? planned.source.end : log.writer.next();
      log.check_from = std::max(planned.source.start, log.writer.checkpoint().checked);
      note_objects_lost_since(log);
      ANDYX_TRY(writes_.flush_if_full());
      downloader_.show_progress([this] {
        return fmt::format("prepared {} of {} partitions", logs_.size(), plan_.logs.size());
      });
    }
    progress_ = {};
    for (const auto& [id, log] : logs_) {
      for (const PlannedChunk& chunk : log.plan.chunks) {
        if (is_wanted(log, chunk)) progress_.expect(chunk.span.end_byte - chunk.span.first_byte);
      }
    }
    for (std::size_t index = 0; index < plan_.bundles.size(); ++index) {
      if (is_awaited(index)) progress_.expect(plan_.bundles[index].bytes.value_or(0));
    }
    return {};
  }

  // An earlier attempt has put their contents on the disk, but no new backup may depend on them.
  void note_objects_lost_since(Log& log) {
    for (const PlannedChunk& chunk : log.plan.chunks) {
      if (!chunk.is_damaged || !log.is_local(chunk.span) || is_wanted(log, chunk)) continue;
      writes_.damage.objects.insert(chunk_key(kChunkFolder, chunk.span));
      log.has_damaged_chunk = true;
    }
    for (std::size_t index = log.first_bundle; index < log.end_bundle; ++index) {
      if (plan_.bundles[index].bytes || log.awaits_bundle(index)) continue;
      writes_.damage.objects.insert(object_key(kBundleFolder, plan_.bundles[index].id));
      writes_.damage.has_damaged_bundle = true;
    }
  }

  bool is_wanted(const Log& log, const PlannedChunk& chunk) const {
    return (reads_everything_ || chunk.is_damaged) && chunk.span.to > log.wanted_from(chunk);
  }

  bool is_awaited(std::size_t bundle) const {
    return std::ranges::any_of(
        logs_, [bundle](const auto& entry) { return entry.second.awaits_bundle(bundle); });
  }

  // Runs only between two objects, where the checkpoints are valid.
  Status tick() {
    downloader_.show_progress([this] { return progress_.text(); });
    if (net::steady_now() < saved_ + std::chrono::seconds(1)) return {};
    for (auto& [id, log] : logs_) {
      log.writer.save();
      ANDYX_TRY(writes_.flush_if_full());
    }
    ANDYX_TRY(writes_.flush());
    saved_ = net::steady_now();
    return {};
  }

  // ---- Chunks ----

  Status read_chunks() {
    constexpr std::size_t kIndexBytes = 8 * limits::kKiB;
    const auto on_tick = [this] { return tick(); };
    DownloadQueue blocks(downloader_, downloader_.memory_bytes(), on_tick);
    DownloadQueue indexes(downloader_, downloader_.memory_bytes(), on_tick);
    for (auto& entry : logs_) {
      Log& log = entry.second;
      for (const PlannedChunk& chunk : log.plan.chunks) {
        if (!is_wanted(log, chunk)) continue;
        ANDYX_TRY(indexes.add(
            kIndexBytes, [this, &chunk] { return read_stored_index(store_, chunk.span); },
            [this, &blocks, &log, &chunk](const std::optional<ChunkIndex>& index) {
              return add_chunk(blocks, log, chunk,
                               index ? std::make_shared<const ChunkIndex>(*index) : nullptr);
            }));
      }
    }
    ANDYX_TRY(indexes.finish());
    return blocks.finish();
  }

  Status add_chunk(DownloadQueue& queue, Log& log, const PlannedChunk& planned,
                   const IndexPointer& index) {
    const ChunkSpan& chunk = planned.span;
    const std::string key = chunk_key(kChunkFolder, chunk);
    ANDYX_TRY(queue.then([this, &log, &chunk, index, key] {
      if (!reads_everything_ && log.is_local(chunk)) log.writer.skip_to(chunk.from);
      if (!index)
        found_damaged_chunk(log, chunk, chunk.from, chunk.to,
                            {key + " and its index are missing or corrupt", chunk.append_time_us});
      return Status();
    }));
    const std::uint64_t max_bytes = std::min(downloader_.memory_bytes() / 16, 4 * limits::kMiB);
    std::span<const ChunkBlock> rest;
    if (index) rest = index->blocks;
    std::uint64_t skipped_bytes = chunk.end_byte - chunk.first_byte;
    while (!rest.empty() && rest.front().to <= log.wanted_from(planned)) rest = rest.subspan(1);
    while (!rest.empty()) {
      ByteRange range{rest.front().position, rest.front().bytes};
      std::size_t count = 1;
      for (; count < rest.size() && range.bytes + rest[count].bytes <= max_bytes; ++count)
        range.bytes += rest[count].bytes;
      skipped_bytes -= std::min(skipped_bytes, range.bytes);
      ANDYX_TRY(queue.add(
          range.bytes,
          [this, key, index, blocks = rest.first(count)] {
            return download_blocks(store_, key, blocks);
          },
          [this, &log, index, blocks = rest.first(count)](const std::optional<SharedBytes>& bytes) {
            return use_blocks(log, index, blocks, bytes);
          }));
      rest = rest.subspan(count);
    }
    return queue.then([this, &log, &chunk, skipped_bytes] {
      progress_.advance(skipped_bytes, 1);
      return log.is_local(chunk) ? fill(log, chunk.to) : Status();
    });
  }

  Status use_blocks(Log& log, const IndexPointer& index, std::span<const ChunkBlock> blocks,
                    const std::optional<SharedBytes>& bytes) {
    for (const ChunkBlock& block : blocks) {
      progress_.advance(block.bytes, 0);
      const std::uint64_t position = block.position - blocks.front().position;
      ObjectCondition condition = ObjectCondition::kIntact;
      if (!bytes)
        condition = ObjectCondition::kMissing;
      else if (bytes->size() < position + block.bytes)
        condition = ObjectCondition::kTruncated;
      else if (batch::checksum64(bytes->span().subspan(position, block.bytes)) != block.checksum)
        condition = ObjectCondition::kCorrupt;
      if (condition != ObjectCondition::kIntact) {
        const std::string key = chunk_key(kChunkFolder, index->chunk);
        found_damaged_chunk(
            log, index->chunk, block.from, block.to,
            {fmt::format("{} is {}", key, condition_name(condition)), block.append_time_us, index});
      } else if (log.is_local(index->chunk)) {
        const auto views = batch::split_batches(bytes->span().subspan(position, block.bytes));
        ANDYX_TRY(views);
        for (const ByteSpan view : *views)
          ANDYX_TRY(add_batch(log, bytes->slice(view.data() - bytes->data(), view.size())));
      } else {
        log.writer.checked(block);
      }
    }
    return {};
  }

  void found_damaged_chunk(Log& log, const ChunkSpan& chunk, Offset from, Offset to, LogHole hole) {
    writes_.damage.objects.insert(chunk_key(kChunkFolder, chunk));
    log.writer.freeze();
    if (!log.is_local(chunk))
      return writes_.damage.add({RestoreLoss::Kind::kUnreadable, log.plan.owner.describe(),
                                 std::max(from, log.plan.source.start), to, std::move(hole.cause)});
    log.has_damaged_chunk = true;
    log.hole = std::move(hole);
    log.hole.written_for = chunk.last.backup;
  }

  // ---- Bundles ----

  Status read_bundles() {
    for (auto& [id, log] : logs_) {
      log.hole = {.time_us = backup_.name.time_us};
      if (!reads_everything_) log.writer.skip_to(log.plan.source.chunks.to);
    }
    // A bundle is decoded only when it is used, because that takes several copies.
    DownloadQueue queue(downloader_, downloader_.memory_bytes(), [this] { return tick(); });
    for (std::size_t index = 0; index < plan_.bundles.size(); ++index) {
      if (!is_awaited(index)) continue;
      const std::string key = object_key(kBundleFolder, plan_.bundles[index].id);
      ANDYX_TRY(queue.add(
          plan_.bundles[index].bytes.value_or(0),
          [this, key] { return download_encoded(store_, key); },
          [this, key, index](const std::optional<SharedBytes>& bytes) {
            return use_bundle(index, key, decode_stored<Bundle>(key, bytes));
          }));
    }
    return queue.finish();
  }

  Status use_bundle(std::size_t index, const std::string& key, const StoredValue<Bundle>& bundle) {
    const ObjectId id = plan_.bundles[index].id;
    progress_.advance(plan_.bundles[index].bytes.value_or(0), 1);
    if (bundle.value) {
      for (const BundleSection& section : bundle.value->sections) {
        const auto found = logs_.find(section.partition);
        if (found != logs_.end() && found->second.awaits_bundle(index) &&
            found->second.plan.source.needs(id))
          ANDYX_TRY(use_section(found->second, id, section));
      }
    }
    for (auto& [partition, log] : logs_) {
      if (!log.awaits_bundle(index)) continue;
      // Nothing tells which partitions it had, until one of them has a hole.
      if (!bundle.value) {
        writes_.damage.objects.insert(key);
        log.writer.freeze();
        log.has_damaged_bundle = writes_.damage.has_damaged_bundle = true;
        log.hole = {bundle.damage, backup_.name.time_us, nullptr, log.plan.source.first_bundle};
      }
      log.writer.applied_bundles(index + 1 - log.first_bundle);
    }
    return {};
  }

  Status use_section(Log& log, ObjectId bundle, const BundleSection& section) {
    if (!section.positions.empty()) log.writer.add_positions(bundle.backup, section.positions);
    if (section.batches.empty()) return {};
    const auto views = batch::split_batches(as_byte_span(section.batches));
    ANDYX_TRY(views);
    for (const ByteSpan view : *views) ANDYX_TRY(add_batch(log, SharedBytes::copy_of(view)));
    return {};
  }

  Status add_batch(Log& log, const SharedBytes& stored) {
    const batch::Header header = *batch::read_header(stored.span());
    log.hole.time_us = header.append_time_us;
    ANDYX_TRY(fill(log, std::min(header.base_offset, log.plan.source.end)));
    return log.writer.add(stored, log.plan.source.end);
  }

  // ---- Earlier backups ----

  // Closes the hole of the log, if it has one before `to`.
  Status fill(Log& log, Offset to) {
    if (log.writer.next() >= to) return {};
    const auto earlier = manifest_before(log.hole.written_for);
    ANDYX_TRY(earlier);
    const LogBackup* const older = (*earlier)->find(log.plan.source.partition);
    if (older != nullptr && is_same_copy(*older, log.plan.source) &&
        older->end > std::max(log.writer.next(), older->chunks.to) && older->chunks.to < to) {
      log.writer.drop_checkpoint();
      const Offset end = std::min(to, older->end);
      ANDYX_TRY(read_tails(**earlier, {older}, [&](ObjectId, const BundleSection& section) {
        return add_older_batches(log, section.batches, end);
      }));
    }
    return log.writer.lose(to, log.hole);
  }

  static Status add_older_batches(Log& log, const std::string& batches, Offset to) {
    if (batches.empty()) return {};
    const auto views = batch::split_batches(as_byte_span(batches));
    ANDYX_TRY(views);
    for (const ByteSpan view : *views) {
      ANDYX_TRY(log.writer.lose(std::min(batch::read_header(view)->base_offset, to), log.hole));
      ANDYX_TRY(log.writer.add(SharedBytes::copy_of(view), to));
    }
    return {};
  }

  // If a tail has lost all of its positions, the previous tail has the next best ones.
  Status recover_positions() {
    std::vector<Log*> outdated;
    std::map<BackupId, std::vector<PartitionId>> without_positions;
    for (auto& [id, log] : logs_) {
      if (!log.has_damaged_bundle || !log.plan.has_subscriptions) continue;
      outdated.push_back(&log);
      if (log.writer.checkpoint().positions.empty())
        without_positions[log.plan.source.first_bundle].push_back(id);
    }
    for (const auto& [first_bundle, partitions] : without_positions) {
      const auto earlier = manifest_before(first_bundle);
      ANDYX_TRY(earlier);
      std::vector<const LogBackup*> tails;
      for (const PartitionId id : partitions) {
        // After an unclean election, older positions could skip new messages.
        const LogBackup* const older = (*earlier)->find(id);
        const LogBackup& source = logs_.at(id).plan.source;
        if (older != nullptr && (older->start == older->end || is_same_copy(*older, source)))
          tails.push_back(older);
      }
      ANDYX_TRY(read_tails(**earlier, tails, [this](ObjectId bundle, const BundleSection& section) {
        if (!section.positions.empty())
          logs_.at(section.partition).writer.add_positions(bundle.backup, section.positions);
        return Status();
      }));
    }
    for (const Log* log : outdated) {
      if (!log->writer.has_latest_positions())
        writes_.damage.add(
            {RestoreLoss::Kind::kPositions, log->plan.owner.describe(), 0, 0, log->hole.cause});
    }
    return {};
  }

  // Returns an empty manifest if there is no intact one. It is valid until the next call.
  Result<const Manifest*> manifest_before(BackupId backup) {
    if (std::exchange(earlier_than_, backup) == backup) return &earlier_;
    earlier_ = {};
    const auto later = std::ranges::lower_bound(
        backup_.earlier, backup, {}, [](const BackupName& name) { return name.id.backup; });
    if (later == backup_.earlier.begin() || !may_search()) return &earlier_;
    auto manifest = read_stored<Manifest>(store_, std::prev(later)->key());
    ANDYX_TRY(manifest);
    if (manifest->value) earlier_ = std::move(*manifest->value);
    return &earlier_;
  }

  // Visits the intact sections of these logs, which are entries of `manifest`.
  Status read_tails(const Manifest& manifest, const std::vector<const LogBackup*>& tails,
                    const SectionVisitor& visit) {
    constexpr std::size_t kAssumedBundleBytes = 8 * limits::kMiB;
    DownloadQueue queue(downloader_, downloader_.memory_bytes());
    for (const ObjectId id : manifest.bundles) {
      std::set<PartitionId> wanted;
      for (const LogBackup* tail : tails) {
        if (tail->needs(id)) wanted.insert(tail->partition);
      }
      if (wanted.empty() || !may_search()) continue;
      const std::string key = object_key(kBundleFolder, id);
      ANDYX_TRY(queue.add(
          kAssumedBundleBytes, [this, key] { return download_encoded(store_, key); },
          [&visit, id, key, wanted](const std::optional<SharedBytes>& bytes) -> Status {
            const Bundle bundle = decode_stored<Bundle>(key, bytes).value.value_or(Bundle{});
            for (const BundleSection& section : bundle.sections) {
              if (wanted.contains(section.partition)) ANDYX_TRY(visit(id, section));
            }
            return {};
          }));
    }
    return queue.finish();
  }

  // Limits the downloads from earlier backups, so that thousands of holes do not take days.
  bool may_search() {
    constexpr std::size_t kMaxSearchedObjects = 20'000;
    return ++searched_objects_ <= kMaxSearchedObjects;
  }

  // The entry looks like that of an upload that is still catching up.
  static LogBackup shortened(const Log& log) {
    const LogBackup& source = log.plan.source;
    const ChunkSpan& remote = log.plan.remote;
    return {.partition = source.partition,
            .has_messages = true,
            .start = source.start,
            .end = std::max(source.start, remote.to),
            .epoch = remote.epoch,
            .chunks = remote,
            .chunk_bytes = std::min(source.chunk_bytes, remote.end_byte - remote.first_byte),
            .first_bundle = source.first_bundle,
            .last_bundle = source.last_bundle,
            .positions_hash = source.positions_hash,
            .local_from = source.local_from};
  }

  Downloader& downloader_;
  ObjectStore& store_;
  const OpenedBackup& backup_;
  const RestorePlan& plan_;
  RestoreWrites writes_;
  const bool reads_everything_;
  std::map<PartitionId, Log> logs_;  // by the id in the backup
  RestoreProgress progress_;
  net::Instant saved_ = net::steady_now();
  Manifest earlier_;
  BackupId earlier_than_ = 0;
  std::size_t searched_objects_ = 0;
};

}  // namespace

Result<RestoreDamage> restore_logs(Downloader& downloader, const OpenedBackup& backup,
                                   const RestorePlan& plan, storage::StorageShard& shard,
                                   const LogRestoreOptions& options) {
  return LogsRestore(downloader, backup, plan, {&shard, options.allows_losses}, true).run(options);
}

Result<RestoreDamage> assess_restore(Downloader& downloader, const OpenedBackup& backup,
                                     const RestorePlan& plan, bool reads_everything) {
  return LogsRestore(downloader, backup, plan, {}, reads_everything).run({});
}

}  // namespace andyx::server
