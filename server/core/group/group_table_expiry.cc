// The expiry of a GroupTable's offsets and groups.
#include <algorithm>
#include <cstdlib>
#include <ranges>

#include "server/core/group/group_table.h"

namespace andyx::server {
namespace {

// A group without members and offsets remains visible for this long.
constexpr TimeUs kKeepEmptyGroupUs = TimeUs{600} * 1'000'000;
// A marker can overtake offsets only while they wait for the transaction coordinator, which takes
// seconds at most.
constexpr TimeUs kKeepMarkerUs = TimeUs{600} * 1'000'000;
constexpr TimeUs kCheckShareGroupEveryUs = TimeUs{3'600} * 1'000'000;
// One call visits groups of about this size, and looks up this many topics.
constexpr std::size_t kGroupExpiryBytes = 256 * limits::kKiB, kGroupSweepLookups = 2'000;

}  // namespace

void GroupTable::set_due(Group& group, TimeUs due_us) {
  by_due_.erase({std::exchange(group.due_us, due_us), group.version});
  if (due_us != kNeverUs) by_due_.emplace(due_us, group.version);
}

// A sweep that is in progress has already passed some groups.
void GroupTable::topics_deleted() { sweep_laps_ = sweep_next_ == GroupKey{} ? 1 : 2; }

GroupExpiry GroupTable::expire(GroupTime now, const TopicPaths& paths) {
  // The due times were computed with a clock that was ahead.
  if (is_future(pass_began_us_, now.wall_us)) {
    for (auto& [key, group] : groups_) {
      group.future_times = {};
      set_due(group, 0);
    }
  }
  if (!is_expiring_ || pass_began_us_ > now.wall_us) {
    pass_began_us_ = now.wall_us;
    expire_producers(now);
    tombstones_.expire(now.wall_us);
  }
  sweep(paths);
  GroupExpiry expiry;
  const auto is_due = [&] { return !by_due_.empty() && by_due_.begin()->first <= pass_began_us_; };
  for (std::size_t bytes = 0; bytes < kGroupExpiryBytes && is_due();) {
    const auto group = by_version_.at(by_due_.begin()->second);
    bytes += group->second.stored_bytes;
    expire_group(group, now, paths, expiry);
  }
  is_expiring_ = expiry.more = sweep_laps_ > 0 || is_due();
  return expiry;
}

void GroupTable::sweep(const TopicPaths& paths) {
  if (sweep_laps_ == 0) return;
  auto at = groups_.lower_bound(sweep_next_);
  for (std::size_t lookups = 0; at != groups_.end() && lookups < kGroupSweepLookups; ++at) {
    Group& group = at->second;
    lookups += 1 + group.offsets.topics().size();
    if (group.type() == GroupType::kShare ||
        std::ranges::any_of(group.offsets.topics(), [&](TopicId topic) { return !paths(topic); }))
      set_due(group, 0);
  }
  sweep_next_ = at == groups_.end() ? GroupKey{} : at->first;
  if (at == groups_.end()) --sweep_laps_;
}

// Deletes the group, or makes it due after `now`.
void GroupTable::expire_group(Groups::iterator group, GroupTime now, const TopicPaths& paths,
                              GroupExpiry& expiry) {
  auto& [key, state] = *group;
  const TimeUs emptied_us = state.future_times.effective(state.emptied_us(), now.wall_us);
  const TimeUs due_us = expire_offsets(group, now, paths, expiry);
  if (!state.unused() || !state.offsets.empty()) return set_due(state, due_us);
  if (now.wall_us - emptied_us < kKeepEmptyGroupUs)
    return set_due(state, emptied_us + kKeepEmptyGroupUs);
  // The positions of a share group are its subscriptions, which only an administrator deletes.
  if (state.type() == GroupType::kShare && (!catalog_ || catalog_->has_share_subscriptions(key)))
    return set_due(state, now.wall_us + kCheckShareGroupEveryUs);
  delete_group(key);
}

// Returns when the next offset can expire if the group does not change.
TimeUs GroupTable::expire_offsets(Groups::iterator group, GroupTime now, const TopicPaths& paths,
                                  GroupExpiry& expiry) {
  Group& state = group->second;
  const TimeUs retention_us = std::min(options_.offsets_retention_us, kNeverUs / 2);
  TimeUs due_us = kNeverUs;
  std::vector<CommittedOffset> deleted, idle;
  for (const TopicId topic : state.offsets.topics()) {
    const bool exists = paths(topic).has_value();
    // Erasing is cheapest from the end.
    for (const auto offsets = state.offsets.list(topic);
         const auto& offset : std::views::reverse(offsets)) {
      const TimeUs used_us = std::max(offset.committed_us, state.emptied_us());
      TimeUs expires_us = state.future_times.effective(used_us, now.wall_us) + retention_us;
      if (const auto full = expires_us > now.wall_us ? std::nullopt : state.offsets.find(offset.of);
          full && full->retention_ms > 0)
        expires_us =
            offset.committed_us + std::min(full->retention_ms, limits::kMaxRetentionMs) * 1'000;
      if (!exists)
        deleted.push_back({.of = offset.of});
      else if (expires_us > now.wall_us)
        due_us = std::min(due_us, expires_us);
      else if (!state.offsets.has_pending(offset.of))
        idle.push_back({.of = offset.of});
    }
  }
  erase_offsets(group, std::move(deleted));
  // During a classic rebalance, members may be missing whose subscriptions count.
  const GroupState phase = state.classic.state();
  if (idle.empty() || (phase != GroupState::kEmpty && phase != GroupState::kStable)) return due_us;
  const auto subscribed = state.subscribed_paths(group->first, paths);
  if (!subscribed) return due_us;
  if (!subscribed->empty()) {
    std::erase_if(idle, [&](const CommittedOffset& offset) {
      return subscribed->contains(*paths(offset.of.topic));
    });
  }
  if (!idle.empty()) expiry.groups.emplace_back(group->first, idle.size());
  erase_offsets(group, std::move(idle));
  return due_us;
}

// This is not written, because a new coordinator finds the same producers to be idle.
void GroupTable::expire_producers(GroupTime now) {
  std::erase_if(producers_, [&](const auto& each) {
    const auto has_pending = [&](const GroupKey& key) {
      const auto group = groups_.find(key);
      return group != groups_.end() && !group->second.offsets.pending_of(each.first).empty();
    };
    return std::abs(now.wall_us - each.second.ended_us) >= kKeepMarkerUs &&
           std::ranges::none_of(each.second.groups, has_pending);
  });
}

}  // namespace andyx::server
