#include "storage/index/log_index.h"

#include <algorithm>

#include "protocol/base/try.h"

namespace andyx::storage {
namespace {

std::unexpected<Error> corrupt_index(LogId log) {
  return fail(ErrorCode::kCorrupt, "the index of log " + std::to_string(log) + " is corrupt");
}

// Returns the offsets of the nodes as ranges that are as long as possible.
std::vector<IndexNode> merged_ranges(std::vector<IndexNode> nodes) {
  std::ranges::sort(nodes, {},
                    [](const IndexNode& node) { return std::pair(node.log, node.run.first); });
  std::vector<IndexNode> ranges;
  for (const IndexNode& node : nodes) {
    if (!ranges.empty() && ranges.back().log == node.log && ranges.back().run.end == node.run.first)
      ranges.back().run.end = node.run.end;
    else
      ranges.push_back(node);
  }
  return ranges;
}

}  // namespace

Result<Generation> read_indexed_through(const Database& database) {
  std::uint64_t through = 0;
  ANDYX_TRY(database.visit_rows(
      Family::kIndex, indexed_through_key(),
      [&](std::string_view, std::string_view row) { return decode_row(row, through); }));
  return static_cast<Generation>(through);
}

// Returns a few nodes at a time, so that the mutex is not held while they are visited. Returns
// nothing if the index is on disk.
std::optional<std::vector<Run>> LogIndex::next_in_memory(LogId log, std::uint8_t level,
                                                         Offset from) const {
  const std::lock_guard lock(mutex_);
  if (on_disk_) return std::nullopt;
  const auto found = in_memory_.find({log, level});
  if (found == in_memory_.end()) return std::vector<Run>();
  const auto first = std::ranges::upper_bound(found->second, from, {}, &Run::end);
  return std::vector<Run>(first, std::ranges::next(first, kIndexFanOut, found->second.end()));
}

Status LogIndex::visit(LogId log, std::uint8_t level, Offset from, const Visit& visit) {
  if (damaged_ && level == 0) return corrupt_index(log);
  while (const auto nodes = next_in_memory(log, level, from)) {
    for (const Run& node : *nodes) {
      reads_.fetch_add(1, std::memory_order_relaxed);
      if (!visit(node)) return {};
      from = node.end;
    }
    if (nodes->size() < kIndexFanOut) return {};
  }
  bool decoded = true;
  const auto visit_row = [&](std::string_view key, std::string_view row) {
    reads_.fetch_add(1, std::memory_order_relaxed);
    const auto node = decode_node(key, row);
    decoded = node.has_value();
    return decoded && visit(*node);
  };
  ANDYX_TRY(database_.visit_rows_from(Family::kIndex, node_key(log, level, from) + '\0', visit_row,
                                      node_prefix(log, level), Caching::kOn));
  if (!decoded) return corrupt_index(log);
  return {};
}

Usage LogIndex::usage(Generation generation) const {
  const std::lock_guard lock(mutex_);
  const auto found = usage_.find(generation);
  return found == usage_.end() ? Usage{} : found->second;
}

Status LogIndex::prepare(IndexEdit& edit) {
  if (std::exchange(edit.prepared, true)) return {};
  for (const IndexNode& range : merged_ranges(edit.removed)) {
    // A summary exists only as long as all nodes below it do.
    bool found = true;
    for (std::uint8_t level = 1; found && level <= kTopIndexLevel; ++level) {
      found = false;
      ANDYX_TRY(visit(range.log, level, range.run.first, [&](const Run& summary) {
        if (summary.first >= range.run.end) return false;
        edit.removed.push_back({range.log, level, summary});
        found = true;
        return summary.end < range.run.end;
      }));
    }
  }
  return {};
}

std::map<Generation, Usage> LogIndex::usage_after(const IndexEdit& edit) const {
  std::map<Generation, Usage> changed;
  const auto of = [&](Generation generation) -> Usage& {
    const auto [found, is_new] = changed.try_emplace(generation);
    if (is_new) found->second = usage(generation);
    return found->second;
  };
  for (const IndexNode& node : edit.added) {
    if (node.level != 0) continue;
    Usage& sums = of(node.run.generation);
    sums.live_bytes += node.run.bytes;
    ++sums.runs;
  }
  for (const IndexNode& node : edit.removed) {
    if (node.level != 0) continue;
    Usage& sums = of(node.run.generation);
    sums.live_bytes -= std::min(sums.live_bytes, node.run.bytes);
    sums.erased_at = Usage().erased_at;
    sums.runs -= std::min<std::uint64_t>(sums.runs, 1);
  }
  for (const auto& [generation, bytes] : edit.erased_at) of(generation).erased_at = bytes;
  return changed;
}

void LogIndex::put_row(rocksdb::WriteBatch& rows, const std::string& key,
                       const std::string& row) const {
  rows.Put(database_.family(Family::kIndex), key, row).PermitUncheckedError();
}

void LogIndex::delete_row(rocksdb::WriteBatch& rows, const std::string& key) const {
  rows.Delete(database_.family(Family::kIndex), key).PermitUncheckedError();
}

void LogIndex::put(const IndexEdit& edit, rocksdb::WriteBatch& rows) const {
  if (damaged_) return delete_row(rows, indexed_through_key());  // they are not kept current
  // During the migration, the summaries and the later generations are only in memory.
  const auto is_stored = [this](Generation generation) {
    return on_disk_ || (generation != 0 && generation <= stored_through_);
  };
  for (const auto& [log, level, run] : edit.removed) {
    if (is_stored(run.generation)) delete_row(rows, node_key(log, level, run.end));
  }
  for (const auto& [log, level, run] : edit.added) {
    if (is_stored(run.generation)) put_row(rows, node_key(log, level, run.end), encode_node(run));
  }
  for (const auto& [generation, sums] : usage_after(edit)) {
    if (is_stored(generation)) put_row(rows, usage_key(generation), encode_usage(sums));
  }
  for (const Generation generation : edit.forgotten) {
    if (is_stored(generation)) delete_row(rows, usage_key(generation));
  }
  if (on_disk_ && edit.through != 0)
    put_row(rows, indexed_through_key(), encode_row(std::uint64_t{edit.through}));
}

void LogIndex::put_migrated(const IndexEdit& edit, rocksdb::WriteBatch& rows) const {
  Generation previous = 0;
  for (const auto& [log, level, run] : edit.added) {
    put_row(rows, node_key(log, level, run.end), encode_node(run));
    if (std::exchange(previous, run.generation) != run.generation)
      put_row(rows, usage_key(run.generation), encode_usage(usage(run.generation)));
  }
  put_row(rows, indexed_through_key(), encode_row(std::uint64_t{edit.through}));
}

void LogIndex::apply(const IndexEdit& edit) {
  const auto changed = usage_after(edit);
  const std::lock_guard lock(mutex_);
  for (const auto& [generation, sums] : changed) {
    usage_[generation] = sums;
    changed_generations_.insert(generation);
  }
  for (const Generation generation : edit.forgotten) usage_.erase(generation);
  for (const IndexNode& node : edit.added) count_change(node.log, 1);
  for (const IndexNode& node : edit.removed) {
    if (node.level != 0) count_change(node.log, kIndexFanOut);
  }
  if (!on_disk_) apply_in_memory(edit);
  if (on_disk_ && edit.through != 0) stored_through_ = edit.through;
}

void LogIndex::count_change(LogId log, std::size_t nodes) {
  if ((new_nodes_[log] += nodes) < kIndexFanOut) return;
  new_nodes_.erase(log);
  unsummarized_.insert(log);
}

void LogIndex::apply_in_memory(const IndexEdit& edit) {
  for (const auto& [log, level, run] : edit.removed) {
    const auto found = in_memory_.find({log, level});
    if (found == in_memory_.end()) continue;
    Nodes& nodes = found->second;
    const auto at = std::ranges::lower_bound(nodes, run.end, {}, &Run::end);
    if (at != nodes.end() && at->end == run.end) nodes.erase(at);
    if (nodes.empty()) in_memory_.erase(found);
  }
  for (const auto& [log, level, run] : edit.added) {
    Nodes& nodes = in_memory_[{log, level}];
    nodes.insert(std::ranges::lower_bound(nodes, run.end, {}, &Run::end), run);
  }
}

std::set<Generation> LogIndex::take_changed_generations() {
  const std::lock_guard lock(mutex_);
  return std::exchange(changed_generations_, {});
}

std::set<LogId> LogIndex::take_unsummarized_logs() {
  const std::lock_guard lock(mutex_);
  return std::exchange(unsummarized_, {});
}

void LogIndex::forget_log(LogId log) {
  const std::lock_guard lock(mutex_);
  new_nodes_.erase(log);
}

Status LogIndex::load_usage() {
  std::map<Generation, Usage> loaded;
  bool decoded = true;
  ANDYX_TRY(database_.visit_rows(Family::kIndex, usage_prefix(),
                                 [&](std::string_view key, std::string_view row) {
                                   return decoded = decode_usage(key, row, loaded);
                                 }));
  if (!decoded) return fail(ErrorCode::kCorrupt, "the usage row of a generation is corrupt");
  const std::lock_guard lock(mutex_);
  usage_ = std::move(loaded);
  return {};
}

void LogIndex::set_damaged() {
  damaged_ = true;
  on_disk_ = false;
  stored_through_ = 0;
}

void LogIndex::switch_to_disk() {
  const std::lock_guard lock(mutex_);
  for (const auto& [key, nodes] : in_memory_) unsummarized_.insert(key.first);
  in_memory_.clear();
  on_disk_ = true;
}

}  // namespace andyx::storage
