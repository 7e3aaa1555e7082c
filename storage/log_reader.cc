#include "storage/log_reader.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "protocol/batch/batch_reader.h"
#include "storage/queued_group.h"

namespace andyx::storage {
namespace {

constexpr int kAttempts = 8;  // each after a move of the batches, which are rare

std::unexpected<Error> out_of_range(LogId log, const LogLayout& layout, Offset from) {
  return fail(ErrorCode::kOffsetOutOfRange,
              "log " + std::to_string(log) + " holds offsets " + std::to_string(layout.start) +
                  " to " + std::to_string(layout.end) + ", but the request is for offset " +
                  std::to_string(from));
}

std::unexpected<Error> keeps_changing(LogId log) {
  return fail(ErrorCode::kOverloaded,
              "the index of log " + std::to_string(log) + " changed repeatedly during the read");
}

}  // namespace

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

Result<RunList> LogReader::load_runs(LogId log, const std::vector<Generation>& generations) {
  RunList runs;
  std::vector<RunList> derived;
  bool damaged = false;
  for (const Generation generation : generations) {
    const Status read = database_.visit_rows(Family::kIndex, run_prefix(generation, log),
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
    // Damaged in both copies: what the rows say follows from the batches.
    std::erase_if(runs, [&](const Run& run) { return run.generation == generation; });
    const auto found = runs_of_batches(log, generation);
    if (!found) return found;
    derived.push_back(*found);
  }
  // Derived runs include replaced batches, so the newest generation wins.
  const RunList open_runs = derived.empty() ? RunList{} : table_.open_runs(log);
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

Result<RunList> LogReader::runs_of_batches(LogId log, Generation generation) {
  const Run all{.generation = generation, .first = 0, .end = ~Offset{0}};
  RunList runs;
  for (Offset from = 0;;) {
    Database::Damage damage;
    const Status read = database_.visit_run(
        log, all, from, kMaxRunBytes,
        [&](const BatchKey&, const SharedBytes& batch) {
          extend_runs(runs, generation, info_of(*batch::read_header(batch.span())));
          return true;
        },
        &damage);
    if (read) return runs;
    if (damage.to <= damage.from) return std::unexpected(read.error());
    from = damage.to;
  }
}

Result<RunList> LogReader::all_rows(LogId log) {
  // Asked for first: sealed meanwhile, it is among the others.
  std::vector<Generation> generations = {table_.open_generation()};
  for (const auto& [generation, sealed] : table_.generations()) generations.push_back(generation);
  return load_runs(log, generations);
}

Result<LogLayout> LogReader::loaded_layout(LogId log, Offset from, std::uint64_t max_bytes) {
  LogLayout layout = table_.layout(log, from, max_bytes);
  for (int attempt = 0; attempt < kAttempts && !layout.loaded; ++attempt) {
    // Only a cut may come in between, and only once in a generation.
    const auto still = table_.hold_still();
    if (!still) return std::unexpected(still.error());
    layout = table_.layout(log, from, max_bytes);
    if (layout.loaded) break;
    auto runs = load_runs(log, layout.generations);
    if (!runs) return std::unexpected(runs.error());
    table_.loaded(log, layout.version, std::move(*runs));
    layout = table_.layout(log, from, max_bytes);
  }
  if (layout.loaded) return layout;
  return keeps_changing(log);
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

Result<LogLayout> LogReader::layout(LogId log, Offset from, std::uint64_t max_bytes) {
  for (int attempt = 0;; ++attempt) {
    auto layout = loaded_layout(log, from, max_bytes);
    if (!layout) return layout;
    if (from < layout->start || from > layout->end)
      return out_of_range(log, table_.layout(log, kNoOffset), from);
    const auto noted = [&](const LostStretch& each) { return note_lost(layout->version, each); };
    if (std::ranges::all_of(uncovered(log, *layout, from), noted)) return layout;
    if (attempt >= kAttempts) return keeps_changing(log);
  }
}

Status LogReader::visit_whole(LogId log, std::uint64_t version, const Run& run, Offset from,
                              std::size_t read_ahead_bytes, const Database::BatchVisit& visit,
                              const Database::Fits& fits) {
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
        &damage,
        [&](std::size_t size_bytes) {
          stopped = fits && !fits(size_bytes);
          return !stopped;
        });
    if (read) {
      if (!stopped) from = whole.end;
      continue;
    }
    const LostStretch stretch{.log = log,
                              .from = damage.from,
                              .to = damage.to,
                              .append_time_us = run.first_append_time_us};
    if (damage.from >= damage.to || !note_lost(version, stretch)) return read;
    from = damage.to;  // also where the log's start has passed it, so that it is not lost
  }
  return {};
}

Result<std::vector<SharedBytes>> LogReader::read(LogId log, Offset from, std::size_t max_bytes) {
  for (int attempt = 0;; ++attempt) {
    std::uint64_t version = table_.version(log);
    auto batches = read_once(log, from, max_bytes, version);
    if (batches || batches.error().code != ErrorCode::kCorrupt) return batches;
    const bool start_passed = from < table_.layout(log, from).start;
    if (!start_passed && !moved_since(log, version)) return batches;
    if (attempt >= kAttempts) return keeps_changing(log);
  }
}

Result<std::vector<SharedBytes>> LogReader::read_once(LogId log, Offset from, std::size_t max_bytes,
                                                      std::uint64_t& version) {
  auto where = layout(log, from, max_bytes);
  if (!where) return std::unexpected(where.error());
  version = where->version;
  std::vector<SharedBytes> out;
  std::size_t bytes = 0;
  const Offset first = from;
  bool full = false;
  std::size_t of_first_run = 0;
  for (const Run& run : where->runs) {
    if (full || from >= where->end || run.first > from) break;
    const std::size_t wanted = std::min(rest_of(run, from), max_bytes - std::min(bytes, max_bytes));
    const Status read = visit_whole(
        log, version, run, from, wanted,
        [&](const BatchKey& key, const SharedBytes& batch) {
          const Offset base = batch::read_header(batch.span())->base_offset;
          // Stop if something is lost in between, or if a replacement that is being written has
          // merged this batch with ones that were already read.
          full = base > from || (base < from && !out.empty());
          if (full) return false;
          out.push_back(batch);
          bytes += batch.size();
          from = key.last_offset + 1;
          full = bytes >= max_bytes;
          return !full;
        },
        [&](std::size_t size_bytes) {
          full = !out.empty() && bytes + size_bytes > max_bytes;
          return !full;
        });
    if (!read) return std::unexpected(read.error());
    if (of_first_run == 0) of_first_run = out.size();
  }
  // Each run is read as it was at one moment. Between two, the log may have been cut and gone on.
  if (out.size() > of_first_run && moved_since(log, version)) out.resize(of_first_run);
  if (!out.empty() || from >= where->end) return out;
  if (const auto lost = table_.next_lost(log, first); lost && lost->from <= first)
    return lost_error(*lost, first);
  return fail(ErrorCode::kCorrupt, "log " + std::to_string(log) + ": offset " +
                                       std::to_string(first) + " was moved during the read");
}

template <typename Look>
std::invoke_result_t<Look, std::uint64_t&> LogReader::look_at(LogId log, Look&& look) {
  for (int attempt = 0;; ++attempt) {
    std::uint64_t version = table_.version(log);
    auto found = look(version);
    if (found) return found;
    const bool may_have_moved =
        found.error().code == ErrorCode::kCorrupt && moved_since(log, version);
    const bool start_passed = found.error().code == ErrorCode::kOffsetOutOfRange;
    if (!may_have_moved && !start_passed) return found;
    if (attempt >= kAttempts) return keeps_changing(log);
  }
}

Result<Offset> LogReader::find_time(LogId log, TimeUs time_us) {
  return look_at(log,
                 [&](std::uint64_t& version) { return find_time_once(log, time_us, version); });
}

Result<std::vector<TimedStretch>> LogReader::producer_times(LogId log, Offset from, Offset to) {
  return look_at(log, [&](std::uint64_t&) -> Result<std::vector<TimedStretch>> {
    const auto where = layout(log, table_.layout(log, 0).start);
    if (!where) return std::unexpected(where.error());
    std::vector<TimedStretch> stretches;
    stretches.reserve(where->runs.size());
    for (const Run& run : where->runs)
      if (run.end > from && run.first < to)
        stretches.push_back({run.first, run.end, run.max_time_us, run.bytes});
    return stretches;
  });
}

Result<StorageShard::Sized> LogReader::find_size(LogId log, std::uint64_t max_bytes) {
  return look_at(log,
                 [&](std::uint64_t& version) { return find_size_once(log, max_bytes, version); });
}

Result<StorageShard::Sized> LogReader::find_size_once(LogId log, std::uint64_t max_bytes,
                                                      std::uint64_t& version) {
  const Offset start = table_.layout(log, 0).start;
  auto where = layout(log, start);
  if (!where) return std::unexpected(where.error());
  version = where->version;
  StorageShard::Sized sized{.from = where->end};
  for (auto run = where->runs.rbegin(); run != where->runs.rend(); ++run) {
    if (run->first >= start && sized.bytes + run->bytes <= max_bytes) {
      sized = {.from = run->first, .bytes = sized.bytes + run->bytes};
      continue;
    }
    std::vector<StorageShard::Sized> batches;
    const Status read = visit_whole(log, version, *run, std::max(run->first, start), run->bytes,
                                    [&](const BatchKey&, const SharedBytes& bytes) {
                                      const auto header = batch::read_header(bytes.span());
                                      batches.push_back({header->base_offset, bytes.size()});
                                      return true;
                                    });
    if (!read) return std::unexpected(read.error());
    for (auto batch = batches.rbegin(); batch != batches.rend(); ++batch) {
      if (sized.bytes != 0 && sized.bytes + batch->bytes > max_bytes) return sized;
      sized = {.from = std::max(batch->from, start), .bytes = sized.bytes + batch->bytes};
    }
  }
  return sized;
}

Result<std::uint64_t> LogReader::bytes_from(LogId log, Offset from) {
  auto where = layout(log, from);
  if (!where) return std::unexpected(where.error());
  std::uint64_t bytes = 0;
  for (const Run& run : where->runs) bytes += rest_of(run, from);
  return bytes;
}

Result<std::uint64_t> LogReader::bytes_below(LogId log, Offset to) {
  return look_at(log, [&](std::uint64_t& version) -> Result<std::uint64_t> {
    const auto where = layout(log, table_.layout(log, kNoOffset).start);
    if (!where) return std::unexpected(where.error());
    version = where->version;
    std::uint64_t bytes = 0;
    for (const Run& run : where->runs) {
      if (run.first >= to) break;
      if (run.first >= where->start && run.end <= to) {
        bytes += run.bytes;
        continue;
      }
      Run part = run;
      part.first = std::max(run.first, where->start);
      part.end = std::min(run.end, to);
      const Status listed = database_.visit_places(
          log, part,
          [&](Offset, const std::optional<Place>& place) { bytes += place ? place->size : 0; });
      if (!listed) return std::unexpected(listed.error());
    }
    return bytes;
  });
}

Result<Offset> LogReader::find_time_once(LogId log, TimeUs time_us, std::uint64_t& version) {
  const Offset start = table_.layout(log, 0).start;
  auto where = layout(log, start);
  if (!where) return std::unexpected(where.error());
  version = where->version;
  for (const Run& run : where->runs) {
    if (run.last_append_time_us < time_us) continue;
    if (run.first >= start && run.first_append_time_us >= time_us) return run.first;
    std::optional<Offset> found;
    const Status read = visit_whole(log, version, run, std::max(run.first, start), run.bytes,
                                    [&](const BatchKey&, const SharedBytes& bytes) {
                                      const auto header = batch::read_header(bytes.span());
                                      if (header->append_time_us >= time_us)
                                        found = std::max(header->base_offset, start);
                                      return !found.has_value();
                                    });
    if (!read) return std::unexpected(read.error());
    if (found) return *found;
  }
  return where->end;
}

}  // namespace andyx::storage
