#include "protocol/batch/runs.h"

#include <algorithm>
#include <utility>

#include "protocol/batch/batch_outline.h"

namespace andyx::batch {
namespace {

// Returns the batches that end above `from`, for as long as `takes` returns true for them.
Run take_batches(const Run& whole, Offset from, auto takes) {
  Run part{.append_time_us = whole.append_time_us, .is_packed = whole.is_packed};
  std::size_t begin = 0, end = 0;
  while (end < whole.bytes.size()) {
    const std::uint8_t* const in = whole.bytes.data() + end;
    const BatchOutline next = whole.is_packed ? outline_packed(in) : outline_stored(in);
    if (next.end_offset <= from)
      begin += next.bytes;
    else if (takes(next))
      add_outline(part, next);
    else
      break;
    end += next.bytes;
  }
  if (part.batches == 0) return {};
  part.bytes = whole.bytes.slice(begin, end - begin);

  return part;
}

}  // namespace

Run Run::part(Offset from, Offset to, std::size_t max_bytes) const {
  if (from <= base_offset && end_offset <= to && stored_bytes() <= max_bytes) return *this;
  std::size_t taken = 0;
  return take_batches(*this, from, [&](const BatchOutline& next) {
    taken += next.stored_bytes;
    return next.end_offset <= to && (taken <= max_bytes || taken == next.stored_bytes);
  });
}

Run Run::prefix(std::size_t max_bytes) const {
  if (bytes.size() <= max_bytes) return *this;
  std::size_t taken = 0;
  return take_batches(*this, 0,
                      [&](const BatchOutline& next) { return (taken += next.bytes) <= max_bytes; });
}

Runs::Runs(std::span<const SharedBytes> batches) {
  for (const SharedBytes& stored : batches) push_back(stored);
}

[[gnu::flatten]] void Runs::push_back(const SharedBytes& stored) {
  assert(stored.size() >= kHeaderBytes);
  const BatchOutline batch = outline_stored(stored.data());
  assert(batch.bytes == stored.size());
  if (empty()) dropped_ = stored_bytes_ = 0;
  if (empty() || runs_.back().is_packed || !runs_.back().bytes.extend(stored))
    runs_.push_back(
        {.bytes = stored, .append_time_us = load<TimeUs>(stored.data() + at::kAppendTime)});
  add_outline(runs_.back(), batch);
  stored_bytes_ += batch.bytes;
}

void Runs::append(Run run) {
  if (run.batches == 0) return;
  if (empty()) dropped_ = stored_bytes_ = 0;
  stored_bytes_ += run.stored_bytes();
  runs_.push_back(std::move(run));
}

void Runs::append(Runs later) {
  if (empty()) return std::swap(*this, later);
  for (Run& run : later.runs()) append(std::move(run));
}

std::size_t Runs::size() const {
  std::size_t batches = 0;
  for (const Run& run : runs()) batches += run.batches;
  return batches;
}

std::uint64_t Runs::records() const {
  std::uint64_t sum = 0;
  for (const Run& run : runs()) sum += run.records;
  return sum;
}

bool Runs::has(Trait trait) const {
  return std::ranges::any_of(runs(), [trait](const Run& run) { return run.has(trait); });
}

SharedBytes Runs::back() const {
  const Run& last = runs_.back();
  assert(!last.is_packed);
  return last.bytes.slice(last.bytes.size() - last.last_bytes, last.last_bytes);
}

Runs Runs::from(Offset offset, std::size_t max_bytes) const {
  Runs taken;
  const std::span<const Run> all = runs();
  for (auto run = std::ranges::upper_bound(all, offset, {}, &Run::end_offset); run != all.end();
       ++run) {
    const std::size_t room = max_bytes - std::min(max_bytes, taken.stored_bytes());
    Run part = run->part(offset, kNoOffset, room);
    if (!taken.empty() && part.stored_bytes() > room) break;
    taken.append(std::move(part));
    if (taken.end_offset() < run->end_offset) break;
  }
  return taken;
}

void Runs::drop_below(Offset start) {
  if (empty() || end_offset() <= start) return runs_.clear();
  for (; runs_[dropped_].end_offset <= start; ++dropped_)
    stored_bytes_ -= std::exchange(runs_[dropped_], {}).stored_bytes();
  // It walks only the dropped batches, so the traits and the largest size become upper bounds.
  if (Run& run = runs_[dropped_]; run.base_offset < start) {
    const Run dropped = run.part(0, start);
    stored_bytes_ -= dropped.stored_bytes();
    run.batches -= dropped.batches;
    run.records -= dropped.records;
    run.bytes.assign(run.bytes, dropped.bytes.size(), run.bytes.size() - dropped.bytes.size());
    run.base_offset =
        (run.is_packed ? outline_packed : outline_stored)(run.bytes.data()).base_offset;
  }
  if (2 * dropped_ > runs_.size())
    runs_.erase(runs_.begin(),
                runs_.begin() + static_cast<std::ptrdiff_t>(std::exchange(dropped_, 0)));
}

void Runs::drop_from(Offset end) {
  while (!empty() && end_offset() > end) {
    Run kept = runs_.back().part(0, end);
    stored_bytes_ -= runs_.back().stored_bytes();
    runs_.pop_back();
    if (runs_.size() == dropped_) runs_.clear();
    append(std::move(kept));
  }
}

std::vector<SharedBytes> Runs::pieces() && {
  std::vector<SharedBytes> all;
  all.reserve(runs().size());
  for (Run& run : runs()) all.push_back(std::move(run.bytes));
  runs_.clear();
  return all;
}

std::vector<SharedBytes> Runs::split() const {
  std::vector<SharedBytes> batches;
  batches.reserve(size());
  for (const SharedBytes& stored : *this) batches.push_back(stored);
  return batches;
}

}  // namespace andyx::batch
