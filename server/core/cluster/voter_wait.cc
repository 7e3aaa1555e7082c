#include "server/core/cluster/voter_wait.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <cassert>
#include <set>
#include <utility>

#include "protocol/base/limits.h"

namespace andyx::server {

std::vector<NodeId> VoterWait::update(std::vector<NodeId> own_awaited, const Uuid& cluster_id,
                                      const std::vector<Sighting>& sightings,
                                      std::uint64_t now_ms) {
  own_awaited_ = std::move(own_awaited);
  std::set<NodeId> all(own_awaited_.begin(), own_awaited_.end());
  std::vector<NodeId> lost = given_up(now_ms);
  for (const Sighting& sighting : sightings) {
    if (!sighting.answer) continue;
    const ProbeAnswer& answer = *sighting.answer;
    // A node with a new disk has no cluster yet. Neither has a fork, whose original may be intact.
    const bool is_ours = answer.card.cluster_id == cluster_id || answer.card.cluster_id.is_zero();
    if (!is_ours || !answer.card.fork_of.is_zero()) continue;
    all.insert(answer.awaited.begin(), answer.awaited.end());
    lost.insert(lost.end(), answer.given_up.begin(), answer.given_up.end());
  }
  awaited_.assign(all.begin(), all.end());
  awaited_until_ms_ = now_ms + kValidMs;
  return lost;
}

std::vector<NodeId> VoterWait::awaited(std::uint64_t now_ms) const {
  return now_ms < awaited_until_ms_ ? awaited_ : std::vector<NodeId>{};
}

void VoterWait::give_up(NodeId node, std::uint64_t now_ms) {
  std::erase_if(given_up_until_ms_, [now_ms](const auto& each) { return each.second <= now_ms; });
  if (given_up_until_ms_.size() < limits::kMaxNodes) given_up_until_ms_[node] = now_ms + kValidMs;
}

std::vector<NodeId> VoterWait::given_up(std::uint64_t now_ms) const {
  std::vector<NodeId> nodes;
  for (const auto& [node, until_ms] : given_up_until_ms_) {
    if (now_ms < until_ms) nodes.push_back(node);
  }
  return nodes;
}

void VoterWait::describe(ProbeAnswer& answer, std::uint64_t now_ms) const {
  if (answer.card.has_controller) return;
  if (now_ms < awaited_until_ms_) answer.awaited = own_awaited_;
  answer.given_up = given_up(now_ms);
  if (is_joining_) answer.given_up.push_back(answer.card.endpoint.node);
}

Error awaited_voters_error(const std::vector<NodeId>& nodes) {
  assert(!nodes.empty());
  return {.code = ErrorCode::kNoController,
          .message = fmt::format("the metadata voters wait for node {}, which may have changes "
                                 "to the metadata that they lack",
                                 fmt::join(nodes, " or node ")),
          .in_vain = true,
          .specific_remedy = fmt::format("Start node {0}. If it is permanently lost, run: "
                                         "andyx-cli cluster replace {0} --accept-data-loss",
                                         nodes.front())};
}

std::string awaited_voters_text(const std::vector<NodeId>& nodes) {
  const Error why = awaited_voters_error(nodes);
  return why.message + ". " + why.specific_remedy;
}

}  // namespace andyx::server
