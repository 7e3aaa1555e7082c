#include "server/backup/downloads.h"

#include <fmt/format.h>
#include <algorithm>
#include <cassert>
#include <cstring>
#include "protocol/batch/checksum.h"
#include "server/core/backup/manifest.h"
#include "server/core/backup/object_header.h"

namespace andyx::server {
namespace {

constexpr unsigned kConcurrentDownloads = 16;
constexpr std::size_t kMaxQueuedDownloads = 128;

}  // namespace

Downloader::Downloader(ObjectStore& plain, DownloadOptions options)
    : options_(std::move(options)),
      next_progress_line_(net::steady_now() + std::chrono::seconds(1)),
      store_(plain, {.duration = options_.patience,
                     .is_wanted = [this] { return is_wanted(); },
                     .on_retry = [this](const StoreRetry& retry) { show_retry(retry); }}),
      salvaging_(store_, kManifestFolder, std::bind_front(&Downloader::may_give_up, this),
                 options_.given_up),
      threads_(kConcurrentDownloads, SIZE_MAX, "andyx-download") {}

ObjectStore& Downloader::store() {
  if (options_.on_unreadable || !options_.given_up.empty()) return salvaging_;
  return store_;
}

bool Downloader::is_wanted() const {
  return !is_abandoning_ && (!options_.is_wanted || options_.is_wanted());
}

bool Downloader::may_give_up(const std::string& key, const Error& cause) {
  if (!options_.on_unreadable) return false;
  if (!is_wanted()) return false;  // Its retries were cut short.
  const std::scoped_lock lock(mutex_);
  options_.on_unreadable(
      fmt::format("{} counts as corrupt, because it is unreadable although the store works: {}. {}",
                  key, cause.message, cause.refused ? cause.remedy() : "Check the store's disks."));
  return true;
}

void Downloader::show_retry(const StoreRetry& retry) {
  const std::scoped_lock lock(mutex_);
  if (!options_.on_retry || net::steady_now() < next_retry_line_) return;
  next_retry_line_ = net::steady_now() + std::chrono::seconds(5);
  options_.on_retry(fmt::format(
      "{}; retrying for another {} s", retry.error.message,
      std::chrono::ceil<std::chrono::seconds>(options_.patience - retry.elapsed).count()));
}

void Downloader::show_progress(const std::function<std::string()>& text) {
  const std::scoped_lock lock(mutex_);
  if (!options_.on_progress || net::steady_now() < next_progress_line_) return;
  next_progress_line_ = net::steady_now() + std::chrono::seconds(1);
  options_.on_progress(text());
}

DownloadQueue::~DownloadQueue() {
  if (entries_.empty()) return;
  downloader_.is_abandoning_ = true;
  for (const Entry& entry : entries_) (void)entry.result.get();
  downloader_.is_abandoning_ = false;
}

Status DownloadQueue::submit(std::size_t bytes, std::function<Result<Use>()> download) {
  ANDYX_TRY(make_room(bytes));
  bytes_ += bytes;
  entries_.push_back({bytes});
  const bool is_queued =
      downloader_.threads_.submit([&is_abandoning = downloader_.is_abandoning_,
                                   result = entries_.back().result, run = std::move(download)] {
        if (is_abandoning)
          return result.set(fail(ErrorCode::kShuttingDown, "another download has failed"));
        result.set(run());
      });
  assert(is_queued);
  return {};
}

Status DownloadQueue::then(Use use) {
  ANDYX_TRY(make_room(0));
  entries_.emplace_back().result.set(std::move(use));
  return {};
}

Status DownloadQueue::finish() {
  while (!entries_.empty()) ANDYX_TRY(use_first());
  return {};
}

Status DownloadQueue::make_room(std::size_t bytes) {
  while (!entries_.empty() && (entries_.size() >= kMaxQueuedDownloads ||
                               bytes_ + bytes > max_bytes_ || entries_.front().result.wait_for({})))
    ANDYX_TRY(use_first());
  return {};
}

Status DownloadQueue::use_first() {
  do {
    if (on_tick_) ANDYX_TRY(on_tick_());
  } while (!entries_.front().result.wait_for(std::chrono::milliseconds(250)));
  Result<Use> use = entries_.front().result.get();
  bytes_ -= entries_.front().bytes;
  entries_.pop_front();
  ANDYX_TRY(use);
  return (*use)();
}

Result<std::optional<SharedBytes>> download_encoded(ObjectStore& store, const std::string& key) {
  const auto is_intact = [](const std::optional<SharedBytes>& bytes) {
    ObjectHeader header;
    if (!bytes || bytes->size() < sizeof header) return false;
    std::memcpy(&header, bytes->data(), sizeof header);
    const ObjectHeader expected{.checksum =
                                    batch::checksum64(bytes->span().subspan(sizeof header))};
    return header.magic == expected.magic && header.version == expected.version &&
           header.key_id == expected.key_id && header.checksum == expected.checksum;
  };
  return repeat_if_damaged([&] { return store.get(key, std::nullopt); }, is_intact);
}

Result<std::optional<SharedBytes>> download_blocks(ObjectStore& store, const std::string& key,
                                                   std::span<const ChunkBlock> blocks) {
  const std::uint64_t first = blocks.front().position;
  const ByteRange range{first, blocks.back().position + blocks.back().bytes - first};
  const auto is_intact = [&](const std::optional<SharedBytes>& bytes) {
    return bytes && bytes->size() >= range.bytes &&
           std::ranges::all_of(blocks, [&](const ChunkBlock& block) {
             return batch::checksum64(bytes->span().subspan(block.position - first, block.bytes)) ==
                    block.checksum;
           });
  };
  return repeat_if_damaged([&] { return store.get(key, range); }, is_intact);
}

}  // namespace andyx::server
