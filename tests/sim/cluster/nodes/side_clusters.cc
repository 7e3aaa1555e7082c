// The drills that need other roles than the run's cluster has, or lose what its workloads rely on.
// Each starts a separate cluster, which no checker inspects.
#include <deque>

#include "protocol/base/try.h"
#include "tests/sim/cluster/nodes/drills.h"
#include "tests/sim/cluster/nodes/receipts.h"

namespace andyx::simulation {
namespace {

class SideCluster {
 public:
  // The nodes are down, and have the given roles.
  SideCluster(const Fault& fault, const std::vector<std::uint8_t>& roles) {
    static int clusters = 0;
    ++clusters;
    server::Config config = fault.cluster.machine(1).config();
    config.object_store.url.clear();
    config.join.clear();
    config.disks.clear();
    config.drain_disks.clear();
    for (NodeId id = 1; id <= roles.size(); ++id) {
      config.node_id = id;
      config.roles = roles[id - 1];
      config.data_dir = fmt::format("cluster-{}-node-{}", clusters, id);
      config.listen = {fmt::format("10.1.{}.{}", clusters, id), kNodeNativePort};
      config.kafka.listeners = {{.listen = {config.listen.host, kNodeKafkaPort}}};
      config.zone = config.listen.host;
      nodes_.push_back(&all_machines().emplace_back(config, true));
      addresses_.push_back(config.listen);
    }
    if (nodes_.size() == 1) return;
    for (Machine* node : nodes_) node->config().join = addresses_;
  }
  SideCluster(const SideCluster&) = delete;
  SideCluster& operator=(const SideCluster&) = delete;
  ~SideCluster() {
    for (Machine* node : nodes_) node->kill();
  }

  const std::vector<Machine*>& nodes() const { return nodes_; }
  Machine& node(NodeId id) const { return *nodes_.at(id - 1); }
  User user() const { return User(addresses_); }

  Status check_health(client::Client& client) const {
    const auto status = client.admin().cluster_status();
    ANDYX_TRY(status);
    if (status->healthy && status->nodes.size() == nodes_.size()) return {};
    return fail(ErrorCode::kUnreachable,
                fmt::format("the cluster of {} nodes is {}: {}", status->nodes.size(),
                            status->status, status->note));
  }

  void start(const std::vector<Machine*>& stopped) const {
    for (Machine* each : stopped) each->release();
    sleep(kSecond);
    user().insist("no-recovery", [this](client::Client& client) { return check_health(client); });
  }

 private:
  // A machine is never destroyed.
  static std::deque<Machine>& all_machines() {
    static auto* const machines = new std::deque<Machine>;
    return *machines;
  }

  std::vector<Machine*> nodes_;
  std::vector<net::Address> addresses_;
};

class Rollbacks {
 public:
  explicit Rollbacks(const Fault& fault)
      : fault_(fault),
        cluster_(fault, std::vector<std::uint8_t>(fault.rng.pick<std::size_t>({1, 1, 2, 3, 3, 5}),
                                                  server::kAllRoles)) {}

  void run() {
    milestone("{}: a cluster of {} nodes", fault_.name, cluster_.nodes().size());
    cluster_.start(cluster_.nodes());
    for (auto rounds = rng_.between(2, 3); rounds > 0; --rounds) {
      if (rng_.one_in(3))
        delete_topic();
      else
        roll_back();
    }
  }

 private:
  void take_tokens() {
    user_.insist("operator-stuck", [this](client::Client& client) {
      return tokens_.create_topic(client, has_sole_replica_ ? 1 : 0);
    });
    for (auto left = rng_.between(1, 4); left > 0; --left)
      user_.insist("no-progress", [this](client::Client& client) { return tokens_.take(client); });
    sleep(rng_.below(2 * kSecond));
  }

  void delete_topic() {
    take_tokens();
    milestone("{}: the topic is created again", fault_.name);
    user_.insist("operator-stuck", [this](client::Client& client) {
      return client.admin().delete_topic(tokens_.topic());
    });
    sleep(rng_.between(50 * kMs, kSecond));
    take_tokens();
  }

  // In the first round, the snapshots can predate the topic. Some are restored twice.
  void roll_back() {
    std::vector<Machine*> nodes = cluster_.nodes();
    if (rng_.one_in(2)) {
      take_tokens();
      if (has_sole_replica_ && rng_.one_in(2)) nodes = {&find_main()};
    }
    const bool is_cold = nodes == cluster_.nodes() && rng_.one_in(3);
    milestone("{}: snapshots of {} {} nodes", fault_.name, nodes.size(),
              is_cold ? "stopped" : "running");
    if (is_cold) stop(nodes);
    std::vector<std::vector<std::function<void()>>> returns(rng_.between(1, 2));
    for (auto& restores : returns) {
      for (const Machine* node : nodes)
        restores.push_back(node->disk().snapshot(Disk::Extent::kNode));
    }
    if (is_cold) cluster_.start(nodes);
    take_tokens();
    for (const auto& restores : returns) {
      milestone("{}: they are restored", fault_.name);
      for (Machine* node : nodes) node->cut_power();
      for (const auto& restore : restores) restore();
      sleep(rng_.below(3 * kSecond));
      cluster_.start(nodes);
      take_tokens();
    }
  }

  static void stop(const std::vector<Machine*>& nodes) {
    std::vector<net::Thread> stopping;
    stopping.reserve(nodes.size());
    for (Machine* node : nodes) stopping.emplace_back([node] { node->stop(); });
  }

  Machine& find_main() const {
    NodeId main = 0;
    user_.insist("operator-stuck", [&](client::Client& client) -> Status {
      ANDYX_TRY(client.admin().balance_pause(true));
      const auto topic = client.admin().describe_topic(tokens_.topic());
      ANDYX_TRY(topic);
      main = topic->partitions.at(0).replicas.at(0);
      return {};
    });
    return cluster_.node(main);
  }

  const Fault& fault_;
  Rng& rng_ = fault_.rng;
  const SideCluster cluster_;
  const User user_ = cluster_.user();
  const bool has_sole_replica_ = cluster_.nodes().size() >= 3 && rng_.one_in(2);
  FencingTokens tokens_{"locks"};
};

}  // namespace

bool roll_back_keys(const Fault& fault) {
  Rollbacks(fault).run();
  return true;
}

bool leave_one_broker(const Fault& fault) {
  using server::kBrokerRole;
  const SideCluster cluster(fault, {server::kMetadataRole, kBrokerRole, kBrokerRole, kBrokerRole});
  cluster.start(cluster.nodes());
  Receipts receipts(cluster.user());
  receipts.await_writes("no-progress");
  Machine& last = cluster.node(static_cast<NodeId>(fault.rng.between(2, 4)));
  std::vector<Machine*> others(cluster.nodes().begin() + 1, cluster.nodes().end());
  std::erase(others, &last);
  milestone("{}: only {} is left, and then loses its disk", fault.name, last.host());
  for (Machine* other : others) other->cut_power();
  sleep(fault.rng.below(8 * kSecond));
  receipts.add_topic();
  receipts.can_write();
  last.cut_power();
  last.disk().wipe();
  for (Machine* other : others) other->release();
  sleep(10 * kSecond);
  cluster.user().insist("operator-stuck", giving_up(last.id()));
  cluster.start({&last});
  receipts.finish();
  return true;
}

bool omit_first_join(const Fault& fault) {
  const SideCluster cluster(fault, {server::kAllRoles, server::kAllRoles, server::kAllRoles});
  Machine& first = cluster.node(1);
  for (Machine* node : cluster.nodes()) {
    node->config().join = {first.config().listen};
    if (node == &first) node->config().join.clear();
    node->release();
  }
  sleep(10 * kSecond);
  const User user({first.config().listen});
  if (!user.attempt([&](client::Client& client) { return cluster.check_health(client); }))
    return true;
  milestone("{}: the others have joined {}, which loses its disk", fault.name, first.host());
  for (Machine* node : cluster.nodes()) node->cut_power();
  first.disk().wipe();
  first.release();
  sleep(10 * kSecond);
  if (user.attempt([](client::Client& client) -> Status {
        ANDYX_TRY(client.admin().create_topic("stray"));
        return {};
      }))
    violation("second-cluster", "node {} accepts a topic that the others never get", first.id());
  return true;
}

}  // namespace andyx::simulation
