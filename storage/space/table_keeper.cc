#include "storage/space/table_keeper.h"

#include <algorithm>

#include "protocol/base/try.h"

namespace andyx::storage {
namespace {

constexpr std::size_t kMergedTables = 16;
constexpr std::uint64_t kMaxMergedBytes = 128 << 20;
constexpr std::uint64_t kLeastMergeGrowth = 4;  // bounds how often a row is rewritten
constexpr std::uint64_t kMaxRowBytes = 48, kLeastSparseBytes = 16 << 10;

}  // namespace

Result<bool> TableKeeper::tidy() {
  const Generation open = parts_.table.open_generation();
  if (forgotten_.empty() && open < next_look_) return false;
  const bool is_first = oldest_ == 0;  // the previous process may have left any table
  const std::set<Generation> forgotten = std::exchange(forgotten_, {});
  std::vector<Database::LogFile> living, dead, sparse;
  has_dead_tables_ = false;
  for (const Database::LogFile& file : parts_.database.log_files()) {
    const auto first = forgotten.lower_bound(file.lowest);
    const bool has_changed = is_first || (first != forgotten.end() && *first <= file.highest);
    std::uint64_t row_bytes = 0;
    const bool is_dead =
        has_changed && file.highest < open && living_in({&file, 1}, &row_bytes).empty();
    if (is_dead && file.is_settled) {
      dead.push_back(file);
      continue;
    }
    living.push_back(file);
    has_dead_tables_ = has_dead_tables_ || is_dead;
    const bool is_sparse = has_changed && file.lowest != file.highest && can_rewrite(file) &&
                           file.bytes > kLeastSparseBytes + 2 * row_bytes;
    if (is_sparse) sparse.push_back(file);
    if (is_dead || (is_sparse && sparse.size() > 1)) forgotten_.insert(file.lowest);
  }
  ANDYX_TRY(parts_.database.delete_log_files(dead));
  oldest_ = living.empty() ? open : living.front().lowest;
  const Files chosen = sparse.empty() ? choose_merge(living) : Files(sparse).first(1);
  if (!parts_.health.disk_full()) next_look_ = open + static_cast<Generation>(kMergedTables);
  if (chosen.empty()) return !forgotten_.empty();
  ANDYX_TRY(rewrite(chosen));
  next_look_ = 0;
  return true;
}

std::set<Generation> TableKeeper::living_in(Files files, std::uint64_t* row_bytes) const {
  std::set<Generation> living;
  std::uint64_t sum = 0;
  for (auto next = parts_.table.generation_after(files.front().lowest - 1);
       next && next->first <= files.back().highest;
       next = parts_.table.generation_after(next->first)) {
    living.insert(next->first);
    const Sealed& sealed = next->second;
    sum += sealed.batches * kMaxRowBytes + (sealed.first_file == 0 ? sealed.bytes : 0);
  }
  if (row_bytes != nullptr) *row_bytes = sum;
  return living;
}

bool TableKeeper::can_rewrite(const Database::LogFile& file) const {
  return file.is_settled && file.highest < parts_.table.open_generation() &&
         !unreadable_.contains(file.name) && !parts_.health.disk_full();
}

// Format 2 has the batches in its tables, which erasure must be able to delete.
bool TableKeeper::holds_batches(const Database::LogFile& file) const {
  const auto first = parts_.table.generation_after(file.lowest - 1);
  return first && first->second.first_file == 0 && first->second.batches > 0;
}

// Chooses the neighbors that cost the fewest bytes for each table that is saved.
TableKeeper::Files TableKeeper::choose_merge(Files files) const {
  if (files.size() <= kUnmergedTables) return {};
  Files best;
  std::uint64_t best_cost = UINT64_MAX;
  for (; !files.empty(); files = files.subspan(1)) {
    std::size_t count = 0;
    std::uint64_t bytes = 0, largest = 0;
    for (const Database::LogFile& file : files.first(std::min(files.size(), kMergedTables))) {
      if (bytes + file.bytes > kMaxMergedBytes || !can_rewrite(file) || holds_batches(file)) break;
      ++count;
      bytes += file.bytes;
      largest = std::max(largest, file.bytes);
    }
    if (count < 2 || bytes < kLeastMergeGrowth * largest || bytes / (count - 1) >= best_cost)
      continue;
    best = files.first(count);
    best_cost = bytes / (count - 1);
  }
  return best;
}

Status TableKeeper::rewrite(Files files) {
  // RocksDB stops if a compaction meets corruption, so that must be repaired first.
  for (const Database::LogFile& file : files) {
    ANDYX_TRY(rest_());
    if (parts_.database.twin_files().verify_table(file.name)) continue;
    unreadable_.insert(file.name);
    return {};
  }
  return parts_.database.merge_log_files(files, living_in(files));
}

}  // namespace andyx::storage
