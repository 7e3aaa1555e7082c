#include "server/core/cluster/formation.h"

#include <algorithm>
#include <map>
#include <optional>
#include <tuple>
#include <utility>

namespace andyx::server {
namespace {

FormationStep wait_for(std::string reason, std::string remedy = {}) {
  if (remedy.empty())
    remedy =
        "Start every node in --join, each with its own --node-id and the same --join list, and make sure that they can connect to each other.";
  return {.reason = std::move(reason), .remedy = std::move(remedy)};
}

std::string node_at(const Sighting& sighting) {
  return "node " + std::to_string(sighting.answer->card.endpoint.node) + " at " + sighting.address;
}

// Returns nothing if no listed node has a cluster.
std::optional<FormationStep> join_existing(const NodeCard& self, const Uuid& disk_id,
                                           const std::vector<Sighting>& sightings) {
  FormationStep join{.kind = FormationStep::Kind::kJoin};
  std::optional<FormationStep> blocked;
  for (const Sighting& sighting : sightings) {
    if (!sighting.answer || sighting.answer->card.cluster_id.is_zero()) continue;
    const NodeCard& card = sighting.answer->card;
    const std::string member = node_at(sighting) + " belongs to cluster " + card.cluster_id.text();
    if (!card.admitted) {
      blocked = wait_for(member + ", but does not accept this node at the moment" +
                             (sighting.problem.empty() ? "" : ": " + sighting.problem),
                         sighting.remedy);
    } else if (!self.fork_of.is_zero() &&
               (card.cluster_id == self.fork_of || sighting.answer->recorded_disk != disk_id)) {
      blocked = wait_for(member + ", which is not a fork that includes this data directory",
                         "Set --join to the new addresses of the forked copies.");
    } else if (card.position == 0 && !card.has_controller) {
      blocked = wait_for(
          member + ", but has not received its metadata yet",
          "Start the cluster's other nodes. If a new cluster has lost its first node before any node became ready, it has no data: empty all data directories and start again.");
    } else if (!join.addresses.empty() && join.cluster_id != card.cluster_id) {
      return wait_for(member + ", but " + join.addresses.front() + " belongs to cluster " +
                          join.cluster_id.text(),
                      "Stop the node that belongs to the wrong cluster, or remove it from --join.");
    } else {
      join.cluster_id = card.cluster_id;
      join.addresses.push_back(sighting.address);
    }
  }
  return join.addresses.empty() ? blocked : join;
}

// Among copies, the one with the newest metadata comes first. Otherwise the lowest id does.
bool founds_before(const NodeCard& a, const NodeCard& b) {
  const auto rank = [](const NodeCard& card) {
    return std::tuple((card.roles & kMetadataRole) != 0, card.group, card.position,
                      -std::int64_t{card.endpoint.node});
  };
  return rank(a) > rank(b);
}

}  // namespace

FormationStep next_formation_step(const NodeCard& self, const Uuid& disk_id,
                                  const std::vector<Sighting>& sightings) {
  if (auto step = join_existing(self, disk_id, sightings)) return *step;
  FormationStep found{.kind = FormationStep::Kind::kFound};
  std::map<NodeId, Endpoint> nodes{{self.endpoint.node, self.endpoint}};
  const NodeCard* founder = &self;
  Uuid origin = self.fork_of;
  bool is_listed = false;
  for (const Sighting& sighting : sightings) {
    if (!sighting.answer)
      return wait_for(sighting.address + " is not available: " + sighting.problem, sighting.remedy);
    const NodeCard& card = sighting.answer->card;
    if (card.endpoint == self.endpoint) {
      is_listed = true;
      continue;
    }
    if (nodes.try_emplace(card.endpoint.node, card.endpoint).first->second != card.endpoint)
      return wait_for(node_at(sighting) + " has the same --node-id as another listed node");
    if (card.join != self.join)
      return wait_for(node_at(sighting) + " has a different --join list: " + card.join);
    if (origin.is_zero()) origin = card.fork_of;
    if (!card.fork_of.is_zero() && card.fork_of != origin)
      return wait_for(node_at(sighting) + " is a copy of a different cluster");
    if (founds_before(card, *founder)) founder = &card;
    found.addresses.push_back(sighting.address);
  }
  if (!is_listed) return wait_for("no listed node has a cluster, and this node is not listed");
  if (found.addresses.empty()) return wait_for("--join lists no other node than this one");
  if ((founder->roles & kMetadataRole) == 0)
    return wait_for("no listed node has the metadata role");
  if (founder != &self)
    return wait_for("node " + std::to_string(founder->endpoint.node) + " is to create the cluster");
  return found;
}

bool may_promise(const NodeCard& self, const std::string& promised_list, const NodeCard& founder) {
  return self.cluster_id.is_zero() && self.join == founder.join &&
         (promised_list.empty() || promised_list == founder.join);
}

}  // namespace andyx::server
