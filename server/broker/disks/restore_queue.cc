#include "server/broker/disks/restore_queue.h"

#include <algorithm>
#include <iterator>
#include <tuple>
#include <utility>

namespace andyx::server {

void RestoreQueue::update(std::uint64_t now_ms,
                          const std::function<std::optional<Offset>(PartitionId)>& end_of) {
  for (auto at = fetches_.begin(); at != fetches_.end();) {
    const std::optional<Offset> end = end_of(at->first);
    if (end && std::exchange(at->second.end, *end) != *end) at->second.advanced_ms = now_ms;
    at = end ? std::next(at) : fetches_.erase(at);
  }
}

std::vector<PartitionId> RestoreQueue::admit(std::vector<Candidate> candidates,
                                             std::uint64_t now_ms) {
  constexpr std::size_t kMaxUntried = 64;
  std::size_t advancing = 0, untried = 0, hopeless = 0;
  for (const auto& [id, fetch] : fetches_) {
    if (now_ms < fetch.advanced_ms + kPatienceMs)
      ++(fetch.end == 0 ? untried : advancing);
    else if (fetch.end == 0)
      ++hopeless;
  }
  if (advancing >= kSlots) return {};
  // The more replicas have received nothing, the more are tried together, so that a long run of
  // hopeless ones is passed quickly.
  const std::size_t slots = std::min(kSlots + hopeless, kMaxUntried);
  const std::size_t count =
      std::min(candidates.size(), slots - std::min(slots, advancing + untried));
  const auto last = candidates.begin() + static_cast<std::ptrdiff_t>(count);
  std::ranges::partial_sort(candidates, last, {}, [this](const Candidate& candidate) {
    return std::tuple(candidate.in_sync >= candidate.min_in_sync, candidate.in_sync,
                      failures_.contains(candidate.id), candidate.id);
  });
  std::vector<PartitionId> admitted;
  for (auto at = candidates.begin(); at != last; ++at) {
    fetches_[at->id] = {0, now_ms};
    admitted.push_back(at->id);
  }
  return admitted;
}

void RestoreQueue::failed(PartitionId id, std::uint64_t now_ms) {
  constexpr std::uint64_t kFirstPauseMs = 200, kMaxPauseMs = 10'000;
  fetches_.erase(id);
  Failure& failure = failures_[id];
  failure.pause_ms = std::clamp(2 * failure.pause_ms, kFirstPauseMs, kMaxPauseMs);
  failure.retry_at_ms = now_ms + failure.pause_ms;
}

bool RestoreQueue::is_due(PartitionId id, std::uint64_t now_ms) const {
  const auto found = failures_.find(id);
  return found == failures_.end() || now_ms >= found->second.retry_at_ms;
}

}  // namespace andyx::server
