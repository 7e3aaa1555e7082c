// The shard of an additional disk, wrapped so that the disk cannot hold up any other thread of the
// node. If any call hangs, the shard fails: waiting calls and writes end with kStorageFailed. A
// failed shard closes its files as soon as it can, so that the disk can be unmounted.
//
// Threads: any. It runs a watchdog, and the threads of disk_threads.h.
#pragma once

#include <functional>
#include <memory>

#include "protocol/net/threads.h"
#include "server/broker/disks/disk_threads.h"
#include "storage/storage_shard.h"

namespace andyx::server {

class IsolatedShard final : public storage::StorageShard {
 public:
  using LogId = storage::LogId;
  using Visit = std::function<bool(std::string_view key, std::string_view value)>;

  // The functions can outlive the shard, so they must own everything that they use.
  struct Options {
    std::function<Result<std::unique_ptr<StorageShard>>()> open{};
    std::function<void()>
        probe{};  // uses the disk regularly, which reveals a hang while it is idle
    std::uint64_t hung_ms = 10'000;
    std::uint64_t open_limit_ms = 60'000;
    const std::atomic<bool>* cancelled = nullptr;  // ends the wait of open()
  };
  // Returns the error of `options.open`, or kStorageFailed if the disk hangs. Blocks.
  static Result<std::unique_ptr<IsolatedShard>> open(const Options& options);

  explicit IsolatedShard(const Options& options);  // for open() only
  ~IsolatedShard() override;

  DiskThreads& threads() const { return *threads_; }
  storage::ShardStatus recent_status() const;  // does not block
  // Returns whether the shard has closed its files, after waiting up to `timeout` for that.
  bool await_release(std::chrono::milliseconds timeout) const;

  Status submit(storage::WriteGroup group, storage::WriteObserver& observer) override;
  Result<batch::Runs> read(LogId log, Offset from, std::size_t max_bytes) override;
  Result<batch::Runs> read_for_consumer(LogId log, Offset from, std::size_t max_bytes,
                                        batch::Form form) override;
  Result<batch::Runs> read_in_background(LogId log, Offset from, std::size_t max_bytes) override;
  Result<std::vector<SharedBytes>> read_lost(LogId log, Offset from,
                                             std::size_t max_bytes) override;
  Result<Offset> find_time(LogId log, TimeUs time_us, TimeUs future_us) override;
  Result<std::vector<storage::TimedStretch>> producer_times(LogId log, Offset from,
                                                            Offset to) override;
  Result<Sized> find_size(LogId log, std::uint64_t max_bytes) override;
  Result<std::uint64_t> bytes_from(LogId log, Offset from) override;
  Result<std::uint64_t> bytes_below(LogId log, Offset to) override;
  std::vector<storage::LostStretch> lost() const override;
  Status restore(LogId log, std::vector<SharedBytes> batches) override;
  Status replace(storage::Replacement replacement, const std::atomic<bool>& cancelled) override;
  std::optional<storage::LogState> log_state(LogId log) const override;  // also after a failure
  std::vector<LogId> logs() const override;
  Status advance_start(LogId log, Offset new_start) override;
  Status drop_log(LogId log) override;
  Result<storage::CutTail> truncate(LogId log, Offset from) override;
  Status reset_log(LogId log, Offset start, std::vector<storage::StatePut> puts) override;
  Result<std::optional<std::string>> get(storage::Table table, std::string_view key) const override;
  Status scan(storage::Table table, std::string_view prefix, const Visit& visit) const override;
  Status scan_from(storage::Table table, std::string_view prefix, std::string_view first,
                   const Visit& visit) const override;
  Result<storage::KeyIndexHead> write_key_index(LogId log, storage::KeyIndexWrite write) override;
  Result<storage::KeyIndexRows> read_key_index(LogId log, storage::KeyIndexRead read) override;
  void upgrade_format(storage::Format format) override;
  std::uint64_t start_erasure() override;
  storage::ShardStatus status() const override;
  Status close() override;

 private:
  struct Shared;

  Result<std::shared_ptr<StorageShard>> use() const;
  template <typename Work>
  std::invoke_result_t<Work&, StorageShard&, DiskThreads::Call&> run(DiskThreads::Terms terms,
                                                                     Work work) const;
  template <typename T, typename... Arguments>
  Result<T> read_log(Result<T> (StorageShard::*method)(Arguments...), Arguments... arguments);
  DiskThreads::Terms change_terms(std::uint64_t copied_bytes = 0) const;
  void watch(const std::function<void()>& probe);

  const std::uint64_t hung_ms_;
  const std::shared_ptr<DiskThreads> threads_ = DiskThreads::start();
  const std::shared_ptr<Shared> shared_;
  const net::Promise<> stopped_;
  std::optional<Status> closed_;
  net::Thread watchdog_;
};

}  // namespace andyx::server
