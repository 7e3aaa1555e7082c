#include "tests/sim/cluster/nodes/watched_writes.h"

#include <fmt/ranges.h>

#include <algorithm>

#include "server/broker/loop/node.h"
#include "tests/sim/cluster/kafka/transactional_producer.h"

namespace andyx::simulation {
namespace {

constexpr Time kResumeWithin = 10 * kSecond, kCommitWithin = 30 * kSecond, kFastRound = 200 * kMs;
constexpr int kTransactionalProducers = 4;

std::vector<client::ProblemInfo> problems_at(Machine& asked) {
  client::Client client =
      native::must("connect", client::Client::connect({.servers = {asked.config().listen.text()}}));
  return native::must("problems", client.admin().problems()).problems;
}

bool names_only(const client::ProblemInfo& problem, const WatchedWrites::Nodes& nodes) {
  return std::ranges::all_of(problem.nodes,
                             [&](NodeId node) { return std::ranges::contains(nodes, node); });
}

}  // namespace

WatchedWrites::Nodes ids_of(const std::vector<Machine*>& machines) {
  WatchedWrites::Nodes ids(machines.size());
  std::ranges::transform(machines, ids.begin(), &Machine::id);
  return ids;
}

WatchedWrites::WatchedWrites(const Fault& fault, Options options)
    : fault_(fault), partitions_(static_cast<std::uint32_t>(2 * fault.cluster.members().size())) {
  fault.clients.set_idle(true);
  native::must("create", admin_.create_topic(kTopic, {partitions_, 3}));
  writer_ = &fault.clients.start_client("watched-writer",
                                        [this, options] { write(options.payload_bytes); });
  for (int i = 0; options.has_transactions && i < kTransactionalProducers; ++i) {
    transactional_producers_.push_back(&fault.clients.start_client(
        fmt::format("watched-transactions-{}", i),
        [this, &committed = commits_.emplace_back(now())] { commit_transactions(committed); }));
  }
  // The first 15 seconds of an incarnation do not count towards a verdict.
  watch(15 * kSecond, ids_of(fault.cluster.members()));
}

void WatchedWrites::write(std::size_t payload_bytes) {
  client::Client client = native::connect(fault_.clients);
  auto producer = native::must("open", client.producer({.topic = kTopic}));
  for (const std::string payload(payload_bytes, 'x');; sleep(200 * kMs)) {
    const Time began = now();
    for (std::uint32_t partition = 0; partition < partitions_; ++partition)
      static_cast<void>(producer.send({.payload = payload, .partition = partition}));
    if (!producer.flush()) continue;
    round_ended_ = now();
    round_durations_.push_back(now() - began);
  }
}

// Each coordinator soon has to send a marker to every main.
void WatchedWrites::commit_transactions(Time& committed) {
  constexpr std::int32_t kTimeoutMs = 60'000;
  kafka::Client client(fault_.clients);
  kafka::TransactionalProducer producer(client, current_process()->host(), kTopic,
                                        client.rng().one_in(2));
  producer.init(kTimeoutMs);
  for (std::uint64_t turn = client.rng().below(partitions_); !is_finishing_; sleep(500 * kMs)) {
    kafka::Records records(1);
    if (producer.send(static_cast<std::int32_t>(turn++ % partitions_), {&records, 1}) &&
        producer.end(true))
      committed = now();
    else
      producer.init(kTimeoutMs);
  }
}

bool WatchedWrites::watch(Time duration, const Nodes& suspects,
                          const std::function<bool()>& is_done) {
  for (const Time end = now() + duration; now() < end; sleep(100 * kMs)) {
    if (now() - std::max(round_ended_, disturbed_) > kResumeWithin)
      violation("sick-node-stops-writes", "no round has ended since {} ms", round_ended_ / kMs);
    for (const Time committed : commits_) {
      if (now() - std::max(committed, disturbed_) > kCommitWithin)
        violation("sick-node-stops-transactions", "a producer has not committed since {} ms",
                  committed / kMs);
    }
    check_demotions(suspects, false);
    if (is_done && is_done()) return true;
  }
  return false;
}

void WatchedWrites::check_demotions(const Nodes& suspects, bool may_be_starting) const {
  const auto image = fault_.cluster.image();
  for (const server::NodeRecord& node : image->nodes) {
    if (node.id == demoted_ && node.alive && !node.is_demoted())
      violation("verdict-lost", "node {} counts as healthy, but is as sick as before", node.id);
    if (may_be_starting && node.verdict == server::NodeVerdict::kStarting) continue;
    if (node.is_demoted() && !std::ranges::contains(suspects, node.id))
      violation("healthy-node-demoted", "node {} is {}", node.id,
                server::verdict_name(node.verdict));
  }
}

void WatchedWrites::restart(Machine& node, const Nodes& suspects) {
  const bool is_killed = fault_.rng.one_in(2);
  milestone("{} node {}{}", is_killed ? "kill" : "stop", node.id(),
            &node == fault_.cluster.controller() ? " (the controller)" : "");
  is_killed ? node.kill() : node.stop();
  sleep(fault_.rng.below(4 * kSecond));
  node.release();
  fault_.cluster.await("no-recovery", [&] {
    check_demotions(suspects, true);
    const auto image = fault_.cluster.image();
    const auto record = image->find_node(node.id());
    const bool is_back = node.node() != nullptr && record->alive &&
                         record->incarnation == node.node()->incarnation &&
                         (!record->is_demoted() || std::ranges::contains(suspects, node.id()));
    return is_back ? "" : fmt::format("node {} does not return", node.id());
  });
  milestone("node {} is back", node.id());
  disturb();
}

void WatchedWrites::require_calm(const Nodes& suspects) {
  round_durations_.clear();
  const std::uint64_t elections = count_elections();
  watch(15 * kSecond, suspects);
  std::vector<Time> durations = round_durations_;
  std::ranges::sort(durations);
  if (const Time median = durations.at(durations.size() / 2); median > kFastRound)
    violation("sick-node-slows-writes", "a round takes {} ms", median / kMs);
  // The balancer may still even out the mains of the other nodes.
  if (const std::uint64_t more = count_elections() - elections; more > 2)
    violation("elections-continue", "{} elections in 15 seconds", more);
}

void WatchedWrites::require_blame(const Nodes& suspects, Machine& asked) {
  const std::vector<client::ProblemInfo> listed = problems_at(asked);
  const auto blames = [&](const client::ProblemInfo& problem) {
    return !problem.nodes.empty() && names_only(problem, suspects) && problem.code != "node_silent";
  };
  if (std::ranges::none_of(listed, blames))
    violation("sick-node-not-named", "{} problems, but none about the nodes {}", listed.size(),
              suspects);
}

void WatchedWrites::require_verdicts(const Nodes& suspects, std::size_t limit,
                                     Machine& asked) const {
  Nodes out;
  const auto image = fault_.cluster.image();
  for (const server::NodeRecord& node : image->nodes) {
    if (node.alive && !node.is_demoted()) continue;
    if (!std::ranges::contains(suspects, node.id))
      violation("healthy-node-demoted", "node {} is {}", node.id,
                node.alive ? server::verdict_name(node.verdict) : "offline");
    out.push_back(node.id);
  }
  milestone("the nodes {} are offline or demoted", out);
  if (out.size() > limit)
    violation("too-many-demoted", "{} nodes would explain the fault, but {} are out", limit, out);
  constexpr std::string_view kVerdictCodes[] = {"node_offline", "node_unreachable", "node_slow",
                                                "node_unstable"};
  for (const client::ProblemInfo& problem : problems_at(asked)) {
    if (std::ranges::contains(kVerdictCodes, problem.code) && !names_only(problem, suspects))
      violation("healthy-node-blamed", "{}", problem.summary);
  }
}

bool WatchedWrites::finish() {
  demoted_ = 0;
  is_finishing_ = true;
  writer_->kill();
  fault_.cluster.disturb();
  fault_.cluster.await("kafka-stuck", [this] {
    const bool is_running = std::ranges::any_of(transactional_producers_, &Process::is_alive);
    return is_running ? "a transaction does not end" : "";
  });
  fault_.cluster.await_replicas();
  fault_.admin.delete_topic(kTopic);
  fault_.clients.set_idle(false);
  return true;
}

std::uint64_t WatchedWrites::count_elections() const {
  std::uint64_t sum = 0;
  const auto topic = fault_.cluster.image()->topic_named(kTopic).value();
  for (const server::PartitionRecord& record : topic->partitions()) sum += record.main_epoch;
  return sum;
}

}  // namespace andyx::simulation
