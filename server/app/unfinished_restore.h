// The mark of a data directory that `backup restore` has not finished. It is written before the
// first message and removed after the membership, so that no node starts with a part of a backup.
// Every call blocks.
#pragma once

#include <string>
#include "protocol/base/try.h"
#include "storage/storage_shard.h"

namespace andyx::server {

// The key of a row in Table::kMeta, whose value is the id of the backup in decimal digits.
inline constexpr const char* kUnfinishedRestoreKey = "unfinished-restore";

inline Status reject_unfinished_restore(const storage::StorageShard& shard,
                                        const std::string& data_dir) {
  const auto backup = shard.get(storage::Table::kMeta, kUnfinishedRestoreKey);
  ANDYX_TRY(backup);
  if (!*backup) return {};
  return fail(ErrorCode::kNotEmpty,
              "the restore of backup " + **backup + " into " + data_dir + " is unfinished",
              "Repeat andyx-server backup restore, which continues it, or empty the directory.");
}

}  // namespace andyx::server
