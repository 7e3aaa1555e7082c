// Each condition in the status of a cluster has its own code, which ends with its remedy.
#include "server/core/cluster/cluster_problems.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <functional>

#include "server/core/cluster/cluster_status.h"
#include "server/core/cluster/problem_kinds.h"
#include "server/core/metadata/problem_mutes.h"
#include "tests/server/core/metadata/cluster_history.h"

namespace andyx::server::test::cluster_problems_test {
namespace {

// A healthy cluster of three voters, with one partition that has a replica on each.
struct Observed {
  Image image;
  ClusterFacts facts{.controller = 1, .voters = {1, 2, 3}, .self = 1};
  PartitionRecord partition;

  Observed() {
    Cluster cluster(3);
    REQUIRE(cluster.create("secret", 1, 3).status);
    image = cluster.image();
    image.feature_level = kSupportedFeatureLevel;
    partition = cluster.at();
    for (const NodeId id : facts.voters) {
      facts.reports[id] = {};
      change(id, [](NodeRecord& node) { node.peer_port = 7'000; });
    }
  }

  void change(NodeId id, const std::function<void(NodeRecord&)>& edit) {
    NodeRecord node = *image.find_node(id);
    edit(node);
    image.nodes.put(std::make_shared<const NodeRecord>(std::move(node)));
  }
  void set(NodeId id, bool NodeRecord::* flag, bool value) {
    change(id, [=](NodeRecord& node) { node.*flag = value; });
  }
  void add_node(NodeId id) {
    NodeRecord node = *image.find_node(1);
    node.id = id;
    node.draining = false;
    image.nodes.put(std::make_shared<const NodeRecord>(std::move(node)));
    facts.reports[id] = {};
  }
  void listen(NodeId id, std::vector<KafkaListener> listeners) {
    change(id, [&](NodeRecord& node) { node.kafka_listeners = listeners; });
  }
  // Puts node 4, which holds nothing, into another zone than the others.
  void split_zones(bool is_split) {
    add_node(4);
    for (const NodeId id : {1U, 2U, 3U, 4U})
      change(id, [=](NodeRecord& node) { node.zone = is_split && id == 4 ? "b" : "a"; });
  }
  NodeId follower() const { return (partition.main % 3) + 1; }
  std::vector<PartitionId> partition_if(bool is_listed) const {
    return is_listed ? std::vector{partition.partition_id} : std::vector<PartitionId>{};
  }

  ClusterSummary summary() const { return summarize(image, count_partitions(image), facts); }
  Problems listed(Problems reported) const {
    ClusterCondition cluster{.controller = facts.controller, .problems = std::move(reported)};
    for (const NodeRecord& node : image.nodes)
      cluster.nodes.push_back({node.id, "host", std::string(status_word(node, facts)), node.alive});
    Problems all = cluster_problems(cluster, {}, image, 0);
    apply_mutes(all, image, 0);
    return all;
  }
  Problems listed() const { return listed(summary().problems); }
  void mute(const ProblemMute& one) { REQUIRE(MuteProblemsCommand{{one}}.apply(image, 0).status); }
  void mute_by_id(const Problem& one) {
    mute({.problem = one.id(),
          .until_us = 100,
          .covers_errors = one.is_error,
          .fingerprint = one.fingerprint()});
  }
};

struct Condition {
  const ProblemKind* kind;
  void (*set)(Observed& cluster, bool is_on);  // It follows the remedy if `is_on` is false.
};

template <const ProblemKind* Kind>
constexpr Condition reported_disk() {
  return {Kind, [](Observed& c, bool on) {
            c.facts.reports[2].disk_problems.assign(
                on ? 1 : 0, node_problem(*Kind, 2, "reports on /secret", "/secret"));
          }};
}

constexpr std::array kConditions{
    Condition{&problems::kNodeNotReady,
              [](Observed& c, bool on) {
                c.facts.hold.reset();
                if (on) c.facts.hold = Error{.code = ErrorCode::kWrongCluster, .message = "secret"};
              }},
    Condition{&problems::kNodeStopping,
              [](Observed& c, bool on) { c.facts.reports[2].stopping = on; }},
    Condition{&problems::kNodeDemoted,
              [](Observed& c, bool on) { c.set(2, &NodeRecord::demoted_by_operator, on); }},
    Condition{&problems::kNodeDrained,
              [](Observed& c, bool on) {
                c.add_node(4);
                c.set(4, &NodeRecord::draining, on);
              }},
    Condition{&problems::kDrainBlocked,
              [](Observed& c, bool on) {
                if (!on) c.add_node(4);
                c.set(2, &NodeRecord::draining, true);
              }},
    Condition{&problems::kDrainWaiting,
              [](Observed& c, bool on) {
                c.add_node(4);
                c.set(c.partition.main, &NodeRecord::draining, true);
                c.facts.reports[c.follower()].unready_indexes = c.partition_if(on);
              }},
    Condition{&problems::kNodeLeftBehind,
              [](Observed& c, bool on) {
                c.set(3, &NodeRecord::alive, !on);
                c.set(3, &NodeRecord::left_behind, on);
              }},
    Condition{&problems::kReplacementAwaited,
              [](Observed& c, bool on) {
                c.set(3, &NodeRecord::alive, !on);
                c.set(3, &NodeRecord::replaceable, on);
              }},
    Condition{&problems::kMetadataDiverged,
              [](Observed& c, bool on) {
                c.facts.astray.clear();
                if (on) c.facts.astray[2] = "has other metadata";
              }},
    Condition{
        &problems::kMetadataStopped,
        [](Observed& c, bool on) { c.facts.reports[2].metadata_stopped = on ? "secret" : ""; }},
    Condition{
        &problems::kStorageStopped,
        [](Observed& c, bool on) { c.facts.reports[2].storage_problem = on ? "/secret" : ""; }},
    reported_disk<&problems::kDiskFailed>(),
    reported_disk<&problems::kDiskFull>(),
    reported_disk<&problems::kDiskSlow>(),
    reported_disk<&problems::kDiskCorrupt>(),
    reported_disk<&problems::kDiskDraining>(),
    reported_disk<&problems::kDiskDrained>(),
    reported_disk<&problems::kSortingBehind>(),
    reported_disk<&problems::kReplicasOffline>(),
    reported_disk<&problems::kLogsKept>(),
    reported_disk<&problems::kMetadataKept>(),
    reported_disk<&problems::kCopiesKept>(),
    Condition{&problems::kReplicasDamaged,
              [](Observed& c, bool on) { c.facts.reports[2].damaged = c.partition_if(on); }},
    Condition{
        &problems::kKeyIndexBuilding,
        [](Observed& c, bool on) { c.facts.reports[2].unready_indexes = c.partition_if(on); }},
    Condition{&problems::kKeyIndexFailing,
              [](Observed& c, bool on) {
                NodeReport& report = c.facts.reports[2];
                report.unready_indexes = report.failing_indexes = c.partition_if(on);
              }},
    Condition{&problems::kSingleVoter,
              [](Observed& c, bool on) {
                c.change(3, [on](NodeRecord& node) { node.roles = on ? kBrokerRole : kAllRoles; });
                c.facts.voters = on ? std::vector<NodeId>{1} : std::vector<NodeId>{1, 2, 3};
              }},
    Condition{&problems::kVotersJoining,
              [](Observed& c, bool on) {
                c.facts.voters = on ? std::vector<NodeId>{1} : std::vector<NodeId>{1, 2, 3};
              }},
    Condition{&problems::kVotersOffline,
              [](Observed& c, bool on) { c.facts.findings[3].lacks_raft = on; }},
    Condition{&problems::kNodeUnreported,
              [](Observed& c, bool on) {
                c.facts.reports[3] = {};
                if (on) c.facts.reports.erase(3);
              }},
    Condition{&problems::kUpgradeHeld,
              [](Observed& c, bool on) {
                c.facts.reports[2].holds_upgrade = true;
                c.image.feature_level = on ? kOldestServedLevel : kSupportedFeatureLevel;
              }},
    Condition{&problems::kUpgradeIncomplete,
              [](Observed& c, bool on) {
                c.image.feature_level = kOldestServedLevel;
                c.facts.reports[2].feature_level =
                    on ? c.image.feature_level : kSupportedFeatureLevel;
              }},
    Condition{&problems::kKafkaAddressShared,
              [](Observed& c, bool on) {
                c.listen(1, {{"default", "first", 9092}});
                c.listen(2, {{"default", on ? "first" : "second", 9092}});
              }},
    Condition{&problems::kKafkaListenerMissing,
              [](Observed& c, bool on) {
                c.listen(1, {{"external", "first", 9092}});
                c.listen(2, {{on ? "default" : "external", "second", 9092}});
              }},
    Condition{&problems::kReplicaZonesUneven, [](Observed& c, bool on) { c.split_zones(on); }},
    Condition{&problems::kVoterZonesUneven, [](Observed& c, bool on) { c.split_zones(on); }}};

Problem with_code(const Problems& all, std::string_view code) {
  const auto found = std::ranges::find(all, code, &Problem::code);
  REQUIRE(found != all.end());
  return *found;
}

// Runs `check` on a cluster that has the condition, for each of them.
void for_each_condition(const std::function<void(Observed&, const Condition&)>& check) {
  for (const Condition& condition : kConditions) {
    INFO(std::string(condition.kind->code));
    Observed cluster;
    REQUIRE(cluster.listed().empty());
    condition.set(cluster, true);
    check(cluster, condition);
  }
}

TEST_CASE("each code of the status is listed until its remedy is followed") {
  for (const ProblemKind* kind : problems::kAll) {
    INFO(std::string(kind->code));
    if (kind->origin == ProblemOrigin::kCluster &&
        (kind->describes_node || kind->concerns_only_operators))
      CHECK(std::ranges::count(kConditions, kind, &Condition::kind) == 1);
  }
  for_each_condition([](Observed& cluster, const Condition& condition) {
    const Problem found = with_code(cluster.listed(), condition.kind->code);
    CHECK(found.remedy == condition.kind->remedy);
    CHECK(std::ranges::count(cluster.summary().notes, found.summary) == 1);
    condition.set(cluster, false);
    CHECK(cluster.listed().empty());
  });
}

TEST_CASE("a stored mute of node_note or cluster_note mutes nothing") {
  for_each_condition([](Observed& cluster, const Condition& condition) {
    for (const char* problem : {"node_note", "node_note:2", "cluster_note"})
      cluster.mute({problem, 100, true});
    CHECK(list_mutes(cluster.image).size() == 3);
    CHECK(with_code(cluster.listed(), condition.kind->code).muted_until_us == 0);
  });
}

TEST_CASE_FIXTURE(Observed, "an upgrade to the oldest served level is never held") {
  image.feature_level = FeatureLevel{};
  facts.reports[2].holds_upgrade = true;
  CHECK_FALSE(summary().upgrade_held);
}

TEST_CASE_FIXTURE(Observed, "the mute of stopped metadata does not hide stopped storage") {
  facts.reports[2].metadata_stopped = facts.reports[2].storage_problem = "a cause";
  mute({std::string(problems::kMetadataStopped.code), 100, true});
  CHECK(with_code(listed(), problems::kMetadataStopped.code).muted_until_us == 100);
  CHECK(with_code(listed(), problems::kStorageStopped.code).muted_until_us == 0);
}

TEST_CASE("a tenant sees only the errors of nodes, and none of their details") {
  for_each_condition([](Observed& cluster, const Condition& condition) {
    Problems all = cluster.listed();
    const auto errors = std::ranges::count(all, true, &Problem::is_error);
    hide_node_details(all);
    CHECK(std::ranges::count(all, true, &Problem::is_error) == errors);
    for (const Problem& one : all) {
      CHECK(one.tenant.empty());
      CHECK((one.is_error || !condition.kind->describes_node));
      CHECK_FALSE((one.id() + one.summary).contains("secret"));
      for (const std::string& effect : one.effects) CHECK_FALSE(effect.contains("secret"));
    }
  });
}

TEST_CASE("a muted offline node hides only what it always causes") {
  Cluster cluster(3);
  REQUIRE(cluster.create("triple", 1, 3).status);
  const NodeId main = cluster.at().main, lost = (main % 3) + 1, third = (lost % 3) + 1;
  REQUIRE(cluster.propose({main, third}).status);
  std::string_view revealed;
  SUBCASE("its own replicas") {}
  SUBCASE("a partition without a main") {
    REQUIRE(cluster.create("single", 3, 1).status);
    revealed = problems::kPartitionsUnavailable.code;
  }
  SUBCASE("a replica on another node") {
    REQUIRE(cluster.propose({main}).status);
    revealed = problems::kUnderReplicated.code;
  }
  REQUIRE(cluster.lose(lost).status);
  Observed observed;
  observed.image = cluster.image();
  observed.image.feature_level = kSupportedFeatureLevel;
  REQUIRE(observed.listed().size() == 1);
  observed.mute_by_id(with_code(observed.listed(), problems::kNodeOffline.code));
  Problems all = observed.listed();
  std::erase_if(all, [](const Problem& one) { return one.muted_until_us != 0; });
  REQUIRE(all.size() == (revealed.empty() ? 0 : 1));
  if (!revealed.empty()) CHECK(all.front().code == revealed);
}

TEST_CASE_FIXTURE(Observed, "a failed disk includes its unusable replicas unless it is muted") {
  facts.reports[2].disk_problems = {node_problem(problems::kDiskFailed, 2, "has lost /a", "/a"),
                                    node_problem(problems::kReplicasOffline, 2, "cannot serve")};
  facts.reports[2].damaged = facts.reports[3].damaged = partition_if(true);
  const Problems all = listed();
  CHECK(all.size() == 2);
  CHECK(with_code(all, problems::kDiskFailed.code).effects.size() == 2);
  CHECK(with_code(all, problems::kReplicasDamaged.code).nodes == std::vector<NodeId>{3});
  mute({std::string(problems::kDiskFailed.code), 100, true});
  CHECK(std::ranges::count(listed(), 0, &Problem::muted_until_us) == 3);
}

TEST_CASE("small and large disks are low when little of them is left") {
  constexpr std::uint64_t kMb = 1'000'000;
  const auto is_low = [](std::uint64_t size_mb, std::uint64_t used_percent) {
    const std::uint64_t used = size_mb * kMb / 100 * used_percent;
    const ClusterCondition cluster{
        .controller = 1, .nodes = {{1, "host", "online", true, used, (size_mb * kMb) - used}}};
    return !cluster_problems(cluster, {}, Image{}, 0).empty();
  };
  CHECK_FALSE(is_low(4'000, 7));
  CHECK_FALSE(is_low(4'000, 70));
  CHECK(is_low(4'000, 80));
  CHECK_FALSE(is_low(4'000'000, 89));
  CHECK(is_low(4'000'000, 91));
}

}  // namespace
}  // namespace andyx::server::test::cluster_problems_test
