// All groups in one partition of the group topic, with their members and offsets.
//
// Requests change the table immediately, and take_changes() returns what must be written. No result
// may reach a client before those changes are committed, which GroupJournal ensures. If a write
// fails, the table is discarded and loaded again.
//
// Pure; one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "server/core/base/future_times.h"
#include "server/core/base/tenant_ledger.h"
#include "server/core/group/assignment_history.h"
#include "server/core/group/classic_group.h"
#include "server/core/group/group_limits.h"
#include "server/core/group/group_tombstones.h"
#include "server/core/group/modern_group.h"
#include "server/core/group/offset_store.h"

namespace andyx::server {

struct GroupOptions {
  std::uint32_t initial_delay_ms = 0;  // how long an empty group waits for a further member
  // How long offsets are kept after their last commit, and after the last member has left.
  TimeUs offsets_retention_us = TimeUs{7} * 24 * 3'600 * 1'000'000;
  // The ceilings of one tenant (see TenantLedger). They are separate, so that abandoned groups do
  // not stop running ones.
  std::size_t max_bytes = 32 * limits::kMiB;         // groups and committed offsets
  std::size_t max_member_bytes = 32 * limits::kMiB;  // members and pending offsets
  std::uint64_t instance = 1;  // differs between the tables that a reader can meet; not 0
};

struct GroupExpiry {
  std::vector<std::pair<GroupKey, std::size_t>> groups;  // with the number of their expired offsets
  bool more = false;
};

// Returns the path of a topic, nothing if it was deleted, or an empty string if it is newer than
// the caller's metadata.
using TopicPaths = std::function<std::optional<std::string>(TopicId)>;

// The result of a request with several items: an error for all of them, or one for each.
struct GroupOutcome {
  GroupError error = GroupError::kNone;
  std::vector<GroupError> items{};

  GroupError of(std::size_t item) const { return error != GroupError::kNone ? error : items[item]; }
};

GroupError check_group_id(const std::string& id);

class GroupTable {
 public:
  explicit GroupTable(const GroupOptions& options)
      : options_(options), stored_(options.max_bytes), live_(options.max_member_bytes) {}

  const GroupTombstones& tombstones() const { return tombstones_; }

  // Applies a change from the log. Call restart_timers() after the last one.
  void restore(GroupChange change);
  // Gives all members their full timeouts again.
  void restart_timers(GroupTime now);

  // The requests of members need a catalog, which should be as recent as the caller's metadata.
  const GroupCatalog* catalog() const { return catalog_.get(); }
  void set_catalog(std::shared_ptr<const GroupCatalog> catalog) { catalog_ = std::move(catalog); }

  // ---- Classic members. The results of join() and sync() come from take_results().
  void join(const GroupKey& key, GroupTicket ticket, GroupJoinRequest request, GroupTime now);
  void sync(const GroupKey& key, GroupTicket ticket, GroupSyncRequest request, GroupTime now);
  GroupError heartbeat(const GroupKey& key, const MemberIdentity& member, std::int32_t generation,
                       GroupTime now);
  GroupOutcome leave(const GroupKey& key, std::span<const MemberIdentity> members, GroupTime now);

  // ---- Members of modern groups.
  // Creates the group if necessary, or changes the protocol of a classic group.
  HeartbeatResult heartbeat(const GroupKey& key, const MemberHeartbeat& request, GroupTime now);

  // ---- Offsets.
  // Creates the group if the client is not a member of one. If the request has a transaction, its
  // coordinator must have confirmed that this partition of the group topic takes part in it.
  GroupOutcome commit(const GroupKey& key, GroupCommitRequest request, GroupTime now);
  // Applies a marker to the pending offsets in all groups. A late or repeated marker changes no
  // offset. From now on, offsets of this transaction are rejected.
  void end_transaction(OffsetTransaction transaction, bool commit, GroupTime now);
  // Returns the transactions that have sent offsets, and whose marker has not arrived, in the order
  // of their producer ids.
  std::vector<OffsetTransaction> pending_transactions() const;
  // Returns those of the wanted offsets that exist, or all offsets of the group. With
  // `require_stable`, a partition that has a pending offset is reported as unstable instead.
  std::vector<CommittedOffset> fetch(const GroupKey& key,
                                     const std::optional<std::vector<TopicPartition>>& wanted,
                                     bool require_stable = false) const;
  // Keeps the offsets on topics that a member subscribes to.
  GroupOutcome delete_offsets(const GroupKey& key, std::span<const TopicPartition> partitions,
                              const TopicPaths& paths);

  // ---- Administration.
  GroupError delete_group(const GroupKey& key);
  // Returns kNone only for a share group without members. With `create`, a missing one is created.
  GroupError check_empty_share_group(const GroupKey& key, bool create, GroupTime now);
  // These return the group with all of its members, or nothing if there is none of that type.
  std::optional<StoredGroup> describe(const GroupKey& key) const;
  std::optional<DescribedModernGroup> describe_modern(const GroupKey& key, GroupType type);
  // Returns the matching groups with keys after `after`, up to about a mebibyte.
  GroupPage list(const GroupQuery& query, const GroupKey& after, const TopicPaths& paths) const;

  // ---- Time.
  // Handles session and rebalance timeouts. It is cheap if none has passed.
  void tick(GroupTime now);
  // Deletes expired offsets, the offsets of deleted topics, and groups that have nothing left. It
  // visits only groups that have changed or are due, and stops after a few milliseconds of work.
  GroupExpiry expire(GroupTime now, const TopicPaths& paths);
  // Makes the next calls of expire() look for deleted topics in all groups.
  void topics_deleted();
  // Reports the groups with members as changed, because their views depend on the topics.
  void topics_changed();

  // ---- Output.
  GroupResults take_results() { return std::exchange(results_, {}); }
  bool has_changes() const { return !changes_.empty() || !changed_groups_.empty(); }
  std::vector<GroupChange> take_changes();
  // Returns the changes that create the present state.
  std::vector<GroupChange> snapshot() const;
  // Returns about `max_bytes` of a snapshot, and sets `next` to where it continues. The first part
  // has no `next`, and the last one leaves none. Other changes may be written between the parts.
  std::vector<GroupChange> snapshot_part(std::optional<GroupKey>& next,
                                         std::size_t max_bytes) const;

  std::size_t bytes() const;
  void report_usage(std::vector<LimitUse>& uses) const;

 private:
  static constexpr TimeUs kNeverUs = INT64_MAX;

  struct Group {
    ClassicGroup classic;                 // empty while the group is a modern one
    std::unique_ptr<ModernGroup> modern;  // null while it is a classic one
    OffsetStore offsets;
    AssignmentHistory history;
    std::size_t stored_bytes = 0, live_bytes = 0, pending_bytes = 0;  // its parts of the ledgers
    std::uint64_t version = 0;                                        // of its last change
    TimeUs due_us = 0;         // nothing in it expires earlier
    FutureTimes future_times;  // since its last change

    GroupType type() const { return modern ? modern->type() : GroupType::kClassic; }
    bool unused() const { return modern ? modern->unused() : classic.unused(); }
    TimeUs emptied_us() const { return modern ? modern->emptied_us() : classic.emptied_us(); }
    // Returns the paths of the subscribed topics, or nothing if they are unknown.
    std::optional<std::set<std::string>> subscribed_paths(const GroupKey& key,
                                                          const TopicPaths& paths) const;
  };
  using Groups = std::map<GroupKey, Group>;

  // A transactional producer that has sent offsets, or whose marker has arrived.
  struct Producer {
    TransactionNumber open = 0;  // the transaction of its pending offsets
    std::set<GroupKey> groups;   // in which they are
    TransactionNumber ended = 0;
    TimeUs ended_us = 0;
  };

  Groups::iterator find_or_add(const GroupKey& key);
  void erase(Groups::iterator group);
  void discard(Groups::iterator group);
  bool recount(Groups::iterator group);
  void touch(Groups::iterator group);
  bool has_room_for(const GroupKey& key) const;
  void members_changed(Groups::iterator group, GroupTime now);
  void note_assignments(Groups::iterator group, GroupTime now);
  void make_classic(Groups::iterator group, StoredGroup classic);
  ClassicGroup::Context context(const GroupKey& key, GroupTime now);
  ModernGroup::Context modern_context(const GroupKey& key, GroupTime now) const;

  static GroupError check_committer(Group& group, const GroupCommitRequest& request, GroupTime now);
  bool has_ended(OffsetTransaction transaction) const;
  void put_pending(Groups::iterator group, OffsetTransaction transaction,
                   const CommittedOffset& offset);
  bool apply_marker(const GroupChange& marker);
  void snapshot_producers(std::vector<GroupChange>& changes) const;
  void remove_offsets(Groups::iterator group, std::vector<CommittedOffset>& offsets);
  void erase_offsets(Groups::iterator group, std::vector<CommittedOffset> offsets);

  void set_due(Group& group, TimeUs due_us);
  TimeUs expire_offsets(Groups::iterator group, GroupTime now, const TopicPaths& paths,
                        GroupExpiry& expiry);
  void expire_group(Groups::iterator group, GroupTime now, const TopicPaths& paths,
                    GroupExpiry& expiry);
  void expire_producers(GroupTime now);
  void sweep(const TopicPaths& paths);

  GroupPage list_changes(const GroupQuery& query, GroupCursor since, const TopicPaths& paths) const;
  static GroupView view_of(const Groups::value_type& entry, const GroupQuery& query,
                           const TopicPaths& paths, std::size_t& bytes);

  GroupOptions options_;
  std::shared_ptr<const GroupCatalog> catalog_;
  Groups groups_;
  std::map<ProducerId, Producer> producers_;
  TenantLedger stored_, live_;
  TenantLedger pending_;  // the part of live_ that a marker can move to stored_
  // These three have at most one entry for each group.
  std::set<GroupKey> in_use_;
  std::map<std::uint64_t, Groups::iterator> by_version_;
  std::set<std::pair<TimeUs, std::uint64_t>> by_due_;  // with the version
  std::uint64_t version_ = 0, deletions_ = 0;
  std::deque<GroupKey> deleted_;  // the latest ones; a reader that has missed others starts again
  GroupTombstones tombstones_;
  GroupKey sweep_next_;
  std::size_t sweep_laps_ = 0;  // how often the sweep has yet to reach the last group
  TimeUs pass_began_us_ = 0;    // of the expiry, which can take several calls
  bool is_expiring_ = false;
  std::uint64_t next_deadline_ms_ = kNoGroupDeadline;  // no group has an earlier one
  std::vector<GroupChange> changes_;
  std::set<GroupKey> changed_groups_;  // whose members must be written
  GroupResults results_;
};

}  // namespace andyx::server
