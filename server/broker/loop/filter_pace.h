// Charges the filters of one loop to the node's budget for background work, so that a filtered
// subscription lags instead of slowing down producers. Each tenant pauses only after its own work.
//
// One thread. The budget must outlive it.
#pragma once

#include <algorithm>
#include <chrono>
#include <map>
#include <string>

#include "storage/background_budget.h"

namespace andyx::server {

class FilterPace {
 public:
  using Duration = storage::BackgroundBudget::Duration;

  // The minimum share of the time grows with the age of the messages, up to all of it at kMaxLag.
  static constexpr double kMinShare = 0.1;
  static constexpr Duration kMaxLag = std::chrono::seconds(30);

  // Charges an evaluation that has just ended, of messages that were appended `lag` ago.
  void charge(storage::BackgroundBudget& budget, const std::string& tenant, Duration worked,
              Duration lag) {
    const Duration now = budget.now();
    if (!tenants_.contains(tenant)) {
      std::erase_if(tenants_,
                    [now](const auto& each) { return each.second.since < now - kMaxLag; });
    }
    Step& step = tenants_.try_emplace(tenant, Step{.since = now - worked}).first->second;
    step.worked += worked;
    if (step.worked < kStep) return;
    const double share = std::max(kMinShare, storage::share_for_age(lag, kMaxLag));
    // The gaps between the evaluations count toward the pause, so light filters are never delayed.
    const Duration resume = step.since + step.worked + budget.charge(step.worked, share);
    step = {.since = resume < now + kStep ? now : resume};
  }

  bool is_paused(const storage::BackgroundBudget& budget, const std::string& tenant) const {
    const auto found = tenants_.find(tenant);
    return found != tenants_.end() && found->second.since > budget.now();
  }

 private:
  // A pause ends at a tick of the loop, so shorter steps and pauses would be too inexact.
  static constexpr Duration kStep = std::chrono::milliseconds(10);

  // The work that has not been charged yet. During a pause, `since` is the end of that pause.
  struct Step {
    Duration since{}, worked{};
  };

  std::map<std::string, Step> tenants_;  // A new entry removes those that are older than kMaxLag.
};

}  // namespace andyx::server
