#include "server/core/cluster/departures.h"

#include <algorithm>
#include <string>
#include <utility>

#include "server/core/cluster/cluster_status.h"
#include "server/core/metadata/metadata_peer.h"

namespace andyx::server {
namespace {

// Longer than the pause between two attempts of a proposal.
constexpr std::int64_t kForgetRemovalMs = 5'000;

bool has_draining_node(const Image& image) {
  for (const NodeRecord& node : image.nodes) {
    if (node.draining) return true;
  }
  return false;
}

}  // namespace

Status Departures::prepare_removal(const Image& image, NodeId node, std::int64_t now_ms) {
  // The command itself rejects these cases, so they must not change the voters.
  if (!image.find_node(node) || image.nodes.size() == 1 || image.loads.of(node).copies > 0)
    return {};
  Removal& removal =
      removals_.try_emplace(node, Removal{.roll_call = {.version = image.position}}).first->second;
  removal.requested_ms = now_ms;
  if (metadata_in_database(image)) removal.verdict = verdict_without_raft(image, removal);
  if (removal.verdict == Verdict::kSafe) return {};
  const std::string name = "node " + std::to_string(node);
  if (removal.verdict == Verdict::kPending) {
    return fail(ErrorCode::kOverloaded,
                name + " was not removed, because the other metadata nodes have not taken over yet",
                "Check that they are online with andyx-cli cluster status, and try again.");
  }
  removals_.erase(node);
  return fail(ErrorCode::kNotInSync,
              name + " cannot be removed, because the remaining nodes could not elect a controller",
              "Start or remove the metadata nodes that are offline, or add one. At least one of "
              "the remaining metadata nodes must not be draining.");
}

// With the metadata in a database, any one metadata node can be the controller.
Departures::Verdict Departures::verdict_without_raft(const Image& image,
                                                     const Removal& removal) const {
  Verdict verdict = Verdict::kUnsafe;
  for (const NodeRecord& node : image.nodes) {
    if (!node.alive || (node.roles & kMetadataRole) == 0 || is_leaving(node.id)) continue;
    if (removal.roll_call.present.contains(node.id)) return Verdict::kSafe;
    verdict = Verdict::kPending;
  }
  return verdict;
}

void Departures::heartbeat(NodeId node, Position version) {
  const auto record = [node, version](RollCall& call) {
    if (version >= call.version) call.present.insert(node);
  };
  if (planned_) record(roll_call_);
  for (auto& [leaving, removal] : removals_) record(removal.roll_call);
}

bool Departures::review(const Image& image, const std::vector<raft::PeerId>& voters,
                        const std::optional<VoterChange>& change) {
  for (auto& [node, removal] : removals_) {
    const bool votes = std::ranges::count(voters, node, node_of) > 0;
    removal.verdict = change ? Verdict::kPending : votes ? Verdict::kUnsafe : Verdict::kSafe;
  }
  if (std::exchange(planned_, change) != change) roll_call_ = {.version = image.position};
  if (!change) return false;

  std::vector<raft::PeerId> after = voters;
  std::erase(after, change->peer);
  if (change->kind == VoterChange::Kind::kPromote) after.push_back(change->peer);
  const auto present = std::ranges::count_if(after, [&](raft::PeerId voter) {
    return node_with(image, voter) && roll_call_.present.contains(node_of(voter));
  });
  const bool needs_roll_call = after != voters && (!removals_.empty() || has_draining_node(image));
  if (needs_roll_call && present <= std::ssize(after) / 2) return false;
  planned_.reset();
  return true;
}

void Departures::tick(std::int64_t now_ms) {
  std::erase_if(removals_, [now_ms](const auto& each) {
    return now_ms >= each.second.requested_ms + kForgetRemovalMs;
  });
}

}  // namespace andyx::server
