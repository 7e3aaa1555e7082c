// The Kafka groups of the cluster by topic, maintained from the changes that their coordinators
// report.
//
// Thread: GroupsByTopic is immutable. GroupIndex is used by one thread at a time.
#pragma once

#include <array>
#include <bitset>
#include <cstdint>
#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "server/core/group/group_view.h"
#include "server/core/metadata/image.h"

namespace andyx::server {

// A group that has committed an offset on a topic, or that has been assigned one of its partitions.
struct GroupOnTopic {
  struct Member {
    std::string name, address;
    std::vector<std::uint32_t> partitions;
    TimeUs committed_us = 0;  // of its latest commit on this topic
  };

  std::string name;  // as it is shown among the topic's subscriptions, such as kafka:billing
  TopicId topic = 0;
  bool is_share = false;        // it is a real subscription, and only its members are here
  bool is_foreign = false;      // it belongs to another namespace than the topic
  TimeUs committed_us = 0;      // of the latest commit
  bool assigns_itself = false;  // it only stores offsets, so its consumers are never members
  std::vector<std::uint32_t> partitions{};  // that have an offset, in ascending order
  std::vector<Offset> offsets{};
  std::vector<TimeUs> advanced_us{};  // of the first commit of each of these offsets
  // The latest commit of each of these partitions, or of another one of the same member.
  std::vector<TimeUs> consumer_committed_us{};
  std::vector<Member> members{};
  FirstAssignment first_assignment{};  // it has no partitions if the group may never commit
  TimeUs restarted_us = 0;             // see GroupView

  // Returns the position in `partitions`, and in the lists that correspond to it.
  std::optional<std::size_t> index_of(std::uint32_t partition) const;
  std::optional<Offset> offset_of(std::uint32_t partition) const;
};

// A set of group coordinators, by their partitions of the group topic.
using CoordinatorSet = std::bitset<kGroupPartitions>;
// Returns the note for a result that lacks these coordinators, which is empty if it lacks none.
std::string missing_groups_note(CoordinatorSet missing);

class GroupsByTopic {
 public:
  using Group = std::shared_ptr<const GroupOnTopic>;

  // Returns the consumer groups in the order of their names.
  std::span<const Group> of(TopicId topic) const { return lists_of(topic).by_name; }
  // Returns a consumer group or a share group, or null.
  const GroupOnTopic* find(TopicId topic, std::string_view name) const;
  // These return the groups with members, followed by a limited number of those that have committed
  // most recently. Periodic work uses them, so that abandoned groups cost nothing.
  std::span<const Group> monitored(const Topic& topic) const {
    return first_ranked(topic, 20, 200'000);
  }
  std::span<const Group> charted(const Topic& topic) const {
    return first_ranked(topic, kAlwaysCharted, 10'000);
  }

  // When the query started, by net::boottime_ns(). The result includes every commit that was
  // confirmed before. The default is for a cluster without groups, which needs no query.
  std::uint64_t queried_ns = std::numeric_limits<std::uint64_t>::max();
  // The coordinators that did not respond. Their groups are as last reported, or absent.
  CoordinatorSet missing;

 private:
  friend class GroupIndex;
  static constexpr std::size_t kAlwaysCharted = 4;

  struct Lists {
    std::vector<Group> by_name, by_rank, shares;
    std::size_t with_members = 0;

    bool is_crowded() const { return by_rank.size() > with_members + kAlwaysCharted; }
  };
  using Topics = std::unordered_map<TopicId, std::shared_ptr<const Lists>>;

  const Lists& lists_of(TopicId topic) const;
  std::span<const Group> first_ranked(const Topic& topic, std::size_t always,
                                      std::size_t shared_offsets) const;

  std::shared_ptr<const Topics> topics_ = std::make_shared<const Topics>();
  std::size_t crowded_topics_ = 0;
};

// Returns the parts of a group, one for each topic on which it has offsets or assignments.
std::vector<GroupsByTopic::Group> split_by_topic(const Image& image, const GroupView& group);
// Returns the namespace and the id of a consumer group.
GroupKey key_of_group(const GroupOnTopic& group, const Topic& topic);

// Returns whether a group of the topic is in the result of monitored() or charted().
bool is_among(std::span<const GroupsByTopic::Group> ranked, const GroupOnTopic& group);

class GroupIndex {
 public:
  // Applies the changes of one partition of the group topic. `image` must be as new as the page.
  void apply(const Image& image, std::uint32_t partition, const GroupPage& page);
  // Returns the present state. It rebuilds the lists only of the topics that have changed.
  GroupsByTopic publish();
  std::size_t bytes() const { return bytes_; }

 private:
  using Group = GroupsByTopic::Group;
  struct Changes {
    std::vector<Group> added;
    std::unordered_set<const GroupOnTopic*> removed;
  };

  void remove(const std::vector<Group>& groups);

  std::array<std::map<GroupKey, std::vector<Group>>, kGroupPartitions> groups_;
  std::map<TopicId, Changes> changes_;  // since the last publish()
  GroupsByTopic published_;
  std::size_t bytes_ = 0;
};

}  // namespace andyx::server
