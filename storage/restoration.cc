#include "storage/restoration.h"

#include <algorithm>
#include <mutex>
#include <shared_mutex>

#include "protocol/base/try.h"
#include "protocol/batch/batch_reader.h"
#include "storage/lost_originals.h"

namespace andyx::storage {
namespace {

constexpr int kRestoreAttempts = 8;  // each after the log's batches have moved

}  // namespace

Status Restoration::restore(LogId log, std::vector<SharedBytes> batches) {
  auto infos = inspect_restored(batches);
  if (!infos) return std::unexpected(infos.error());
  const auto one_plan = table_.hold_plans();
  ANDYX_TRY(one_plan);
  const auto shared = std::make_shared<Plan>(
      Plan{.log = log, .batches = std::move(batches), .infos = std::move(*infos)});
  for (int attempt = 0; attempt < kRestoreAttempts; ++attempt) {
    if (Status planned = plan(*shared); !planned) return planned;
    const auto moved = std::make_shared<bool>(false);
    const Status done = writer_.call(
        [&database = database_, &table = table_, &writer = writer_, shared, moved]() -> Status {
          const LogTable::Move move(table, shared->log);
          *moved = table.version(shared->log) != shared->version;
          return *moved ? Status{} : write(database, table, writer, *shared);
        });
    if (!done || !*moved) return done;
  }
  return fail(ErrorCode::kOverloaded,
              "cannot restore log " + std::to_string(log) +
                  " because storage generations are rolling over too quickly");
}

Status Restoration::plan(Plan& plan) {
  const auto lost = table_.next_lost(plan.log, plan.from());
  if (!lost || lost->from > plan.from() || lost->to < plan.to())
    return not_lost(plan.log, plan.from(), plan.to());
  const auto layout = LogReader(database_, table_).layout(plan.log, plan.from(), plan.to());
  if (!layout) return std::unexpected(layout.error());
  plan.version = layout->version;
  plan.replaced.clear();
  plan.left.clear();
  const Generation open = table_.open_generation();
  for (const Run& run : layout->runs) {
    const bool touched = run.first < plan.to() && run.end > plan.from();
    if (!touched || run.generation == open) continue;
    plan.replaced.push_back(run);
    if (run.first < plan.from()) {
      Run before = run;
      before.end = plan.from();
      before.bytes = run.bytes - rest_of(run, plan.from());
      plan.left.push_back(before);
    }
    if (run.end > plan.to()) {
      const auto after = behind(plan, run);
      if (!after) return std::unexpected(after.error());
      plan.left.push_back(*after);
    }
  }
  LostStretches known;
  for (const LostStretch& each : table_.lost()) {
    if (each.log == plan.log) known.add(each);
  }
  known.remove(plan.log, plan.from(), plan.to());
  plan.still_lost = known.of(plan.log);
  return keep_originals(plan, layout->runs);
}

// Adds the parts of `runs` that lost batches replace, unless their segment has been given up.
Status Restoration::keep_originals(Plan& plan, const RunList& runs) {
  const auto is_lost = [](const SharedBytes& bytes) {
    return batch::read_header(bytes.span())->lost();
  };
  if (!std::ranges::all_of(plan.batches, is_lost)) return {};
  RunList kept = runs;
  cut_runs(kept, 0, plan.from());
  cut_runs(kept, plan.to(), kNoOffset);
  // Only a sealed generation keeps replaced rows. The rollover invalidates this plan.
  if (std::ranges::count(kept, table_.open_generation(), &Run::generation) > 0) {
    return writer_.call([&writer = writer_]() -> Status {
      if (writer.cut_unless_empty()) return {};
      return fail(ErrorCode::kOverloaded, "the open generation cannot be rolled over yet");
    });
  }
  std::erase_if(kept, [this](const Run& run) {
    const Sealed sealed = table_.generation(run.generation).value_or(Sealed{});
    return !database_.segments().has(sealed.last_file, sealed.last_file_bytes);
  });
  const auto earlier = originals_of(database_, plan.log);
  ANDYX_TRY(earlier);
  for (const Run& run : *earlier) cut_runs(kept, run.first, run.end);  // A lost batch was corrupt.
  kept.insert(kept.end(), earlier->begin(), earlier->end());
  std::ranges::sort(kept, {}, &Run::first);
  plan.originals = std::move(kept);
  return {};
}

// What a run holds behind the stretch. Look-ups by time go by when it begins.
Result<Run> Restoration::behind(const Plan& plan, const Run& run) {
  Run after = run;
  after.first = plan.to();
  after.bytes = std::max<std::uint64_t>(1, rest_of(run, plan.to()));
  const Status read = LogReader(database_, table_)
                          .visit_whole(plan.log, plan.version, run, plan.to(), 0,
                                       [&](const BatchKey&, const SharedBytes& bytes) {
                                         after.first_append_time_us =
                                             batch::read_header(bytes.span())->append_time_us;
                                         return false;
                                       });
  if (!read) return std::unexpected(read.error());
  return after;
}

// Writer thread, with a LogTable::Move held.
Status Restoration::write(Database& database, LogTable& table, ShardWriter& writer,
                          const Plan& plan) {
  const Generation open = writer.open_generation();
  RoundBatch batch;
  RowWriter rows(database, batch);
  auto delta = rows.delete_batches(open, plan.log, plan.from(), plan.to());
  ANDYX_TRY(delta);
  for (std::size_t i = 0; i < plan.batches.size(); ++i) {
    rows.put_batch({open, plan.log, plan.infos[i].last()}, plan.batches[i].span());
    ++delta->batches;
    delta->bytes += plan.infos[i].size_bytes;
  }
  for (const Run& run : plan.replaced) rows.delete_run(plan.log, run);
  for (const Run& run : plan.left) rows.put_run(plan.log, run);
  rows.put_lost(plan.log, plan.still_lost);
  if (!plan.originals.empty()) put_originals(rows, plan.log, plan.originals);
  if (Status written = writer.commit_task(batch, *delta); !written) return written;
  table.add_copied(plan.log, plan.infos);  // first: else they are neither lost nor there
  if (!plan.left.empty()) table.sweep_later(plan.log, plan.left.front().first);
  table.restored(plan.log, plan.from(), plan.to());
  return {};
}

}  // namespace andyx::storage
