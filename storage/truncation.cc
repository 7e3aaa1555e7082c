#include "storage/truncation.h"

#include <algorithm>
#include <mutex>

#include "protocol/base/try.h"
#include "protocol/batch/batch_reader.h"
#include "storage/lost_originals.h"
#include "storage/steady_time.h"

namespace andyx::storage {
namespace {

constexpr int kTruncateAttempts = 8;  // each after a generation was cut meanwhile

}  // namespace

Result<CutTail> Truncation::truncate(LogId log, Offset from) {
  const auto one_plan = table_.hold_plans();
  ANDYX_TRY(one_plan);
  for (int attempt = 0; attempt < kTruncateAttempts; ++attempt) {
    if (table_.in_flight(log)) {
      return fail(ErrorCode::kBadArgument, "log " + std::to_string(log) + " has appends in flight");
    }
    auto planned = plan(log, from);
    if (!planned) return std::unexpected(planned.error());
    if (planned->cut.to == from) return planned->cut;
    const auto shared = std::make_shared<const Plan>(std::move(*planned));
    const auto moved = std::make_shared<bool>(false);
    const Status done = writer_.call(
        [&database = database_, &table = table_, &writer = writer_, shared, moved]() -> Status {
          const LogId cut_log = shared->cut.log;
          const LogTable::Move move(table, cut_log);
          *moved = table.version(cut_log) != shared->version;
          if (*moved) return {};
          RoundBatch batch;
          RowWriter rows(database, batch);
          const auto deleted =
              rows.delete_batches(writer.open_generation(), cut_log, shared->cut.from, kNoOffset);
          ANDYX_TRY(deleted);
          ANDYX_TRY(forget_originals(database, rows, cut_log, shared->cut.from, kNoOffset));
          for (const Run& run : shared->removed) rows.delete_run(cut_log, run);
          if (shared->new_last && shared->new_last->generation != writer.open_generation())
            rows.put_run(cut_log, *shared->new_last);
          Head head = shared->head;
          head.start = std::max(head.start, table.snapshot(cut_log).start);
          rows.put_head(cut_log, head);
          writer.end_moved(cut_log, head.end);
          Status written = writer.commit_task(batch, *deleted);
          if (written) table.truncated(cut_log, head, shared->new_last);
          return written;
        });
    if (!done) return std::unexpected(done.error());
    if (!*moved) return shared->cut;
    directory_.remove_cut_file(shared->cut.saved_as);  // planned anew
  }
  return fail(ErrorCode::kOverloaded,
              "cannot truncate log " + std::to_string(log) +
                  " because storage generations are rolling over too quickly");
}

Result<Truncation::Plan> Truncation::plan(LogId log, Offset from) {
  LogReader reader(database_, table_);
  const LogState before = table_.state(log).value_or(LogState{});
  if (from < before.start_offset || from > before.end_offset) {
    return fail(ErrorCode::kOffsetOutOfRange, "log " + std::to_string(log) + " holds offsets " +
                                                  std::to_string(before.start_offset) + " to " +
                                                  std::to_string(before.end_offset) +
                                                  ", so it cannot be truncated at " +
                                                  std::to_string(from));
  }
  Plan plan;
  plan.cut = {.log = log, .from = from, .to = before.end_offset};
  if (from == before.end_offset) return plan;
  // From the batch before the cut on: it gives the epoch that the log ends with afterwards.
  auto layout = reader.layout(log, from > before.start_offset ? from - 1 : from, kNoOffset);
  if (!layout) return std::unexpected(layout.error());
  plan.version = layout->version;
  plan.head = {.start = before.start_offset, .end = from};
  plan.cut.saved_as = "log-" + std::to_string(log) + "-" + std::to_string(from) + "-" +
                      std::to_string(plan.cut.to) + "-at-" + std::to_string(wall_time_us());
  auto file = directory_.create_cut_file(plan.cut.saved_as);
  if (!file) return std::unexpected(file.error());
  if (const auto lost = table_.next_lost(log, from > 0 ? from - 1 : 0); lost && lost->from < from) {
    plan.head.last_epoch = lost->epoch;
    plan.head.last_append_time_us = lost->append_time_us;
  }
  for (const Run& run : layout->runs) {
    if (Status collected = collect_run(run, from, plan, **file); !collected) {
      return std::unexpected(collected.error());
    }
  }
  if (Status saved = (*file)->finish(); !saved) return std::unexpected(saved.error());
  plan.head.bytes = before.bytes - std::min(before.bytes, plan.cut.bytes);
  return plan;
}

Status Truncation::collect_run(const Run& run, Offset from, Plan& plan, CutFile& file) {
  const Offset first = std::max(run.first, from > plan.head.start ? from - 1 : from);
  std::uint64_t cut_bytes = 0;
  Status saved;
  LogReader reader(database_, table_);
  Status read = reader.visit_whole(
      plan.cut.log, plan.version, run, first, run.bytes,
      [&](const BatchKey&, const SharedBytes& bytes) {
        const auto header = batch::read_header(bytes.span());
        if (header->end_offset() <= from) {
          plan.head.last_epoch = header->main_epoch;
          plan.head.last_append_time_us = header->append_time_us;
          return true;
        }
        if (header->base_offset < from && from > plan.head.start) {
          saved = fail(ErrorCode::kBadArgument,
                       "offset " + std::to_string(from) + " is in the middle of a batch");
          return false;
        }
        cut_bytes += bytes.size();
        saved = file.append(bytes.span());
        return saved.has_value();
      });
  if (!read) return read;
  if (!saved) return saved;
  plan.cut.bytes += cut_bytes;
  if (run.end > from) plan.removed.push_back(run);
  if (run.first < from && run.end > from) {
    plan.new_last = run;
    plan.new_last->end = from;
    plan.new_last->bytes -= std::min(run.bytes, cut_bytes);
    plan.new_last->last_append_time_us = plan.head.last_append_time_us;
  }
  return {};
}

Status Truncation::reset(LogId log, Offset start, std::vector<StatePut> puts) {
  const auto one_plan = table_.hold_plans();
  ANDYX_TRY(one_plan);
  for (int attempt = 0; attempt < kTruncateAttempts; ++attempt) {
    if (table_.in_flight(log)) {
      return fail(ErrorCode::kBadArgument, "log " + std::to_string(log) + " has appends in flight");
    }
    auto planned = plan_reset(log, start);
    if (!planned) return std::unexpected(planned.error());
    const auto shared = std::make_shared<const Plan>(std::move(*planned));
    const auto rows_beside = std::make_shared<const std::vector<StatePut>>(puts);
    const auto moved = std::make_shared<bool>(false);
    const Status done = writer_.call([&database = database_, &table = table_, &writer = writer_,
                                      shared, rows_beside, moved]() -> Status {
      const LogId log_id = shared->cut.log;
      const LogTable::Move move(table, log_id);
      *moved = table.version(log_id) != shared->version;
      if (*moved) return {};
      RoundBatch batch;
      RowWriter rows(database, batch);
      const auto deleted = rows.delete_batches(writer.open_generation(), log_id, 0, kNoOffset);
      ANDYX_TRY(deleted);
      ANDYX_TRY(forget_originals(database, rows, log_id, 0, kNoOffset));
      for (const Run& run : shared->removed) rows.delete_run(log_id, run);
      if (shared->version != 0 || (shared->head.start > 0 && !table.is_dropped(log_id))) {
        rows.put_head(log_id, shared->head);
        writer.end_moved(log_id, shared->head.end);
        // Over an earlier start, which may be a higher one.
        rows.put_change({.log = log_id, .start = shared->head.start}, writer.open_generation());
      }
      for (const StatePut& put : *rows_beside) rows.put_state(put);
      Status written = writer.commit_task(batch, *deleted);
      if (written) table.began_anew(log_id, shared->head);
      return written;
    });
    if (!done) return std::unexpected(done.error());
    if (!*moved) return {};
  }
  return fail(ErrorCode::kOverloaded,
              "cannot reset log " + std::to_string(log) +
                  " because storage generations are rolling over too quickly");
}

Result<Truncation::Plan> Truncation::plan_reset(LogId log, Offset start) {
  const LogState before = table_.state(log).value_or(LogState{});
  Plan plan;
  plan.cut = {.log = log, .from = before.start_offset, .to = before.end_offset};
  plan.head = {.start = start, .end = start};
  plan.version = table_.version(log);
  // None may stay: the log may come to hold the same offsets again.
  auto rows = LogReader(database_, table_).all_rows(log);
  if (!rows) return std::unexpected(rows.error());
  plan.removed = std::move(*rows);
  return plan;
}

}  // namespace andyx::storage
