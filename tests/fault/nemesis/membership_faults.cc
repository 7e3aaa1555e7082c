// Clones, changed addresses and the loss of a zone.
#include <doctest/doctest.h>

#include <algorithm>
#include <iterator>
#include <map>
#include <memory>
#include <numeric>
#include <utility>

#include "tests/fault/nemesis/faults.h"

namespace andyx::test::fault {
namespace {

using enum FaultKind;

constexpr Millis kSpreadWithin{60'000};

}  // namespace

// An existing backup can be from before any number of other faults, such as a change of address.
std::string Faults::prepare(FaultKind kind) {
  if (kind != kClone && kind != kOldCopy) return {};
  backed_up_ = between(1, cluster_.size());
  if (cluster_.has_backup(backed_up_) && random_() % 2 == 0) return {};
  const bool snapshot = random_() % 2 == 0;
  if (!snapshot) cluster_.terminate(backed_up_);
  cluster_.back_up(backed_up_);
  if (!snapshot) cluster_.start(backed_up_);
  return "backup of node " + std::to_string(cluster_.node_at(backed_up_)) +
         (snapshot ? " while it is running" : " while it is stopped");
}

std::optional<ActiveFault> Faults::begin_membership_fault(FaultKind kind) {
  switch (kind) {
    case kClone:
      return clone(backed_up_);
    case kNewAddress:
      return change_addresses({between(1, cluster_.size())});
    case kNewAddresses: {
      std::vector<Place> places(cluster_.size());
      std::iota(places.begin(), places.end(), 1);
      return change_addresses(places);
    }
    case kZoneLoss:
      return lose_zone(Cluster::zone_of(between(1, kZones)));
    default:
      return std::nullopt;
  }
}

ActiveFault Faults::clone(Place place) {
  const std::shared_ptr<Process> process = cluster_.start_clone(place);
  const auto check_rejected = [process] {
    const int status = process->wait().value_or(-1);
    const std::string log = process->err();
    REQUIRE_MESSAGE(status == 1, "the clone was not rejected: ", log);
    REQUIRE_MESSAGE(log.contains("andyx-server: node_conflict"), log);
    REQUIRE_FALSE(process->out().contains("andyx-server ready on "));
  };
  return {.text = "clone of node " + std::to_string(cluster_.node_at(place)) + " started",
          .hold_ms = between(0, 1'000),
          .places = {place},
          .end = check_rejected,
          .stays_writable = true};
}

ActiveFault Faults::change_addresses(const std::vector<Place>& places) {
  const bool orderly = random_() % 2 == 0;
  std::string text = orderly ? "orderly stop" : "kill -9";
  for (const Place place : places) {
    if (orderly) {
      cluster_.terminate(place);
    } else {
      cluster_.kill(place);
    }
    cluster_.change_address(place);
    text += ", node " + std::to_string(cluster_.node_at(place)) + " moves to " +
            cluster_.advertised_host(place);
  }
  std::vector<Place> order = places;
  std::ranges::shuffle(order, random_);
  return {.text = text, .hold_ms = between(0, 1'000), .places = places, .end = [this, order] {
            for (const Place place : order) cluster_.start(place);
          }};
}

// The zone's nodes are either killed, or cut off from everything but each other.
ActiveFault Faults::lose_zone(const std::string& zone) {
  // An earlier move or drain can have left two replicas in one zone, which the controller corrects.
  REQUIRE_MESSAGE(
      wait_until([this] { return is_spread_over_zones(view_ = look()); }, kSpreadWithin),
      "replicas or voters are not spread over the zones: ", view_.text());
  std::vector<Place> places;
  std::vector<NodeId> outside = {kClients, kStore};
  for (Place place = 1; place <= cluster_.size(); ++place) {
    if (Cluster::zone_of(place) == zone) {
      places.push_back(place);
    } else {
      outside.push_back(cluster_.node_at(place));
    }
  }
  if (random_() % 2 == 0) {
    std::vector<std::pair<NodeId, NodeId>> links;
    for (const Place place : places) {
      std::ranges::copy(both_ways(cluster_.node_at(place), outside), std::back_inserter(links));
    }
    ActiveFault fault = cut(zone + " cut off", links, {.flow = Flow::kHeld}, places);
    fault.stays_writable = true;
    return fault;
  }
  for (const Place place : places) cluster_.kill(place);
  return {.text = "kill -9 of all nodes in " + zone,
          .hold_ms = between(1'000, 4'000),
          .places = places,
          .end =
              [this, places] {
                for (const Place place : places) cluster_.start(place);
              },
          .stays_writable = true};
}

bool Faults::is_spread_over_zones(const ClusterView& view) const {
  const auto count_by_zone = [this](const std::vector<NodeId>& nodes) {
    std::map<std::string, std::size_t> counts;
    for (const NodeId node : nodes) ++counts[Cluster::zone_of(cluster_.place_of(node))];
    return counts;
  };
  const auto is_minority = [&](const auto& zone) { return 2 * zone.second < view.voters.size(); };
  const auto is_spread = [&](const PartitionView& partition) {
    return topics_[partition.topic].async || count_by_zone(partition.in_sync).size() == kZones;
  };
  return !view.partitions.empty() && std::ranges::all_of(view.partitions, is_spread) &&
         std::ranges::all_of(count_by_zone(view.voters), is_minority);
}

}  // namespace andyx::test::fault
