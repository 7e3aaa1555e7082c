// The members of one group with Kafka's classic protocol, in which a client computes the
// assignment. A rebalance has two phases:
//
//   Empty, Stable -> PreparingRebalance    a member joins, leaves, expires or changes its metadata
//   -> CompletingRebalance                 all members have joined, or the rebalance timeout has
//                                          passed; this starts the next generation
//   -> Stable                              the leader has sent the assignment
//
// Metadata and assignments are opaque, so every protocol type and assignor works. Cooperative
// rebalancing needs nothing but commits during PreparingRebalance.
//
// Pure; one thread. Owned by GroupTable.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "server/core/group/group_record.h"
#include "server/core/group/group_requests.h"

namespace andyx::server {

inline constexpr std::uint64_t kNoGroupDeadline = std::numeric_limits<std::uint64_t>::max();

class ClassicGroup {
 public:
  // What every event needs besides its request.
  struct Context {
    GroupTime now;
    std::uint32_t initial_delay_ms;  // how long an empty group waits for a further member
    std::size_t room_bytes;          // by how much bytes() may grow
    GroupResults& results;
  };

  ClassicGroup() = default;
  // Restores a group. Nothing expires until restart_timers() is called.
  explicit ClassicGroup(StoredGroup stored);

  // These add the result to `context.results`, now or in a later event.
  void join(GroupTicket ticket, GroupJoinRequest request, const Context& context);
  void sync(GroupTicket ticket, GroupSyncRequest request, const Context& context);

  GroupError heartbeat(const MemberIdentity& identity, std::int32_t generation, GroupTime now);
  // Removes a member. An administrator specifies only the instance id of a static member.
  GroupError leave(const MemberIdentity& identity, const Context& context);
  // Returns whether the client may commit offsets. This also counts as a heartbeat.
  GroupError check_commit(const MemberIdentity& identity, std::int32_t generation, GroupTime now);

  // Handles the timeouts that have passed.
  void tick(const Context& context);
  // Returns when tick() next has work. Heartbeats and commits never make this earlier.
  std::uint64_t next_deadline_ms() const;
  // Gives the members their full timeouts again, after a time in which they could not be served.
  void restart_timers(GroupTime now);

  // Returns the state that a new coordinator needs. It leaves out members that wait for their first
  // generation, because they may not know their ids and will join again.
  StoredGroup stored() const;
  // Returns whether stored() must be written before any further result is sent, and resets that.
  bool take_changed() { return std::exchange(changed_, false); }

  // Returns the names of the topics that the members subscribe to, or nothing if they are unknown.
  std::optional<std::set<std::string>> subscriptions() const;

  GroupState state() const { return state_; }
  std::int32_t generation() const { return generation_; }
  const std::string& protocol_type() const { return protocol_type_; }
  const std::string& protocol() const { return protocol_; }
  TimeUs emptied_us() const { return emptied_us_; }
  std::size_t member_count() const { return members_.size(); }
  // Returns true if the group has no members and expects none.
  bool unused() const { return state_ == GroupState::kEmpty && promised_.empty(); }
  std::size_t bytes() const { return member_bytes_ + assignment_bytes_; }

  template <typename Visit>
  void for_each_member(Visit visit) const {
    for (const auto& [id, member] : members_) visit(member.stored);
  }

 private:
  struct Member {
    StoredMember stored;
    bool is_new = false;                          // it has not been in a generation yet
    std::uint64_t expires_ms = kNoGroupDeadline;  // does not apply while a request waits
    std::optional<GroupTicket> join{}, sync{};

    void heard(GroupTime now) {
      expires_ms = now.steady_ms + static_cast<std::uint64_t>(stored.session_timeout_ms);
    }
    bool waits() const { return join || sync; }
  };

  GroupError check_member(const MemberIdentity& identity) const;
  GroupError check_generation(const MemberIdentity& identity, std::int32_t generation) const;
  GroupError check_join(const GroupJoinRequest& request, const StoredMember& wanted,
                        const Member* before, const Context& context) const;
  GroupError check_sync(const GroupSyncRequest& request) const;
  Member* find_joining(const MemberIdentity& identity);

  void join_new(GroupTicket ticket, StoredMember wanted, const Context& context);
  void join_again(GroupTicket ticket, Member& member, StoredMember wanted, const Context& context);
  void replace_static(GroupTicket ticket, Member& before, StoredMember wanted,
                      bool can_skip_assignment, const Context& context);
  void await_generation(GroupTicket ticket, Member& member, const Context& context);

  Member& insert(Member member);
  Member extract(const std::string& member_id);
  void remove(const std::string& member_id, const Context& context);
  template <typename Predicate>
  bool remove_if(Predicate predicate, const Context& context);
  void forget_promise(const std::string& member_id);
  void reject_waiting(Member& member, GroupError error, const Context& context);

  void prepare_rebalance(const Context& context);
  void complete_join_if_ready(const Context& context);
  void complete_join(const Context& context);
  bool assign(GroupSyncRequest& request, const Context& context);
  std::uint64_t rebalance_deadline_ms(GroupTime now) const;
  std::string select_protocol() const;
  GroupJoinResult join_result(const Member& member) const;
  GroupSyncResult sync_result(const Member& member) const;

  GroupState state_ = GroupState::kEmpty;
  std::int32_t generation_ = 0;
  std::string protocol_type_, protocol_, leader_;
  TimeUs emptied_us_ = 0;
  std::map<std::string, Member> members_;
  std::map<std::string, std::string> static_members_;  // member ids by instance id
  std::map<std::string, std::size_t> supporters_;      // how many members offer each protocol
  // The ids that were returned with kMemberIdRequired, and until when they can be used.
  std::map<std::string, std::uint64_t> promised_;
  std::uint64_t phase_deadline_ms_ = kNoGroupDeadline;  // of the present phase of a rebalance
  std::optional<std::uint64_t> delayed_until_ms_;       // in the first rebalance after Empty
  std::size_t member_bytes_ = 0, assignment_bytes_ = 0;
  bool changed_ = false;
};

// Moves the member's description out of the request. A protocol that is listed twice counts once.
StoredMember take_joining_member(GroupJoinRequest& request);
// Checks the limits that apply to a single member.
GroupError check_joining_member(const StoredMember& member);
bool offers_protocol(const StoredMember& member, const std::string& protocol);
// Returns the member's metadata for `protocol`, which is empty if the member does not offer it.
const std::string& protocol_metadata(const StoredMember& member, const std::string& protocol);

}  // namespace andyx::server
