#include "server/backup/restore_damage.h"

#include <fmt/format.h>
#include <algorithm>
#include <utility>

namespace andyx::server {

std::string RestoreLoss::describe() const {
  std::string what = "subscriptions can redeliver acknowledged messages";
  if (kind == Kind::kMessages) what = fmt::format("the offsets {} to {} are lost", from, to - 1);
  if (kind == Kind::kUnreadable)
    what = fmt::format("the offsets {} to {} cannot be read", from, to - 1);
  if (kind == Kind::kTransactions)
    what = fmt::format("the unfinished transactions in the offsets {} to {} are aborted", from,
                       to - 1);
  return fmt::format("{}: {}, because {}", partition, what, cause);
}

void RestoreDamage::add(RestoreLoss loss) {
  if (!losses.empty()) {
    RestoreLoss& last = losses.back();
    if (last.kind == loss.kind && last.to == loss.from && last.partition == loss.partition &&
        last.cause == loss.cause) {
      last.to = loss.to;
      return;
    }
  }
  losses.push_back(std::move(loss));
}

std::vector<std::string> RestoreDamage::describe() const {
  std::vector<RestoreLoss> sorted = losses;
  std::ranges::stable_sort(sorted, {}, &RestoreLoss::partition);
  std::vector<std::string> lines;
  lines.reserve(sorted.size());
  for (const RestoreLoss& loss : sorted) lines.push_back(loss.describe());
  return lines;
}

}  // namespace andyx::server
