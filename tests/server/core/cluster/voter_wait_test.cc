#include "server/core/cluster/voter_wait.h"

#include <doctest/doctest.h>

namespace andyx::server::test::voter_wait_test {

using Nodes = std::vector<NodeId>;

// Returns what a probe learns from node 2.
static std::vector<Sighting> probe(const VoterWait& wait, NodeCard card, std::uint64_t now_ms) {
  card.endpoint.node = 2;
  ProbeAnswer answer{.card = std::move(card)};
  wait.describe(answer, now_ms);
  return {{.answer = decode_probe_answer(encode(answer))}};
}

TEST_CASE("the wait of the voters and its end reach other nodes, but do not circulate") {
  const Uuid cluster = Uuid::random();
  const NodeCard card{.cluster_id = cluster};
  VoterWait first, second;
  first.update({3}, cluster, {}, 0);
  first.give_up(3, 0);
  CHECK(second.update({}, cluster, probe(first, card, 0), 0) == Nodes{3});
  CHECK(second.awaited(0) == Nodes{3});

  constexpr std::uint64_t kLater = VoterWait::kValidMs;
  second.update({}, cluster, probe(first, card, kLater - 1), kLater - 1);
  CHECK(first.update({}, cluster, probe(second, card, kLater), kLater).empty());
  CHECK(first.awaited(kLater).empty());
}

TEST_CASE("a node that joins with an empty store gives itself up, unless it is foreign") {
  const Uuid cluster = Uuid::random();
  VoterWait voter, joining;
  CHECK(voter.update({2}, cluster, probe(joining, {}, 0), 0).empty());
  joining.set_joining(true);
  CHECK(voter.update({2}, cluster, probe(joining, {}, 0), 0) == Nodes{2});
  CHECK(voter.update({2}, cluster, probe(joining, {.cluster_id = Uuid::random()}, 0), 0).empty());
  CHECK(voter.update({2}, cluster, probe(joining, {.fork_of = cluster}, 0), 0).empty());
}

}  // namespace andyx::server::test::voter_wait_test
