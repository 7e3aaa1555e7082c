#include "server/core/subscription/roster.h"

#include <algorithm>
#include <cassert>
#include <utility>

#include "protocol/base/limits.h"

namespace andyx::server {
namespace {

// Each step costs a record, and a worker that returns after one has to open its stream twice.
constexpr TimeUs kLowerLimitsEveryUs = 2'000'000;
// A worker that returns at the last moment needs this time to get its whole limit back.
constexpr TimeUs kMinLockLimitMs = 1'000;

}  // namespace

bool Roster::has_room_for(std::uint64_t session) const {
  return members_.size() < limits::kMaxConsumersPerSubscription || contains(session);
}

Roster::Standing Roster::join(std::uint64_t session, Joining joining) {
  assert(session != 0 && has_room_for(session));
  const auto [found, is_new] = members_.try_emplace(session);
  Member& member = found->second;
  if (is_new || joining.limit_ms > member.limit_ms) changed_.insert(session);
  member.limit_ms = std::max(member.limit_ms, joining.limit_ms);
  // Without claims, it has no job before its entry is committed.
  if (member.limit_ms != 0 && (is_new || !joining.has_claims)) member.safe_ms = member.limit_ms;
  if (member.safe_ms < member.limit_ms) raised_[session] = joining.ticket;
  absent_.erase(session);
  if (awaited_.erase(session) > 0) return Standing::kAwaited;
  if (!is_new) return Standing::kMember;
  return reset_.erase(session) > 0 ? Standing::kReset : Standing::kNew;
}

std::uint32_t Roster::limit_ms(std::uint64_t session) const {
  const Member& member = members_.at(session);
  return std::min(member.limit_ms, member.safe_ms);
}

std::vector<std::uint64_t> Roster::committed(std::uint64_t ticket) {
  std::vector<std::uint64_t> risen;
  for (const auto& [session, awaited_ticket] : raised_) {
    if (awaited_ticket <= ticket) risen.push_back(session);
  }
  for (const std::uint64_t session : risen) {
    raised_.erase(session);
    Member& member = members_.at(session);
    member.safe_ms = member.limit_ms;
  }
  return risen;
}

void Roster::reset() {
  if (reset_.size() > limits::kMaxConsumersPerSubscription) reset_.clear();
  for (const auto& member : std::exchange(members_, {})) reset_.insert(member.first);
  absent_.clear();
  raised_.clear();
  awaited_.clear();
  changed_.clear();
}

void Roster::leave(std::uint64_t session) {
  assert(contains(session));
  members_.erase(session);
  absent_.erase(session);
  raised_.erase(session);
  awaited_.erase(session);
  changed_.insert(session);
}

TimeUs Roster::wait_us(std::uint32_t limit) const {
  return (TimeUs{limit == 0 ? kImpliedLimitMs : limit} + lease_ms_) * 1'000;
}

void Roster::await_members(TimeUs now_us) {
  for (const auto& member : members_) {
    awaited_.insert(member.first);
    note_absent(member.first, now_us);
  }
}

TimeUs Roster::note_absent(std::uint64_t session, TimeUs now_us) {
  const TimeUs until_us = now_us + wait_us(members_.at(session).limit_ms);
  if (absent_.empty()) check_at_us_ = now_us + kLowerLimitsEveryUs;
  check_at_us_ = std::min(check_at_us_, until_us);
  return absent_[session] = until_us;
}

TimeUs Roster::expect(std::uint64_t session, TimeUs now_us) {
  const auto found = absent_.find(session);
  if (found == absent_.end()) return 0;
  return found->second = std::max(found->second, now_us + wait_us(kImpliedLimitMs));
}

std::optional<TimeUs> Roster::deadline_us() const {
  if (absent_.empty()) return std::nullopt;
  return check_at_us_;
}

void Roster::advance(TimeUs now_us) {
  if (absent_.empty() || now_us < check_at_us_) return;
  check_at_us_ = now_us + kLowerLimitsEveryUs;
  for (const auto& [session, until_us] : auto(absent_)) {
    if (until_us <= now_us) {
      if (awaited_.contains(session)) leave(session);
      continue;
    }
    check_at_us_ = std::min(check_at_us_, until_us);
    Member& member = members_.at(session);
    const TimeUs left_ms = std::max(((until_us - now_us) / 1'000) - lease_ms_, kMinLockLimitMs);
    if (std::cmp_greater_equal(left_ms, member.limit_ms)) continue;
    member.limit_ms = static_cast<std::uint32_t>(left_ms);
    member.safe_ms = std::min(member.safe_ms, member.limit_ms);
    changed_.insert(session);
  }
}

void Roster::add_joined(std::uint64_t session, CursorChange& change) const {
  change.joined.push_back(session);
  const std::uint32_t limit = members_.at(session).limit_ms;
  if (limit == 0) return;
  change.lock_limits_ms.resize(change.joined.size());
  change.lock_limits_ms.back() = limit;
}

void Roster::take_changes(CursorChange& change) {
  const std::set<std::uint64_t> changed = std::exchange(changed_, {});
  if (change.kind == CursorChange::Kind::kState) return add_members(change);
  for (const std::uint64_t session : changed)
    contains(session) ? add_joined(session, change) : change.left.push_back(session);
}

void Roster::add_members(CursorChange& state) const {
  assert(state.joined.empty());
  for (const auto& member : members_) add_joined(member.first, state);
}

void Roster::apply(const CursorChange& change) {
  if (change.kind == CursorChange::Kind::kState) members_.clear();
  for (const std::uint64_t session : change.left) members_.erase(session);
  for (std::size_t i = 0; i < change.joined.size(); ++i) {
    const std::uint32_t limit = i < change.lock_limits_ms.size() ? change.lock_limits_ms[i] : 0;
    members_[change.joined[i]] = {.limit_ms = limit,
                                  .safe_ms = limit == 0 ? kImpliedLimitMs : limit};
  }
}

}  // namespace andyx::server
