// The metadata voters are spread over zones, so that a majority survives the loss of one.
#include <doctest/doctest.h>

#include <random>
#include <set>
#include <string>

#include "server/core/cluster/voters.h"
#include "server/core/cluster/zones.h"
#include "tests/seed.h"

namespace andyx::server::test::zone_voters_test {
namespace {

// A Raft group that node 1 leads. Each letter of a layout is the zone of one node; '-' means none.
class Group {
 public:
  // Adds the nodes one by one, as an operator would start them.
  explicit Group(const std::string& layout) {
    for (const char zone : layout) {
      const auto id = static_cast<NodeId>(nodes_.size() + 1);
      nodes_.push_back({.peer = id, .alive = true, .caught_up = true});
      label(id, zone);
      settle();
    }
  }

  void label(NodeId id, char zone) {
    auto node = std::make_shared<NodeRecord>();
    node->id = id;
    if (zone != '-') node->zone = std::string(1, zone);
    image_.nodes.put(std::move(node));
  }
  void set_online(NodeId id, bool online) {
    nodes_[id - 1].alive = online;
    nodes_[id - 1].away_since_ms = now_ms_;
  }

  // Lets `ms` pass and applies changes until there are none. Returns their number.
  int settle(std::int64_t ms = 0) {
    now_ms_ += ms;
    int changes = 0;
    while (const auto change =
               next_voter_change(nodes_, voters_, learners_, 1, now_ms_, ZoneMap(image_))) {
      REQUIRE(++changes < 50);
      std::erase(voters_, change->peer);
      std::erase(learners_, change->peer);
      (change->kind == VoterChange::Kind::kPromote ? voters_ : learners_).push_back(change->peer);
      REQUIRE(holds(voters(), 1));
    }
    return changes;
  }

  std::vector<NodeId> voters() const {
    std::vector<NodeId> ids;
    for (const raft::PeerId voter : voters_) ids.push_back(static_cast<NodeId>(voter));
    return ids;
  }
  // Returns the zones of the voters in alphabetical order, such as "aabbc".
  std::string zones() const {
    std::string zones;
    for (const NodeId voter : voters()) {
      const std::string& zone = image_.find_node(voter)->zone;
      zones += zone.empty() ? "-" : zone;
    }
    std::ranges::sort(zones);
    return zones;
  }
  bool violates() const { return voters_violate_zones(image_, voters()); }

 private:
  Image image_;
  std::vector<MetadataNode> nodes_;
  std::vector<raft::PeerId> voters_{1}, learners_;
  std::int64_t now_ms_ = 0;
};

TEST_CASE("the voters are spread over the zones") {
  struct Row {
    std::string layout, zones;
  };
  for (const Row& row : std::vector<Row>{{"aabc", "abc"},
                                         {"aabbcc", "aabbc"},
                                         {"aaaaabbc", "aabbc"},
                                         {"aaabc", "abc"},
                                         {"aaaaabcd", "aabcd"},
                                         {"aaaaabbb", "aaabb"},
                                         {"aaaaaa", "aaaaa"},
                                         {"aaaa--", "--a"},
                                         {"------", "-----"}}) {
    CAPTURE(row.layout);
    const Group group(row.layout);
    CHECK(group.zones() == row.zones);
    CHECK_FALSE(group.violates());
  }
}

TEST_CASE("voters that one zone could take down are reported until they have been exchanged") {
  for (const std::string layout : {"aaabbc", "aaabc"}) {
    CAPTURE(layout);
    Group group(std::string(layout.size(), '-'));
    for (NodeId node = 1; node <= layout.size(); ++node) group.label(node, layout[node - 1]);
    CHECK(group.violates());
    group.settle();
    CHECK_FALSE(group.violates());
  }
}

TEST_CASE("voters of a zone that is down for long are replaced, and return with it") {
  Group group("aaabbbccc");
  for (const NodeId node : {7u, 8u, 9u}) group.set_online(node, false);
  CHECK(group.settle(kReplaceVoterMs - 1) == 0);
  group.settle(1);
  CHECK(group.zones() == "aaabb");
  CHECK(group.violates());
  for (const NodeId node : {7u, 8u, 9u}) group.set_online(node, true);
  group.settle();
  CHECK(group.zones() == "aabbc");
}

TEST_CASE("voters are not exchanged for the sake of zones while one of them is offline") {
  Group group("----");
  for (NodeId node = 1; node <= 4; ++node) group.label(node, "aabc"[node - 1]);
  group.set_online(3, false);
  CHECK(group.settle() == 0);
  group.set_online(3, true);
  group.settle();
  CHECK(group.zones() == "abc");
}

TEST_CASE("with three or more zones, no zone holds a majority of the voters after any history") {
  std::mt19937_64 random(andyx::test::printed_seed());
  for (int round = 0; round < 300; ++round) {
    std::string layout(3 + random() % 7, '-');
    std::ranges::generate(layout, [&] { return "aaabbcd"[random() % 7]; });
    CAPTURE(layout);
    Group group(layout);
    for (int step = 0; step < 8; ++step) {
      const auto node = static_cast<NodeId>(2 + random() % (layout.size() - 1));
      layout[node - 1] = "aaabbcd"[random() % 7];
      group.label(node, layout[node - 1]);
      group.set_online(node, random() % 3 != 0);
      group.settle(random() % 2 == 0 ? kReplaceVoterMs : 0);
    }
    for (NodeId node = 1; node <= layout.size(); ++node) group.set_online(node, true);
    group.settle();
    const std::string zones = group.zones();
    CAPTURE(zones);
    CHECK((zones.size() == 3 || zones.size() == 5));
    CHECK_FALSE(group.violates());
    if (std::set(layout.begin(), layout.end()).size() < 3) continue;
    for (const char zone : zones) CHECK(2 * std::ranges::count(zones, zone) < std::ssize(zones));
  }
}

}  // namespace
}  // namespace andyx::server::test::zone_voters_test
