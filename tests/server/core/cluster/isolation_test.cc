#include "server/core/cluster/isolation.h"

#include <doctest/doctest.h>

namespace andyx::server::test::isolation_test {
namespace {

using Nodes = std::vector<NodeId>;

Sighting silent(NodeId node) { return {.expected_node = node}; }
Sighting stopped(NodeId node) { return {.expected_node = node, .refused = true}; }
Sighting responding(NodeId node, bool has_controller) {
  Sighting sighting{.expected_node = node};
  sighting.answer.emplace().card.has_controller = has_controller;
  return sighting;
}

// Node 5 is only a broker, and node 6 is only a metadata node.
Image members() {
  Image image;
  for (NodeId id = 1; id <= 6; ++id) {
    NodeRecord node;
    node.id = id;
    node.roles = kAllRoles;
    if (id > 4) node.roles = id == 5 ? kBrokerRole : kMetadataRole;
    image.nodes.put(std::make_shared<const NodeRecord>(node));
  }
  return image;
}

Nodes successors_after(const std::vector<Sighting>& sightings) {
  NodeIsolation isolation(10);
  CHECK_FALSE(isolation.probed(members(), sightings, 0));
  const bool disconnects = isolation.probed(members(), sightings, 10);
  CHECK(disconnects != isolation.successors().empty());
  return isolation.successors();
}

TEST_CASE("a node is isolated only if another broker may have a controller") {
  CHECK(successors_after({responding(2, false), silent(3), silent(4)}) == Nodes{3, 4});
  CHECK(successors_after({responding(5, true), stopped(6)}) == Nodes{5});
  CHECK(successors_after({stopped(2), stopped(3)}).empty());
  CHECK(successors_after({responding(2, false), silent(5)}).empty());
  CHECK(successors_after({responding(2, false), silent(6)}).empty());
  CHECK(successors_after({silent(0)}).empty());
}

TEST_CASE("a node stays isolated between disconnects, and waits again after an interruption") {
  NodeIsolation isolation(10);
  for (std::uint64_t now_ms = 0; now_ms < 25; ++now_ms) {
    CHECK(isolation.probed(members(), {silent(2)}, now_ms) == (now_ms == 10 || now_ms == 20));
    CHECK(isolation.successors().empty() == (now_ms < 10));
  }
  CHECK_FALSE(isolation.probed(members(), {stopped(2)}, 30));
  CHECK_FALSE(isolation.probed(members(), {silent(2)}, 40));
  CHECK(isolation.successors().empty());
}

}  // namespace
}  // namespace andyx::server::test::isolation_test
