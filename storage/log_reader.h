// Reads batches of a log: finds the runs that hold them. What turns out to be damaged or missing is
// noted as lost (LogTable). Any thread; blocks on the disk.
#pragma once

#include <optional>
#include <vector>

#include "protocol/base/error.h"
#include "protocol/base/shared_bytes.h"
#include "storage/database.h"
#include "storage/log_table.h"

namespace andyx::storage {

class LogReader {
 public:
  LogReader(Database& database, LogTable& table) : database_(database), table_(table) {}

  Result<std::vector<SharedBytes>> read(LogId log, Offset from, std::size_t max_bytes);
  Result<Offset> find_time(LogId log, TimeUs time_us);
  Result<std::vector<TimedStretch>> producer_times(LogId log, Offset from, Offset to);
  Result<StorageShard::Sized> find_size(LogId log, std::uint64_t max_bytes);
  Result<std::uint64_t> bytes_from(LogId log, Offset from);
  Result<std::uint64_t> bytes_below(LogId log, Offset to);

  // The loaded layout from `from` on: without gaps up to the end, but for what is lost.
  // kOffsetOutOfRange.
  Result<LogLayout> layout(LogId log, Offset from, std::uint64_t max_bytes = UINT64_MAX);
  // Calls `visit` with the whole batches of a run of that layout from the one that holds `from` on,
  // until it says false. kCorrupt: the batches have moved since; ask for the layout again.
  Status visit_whole(LogId log, std::uint64_t version, const Run& run, Offset from,
                     std::size_t read_ahead_bytes, const Database::BatchVisit& visit,
                     const Database::Fits& fits = nullptr);
  // The version by which to visit a row of the index that was read earlier. None: the row has
  // changed since, or is gone.
  std::optional<std::uint64_t> version_of(const RunRow& row) const;
  // Damage, as it was found by the layout of `version`. False, and nothing is noted: the batches
  // have moved since. Waits for a move that is under way.
  bool note_lost(std::uint64_t version, const LostStretch& stretch);
  // By all rows that there are: also those below the log's start, and those of the open generation,
  // where a truncation, or a cut whose flush was put off, has written some.
  Result<RunList> all_rows(LogId log);

 private:
  Result<LogLayout> loaded_layout(LogId log, Offset from, std::uint64_t max_bytes);
  Result<RunList> load_runs(LogId log, const std::vector<Generation>& generations);
  Result<RunList> runs_of_batches(LogId log, Generation generation);
  Result<std::vector<SharedBytes>> read_once(LogId log, Offset from, std::size_t max_bytes,
                                             std::uint64_t& version);
  std::vector<LostStretch> uncovered(LogId log, const LogLayout& layout, Offset from) const;
  Result<Offset> find_time_once(LogId log, TimeUs time_us, std::uint64_t& version);
  Result<StorageShard::Sized> find_size_once(LogId log, std::uint64_t max_bytes,
                                             std::uint64_t& version);
  // Calls look(version) again while what it answers may come from a move of the batches, or of the
  // start, meanwhile.
  template <typename Look>
  std::invoke_result_t<Look, std::uint64_t&> look_at(LogId log, Look&& look);
  // Whether the layout is another one by now: what was not found may have moved.
  bool moved_since(LogId log, std::uint64_t version) const;

  Database& database_;
  LogTable& table_;
};

}  // namespace andyx::storage
