#include "tests/sim/replication/batch.h"

#include <algorithm>

namespace andyx::server::sim {

namespace {

Offset end_of(const Batch& batch) { return batch.header.end_offset(); }

}  // namespace

Batch Batch::from(Offset offset) const {
  Batch rest = *this;
  const auto dropped = static_cast<std::uint32_t>(offset - header.base_offset);
  rest.header.base_offset = offset;
  rest.header.count -= dropped;
  rest.skipped += dropped;
  return rest;
}

Batch Batch::below(Offset offset) const {
  Batch removed = *this;
  removed.header.count = static_cast<std::uint32_t>(offset - header.base_offset);
  removed.header.producer_id = 0;
  return removed;
}

std::vector<Batch> SimLog::range(Offset from, Offset to) const {
  const auto first = std::ranges::upper_bound(batches_, from, {}, end_of);
  const auto last = std::ranges::upper_bound(batches_, to, {}, end_of);
  return first < last ? std::vector<Batch>(first, last) : std::vector<Batch>();
}

const Batch* SimLog::holder(Offset offset) const {
  const auto found = std::ranges::upper_bound(batches_, offset, {}, end_of);
  return found == batches_.end() ? nullptr : &*found;
}

std::uint64_t SimLog::record(Offset offset) const {
  const Batch* batch = holder(offset);
  if (batch == nullptr) return 0;
  return batch->operation << 8U | (offset - batch->header.base_offset + batch->skipped);
}

}  // namespace andyx::server::sim
