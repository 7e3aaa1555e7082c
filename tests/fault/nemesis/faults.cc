#include "tests/fault/nemesis/faults.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <numeric>
#include <thread>
#include <tuple>
#include <utility>

namespace andyx::test::fault {
namespace {

using enum FaultKind;

constexpr Millis kSafe{60'000};

}  // namespace

Faults::Faults(Cluster& cluster, std::vector<TestTopic> topics, std::mt19937_64& random)
    : cluster_(cluster), topics_(std::move(topics)), random_(random) {}

std::optional<ActiveFault> Faults::begin(FaultKind kind) {
  view_ = look();
  std::optional<ActiveFault> fault = begin_process_fault(kind);
  if (!fault) fault = begin_network_fault(kind);
  if (!fault) fault = begin_disk_fault(kind);
  if (!fault) fault = begin_membership_fault(kind);
  if (!fault) fault = begin_sickness(kind);
  if (!fault) fault = begin_store_fault(kind);
  if (!fault) fault = begin_change(kind);
  if (!fault) return std::nullopt;
  fault->kind = kind;
  fault->controller = std::ranges::any_of(fault->places, [this](Place place) {
    return view_.controller != 0 && cluster_.node_at(place) == view_.controller;
  });
  busy_.insert(fault->places.begin(), fault->places.end());
  return fault;
}

void Faults::end(ActiveFault& fault) {
  fault.end();
  for (const Place place : fault.places) busy_.erase(place);
}

bool Faults::change_metadata() {
  return run_cli({"topic", "alter", topics_.front().name, "--set",
                  "default-partitions=" + std::to_string(1 + ++changes_ % 100)});
}

// ---- Processes

std::optional<ActiveFault> Faults::begin_process_fault(FaultKind kind) {
  std::optional<Place> place;
  switch (kind) {
    case kKillMain:
    case kStopMain:
      place = main_place();
      break;
    case kKillReplica:
    case kStopReplica:
      place = replica_place();
      break;
    case kKillController:
    case kStopController:
      place = free_place(view_.controller);
      break;
    case kKillBoth:
      if (std::ranges::find(view_.partitions, view_.controller, &PartitionView::main) !=
          view_.partitions.end()) {
        place = free_place(view_.controller);
      }
      break;
    case kRestart:
      place = any_place();
      break;
    case kPauseReplicasKillMain:
      return pause_replicas_and_kill_main();
    case kRollingRestart:
      return rolling_restart();
    case kShutDownInTurn:
      return shut_down_in_turn();
    case kKillAll:
    case kPowerLoss:
      return kill_all(kind == kPowerLoss);
    default:
      return std::nullopt;
  }
  if (!place) return std::nullopt;
  if (kind == kStopMain || kind == kStopReplica || kind == kStopController) return stop(*place);
  return kind == kRestart ? restart(*place) : kill(*place);
}

ActiveFault Faults::kill(Place place) {
  cluster_.kill(place);
  return {.text = "kill -9 of node " + std::to_string(cluster_.node_at(place)),
          .hold_ms = between(0, 4'000),
          .places = {place},
          .end = [this, place] { cluster_.start(place); }};
}

ActiveFault Faults::stop(Place place) {
  cluster_.stop(place);
  return {.text = "SIGSTOP of node " + std::to_string(cluster_.node_at(place)),
          .hold_ms = between(1'000, 5'000),
          .places = {place},
          .end = [this, place] { cluster_.go_on(place); }};
}

// The pause is too short for the replicas to leave the in-sync set. The main stays down until one
// of them has been elected, so whatever only the main had is discarded.
std::optional<ActiveFault> Faults::pause_replicas_and_kill_main() {
  std::vector<PartitionView> candidates = view_.partitions;
  std::erase_if(candidates, [this](const PartitionView& partition) {
    return topics_[partition.topic].async || !free_place(partition.main) ||
           partition.in_sync.size() < 2;
  });
  if (candidates.empty()) return std::nullopt;
  const PartitionView& partition = candidates[random_() % candidates.size()];
  const Place main = cluster_.place_of(partition.main);
  std::vector<Place> replicas;
  for (const NodeId node : partition.replicas) {
    if (const auto place = free_place(node); place && *place != main) replicas.push_back(*place);
  }
  const std::uint32_t pause_ms = between(200, 500);
  for (const Place replica : replicas) cluster_.stop(replica);
  std::this_thread::sleep_for(Millis(pause_ms));
  cluster_.kill(main);
  for (const Place replica : replicas) cluster_.go_on(replica);
  const auto failed_over = [this, partition] {
    return std::ranges::any_of(look().partitions, [&](const PartitionView& now) {
      return now.topic == partition.topic && now.index == partition.index && now.main != 0 &&
             now.main != partition.main;
    });
  };
  return ActiveFault{.text = "replicas paused for " + std::to_string(pause_ms) +
                             " ms, then kill -9 of main " + std::to_string(partition.main),
                     .hold_ms = between(0, 1'000),
                     .places = {main},
                     .end = [this, main, failed_over] {
                       CHECK_MESSAGE(wait_until(failed_over), "no replica was elected");
                       cluster_.start(main);
                     }};
}

ActiveFault Faults::restart(Place place) {
  cluster_.terminate(place);
  return {.text = "orderly restart of node " + std::to_string(cluster_.node_at(place)),
          .hold_ms = between(0, 1'000),
          .places = {place},
          .end = [this, place] { cluster_.start(place); }};
}

// As an operator does it: a node is stopped when the cluster says that it may be, which is never so
// of the main of an async topic.
ActiveFault Faults::rolling_restart() {
  std::vector<Place> places;
  for (Place place = 1; place <= cluster_.size(); ++place) places.push_back(place);
  return {.text = "rolling restart of all nodes", .places = places, .end = [this, places] {
            for (const Place place : places) {
              const std::string node = std::to_string(cluster_.node_at(place));
              CHECK_MESSAGE(
                  wait_until([&] { return move_only_copies_from(cluster_.node_at(place)); }, kSafe),
                  "node ", node, " keeps the mains of an async topic");
              CHECK_MESSAGE(
                  wait_until([&] { return run_cli({"cluster", "safe-to-stop", node}); }, kSafe),
                  "node ", node, " may not be stopped for a long time");
              cluster_.terminate(place);
              cluster_.start(place);
              CHECK_MESSAGE(wait_until([&] { return cluster_.ready(place); }, kSafe), "node ", node,
                            " does not come back");
            }
          }};
}

// The node that stops last also returns last. The others elect new mains without it, so whatever it
// confirmed on its own is undone.
ActiveFault Faults::shut_down_in_turn() {
  std::vector<Place> places(cluster_.size());
  std::iota(places.begin(), places.end(), 1);
  std::ranges::shuffle(places, random_);
  std::string text = "orderly stop of the nodes";
  for (const Place place : places) {
    std::this_thread::sleep_for(Millis(between(0, 1'500)));
    cluster_.terminate(place);
    text += " " + std::to_string(cluster_.node_at(place));
  }
  for (const Place place : places) {
    if (place != places.back()) cluster_.start(place);
  }
  return {.text = text,
          .hold_ms = between(4'000, 10'000),
          .places = places,
          .end = [this, last = places.back()] { cluster_.start(last); }};
}

ActiveFault Faults::kill_all(bool power) {
  std::uint64_t lost = 0;
  std::vector<Place> places;
  for (Place place = 1; place <= cluster_.size(); ++place) {
    cluster_.kill(place);
    places.push_back(place);
  }
  for (const Place place : places) {
    if (power) lost += cluster_.lose_power(place, random_);
  }
  return {.text = power ? "power loss of all nodes, " + std::to_string(lost) + " bytes gone"
                        : "kill -9 of all nodes",
          .hold_ms = between(0, 1'000),
          .places = places,
          .end = [this, places] {
            for (const Place place : places) cluster_.start(place);
          }};
}

// ---- The network

std::optional<ActiveFault> Faults::begin_network_fault(FaultKind kind) {
  const std::optional<Place> place = any_place();
  if (!place || view_.partitions.empty()) return std::nullopt;
  const NodeId node = cluster_.node_at(*place);
  const std::vector<NodeId> others = others_of(node);
  const PartitionView& partition = view_.partitions[random_() % view_.partitions.size()];
  const std::string name = "node " + std::to_string(node);
  constexpr LinkState kHeld{.flow = Flow::kHeld};
  std::vector<std::pair<NodeId, NodeId>> links = both_ways(node, others);
  switch (kind) {
    case kCutNode:
      return cut(name + " cut from all", links, kHeld, {*place});
    case kCutOut:
      std::erase_if(links, [node](const auto& link) { return link.first != node; });
      return cut(name + " is not heard", links, kHeld, {*place});
    case kCutIn:
      std::erase_if(links, [node](const auto& link) { return link.second != node; });
      return cut(name + " hears nobody", links, kHeld, {*place});
    case kCutPair: {
      const NodeId other = others[random_() % others.size()];
      return cut(name + " cut from node " + std::to_string(other), both_ways(node, {other}), kHeld,
                 {*place});
    }
    case kLinkDown: {
      const auto main = free_place(partition.main);
      if (!main) return std::nullopt;
      std::vector<NodeId> all = others_of(partition.main);
      all.push_back(kClients);
      return cut("link of main " + std::to_string(partition.main) + " down",
                 both_ways(partition.main, all), kHeld, {*main});
    }
    case kReset:
      links.emplace_back(kClients, node);
      return cut("connections of " + name + " reset", links, {.flow = Flow::kClosed}, {*place});
    case kSlowLink:
      return cut(name + " has a slow link", links,
                 {.delay_ms = between(20, 200), .bytes_per_s = 2'000'000}, {*place});
    case kMainFromReplicas: {
      std::vector<NodeId> replicas = partition.replicas;
      std::erase_if(replicas,
                    [&](NodeId id) { return id == partition.main || id == view_.controller; });
      const auto main = free_place(partition.main);
      if (!main || replicas.empty()) return std::nullopt;
      return cut(
          "main " + std::to_string(partition.main) + " cut from its replicas, not the controller",
          both_ways(partition.main, replicas), kHeld, {*main});
    }
    case kMainFromController: {
      const auto main = free_place(partition.main);
      if (!main || view_.controller == 0 || partition.main == view_.controller) {
        return std::nullopt;
      }
      return cut("main " + std::to_string(partition.main) + " cut from the controller",
                 both_ways(partition.main, {view_.controller}), kHeld, {*main});
    }
    default:
      return std::nullopt;
  }
}

ActiveFault Faults::cut(std::string text, std::vector<std::pair<NodeId, NodeId>> links,
                        LinkState state, std::vector<Place> places) {
  for (const auto& [from, to] : links) cluster_.proxy().set(from, to, state);
  return {.text = std::move(text),
          .hold_ms = between(500, 6'000),
          .places = std::move(places),
          .end = [this, links = std::move(links)] {
            for (const auto& [from, to] : links) cluster_.proxy().set(from, to, {});
          }};
}

// ---- Administration

std::optional<ActiveFault> Faults::begin_change(FaultKind kind) {
  if (view_.partitions.empty()) return std::nullopt;
  const PartitionView& partition = view_.partitions[random_() % view_.partitions.size()];
  const std::vector<NodeId> others = others_of(partition.main);
  if (kind == kMove && partition.main != 0 && !others.empty()) {
    const NodeId to = others[random_() % others.size()];
    const bool begun = move(partition, to);
    return ActiveFault{.text = "partition " + std::to_string(partition.index) + " of " +
                               topics_[partition.topic].name + " moves to node " +
                               std::to_string(to) + (begun ? "" : " (refused)"),
                       .hold_ms = between(0, 2'000),
                       .places = {},
                       .end = [] {}};
  }
  if (kind == kDrain) {
    const std::optional<Place> place = any_place();
    if (!place) return std::nullopt;
    const std::string node = std::to_string(cluster_.node_at(*place));
    const bool begun = run_cli({"cluster", "drain", node});
    return ActiveFault{
        .text = "node " + node + " drained" + (begun ? "" : " (refused)"),
        .hold_ms = between(1'000, 4'000),
        .places = {},
        .end = [this, node] {
          // An overlapping fault can prevent this.
          std::ignore = wait_until([&] { return run_cli({"cluster", "drain", node, "--off"}); });
        }};
  }
  return std::nullopt;
}

bool Faults::move(const PartitionView& partition, NodeId to) const {
  return run_cli({"cluster", "move", topics_[partition.topic].name, std::to_string(partition.index),
                  "--to", std::to_string(to)});
}

bool Faults::run_cli(std::vector<std::string> arguments) const {
  return cluster_.run_cli(std::move(arguments)).exit_code == 0;
}

// ---- Victims

ClusterView Faults::look() const {
  std::vector<std::string> paths;
  for (const TestTopic& topic : topics_) paths.push_back(topic.path());
  return cluster_.view(paths);
}

std::optional<Faults::Place> Faults::free_place(NodeId node) const {
  const Place place = cluster_.place_of(node);
  if (place == 0 || busy_.contains(place)) return std::nullopt;
  return place;
}

std::optional<Faults::Place> Faults::any_place() {
  std::vector<Place> places;
  for (Place place = 1; place <= cluster_.size(); ++place) {
    if (!busy_.contains(place)) places.push_back(place);
  }
  if (places.empty()) return std::nullopt;
  return places[random_() % places.size()];
}

std::optional<Faults::Place> Faults::main_place() {
  if (view_.partitions.empty()) return std::nullopt;
  return free_place(view_.partitions[random_() % view_.partitions.size()].main);
}

std::optional<Faults::Place> Faults::replica_place() {
  if (view_.partitions.empty()) return std::nullopt;
  const PartitionView& partition = view_.partitions[random_() % view_.partitions.size()];
  std::vector<NodeId> replicas = partition.replicas;
  std::erase(replicas, partition.main);
  if (replicas.empty()) return std::nullopt;
  return free_place(replicas[random_() % replicas.size()]);
}

std::vector<NodeId> Faults::others_of(NodeId node) const {
  std::vector<NodeId> others;
  for (Place place = 1; place <= cluster_.size(); ++place) {
    if (cluster_.node_at(place) != node) others.push_back(cluster_.node_at(place));
  }
  return others;
}

std::vector<std::pair<NodeId, NodeId>> Faults::both_ways(NodeId node,
                                                         const std::vector<NodeId>& others) {
  std::vector<std::pair<NodeId, NodeId>> links;
  for (const NodeId other : others) {
    links.emplace_back(node, other);
    links.emplace_back(other, node);
  }
  return links;
}

std::uint32_t Faults::between(std::uint32_t least_ms, std::uint32_t most_ms) {
  return least_ms + static_cast<std::uint32_t>(random_() % (most_ms - least_ms + 1));
}

}  // namespace andyx::test::fault
