#include "storage/index/derived_runs.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "protocol/batch/batch_reader.h"

namespace andyx::storage {
namespace {

Result<RunList> runs_of_batches(Database& database, LogId log, Generation generation) {
  const Run all{.generation = generation, .first = 0, .end = ~Offset{0}};
  RunList runs;
  for (Offset from = 0;;) {
    Database::Damage damage;
    const Status read = database.visit_run(
        log, all, from, kMaxRunBytes,
        [&](const BatchKey&, const SharedBytes& batch) {
          extend_runs(runs, generation, info_of(*batch::read_header(batch.span())));
          return true;
        },
        damage);
    if (read) return runs;
    if (damage.to <= damage.from) return std::unexpected(read.error());
    from = damage.to;
  }
}

}  // namespace

Result<RunList> derive_sealed_runs(Database& database, const LogTable& table, LogId log) {
  RunList runs;
  std::vector<RunList> derived;
  bool damaged = false;
  for (Generation generation = 0; const auto next = table.generation_after(generation);) {
    generation = next->first;
    const Status read = database.visit_rows(Family::kIndex, run_prefix(generation, log),
                                            [&](std::string_view key, std::string_view row) {
                                              const auto decoded = decode_run(key, row);
                                              if (decoded) {
                                                runs.push_back(decoded->run);
                                              } else {
                                                damaged = true;
                                              }
                                              return !damaged;
                                            });
    if (!read && read.error().code != ErrorCode::kCorrupt) return std::unexpected(read.error());
    if (read) continue;
    // The rows are corrupt in both copies, so the batches are read.
    std::erase_if(runs, [&](const Run& run) { return run.generation == generation; });
    auto found = runs_of_batches(database, log, generation);
    if (!found) return found;
    derived.push_back(*found);
  }
  // Derived runs include replaced batches, so the newest generation wins.
  const RunList open_runs = derived.empty() ? RunList{} : table.open_runs(log);
  for (RunList& of_generation : derived | std::views::reverse) {
    for (const RunList* others : {&std::as_const(runs), &open_runs}) {
      for (const Run& other : *others) {
        if (!of_generation.empty() && other.generation > of_generation.front().generation)
          cut_runs(of_generation, other.first, other.end);
      }
    }
    runs.insert(runs.end(), of_generation.begin(), of_generation.end());
  }
  if (damaged) {
    return fail(ErrorCode::kCorrupt, "an index row of log " + std::to_string(log) + " is corrupt");
  }
  std::ranges::sort(runs, {}, &Run::first);
  return runs;
}

}  // namespace andyx::storage
