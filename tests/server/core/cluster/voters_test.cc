#include "server/core/cluster/voters.h"

#include <doctest/doctest.h>

#include <string>

#include "server/core/metadata/metadata_peer.h"

namespace andyx::server::test {
namespace {

using Nodes = std::vector<raft::PeerId>;
using ChangeKind = VoterChange::Kind;

constexpr std::int64_t kNow = 1'000'000;
constexpr raft::PeerId kNextLife = peer_of(2, 1);

MetadataNode well(raft::PeerId node) { return {.peer = node, .alive = true, .caught_up = true}; }
MetadataNode behind(raft::PeerId node) { return {.peer = node, .alive = true}; }
MetadataNode away(raft::PeerId node, std::int64_t for_ms) {
  return {.peer = node, .caught_up = true, .away_since_ms = kNow - for_ms};
}
MetadataNode draining(raft::PeerId node) {
  return {.peer = node, .alive = true, .draining = true, .caught_up = true};
}
MetadataNode leaving(raft::PeerId node) {
  return {.peer = node, .alive = true, .caught_up = true, .leaving = true};
}

TEST_CASE("the next change of the voters") {
  struct Row {
    std::string what;
    std::vector<MetadataNode> nodes;
    Nodes voters, learners;
    std::optional<VoterChange> expected;
  };
  const std::optional<VoterChange> none;
  const std::vector<Row> rows{
      {"one node is the voter", {well(1)}, {1}, {}, none},
      {"a second one learns", {well(1), well(2)}, {1}, {}, {{ChangeKind::kAddLearner, 2}}},
      {"two nodes have one voter", {well(1), well(2)}, {1}, {2}, none},
      {"a third one learns first",
       {well(1), well(2), well(3)},
       {1},
       {2},
       {{ChangeKind::kAddLearner, 3}}},
      {"not two voters alone", {well(1), well(2), behind(3)}, {1}, {2, 3}, none},
      {"three nodes: up", {well(1), well(2), well(3)}, {1}, {2, 3}, {{ChangeKind::kPromote, 2}}},
      {"and on to three", {well(1), well(2), well(3)}, {1, 2}, {3}, {{ChangeKind::kPromote, 3}}},
      {"three are right", {well(1), well(2), well(3)}, {1, 2, 3}, {}, none},
      {"a fourth one learns",
       {well(1), well(2), well(3), well(4)},
       {1, 2, 3},
       {},
       {{ChangeKind::kAddLearner, 4}}},
      {"four nodes have three voters", {well(1), well(2), well(3), well(4)}, {1, 2, 3}, {4}, none},
      {"an offline voter loses its vote before a healthy one",
       {well(1), away(2, 5), well(3), well(4)},
       {1, 2, 3, 4},
       {},
       {{ChangeKind::kDemote, 2}}},
      {"five: up",
       {well(1), well(2), well(3), well(4), well(5)},
       {1, 2, 3},
       {4, 5},
       {{ChangeKind::kPromote, 4}}},
      {"seven nodes have five voters",
       {well(1), well(2), well(3), well(4), well(5), well(6), well(7)},
       {1, 2, 3, 4, 5},
       {6, 7},
       none},
      {"a voter that is away for a moment stays",
       {well(1), well(2), away(3, 59'999), well(4)},
       {1, 2, 3},
       {4},
       none},
      {"after a minute a learner comes in",
       {well(1), well(2), away(3, 60'000), well(4)},
       {1, 2, 3},
       {4},
       {{ChangeKind::kPromote, 4}}},
      {"which has caught up", {well(1), well(2), away(3, 60'000), behind(4)}, {1, 2, 3}, {4}, none},
      {"and then the voter that is away goes",
       {well(1), well(2), away(3, 60'000), well(4)},
       {1, 2, 3, 4},
       {},
       {{ChangeKind::kDemote, 3}}},
      {"no learner, no replacement", {well(1), well(2), away(3, 900'000)}, {1, 2, 3}, {}, none},
      {"a removed node loses its vote",
       {well(1), well(2)},
       {1, 2, 3},
       {},
       {{ChangeKind::kRemove, 3}}},
      {"two voters become one", {well(1), well(2)}, {1, 2}, {}, {{ChangeKind::kDemote, 2}}},
      {"a drain alone keeps three voters", {well(1), well(2), draining(3)}, {1, 2, 3}, {}, none},
      {"a leaving node goes first",
       {leaving(1), well(2), draining(3)},
       {1, 2, 3},
       {},
       {{ChangeKind::kDemote, 1}}},
      {"unless the majority needs it", {well(1), away(2, 5), leaving(3)}, {1, 2, 3}, {}, none},
      {"it does not wait for an offline learner",
       {well(1), well(2), leaving(3), away(4, 5)},
       {1, 2, 3},
       {4},
       {{ChangeKind::kDemote, 3}}},
      {"the only voter is replaced before it leaves",
       {leaving(1), well(2)},
       {1},
       {2},
       {{ChangeKind::kPromote, 2}}},
      {"but not by another leaving node", {leaving(1), leaving(2)}, {1}, {2}, none},
      {"a removed node goes when it is replaced",
       {well(1), well(2), well(4)},
       {1, 2, 3, 4},
       {},
       {{ChangeKind::kRemove, 3}}},
      {"a draining voter is replaced",
       {well(1), draining(2), well(3), well(4)},
       {1, 2, 3},
       {4},
       {{ChangeKind::kPromote, 4}}},
      {"and goes",
       {well(1), draining(2), well(3), well(4)},
       {1, 2, 3, 4},
       {},
       {{ChangeKind::kDemote, 2}}},
      {"of too many the highest goes, not the leader",
       {well(1), well(2), well(3), well(9)},
       {1, 2, 3, 9},
       {},
       {{ChangeKind::kDemote, 3}}},
      {"a learner that was removed goes", {well(1)}, {1}, {2}, {{ChangeKind::kRemove, 2}}},
      {"a node that is away learns later", {well(1), away(2, 5)}, {1}, {}, none},
      {"a peer whose node began another life goes",
       {well(1), well(kNextLife), well(3)},
       {1, 2, 3},
       {},
       {{ChangeKind::kRemove, 2}}},
      {"but not where no majority is left without it",
       {well(1), well(kNextLife), away(3, 5)},
       {1, 2, 3},
       {kNextLife},
       {{ChangeKind::kPromote, kNextLife}}},
      {"the peer of the next life is taken in anew",
       {well(1), well(kNextLife), well(3)},
       {1, 3},
       {},
       {{ChangeKind::kAddLearner, kNextLife}}},
      {"and becomes a voter",
       {well(1), well(kNextLife), well(3)},
       {1, 3},
       {kNextLife},
       {{ChangeKind::kPromote, kNextLife}}},
      {"a demotion leaves a majority alive",
       {well(9), away(2, 5), away(3, 5), well(4)},
       {9, 2, 3, 4},
       {},
       {{ChangeKind::kDemote, 3}}},
      {"a draining voter that the majority needs keeps its vote",
       {well(9), away(2, 5), away(3, 5), draining(4)},
       {9, 2, 3, 4},
       {},
       none},
  };
  for (const Row& row : rows) {
    CAPTURE(row.what);
    const raft::PeerId self = row.nodes.back().peer == 9 || row.nodes.front().peer == 9 ? 9 : 1;
    const auto change = next_voter_change(row.nodes, row.voters, row.learners, self, kNow);
    CHECK(change == row.expected);
  }
}

TEST_CASE("step by step the voters become an odd number, and stay it") {
  for (raft::PeerId count = 1; count <= 7; ++count) {
    std::vector<MetadataNode> nodes;
    for (raft::PeerId node = 1; node <= count; ++node) nodes.push_back(well(node));
    Nodes voters{1}, learners;
    int steps = 0;
    while (const auto change = next_voter_change(nodes, voters, learners, 1, kNow)) {
      REQUIRE(++steps < 50);
      std::erase(voters, change->peer);
      std::erase(learners, change->peer);
      if (change->kind == ChangeKind::kPromote) voters.push_back(change->peer);
      if (change->kind == ChangeKind::kAddLearner) learners.push_back(change->peer);
    }
    CAPTURE(count);
    CHECK(voters.size() == (count >= 5 ? 5 : count >= 3 ? 3 : 1));
    CHECK(voters.size() + learners.size() == count);
  }
}

}  // namespace
}  // namespace andyx::server::test
