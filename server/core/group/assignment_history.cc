#include "server/core/group/assignment_history.h"

#include <algorithm>
#include <utility>

#include "server/core/metadata/content_hash.h"

namespace andyx::server {
namespace {

constexpr std::size_t kMaxFirstAssignments = 1'000;
constexpr std::uint32_t kRestartsOfCrashLoop = 3;

}  // namespace

void AssignmentHistory::note_topics(std::vector<SubscribedTopic> topics, TimeUs now_us) {
  std::ranges::sort(topics);
  std::vector<FirstAssignment> next;
  for (const SubscribedTopic& topic : topics) {
    if (!next.empty() && next.back().topic == topic.id) next.pop_back();
    if (next.size() == kMaxFirstAssignments) break;
    const auto known = std::ranges::lower_bound(first_, topic.id, {}, &FirstAssignment::topic);
    const bool is_known =
        known != first_.end() && known->topic == topic.id && known->partitions >= topic.partitions;
    next.push_back(is_known ? *known : FirstAssignment{topic.id, topic.partitions, now_us});
  }
  if (next.empty() || next == first_) return;
  first_ = std::move(next);
  has_change_ = true;
}

void AssignmentHistory::note_only_member(std::string_view member_id, TimeUs now_us) {
  const std::uint64_t hash = ContentHash().text(member_id).finish();
  if (std::exchange(member_hash_, hash) == hash) return;
  const bool is_quick = member_since_us_ != 0 && now_us - member_since_us_ < kShortConsumerLifeUs;
  quick_restarts_ = is_quick ? std::min(quick_restarts_ + 1, kRestartsOfCrashLoop) : 0;
  member_since_us_ = now_us;
}

void AssignmentHistory::forget(TopicId topic) {
  const auto known = std::ranges::lower_bound(first_, topic, {}, &FirstAssignment::topic);
  if (known != first_.end() && known->topic == topic) first_.erase(known);
}

void AssignmentHistory::restore(std::vector<FirstAssignment> stored) {
  if (!stored.empty()) first_ = std::move(stored);
}

std::vector<FirstAssignment> AssignmentHistory::take_change() {
  return std::exchange(has_change_, false) ? first_ : std::vector<FirstAssignment>();
}

TimeUs AssignmentHistory::restarted_us() const {
  return quick_restarts_ == kRestartsOfCrashLoop ? member_since_us_ : 0;
}

}  // namespace andyx::server
