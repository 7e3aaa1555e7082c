#include "storage/lost_originals.h"

#include <map>
#include <memory>
#include <string>

#include "protocol/base/try.h"
#include "storage/row_codec.h"

namespace andyx::storage {
namespace {

// The rows are in Table::kMeta, because older versions reject unknown rows in the family `head`.
constexpr std::string_view kOriginalsPrefix = "lost-originals/";
constexpr std::size_t kOriginalBytes = sizeof(Generation) + (2 * sizeof(Offset));

using OriginalsByLog = std::map<LogId, RunList>;

std::string originals_key(LogId log) { return std::string(kOriginalsPrefix) + pack(log); }

Result<OriginalsByLog> load_originals(const Database& database, std::string_view prefix) {
  OriginalsByLog all;
  const auto add = [&](std::string_view key, std::string_view row) {
    LogId log = 0;
    if (!unpack(key.substr(kOriginalsPrefix.size()), log)) return true;
    for (Run run; unpack(row.substr(0, kOriginalBytes), run.generation, run.first, run.end);
         row.remove_prefix(kOriginalBytes))
      all[log].push_back(run);
    return true;
  };
  ANDYX_TRY(database.visit_rows_from(Family::kMeta, prefix, add, prefix, Caching::kOn));
  return all;
}

// Returns what remains of the logs whose originals change.
Result<OriginalsByLog> swept_originals(const ShardParts& parts, Generation given_up) {
  const auto all = load_originals(parts.database, kOriginalsPrefix);
  ANDYX_TRY(all);
  OriginalsByLog changed;
  for (const auto& [log, before] : *all) {
    const auto state = parts.table.state(log);
    RunList runs = before;
    cut_runs(runs, 0, state ? state->start_offset : kNoOffset);
    std::erase_if(runs, [&](const Run& run) { return run.generation == given_up; });
    if (runs != before) changed[log] = std::move(runs);
  }
  return changed;
}

}  // namespace

Result<RunList> originals_of(const Database& database, LogId log) {
  auto all = load_originals(database, originals_key(log));
  ANDYX_TRY(all);
  return std::move((*all)[log]);
}

Result<std::vector<RunRow>> originals_in(const Database& database, Generation generation) {
  const auto all = load_originals(database, kOriginalsPrefix);
  ANDYX_TRY(all);
  std::vector<RunRow> rows;
  for (const auto& [log, runs] : *all) {
    for (const Run& run : runs) {
      if (run.generation == generation) rows.push_back({log, run});
    }
  }
  return rows;
}

void put_originals(RowWriter& rows, LogId log, const RunList& runs) {
  std::string row;
  for (const Run& run : runs) row += pack(run.generation, run.first, run.end);
  rows.put_state(
      {Table::kMeta, originals_key(log), runs.empty() ? std::nullopt : std::optional(row)});
}

Status forget_originals(const Database& database, RowWriter& rows, LogId log, Offset from,
                        Offset to) {
  auto runs = originals_of(database, log);
  ANDYX_TRY(runs);
  if (runs->empty()) return {};
  cut_runs(*runs, from, to);
  put_originals(rows, log, *runs);
  return {};
}

Status sweep_originals(const ShardParts& parts, Generation given_up) {
  auto changed = swept_originals(parts, given_up);
  ANDYX_TRY(changed);
  if (changed->empty()) return {};  // The usual case must not wait for the sorter.
  const auto one_plan = parts.table.hold_plans();
  ANDYX_TRY(one_plan);
  changed = swept_originals(parts, given_up);
  ANDYX_TRY(changed);
  const auto batch = std::make_shared<RoundBatch>();
  RowWriter rows(parts.database, *batch);
  for (const auto& [log, runs] : *changed) put_originals(rows, log, runs);
  return parts.writer.call(
      [&writer = parts.writer, batch] { return writer.commit_task(*batch, {}); });
}

}  // namespace andyx::storage
