#include "storage/index/index_builder.h"

#include <algorithm>
#include <memory>

#include "protocol/base/limits.h"
#include "protocol/base/try.h"
#include "protocol/batch/batch_reader.h"

namespace andyx::storage {
namespace {

constexpr std::size_t kBuildStepRows = 8'192;

}  // namespace

Status IndexBuilder::open(std::vector<std::string>& warnings, bool lacks_only_copies) {
  lacks_only_copies_ = lacks_only_copies;
  Status loaded = load();
  if (loaded || loaded.error().code != ErrorCode::kCorrupt) return loaded;
  index_.set_damaged();
  warnings.push_back(loaded.error().message +
                     "; reads are slow and no space is freed until the node is started once with "
                     "--accept-data-loss");
  return {};
}

Status IndexBuilder::load() {
  const auto through = read_indexed_through(parts_.database);
  ANDYX_TRY(through);
  std::size_t missing = 0;
  for (Generation last = *through; const auto next = parts_.table.generation_after(last); ++missing)
    last = next->first;
  if (missing > limits::kMaxUnflushedGenerations && parts_.health.disk_full()) {
    RoundBatch batch;  // the rows on disk are not kept current from now on
    RowWriter(parts_.database, batch).delete_index_row(indexed_through_key());
    ANDYX_TRY(parts_.writer.commit_task(batch, {}));
    return add_generations_after(0);
  }
  index_.set_stored_through(*through);
  for (bool more = *through == 0; more;) {
    RoundBatch batch;
    const auto listed = list_invalid_rows(batch);
    ANDYX_TRY(listed);
    more = *listed;
    if (more) ANDYX_TRY(parts_.writer.commit_task(batch, {}));
  }
  ANDYX_TRY(index_.load_usage());
  index_.switch_to_disk();
  return add_generations_after(*through);
}

Status IndexBuilder::add_generations_after(Generation through) {
  while (const auto next = parts_.table.generation_after(through)) {
    through = next->first;
    RoundBatch batch;
    ANDYX_TRY(list_runs(through, batch.index));
    ANDYX_TRY(remove_overlaps(batch.index));
    if (index_.on_disk())
      ANDYX_TRY(parts_.writer.commit_task(batch, {}));
    else
      index_.apply(batch.index);
    ANDYX_TRY(remove_cut_tails(batch.index));
  }
  for (const auto& [log, end] : ends_) parts_.table.sweep_later(log, 0);
  return {};
}

// A run returns if corruption has cost the WAL record that moved it, and its log may have been
// truncated since.
Status IndexBuilder::remove_cut_tails(const IndexEdit& edit) {
  RoundBatch batch;
  RowWriter rows(parts_.database, batch);
  for (const auto& [log, level, run] : edit.added) {
    const auto state = parts_.table.state(log);
    if (!state || run.end <= state->end_offset) continue;
    rows.delete_run(log, run);
    RunList rest{run};
    cut_runs(rest, state->end_offset, kNoOffset);
    for (const Run& kept : rest) rows.put_run(log, kept);
  }
  return batch.index.empty() ? Status() : parts_.writer.commit_task(batch, {});
}

// Returns the indexed runs that overlap with one that is about to be added.
Result<RunList> IndexBuilder::older_runs(const IndexNode& node) {
  RunList older;
  Offset& end = ends_[node.log];
  if (std::exchange(end, std::max(end, node.run.end)) <= node.run.first) return older;
  ANDYX_TRY(index_.visit(node.log, 0, node.run.first, [&](const Run& run) {
    if (run.first < node.run.end) older.push_back(run);
    return run.end < node.run.end;
  }));
  return older;
}

// A rollover lists the runs of all copies, even if the WAL record with their batch rows is lost
// later. That record also deleted the run of their source, so they begin where an older run does.
Result<RunList> IndexBuilder::without_lost_copies(const IndexNode& node,
                                                  const RunList& older) const {
  RunList kept{node.run};
  for (const Run& source : older) {
    Run rest = node.run;
    rest.first = std::max(rest.first, source.first);
    Offset intact_from = rest.end;
    ANDYX_TRY(parts_.database.visit_batch_rows(
        node.log, rest, [&](Offset, const std::optional<Place>& place, std::size_t) {
          const auto bytes = place ? parts_.database.segments().read(*place) : SharedBytes();
          const auto header = batch::read_header(bytes ? bytes->span() : ByteSpan());
          const bool is_whole = header && head_is_whole(*place, bytes->span());
          intact_from = is_whole ? header->base_offset : rest.first;
          return false;
        }));
    if (rest.first < intact_from) cut_runs(kept, rest.first, std::min(source.end, intact_from));
  }
  return kept;
}

// Runs overlap only if corruption has cost the WAL record of a truncation, a replacement or a copy.
// The newer generation then wins. Where it has lost its rows too, the older one is kept, unless an
// append may have been lost, which could have followed a truncation.
Status IndexBuilder::remove_overlaps(IndexEdit& edit) {
  for (const IndexNode& node : std::exchange(edit.added, {})) {
    auto older = older_runs(node);
    ANDYX_TRY(older);
    if (older->empty()) {
      edit.added.push_back(node);
      continue;
    }
    const auto kept = lacks_only_copies_ ? without_lost_copies(node, *older) : RunList{node.run};
    ANDYX_TRY(kept);
    RoundBatch batch;
    RowWriter rows(parts_.database, batch);
    rows.delete_index_row(run_key(node.run.generation, node.log, node.run.first));
    for (const Run& run : *older) rows.delete_run(node.log, run);
    for (const Run& run : *kept) {
      cut_runs(*older, run.first, run.end);
      rows.put_run_row(node.log, run);
      edit.added.push_back({node.log, 0, run});
    }
    for (const Run& run : *older) rows.put_run(node.log, run);
    ANDYX_TRY(parts_.writer.commit_task(batch, {}));
  }
  return {};
}

// Adds deletions for some rows of an index that recovery has invalidated. Returns false if there
// are none.
Result<bool> IndexBuilder::list_invalid_rows(RoundBatch& batch) {
  RowWriter rows(parts_.database, batch);
  const auto remove = [&](std::string_view key, std::string_view) {
    cleared_to_ = key;
    rows.delete_index_row(cleared_to_);
    return batch.rows.Count() < kBuildStepRows;
  };
  ANDYX_TRY(parts_.database.visit_rows_from(Family::kIndex, std::string(cleared_to_), remove,
                                            log_index_prefix()));
  return batch.rows.Count() > 0;
}

Status IndexBuilder::list_runs(Generation generation, IndexEdit& edit) const {
  const auto rows = parts_.database.runs_of(generation);
  ANDYX_TRY(rows);
  for (const auto& [log, run] : *rows) edit.added.push_back({log, 0, run});
  edit.through = generation;
  return {};
}

Result<bool> IndexBuilder::migrate_some() {
  if (index_.on_disk()) return false;
  const auto one_plan = parts_.table.hold_plans();
  ANDYX_TRY(one_plan);
  const auto batch = std::make_shared<RoundBatch>();
  IndexEdit edit{.through = index_.stored_through()};
  const auto clears = edit.through == 0 ? list_invalid_rows(*batch) : false;
  ANDYX_TRY(clears);
  if (*clears) {
    ANDYX_TRY(parts_.writer.call(
        [&writer = parts_.writer, batch] { return writer.commit_task(*batch, {}); }));
    return true;
  }
  while (edit.added.size() < kBuildStepRows) {
    const auto next = parts_.table.generation_after(edit.through);
    if (!next) break;
    ANDYX_TRY(list_runs(next->first, edit));
  }
  ANDYX_TRY(parts_.writer.call([parts = parts_, batch, edit]() -> Status {
    LogIndex& index = parts.table.index();
    index.put_migrated(edit, batch->rows);
    ANDYX_TRY(parts.writer.commit_task(*batch, {}));
    index.set_stored_through(edit.through);
    if (!parts.table.generation_after(edit.through)) index.switch_to_disk();
    return {};
  }));
  return true;
}

}  // namespace andyx::storage
