// Puts whole batches back in the place of what is lost of a log: into the open generation, while
// the runs that held the damaged ones shrink around them, in one write. Any thread; blocks on the
// disk.
#pragma once

#include <memory>
#include <vector>

#include "storage/log_reader.h"
#include "storage/queued_group.h"
#include "storage/shard_writer.h"

namespace andyx::storage {

class Restoration {
 public:
  Restoration(Database& database, LogTable& table, ShardWriter& writer)
      : database_(database), table_(table), writer_(writer) {}

  // StorageShard::restore.
  Status restore(LogId log, std::vector<SharedBytes> batches);

 private:
  struct Plan {
    LogId log = 0;
    std::uint64_t version = 0;  // of the layout that this was made from
    std::vector<SharedBytes> batches;
    std::vector<AppendInfo> infos;
    RunList replaced;                     // sealed runs that reach into the stretch
    RunList left;                         // what is left of them
    std::vector<LostStretch> still_lost;  // of the log
    RunList originals;                    // likewise; empty if they do not change

    Offset from() const { return infos.front().base; }
    Offset to() const { return infos.back().end; }
  };

  Status plan(Plan& plan);
  Status keep_originals(Plan& plan, const RunList& runs);
  Result<Run> behind(const Plan& plan, const Run& run);
  static Status write(Database& database, LogTable& table, ShardWriter& writer, const Plan& plan);

  Database& database_;
  LogTable& table_;
  ShardWriter& writer_;
};

}  // namespace andyx::storage
