#include "server/broker/log/dedup_recover.h"

#include <algorithm>

#include "protocol/base/limits.h"
#include "protocol/base/try.h"
#include "server/broker/source/log_source.h"

namespace andyx::server {

std::vector<std::uint64_t> message_ids(ByteSpan batch, const batch::Header& header) {
  std::vector<std::uint64_t> ids;
  if ((header.flags & batch::kFlagMessageIds) == 0) return ids;
  ids.reserve(header.count);
  for (std::uint32_t i = 0; i < header.count; ++i) ids.push_back(batch::message_id_hash(batch, i));
  return ids;
}

Result<DedupWindow> recover_dedup(storage::StorageShard& shard, storage::LogId log,
                                  std::uint32_t window_ms, TimeUs now_us, DedupWindow window,
                                  Offset covered) {
  window.set_window(window_ms);
  const auto state = shard.log_state(log);
  if (!window.on() || !state || std::max(state->start_offset, covered) >= state->end_offset)
    return window;
  const LogSource source(shard, log);
  const Offset end = state->end_offset;
  Offset from = std::max(covered, state->start_offset);
  if (covered == 0 || end - from > limits::kMaxDedupRebuildMessages) {
    const auto begin = source.find_time(now_us - TimeUs{window_ms} * 1'000);
    ANDYX_TRY(begin);
    from = std::max(from, *begin);
  }
  // The rows are written with every snapshot of the producers, which bounds the log after them.
  // A small log has that many offsets only if it has skipped some.
  if (covered == 0 && end - std::min(from, end) > limits::kMaxDedupRebuildMessages &&
      state->bytes > limits::kMaxDedupRebuildMessages * sizeof(std::uint64_t))
    from = end - limits::kMaxDedupRebuildMessages;
  const auto record = [&](const SharedBytes& bytes, const batch::Header& header) {
    window.record(message_ids(bytes.span(), header), header.base_offset, header.append_time_us);
    return true;
  };
  ANDYX_TRY(source.scan({.from = from, .to = end}, record));
  window.expire(now_us);
  return window;
}

}  // namespace andyx::server
