#include "server/broker/partition/log_source.h"

#include <fmt/format.h>

#include <algorithm>

#include "protocol/base/try.h"

namespace andyx::server {

Status LogSource::scan(const LogScan& range, const Visit& visit) const {
  LogScan rest = range;
  if (rest.to == kNoOffset) rest.to = state().end_offset;
  while (true) {
    const auto batches = read_intact(rest);
    ANDYX_TRY(batches);
    if (batches->empty()) return {};
    for (const SharedBytes& bytes : *batches) {
      const batch::Header header = *batch::read_header(bytes.span());
      const Result<bool> continues = visit(bytes, header);
      ANDYX_TRY(continues);
      if (!*continues) return {};
      rest.from = header.end_offset();
    }
  }
}

Result<std::vector<SharedBytes>> LogSource::read_intact(const LogScan& range) const {
  const Offset to = range.to == kNoOffset ? state().end_offset : range.to;
  for (Offset next = range.from; next < to;) {
    auto batches = read(next, range.read_bytes);
    if (batches) {
      if (batches->empty()) {
        return fail(
            ErrorCode::kCorrupt,
            fmt::format("the log ends at offset {}, but is expected to reach {}", next, to));
      }
      while (!batches->empty() && batch::read_header(batches->back().span())->base_offset >= to)
        batches->pop_back();
      return batches;
    }
    if (const Offset start = state().start_offset; start > next) {
      next = start;
    } else if (batches.error().go_on_at > next) {
      if (range.on_lost) range.on_lost(next);
      next = batches.error().go_on_at;
    } else {
      return batches;
    }
  }
  return std::vector<SharedBytes>{};
}

Result<std::vector<storage::TimedStretch>> LogSource::refine(
    const storage::TimedStretch& summary) const {
  auto parts = producer_times(summary.from, summary.to);
  ANDYX_TRY(parts);
  // Every descent must end, even if the log is rewritten meanwhile.
  for (storage::TimedStretch& part : *parts) {
    if (part.from <= summary.from && part.to >= summary.to) part.is_summary = false;
  }
  return parts;
}

Result<TimeUs> LogSource::append_time_bound(Offset offset, TimeUs known_us) const {
  constexpr TimeUs kMinStepUs = 1'000'000, kMaxStepUs = 4'096 * kMinStepUs;
  TimeUs bound_us = known_us;
  for (TimeUs step_us = kMinStepUs; step_us <= kMaxStepUs; step_us *= 4) {
    const auto first = find_time(known_us + step_us);
    ANDYX_TRY(first);
    if (*first > offset) break;
    bound_us = known_us + step_us;
  }
  return bound_us;
}

}  // namespace andyx::server
