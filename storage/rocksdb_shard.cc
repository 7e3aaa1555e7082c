// The storage contract on RocksDB: a thin face over the parts of ShardCore.
#include "storage/rocksdb_shard.h"

#include <atomic>
#include <mutex>

#include "protocol/base/try.h"
#include "storage/crc32c_hardware.h"
#include "storage/index/log_lookup.h"
#include "storage/key_store.h"
#include "storage/lost_reads.h"
#include "storage/replacement.h"
#include "storage/restoration.h"
#include "storage/shard_core.h"

namespace andyx::storage {
namespace {

class RocksdbShard final : public StorageShard {
 public:
  RocksdbShard(std::shared_ptr<ShardCore> core, std::shared_ptr<KeyStore> keys)
      : core_(std::move(core)), keys_(std::move(keys)) {
    if (keys_->usage().is_active) share_cache_with_keys();
  }
  ~RocksdbShard() override { (void)close(); }

  Status submit(WriteGroup group, WriteObserver& observer) override;
  Result<batch::Runs> read(LogId log, Offset from, std::size_t max_bytes) override {
    return read_for_client(log, from, max_bytes, batch::Form::kStored, Throttle::kNo);
  }
  Result<batch::Runs> read_for_consumer(LogId log, Offset from, std::size_t max_bytes,
                                        batch::Form form) override {
    return read_for_client(log, from, max_bytes, form, Throttle::kYes);
  }
  Result<batch::Runs> read_in_background(LogId log, Offset from, std::size_t max_bytes) override;
  Result<std::vector<SharedBytes>> read_lost(LogId log, Offset from,
                                             std::size_t max_bytes) override;
  Result<Offset> find_time(LogId log, TimeUs time_us, TimeUs future_us) override;
  Result<std::vector<TimedStretch>> producer_times(LogId log, Offset from, Offset to) override;
  Result<Sized> find_size(LogId log, std::uint64_t max_bytes) override;
  Result<std::uint64_t> bytes_from(LogId log, Offset from) override;
  Result<std::uint64_t> bytes_below(LogId log, Offset to) override;
  std::vector<LostStretch> lost() const override { return core_->table().lost(); }
  Status restore(LogId log, std::vector<SharedBytes> batches) override;
  Status replace(Replacement replacement, const std::atomic<bool>& cancelled) override;
  std::optional<LogState> log_state(LogId log) const override { return core_->table().state(log); }
  std::vector<LogId> logs() const override { return core_->table().logs(); }
  Status advance_start(LogId log, Offset new_start) override;
  Status drop_log(LogId log) override;
  Result<CutTail> truncate(LogId log, Offset from) override;
  Status reset_log(LogId log, Offset start, std::vector<StatePut> puts) override;
  Result<std::optional<std::string>> get(Table table, std::string_view key) const override;
  Status scan(Table table, std::string_view prefix,
              const std::function<bool(std::string_view, std::string_view)>& visit) const override {
    return scan_from(table, prefix, prefix, visit);
  }
  Status scan_from(
      Table table, std::string_view prefix, std::string_view first,
      const std::function<bool(std::string_view, std::string_view)>& visit) const override;
  Result<KeyIndexHead> write_key_index(LogId log, KeyIndexWrite write) override;
  Result<KeyIndexRows> read_key_index(LogId log, KeyIndexRead read) override;
  void upgrade_format(Format format) override;
  std::uint64_t start_erasure() override { return core_->reclaimer().start_erasure(); }
  ShardStatus status() const override;
  Status close() override;

 private:
  enum class Throttle : std::uint8_t { kNo, kYes };
  Result<batch::Runs> read_for_client(LogId log, Offset from, std::size_t max_bytes,
                                      batch::Form form, Throttle throttle);
  // Held by every call that touches RocksDB, so that close() waits for them.
  Result<std::shared_lock<std::shared_mutex>> use() const;
  Result<std::shared_lock<std::shared_mutex>> use_to_read() const;
  void share_cache_with_keys();

  const std::shared_ptr<ShardCore> core_;
  const std::shared_ptr<KeyStore> keys_;
  std::atomic<bool> shares_cache_{false};
  mutable std::shared_mutex open_mutex_;
  mutable std::atomic<std::uint64_t> reads_{0};
  bool closed_ = false;
  Status close_result_;
};

Result<std::shared_lock<std::shared_mutex>> RocksdbShard::use() const {
  std::shared_lock lock(open_mutex_);
  if (closed_) return fail(ErrorCode::kShuttingDown, "the storage shard is closed");
  if (Status healthy = core_->health().check(); !healthy) return std::unexpected(healthy.error());
  return lock;
}

Result<std::shared_lock<std::shared_mutex>> RocksdbShard::use_to_read() const {
  reads_.fetch_add(1, std::memory_order_relaxed);
  return use();
}

Status RocksdbShard::submit(WriteGroup group, WriteObserver& observer) {
  ShardHealth& health = core_->health();
  const bool grows = !group.appends.empty() && !group.may_use_reserve;
  if (health.disk_full()) {
    if (grows || (!group.appends.empty() && health.reserve_gone())) {
      std::string why = "the disk of " + core_->options().directory + " has " +
                        std::to_string(health.free_bytes()) +
                        " bytes free, but appends require at least " +
                        std::to_string(core_->options().min_free_bytes);
      if (const std::uint64_t bytes = health.waiting_copy_bytes(); bytes > 0) {
        why += ", and freeing the space of deleted messages requires " +
               std::to_string(bytes + ShardHealth::kCopyMarginBytes);
      }
      return fail(ErrorCode::kDiskFull, std::move(why));
    }
  }
  auto queued = inspect_group(std::move(group), observer);
  if (!queued) return std::unexpected(queued.error());
  if (grows) health.use_room(queued->charged_bytes);
  return core_->writer().submit(std::move(*queued));
}

Result<batch::Runs> RocksdbShard::read_for_client(LogId log, Offset from, std::size_t max_bytes,
                                                  batch::Form form, Throttle throttle) {
  const auto in_use = use_to_read();
  if (!in_use) return std::unexpected(in_use.error());
  const HangWatch::Scope watched(core_->guard().reads());
  LogReader reader(core_->database(), core_->table());
  if (throttle == Throttle::kYes) reader.throttle();
  auto batches = reader.read(log, from, max_bytes, form);
  if (reader.followed_bytes() != 0) core_->database().segments().followed(reader.followed_bytes());
  return batches;
}

Result<batch::Runs> RocksdbShard::read_in_background(LogId log, Offset from,
                                                     std::size_t max_bytes) {
  const auto in_use = use_to_read();
  if (!in_use) return std::unexpected(in_use.error());
  const HangWatch::Scope watched(core_->guard().reads());
  return LogReader(core_->database(), core_->table()).read(log, from, max_bytes);
}

Result<std::vector<SharedBytes>> RocksdbShard::read_lost(LogId log, Offset from,
                                                         std::size_t max_bytes) {
  const auto in_use = use_to_read();
  ANDYX_TRY(in_use);
  auto batches = LostReader(core_->database(), core_->table(), core_->guard().reads(),
                            core_->reclaimer().sorted_sources().waiting().sources)
                     .read(log, from, max_bytes);
  if (!batches && batches.error().code == ErrorCode::kDataLoss && core_->options().accept_data_loss)
    batches.error().code = ErrorCode::kCorrupt;
  return batches;
}

Result<Offset> RocksdbShard::find_time(LogId log, TimeUs time_us, TimeUs future_us) {
  const auto in_use = use_to_read();
  if (!in_use) return std::unexpected(in_use.error());
  const HangWatch::Scope watched(core_->guard().reads());
  return LogLookup(core_->database(), core_->table(), log).find_time(time_us, future_us);
}

Result<std::vector<TimedStretch>> RocksdbShard::producer_times(LogId log, Offset from, Offset to) {
  const auto in_use = use_to_read();
  if (!in_use) return std::unexpected(in_use.error());
  const HangWatch::Scope watched(core_->guard().reads());
  return LogLookup(core_->database(), core_->table(), log).producer_times(from, to);
}

Result<StorageShard::Sized> RocksdbShard::find_size(LogId log, std::uint64_t max_bytes) {
  const auto in_use = use_to_read();
  if (!in_use) return std::unexpected(in_use.error());
  const HangWatch::Scope watched(core_->guard().reads());
  return LogLookup(core_->database(), core_->table(), log).find_size(max_bytes);
}

Result<std::uint64_t> RocksdbShard::bytes_from(LogId log, Offset from) {
  const auto in_use = use_to_read();
  if (!in_use) return std::unexpected(in_use.error());
  const HangWatch::Scope watched(core_->guard().reads());
  return LogLookup(core_->database(), core_->table(), log).bytes_from(from);
}

Result<std::uint64_t> RocksdbShard::bytes_below(LogId log, Offset to) {
  const auto in_use = use_to_read();
  if (!in_use) return std::unexpected(in_use.error());
  const HangWatch::Scope watched(core_->guard().reads());
  return LogLookup(core_->database(), core_->table(), log).bytes_below(to);
}

Status RocksdbShard::replace(Replacement replacement, const std::atomic<bool>& cancelled) {
  const auto in_use = use();
  if (!in_use) return std::unexpected(in_use.error());
  // A replacement frees space, so it continues for a while after appends are rejected.
  if (!core_->health().room_to_copy()) {
    return fail(ErrorCode::kDiskFull,
                "the disk of " + core_->options().directory + " is too full to rewrite batches");
  }
  return Replacer(core_->database(), core_->table(), core_->writer(), core_->reclaimer())
      .replace(std::move(replacement), cancelled);
}

Status RocksdbShard::restore(LogId log, std::vector<SharedBytes> batches) {
  const auto in_use = use();
  if (!in_use) return std::unexpected(in_use.error());
  Status restored = Restoration(core_->database(), core_->table(), core_->writer())
                        .restore(log, std::move(batches));
  if (restored) core_->reclaimer().something_died();
  return restored;
}

Status RocksdbShard::advance_start(LogId log, Offset new_start) {
  const auto in_use = use();
  if (!in_use) return std::unexpected(in_use.error());
  const auto open_bytes = core_->table().advance_start(log, new_start);
  if (!open_bytes) return std::unexpected(open_bytes.error());
  core_->writer().wake();
  core_->reclaimer().expired(*open_bytes);
  return {};
}

Status RocksdbShard::drop_log(LogId log) {
  const auto in_use = use();
  if (!in_use) return std::unexpected(in_use.error());
  core_->table().drop(log);
  keys_->drop(log);
  core_->writer().wake();
  core_->reclaimer().log_dropped();
  return {};
}

Result<CutTail> RocksdbShard::truncate(LogId log, Offset from) {
  const auto in_use = use();
  if (!in_use) return std::unexpected(in_use.error());
  Truncation truncation(core_->directory(), core_->database(), core_->table(), core_->writer());
  auto cut = truncation.truncate(log, from);
  if (cut) core_->reclaimer().something_died();
  return cut;
}

Status RocksdbShard::reset_log(LogId log, Offset start, std::vector<StatePut> puts) {
  const auto in_use = use();
  if (!in_use) return std::unexpected(in_use.error());
  Truncation truncation(core_->directory(), core_->database(), core_->table(), core_->writer());
  const Status reset = truncation.reset(log, start, std::move(puts));
  if (reset) core_->reclaimer().something_died();
  if (reset) keys_->drop(log);
  return reset;
}

Result<std::optional<std::string>> RocksdbShard::get(Table table, std::string_view key) const {
  const auto in_use = use_to_read();
  if (!in_use) return std::unexpected(in_use.error());
  const HangWatch::Scope watched(core_->guard().reads());
  return core_->database().get(table, key);
}

Status RocksdbShard::scan_from(
    Table table, std::string_view prefix, std::string_view first,
    const std::function<bool(std::string_view, std::string_view)>& visit) const {
  const auto in_use = use_to_read();
  if (!in_use) return std::unexpected(in_use.error());
  HangWatch::Scope watched(core_->guard().reads());
  const auto unwatched_visit = [&](std::string_view key, std::string_view value) {
    watched.pause();
    const bool continues = visit(key, value);
    watched.restart();
    return continues;
  };
  const Family family = table == Table::kMeta ? Family::kMeta : Family::kCursor;
  return core_->database().visit_rows_from(family, first, unwatched_visit, prefix, Caching::kOn);
}

void RocksdbShard::share_cache_with_keys() {
  if (!shares_cache_.exchange(true))
    core_->database().limit_cache(core_->options().index_cache_bytes / 2);
}

// Calls of the key store neither delay close() nor are watched, because an index is disposable.
Result<KeyIndexHead> RocksdbShard::write_key_index(LogId log, KeyIndexWrite write) {
  {
    const auto in_use = use();
    ANDYX_TRY(in_use);
    if (write.head.seed != 0) share_cache_with_keys();
  }
  auto stored = keys_->write(log, write);
  // This is checked last, because the log can be dropped during the write.
  if (!core_->table().is_dropped(log)) return stored;
  keys_->drop(log);
  return KeyIndexHead{};
}

Result<KeyIndexRows> RocksdbShard::read_key_index(LogId log, KeyIndexRead read) {
  ANDYX_TRY(use_to_read());
  return keys_->read(log, read);
}

void RocksdbShard::upgrade_format(Format format) { core_->writer().upgrade_format(format); }

ShardStatus RocksdbShard::status() const {
  const std::shared_lock lock(open_mutex_);
  const ShardHealth& health = core_->health();
  const WriterCounters& counters = core_->writer().counters();
  const Crc32cStatus crc = crc32c_status();
  const auto [lost, lost_changes] = core_->table().lost_count();
  const KeyStore::Usage keys = keys_->usage();
  ShardStatus status{
      .fsync = core_->options().fsync,
      .generation = core_->table().open_generation(),
      .written_bytes = counters.written_bytes,
      .reads = reads_.load(std::memory_order_relaxed),
      .read_throttle_us =
          static_cast<std::uint64_t>(core_->database().segments().read_pace().total_wait().count()),
      .copied_bytes = counters.copied_bytes,
      .sorted_bytes = core_->sorter().sorted_bytes(),
      .sort_errors = core_->sorter().errors(),
      .free_bytes = health.free_bytes(),
      .syncs = counters.syncs,
      .paced_syncs = counters.paced_syncs,
      .last_sync_us = counters.last_sync_us,
      .sync_running_us = core_->writer().running_us(),
      .queued_bytes = core_->writer().queued_bytes(),
      .crc32c_hardware = crc.hardware,
      .crc32c_calls = crc.calls,
      .lost_stretches = static_cast<std::uint32_t>(lost),
      .lost_changes = lost_changes,
      .mended_files = core_->database().twin_files().mended_files(),
      .scrubbed_us = core_->scrubber().scrubbed_us(),
      .sealed_generations = static_cast<std::uint32_t>(core_->table().sealed_generations()),
      .unsorted_generations = core_->sorter().unsorted_generations(),
      .index_on_disk = core_->table().index().on_disk(),
      .index_reads = core_->table().index().reads(),
      .index_cache_bytes = core_->database().cache_bytes() + keys.memory_bytes,
      .erasure = core_->reclaimer().erasure_status(),
      .sorting = core_->sorter().status(),
      .reclaiming = core_->reclaimer().status()};
  if (health.fenced()) {
    status.state = "failed: " + health.reason();
    status.error = ErrorCode::kStorageFailed;
  } else if (closed_) {
    status.state = "closed";
    status.error = ErrorCode::kShuttingDown;
  } else if (health.disk_full()) {
    status.state = "disk full";
    status.error = ErrorCode::kDiskFull;
  } else {
    status.state = "serving";
  }
  if (!closed_ && !health.fenced()) {  // a fenced RocksDB may hang
    status.unflushed_generations = core_->database().unflushed_memtables() + 1;
    status.disk_bytes = core_->database().disk_bytes() + keys.disk_bytes;
  }
  return status;
}

Status RocksdbShard::close() {
  core_->writer().stop();
  keys_->close();
  const std::unique_lock alone(open_mutex_);
  if (closed_) return close_result_;
  closed_ = true;
  close_result_ = core_->close();
  return close_result_;
}

std::shared_ptr<KeyStore> open_key_store(const std::shared_ptr<ShardCore>& core,
                                         std::shared_ptr<rocksdb::FileSystem> fs,
                                         DiskReserve* reserve, RecoveryReport& report) {
  // The reserve is for messages and acknowledgements, so the store bypasses it.
  if (reserve != nullptr) fs = {fs, reserve->target()};
  const ShardOptions& options = core->options();
  auto keys = std::make_shared<KeyStore>(
      KeyStoreOptions{.directory = options.directory + "/keys",
                      .fs = fs ? std::move(fs) : rocksdb::FileSystem::Default(),
                      .health = {core, &core->health()},
                      .budget = options.background,
                      .memory_bytes = options.index_cache_bytes / 2,
                      .spare_bytes = (options.min_free_bytes / 4) + 1,
                      .max_wait_ms = static_cast<std::int64_t>(options.hung_sync_ms / 2)});
  if (const Status loaded = keys->load(core->table().logs()); !loaded)
    report.warnings.push_back(loaded.error().message + "; the key indexes are built again");
  core->reclaimer().erase_keys_with([weak = std::weak_ptr(keys)](std::uint64_t pass) {
    const auto store = weak.lock();
    return store ? store->erase(pass) : std::nullopt;
  });
  return keys;
}

}  // namespace

Result<std::unique_ptr<StorageShard>> open_rocksdb_shard(
    const ShardOptions& options, std::shared_ptr<rocksdb::FileSystem> file_system,
    RecoveryReport* report, DiskReserve* reserve) {
  RecoveryReport unused;
  if (report == nullptr) report = &unused;
  auto core = ShardCore::open(options, file_system, *report, reserve);
  if (!core) return std::unexpected(core.error());
  auto keys = open_key_store(*core, std::move(file_system), reserve, *report);
  return std::make_unique<RocksdbShard>(std::move(*core), std::move(keys));
}

}  // namespace andyx::storage
