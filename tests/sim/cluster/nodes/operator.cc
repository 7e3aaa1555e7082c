#include "tests/sim/cluster/nodes/operator.h"
#include "protocol/base/try.h"
#include "server/core/cluster/problem.h"

namespace andyx::simulation {
namespace {

client::Client connect_operator(Cluster& cluster) {
  cluster.await("cluster-not-formed", [&] { return cluster.why_unhealthy(); });
  client::ClientOptions options{.servers = {},
                                .name = "operator",
                                .request_timeout_ms = 5'000,
                                .on_warning = [](const client::Warning&) {}};
  for (const net::Address& address : cluster.addresses(kNodeNativePort))
    options.servers.push_back(address.text());
  auto connected = client::Client::connect(std::move(options));
  if (!connected) violation("cluster-not-formed", "{}", connected.error().message);
  return std::move(*connected);
}

Status without_topic_info(const Result<client::TopicInfo>& result) {
  return result ? Status{} : std::unexpected(result.error());
}

// Returns whether a problem only reports a loss, or what the run has left for an operator to
// decide.
bool awaits_operator(const client::ProblemInfo& problem) {
  if (problem.summary.contains(", but no backup after ")) return true;  // Older backups are lost.
  // A disk that still has replicas must finish its drain.
  if (problem.code == "disk_draining") return problem.summary.contains("has no replicas");
  constexpr std::string_view kCodes[] = {"retention_loss", "disk_drained", "copies_kept",
                                         "metadata_kept", "single_voter"};
  return std::ranges::count(kCodes, problem.code) > 0;
}

}  // namespace

Operator::Operator(Cluster& cluster) : cluster_(cluster), client_(connect_operator(cluster)) {}

void Operator::insist(std::string_view what, const std::function<Status()>& request,
                      ErrorCode done) {
  cluster_.await("operator-stuck", [&] {
    const Status status = request();
    if (status || status.error().code == done) return std::string();
    return fmt::format("cannot {}: {}: {}", what, status.error().name(), status.error().message);
  });
}

void Operator::await_health() {
  cluster_.await("no-recovery", [this] {
    restore_replication_factors();
    if (std::string why = cluster_.why_unhealthy(); !why.empty()) return why;
    const auto status = admin_.cluster_status();
    if (!status) return "cluster status fails: " + status.error().message;
    if (!status->healthy) return fmt::format("the cluster is {}: {}", status->status, status->note);
    return cluster_.why_unhealthy();
  });
}

bool Operator::end_late_drains() {
  const auto image = cluster_.image();
  bool has_found = false;
  for (const server::NodeRecord& node : image->nodes) {
    if (node.draining) set_draining(node.id, false);
    has_found = has_found || node.draining;
  }
  return has_found;
}

void Operator::await_no_problems(bool has_backlogs,
                                 const std::vector<std::string_view>& expected_codes) {
  cluster_.await("problem-remains", [&]() -> std::string {
    end_late_drains();
    const auto listed = admin_.problems();
    if (!listed) return listed.error().message;
    for (const client::ProblemInfo& problem : listed->problems) {
      const server::ProblemKind& kind = server::problem_kind(problem.code);
      const bool is_backlog =
          kind.origin == server::ProblemOrigin::kSurvey && !problem.topic.empty();
      // It lasts for five minutes, and several workloads let locks expire.
      if (problem.code == "locks_expiring") continue;
      if (std::ranges::count(expected_codes, problem.code) > 0) continue;
      if (!kind.is_loss && !(has_backlogs && is_backlog) && !awaits_operator(problem))
        return problem.id + ": " + problem.summary;
    }
    return {};
  });
}

void Operator::change_metadata() {
  create_topic("probe", 1);
  delete_topic("probe");
}

void Operator::create_topic(const std::string& name, std::uint32_t partitions) {
  insist(
      "create a topic", [&] { return without_topic_info(admin_.create_topic(name, partitions)); },
      ErrorCode::kTopicExists);
}

void Operator::delete_topic(const std::string& name) {
  insist(
      "delete a topic", [&] { return admin_.delete_topic_and_outputs(name); },
      ErrorCode::kUnknownTopic);
}

bool Operator::elect(const std::string& topic, std::uint32_t partition, NodeId node) {
  milestone("elect node {} in {}/{}", node, topic, partition);
  return admin_.partition_elect(topic, partition, node, false).has_value();
}

void Operator::force_election(const std::string& topic, std::uint32_t partition, NodeId node) {
  milestone("force the election of node {} in {}/{}", node, topic, partition);
  insist("force an election", [&] { return admin_.partition_elect(topic, partition, node, true); });
}

void Operator::tier_all_topics() {
  const std::string local_ms = std::to_string(rng_.below(4'000));
  insist("turn tiering on", [&]() -> Status {
    ANDYX_TRY(admin_.scopes().set_settings(
        "default", {{"tiering", "true"}, {"local-retention-ms", local_ms}}));
    return {};
  });
}

void Operator::back_up() {
  TimeUs requested_us = 0;
  cluster_.await("backup-stuck", [&]() -> std::string {
    const auto state = admin_.backup_status();
    if (!state) return state.error().message;
    if (requested_us == 0) requested_us = state->now_us;
    if (state->backed_up_us > requested_us) return {};
    if (!state->problem) return "no backup is taken";
    if (state->problem->code == ErrorCode::kReadOnly && cluster_.image()->group != 0) {
      (void)admin_.request_backup(true);
      sleep(10 * kSecond);
    }
    return state->problem->message;
  });
}

void Operator::pause_balancing() {
  insist("pause balancing", [this] { return admin_.balance_pause(true); });
}

bool Operator::move() {
  const auto image = cluster_.image();
  std::vector<const server::Topic*> topics;
  for (const server::Topic& topic : image->topics_by_id) {
    if (!topic.internal()) topics.push_back(&topic);
  }
  return !topics.empty() && move_partition_of(*rng_.pick(topics));
}

bool Operator::move_partition_of(const server::Topic& topic) {
  const server::PartitionRecord& record = topic.partitions()[rng_.below(topic.partitions().size())];
  std::vector<Machine*> targets = cluster_.members();
  std::erase_if(targets, [&](const Machine* member) { return member->id() == record.main; });
  if (targets.empty()) return false;
  const NodeId to = rng_.pick(targets)->id();
  const NodeId from =
      server::holds(record.replicas, to) ? record.main : rng_.pick<NodeId>(record.replicas);
  milestone("move {}/{} from node {} to node {}", topic.name.topic, record.index, from, to);
  return admin_.partition_move(topic.name.path(), record.index, to, from).has_value();
}

bool Operator::delete_moving_topic() {
  if (const auto created = admin_.create_topic("scratch")) {
    auto producer = client_.producer({.topic = created->topic, .delivery_timeout_ms = 2'000});
    if (producer && producer->send({.payload = "scratch"})) static_cast<void>(producer->close());
    const auto image = cluster_.image();
    if (const auto topic = image->topics_by_id.find(created->topic_id)) move_partition_of(*topic);
    sleep(rng_.below(2 * kSecond));
  }
  milestone("delete the topic scratch");
  return admin_.delete_topic("scratch").has_value();
}

bool Operator::replicate_briefly(std::uint32_t factor) {
  const auto image = cluster_.image();
  std::vector<const server::Topic*> topics;
  for (const server::Topic& topic : image->topics_by_id) {
    if (!topic.internal() && topic.replication_factor == 3) topics.push_back(&topic);
  }
  if (topics.empty() || factor == 3) return false;
  const server::Topic& topic = *rng_.pick(topics);
  milestone("set the replication factor of {} to {}", topic.name.topic, factor);
  altered_topics_.insert(topic.id);
  const auto altered =
      admin_.alter_topic(topic.name.path(), client::TopicChange{.replication_factor = factor});
  sleep(rng_.below(6 * kSecond));
  restore_replication_factors();
  return altered.has_value();
}

void Operator::restore_replication_factors() {
  const auto image = cluster_.image();
  for (const server::Topic& topic : image->topics_by_id) {
    if (!altered_topics_.contains(topic.id) || topic.replication_factor == 3) continue;
    milestone("restore the replication factor of {}", topic.name.topic);
    insist(
        "restore a replication factor",
        [&] {
          return without_topic_info(
              admin_.alter_topic(topic.name.path(), client::TopicChange{.replication_factor = 3}));
        },
        ErrorCode::kUnknownTopic);
  }
}

void Operator::await_start(const Machine& member) {
  cluster_.await("operator-stuck", [&] {
    // This stands for the restart of a single node with a join list, which planned runs forbid.
    Machine& first = *cluster_.members().front();
    if (first.node() != nullptr && first.node()->config.join.empty())
      first.node()->config.join = first.config().join;
    return member.node() != nullptr ? "" : fmt::format("node {} does not start", member.id());
  });
}

bool Operator::add_node() {
  const Machine* const added = cluster_.add_member();
  if (added == nullptr) return false;
  milestone("add node {}", added->id());
  await_start(*added);
  return true;
}

void Operator::set_draining(NodeId node, bool is_on) {
  milestone("{} node {}", is_on ? "drain" : "stop draining", node);
  insist("change a drain", [&] { return admin_.node_drain(node, is_on); });
}

bool Operator::drain_briefly() {
  if (cluster_.members().size() < 3) return false;
  const NodeId node = rng_.pick(cluster_.members())->id();
  set_draining(node, true);
  sleep(rng_.between(100 * kMs, 4 * kSecond));
  set_draining(node, false);
  return true;
}

void Operator::drain_and_remove(Machine& member) {
  drain(member);
  remove(member);
  member.stop();
}

void Operator::drain(const Machine& member) {
  const NodeId id = member.id();
  set_draining(id, true);
  const Time began = now();
  cluster_.await("operator-stuck", [&] {
    if (member.node() == nullptr && now() > began + (30 * kSecond)) stop_awaiting(id);
    const auto image = cluster_.image();
    // An earlier request that timed out can take effect late.
    restore_replication_factors();
    for (const server::NodeRecord& node : image->nodes) {
      if (node.draining != (node.id == id)) set_draining(node.id, node.id == id);
    }
    return image->loads.of(id).copies == 0 ? "" : fmt::format("node {} is not drained", id);
  });
}

// A restarted main can wait for the dead node. The request is repeated as long as it does.
void Operator::stop_awaiting(NodeId dead) {
  const auto image = cluster_.image();
  const auto awaits_it = [&](const server::PartitionRef& ref) {
    const server::PartitionRecord& record = image->partition(ref);
    if (record.main == 0 || !server::holds(record.eligible, dead)) return false;
    const server::Node* const main = cluster_.machine(record.main).node();
    return main != nullptr && std::ranges::count(main->problems->list(), "replica_awaited",
                                                 &server::Problem::code) > 0;
  };
  if (std::ranges::any_of(image->loads.replicas_of(dead).list(), awaits_it))
    static_cast<void>(admin_.node_replace(dead, true));
}

void Operator::remove(Machine& member) {
  const NodeId id = member.id();
  milestone("remove node {}", id);
  member.expect_removal();
  insist("remove a node",
         [&] { return cluster_.image()->find_node(id) ? admin_.node_remove(id) : Status{}; });
  cluster_.remove_member(member);
}

bool Operator::remove_node() {
  std::uint32_t needed = 3;
  const auto image = cluster_.image();
  for (const server::Topic& topic : image->topics_by_id)
    needed = std::max(needed, topic.replication_factor);
  if (cluster_.members().size() <= needed) return false;
  drain_and_remove(*rng_.pick(cluster_.members()));
  return true;
}

bool Operator::restart_in_turn() {
  bool has_restarted = false;
  for (Machine* member : cluster_.members()) {
    bool is_safe = false;
    cluster_.await("operator-stuck", [&] {
      const auto advice = admin_.safe_to_stop(member->id());
      if (!advice) return "safe-to-stop fails: " + advice.error().message;
      is_safe = advice->safe;
      return is_safe || advice->permanent ? "" : advice->why;
    });
    if (!is_safe) continue;
    milestone("restart node {}, which is safe to stop", member->id());
    member->stop();
    sleep(rng_.below(kSecond));
    member->release();
    cluster_.await_replicas();
    has_restarted = true;
  }
  return has_restarted;
}

bool Operator::shrink_to_one_node() {
  if (cluster_.members().size() == 1) return false;
  milestone("shrink to one node");
  altered_topics_.clear();
  const auto image = cluster_.image();
  for (const server::Topic& topic : image->topics_by_id) {
    if (topic.internal()) continue;
    insist("lower a replication factor", [&] {
      return without_topic_info(
          admin_.alter_topic(topic.name.path(), client::TopicChange{.replication_factor = 1}));
    });
  }
  while (cluster_.members().size() > 1) drain_and_remove(*rng_.pick(cluster_.members()));
  return true;
}

}  // namespace andyx::simulation
