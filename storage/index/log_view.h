// The runs of one log in the order of their offsets: those of the open generation, as they were
// when the view was created, and the sealed ones from the index. The two are consistent only if
// LogTable::is_current() still holds afterwards. One thread at a time; blocks on the disk.
#pragma once

#include <functional>
#include <optional>

#include "storage/database.h"
#include "storage/log_table.h"

namespace andyx::storage {

class LogView {
 public:
  LogView(Database& database, LogTable& table, LogId log)
      : database_(database), table_(table), log_(log), head_(table.snapshot(log)) {}

  LogId log() const { return log_; }
  const LogSnapshot& head() const { return head_; }

  // Calls `visit` with a logarithmic number of runs and summaries that together cover the offsets
  // from `from` on. Only a run can begin before `from`. After kDescend for a summary, its parts
  // follow.
  enum class Step : std::uint8_t { kNext, kDescend, kStop };
  using Visit = std::function<Step(const Run& run, std::uint8_t level)>;
  Status walk(Offset from, const Visit& visit) { return walk_from(kTopIndexLevel, from, visit); }
  // Calls `visit` with each run that ends after `from`, until it returns false.
  Status each_run(Offset from, const LogIndex::Visit& visit);

 private:
  struct Walk {
    const Visit& visit;
    RunList::const_iterator next_open;
    bool stopped = false;
  };

  Status walk_from(std::uint8_t level, Offset from, const Visit& visit);
  Status walk_summaries(Walk& walk, std::uint8_t level, Offset from, Offset to);
  Status walk_sealed_runs(Walk& walk, Offset from, Offset to);
  void visit_open_runs(Walk& walk, Offset below) const;
  Step visit_node(Walk& walk, const Run& run, std::uint8_t level) const;

  Database& database_;
  LogTable& table_;
  const LogId log_;
  const LogSnapshot head_;
  std::optional<RunList> derived_;  // replaces a corrupt index
};

}  // namespace andyx::storage
