#include <fmt/ranges.h>

#include <algorithm>
#include <array>

#include "tests/sim/cluster/nodes/drills.h"
#include "tests/sim/cluster/nodes/running_jobs.h"
#include "tests/sim/cluster/nodes/watched_writes.h"
#include "tests/sim/cluster/runtime/network.h"

namespace andyx::simulation {
namespace {

// The links between two groups of nodes, which become bad one after another.
class BadLinks {
 public:
  enum class Defect : std::uint8_t { kCut, kSlow, kIncoming, kOutgoing, kRaftPort, kLargePackets };
  static constexpr std::array kDefectNames{"is cut",
                                           "is slow",
                                           "accepts nothing on the native port",
                                           "opens no connections",
                                           "blocks the Raft port",
                                           "loses large packets"};

  static Defect draw_defect(Rng& rng) {
    return static_cast<Defect>(rng.one_in(4) ? std::to_underlying(Defect::kIncoming)
                                             : rng.below(kDefectNames.size()));
  }

  BadLinks(const Fault& fault, const std::vector<Machine*>& sick,
           const std::vector<Machine*>& others)
      : fault_(fault), ends_(ids_of(sick)) {
    std::ranges::copy(ids_of(others), std::back_inserter(ends_));
    for (const Machine* from : sick) {
      for (const Machine* to : others) {
        links_.emplace_back(from, to);
        std::swap(links_.back(), links_[fault.rng.below(links_.size())]);
      }
    }
  }

  const WatchedWrites::Nodes& ends() const { return ends_; }

  // Returns when the cluster must have settled. Until then, either end of a link may be demoted.
  // Without `defect`, each link has its own.
  void begin(WatchedWrites& writes, std::optional<Defect> defect, bool is_staggered) {
    const Time longest_gap = std::min<Time>(10 * kSecond, 30 * kSecond / links_.size());
    for (const Ends& link : links_) {
      if (is_staggered && link != links_.front())
        writes.watch(fault_.rng.below(longest_gap), ends_);
      damage(*link.first, *link.second, defect ? *defect : draw_defect(fault_.rng));
      writes.disturb();
    }
    writes.watch(WatchedWrites::kFastWithin, ends_);
  }

  void repair() const {
    network::set_filters({});
    for (const auto& [from, to] : links_) {
      network::set_delay(from->host(), to->host(), 0);
      network::set_delay(to->host(), from->host(), 0);
    }
  }

 private:
  using Ends = std::pair<const Machine*, const Machine*>;

  void damage(const Machine& sick, const Machine& other, Defect defect) {
    const Machine* const controller = fault_.cluster.controller();
    milestone("{}: the link of node {} to node {} {}; the controller is {}", fault_.name, sick.id(),
              other.id(), kDefectNames.at(std::to_underlying(defect)),
              controller == nullptr ? 0 : controller->id());
    network::Filter filter{.host = sick.host(), .peers = {other.host()}};
    switch (defect) {
      case Defect::kCut:
        break;
      case Defect::kSlow:
        return network::set_delay(sick.host(), other.host(), delay_);
      case Defect::kIncoming:
        filter.port = kNodeNativePort;
        filter.outgoing = false;
        filter.rejects = rejects_;
        break;
      case Defect::kOutgoing:
        filter.incoming = false;
        filter.rejects = rejects_;
        break;
      case Defect::kRaftPort:
        filter.port = fault_.cluster.image()->find_node(sick.id())->peer_port;
        break;
      case Defect::kLargePackets:
        filter.max_bytes = 1'400;
    }
    filters_.push_back(filter);
    network::set_filters(filters_);
  }

  const Fault& fault_;
  const Time delay_ = fault_.rng.between(150 * kMs, 450 * kMs);
  const bool rejects_ = fault_.rng.one_in(3);
  WatchedWrites::Nodes ends_;
  std::vector<Ends> links_;
  std::vector<network::Filter> filters_;
};

std::vector<Machine*> members_in(const Fault& fault, std::string_view zone) {
  std::vector<Machine*> members = shuffled_members(fault);
  std::erase_if(members, [zone](Machine* member) { return member->config().zone != zone; });
  return members;
}

std::vector<Machine*> members_outside(const Fault& fault, const std::vector<Machine*>& group) {
  std::vector<Machine*> members = shuffled_members(fault);
  std::erase_if(members, [&](Machine* member) { return std::ranges::contains(group, member); });
  return members;
}

// Nothing tells which side is at fault, so either may be demoted, but not both.
bool cut_groups(const Fault& fault, const std::vector<Machine*>& left,
                const std::vector<Machine*>& right, Machine& bystander) {
  BadLinks links(fault, left, right);
  using enum BadLinks::Defect;
  const auto defect = fault.rng.pick<BadLinks::Defect>({kCut, kCut, kIncoming});
  const bool is_staggered = fault.rng.one_in(2);
  WatchedWrites writes(fault, {.has_transactions = true});
  links.begin(writes, defect, is_staggered);
  writes.require_calm(links.ends());
  WatchedWrites::require_blame(links.ends(), bystander);
  writes.require_verdicts(links.ends(), std::max(left.size(), right.size()), bystander);
  links.repair();
  return writes.finish();
}

// The outcome must not depend on the order, so it is the one that `sick-node` requires.
void isolate_group(const Fault& fault, WatchedWrites& writes, const std::vector<Machine*>& sick,
                   std::optional<BadLinks::Defect> defect, bool is_staggered) {
  const std::vector<Machine*> others = members_outside(fault, sick);
  BadLinks links(fault, sick, others);
  links.begin(writes, defect, is_staggered);
  writes.require_calm(ids_of(sick));
  WatchedWrites::require_blame(ids_of(sick), *others.front());
  writes.require_verdicts(ids_of(sick), sick.size(), *others.front());
  links.repair();
}

// The distance has existed since the first start. It ends with this fault, which saves time.
bool keep_distant_zone(const Fault& fault) {
  const std::vector<Machine*> distant = members_in(fault, kZones.front());
  const std::vector<Machine*> near = members_outside(fault, distant);
  milestone("{}: the nodes {} are distant", fault.name, ids_of(distant));
  WatchedWrites writes(fault, {.has_transactions = true});
  writes.watch(15 * kSecond, {});
  writes.restart(*distant.front(), {});
  Machine* const controller = fault.cluster.controller();
  writes.restart(controller == nullptr ? *near.front() : *controller, {});
  writes.watch(WatchedWrites::kFastWithin, {});
  writes.require_verdicts({}, 0, *near.front());
  fault.cluster.await_replicas();
  BadLinks(fault, distant, near).repair();
  return writes.finish();
}

}  // namespace

bool stagger_onset(const Fault& fault) {
  std::optional<BadLinks::Defect> defect;
  if (!fault.rng.one_in(6)) defect = BadLinks::draw_defect(fault.rng);
  const bool hits_controller = fault.rng.one_in(2);
  WatchedWrites writes(fault, {.has_transactions = true});
  Machine* const controller = fault.cluster.controller();
  Machine& victim = hits_controller && controller != nullptr ? *controller : fault.victim();
  RunningJobs jobs(fault, victim);
  isolate_group(fault, writes, {&victim}, defect, true);
  jobs.finish();
  return writes.finish();
}

bool cut_link(const Fault& fault) {
  const std::vector<Machine*> members = shuffled_members(fault);
  return cut_groups(fault, {members[0]}, {members[1]}, *members[2]);
}

bool disturb_zones(const Fault& fault) {
  if (fault.clients.plan().distance != 0) return keep_distant_zone(fault);
  const std::size_t first = fault.rng.below(kZones.size());
  const auto zone = [&](std::size_t index) {
    return members_in(fault, kZones.at((first + index) % kZones.size()));
  };
  const std::vector<Machine*> sick = zone(0), second = zone(1), third = zone(2);
  // Other faults can have removed nodes.
  if (sick.empty() || second.size() != sick.size() || third.size() != sick.size()) return false;
  if (fault.rng.one_in(2)) return cut_groups(fault, sick, second, *third.front());
  const bool is_staggered = fault.rng.one_in(2);
  WatchedWrites writes(fault, {.has_transactions = true});
  isolate_group(fault, writes, sick, BadLinks::Defect::kSlow, is_staggered);
  return writes.finish();
}

}  // namespace andyx::simulation
