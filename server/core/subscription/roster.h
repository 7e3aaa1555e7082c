// The sessions of the consumers that may be running jobs of a queue on this partition. Locks are
// not stored, but the roster is, so that a new main knows whose claims it has to wait for.
//
// A worker gives up its jobs if no main has confirmed them for its *lock limit*. A former main can
// confirm them until its lease ends, so the wait for a session is its limit plus one lease. While
// a worker is absent, its stored limit falls, so that the next main waits only for the rest.
//
// A part of SubscriptionCore. The limit on consumers bounds it. Pure; one thread.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "server/core/subscription/cursor_record.h"

namespace andyx::server {

class Roster {
 public:
  // This outlasts the stall that one sick node can cause, at the default failure timeout.
  static constexpr std::uint32_t kWorkerLimitMs = 15'000;
  // The protocol fixes this limit for a session that has been given none.
  static constexpr std::uint32_t kImpliedLimitMs = 5'000;

  explicit Roster(std::uint32_t lease_ms) : lease_ms_(lease_ms) {}

  bool contains(std::uint64_t session) const { return members_.contains(session); }
  bool has_room_for(std::uint64_t session) const;
  enum class Standing : std::uint8_t {
    kNew,
    kMember,
    kAwaited,  // a member that this main has been waiting for
    kReset,    // It was a member until the last reset. That is not stored.
  };
  struct Joining {
    std::uint32_t limit_ms = 0;  // 0: the session cannot be given one
    bool has_claims = false;
    std::uint64_t ticket = 0;  // of the next change
  };
  // Adds a session, and stops waiting for it. Returns what it was before.
  Standing join(std::uint64_t session, Joining joining);
  // Returns the limit to give to a member, or 0. If the member has running jobs, a higher limit
  // applies only after it is committed.
  std::uint32_t limit_ms(std::uint64_t session) const;
  // Notes that the changes up to this ticket are committed. Returns the sessions whose limits have
  // thereby risen.
  std::vector<std::uint64_t> committed(std::uint64_t ticket);
  // Removes all members, because the subscription is reset. The whole state must be written next.
  void reset();
  void leave(std::uint64_t session);

  // Starts to wait for all members.
  void await_members(TimeUs now_us);
  // Notes that a member has lost its stream. Returns when its jobs may go to others.
  TimeUs note_absent(std::uint64_t session, TimeUs now_us);
  // Gives an absent member time to open its stream. Returns the end of its wait, or 0.
  TimeUs expect(std::uint64_t session, TimeUs now_us);
  bool is_waiting() const { return !awaited_.empty(); }
  std::optional<TimeUs> deadline_us() const;
  // Removes the awaited members that have not returned in time, and lowers the limits of the other
  // absent ones.
  void advance(TimeUs now_us);

  bool has_changes() const { return !changed_.empty(); }
  // Moves the changes since the last call into an update. A kState gets all members instead.
  void take_changes(CursorChange& change);
  void add_members(CursorChange& state) const;
  void apply(const CursorChange& change);

 private:
  struct Member {
    std::uint32_t limit_ms = 0;  // as it is stored; 0: kImpliedLimitMs
    // No later main waits for less, whichever of the pending changes it has.
    std::uint32_t safe_ms = kImpliedLimitMs;
  };

  TimeUs wait_us(std::uint32_t limit) const;
  void add_joined(std::uint64_t session, CursorChange& change) const;

  std::uint32_t lease_ms_;
  std::map<std::uint64_t, Member> members_;
  std::map<std::uint64_t, TimeUs> absent_;         // the steady time at which each wait ends
  std::map<std::uint64_t, std::uint64_t> raised_;  // the ticket of each uncommitted higher limit
  std::set<std::uint64_t> awaited_;                // the absent members that hold up deliveries
  std::set<std::uint64_t> reset_;
  std::set<std::uint64_t> changed_;  // since take_changes()
  TimeUs check_at_us_ = 0;           // applies while a member is absent
};

}  // namespace andyx::server
