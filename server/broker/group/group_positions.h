// How far the Kafka groups have read each topic. Lists, metrics and soft retention need this for
// many topics, so they share one recent result instead of querying the coordinators for each.
//
// Thread: any core loop (`here`). One object serves the node.
#pragma once

#include <cstdint>
#include <limits>
#include <map>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "protocol/base/ids.h"
#include "server/runtime/done.h"

namespace andyx::server {

class CoreLoop;

// A group that has committed an offset on a topic, or that has been assigned one of its partitions.
struct GroupOnTopic {
  struct Member {
    std::string name, address;
    std::vector<std::uint32_t> partitions;
  };

  std::string name;  // as it is shown among the topic's subscriptions, such as kafka:billing
  std::map<std::uint32_t, std::int64_t> offsets{};  // by partition
  std::vector<Member> members{};
};

struct GroupsByTopic {
  std::unordered_map<TopicId, std::vector<GroupOnTopic>> topics;
  // A share group is a real subscription. These are its members, by its topic and its name.
  std::map<std::pair<TopicId, std::string>, std::vector<GroupOnTopic::Member>> share_members;
  // When the query started, by net::boottime_ns(). The result includes every commit that was
  // confirmed before. The default is for a cluster without groups, which needs no query.
  std::uint64_t queried_ns = std::numeric_limits<std::uint64_t>::max();

  std::span<const GroupOnTopic> of(TopicId topic) const;
};
using KnownGroups = std::shared_ptr<const GroupsByTopic>;

// Queries the coordinators now, for one topic or (0) for all. Fails if one of them is unavailable.
void find_groups(CoreLoop& here, TopicId topic, Done<KnownGroups> done);

class GroupPositions {
 public:
  // Calls `done` on `here`, possibly immediately, with a result that is at most a second old.
  void recent(CoreLoop& here, Done<KnownGroups> done);
  // Returns a result that is a few seconds old at most, or null while there is none. Never waits,
  // but starts a query for later calls.
  KnownGroups if_known(CoreLoop& here);

 private:
  struct Waiter {
    CoreLoop* loop;
    Done<KnownGroups> done;
  };
  using Waiters = std::vector<Waiter>;

  KnownGroups not_older_than(CoreLoop& here, std::uint64_t max_age_ms);

  std::mutex mutex_;
  KnownGroups known_;
  std::weak_ptr<Waiters> waiters_;  // owned by the query in flight
};

}  // namespace andyx::server
