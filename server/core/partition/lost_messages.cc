#include "server/core/partition/lost_messages.h"

#include <algorithm>

#include "protocol/batch/varint.h"

namespace andyx::server {
namespace {

constexpr char kLostRowVersion = 1;

void put(std::string& out, std::uint64_t value) {
  std::uint8_t bytes[batch::kMaxVarintBytes];
  out.append(bytes, batch::put_varint(bytes, value));
}

}  // namespace

bool LostMessages::add(Offset from, Offset to) {
  if (from >= to) return false;
  OffsetRange joined{from, to - 1};
  std::uint64_t known = 0;
  const auto touches = [&](const OffsetRange& range) {
    return range.first <= joined.last + 1 && joined.first <= range.last + 1;
  };
  for (const OffsetRange& range : ranges_) {
    const Offset first = std::max(range.first, from), last = std::min(range.last, to - 1);
    if (first <= last) known += last - first + 1;
  }
  if (known == to - from) return false;
  count_ += to - from - known;
  std::erase_if(ranges_, [&](const OffsetRange& range) {
    if (!touches(range)) return false;
    joined = {std::min(joined.first, range.first), std::max(joined.last, range.last)};
    return true;
  });
  ranges_.insert(std::ranges::upper_bound(ranges_, joined.first, {}, &OffsetRange::first), joined);
  if (ranges_.size() > kMaxRanges) ranges_.pop_back();
  return true;
}

void LostMessages::remove(Offset from, Offset to) {
  count_ -= std::min(count_, to - from);
  std::vector<OffsetRange> rest;
  for (const OffsetRange& range : ranges_) {
    if (range.first < from) rest.push_back({range.first, std::min(range.last, from - 1)});
    if (range.last >= to) rest.push_back({std::max(range.first, to), range.last});
  }
  if (rest.size() > kMaxRanges) rest.pop_back();
  ranges_ = std::move(rest);
}

void LostMessages::cut(Offset end) {
  while (!ranges_.empty() && ranges_.back().last >= end) {
    OffsetRange& last = ranges_.back();
    count_ -= last.last - std::max(last.first, end) + 1;
    if (last.first < end) {
      last.last = end - 1;
      break;
    }
    ranges_.pop_back();
  }
}

std::string LostMessages::encode() const {
  std::string row(1, kLostRowVersion);
  put(row, count_);
  put(row, ranges_.size());
  for (const OffsetRange& range : ranges_) {
    put(row, range.first);
    put(row, range.last - range.first);
  }
  return row;
}

Result<LostMessages> LostMessages::decode(std::string_view row) {
  const auto corrupt = [] {
    return fail(ErrorCode::kCorrupt, "the stored record of lost messages is corrupt");
  };
  if (row.empty() || row.front() != kLostRowVersion) return corrupt();
  const auto* at = reinterpret_cast<const std::uint8_t*>(row.data()) + 1;
  const auto* const end = reinterpret_cast<const std::uint8_t*>(row.data()) + row.size();
  const auto next = [&] {
    std::uint64_t value = 0;
    if (at != nullptr) at = batch::get_varint(at, end, value);
    return value;
  };
  LostMessages lost;
  lost.count_ = next();
  const std::uint64_t ranges = next();
  if (at == nullptr || ranges > kMaxRanges) return corrupt();
  for (std::uint64_t i = 0; i < ranges; ++i) {
    const Offset first = next();
    const std::uint64_t more = next();
    const bool rises = lost.ranges_.empty() || first > lost.ranges_.back().last;
    if (at == nullptr || !rises || first + more < first) return corrupt();
    lost.ranges_.push_back({first, first + more});
  }
  if (at != end) return corrupt();
  return lost;
}

}  // namespace andyx::server
