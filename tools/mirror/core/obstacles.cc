#include "tools/mirror/core/obstacles.h"

#include <algorithm>

namespace andyx::mirror {

std::vector<std::string_view> acceptable_codes() {
  using namespace reasons;
  std::vector codes{code_of(Problem::kGap), code_of(Problem::kSourceStillWritten)};
  for (const Reason& reason :
       {kPartitionCount, kStricterPolicy, kTopicsHidden, kStreamsTopic, kTopicNotSelected,
        kGroupsHidden, kCoordinatorOffline, kGroupUnreadable, kGroupNotFound, kGroupActive,
        kGroupUnsupported, kShareGroup, kAheadHere, kActiveHere, kUnknownEnd, kLateRecordsDeleted,
        kKeyOrder})
    codes.push_back(reason.code);
  return codes;
}

void weigh(Obstacles& obstacles, const std::vector<std::string>& accepted, bool is_rehearsal) {
  const auto acceptable = acceptable_codes();
  for (Obstacle& each : obstacles) {
    const std::string code(each.reason.code);
    const auto names_it = [&](const std::string& entry) {
      return entry == code || entry == code + ':' + each.subject;
    };
    const bool ends_with_applications =
        code == reasons::kGroupActive.code || code == code_of(Problem::kOpenTransaction);
    // A real promotion waits for the copy.
    if (code == reasons::kBehind.code ||
        (is_rehearsal ? ends_with_applications : code == reasons::kNotCopied.code))
      each.effect = Obstacle::Effect::kPending;
    if (std::ranges::count(acceptable, each.reason.code) > 0 &&
        std::ranges::any_of(accepted, names_it))
      each.effect = Obstacle::Effect::kAccepted;
  }
}

void weigh_for_groups(Obstacles& obstacles) {
  using namespace reasons;
  Obstacles relevant;
  for (Obstacle& each : obstacles) {
    const auto is_one_of = [&each](std::initializer_list<Reason> all) {
      return std::ranges::count(all, each.reason.code, &Reason::code) > 0;
    };
    const bool fails = is_one_of({kCoordinatorOffline, kGroupUnreadable, kGroupUnsupported}) ||
                       (is_one_of({kGroupNotFound}) && !has_wildcard(each.subject));
    if (!fails) each.effect = Obstacle::Effect::kPending;
    if (fails || is_one_of({kGroupNotFound, kGroupsHidden, kTopicsHidden, kTopicNotSelected,
                            kStreamsTopic, kUnknownEnd}))
      relevant.push_back(std::move(each));
  }
  obstacles = std::move(relevant);
}

bool refuses(const Obstacles& obstacles) {
  return std::ranges::count(obstacles, Obstacle::Effect::kRefuses, &Obstacle::effect) > 0;
}

}  // namespace andyx::mirror
