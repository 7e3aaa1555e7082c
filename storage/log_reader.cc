#include "storage/log_reader.h"

#include <algorithm>
#include <utility>

#include "protocol/base/try.h"
#include "protocol/batch/batch_reader.h"
#include "storage/index/log_view.h"

namespace andyx::storage {

Status check_range(LogId log, const LogSnapshot& head, Offset from) {
  if (head.start <= from && from <= head.end) return {};
  return fail(ErrorCode::kOffsetOutOfRange,
              "log " + std::to_string(log) + " holds offsets " + std::to_string(head.start) +
                  " to " + std::to_string(head.end) + ", but the request is for offset " +
                  std::to_string(from));
}

std::unexpected<Error> keeps_changing(LogId log) {
  return fail(ErrorCode::kOverloaded,
              "the index of log " + std::to_string(log) + " changed repeatedly during the read");
}

bool LogReader::moved_since(LogId log, std::uint64_t version) const {
  return table_.version(log) != version;
}

std::optional<std::uint64_t> LogReader::version_of(const RunRow& row) const {
  const std::uint64_t version = table_.version(row.log);  // first: a later move changes it
  return database_.has_run(row) ? std::optional(version) : std::nullopt;
}

bool LogReader::note_lost(std::uint64_t version, const LostStretch& stretch) {
  const auto still = table_.hold_still();
  if (!still || moved_since(stretch.log, version)) return false;
  table_.note_lost(stretch);
  return true;
}

Result<RunList> LogReader::all_rows(LogId log) {
  RunList runs;
  const Generation open = table_.open_generation();
  ANDYX_TRY(LogView(database_, table_, log).each_run(0, [&](const Run& run) {
    if (run.generation < open) runs.push_back(run);
    return true;
  }));
  ANDYX_TRY(database_.visit_rows(Family::kIndex, run_prefix(open, log),
                                 [&](std::string_view key, std::string_view row) {
                                   if (const auto decoded = decode_run(key, row))
                                     runs.push_back(decoded->run);
                                   return true;
                                 }));
  return runs;
}

Result<LogLayout> LogReader::load_layout(LogId log, Offset from, Offset to,
                                         std::uint64_t max_bytes) {
  LogView view(database_, table_, log);
  const LogSnapshot& head = view.head();
  ANDYX_TRY(check_range(log, head, from));
  LogLayout layout{.end = head.end, .version = head.version, .is_growing = !head.open_runs.empty()};
  std::uint64_t bytes = 0;
  ANDYX_TRY(view.each_run(from, [&](const Run& run) {
    if (run.first >= from) bytes += run.bytes;
    layout.runs.push_back(run);
    if (bytes >= max_bytes || run.end >= to) layout.end = std::min(layout.end, run.end);
    return run.end < layout.end;
  }));
  return layout;
}

// Offsets that are in no run, and not known as lost.
std::vector<LostStretch> LogReader::uncovered(LogId log, const LogLayout& layout,
                                              Offset from) const {
  std::vector<LostStretch> found;
  const auto pass_gap = [&](Offset to, TimeUs time_us) {
    while (from < to) {
      const auto lost = table_.next_lost(log, from);
      if (lost && lost->from <= from) {
        from = lost->to;
        continue;
      }
      const Offset known = lost ? std::min(lost->from, to) : to;
      found.push_back({.log = log, .from = from, .to = known, .append_time_us = time_us});
      from = known;
    }
  };
  for (const Run& run : layout.runs) {
    pass_gap(run.first, run.first_append_time_us);
    from = std::max(from, run.end);
  }
  pass_gap(layout.end, table_.state(log).value_or(LogState{}).last_append_time_us);
  return found;
}

Result<LogLayout> LogReader::layout(LogId log, Offset from, Offset to, std::uint64_t max_bytes) {
  for (int attempt = 0;; ++attempt) {
    auto layout = load_layout(log, from, to, max_bytes);
    if (!layout) return layout;
    const auto noted = [&](const LostStretch& each) { return note_lost(layout->version, each); };
    if (std::ranges::all_of(uncovered(log, *layout, from), noted)) return layout;
    if (attempt >= kAttempts) return keeps_changing(log);
  }
}

// Returns false if the error has another cause than corruption.
bool LogReader::note_damage(LogId log, std::uint64_t version, const Run& run,
                            Database::Damage damage) {
  return damage.from < damage.to &&
         note_lost(version, {.log = log,
                             .from = damage.from,
                             .to = damage.to,
                             .append_time_us = run.first_append_time_us});
}

Status LogReader::visit_whole(LogId log, std::uint64_t version, const Run& run, Offset from,
                              std::size_t read_ahead_bytes, const Database::BatchVisit& visit) {
  from = std::max(from, run.first);
  bool stopped = false;
  while (from < run.end && !stopped) {
    const auto lost = table_.next_lost(log, from);
    if (lost && lost->from <= from) {
      from = lost->to;
      continue;
    }
    Run whole = run;
    if (lost) whole.end = std::min(run.end, lost->from);
    Database::Damage damage;
    const Status read = database_.visit_run(
        log, whole, from, read_ahead_bytes,
        [&](const BatchKey& key, const SharedBytes& batch) {
          from = key.last_offset + 1;
          stopped = !visit(key, batch);
          return !stopped;
        },
        damage);
    if (read) {
      if (!stopped) from = whole.end;
      continue;
    }
    if (!note_damage(log, version, run, damage)) return read;
    from = damage.to;  // also where the log's start has passed it, so that it is not lost
  }
  return {};
}

Result<batch::Runs> LogReader::read(LogId log, Offset from, std::size_t max_bytes,
                                    batch::Form form) {
  for (int attempt = 0;; ++attempt) {
    std::uint64_t version = table_.version(log);
    auto batches = read_once(log, from, max_bytes, form, version);
    if (batches || batches.error().code != ErrorCode::kCorrupt) return batches;
    const bool start_passed = from < table_.snapshot(log).start;
    if (!start_passed && !moved_since(log, version)) return batches;
    if (attempt >= kAttempts) return keeps_changing(log);
  }
}

Result<batch::Runs> LogReader::read_once(LogId log, Offset from, std::size_t max_bytes,
                                         batch::Form form, std::uint64_t& version) {
  auto where = layout(log, from, kNoOffset, max_bytes);
  if (!where) return std::unexpected(where.error());
  version = where->version;
  batch::RunWriter writer(form);
  const Offset first = from;
  Offset first_run_end = 0;
  for (Run run : where->runs) {
    if (from >= where->end || run.first > from ||
        writer.stored_bytes() >= std::max<std::size_t>(max_bytes, 1))
      break;
    if (run.end <= from) continue;
    const Offset run_end = run.end;
    if (const auto lost = table_.next_lost(log, from)) run.end = std::min(run.end, lost->from);
    if (run.end <= from) break;
    Database::Damage damage;
    const Status read = database_.read_run(log, run, from, max_bytes, writer, damage,
                                           throttled_ ? &*throttled_ : nullptr);
    if (first_run_end == 0 && from > first) first_run_end = from;
    if (!read) {
      if (!note_damage(log, version, run, damage)) return std::unexpected(read.error());
      // The lost range is extended to the next intact batch, at which the caller can continue.
      ANDYX_TRY(visit_whole(log, version, run, damage.to, 0,
                            [](const BatchKey&, const SharedBytes&) { return false; }));
    }
    if (from < run_end || throttled_ >= ReadPace::kMaxWait) break;
  }
  if (where->is_growing) followed_bytes_ += writer.stored_bytes();
  batch::Runs out = writer.take();
  // Each run is read as it was at one moment. Between two, the log may have been cut and gone on.
  if (from > first_run_end && table_.rewritten_since(log, version)) out.drop_from(first_run_end);
  if (!out.empty() || from >= where->end) return out;
  if (const auto lost = table_.next_lost(log, first); lost && lost->from <= first)
    return lost_error(*lost, first);
  return fail(ErrorCode::kCorrupt, "log " + std::to_string(log) + ": offset " +
                                       std::to_string(first) + " was moved during the read");
}

}  // namespace andyx::storage
