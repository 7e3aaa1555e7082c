#include "server/core/cluster/whereabouts.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "protocol/base/limits.h"
#include "server/core/metadata/lineage.h"
#include "server/core/metadata/removed_nodes.h"
#include "server/core/metadata/replacement.h"

namespace andyx::server {
namespace {

constexpr const char* kForkAdvice =
    "If this data directory is a copy, run andyx-server metadata fork on it to make it part of an "
    "independent cluster.";

Verdict refusal(Verdict::Kind kind, std::string message, std::string remedy) {
  return {kind,
          {.code = ErrorCode::kNodeConflict,
           .message = std::move(message),
           .specific_remedy = std::move(remedy)}};
}

bool is_newer(const NodeCard& a, const NodeCard& b) {
  return std::tuple(a.group, a.position) > std::tuple(b.group, b.position);
}

}  // namespace

Whereabouts::Whereabouts(NodeCard card, Uuid disk_id, std::shared_ptr<const Image> kept,
                         std::vector<std::string> join, std::vector<std::uint64_t> starts)
    : card_(std::move(card)),
      disk_id_(disk_id),
      join_(std::move(join)),
      starts_(std::move(starts)),
      first_lineage_(lineage_of(kept->relocations)) {
  std::ranges::sort(join_);
  join_.erase(std::ranges::unique(join_).begin(), join_.end());
  for (const std::string& address : join_) card_.join += (card_.join.empty() ? "" : ",") + address;
  const auto self = kept->find_node(card_.endpoint.node);
  moving_ = self && !same_address(endpoint_of(*self), card_.endpoint);
  image(std::move(kept));
}

void Whereabouts::forget() {
  image_ = std::make_shared<const Image>();
  image(image_);
  learned_.clear();
  moving_ = false;
}

void Whereabouts::image(std::shared_ptr<const Image> image) {
  if (std::tuple(image->group, image->position) < std::tuple(image_->group, image_->position))
    return;
  const auto before = std::exchange(image_, std::move(image));
  if (image_->removed_nodes.find(disk_id_)) is_removed_ = true;
  card_.group = image_->group;
  card_.position = image_->position;
  card_.relocations = image_->relocations;
  const auto self = image_->find_node(card_.endpoint.node);
  card_.registered = self ? self->incarnation : 0;
  // An entry that repeats a command is not remembered.
  for (Position at = image_->position;
       at > 0 && image_->position - at < limits::kCommandsRemembered; --at) {
    const auto command = image_->commands_by_position.find(at - 1);
    if (!command) continue;
    card_.last_command = command->id;
    card_.last_command_position = command->position;
    break;
  }
  const bool caught_up = card_.registered == card_.endpoint.incarnation;
  std::erase_if(learned_, [&](const auto& each) {
    const auto was = before->find_node(each.first);
    const auto is = image_->find_node(each.first);
    if (!is) return was || caught_up;  // removed from the cluster
    return is->left_behind && was && !was->left_behind &&
           is->incarnation >= each.second.incarnation;
  });
}

std::vector<Sighting> Whereabouts::targets(bool starting) const {
  std::vector<Sighting> targets;
  const auto add = [&targets](const std::string& address) -> Sighting& {
    const auto found = std::ranges::find(targets, address, &Sighting::address);
    return found != targets.end() ? *found : targets.emplace_back(Sighting{.address = address});
  };
  const bool searching = starting || !card_.has_controller;
  if (searching) {
    for (const std::string& address : join_) add(address).listed = true;
  }
  for (const NodeRecord& node : image_->nodes) {
    const bool self = node.id == card_.endpoint.node;
    if (self ? !starting : node.left_behind || (node.alive && !searching)) continue;
    Sighting& target = add(address_of(endpoint_of(node)));
    if (!self && !moving_) target.expected_node = node.id;
  }
  return targets;
}

ProbeAnswer Whereabouts::answer(const Probe& probe) {
  const NodeCard& caller = probe.caller;
  ProbeAnswer answer{.same_history = same_history(caller), .card = card_};
  if (probe.listed && caller.admitted && card_.admitted && !card_.has_controller &&
      caller.cluster_id == card_.cluster_id && caller.group == card_.group && answer.same_history)
    note(caller.endpoint);
  if (const auto record = image_->find_node(caller.endpoint.node)) {
    answer.recorded = endpoint_of(*record);
    answer.recorded_disk = record->disk_id;
    answer.recorded_alive = record->alive;
    answer.is_replaceable = caller.lacks_wal && check_replaceable(*image_, record->id).has_value();
  } else if (const auto removed = last_removed_node(*image_, caller.endpoint.node)) {
    answer.recorded_disk = removed->disk_id;
  }
  const auto known = addressed();
  for (const NodeRecord& node : known->nodes) {
    // Without a controller, a recorded address may be one from before a move.
    if (node.left_behind || node.id == card_.endpoint.node) continue;
    if (card_.has_controller || learned_.contains(node.id))
      answer.others.push_back(endpoint_of(node));
  }
  return answer;
}

// Returns whether another process of this cluster has responded.
bool Whereabouts::is_member(const Sighting& sighting) const {
  if (!sighting.answer) return false;
  const NodeCard& card = sighting.answer->card;
  const bool self = card.endpoint.node == card_.endpoint.node &&
                    card.endpoint.incarnation == card_.endpoint.incarnation;
  return !self && card.cluster_id == card_.cluster_id;
}

// Returns whether the metadata of `other` is of the same history as this node's, as far as this
// node can tell. The side that has relocated knows more, so both sides must agree.
bool Whereabouts::same_history(const NodeCard& other) const {
  const Uuid ours = lineage_of(card_.relocations);
  const Uuid theirs = lineage_of(other.relocations);
  if (card_.position == 0 || other.position == 0) return true;  // it has no history yet
  // A recovery starts a group that replaces all earlier histories.
  if (card_.group != other.group || ours == theirs) return true;
  if (precedes(ours, card_.position, other.relocations)) return true;
  if (!precedes(theirs, other.position, card_.relocations)) return false;
  // The position alone does not exclude a branch of a few entries.
  const auto& commands = image_->commands_by_position;
  if (!commands.empty() && commands.begin()->position <= other.last_command_position)
    return image_->commands.find(other.last_command) != nullptr;
  const auto record = image_->find_node(other.endpoint.node);
  return !record || other.registered <= record->incarnation;
}

bool Whereabouts::takes_live_place(const ProbeAnswer& answer) const {
  return answer.card.has_controller && answer.recorded_alive &&
         !same_address(answer.recorded, card_.endpoint);
}

Verdict Whereabouts::judge_one(const Sighting& sighting) const {
  const ProbeAnswer& answer = *sighting.answer;
  const std::string self = "node " + std::to_string(card_.endpoint.node);
  const std::string other =
      "node " + std::to_string(answer.card.endpoint.node) + " at " + sighting.address;
  if (answer.card.endpoint.node == card_.endpoint.node) {
    // A process at the recorded address has priority over one that is moving.
    if (!moving_ && !answer.card.admitted) return {};
    return refusal(Verdict::Kind::kReject,
                   self + " of this cluster is already running at " + sighting.address,
                   std::string("Stop that process first, or use another --node-id with an empty "
                               "data directory. ") +
                       kForkAdvice);
  }
  if (!answer.card.admitted) return {};
  if (!answer.same_history || !same_history(answer.card)) {
    return refusal(Verdict::Kind::kReject,
                   other +
                       " and this node have different histories: the cluster was started at "
                       "new addresses, and also continued from other copies of its data "
                       "directories",
                   std::string("Remove that node from --join. To make this node a member of that "
                               "cluster, start it with an empty data directory. ") +
                       kForkAdvice);
  }
  const bool outdated = answer.recorded.node != 0 && is_newer(answer.card, card_) &&
                        is_outdated(starts_, answer.recorded.incarnation);
  if (outdated && answer.recorded_disk != disk_id_) {
    return refusal(Verdict::Kind::kReject,
                   "the data directory of " + self + " has been replaced with another one",
                   "Start the node with its current data directory, or with an empty one.");
  }
  if (takes_live_place(answer)) {
    return refusal(Verdict::Kind::kConflict,
                   other + " reports that " + self + " is online at " + address_of(answer.recorded),
                   std::string("Stop that process first. ") + kForkAdvice);
  }
  return {outdated ? Verdict::Kind::kOutdated : Verdict::Kind::kProceed};
}

// A node whose join list names a different set of nodes than those that are running at the recorded
// addresses is part of a copy.
Verdict Whereabouts::judge_move(const std::vector<Sighting>& sightings) const {
  const auto is_vouched_for = [&](const Endpoint& endpoint) {
    return std::ranges::any_of(sightings, [&](const Sighting& listed) {
      if (!listed.listed || !is_member(listed)) return false;
      const auto same = [&](const Endpoint& other) {
        return other.node == endpoint.node && other.incarnation == endpoint.incarnation;
      };
      return same(listed.answer->card.endpoint) || std::ranges::any_of(listed.answer->others, same);
    });
  };
  for (const Sighting& sighting : sightings) {
    if (join_.empty() || !is_member(sighting) || is_vouched_for(sighting.answer->card.endpoint))
      continue;
    return refusal(
        Verdict::Kind::kConflict,
        "this node has a new address, but its cluster is still running at " + sighting.address +
            ", and no node in --join confirms that it belongs to "
            "that cluster",
        "To move only this node, add " + sighting.address +
            " to --join. To move the whole cluster, stop all of its nodes first. " + kForkAdvice);
  }
  return {};
}

Verdict Whereabouts::judge(const std::vector<Sighting>& sightings) const {
  Verdict worst = moving_ ? judge_move(sightings) : Verdict{};
  for (const Sighting& sighting : sightings) {
    if (!is_member(sighting)) continue;
    Verdict verdict = judge_one(sighting);
    if (verdict.kind > worst.kind) worst = std::move(verdict);
  }
  return worst;
}

void Whereabouts::check_removal(const std::vector<Sighting>& sightings) {
  for (const Sighting& sighting : sightings) {
    if (!is_member(sighting)) continue;
    const ProbeAnswer& answer = *sighting.answer;
    if (answer.recorded.node == 0 && !disk_id_.is_zero() && answer.recorded_disk == disk_id_ &&
        answer.card.group >= card_.group)
      is_removed_ = true;
  }
}

void Whereabouts::learn(const std::vector<Sighting>& sightings) {
  if (card_.has_controller && !moving_) return;
  if (moving_ && judge(sightings).kind >= Verdict::Kind::kConflict) return;
  for (const Sighting& sighting : sightings) {
    if (!is_member(sighting)) continue;
    const ProbeAnswer& answer = *sighting.answer;
    if (answer.card.admitted && answer.card.group >= card_.group && answer.same_history &&
        same_history(answer.card) && !takes_live_place(answer)) {
      note(answer.card.endpoint);
      for (const Endpoint& other : answer.others) note(other);
    }
  }
}

void Whereabouts::note(const Endpoint& endpoint) {
  if (endpoint.node == 0 || endpoint.node == card_.endpoint.node) return;
  if (learned_.size() >= limits::kMaxNodes && !learned_.contains(endpoint.node)) return;
  Endpoint& known = learned_[endpoint.node];
  if (endpoint.incarnation >= known.incarnation) known = endpoint;
}

std::shared_ptr<const Image> Whereabouts::addressed() const {
  if (!moving_ && learned_.empty()) return image_;
  auto image = std::make_shared<Image>(*image_);
  for (const NodeRecord& node : image_->nodes) {
    if (!moving_ || learned_.contains(node.id) || node.id == card_.endpoint.node) continue;
    auto blocked = std::make_shared<NodeRecord>(node);
    blocked->left_behind = true;
    image->nodes.put(std::move(blocked));
  }
  for (const auto& [id, endpoint] : learned_) {
    const auto record = image_->find_node(id);
    if (record && record->incarnation > endpoint.incarnation) continue;
    auto node = record ? std::make_shared<NodeRecord>(*record) : std::make_shared<NodeRecord>();
    node->id = id;
    node->host = endpoint.host;
    node->port = endpoint.port;
    node->peer_port = endpoint.peer_port;
    node->peer_life = std::max(node->peer_life, endpoint.peer_life);
    node->left_behind = false;
    image->nodes.put(std::move(node));
  }
  return image;
}

RelocateCommand Whereabouts::relocation(const Uuid& lineage) const {
  RelocateCommand command{.from = first_lineage_, .to = lineage, .absent = {}};
  for (const NodeRecord& node : image_->nodes) {
    const auto learned = learned_.find(node.id);
    const bool present =
        node.id == card_.endpoint.node ||
        (learned != learned_.end() && same_address(learned->second, endpoint_of(node)));
    if (!present) command.absent.push_back({node.id, node.incarnation});
  }
  return command;
}

}  // namespace andyx::server
