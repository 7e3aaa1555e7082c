// The corrupt batches that lost batches have replaced. They keep their rows and their bytes, so
// that StorageShard::read_lost() can return them if they become readable again. See "Corruption" in
// docs/internals/storage.md.
//
// Any thread; blocks on the disk. A change requires LogTable::hold_plans().
#pragma once

#include <vector>

#include "storage/rows.h"
#include "storage/shard_parts.h"

namespace andyx::storage {

// The runs are sorted, are in sealed generations, and are in no index. Their sizes and times are
// not stored. There is one for each run that a confirmed corruption has hit.
Result<RunList> originals_of(const Database& database, LogId log);
Result<std::vector<RunRow>> originals_in(const Database& database, Generation generation);
void put_originals(RowWriter& rows, LogId log, const RunList& runs);

// Removes those in [from, to). A write can have only one such change for each log.
Status forget_originals(const Database& database, RowWriter& rows, LogId log, Offset from,
                        Offset to);
// Durably removes those of dropped logs, those below the start of their log, and all of the
// generation `given_up`. Acquires LogTable::hold_plans() itself.
Status sweep_originals(const ShardParts& parts, Generation given_up = 0);

}  // namespace andyx::storage
