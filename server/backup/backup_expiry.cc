#include "server/backup/backup_expiry.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <ranges>
#include <set>
#include <vector>

namespace andyx::server {

BackupId mark_backups(RetentionRecord& record, BackupId newest, std::uint64_t retention_ms) {
  constexpr std::size_t kMaxMarks = 64;
  std::vector<BackupMark>& marks = record.marks;
  if (marks.empty() || marks.back().backup < newest) {
    if (marks.size() >= kMaxMarks) marks.pop_back();  // its backups then expire a little later
    marks.push_back({newest, record.running_ms});
  }
  const auto is_old = [&](const BackupMark& mark) {
    return mark.running_ms + retention_ms <= record.running_ms;
  };
  while (marks.size() > 1 && is_old(marks[1])) marks.erase(marks.begin());
  return is_old(marks.front()) ? marks.front().backup : 0;
}

void note_restore(RetentionRecord& record, BackupId backup, BackupId source) {
  const auto known = std::ranges::find(record.restores, source, &RestoreDependency::source);
  if (known == record.restores.end())
    record.restores.push_back({source, backup, backup});
  else
    known->last = backup;
}

SweepPlan plan_sweep(const std::vector<BackupName>& backups, BackupId old_through,
                     const std::multiset<BackupId>& pinned,
                     const std::vector<RestoreDependency>& restores) {
  SweepPlan plan;
  if (backups.empty()) return plan;
  const auto young = std::ranges::find_if(
      backups, [old_through](const BackupName& name) { return name.id.backup > old_through; });
  plan.below = (young == backups.end() ? backups.back() : *young).id.backup;
  std::multiset<BackupId> kept = pinned;
  bool has_old_consistent = false;
  // A source is older than the backups that depend on it.
  for (const BackupName& name : std::views::reverse(backups)) {
    const BackupId id = name.id.backup;
    if (id <= old_through && name.consistent && !std::exchange(has_old_consistent, true))
      kept.insert(id);
    if (id < plan.below && !kept.contains(id)) {
      plan.expired.push_back(name);
      continue;
    }
    plan.retained.push_back(name);
    if (id <= plan.below || name.is_root || name == backups.back()) plan.roots.push_back(name);
    for (const RestoreDependency& restore : restores) {
      if (restore.first <= id && id <= restore.last) kept.insert(restore.source);
    }
  }
  for (auto* const names : {&plan.expired, &plan.retained, &plan.roots})
    std::ranges::reverse(*names);
  return plan;
}

}  // namespace andyx::server
