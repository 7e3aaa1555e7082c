// Finds the newest backup whose objects are all intact, without a cluster, and changes nothing. In
// a copy of a store, that is often not the newest one. Thread: one that may block.
#pragma once

#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>
#include "server/backup/downloads.h"
#include "server/backup/object_check.h"

namespace andyx::server {

struct BackupSearch {
  // With kSize, chunks and indexes are only listed. The other objects are always read.
  CheckDepth depth = CheckDepth::kSize;
  std::set<std::string> damaged{};  // the keys of objects that are already known to be damaged
  // Is called once for each further one, with the newest backup that needs it.
  std::function<void(const BackupName&, const std::string& damage)> on_damage{};
};

// Considers only consistent backups. It reads no intact object twice, and remembers about 100 bytes
// for each one that it has read.
Result<std::optional<BackupName>> find_complete_backup(Downloader& downloader,
                                                       const std::vector<BackupName>& backups,
                                                       BackupSearch search);

}  // namespace andyx::server
