#include "storage/replacement.h"

#include <algorithm>
#include <memory>
#include <mutex>
#include <shared_mutex>
#include <utility>

#include "protocol/base/try.h"
#include "storage/log_reader.h"
#include "storage/lost_originals.h"

namespace andyx::storage {
namespace {

constexpr int kReplaceAttempts = 8;  // each after a rollover

bool is_lost_batch(const SharedBytes& bytes) { return batch::read_header(bytes.span())->lost(); }

// Originals that return end only themselves. Any other replacement is a compaction, which ends all
// in its range, because they may have the values of deleted keys.
Status forget_replaced_originals(const Database& database, RowWriter& rows,
                                 const Replacement& replacement,
                                 const std::vector<AppendInfo>& infos) {
  const auto before = originals_of(database, replacement.log);
  ANDYX_TRY(before);
  if (before->empty()) return {};
  RunList runs = *before;
  for (std::size_t i = 0; i < infos.size(); ++i) {
    if (!is_lost_batch(replacement.batches[i])) cut_runs(runs, infos[i].base, infos[i].end);
  }
  if (runs == *before) cut_runs(runs, infos.front().base, infos.back().end);
  put_originals(rows, replacement.log, runs);
  return {};
}

}  // namespace

Status Replacer::replace(Replacement replacement, const std::atomic<bool>& cancelled) {
  auto infos = inspect_restored(replacement.batches);
  if (!infos) return std::unexpected(infos.error());
  if (reclaimer_.is_behind())
    return fail(ErrorCode::kOverloaded, "the space of replaced batches has not been freed yet");
  const auto one_plan = table_.hold_plans();
  ANDYX_TRY(one_plan);
  if (cancelled) return replacement_cancelled(replacement.log);
  const auto plan = std::make_shared<Plan>(
      Plan{.replacement = std::move(replacement), .infos = std::move(*infos)});
  for (int attempt = 0; attempt < kReplaceAttempts; ++attempt) {
    if (Status prepared = prepare(*plan); !prepared) return prepared;
    Status done =
        writer_.call([&database = database_, &table = table_, &writer = writer_, plan]() -> Status {
          const LogTable::Move move(table, plan->replacement.log);
          if (table.version(plan->replacement.log) != plan->version) return {};
          return write(database, table, writer, *plan);
        });
    if (!done) return done;
    if (!plan->written) continue;
    report_dead_space(*plan);
    return {};
  }
  return fail(ErrorCode::kOverloaded, "storage generations are rolling over too quickly");
}

Status Replacer::prepare(Plan& plan) {
  const LogId log = plan.replacement.log;
  const LogState state = table_.state(log).value_or(LogState{});
  // If a part of a lost batch returns, the part before it can be entirely below the start.
  const bool splits_lost = plan.infos.size() > 1 && is_lost_batch(plan.replacement.batches.front());
  if (plan.infos[splits_lost ? 1 : 0].end <= state.start_offset || plan.to() > state.end_offset)
    return not_replaceable(ErrorCode::kOffsetOutOfRange, log, plan.from(), plan.to());
  const auto layout = LogReader(database_, table_)
                          .layout(log, std::max(plan.from(), state.start_offset), plan.to());
  if (!layout) return std::unexpected(layout.error());
  if (const auto lost = table_.next_lost(log, plan.from()); lost && lost->from < plan.to())
    return lost_error(*lost, std::max(plan.from(), lost->from));
  // The rows of runs below the start may still exist, and the new run must not overlap them.
  if (layout->runs.empty() || layout->runs.front().first > plan.from())
    return not_replaceable(ErrorCode::kOffsetOutOfRange, log, plan.from(), plan.to());
  plan.version = layout->version;
  plan.overlaps.clear();
  for (const Run& run : layout->runs) {
    if (run.first >= plan.to()) break;
    if (Status added = add_overlap(plan, run); !added) return added;
  }
  return {};
}

Status Replacer::add_overlap(Plan& plan, const Run& run) {
  const LogId log = plan.replacement.log;
  Overlap overlap{.run = run};
  Run rows = run;
  rows.end = std::min(run.end, plan.to());
  Offset before_end = run.first, end = run.first;
  Status listed =
      database_.visit_places(log, rows, [&](Offset last, const std::optional<Place>& place) {
        // A batch that format 2 stored inside its row has no place, so its size is estimated.
        const std::uint64_t bytes =
            place ? place->size : rest_of(run, end) - rest_of(run, last + 1);
        end = last + 1;
        if (last < plan.from()) {
          overlap.bytes_before += bytes;
          before_end = end;
          return;
        }
        overlap.bytes_inside += bytes;
      });
  if (!listed) return listed;
  if (before_end < plan.from() || end != rows.end)
    return not_replaceable(ErrorCode::kBadArgument, log, plan.from(), plan.to());
  plan.overlaps.push_back(overlap);
  return {};
}

// The remaining parts of a run keep its times, which are still valid as bounds.
RunChange Replacer::change_of(const LogTable& table, const Plan& plan) {
  const RunList open_runs = table.open_runs(plan.replacement.log);
  RunChange change;
  for (const Overlap& overlap : plan.overlaps) {
    // Appends may have extended a run of the open generation since the plan was made.
    const auto open = std::ranges::find(open_runs, overlap.run.first, &Run::first);
    const bool is_open = open != open_runs.end() && open->generation == overlap.run.generation;
    const Run& run = is_open ? *open : overlap.run;
    change.removed.push_back(run);
    change.bytes -= static_cast<std::int64_t>(overlap.bytes_inside);
    if (run.first < plan.from()) {
      Run& before = change.remaining.emplace_back(run);
      before.end = plan.from();
      before.bytes = overlap.bytes_before;
    }
    if (run.end > plan.to()) {
      Run& after = change.remaining.emplace_back(run);
      after.first = plan.to();
      after.bytes -= std::min(run.bytes - 1, overlap.bytes_before + overlap.bytes_inside);
    }
  }
  for (const AppendInfo& info : plan.infos) change.bytes += info.size_bytes;
  return change;
}

// Runs on the writer thread, with a LogTable::Move held.
Status Replacer::write(Database& database, LogTable& table, ShardWriter& writer, Plan& plan) {
  const LogId log = plan.replacement.log;
  const auto state = table.state(log);
  if (!state) return not_replaceable(ErrorCode::kOffsetOutOfRange, log, plan.from(), plan.to());
  const Generation open = writer.open_generation();
  const RunChange change = change_of(table, plan);
  RoundBatch batch;
  RowWriter rows(database, batch);
  auto delta = rows.delete_batches(open, log, plan.from(), plan.to());
  ANDYX_TRY(delta);
  ANDYX_TRY(forget_replaced_originals(database, rows, plan.replacement, plan.infos));
  plan.open_bytes = static_cast<std::uint64_t>(-delta->bytes);
  delta->batches += std::ssize(plan.infos);
  for (std::size_t i = 0; i < plan.infos.size(); ++i) {
    rows.put_batch({open, log, plan.infos[i].last()}, plan.replacement.batches[i].span());
    delta->bytes += plan.infos[i].size_bytes;
  }
  // Even a run of the open generation has a row if its rollover was postponed.
  for (const Run& run : change.removed) rows.delete_run(log, run);
  for (const Run& run : change.remaining) {
    if (run.generation != open) rows.put_run(log, run);
  }
  rows.put_head(log, {.start = state->start_offset,
                      .end = state->end_offset,
                      .last_epoch = state->last_epoch,
                      .last_append_time_us = state->last_append_time_us,
                      .bytes = change.applied_to(state->bytes)});
  for (const StatePut& put : plan.replacement.puts) rows.put_state(put);
  if (Status written = writer.commit_task(batch, *delta); !written) return written;
  table.replaced(log, change, plan.infos);
  plan.written = true;
  return {};
}

void Replacer::report_dead_space(const Plan& plan) {
  Reclaimer::Replaced replaced{.open_bytes = plan.open_bytes};
  for (const AppendInfo& info : plan.infos) replaced.written_bytes += info.size_bytes;
  for (const Overlap& overlap : plan.overlaps)
    replaced.generations.push_back(overlap.run.generation);
  reclaimer_.replaced(replaced);
}

}  // namespace andyx::storage
