#include "server/backup/sweep.h"

#include <fmt/format.h>
#include <algorithm>
#include <array>
#include <vector>
#include "protocol/base/count_text.h"
#include "protocol/base/try.h"
#include "server/backup/downloads.h"
#include "server/base/log.h"
#include "server/broker/source/remote_log.h"
#include "server/broker/source/stored_objects.h"

namespace andyx::server {

// A backup whose manifest is damaged cannot be restored, but its successor can need the same
// objects.
Status Sweep::mark(const BackupName& root) {
  const auto bytes = download_encoded(store_, root.key());
  ANDYX_TRY(bytes);
  const auto manifest = decode_object<Manifest>(*bytes ? (*bytes)->span() : ByteSpan());
  if (!manifest) {
    const auto next = std::ranges::find_if(
        plan_.retained, [&](const BackupName& name) { return name.id.backup > root.id.backup; });
    if (next == plan_.retained.end()) return unusable_object(root.key(), "it is damaged");
    log::warn("a backup cannot be restored, because its manifest is damaged",
              {{"object", root.key()}});
    plan_.roots.push_back(*next);
    return {};
  }
  objects_.insert(manifest->image);
  objects_.insert(manifest->bundles.begin(), manifest->bundles.end());
  for (const LogBackup& log : manifest->logs) {
    auto& ranges = logs_[log.chunks.folder];
    if (!log.remote().empty() && std::ranges::count(ranges, log.remote()) == 0)
      ranges.push_back(log.remote());
  }
  return {};
}

Result<bool> Sweep::is_needed(const ChunkSpan& object) const {
  if (object.last.backup >= plan_.below || objects_.contains(object.last)) return true;
  const auto ranges = logs_.find(object.folder);
  if (ranges == logs_.end()) return false;
  Result<bool> unknown = false;
  for (const RemoteRange& range : ranges->second) {
    auto listed = RemoteLog(&cache_, range).contains(object);
    if (listed.value_or(false)) return true;
    if (!listed) unknown = std::move(listed);
  }
  return unknown;
}

bool Sweep::count_leftover(const std::string& key, const Status& status) {
  if (!status && ++leftovers_ == 1) {
    first_leftover_ = status.error();
    first_leftover_.message.insert(0, key + ": ");
  }
  return status.has_value();
}

Status Sweep::check_leftovers() const {
  if (leftovers_ == 0) return {};
  return fail(first_leftover_.code,
              fmt::format("the sweep could not delete {}, beginning with {}",
                          count_text(leftovers_, "object"), first_leftover_.message),
              std::string(first_leftover_.borrowed_remedy()));
}

Result<bool> Sweep::step(net::Instant deadline) {
  constexpr std::array kFolders{kBundleFolder, kImageFolder, kChunkFolder, kIndexFolder};
  // A backup that cannot be deleted is still listed, so it keeps its objects.
  while (next_expired_ < plan_.expired.size()) {
    const BackupName& name = plan_.expired[next_expired_++];
    if (!count_leftover(name.key(), store_.remove(name.key()))) plan_.roots.push_back(name);
    if (net::steady_now() > deadline) return false;
  }
  while (!plan_.roots.empty()) {
    const BackupName root = plan_.roots.back();
    plan_.roots.pop_back();
    ANDYX_TRY(mark(root));
    if (net::steady_now() > deadline) return false;
  }
  while (folder_ < kFolders.size()) {
    const auto page = store_.list(kFolders[folder_], after_);
    ANDYX_TRY(page);
    for (const ListedObject& listed : *page) {
      const auto object = parse_object_key(kFolders[folder_], listed.key);
      const Result<bool> stays = object ? is_needed(*object) : true;
      if (!stays.value_or(false))
        count_leftover(listed.key,
                       stays ? store_.remove(listed.key) : std::unexpected(stays.error()));
      after_ = listed.key;
      if (net::steady_now() > deadline) return false;
    }
    if (!page->empty()) continue;
    ++folder_;
    after_.clear();
  }
  return true;
}

}  // namespace andyx::server
