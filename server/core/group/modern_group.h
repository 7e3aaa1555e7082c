// The members of one group in which the coordinator computes the assignment: a consumer group with
// group.protocol=consumer (KIP-848), or a share group (KIP-932). Kafka calls both "modern".
//
// The group's epoch rises whenever its members, their subscriptions or their topics change. The
// assignor then gives each consumer a target, and each consumer moves towards it in its own
// heartbeats, without waiting for the rest of the group:
//
//   1. It is told to revoke the partitions that are not in its target, and keeps its epoch.
//   2. When it reports that it no longer owns them, they are free, and it gets the group's epoch.
//   3. It is granted each partition of its target as soon as that one is free.
//
// A member of a share group owns nothing. It gets all partitions of its topics with every epoch.
//
// While a consumer group changes its protocol, it also has classic members. They take the same
// steps in JoinGroup and SyncGroup (modern_group_classic.cc).
//
// Pure; one thread. Owned by GroupTable.
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_set>

#include "server/core/group/classic_group.h"
#include "server/core/group/group_subscriptions.h"

namespace andyx::server {

struct DescribedModernGroup {
  GroupState state = GroupState::kDead;
  StoredModernGroup group{};
  std::map<std::uint32_t, SubscribedTopics> topics{};  // of a share group, by subscription
};

class ModernGroup {
 public:
  // What a request needs besides its content.
  struct Context {
    GroupTime now;
    std::size_t room_bytes;  // by how much bytes() may grow
    const GroupKey& key;
    const GroupCatalog& catalog;
  };

  // Creates an empty group.
  ModernGroup(GroupType type, std::int32_t epoch, TimeUs emptied_us);
  // Applies a change from the log. Nothing expires until restart_timers() is called.
  void restore(StoredModernGroup change);

  HeartbeatResult heartbeat(const MemberHeartbeat& request, const Context& context);
  // Removes a classic member, or any member for an administrator, who may specify only its instance
  // id.
  GroupError leave(const MemberIdentity& identity, GroupTime now);
  // Returns whether the client may commit the offsets. An earlier epoch suffices for partitions
  // that the member has owned since then, so a rebalance does not fail commits that are in flight.
  GroupError check_commit(const GroupCommitRequest& request) const;
  // Returns the partitions of a commit whose offsets may come from a deleted topic with the same
  // name. Storing them would make the group skip the first records of the new topic.
  PartitionSet find_recreated(const GroupCommitRequest& request, const GroupCatalog& catalog) const;

  // ---- Classic members.
  // Returns a group with the same members and owners, or the reason why there is none.
  static std::expected<ModernGroup, HeartbeatResult> upgraded(const ClassicGroup& classic,
                                                              const Context& context);
  // Returns the classic group that should replace this one, once it has only classic members.
  std::optional<StoredGroup> downgraded() const;
  GroupJoinResult join_classic(GroupJoinRequest request, const Context& context);
  GroupSyncResult sync_classic(const GroupSyncRequest& request, const Context& context);
  GroupError heartbeat_classic(const MemberIdentity& identity, std::int32_t generation,
                               const Context& context);

  // ---- Time.
  // Removes the members whose session has expired or that have not revoked partitions in time.
  void tick(GroupTime now);
  // Returns a time before which tick() has no work.
  std::uint64_t next_deadline_ms() const { return next_deadline_ms_; }
  // Gives the members their full timeouts again, after a time in which they could not be served.
  void restart_timers(GroupTime now);

  // ---- The log.
  StoredModernGroup stored() const;
  bool has_change() const { return changed_; }
  // Returns what has changed since the last call. It must be written before any further result.
  StoredModernGroup take_change();

  DescribedModernGroup describe() const;
  GroupType type() const { return type_; }
  GroupState state() const;
  std::int32_t epoch() const { return epoch_; }
  const std::string& assignor() const { return assignor_; }
  TimeUs emptied_us() const { return emptied_us_; }
  std::size_t member_count() const { return members_.size(); }
  bool unused() const { return members_.empty(); }
  std::size_t bytes() const;
  const GroupSubscriptions& subscriptions() const { return subscriptions_; }
  // Returns the partitions that the member is told to consume.
  PartitionSet assignment_of(const StoredConsumer& member) const;
  // Looks up the subscribed topics, which a new coordinator otherwise does at the first heartbeat.
  void resolve_topics(const GroupKey& key, const GroupCatalog& catalog) {
    subscriptions_.resolve(key.name_space, catalog);
  }

  template <typename Visit>
  void for_each_member(Visit visit) const {
    for (const auto& [id, member] : members_) visit(member.stored);
  }

 private:
  struct Member {
    StoredConsumer stored;
    std::uint64_t expires_ms = kNoGroupDeadline;
    // Until when it must have revoked its partitions or, if it is classic, have joined again.
    std::uint64_t rebalanced_by_ms = kNoGroupDeadline;
    std::uint64_t confirmed_by_ms = kNoGroupDeadline;  // see awaits_confirmation()

    const std::string& id() const { return stored.member.member_id; }
    bool is_classic() const { return !stored.member.protocols.empty(); }
    bool is_away() const { return stored.epoch == kStaticLeaveEpoch; }
  };
  using Rejection = std::optional<HeartbeatResult>;

  StoredModernGroup header() const;

  // Membership.
  Member* find(const std::string& member_id);
  Member* find_instance(const std::string& instance_id);
  GroupError check_member(const MemberIdentity& identity) const;
  Rejection check_heartbeat(const MemberHeartbeat& request, const Member* before) const;
  std::expected<std::optional<GroupSubscription>, std::string> wanted_subscription(
      const MemberHeartbeat& request, const Member* before) const;
  Rejection check_limits(const StoredConsumer& wanted, const GroupSubscription* subscription,
                         const Member* before, const Context& context) const;
  Member& put(StoredConsumer wanted, std::optional<GroupSubscription> subscription, Member* before,
              const Context& context);
  HeartbeatResult leave_by_heartbeat(Member& member, std::int32_t epoch, GroupTime now);
  Member& insert(Member member);
  Member extract(const std::string& member_id);
  void remove(const std::string& member_id, GroupTime now);
  void heard(Member& member, GroupTime now);
  void await_rebalance(Member& member, GroupTime now);
  void mark_changed(const Member& member);

  // Assignment.
  void raise_epoch();
  void follow_topics(const Context& context, bool members_changed);
  void assign(GroupTime now, const GroupCatalog& catalog);
  std::string_view select_assignor() const;
  void reconcile(Member& member, const PartitionSet* owned, GroupTime now);
  void set_unconfirmed(Member& member, PartitionSet partitions);
  static bool awaits_confirmation(Member& member, const PartitionSet& unwanted, GroupTime now);
  void release(Member& member, const PartitionSet& partitions);
  void grant(Member& member);
  void set_epoch(Member& member, std::int32_t epoch);
  bool is_grantable(PartitionKey key) const;
  static bool has_target(const Member& member);

  // Classic members.
  GroupError check_classic(const MemberIdentity& identity, std::int32_t generation) const;
  bool offers_common_protocol(const StoredMember& wanted, const Member* before) const;
  bool must_rejoin(const Member& member) const;

  GroupType type_;
  std::int32_t epoch_;
  std::int32_t assignment_epoch_;  // the epoch for which the targets were computed
  std::string assignor_;
  TimeUs emptied_us_;
  std::uint64_t topics_hash_ = 0;  // of the subscribed topics in this epoch
  GroupSubscriptions subscriptions_;
  std::map<std::string, Member> members_;
  std::map<std::string, std::string> static_members_;  // member ids by instance id
  std::map<std::string, std::size_t> supporters_;  // how many classic members offer each protocol
  std::unordered_set<PartitionKey> owned_;         // by any member
  std::size_t classic_members_ = 0, member_bytes_ = 0;
  std::uint64_t next_assignment_ms_ = 0, next_deadline_ms_ = kNoGroupDeadline;

  bool changed_ = true;
  bool is_stored_ = false;                 // the log has the state that the next change builds on
  std::set<std::string> changed_members_;  // including those that were removed
};

}  // namespace andyx::server
