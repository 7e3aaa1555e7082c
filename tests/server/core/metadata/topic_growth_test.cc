// Topics without an explicit replication factor grow to three replicas as brokers join.
#include <doctest/doctest.h>

#include "server/metadata/snapshot.h"
#include "tests/server/core/metadata/cluster_history.h"

namespace andyx::server::test::topic_growth_test {
namespace {

void raise_level(Cluster& cluster) {
  REQUIRE(cluster.apply(RaiseFeatureLevelCommand{kOldestServedLevel, {{1, 1}}}).status);
}

void add_node(Cluster& cluster, NodeId node, std::uint8_t roles = kAllRoles) {
  RegisterNodeCommand command{node, {1, node}, 1, "localhost", 6540, 0, roles};
  command.feature_level = kOldestServedLevel;
  REQUIRE(cluster.apply(command).status);
}

std::uint32_t factor_of(const Cluster& cluster, const std::string& topic) {
  return cluster.image().find_topic(topic_name(topic))->replication_factor;
}

TEST_CASE("only topics without an explicit replication factor grow, and only to three replicas") {
  Cluster cluster(1);
  REQUIRE(cluster.create("before-upgrade", 1, 0).status);
  raise_level(cluster);
  REQUIRE(cluster.create("default", 1, 0).status);
  REQUIRE(cluster.create("async", 1, 0, true).status);
  REQUIRE(cluster.wish(TopicProposal{topic_name("automatic"), 1, IfExists::kAnswer, true}).status);
  REQUIRE(cluster.create("explicit", 1, 1).status);
  CHECK(factor_of(cluster, "default") == 1);
  for (NodeId node = 2; node <= 4; ++node) {
    add_node(cluster, node);
    for (const char* topic : {"default", "async", "automatic"})
      CHECK(factor_of(cluster, topic) == std::min(node, 3u));
    for (const char* topic : {"before-upgrade", "explicit"}) CHECK(factor_of(cluster, topic) == 1);
  }
}

TEST_CASE("a growing topic stays writable: min-in-sync rises when the new replica is in sync") {
  Cluster cluster(1);
  raise_level(cluster);
  REQUIRE(cluster.create("t", 1, 0).status);
  add_node(cluster, 2);
  add_node(cluster, 3);
  const ChangeReplicasCommand add{.topic_id = 1, .version = cluster.at().version, .add = 2};
  REQUIRE(cluster.apply(add).status);
  CHECK(cluster.at().min_in_sync == 1);
  REQUIRE(cluster.join(2).status);
  CHECK(cluster.at().min_in_sync == 2);
}

TEST_CASE("min-in-sync rises with the third broker if two replicas are already in sync") {
  Cluster cluster(1);
  raise_level(cluster);
  add_node(cluster, 2);
  REQUIRE(cluster.create("t", 1, 0).status);
  CHECK(cluster.at().min_in_sync == 1);
  add_node(cluster, 3);
  CHECK(cluster.at().min_in_sync == 2);
}

TEST_CASE("setting the replication factor ends the growth, and adding partitions does not") {
  Cluster cluster(1);
  raise_level(cluster);
  add_node(cluster, 2);
  for (const char* topic : {"same", "lower", "wider"}) REQUIRE(cluster.create(topic, 1, 0).status);
  REQUIRE(cluster.wish(TopicAlteration{topic_name("same"), 0, 2}).status);
  REQUIRE(cluster.wish(TopicAlteration{topic_name("lower"), 0, 1}).status);
  REQUIRE(cluster.wish(TopicAlteration{topic_name("wider"), 4, 0}).status);
  add_node(cluster, 3);
  CHECK(factor_of(cluster, "same") == 2);
  CHECK(factor_of(cluster, "lower") == 1);
  CHECK(factor_of(cluster, "wider") == 3);
}

TEST_CASE("only brokers that stay make a topic grow, and a drain never shrinks it") {
  Cluster cluster(1);
  raise_level(cluster);
  add_node(cluster, 2);
  REQUIRE(cluster.apply(DrainNodeCommand{2, true}).status);
  REQUIRE(cluster.create("t", 1, 0).status);
  add_node(cluster, 3, kMetadataRole);
  CHECK(factor_of(cluster, "t") == 1);
  REQUIRE(cluster.apply(DrainNodeCommand{2, false}).status);
  CHECK(factor_of(cluster, "t") == 2);
  REQUIRE(cluster.apply(DrainNodeCommand{2, true}).status);
  CHECK(factor_of(cluster, "t") == 2);
}

TEST_CASE("a snapshot remembers which topics grow") {
  Cluster cluster(1);
  raise_level(cluster);
  REQUIRE(cluster.create("default", 1, 0).status);
  REQUIRE(cluster.create("explicit", 1, 1).status);
  const auto restored = decode_snapshot(encode_snapshot(cluster.image()));
  REQUIRE(restored);
  CHECK((*restored)->find_topic(topic_name("default"))->default_factor);
  CHECK_FALSE((*restored)->find_topic(topic_name("explicit"))->default_factor);
}

}  // namespace
}  // namespace andyx::server::test::topic_growth_test
