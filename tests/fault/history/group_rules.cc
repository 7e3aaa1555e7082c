#include "tests/fault/history/group_rules.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

namespace andyx::test::fault {

void GroupRules::observe(std::uint64_t at, const Event& event) {
  if (const auto* commit = std::get_if<GroupCommitted>(&event)) {
    Commits& commits = commits_[{commit->group, commit->partition}];
    const Offset highest = commits.empty() ? 0 : commits.rbegin()->second;
    commits.emplace(at, std::max(highest, commit->offset));
  } else if (const auto* fetch = std::get_if<GroupOffsetFetched>(&event)) {
    const Commits& commits = commits_[{fetch->group, fetch->partition}];
    const auto concurrent = commits.lower_bound(fetch->events_before);
    if (concurrent == commits.begin()) return;
    const auto& [index, confirmed] = *std::prev(concurrent);
    if (fetch->offset >= confirmed) return;
    findings_.add(
        Rule::kGroupOffsetLost,
        fmt::format("{} is at offset {} of partition {}, but {} was confirmed by event {}",
                    cast_.subscriptions[fetch->group].name, fetch->offset, fetch->partition,
                    confirmed, index));
  }
}

}  // namespace andyx::test::fault
