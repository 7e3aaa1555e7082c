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

// Where some consecutive batches of a log are stored.
struct LogLayout {
  Offset end = 0;
  std::uint64_t version = 0;  // see LogSnapshot
  bool is_growing = false;    // the log has batches in the open generation
  RunList runs{};
};

// Returns kOffsetOutOfRange if `from` is before the start of the log or after its end.
Status check_range(LogId log, const LogSnapshot& head, Offset from);
std::unexpected<Error> keeps_changing(LogId log);

class LogReader {
 public:
  static constexpr int kAttempts = 8;  // each after a move of the batches, which are rare

  LogReader(Database& database, LogTable& table) : database_(database), table_(table) {}

  Result<batch::Runs> read(LogId log, Offset from, std::size_t max_bytes,
                           batch::Form form = batch::Form::kStored);
  // Makes read() wait for the ReadPace, which can shorten its result.
  void throttle() { throttled_.emplace(); }
  // Returns how much read() has taken from logs that are still being written.
  std::uint64_t followed_bytes() const { return followed_bytes_; }

  // Returns the runs from `from` on, until they reach `to` or have `max_bytes`. Any gaps between
  // them are lost. kOffsetOutOfRange.
  Result<LogLayout> layout(LogId log, Offset from, Offset to, std::uint64_t max_bytes = UINT64_MAX);
  // Calls `visit` with the whole batches of a run of that layout from the one that holds `from` on,
  // until it says false. kCorrupt: the batches have moved since; ask for the layout again.
  Status visit_whole(LogId log, std::uint64_t version, const Run& run, Offset from,
                     std::size_t read_ahead_bytes, const Database::BatchVisit& visit);
  // The version by which to visit a row of the index that was read earlier. None: the row has
  // changed since, or is gone.
  std::optional<std::uint64_t> version_of(const RunRow& row) const;
  // Damage, as it was found by the layout of `version`. False, and nothing is noted: the batches
  // have moved since. Waits for a move that is under way.
  bool note_lost(std::uint64_t version, const LostStretch& stretch);
  // By all rows that there are: also those below the log's start, and those of the open generation,
  // where a cut whose flush was put off has written some.
  Result<RunList> all_rows(LogId log);

 private:
  Result<LogLayout> load_layout(LogId log, Offset from, Offset to, std::uint64_t max_bytes);
  Result<batch::Runs> read_once(LogId log, Offset from, std::size_t max_bytes, batch::Form form,
                                std::uint64_t& version);
  bool note_damage(LogId log, std::uint64_t version, const Run& run, Database::Damage damage);
  std::vector<LostStretch> uncovered(LogId log, const LogLayout& layout, Offset from) const;
  // Whether the layout is another one by now: what was not found may have moved.
  bool moved_since(LogId log, std::uint64_t version) const;

  Database& database_;
  LogTable& table_;
  std::uint64_t followed_bytes_ = 0;
  std::optional<ReadPace::Duration> throttled_;  // the time for which read() has waited
};

}  // namespace andyx::storage
