// What the metadata keeps of deleted topics and removed nodes.
#include <doctest/doctest.h>

#include "server/core/metadata/deleted_topics.h"
#include "server/core/metadata/removed_nodes.h"
#include "server/metadata/recovered_image.h"
#include "server/metadata/snapshot.h"
#include "tests/server/core/cluster/running_core.h"

namespace andyx::server::test::identities_after_deletion_test {
namespace {

struct AtLevel : Cluster {
  explicit AtLevel(FeatureLevel level = kOldestServedLevel) : Cluster(2) {
    REQUIRE(apply(RaiseFeatureLevelCommand{level, {{1, 1}, {2, 1}}}).status);
  }

  // Returns the first epoch of the topic.
  MainEpoch create_and_delete(const std::string& name) {
    const auto topic = static_cast<TopicId>(create(name, 1, 1).result);
    const MainEpoch epoch = at(topic).main_epoch;
    REQUIRE(apply(DeleteTopicCommand{topic}).status);
    return epoch;
  }
};

TEST_CASE("the epochs of a topic name rise, also after its deletion has been forgotten") {
  AtLevel cluster;
  CHECK(cluster.create_and_delete("again") == 1);
  CHECK(cluster.create_and_delete("again") == 2);
  for (std::size_t i = 0; i < 4 * kMaxDeletedTopics; ++i)
    cluster.create_and_delete("other-" + std::to_string(i));
  CHECK(cluster.image().deleted_topics.size() == kMaxDeletedTopics);
  const MainEpoch epoch = cluster.create_and_delete("again");
  CHECK(epoch > 2);
  CHECK(epoch < 10);

  const auto decoded = decode_snapshot(encode_snapshot(cluster.image()));
  REQUIRE(decoded);
  CHECK((*decoded)->hash() == cluster.image().hash());
  const auto recovered = recovered_image(cluster.image(), {.group = 9, .alone = {}});
  CHECK(first_main_epoch(*recovered, *TopicName::parse("lost")) > epoch + kLostEpochs);
}

TEST_CASE("a directory has one node id, and keeps it if an earlier second one is removed") {
  AtLevel cluster(FeatureLevel{2});
  RegisterNodeCommand second{.node_id = 3,
                             .disk_id = cluster.image().find_node(2)->disk_id,
                             .incarnation = 1,
                             .host = "host",
                             .port = 1,
                             .feature_level = kSupportedFeatureLevel};
  REQUIRE(cluster.apply(second).status);
  REQUIRE(
      cluster.apply(RaiseFeatureLevelCommand{kOldestServedLevel, {{1, 1}, {2, 1}, {3, 1}}}).status);
  REQUIRE(cluster.apply(RemoveNodeCommand{3}).status);
  CHECK(cluster.image().removed_nodes.size() == 0);
  CHECK(code_of(cluster.apply(second)) == ErrorCode::kNodeConflict);
}

TEST_CASE("the directory of a removed node cannot register, but an empty one can have its id") {
  AtLevel cluster;
  const Uuid disk_id = cluster.image().find_node(2)->disk_id;
  REQUIRE(cluster.apply(RemoveNodeCommand{2}).status);
  RegisterNodeCommand again{.node_id = 2,
                            .disk_id = disk_id,
                            .incarnation = 9,
                            .host = "host",
                            .port = 1,
                            .feature_level = kSupportedFeatureLevel,
                            .new_peer = true};
  CHECK(code_of(cluster.apply(again)) == ErrorCode::kNodeConflict);
  const auto decoded = decode_snapshot(encode_snapshot(cluster.image()));
  REQUIRE(decoded);
  CHECK(last_removed_node(**decoded, 2).value_or(RemovedNode{}).disk_id == disk_id);
  CHECK(
      recovered_image(**decoded, {.group = 9, .alone = {}, .survivor = 2})->removed_nodes.empty());
  again.disk_id = {.hi = 99, .lo = 99};
  REQUIRE(cluster.apply(again).status);
  CHECK(cluster.image().find_node(2)->peer_life == 1);
}

TEST_CASE("entries below feature level 3 remember no deleted topic and no removed node") {
  AtLevel cluster(FeatureLevel{2});
  cluster.create_and_delete("again");
  CHECK(cluster.create_and_delete("again") == 1);
  REQUIRE(cluster.apply(NodeLostCommand{.node_id = 2, .incarnation = 1}).status);
  REQUIRE(cluster.apply(RemoveNodeCommand{2}).status);
  CHECK(cluster.image().removed_nodes.empty());
  CHECK(cluster.image().deleted_topics.empty());
}

}  // namespace
}  // namespace andyx::server::test::identities_after_deletion_test
