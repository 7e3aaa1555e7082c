#include "server/broker/disks/isolated_shard.h"

#include <algorithm>
#include <cassert>
#include <map>
#include <mutex>
#include <utility>

#include "protocol/base/try.h"

namespace andyx::server {

// What the threads that a hung disk holds can still use after the IsolatedShard is gone.
struct IsolatedShard::Shared final : storage::WriteObserver, std::enable_shared_from_this<Shared> {
  struct Write {
    WriteObserver* observer = nullptr;  // null after it has received kStorageFailed
    std::uint64_t token = 0;
    std::shared_ptr<Shared> keep{};
  };
  using Outcomes = std::vector<std::pair<WriteObserver*, std::vector<storage::WriteResult>>>;

  static void add(Outcomes& outcomes, Write& write, storage::WriteResult result) {
    WriteObserver* const observer = std::exchange(write.observer, nullptr);
    if (observer == nullptr) return;
    auto found = std::ranges::find(outcomes, observer, &Outcomes::value_type::first);
    if (found == outcomes.end()) found = outcomes.insert(found, {observer, {}});
    result.token = write.token;
    found->second.push_back(result);
  }

  void on_written(std::vector<storage::WriteResult> results) override {
    const auto self = shared_from_this();
    const std::lock_guard in_order(outcome_mutex);
    Outcomes outcomes;
    std::unique_lock lock(mutex);
    for (const storage::WriteResult& result : results) {
      const auto write = writes.extract(result.token);
      assert(write);
      add(outcomes, write.mapped(), result);
    }
    lock.unlock();
    for (auto& [observer, list] : outcomes) observer->on_written(std::move(list));
  }

  void fail_writes() {
    const std::lock_guard in_order(outcome_mutex);
    Outcomes outcomes;
    std::unique_lock lock(mutex);
    accepts_writes = false;
    for (auto& [token, write] : writes) add(outcomes, write, {.error = ErrorCode::kStorageFailed});
    lock.unlock();
    for (auto& [observer, list] : outcomes) observer->on_written(std::move(list));
  }

  std::shared_ptr<StorageShard> borrow() {
    const std::lock_guard lock(mutex);
    return lent;
  }

  // Closes and destroys the shard on a dedicated thread, because either can hang.
  void release() {
    std::unique_lock lock(mutex);
    std::unique_ptr<StorageShard> taken = std::move(owned);
    lock.unlock();
    if (!taken) return;
    net::Thread("andyx-disk-end", [self = shared_from_this(), shard = std::move(taken)]() mutable {
      Status closed = shard->close();
      std::map<LogId, storage::LogState> states;
      for (const LogId log : shard->logs())
        states[log] = shard->log_state(log).value_or(storage::LogState{});
      {
        const std::lock_guard ending(self->mutex);
        self->last_logs = std::move(states);
        self->lent.reset();
      }
      self->returned.get();
      shard.reset();
      self->released.set(std::move(closed));
    }).detach();
  }

  std::mutex outcome_mutex, mutex;
  std::unique_ptr<StorageShard> owned;
  std::shared_ptr<StorageShard> lent;  // sets `returned` when its last copy is gone
  const net::Promise<> returned;
  const net::Promise<Status> released;
  std::map<LogId, storage::LogState> last_logs;
  storage::ShardStatus status;
  std::map<std::uint64_t, Write> writes;  // those in the shard's bounded queue, in their order
  std::uint64_t next_token = 1;
  bool accepts_writes = true;
};

IsolatedShard::IsolatedShard(const Options& options)
    : hung_ms_(options.hung_ms),
      shared_(std::make_shared<Shared>()),
      watchdog_("andyx-disk-dog", [this, probe = options.probe] { watch(probe); }) {}

IsolatedShard::~IsolatedShard() { static_cast<void>(close()); }

Result<std::unique_ptr<IsolatedShard>> IsolatedShard::open(const Options& options) {
  using Opened = std::pair<std::unique_ptr<StorageShard>, storage::ShardStatus>;
  auto isolated = std::make_unique<IsolatedShard>(options);
  auto opened =
      isolated->threads_->run({DiskThreads::Kind::kOpen, options.open_limit_ms, options.cancelled},
                              [open_shard = options.open](DiskThreads::Call&) -> Result<Opened> {
                                auto shard = open_shard();
                                ANDYX_TRY(shard);
                                storage::ShardStatus first = (*shard)->status();
                                return Opened(std::move(*shard), std::move(first));
                              });
  ANDYX_TRY(opened);
  Shared& shared = *isolated->shared_;
  const std::lock_guard lock(shared.mutex);
  shared.owned = std::move(opened->first);
  shared.status = std::move(opened->second);
  shared.lent.reset(shared.owned.get(),
                    [returned = shared.returned](const StorageShard*) { returned.set(); });
  return isolated;
}

void IsolatedShard::watch(const std::function<void()>& probe) {
  constexpr std::uint64_t kTickMs = 200, kProbeIntervalMs = 5'000, kFirstProbeMs = 1'000;
  std::weak_ptr<void> polling, probing;
  for (std::uint64_t age_ms = kTickMs; !stopped_.wait_for(std::chrono::milliseconds(kTickMs));
       age_ms += kTickMs) {
    threads_->tick(kTickMs);
    if (!threads_->health()) {
      shared_->fail_writes();
      shared_->release();
      return;
    }
    if (probe && age_ms % kProbeIntervalMs == kFirstProbeMs && probing.expired())
      probing = threads_->check(hung_ms_, probe);
    if (!polling.expired()) continue;
    polling = threads_->check(hung_ms_, [shared = shared_, threads = threads_.get()] {
      std::unique_lock lock(shared->mutex);
      if (!shared->owned) return;  // a shard that is closing delays its status
      const std::shared_ptr<StorageShard> shard = shared->lent;
      lock.unlock();
      const storage::ShardStatus polled = shard->status();
      lock.lock();
      shared->status = polled;
      lock.unlock();
      constexpr std::string_view kPrefix = "failed: ";
      if (polled.error == ErrorCode::kStorageFailed)
        threads->fail_all(
            {polled.error,
             polled.state.substr(polled.state.starts_with(kPrefix) ? kPrefix.size() : 0)});
    });
  }
}

Status IsolatedShard::close() {
  if (closed_) return *closed_;
  Status outcome = threads_->health();
  const bool was_opened = shared_->borrow() != nullptr;
  shared_->release();
  // A disk that hangs fails meanwhile, unless only its closing hangs.
  constexpr std::chrono::milliseconds kPoll(50), kAfterFailure(500);
  const net::Instant deadline = net::steady_now() + std::chrono::milliseconds(hung_ms_);
  while (was_opened && threads_->health() && net::steady_now() < deadline &&
         !await_release(kPoll)) {
  }
  if (outcome && was_opened && await_release({}))
    outcome = shared_->released.get();
  else if (was_opened && !await_release(kAfterFailure))
    outcome = fail(ErrorCode::kStorageFailed, "the disk hangs, so its files are still open");
  threads_->fail_all({ErrorCode::kShuttingDown, "the storage shard is closed"});
  stopped_.set();
  watchdog_.join();
  shared_->fail_writes();
  closed_ = outcome;
  return outcome;
}

bool IsolatedShard::await_release(std::chrono::milliseconds timeout) const {
  return shared_->released.wait_for(timeout);
}

storage::ShardStatus IsolatedShard::recent_status() const {
  const Status health = threads_->health();
  const std::lock_guard lock(shared_->mutex);
  storage::ShardStatus recent = shared_->status;
  if (health) return recent;
  recent.error = health.error().code;
  recent.state =
      recent.error == ErrorCode::kStorageFailed ? "failed: " + health.error().message : "closed";
  recent.disk_bytes = recent.queued_bytes = recent.sync_running_us = 0;
  return recent;
}

// ---- Calls that do not wait for the disk

Result<std::shared_ptr<storage::StorageShard>> IsolatedShard::use() const {
  ANDYX_TRY(threads_->health());
  if (auto shard = shared_->borrow()) return shard;
  return fail(ErrorCode::kShuttingDown, "the storage shard is closed");
}

Status IsolatedShard::submit(storage::WriteGroup group, storage::WriteObserver& observer) {
  const auto shard = use();
  ANDYX_TRY(shard);
  std::unique_lock lock(shared_->mutex);
  if (!shared_->accepts_writes) return fail(ErrorCode::kStorageFailed, "the disk is offline");
  const std::uint64_t token = shared_->next_token++;
  shared_->writes[token] = {&observer, std::exchange(group.token, token), shared_};
  lock.unlock();
  Status submitted = (*shard)->submit(std::move(group), *shared_);
  if (submitted) return {};
  lock.lock();
  // If the disk has failed meanwhile, the observer gets the error instead.
  return shared_->writes.extract(token).mapped().observer == nullptr ? Status{} : submitted;
}

std::vector<storage::LostStretch> IsolatedShard::lost() const {
  const auto shard = use();
  return shard ? (*shard)->lost() : std::vector<storage::LostStretch>();
}

std::optional<storage::LogState> IsolatedShard::log_state(LogId log) const {
  if (const auto shard = shared_->borrow()) return shard->log_state(log);
  const std::lock_guard lock(shared_->mutex);
  const auto found = shared_->last_logs.find(log);
  return found == shared_->last_logs.end() ? std::nullopt : std::optional(found->second);
}

std::vector<storage::LogId> IsolatedShard::logs() const {
  const auto shard = use();
  return shard ? (*shard)->logs() : std::vector<LogId>();
}

Status IsolatedShard::advance_start(LogId log, Offset new_start) {
  const auto shard = use();
  ANDYX_TRY(shard);
  return (*shard)->advance_start(log, new_start);
}

Status IsolatedShard::drop_log(LogId log) {
  const auto shard = use();
  ANDYX_TRY(shard);
  return (*shard)->drop_log(log);
}

void IsolatedShard::upgrade_format(storage::Format format) {
  if (const auto shard = use()) (*shard)->upgrade_format(format);
}

std::uint64_t IsolatedShard::start_erasure() {
  const auto shard = use();
  return shard ? (*shard)->start_erasure() : 0;
}

// ---- Calls that do

template <typename Work>
std::invoke_result_t<Work&, storage::StorageShard&, DiskThreads::Call&> IsolatedShard::run(
    DiskThreads::Terms terms, Work work) const {
  auto borrowed = use();
  ANDYX_TRY(borrowed);
  return threads_->run(terms, [shard = std::move(*borrowed), owned = std::move(work)](
                                  DiskThreads::Call& call) mutable { return owned(*shard, call); });
}

template <typename T, typename... Arguments>
Result<T> IsolatedShard::read_log(Result<T> (StorageShard::*method)(Arguments...),
                                  Arguments... arguments) {
  return run({DiskThreads::Kind::kLogRead, hung_ms_}, [=](StorageShard& shard, DiskThreads::Call&) {
    return (shard.*method)(arguments...);
  });
}

// A change reads, and then waits for the writer, which has its own watchdog.
DiskThreads::Terms IsolatedShard::change_terms(std::uint64_t copied_bytes) const {
  constexpr std::uint64_t kMinBytesPerMs = 4'000;
  return {DiskThreads::Kind::kChange, (6 * hung_ms_) + (copied_bytes / kMinBytesPerMs)};
}

Result<batch::Runs> IsolatedShard::read(LogId log, Offset from, std::size_t max_bytes) {
  return read_log(&StorageShard::read, log, from, max_bytes);
}

Result<batch::Runs> IsolatedShard::read_for_consumer(LogId log, Offset from, std::size_t max_bytes,
                                                     batch::Form form) {
  return read_log(&StorageShard::read_for_consumer, log, from, max_bytes, form);
}

Result<batch::Runs> IsolatedShard::read_in_background(LogId log, Offset from,
                                                      std::size_t max_bytes) {
  return read_log(&StorageShard::read_in_background, log, from, max_bytes);
}

Result<std::vector<SharedBytes>> IsolatedShard::read_lost(LogId log, Offset from,
                                                          std::size_t max_bytes) {
  return read_log(&StorageShard::read_lost, log, from, max_bytes);
}

Result<storage::KeyIndexHead> IsolatedShard::write_key_index(LogId log,
                                                             storage::KeyIndexWrite write) {
  return run(change_terms(),
             [log, owned = std::move(write)](StorageShard& shard, DiskThreads::Call&) mutable {
               return shard.write_key_index(log, std::move(owned));
             });
}

Result<storage::KeyIndexRows> IsolatedShard::read_key_index(LogId log, storage::KeyIndexRead read) {
  return read_log(&StorageShard::read_key_index, log, std::move(read));
}

Result<Offset> IsolatedShard::find_time(LogId log, TimeUs time_us, TimeUs future_us) {
  return read_log(&StorageShard::find_time, log, time_us, future_us);
}

Result<std::vector<storage::TimedStretch>> IsolatedShard::producer_times(LogId log, Offset from,
                                                                         Offset to) {
  return read_log(&StorageShard::producer_times, log, from, to);
}

Result<storage::StorageShard::Sized> IsolatedShard::find_size(LogId log, std::uint64_t max_bytes) {
  return read_log(&StorageShard::find_size, log, max_bytes);
}

Result<std::uint64_t> IsolatedShard::bytes_from(LogId log, Offset from) {
  return read_log(&StorageShard::bytes_from, log, from);
}

Result<std::uint64_t> IsolatedShard::bytes_below(LogId log, Offset to) {
  return read_log(&StorageShard::bytes_below, log, to);
}

Status IsolatedShard::restore(LogId log, std::vector<SharedBytes> batches) {
  return run(change_terms(),
             [log, owned = std::move(batches)](StorageShard& shard, DiskThreads::Call&) mutable {
               return shard.restore(log, std::move(owned));
             });
}

Status IsolatedShard::replace(storage::Replacement replacement,
                              const std::atomic<bool>& cancelled) {
  DiskThreads::Terms terms = change_terms();
  terms.cancelled = &cancelled;
  return run(terms, [owned = std::move(replacement)](StorageShard& shard,
                                                     DiskThreads::Call& call) mutable {
    return shard.replace(std::move(owned), call.is_cancelled);
  });
}

Result<storage::CutTail> IsolatedShard::truncate(LogId log, Offset from) {
  return run(change_terms(log_state(log).value_or(storage::LogState{}).bytes),
             [=](StorageShard& shard, DiskThreads::Call&) { return shard.truncate(log, from); });
}

Status IsolatedShard::reset_log(LogId log, Offset start, std::vector<storage::StatePut> puts) {
  return run(change_terms(), [log, start, owned = std::move(puts)](StorageShard& shard,
                                                                   DiskThreads::Call&) mutable {
    return shard.reset_log(log, start, std::move(owned));
  });
}

Result<std::optional<std::string>> IsolatedShard::get(storage::Table table,
                                                      std::string_view key) const {
  return run({DiskThreads::Kind::kRowRead, hung_ms_},
             [table, owned = std::string(key)](StorageShard& shard, DiskThreads::Call&) {
               return shard.get(table, owned);
             });
}

Status IsolatedShard::scan(storage::Table table, std::string_view prefix,
                           const Visit& visit) const {
  return scan_from(table, prefix, prefix, visit);
}

Status IsolatedShard::scan_from(storage::Table table, std::string_view prefix,
                                std::string_view first, const Visit& visit) const {
  return run({DiskThreads::Kind::kRowRead, hung_ms_},
             [table, &visit, threads = threads_.get(), owned_prefix = std::string(prefix),
              owned_first = std::string(first)](StorageShard& shard, DiskThreads::Call& call) {
               return shard.scan_from(table, owned_prefix, owned_first,
                                      [&](std::string_view key, std::string_view value) {
                                        return threads->visit(call,
                                                              [&] { return visit(key, value); });
                                      });
             });
}

storage::ShardStatus IsolatedShard::status() const {
  const auto fresh =
      run({DiskThreads::Kind::kRowRead, hung_ms_}, [](StorageShard& shard, DiskThreads::Call&) {
        return Result<storage::ShardStatus>(shard.status());
      });
  return fresh ? *fresh : recent_status();
}

}  // namespace andyx::server
