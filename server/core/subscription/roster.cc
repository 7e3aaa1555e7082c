#include "server/core/subscription/roster.h"

#include <cassert>
#include <utility>

#include "protocol/base/job_limits.h"
#include "protocol/base/limits.h"

namespace andyx::server {

bool Roster::has_room_for(std::uint64_t session) const {
  return members_.size() < limits::kMaxConsumersPerSubscription || contains(session);
}

Roster::Standing Roster::join(std::uint64_t session) {
  assert(session != 0 && has_room_for(session));
  if (awaited_.erase(session) > 0) return Standing::kAwaited;
  if (!members_.insert(session).second) return Standing::kMember;
  changed_.insert(session);
  return reset_.erase(session) > 0 ? Standing::kReset : Standing::kNew;
}

void Roster::reset() {
  if (reset_.size() > limits::kMaxConsumersPerSubscription) reset_.clear();
  reset_.merge(members_);
  members_.clear();
  awaited_.clear();
  changed_.clear();
}

void Roster::leave(std::uint64_t session) {
  assert(contains(session) && !awaited_.contains(session));
  members_.erase(session);
  changed_.insert(session);
}

void Roster::await_members(TimeUs now_us) {
  awaited_ = members_;
  deadline_us_ = now_us + (TimeUs{limits::kClaimTimeoutMs} * 1'000);
}

void Roster::expect(std::uint64_t session, TimeUs now_us) {
  if (awaited_.contains(session)) deadline_us_ = now_us + (TimeUs{limits::kClaimTimeoutMs} * 1'000);
}

std::optional<TimeUs> Roster::deadline_us() const {
  if (!is_waiting()) return std::nullopt;
  return deadline_us_;
}

bool Roster::advance(TimeUs now_us) {
  if (!is_waiting() || now_us < deadline_us_) return false;
  for (const std::uint64_t session : std::exchange(awaited_, {})) leave(session);
  return true;
}

void Roster::take_changes(CursorChange& change) {
  const std::set<std::uint64_t> changed = std::exchange(changed_, {});
  if (change.kind == CursorChange::Kind::kState) return add_members(change);
  for (const std::uint64_t session : changed)
    (contains(session) ? change.joined : change.left).push_back(session);
}

void Roster::add_members(CursorChange& state) const {
  state.joined.assign(members_.begin(), members_.end());
}

void Roster::apply(const CursorChange& change) {
  if (change.kind == CursorChange::Kind::kState) members_.clear();
  for (const std::uint64_t session : change.left) members_.erase(session);
  members_.insert(change.joined.begin(), change.joined.end());
}

}  // namespace andyx::server
