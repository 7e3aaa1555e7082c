// The sessions of the consumers that may be running jobs of a queue on this partition. Locks are
// not stored, but the roster is, so that a new main knows whose claims it has to wait for.
//
// A part of SubscriptionCore. The limit on consumers bounds it. Pure; one thread.
#pragma once

#include <cstdint>
#include <optional>
#include <set>

#include "server/core/subscription/cursor_record.h"

namespace andyx::server {

class Roster {
 public:
  bool contains(std::uint64_t session) const { return members_.contains(session); }
  bool has_room_for(std::uint64_t session) const;
  enum class Standing : std::uint8_t {
    kNew,
    kMember,
    kAwaited,  // a member that this main has been waiting for
    kReset,    // It was a member until the last reset. That is not stored.
  };
  // Adds a session, and stops waiting for it. Returns what it was before.
  Standing join(std::uint64_t session);
  // Removes all members, because the subscription is reset. The whole state must be written next.
  void reset();
  void leave(std::uint64_t session);

  // Starts to wait for all members, for at most limits::kClaimTimeoutMs.
  void await_members(TimeUs now_us);
  // Restarts the wait if it includes this session.
  void expect(std::uint64_t session, TimeUs now_us);
  bool is_waiting() const { return !awaited_.empty(); }
  std::optional<TimeUs> deadline_us() const;
  // Removes the members that have not returned in time. Returns true if there were any.
  bool advance(TimeUs now_us);

  // Moves the changes since the last call into an update. A kState gets all members instead.
  void take_changes(CursorChange& change);
  void add_members(CursorChange& state) const;
  void apply(const CursorChange& change);

 private:
  std::set<std::uint64_t> members_, awaited_, reset_;
  std::set<std::uint64_t> changed_;  // since take_changes()
  TimeUs deadline_us_ = 0;           // a steady time
};

}  // namespace andyx::server
