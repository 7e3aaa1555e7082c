// The fallback for a log index that is corrupt in both copies. Any thread; blocks on the disk.
#pragma once

#include "storage/database.h"
#include "storage/log_table.h"

namespace andyx::storage {

// Returns the sealed runs of a log in order, with one seek in every generation. If a generation's
// rows are corrupt too, it reads the log's batches in that generation.
Result<RunList> derive_sealed_runs(Database& database, const LogTable& table, LogId log);

}  // namespace andyx::storage
