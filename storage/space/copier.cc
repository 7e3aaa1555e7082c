#include "storage/space/copier.h"

#include <algorithm>
#include <cassert>
#include <memory>

#include "protocol/base/try.h"
#include "protocol/batch/batch_reader.h"
#include "storage/log_reader.h"
#include "storage/space/live_data.h"

namespace andyx::storage {
namespace {

constexpr std::size_t kCopyStepBytes = 2 << 20;

}  // namespace

Status Copier::empty(std::span<const Generation> generations, const Rest& rest) {
  for (generations_ = generations; !is_done();) {
    if (!parts_.health.fits_copy(0))
      return fail(ErrorCode::kDiskFull, "the disk is too full to copy batches");
    const auto copied_bytes = copy_step(kCopyStepBytes);
    ANDYX_TRY(copied_bytes);
    parts_.writer.count_copied(*copied_bytes);
    ANDYX_TRY(rest());
  }
  return {};
}

Result<std::uint64_t> Copier::copy_step(std::size_t step_bytes) {
  const auto one_plan = parts_.table.hold_plans();
  ANDYX_TRY(one_plan);
  const auto commit = std::make_shared<Commit>();
  // A step that is almost full still completes its last log, whose extent would otherwise be split.
  const std::size_t max_bytes = step_bytes + kMaxExtentBytes;
  const auto has_room = [&] {
    const bool continues_log =
        !rows_.empty() && !commit->runs.empty() && rows_.front().log == commit->runs.back().log;
    return commit->bytes < (continues_log ? max_bytes : step_bytes);
  };
  // A step can need thousands of reads, so the time limit applies to each run and batch.
  HangWatch::Scope watched(parts_.reads);
  while (!is_done() && has_room()) {
    watched.restart();
    if (rows_.empty()) {
      const auto listed = parts_.database.runs_of(generations_.front());
      if (!listed && listed.error().code != ErrorCode::kCorrupt) ANDYX_TRY(listed);
      if (listed) add(*listed);
      generations_ = generations_.subspan(1);
      continue;
    }
    const RunRow row = rows_.front();
    rows_.pop_front();
    ANDYX_TRY(read_run(row, max_bytes, *commit, watched));
  }
  if (commit->edit.empty()) return 0;
  watched.restart();
  ANDYX_TRY(parts_.table.index().prepare(commit->edit));
  watched.pause();  // the writer has its own watch
  ANDYX_TRY(parts_.writer.call([parts = parts_, commit] { return write(parts, *commit); }));
  return commit->bytes;
}

Status Copier::read_run(const RunRow& row, std::size_t max_bytes, Commit& commit,
                        HangWatch::Scope& watched) {
  const auto state = parts_.table.state(row.log);
  if (!state || !is_live(parts_.table, row)) return {};
  LogReader reader(parts_.database, parts_.table);
  const auto version = reader.version_of(row);
  if (!version) return {};
  Copied copied{.log = row.log};
  const std::uint64_t before = commit.bytes;
  Run dead = row.run;
  dead.end = std::max(row.run.first, state->start_offset);
  if (const auto lost = parts_.table.next_lost(row.log, dead.end); lost && lost->from < row.run.end)
    return {};
  Offset next = dead.end;
  ANDYX_TRY(reader.visit_whole(row.log, *version, row.run, dead.end, max_bytes - before,
                               [&](const BatchKey&, const SharedBytes& bytes) {
                                 watched.restart();
                                 const AppendInfo info = info_of(*batch::read_header(bytes.span()));
                                 if (info.base > next) return false;
                                 next = info.end;
                                 copied.infos.push_back(info);
                                 copied.batches.push_back(bytes);
                                 commit.bytes += bytes.size();
                                 return commit.bytes < max_bytes;
                               }));
  if (next < row.run.end && commit.bytes < max_bytes) {  // The read has found a corrupt batch.
    commit.bytes = before;
    return {};
  }
  commit.edit.removed.push_back({row.log, 0, row.run});
  if (next < row.run.end) {
    assert(!copied.infos.empty());
    std::uint64_t passed_bytes = commit.bytes - before;
    ANDYX_TRY(parts_.database.visit_sizes(
        row.log, dead, [&](Offset, std::size_t bytes) { passed_bytes += bytes; }));
    Run rest = row.run;
    rest.first = copied.infos.back().end;
    rest.first_append_time_us = copied.infos.back().append_time_us;
    rest.bytes -= std::min(rest.bytes - 1, passed_bytes);
    commit.edit.added.push_back({row.log, 0, rest});
    rows_.push_front({row.log, rest});
  }
  commit.runs.push_back(std::move(copied));
  return {};
}

// Runs on the writer thread.
Status Copier::write(const ShardParts& parts, const Commit& commit) {
  const LogTable::Move move(parts.table, commit.edit);
  RoundBatch batch{.rows = rocksdb::WriteBatch(commit.bytes + (commit.bytes / 8))};
  RowWriter rows(parts.database, batch);
  GenerationDelta delta;
  for (const auto& [log, infos, batches] : commit.runs) {
    if (!parts.table.state(log)) continue;
    for (std::size_t i = 0; i < infos.size(); ++i) {
      const BatchKey key{parts.writer.open_generation(), log, infos[i].last()};
      rows.put_batch_in_extent(key, infos[i].base, batches[i].span());
      ++delta.batches;
      delta.bytes += infos[i].size_bytes;
    }
  }
  rows.put_edit(commit.edit);
  ANDYX_TRY(parts.writer.commit_task(batch, delta));
  for (const Copied& copied : commit.runs) parts.table.add_copied(copied.log, copied.infos);
  return {};
}

}  // namespace andyx::storage
