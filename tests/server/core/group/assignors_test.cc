#include "server/core/group/assignors.h"

#include <doctest/doctest.h>

#include <algorithm>

#include "server/core/group/rack_assignment.h"
#include "tests/sim/kit/rng.h"

namespace andyx::server {
namespace {

// Members with one subscription, which join and leave one at a time.
struct UniformGroup {
  // Runs the assignor, and returns how many partitions the members have lost.
  std::size_t assign() {
    AssignorInput input{.subscriptions = {&topics}, .members = {}};
    for (const PartitionSet& previous : members) input.members.push_back({0, &previous});
    std::vector<PartitionSet> assigned = assign_uniform(input);
    std::size_t lost = 0;
    for (std::size_t i = 0; i < members.size(); ++i)
      lost += without(members[i], assigned[i]).size();
    members = std::move(assigned);
    return lost;
  }

  // Returns the highest number of partitions of the topic that one member has.
  std::size_t largest_share(const SubscribedTopic& topic) const {
    const PartitionSet all = all_partitions({topic});
    std::size_t largest = 0;
    for (const PartitionSet& own : members)
      largest = std::max(largest, own.size() - without(own, all).size());
    return largest;
  }

  SubscribedTopics topics;
  std::vector<PartitionSet> members{};
};

TEST_CASE("members get the partitions in their rack, and keep them") {
  const std::vector<std::string_view> racks{"a", "b", "c", "c", "a", "b"};
  const auto is_local = [](TopicPartition of, std::string_view rack) {
    return rack[0] == "cab"[of.partition / 4];
  };
  UniformGroup group{{{1, 12}}, std::vector<PartitionSet>(racks.size())};
  group.assign();
  prefer_local_partitions(group.members, racks, is_local);
  for (std::size_t i = 0; i < racks.size(); ++i) {
    CHECK(group.members[i].size() == 2);
    for (const PartitionKey key : group.members[i]) CHECK(is_local(partition_of(key), racks[i]));
  }
  const auto before = group.members;
  group.assign();
  prefer_local_partitions(group.members, racks, is_local);
  CHECK(group.members == before);
}

TEST_CASE("the uniform assignor spreads each topic while a group grows and is restarted") {
  constexpr std::size_t kMembers = 6;
  for (const SubscribedTopics& topics :
       {SubscribedTopics{{1, 12}, {2, 12}}, SubscribedTopics{{1, 6}, {2, 600}, {3, 6}},
        SubscribedTopics{{1, 6}, {2, 40}, {3, 20}, {4, 12}, {5, 3}}}) {
    for (std::uint64_t seed = 1; seed <= 10; ++seed) {
      CAPTURE(seed);
      andyx::sim::Rng rng(seed, 0);
      UniformGroup group{topics};
      for (int step = 0; step < 30; ++step) {
        CAPTURE(step);
        auto& members = group.members;
        if (members.size() == kMembers) {
          members.erase(members.begin() + static_cast<std::ptrdiff_t>(rng.below(kMembers)));
          REQUIRE(group.assign() == 0);
        } else {
          members.emplace(members.begin() +
                          static_cast<std::ptrdiff_t>(rng.below(members.size() + 1)));
          REQUIRE(group.assign() <= all_partitions(topics).size() / members.size());
        }
        for (const SubscribedTopic& topic : topics) {
          CAPTURE(topic.id);
          const std::size_t even = (topic.partitions + members.size() - 1) / members.size();
          REQUIRE(group.largest_share(topic) <= even + 1);
        }
      }
    }
  }
}

}  // namespace
}  // namespace andyx::server
