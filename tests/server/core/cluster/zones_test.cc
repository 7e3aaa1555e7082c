// Replicas are spread over zones when they are placed, and stay spread through drains, changes of
// the replication factor, balancing and outages.
#include "server/core/cluster/zones.h"

#include <doctest/doctest.h>

#include <random>

#include "protocol/base/limits.h"
#include "server/core/cluster/convergence.h"
#include "tests/integration/support/environment.h"
#include "tests/seed.h"
#include "tests/server/core/cluster/running_core.h"

namespace andyx::server::test::zones_test {
namespace {

// Each letter of `layout` is the zone of one node; '-' means none.
class ZonedCluster : public RunningCore {
 public:
  explicit ZonedCluster(const std::string& layout) : RunningCore(1) {
    REQUIRE(cluster.apply(RaiseFeatureLevelCommand{kOldestServedLevel, {{1, 1}}}).status);
    label(1, layout.front());
    for (const char zone : layout.substr(1)) add_node(zone);
  }

  void add_node(char zone) {
    const auto node = static_cast<NodeId>(image().nodes.size() + 1);
    RegisterNodeCommand command{node, {1, node}, 1, "localhost", 6540};
    command.feature_level = kOldestServedLevel;
    order(command);
    label(node, zone);
    beating.insert(node);
  }
  void label(NodeId node, char zone) {
    order(SetNodeZoneCommand{node, 1, zone == '-' ? "" : std::string(1, zone)});
  }
  void order(const Wish& wish) {
    REQUIRE(cluster.wish(wish).status);
    publish();
  }
  void create(std::uint32_t partitions, std::uint32_t factor, bool async = false) {
    order(TopicProposal{.name = topic_name("t" + std::to_string(image().next_topic_id)),
                        .partitions = partitions,
                        .replication_factor = factor,
                        .async = async});
  }
  void stop(std::initializer_list<NodeId> nodes) {
    for (const NodeId node : nodes) beating.erase(node);
    run(2'000);
  }

  // Runs until the controller has been idle for longer than any of its pauses.
  void settle() {
    for (int round = 0; round < 100; ++round) {
      const std::size_t before = tags.size();
      run(7'000);
      if (tags.size() == before) return;
    }
    FAIL("the controller never stops moving replicas");
  }

  const Image& image() const { return cluster.image(); }
  std::size_t replica_changes() const {
    return static_cast<std::size_t>(std::ranges::count_if(
        tags, [](const std::string& tag) { return tag.starts_with("copies of"); }));
  }
  // Returns the zones of a partition's replicas in alphabetical order, such as "aab".
  std::string zones_of(const PartitionRecord& partition) const {
    std::string zones;
    for (const NodeId node : partition.replicas) {
      const std::string& zone = image().find_node(node)->zone;
      zones += zone.empty() ? "-" : zone;
    }
    std::ranges::sort(zones);
    return zones;
  }
  // Returns the distinct results of zones_of() for all partitions, separated by spaces.
  std::string spreads() const {
    std::set<std::string> distinct;
    for (const Topic& topic : image().topics_by_id) {
      for (const PartitionRecord& partition : topic.partitions())
        distinct.insert(zones_of(partition));
    }
    std::string text;
    for (const std::string& zones : distinct) text += (text.empty() ? "" : " ") + zones;
    return text;
  }
};

TEST_CASE("new partitions get one replica in each zone, and the nodes of a zone share them") {
  ZonedCluster zoned("aabbcc");
  zoned.create(12, 3);
  CHECK(zoned.spreads() == "abc");
  for (NodeId node = 1; node <= 6; ++node) {
    CHECK(zoned.image().loads.of(node).copies == 6);
    CHECK(zoned.image().loads.of(node).mains == 2);
  }
}

TEST_CASE("the spread takes precedence over even load, and balancing leaves it alone") {
  struct Row {
    std::string layout;
    std::uint32_t factor;
    std::string spreads;
  };
  for (const Row& row : std::vector<Row>{{"aaaabc", 3, "abc"},
                                         {"aaabbb", 3, "aab abb"},
                                         {"aaaaab", 2, "ab"},
                                         {"aaabbbc", 5, "aabbc"},
                                         {"aaaa", 3, "aaa"},
                                         {"aaaa--", 3, "--a"}}) {
    CAPTURE(row.layout);
    ZonedCluster zoned(row.layout);
    zoned.create(24, row.factor);
    CHECK(zoned.spreads() == row.spreads);
    zoned.settle();
    CHECK(zoned.spreads() == row.spreads);
    CHECK(count_zone_violations(zoned.image()) == 0);
  }
}

TEST_CASE("labeling the first node moves nothing") {
  ZonedCluster zoned("------");
  zoned.create(12, 3);
  zoned.label(1, 'a');
  zoned.settle();
  CHECK(zoned.replica_changes() == 0);
}

TEST_CASE("labeling a running cluster spreads its replicas, unless balancing is paused") {
  for (const bool async : {false, true}) {
    CAPTURE(async);
    ZonedCluster zoned("------");
    // Neighbors share partitions, and will share zones.
    TopicProposal topic{
        .name = topic_name("t1"), .partitions = 12, .replication_factor = 3, .async = async};
    for (NodeId i = 0; i < 36; ++i) topic.placement.push_back(1 + (i / 3 + i % 3) % 6);
    zoned.order(topic);
    zoned.order(PauseBalancingCommand{true});
    for (NodeId node = 1; node <= 6; ++node) zoned.label(node, "aabbcc"[node - 1]);
    std::uint32_t in_two_zones = 0;
    for (const PartitionRecord& p : zoned.image().find_topic(TopicId{1})->partitions())
      in_two_zones += zoned.zones_of(p) != "abc";
    REQUIRE(in_two_zones > limits::kMaxMoves);
    zoned.settle();
    CHECK(zoned.replica_changes() == 0);

    zoned.order(PauseBalancingCommand{false});
    zoned.catching_up = false;
    zoned.run(10'000);
    CHECK(zoned.core.moving() == in_two_zones);
    CHECK(count_zone_violations(zoned.image()) == in_two_zones);
    zoned.catching_up = true;
    zoned.settle();
    CHECK(zoned.spreads() == "abc");
    CHECK(count_zone_violations(zoned.image()) == 0);
    CHECK(zoned.refusals.empty());
  }
}

TEST_CASE("a new node takes over replicas from its own zone only") {
  ZonedCluster zoned("abc");
  zoned.create(12, 3);
  zoned.add_node('a');
  zoned.settle();
  CHECK(zoned.spreads() == "abc");
  CHECK(zoned.image().loads.of(4).copies == 6);
}

TEST_CASE("a drain and a changed replication factor keep the spread without further moves") {
  ZonedCluster zoned("aabbcc");
  zoned.order(PauseBalancingCommand{true});
  zoned.create(12, 1);
  for (const std::uint32_t factor : {3u, 6u, 3u}) {
    zoned.order(TopicAlteration{topic_name("t1"), 0, factor});
    zoned.settle();
    CHECK(zoned.spreads() == (factor == 3 ? "abc" : "aabbcc"));
  }
  zoned.order(DrainNodeCommand{3, true});
  zoned.settle();
  CHECK(zoned.image().loads.of(3).copies == 0);
  CHECK(zoned.spreads() == "abc");
}

TEST_CASE("a replication factor that rises during a move is reached") {
  ZonedCluster zoned("abc");
  zoned.create(1, 1);
  zoned.order(PartitionMove{.topic = topic_name("t1"), .partition = 0, .from = 1, .to = 2});
  zoned.order(TopicAlteration{topic_name("t1"), 0, 3});
  zoned.settle();
  CHECK(zoned.spreads() == "abc");
  CHECK(zoned.cluster.at().moving_from == 0);
  CHECK(zoned.refusals.empty());
}

TEST_CASE("a whole zone can be drained") {
  ZonedCluster zoned("aabbc");
  zoned.create(8, 3);
  zoned.order(DrainNodeCommand{5, true});
  zoned.settle();
  CHECK(zoned.spreads() == "aab abb");
  CHECK(count_zone_violations(zoned.image()) == 0);
}

TEST_CASE("a drain waits for a restarting node of its zone, but not indefinitely") {
  ZonedCluster zoned("aabbcc");
  zoned.order(DrainNodeCommand{4, true});
  zoned.create(4, 3);
  zoned.order(DrainNodeCommand{4, false});
  zoned.stop({4});
  zoned.order(DrainNodeCommand{3, true});
  zoned.run(kWaitForZoneMs / 2);
  CHECK(zoned.image().loads.of(3).copies == 4);
  zoned.run(kWaitForZoneMs);
  CHECK(zoned.image().loads.of(3).copies == 0);
  CHECK(count_zone_violations(zoned.image()) == 4);
  zoned.beating.insert(4);
  zoned.settle();
  CHECK(zoned.spreads() == "abc");
}

TEST_CASE("a zone that is down leaves every partition writable and causes no copying") {
  ZonedCluster zoned("aabbcc");
  zoned.create(12, 3);
  zoned.stop({5, 6});
  zoned.run(300'000);
  for (const PartitionRecord& p : zoned.image().find_topic(TopicId{1})->partitions()) {
    CHECK(p.main != 0);
    CHECK(p.in_sync.size() >= p.min_in_sync);
  }
  zoned.beating.insert({5, 6});
  zoned.settle();
  CHECK(zoned.replica_changes() == 0);
}

TEST_CASE("a topic that is created while a zone is down is spread when the zone returns") {
  ZonedCluster zoned("aabbcc");
  zoned.stop({5, 6});
  zoned.create(12, 3);
  zoned.settle();
  CHECK(zoned.spreads() == "aab abb");
  CHECK(count_zone_violations(zoned.image()) == 12);
  CHECK(zoned.replica_changes() == 0);
  zoned.beating.insert({5, 6});
  zoned.settle();
  CHECK(zoned.spreads() == "abc");
}

TEST_CASE("missing replicas are created before replicas move between zones") {
  ZonedCluster zoned("aabb");
  zoned.create(8, 3);
  zoned.create(8, 1);
  zoned.add_node('c');
  zoned.order(TopicAlteration{topic_name("t2"), 0, 2});
  Unsettled unsettled;
  unsettled.update(zoned.cluster.shared());
  const ClusterView view;
  MoveSlots slots(unsettled, view);
  const std::vector<Wish> steps = converge(unsettled, slots, view, zoned.now, 100, true);
  REQUIRE(steps.size() == 8);
  for (const Wish& step : steps) CHECK(step.get<ChangeReplicasCommand>().topic_id == 2);
}

TEST_CASE("an invalid zone name is rejected and changes nothing") {
  ZonedCluster zoned("a");
  for (const std::string& name :
       {std::string("a b"), std::string("a\n"), std::string("a\0b", 3), std::string("\x1b[2J"),
        std::string("z\xc3\xbcrich"), std::string(kMaxZoneNameBytes + 1, 'x')}) {
    CHECK(code_of(zoned.cluster.apply(SetNodeZoneCommand{1, 1, name})) == ErrorCode::kBadArgument);
    RegisterNodeCommand registration{2, {1, 2}, 1, "localhost", 6540};
    registration.feature_level = kOldestServedLevel;
    registration.zone = name;
    CHECK(code_of(zoned.cluster.apply(registration)) == ErrorCode::kBadArgument);
  }
  CHECK(zoned.image().nodes.size() == 1);
  CHECK(zoned.image().find_node(1)->zone == "a");
  CHECK(check_zone_name("EU_west-1.a"));
  CHECK(check_zone_name(std::string(kMaxZoneNameBytes, 'x')));
}

// Returns the number of pairs of `nodes` that share a zone. It does not use ZoneMap.
std::size_t pairs_in_one_zone(const Image& image, const std::vector<NodeId>& nodes) {
  std::map<std::string, std::size_t> seen;
  std::size_t pairs = 0;
  for (const NodeId node : nodes) {
    const std::string& zone = image.find_node(node)->zone;
    if (!zone.empty()) pairs += seen[zone]++;
  }
  return pairs;
}

// Tries every set of `size` brokers that are not draining.
std::size_t fewest_possible_pairs(const Image& image, std::size_t size) {
  const std::vector<NodeId> brokers = staying_nodes(image, kBrokerRole);
  std::size_t fewest = size * size;
  for (unsigned mask = 0; mask < 1u << brokers.size(); ++mask) {
    std::vector<NodeId> set;
    for (std::size_t i = 0; i < brokers.size(); ++i) {
      if ((mask >> i & 1) != 0) set.push_back(brokers[i]);
    }
    if (set.size() == size) fewest = std::min(fewest, pairs_in_one_zone(image, set));
  }
  return fewest;
}

TEST_CASE("after random operations the controller comes to rest at the best possible spread") {
  std::mt19937_64 random(andyx::test::printed_seed());
  const auto pick = [&](std::size_t below) { return static_cast<std::uint32_t>(random() % below); };
  const auto any_zone = [&] { return "aaabbcd-"[pick(8)]; };
  const std::uint64_t rounds = andyx::test::environment_number("ANDYX_ROUNDS", 60);
  for (std::uint64_t round = 0; round < rounds; ++round) {
    CAPTURE(round);
    std::string layout(6, '-');
    std::ranges::generate(layout, any_zone);
    ZonedCluster zoned(layout);
    zoned.create(1 + pick(8), 1 + pick(5));
    NodeId draining = 1;
    for (int step = 0; step < 12; ++step) {
      const NodeId node = 2 + pick(zoned.image().nodes.size() - 1);  // node 1 is the controller
      switch (pick(7)) {
        case 0:
          if (zoned.image().nodes.size() < 9) zoned.add_node(any_zone());
          break;
        case 1:
          zoned.label(node, any_zone());
          break;
        case 2:
          if (zoned.beating.erase(node) == 0 || zoned.beating.size() < 3)
            zoned.beating.insert(node);
          break;
        case 3:
          zoned.order(DrainNodeCommand{draining, false});
          zoned.order(DrainNodeCommand{draining = node, true});
          break;
        case 4:
          zoned.order(TopicAlteration{topic_name("t1"), 0, 1 + pick(5)});
          break;
        case 5:
          zoned.create(1 + pick(8), 1 + pick(5), pick(4) == 0);
          break;
        default:
          zoned.catching_up = !zoned.catching_up;
      }
      zoned.run(std::int64_t{300} * pick(25));
    }
    for (const NodeRecord& node : zoned.image().nodes) zoned.beating.insert(node.id);
    zoned.catching_up = true;
    zoned.settle();

    const Image& image = zoned.image();
    CHECK(count_zone_violations(image) == 0);
    for (const Topic& topic : image.topics_by_id) {
      const std::size_t fewest = fewest_possible_pairs(image, topic.replication_factor);
      for (const PartitionRecord& p : topic.partitions()) {
        CAPTURE(zoned.zones_of(p));
        CHECK(p.replicas.size() == topic.replication_factor);
        CHECK(pairs_in_one_zone(image, p.replicas) == fewest);
      }
    }
  }
}

}  // namespace
}  // namespace andyx::server::test::zones_test
