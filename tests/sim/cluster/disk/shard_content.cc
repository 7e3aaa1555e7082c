#include "tests/sim/cluster/disk/shard_content.h"

namespace andyx::simulation {

void ShardContent::copy_from(const ShardContent& other) {
  logs_ = other.logs_;
  dropped_ = other.dropped_;
  lost_ = other.lost_;
  tables_ = other.tables_;
}

void ShardContent::write(storage::QueuedGroup& queued) {
  for (std::size_t i = 0; i < queued.infos.size(); ++i) {
    const storage::LogId id = queued.group.appends[i].log;
    if (dropped_.contains(id)) continue;
    const auto [log, is_new] = logs_.try_emplace(id);
    if (is_new) log->second.state.start_offset = queued.infos[i].base;
    log->second.submitted_end = queued.infos[i].end;
  }
  apply(queued);
}

bool ShardContent::has_appends_in_flight(storage::LogId log) const {
  const MemoryLog* found = find_log(log);
  return found != nullptr && found->submitted_end != found->state.end_offset;
}

std::uint64_t ShardContent::bytes() const {
  std::uint64_t total = 0;
  for (const auto& [id, log] : logs_) total += log.state.bytes;
  return total;
}

std::vector<SharedBytes> ShardContent::batches(storage::LogId log, Offset from, Offset to) const {
  std::vector<SharedBytes> intact;
  const MemoryLog* found = find_log(log);
  if (found == nullptr) return intact;
  for (auto it = found->find(from); it != found->batches.end() && it->info.base < to; ++it) {
    if (!it->bytes.empty()) intact.push_back(it->bytes);
  }
  return intact;
}

std::optional<storage::LostStretch> ShardContent::pick_batch(Rng& rng) const {
  std::vector<storage::LogId> ids = logs();
  std::erase_if(ids, [this](storage::LogId id) { return logs_.at(id).batches.empty(); });
  if (ids.empty()) return std::nullopt;
  const storage::LogId id = rng.pick(ids);
  const auto& stored = logs_.at(id).batches;
  // Replication and consumers are most likely to need the newest batch.
  const std::size_t index = rng.one_in(3) ? stored.size() - 1 : rng.below(stored.size());
  return batch_at(id, stored[index].info.base);
}

storage::LostStretch ShardContent::batch_at(storage::LogId log, Offset offset) const {
  const MemoryLog& stored = logs_.at(log);
  const auto found = stored.find(offset);
  const storage::AppendInfo& before =
      (found == stored.batches.begin() ? found : std::prev(found))->info;
  return {log, found->info.base, found->info.end, before.epoch, before.append_time_us};
}

// Each lost offset gets an empty entry, because the restored batches can have other boundaries.
void ShardContent::lose(storage::LostStretch stretch) {
  if (!logs_.contains(stretch.log)) return;
  MemoryLog& log = logs_.at(stretch.log);
  stretch.from = std::max(stretch.from, log.state.start_offset);
  stretch.to = std::min(stretch.to, log.state.end_offset);
  if (!lost_.add(stretch)) return;
  const auto first = log.find(stretch.from), last = log.find(stretch.to);
  for (auto it = first; it != last; ++it) log.state.bytes -= it->info.size_bytes;
  std::vector<StoredBatch> holes;
  for (Offset offset = stretch.from; offset < stretch.to; ++offset)
    holes.push_back({{offset, offset + 1, stretch.epoch, stretch.append_time_us}, {}});
  log.batches.insert(log.batches.erase(first, last), holes.begin(), holes.end());
}

}  // namespace andyx::simulation
