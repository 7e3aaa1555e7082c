// A consumer in a group, with the classic protocol or that of KIP-848. It belongs to its client's
// fiber, and sends heartbeats only in poll().
#pragma once

#include "tests/sim/cluster/kafka/fetcher.h"
#include "tests/sim/cluster/kafka/group.h"

namespace andyx::simulation::kafka {

class GroupMember {
 public:
  GroupMember(Client& client, Group& group, bool is_classic, const bool& must_leave);

  const Group& group() const { return group_; }
  Channel& coordinator() { return coordinator_; }
  const std::string& id() const { return id_; }
  std::int32_t epoch() const { return epoch_; }

  // Waits briefly, and joins or sends a heartbeat if that is due. Returns false if it must leave.
  bool poll();
  // Makes one attempt to read the next committed records, if it owns the partition.
  std::optional<Fetched> fetch(std::int32_t partition);
  // Makes one attempt to commit what fetch() has returned. Returns whether the offset has advanced.
  bool commit(std::int32_t partition);
  // Makes the next fetch() start at the group offset.
  void rewind(std::int32_t partition) { owned_.at(partition).position.reset(); }
  void leave();

 private:
  struct Owned {
    std::shared_ptr<Group::Grant> grant;
    std::optional<std::int64_t> position;
    std::int64_t committed = 0;
  };

  void join_classic();
  void send_classic_heartbeat();
  bool handle_classic(std::string_view request, Code code);
  void send_consumer_heartbeat();
  void assign(const std::vector<std::int32_t>& partitions, Time requested);
  void renew(Time requested);
  Time certain_until(Time requested) const;

  Client& client_;
  Group& group_;
  bool is_classic_;
  const bool& must_leave_;
  Channel coordinator_;
  std::deque<Fetcher> fetchers_;
  std::string id_;
  std::int32_t epoch_ = 0;  // or the generation; 0 if it has to join
  wire::Uuid topic_id_{};
  Time next_heartbeat_ = 0;
  std::map<std::int32_t, Owned> owned_;
};

}  // namespace andyx::simulation::kafka
