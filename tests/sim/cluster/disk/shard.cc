#include "tests/sim/cluster/disk/shard.h"

#include <set>

#include "protocol/base/limits.h"
#include "protocol/base/try.h"
#include "protocol/net/threads.h"
#include "storage/key_store.h"
#include "tests/sim/cluster/runtime/history.h"

namespace andyx::simulation {
namespace {

class SimulatedShard final : public storage::StorageShard {
 public:
  using LogId = storage::LogId;
  using Visit = std::function<bool(std::string_view, std::string_view)>;

  SimulatedShard(Device& device, std::shared_ptr<StoredShard> stored, storage::ShardOptions options)
      : device_(device), stored_(std::move(stored)), options_(std::move(options)) {
    assert(options_.fsync);
    if (options_.queue_bytes == 0) options_.queue_bytes = limits::kStorageQueueBytes;
    if (options_.min_free_bytes == 0) options_.min_free_bytes = 2 * options_.generation_bytes;
    view_->copy_from(stored_->durable);
    open_key_store();
    stored_->view = view_;
    stored_->is_open = true;
    stored_->clean_stop = false;
    writer_ = net::Thread("andyx-writer", [this] { run(); });
  }
  ~SimulatedShard() override { (void)close(); }

  Status submit(storage::WriteGroup group, storage::WriteObserver& observer) override {
    if (!group.appends.empty())
      ANDYX_TRY(check_space(group.may_use_reserve ? Space::kNoReserve : Space::kNoAppends));
    auto queued = storage::inspect_group(std::move(group), observer);
    ANDYX_TRY(queued);
    ANDYX_TRY(check_usable());
    if (queued_bytes_ != 0 && queued_bytes_ + queued->charged_bytes > options_.queue_bytes)
      return fail(ErrorCode::kOverloaded, "the storage write queue is full");
    ANDYX_TRY(view_->check_contiguous(*queued));
    // The caller may reuse its buffers once they are written.
    for (auto& append : queued->group.appends)
      append.batch = SharedBytes::copy_of(append.batch.span());
    queued_bytes_ += queued->charged_bytes;
    queue_.push_back(std::move(*queued));
    wake_writer();
    return {};
  }

  Result<batch::Runs> read(LogId log, Offset from, std::size_t max_bytes) override {
    for (const storage::LostStretch& stretch : stored_->durable.lost()) {
      if (stretch.log == log && stretch.to > from) view_->lose(stretch);
    }
    if (sorting_steps_ > 0 && device_.rng.one_in(4)) {
      count("disk.reads_of_moving_batches");
      if (device_.rng.one_in(8)) return fail(ErrorCode::kOverloaded, "the batches keep moving");
      max_bytes = device_.rng.below(max_bytes) + 1;
    }
    return read_disk(&ShardContent::read, log, from, max_bytes);
  }
  Result<Offset> find_time(LogId log, TimeUs time_us, TimeUs future_us) override {
    return read_disk(&ShardContent::find_time, log, time_us, future_us);
  }
  Result<std::vector<storage::TimedStretch>> producer_times(LogId log, Offset from,
                                                            Offset to) override {
    return read_disk(&ShardContent::producer_times, log, from, to);
  }
  Result<Sized> find_size(LogId log, std::uint64_t max_bytes) override {
    return read_disk(&ShardContent::find_size, log, max_bytes);
  }
  Result<std::uint64_t> bytes_from(LogId log, Offset from) override {
    return read_disk(&ShardContent::bytes_from, log, from);
  }
  Result<std::uint64_t> bytes_below(LogId log, Offset to) override {
    return read_disk(&ShardContent::bytes_below, log, to);
  }

  std::vector<storage::LostStretch> lost() const override { return view_->lost(); }
  std::optional<storage::LogState> log_state(LogId log) const override {
    return view_->log_state(log);
  }
  std::vector<LogId> logs() const override { return view_->logs(); }

  // Rows are always cached, so these do not wait.
  Result<std::optional<std::string>> get(storage::Table table,
                                         std::string_view key) const override {
    ANDYX_TRY(check_usable());
    return view_->get(table, key);
  }
  Status scan(storage::Table table, std::string_view prefix, const Visit& visit) const override {
    return scan_from(table, prefix, prefix, visit);
  }
  Status scan_from(storage::Table table, std::string_view prefix, std::string_view first,
                   const Visit& visit) const override {
    ANDYX_TRY(check_usable());
    return view_->scan_from(table, prefix, first, visit);
  }

  Result<storage::KeyIndexHead> write_key_index(LogId log, storage::KeyIndexWrite write) override {
    ANDYX_TRY(check_usable());
    lose_key_indexes_rarely();
    device_.read();
    key_health_->set_room(device_.faults.space == Space::kPlenty ? std::int64_t{kCapacityBytes}
                                                                 : -1);
    auto head = keys_->write(log, write);
    if (dropped_.contains(log)) head = keys_->write(log, {});
    device_.read();
    return head;
  }
  Result<storage::KeyIndexRows> read_key_index(LogId log, storage::KeyIndexRead read) override {
    // Every partition looks for an index, which must not change the seeds of other workloads.
    if (!keys_->usage().is_active && read.keys.empty()) return storage::KeyIndexRows{};
    lose_key_indexes_rarely();
    ANDYX_TRY(check_usable());
    device_.read();
    auto rows = keys_->read(log, read);
    device_.read();
    return rows;
  }

  Status advance_start(LogId log, Offset new_start) override {
    return change_lazily(
        [=](ShardContent& content) { return content.advance_start(log, new_start); });
  }
  Status drop_log(LogId log) override {
    dropped_.insert(log);
    keys_->drop(log);
    return change_lazily([=](ShardContent& content) { return content.drop_log(log); });
  }

  Status restore(LogId log, std::vector<SharedBytes> batches) override {
    count("disk.restores");
    return change_durably([log, restored = std::move(batches)](ShardContent& content) {
      return content.restore(log, restored);
    });
  }
  Status replace(storage::Replacement replacement, const std::atomic<bool>& cancelled) override {
    ANDYX_TRY(check_space(Space::kNoReplacements));
    device_.read();
    if (cancelled) return storage::replacement_cancelled(replacement.log);
    count("disk.replacements");
    return change_durably([planned = std::move(replacement)](ShardContent& content) {
      return content.replace(planned, false);
    });
  }
  Result<storage::CutTail> truncate(LogId log, Offset from) override {
    ANDYX_TRY(check_idle(log));
    const auto cut = std::make_shared<Result<storage::CutTail>>();
    count("disk.truncations");
    ANDYX_TRY(change_durably([=](ShardContent& content) -> Status {
      ANDYX_TRY(*cut = content.truncate(log, from));
      return {};
    }));
    return *cut;
  }
  Status reset_log(LogId log, Offset start, std::vector<storage::StatePut> puts) override {
    ANDYX_TRY(check_idle(log));
    count("disk.resets");
    keys_->drop(log);
    return change_durably([log, start, rows = std::move(puts)](ShardContent& content) {
      return content.reset_log(log, start, rows);
    });
  }

  storage::ShardStatus status() const override {
    storage::ShardStatus status = view_->status();
    const Space space = device_.faults.space;
    if (!health_) {
      status.state = "failed: " + health_.error().message;
      status.error = ErrorCode::kStorageFailed;
    } else if (is_closing_) {
      status.state = "closed";
      status.error = ErrorCode::kShuttingDown;
    } else if (space != Space::kPlenty) {
      status.state = "disk full";
      status.error = ErrorCode::kDiskFull;
    }
    status.disk_bytes = view_->bytes();
    if (space == Space::kPlenty) status.free_bytes = kCapacityBytes - status.disk_bytes;
    if (space == Space::kNoAppends) status.free_bytes = options_.min_free_bytes / 2;
    status.written_bytes = written_bytes_;
    status.syncs = syncs_;
    status.last_sync_us = last_sync_;
    status.sync_running_us = sync_began_ ? std::max<Time>(1, now() - *sync_began_) : 0;
    status.queued_bytes = queued_bytes_;
    status.index_on_disk = true;
    return status;
  }

  Status close() override {
    is_closing_ = true;
    wake_writer();
    writer_.join();
    keys_->close();
    return health_;
  }

 private:
  using Change = std::function<Status(ShardContent&)>;
  struct Task {
    Change change;
    net::Promise<Status> done;
  };

  static constexpr std::uint64_t kRoundsPerGeneration = 64;
  static constexpr Time kLazyChangesPause = 20 * kMs;
  static constexpr std::uint64_t kCapacityBytes = std::uint64_t{100} << 30;

  Status check_usable() const {
    if (is_closing_) return fail(ErrorCode::kShuttingDown, "the storage shard is closed");
    return health_;
  }
  Status check_space(Space rejected_from) const {
    if (device_.faults.space < rejected_from) return {};
    return fail(ErrorCode::kDiskFull, "the disk of " + options_.directory + " is full");
  }
  Status check_idle(LogId log) const {
    ANDYX_TRY(check_usable());
    if (!view_->has_appends_in_flight(log)) return {};
    return fail(ErrorCode::kBadArgument, fmt::format("log {} has appends in flight", log));
  }

  // The log can change both before the read and before its caller gets the result.
  template <typename T, typename... Arguments>
  Result<T> read_disk(Result<T> (storage::MemoryLogs::*query)(Arguments...),
                      Arguments... arguments) {
    ANDYX_TRY(check_usable());
    const bool waits_first = device_.rng.one_in(2);
    if (waits_first) device_.read();
    Result<T> result = (*view_.*query)(arguments...);
    if (!waits_first) device_.read();
    return result;
  }

  // A shard without indexes draws no random number, so other workloads keep their seeds.
  void open_key_store() {
    StoredFiles& files = stored_->key_files;
    if (!files.empty() && device_.rng.one_in(8)) {
      count("disk.key-indexes-lost");
      files.erase(std::next(files.begin(), static_cast<int>(device_.rng.below(files.size()))));
    }
    if (!options_.background)
      options_.background = std::make_shared<storage::BackgroundBudget>(
          [] { return std::chrono::microseconds(now()); });
    keys_ = std::make_shared<storage::KeyStore>(storage::KeyStoreOptions{
        .directory = "keys",
        .fs = open_simulated_files(device_, {stored_, &files}),
        .health = key_health_,
        .budget = options_.background,
        .memory_bytes = 16 * limits::kKiB,  // so that short runs flush and merge
        .spare_bytes = kCapacityBytes});
    (void)keys_->load(view_->logs());
  }

  // A store that turns out to be corrupt is discarded while the node runs.
  void lose_key_indexes_rarely() {
    if (!keys_->usage().is_active || !device_.rng.one_in(500)) return;
    note("the key indexes of {} are lost", options_.directory);
    count("disk.key-indexes-lost");
    for (const LogId log : view_->logs()) keys_->drop(log);
  }

  Status change_lazily(Change change) {
    ANDYX_TRY(check_usable());
    ANDYX_TRY(change(*view_));
    lazy_changes_.push_back(std::move(change));
    wake_writer();
    return {};
  }

  Status change_durably(Change change) {
    ANDYX_TRY(check_usable());
    const net::Promise<Status> done;
    tasks_.push_back({std::move(change), done});
    wake_writer();
    return done.get();
  }

  void wake_writer() {
    if (idle_writer_ != nullptr) wake(idle_writer_);
  }

  void run() {
    Time lazy_changes_due = 0;
    while (health_) {
      const bool has_changes = !lazy_changes_.empty();
      if (!queue_.empty() || !tasks_.empty()) {
        if (!queue_.empty() || has_changes) write_round();
        if (!tasks_.empty()) run_task();
        if (health_) sort_some();
      } else if (is_closing_) {
        write_round();
        break;
      } else if (has_changes && now() >= lazy_changes_due) {
        lazy_changes_due = now() + kLazyChangesPause;
        write_round();
      } else {
        idle_writer_ = current_fiber();
        suspend(has_changes ? std::optional(lazy_changes_due) : std::nullopt);
        idle_writer_ = nullptr;
      }
    }
    stored_->clean_stop = health_.has_value();
    stored_->is_open = false;
  }

  // Commits all queued groups and lazy changes with one sync.
  void write_round() {
    round_.swap(queue_);
    queued_bytes_ = 0;
    stored_->unsynced = [groups = round_, changes = std::exchange(lazy_changes_, {})](
                            ShardContent& content) mutable {
      for (storage::QueuedGroup& queued : groups) content.write(queued);
      for (const Change& change : changes) (void)change(content);
    };
    std::uint64_t bytes = 0;
    for (const storage::QueuedGroup& queued : round_) {
      for (const auto& append : queued.group.appends) bytes += append.batch.size();
    }
    if (!sync(bytes)) return;
    written_bytes_ += bytes;
    stored_->settle(true);
    for (storage::QueuedGroup& queued : round_) view_->apply(queued);
    answer(round_, ErrorCode::kOk);
  }

  // Sorting changes no contents. Its steps occupy the writer, can fail, and disturb reads.
  void sort_some() {
    if (!options_.sorts_generations || device_.faults.space != Space::kPlenty) {
      sorting_steps_ = 0;
    } else if (sorting_steps_ > 0) {
      --sorting_steps_;
      (void)sync();
    } else if (device_.rng.one_in(kRoundsPerGeneration)) {
      count("disk.sorted_generations");
      sorting_steps_ = 1 + device_.rng.below(8);
    }
  }

  void run_task() {
    const Task task = tasks_.front();
    stored_->unsynced = task.change;
    if (!sync()) return;
    // The change must find the same logs on the disk as in the view.
    for (const Change& change : std::exchange(lazy_changes_, {})) (void)change(stored_->durable);
    stored_->detect_corruption();
    const Status changed = task.change(*view_);
    stored_->settle(changed.has_value());
    tasks_.pop_front();
    task.done.set(changed);
  }

  // Returns false if the shard is fenced. The write may be on the disk even then.
  bool sync(std::uint64_t bytes = 0) {
    sync_began_ = now();
    const auto gives_up = [this] {
      if (now() - *sync_began_ > options_.hung_sync_ms * kMs) fence("a disk write has stalled");
      return !health_ && is_closing_;
    };
    const Status synced = device_.sync(gives_up, bytes);
    last_sync_ = now() - *std::exchange(sync_began_, std::nullopt);
    ++syncs_;
    if (!synced) fence(synced.error().message);
    if (!health_) stored_->settle(synced || device_.rng.one_in(2));
    return health_.has_value();
  }

  void fence(const std::string& why) {
    if (!health_) return;
    count("disk.fenced-shards");
    key_health_->fence(why);
    health_ = fail(ErrorCode::kStorageFailed, "the storage shard has stopped: " + why);
    queued_bytes_ = 0;
    answer(round_, ErrorCode::kStorageFailed);
    answer(queue_, ErrorCode::kStorageFailed);
    for (const Task& task : std::exchange(tasks_, {})) task.done.set(health_);
  }

  static void answer(std::vector<storage::QueuedGroup>& groups, ErrorCode code) {
    storage::ResultsByObserver results;
    for (const storage::QueuedGroup& queued : groups)
      results.add(queued.observer, {queued.group.token, code});
    groups.clear();
    results.publish();
  }

  std::uint64_t sorting_steps_ = 0;
  Device& device_;
  const std::shared_ptr<StoredShard> stored_;
  const std::shared_ptr<ShardContent> view_ = std::make_shared<ShardContent>();
  storage::ShardOptions options_;
  std::vector<storage::QueuedGroup> queue_, round_;
  std::size_t queued_bytes_ = 0;
  std::vector<Change> lazy_changes_;  // made in the view, but not yet written
  std::deque<Task> tasks_;
  Status health_;
  const std::shared_ptr<storage::ShardHealth> key_health_ =
      std::make_shared<storage::ShardHealth>();
  std::shared_ptr<storage::KeyStore> keys_;
  std::set<LogId> dropped_;
  bool is_closing_ = false;
  std::optional<Time> sync_began_;
  Time last_sync_ = 0;
  std::uint64_t syncs_ = 0, written_bytes_ = 0;
  Fiber* idle_writer_ = nullptr;
  net::Thread writer_;
};

}  // namespace

std::unique_ptr<storage::StorageShard> open_simulated_shard(Device& device,
                                                            std::shared_ptr<StoredShard> stored,
                                                            const storage::ShardOptions& options) {
  return std::make_unique<SimulatedShard>(device, std::move(stored), options);
}

}  // namespace andyx::simulation
