// Downloads for restores and for `backup verify`: 16 at a time, within a number of bytes, and with
// retries. The results are used in the order in which they were requested.
//
// Thread: one that may block. Only the downloads themselves run on other threads.
#pragma once

#include <atomic>
#include <chrono>
#include <deque>
#include <functional>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include "protocol/base/limits.h"
#include "protocol/base/try.h"
#include "server/core/backup/chunk_index.h"
#include "server/core/backup/object_encoding.h"
#include "server/objects/patient_store.h"
#include "server/objects/salvaging_store.h"
#include "server/runtime/read_pool.h"

namespace andyx::server {

struct DownloadOptions {
  std::size_t memory_bytes = 128 * limits::kMiB;
  std::chrono::milliseconds patience = std::chrono::minutes(5);  // for each request
  std::function<bool()> is_wanted{};                             // false ends the retries
  // They get a line for people at most once a second, on any thread, but never concurrently.
  std::function<void(const std::string&)> on_retry{}, on_progress{};
  // If this is set, an object that cannot be read although the store works counts as corrupt. It
  // gets one line for each.
  std::function<void(const std::string&)> on_unreadable{};
  std::set<std::string> given_up{};  // These objects count as corrupt, even if they can be read.
};

class Downloader {
 public:
  // `plain` must outlive this object.
  Downloader(ObjectStore& plain, DownloadOptions options);

  ObjectStore& store();  // retries every call
  const std::set<std::string>& unreadable() const { return salvaging_.unreadable(); }
  std::size_t memory_bytes() const { return options_.memory_bytes; }
  // Calls `text` only if a line is due.
  void show_progress(const std::function<std::string()>& text);

 private:
  friend class DownloadQueue;
  void show_retry(const StoreRetry& retry);
  bool is_wanted() const;
  bool may_give_up(const std::string& key, const Error& cause);

  const DownloadOptions options_;
  std::mutex mutex_;
  net::Instant next_retry_line_, next_progress_line_;
  std::atomic<bool> is_abandoning_ = false;
  PatientStore store_;
  SalvagingStore salvaging_;
  ReadPool threads_;
};

// After an error of any of its functions, the queue must only be destroyed.
class DownloadQueue {
 public:
  using Use = std::move_only_function<Status()>;

  // `on_tick` is called between two uses, and a few times a second while the queue waits.
  DownloadQueue(Downloader& downloader, std::size_t max_bytes, std::function<Status()> on_tick = {})
      : downloader_(downloader), max_bytes_(max_bytes), on_tick_(std::move(on_tick)) {}
  // Abandons the remaining downloads, and waits until they have ended.
  ~DownloadQueue();

  // Runs `download`, which returns a Result of about `bytes`, on another thread. A later call of
  // this queue passes its value to `use`. Blocks while the queue is full.
  Status add(std::size_t bytes, const auto& download, const auto& use) {
    return submit(bytes, [download, use]() -> Result<Use> {
      auto result = download();
      ANDYX_TRY(result);
      return Use([use, value = std::move(*result)]() mutable -> Status { return use(value); });
    });
  }
  // Runs `use` after the uses of everything that has been added.
  Status then(Use use);
  Status finish();

 private:
  struct Entry {
    std::size_t bytes = 0;
    net::Promise<Result<Use>> result{};
  };
  Status submit(std::size_t bytes, std::function<Result<Use>()> download);
  Status make_room(std::size_t bytes);
  Status use_first();

  Downloader& downloader_;
  const std::size_t max_bytes_;
  const std::function<Status()> on_tick_;
  std::deque<Entry> entries_;  // at most 128, and max_bytes_ unless there is only one
  std::size_t bytes_ = 0;
};

// Returns the Result of `download`, which it repeats twice unless `is_intact` accepts its value. A
// store can return wrong bytes, or deny that an object exists, although the object is intact.
auto repeat_if_damaged(const auto& download, const auto& is_intact) {
  constexpr int kDownloadAttempts = 3;
  for (int attempt = 1;; ++attempt) {
    auto result = download();
    if (!result || attempt == kDownloadAttempts || is_intact(*result)) return result;
  }
}

// Both return the last download if none has the right checksums. `blocks` must be consecutive.
Result<std::optional<SharedBytes>> download_encoded(ObjectStore& store, const std::string& key);
Result<std::optional<SharedBytes>> download_blocks(ObjectStore& store, const std::string& key,
                                                   std::span<const ChunkBlock> blocks);

// An object, or why it is unusable, as in "bundles/000000000007-123 is missing".
template <typename T>
struct StoredValue {
  std::optional<T> value{};
  std::string damage{};
};

template <typename T>
StoredValue<T> decode_stored(const std::string& key, const std::optional<SharedBytes>& bytes) {
  if (!bytes) return {.damage = key + " is missing"};
  auto value = decode_object<T>(bytes->span());
  if (!value) return {.damage = key + " is corrupt (" + value.error().message + ")"};
  return {std::move(*value)};
}

template <typename T>
Result<StoredValue<T>> read_stored(ObjectStore& store, const std::string& key) {
  const auto bytes = download_encoded(store, key);
  ANDYX_TRY(bytes);
  return decode_stored<T>(key, *bytes);
}

}  // namespace andyx::server
