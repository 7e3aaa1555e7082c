#include "server/core/cluster/verdicts.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "server/core/metadata/demotion.h"

namespace andyx::server {
namespace {

// These times apply at the default failure timeout, and grow with it.
constexpr std::int64_t kFreshMs = 1'000;  // the longest normal gap between heartbeats
// After an outage, the peers of a node need this long to reconnect and to report that.
constexpr std::int64_t kSteadyMs = 3'000;
constexpr std::int64_t kUnreachableMs = 2'000;
constexpr std::int64_t kTieMs = 5'000;  // More links may be about to fail.
constexpr std::int64_t kSampleMs = 250;
constexpr std::int64_t kWarmUpMs = 15'000;  // A start reads and writes more than usual.
constexpr std::int64_t kRecoveryMs = 15'000;
// DNS caches expire at different times. An observer that takes longer than this has a broken link.
constexpr std::int64_t kAwaitAllObserversMs = 60'000;

// A disk that stalls half of the time is slow, but a busy machine also delays many responses.
constexpr std::size_t kSlowOfSamples = 40, kSlowCommitsOfSamples = 27, kStillSlowOfSamples = 15;
constexpr std::uint32_t kSlowMs = 100, kSlowFactor = 5;
constexpr std::size_t kUnstableInterruptions = 3;
constexpr std::int64_t kUnstableWindowMs = 300'000, kLongestRecoveryMs = 300'000;
constexpr std::int64_t kForgetRelapsesMs = 3'600'000;

std::string list_nodes(const std::vector<NodeId>& nodes) {
  return fmt::format("{} {}", nodes.size() == 1 ? "node" : "nodes", fmt::join(nodes, ", "));
}

bool may_demote(const Image& image, const NodeRecord& node) {
  return node.demoted_by_operator || demotes_automatically(image);
}

}  // namespace

void Verdicts::follow_nodes(const Image& image, std::int64_t now_ms) {
  const bool is_first = !ring_;
  ring_.emplace(image);
  has_news_ = true;
  next_news_ms_ = 0;
  std::erase_if(states_, [&](const auto& each) { return !image.find_node(each.first); });
  for (const NodeRecord& node : image.nodes) {
    State& state = states_[node.id];
    if (state.incarnation == node.incarnation) continue;
    const bool warms_up = !is_first && node.verdict != NodeVerdict::kSlow;
    state = {.incarnation = node.incarnation,
             .known_since_ms = now_ms,
             .warm_from_ms = warms_up ? now_ms + timeout_.scale(kWarmUpMs) : now_ms,
             .heard_ms = now_ms,
             .steady_since_ms = now_ms,
             .verdict = node.verdict,
             .is_in_effect = node.verdict != NodeVerdict::kHealthy};
    if (!is_first || node.verdict == NodeVerdict::kStarting) state.registration = image.position;
    if (node.verdict <= NodeVerdict::kStarting) continue;
    state.was_reached = is_first;
    note(state, node.verdict, fmt::format("was found {} before", verdict_name(node.verdict)),
         now_ms);
  }
}

void Verdicts::heartbeat(NodeId node, Observations observations, bool is_unfit,
                         std::int64_t now_ms) {
  State& state = states_.at(node);
  if (is_unfit || !is_fresh(state, now_ms)) state.steady_since_ms = now_ms;
  state.heard_ms = now_ms;
  state.observations = std::move(observations);
  const auto before = std::exchange(state.unconnected_since_ms, {});
  for (const NodeId voter : state.observations.unconnected_voters)
    state.unconnected_since_ms[voter] = before.contains(voter) ? before.at(voter) : now_ms;
  // A start ends without waiting for the next sample.
  has_news_ = has_news_ || std::ranges::any_of(findings_, [](const auto& each) {
                return each.second.verdict == NodeVerdict::kStarting && !each.second.is_sick();
              });
}

void Verdicts::applied(NodeId node, Position position) {
  if (const auto state = states_.find(node); state != states_.end())
    state->second.applied = position;
}

void Verdicts::fetches_fail(NodeId observer, NodeId main, std::int64_t now_ms) {
  states_.at(main).fetches_failed_ms[observer] = now_ms;
}

void Verdicts::raft_seen(const std::map<NodeId, std::uint32_t>& responses, std::int64_t now_ms) {
  for (auto& [node, state] : states_) {
    const auto found = responses.find(node);
    if (found == responses.end())
      state.raft_heard_ms.reset();
    else if (std::exchange(state.raft_responses, found->second) != found->second ||
             !state.raft_heard_ms)
      state.raft_heard_ms = now_ms;
  }
}

void Verdicts::interrupted(NodeId node, const Image& image, std::int64_t now_ms) {
  for (const NodeRecord& other : image.nodes) {
    if (other.id != node && other.alive && !is_fresh(states_.at(other.id), now_ms)) return;
  }
  State& state = states_.at(node);
  std::erase_if(state.interruptions_ms,
                [now_ms](std::int64_t ms) { return now_ms - ms > kUnstableWindowMs; });
  state.interruptions_ms.push_back(now_ms);
  if (state.interruptions_ms.size() < kUnstableInterruptions) return;
  note(
      state, NodeVerdict::kUnstable,
      fmt::format(
          "is unstable: it has been offline or has hung {} times within {} minutes without a restart",
          state.interruptions_ms.size(), kUnstableWindowMs / 60'000),
      now_ms);
}

void Verdicts::note(State& state, NodeVerdict verdict, std::string text, std::int64_t now_ms) {
  state.evidence.at(std::to_underlying(verdict)) = {now_ms, std::move(text)};
  state.noted_ms = now_ms;
}

bool Verdicts::is_fresh(const State& state, std::int64_t now_ms) const {
  return now_ms - state.heard_ms <= timeout_.scale(kFreshMs);
}

bool Verdicts::is_steady(const State& state, std::int64_t now_ms) const {
  return is_fresh(state, now_ms) && now_ms - state.steady_since_ms >= timeout_.scale(kSteadyMs);
}

// A node that starts, hangs or has just come back explains its failing links without a verdict.
bool Verdicts::is_excused(const State& state, std::int64_t now_ms) const {
  return !state.was_reached || !is_steady(state, now_ms);
}

NodeVerdict Verdicts::verdict_of(NodeId node) const {
  const auto found = findings_.find(node);
  if (found == findings_.end()) return NodeVerdict::kHealthy;
  const NodeFinding& finding = found->second;
  const bool applies = finding.is_in_effect || finding.verdict == NodeVerdict::kStarting;
  return applies ? finding.verdict : NodeVerdict::kHealthy;
}

std::set<NodeId> Verdicts::starting() const {
  std::set<NodeId> nodes;
  for (const auto& [node, finding] : findings_) {
    if (finding.verdict == NodeVerdict::kStarting &&
        (states_.at(node).registration || finding.awaits_clients))
      nodes.insert(node);
  }
  return nodes;
}

// The links of one node are reported at different times, so each is suspect after half the limit.
void Verdicts::check_link(const Image& image, NodeId from, NodeId to, std::int64_t failing_ms,
                          bool is_raft, std::int64_t now_ms) {
  const std::int64_t limit_ms = timeout_.scale(kUnreachableMs);
  if (failing_ms < limit_ms / 2 || from == to || !states_.contains(from)) return;
  State& state = states_.at(to);
  if (!image.find_node(from)->alive || !is_fresh(states_.at(from), now_ms) ||
      !is_fresh(state, now_ms))
    return;
  Link& link = links_[std::minmax(from, to)];
  link.failing_ms = std::max(link.failing_ms, failing_ms);
  if (failing_ms < limit_ms || !is_steady(state, now_ms) ||
      std::ranges::contains(state.finding.unreachable_from, from))
    return;
  state.finding.unreachable_from.push_back(from);
  if (is_raft) state.finding.lacks_raft_from.push_back(from);
}

// Two followers exchange no messages, but they need their connection if the controller stops. Both
// must report that it is missing. The voter with the lower id opens it.
void Verdicts::check_raft(const Image& image, NodeId node, std::int64_t now_ms) {
  State& state = states_.at(node);
  const std::int64_t unheard_ms = now_ms - state.raft_heard_ms.value_or(now_ms);
  state.finding.lacks_raft =
      is_steady(state, now_ms) && unheard_ms >= timeout_.scale(kUnreachableMs);
  check_link(image, controller_, node, unheard_ms, true, now_ms);
  for (const auto& [voter, since_ms] : state.unconnected_since_ms) {
    if (voter > node || !states_.contains(voter) || !is_steady(states_.at(voter), now_ms)) continue;
    const auto& theirs = states_.at(voter).unconnected_since_ms;
    if (theirs.contains(node))
      check_link(image, voter, node, now_ms - std::max(since_ms, theirs.at(node)), true, now_ms);
  }
}

// Records the links that lead to the node, and whether its start has ended.
void Verdicts::survey(const Image& image, const NodeRecord& node, std::int64_t now_ms) {
  State& state = states_.at(node.id);
  NodeFinding& finding = state.finding;
  const std::int64_t age_ms = now_ms - state.known_since_ms,
                     limit_ms = timeout_.scale(kUnreachableMs);
  // An observer needs a moment to learn of a start. One that lacks the metadata never does.
  const bool is_recent = age_ms < timeout_.scale(kSteadyMs);
  std::size_t expected = 0, reporting = 0, reached = 0;
  std::vector<NodeId> awaited, not_connecting;
  for (const NodeId id : ring_->observers_of(node.id)) {
    const State& observer = states_.at(id);
    if (!is_fresh(observer, now_ms)) continue;
    ++expected;
    const PeerObservation* seen = observer.observations.find(node);
    const bool is_awaited = seen == nullptr ? is_recent : !seen->has_responded;
    if (is_awaited && observer.verdict <= NodeVerdict::kStarting) awaited.push_back(id);
    if (seen == nullptr) continue;
    ++reporting;
    reached += seen->has_responded ? 1 : 0;
    check_link(image, id, node.id, seen->silent_ms, false, now_ms);
    if (seen->has_responded && seen->silent_ms < limit_ms && is_fresh(state, now_ms)) {
      Link& link = links_[std::minmax(id, node.id)];
      link.is_measured = true;
      link.delay_ms = std::max(link.delay_ms, seen->delay_ms);
      link.lost_pings = std::max(link.lost_pings, seen->lost_pings);
    }
    if (seen->connect_error.empty() || !is_steady(state, now_ms)) continue;
    not_connecting.push_back(id);
    finding.connect_error = seen->connect_error;
  }
  if (!state.was_reached && reached * 2 >= expected &&
      (!state.registration ||
       (state.applied >= *state.registration &&
        (awaited.empty() || age_ms >= timeout_.scale(kAwaitAllObserversMs))))) {
    state.was_reached = true;
    // Its Raft responses are counted less often, so their absence until now proves nothing.
    if (state.raft_heard_ms) state.raft_heard_ms = now_ms;
    if (!awaited.empty()) state.suspected_ms = state.known_since_ms;
  }
  // A ping can succeed while fetches fail.
  std::erase_if(state.fetches_failed_ms,
                [&](const auto& each) { return now_ms - each.second >= limit_ms; });
  for (const auto& [id, failed_ms] : state.fetches_failed_ms)
    check_link(image, id, node.id, limit_ms, false, now_ms);
  check_raft(image, node.id, now_ms);
  if (not_connecting.size() * 2 <= reporting) {
    finding.connect_error.clear();
    for (const NodeId id : not_connecting) {
      if (!std::ranges::contains(finding.unreachable_from, id))
        finding.unreachable_from.push_back(id);
    }
  }
  std::ranges::sort(finding.unreachable_from);
  if (state.was_reached) return;
  finding.verdict = NodeVerdict::kStarting;
  if (is_recent && !state.is_in_effect) return;
  if (reached > 0 && reached == expected) {
    finding.evidence = "has started, but has not received the current metadata yet";
    if (node.peer_port != 0)
      finding.evidence += fmt::format(" on its Raft port {}", node.peer_port);
  } else {
    finding.evidence =
        fmt::format("has started, but {} cannot reach it at {}:{} yet",
                    reached > 0 && !awaited.empty() ? list_nodes(awaited) : "the other nodes",
                    node.host, node.port);
  }
}

// Returns the delay of the best link.
std::uint32_t Verdicts::sample_links() {
  std::uint32_t best_ms = kNotMeasured, fewest_lost = kNotMeasured, measured = 0;
  for (auto& [ends, link] : links_) {
    link.is_measured = link.is_measured && link.failing_ms < timeout_.scale(kUnreachableMs);
    if (!link.is_measured) continue;
    ++measured;
    best_ms = std::min(best_ms, link.delay_ms);
    fewest_lost = std::min(fewest_lost, link.lost_pings);
  }
  for (auto& [ends, link] : links_) {
    // A slow node does not recover merely because no other link is left for a comparison.
    const auto is_slow = [&](NodeId id) { return states_.at(id).verdict == NodeVerdict::kSlow; };
    const bool is_last =
        link.is_measured && measured == 1 && (is_slow(ends.first) || is_slow(ends.second));
    const std::uint64_t factor = is_last ? 0 : kSlowFactor;
    link.is_lossy = link.lost_pings >= kLossyPings && link.lost_pings > factor * fewest_lost;
    const bool is_late = link.delay_ms > kSlowMs && link.delay_ms > factor * best_ms;
    (link.slow_samples <<= 1).set(0, link.is_measured && (is_late || link.is_lossy));
  }
  return measured == 0 ? 0 : best_ms;
}

// The other nodes count with their last commit, however old it is. The best link shows how long a
// busy machine delays everything.
void Verdicts::sample_disk(const Image& image, NodeId node, std::uint32_t best_link_ms,
                           std::int64_t now_ms) {
  State& state = states_.at(node);
  const Observations& own = state.observations;
  state.slow_commits <<= 1;
  if (!is_fresh(state, now_ms) || now_ms < state.warm_from_ms || !own.has_recent_commit ||
      own.commit_ms <= kSlowMs)
    return;
  std::vector<const Observations*> others;
  for (const NodeRecord& other : image.nodes) {
    const Observations& theirs = states_.at(other.id).observations;
    if (other.id != node && other.alive && !theirs.peers.empty() &&
        theirs.recent_bytes >= own.recent_bytes / 2)
      others.push_back(&theirs);
  }
  if (others.empty()) return;
  // Version 0.7.0 reports no load, so only the slowest other disk is a fair comparison.
  if (image.feature_level < FeatureLevel::kVersion080 && own.recent_bytes == 0)
    others.assign(1, auto(std::ranges::max(others, {}, &Observations::commit_ms)));
  // Those with the most similar load probably have the same partitions.
  const auto similar = others.begin() + std::min<std::ptrdiff_t>(std::ssize(others), 3);
  std::ranges::partial_sort(others, similar, {}, [&](const Observations* other) {
    return std::max(other->recent_bytes, own.recent_bytes) -
           std::min(other->recent_bytes, own.recent_bytes);
  });
  others.erase(similar, others.end());
  std::ranges::sort(others, {}, &Observations::commit_ms);
  const std::uint64_t usual_ms = others[others.size() / 2]->commit_ms;
  if (own.commit_ms <= kSlowFactor * (usual_ms + best_link_ms)) return;
  const bool was_slow = state.verdict == NodeVerdict::kSlow;
  if (state.slow_commits.set(0).count() < (was_slow ? kStillSlowOfSamples : kSlowCommitsOfSamples))
    return;
  note(state, NodeVerdict::kSlow,
       fmt::format("is slow: its disk took {} ms for a commit, whereas similar nodes took {} ms",
                   own.commit_ms, usual_ms),
       now_ms);
}

std::vector<Culprit> Verdicts::explain_links(const Image& image, bool with_slow,
                                             std::int64_t now_ms) const {
  BadLinks bad;
  for (const auto& [ends, link] : links_) {
    if (link.failing_ms == 0 && (!with_slow || link.slow_samples.count() < kStillSlowOfSamples))
      continue;
    bad[ends.first].insert(ends.second);
    bad[ends.second].insert(ends.first);
  }
  const auto controller = image.find_node(controller_);
  return cover_links(std::move(bad), [&](NodeId id) {
    const State& state = states_.at(id);
    const auto node = image.find_node(id);
    return std::tuple(
        state.is_in_effect || state.verdict > NodeVerdict::kStarting || node->demoted_by_operator,
        is_excused(state, now_ms), controller && node->zone != controller->zone, id != controller_,
        node->zone, id);
  });
}

// Returns whether the links of the culprit have been bad for long enough to give it a verdict.
bool Verdicts::blame(const NodeRecord& node, const Culprit& culprit, bool with_slow,
                     std::int64_t now_ms) {
  State& state = states_.at(node.id);
  const std::size_t needed =
      state.verdict == NodeVerdict::kSlow ? kStillSlowOfSamples : kSlowOfSamples;
  const std::int64_t warm_samples =
      std::max<std::int64_t>(now_ms - state.warm_from_ms, 0) / timeout_.scale(kSampleMs);
  const std::size_t skipped =
      kSlowSamples - std::min(static_cast<std::size_t>(warm_samples), kSlowSamples);
  std::vector<NodeId> failing, slow;
  const Link* latest = nullptr;
  bool is_news = false;  // The links of demoted nodes recover in turn, which proves nothing.
  for (const NodeId peer : culprit.peers) {
    const Link& link = links_.at(std::minmax(node.id, peer));
    if (link.failing_ms >= timeout_.scale(kUnreachableMs)) {
      if (!is_excused(state, now_ms) && !is_excused(states_.at(peer), now_ms))
        failing.push_back(peer);
    } else if (with_slow && (link.slow_samples << skipped).count() >= needed) {
      slow.push_back(peer);
      if (link.slow_samples.test(0)) latest = &link;
    }
    is_news = is_news || states_.at(peer).verdict <= NodeVerdict::kStarting;
  }
  const std::size_t count = failing.size() + slow.size();
  state.suspected_ms =
      count == 0 ? std::nullopt : std::optional(state.suspected_ms.value_or(now_ms));
  const bool is_clear =
      (count > 1 && is_news && !culprit.is_tied) || state.verdict > NodeVerdict::kStarting;
  if (count == 0 || (!is_clear && now_ms - *state.suspected_ms < timeout_.scale(kTieMs)))
    return false;
  const char* const doubt = culprit.is_tied ? " (the fault can be at either end)" : "";
  if (const std::vector<NodeId>& from = state.finding.unreachable_from; !failing.empty()) {
    const bool is_raft = from.size() == state.finding.lacks_raft_from.size();
    note(state, NodeVerdict::kUnreachable,
         from.empty()
             ? fmt::format("cannot reach {}{}", list_nodes(failing), doubt)
             : fmt::format(
                   "is unreachable: it sends heartbeats, but does not respond to {} on port {}{}",
                   list_nodes(from), is_raft ? node.peer_port : node.port, doubt),
         now_ms);
  }
  if (latest == nullptr) return !failing.empty();
  const std::string symptom =
      latest->is_lossy ? fmt::format("{} of {} pings needed a retransmission", latest->lost_pings,
                                     kPingsPerSeries)
                       : fmt::format("pings took {} ms longer than usual", latest->delay_ms);
  note(state, NodeVerdict::kSlow,
       fmt::format("is slow: between it and {}, {}{}", list_nodes(slow), symptom, doubt), now_ms);
  return true;
}

void Verdicts::judge_links(const Image& image, std::int64_t now_ms) {
  std::vector<Culprit> culprits = explain_links(image, true, now_ms);
  const bool is_overload = culprits.size() * 2 >= image.nodes.size();
  if (is_overload) culprits = explain_links(image, false, now_ms);
  std::set<NodeId> cleared;
  for (const Culprit& culprit : culprits) {
    if (blame(*image.find_node(culprit.node), culprit, !is_overload, now_ms))
      cleared.insert(culprit.peers.begin(), culprit.peers.end());
  }
  for (auto& [node, state] : states_) {
    if (std::ranges::contains(culprits, node, &Culprit::node)) continue;
    state.suspected_ms.reset();
    const bool is_of_links =
        state.verdict == NodeVerdict::kUnreachable ||
        (state.verdict == NodeVerdict::kSlow && state.slow_commits.count() < kStillSlowOfSamples);
    // A better explanation displaces a verdict, which is then no relapse.
    if (is_of_links && cleared.contains(node))
      state.evidence.at(
          std::to_underlying(std::exchange(state.verdict, NodeVerdict::kHealthy))) = {};
  }
}

// At least half of the nodes must remain to take over the work.
bool Verdicts::has_room_for(const Image& image, const NodeRecord& node) const {
  std::size_t all = 0, unusable = 1;
  for (const NodeRecord& other : image.nodes) {
    if ((node.roles & kBrokerRole) != 0 && (other.roles & kBrokerRole) == 0) continue;
    ++all;
    const bool is_out =
        !other.alive || other.demoted_by_operator || states_.at(other.id).is_in_effect;
    unusable += other.id != node.id && is_out ? 1 : 0;
  }
  return unusable * 2 < all;
}

// A node that is sick takes the place of one that is recovering, and an unreachable one that of a
// slow one, because it stops writes.
bool Verdicts::make_room_for(const Image& image, const NodeRecord& node, std::int64_t now_ms) {
  const auto urgency = [&](const State& state) {
    if (now_ms - state.noted_ms >= timeout_.scale(kTieMs)) return 0;
    return state.verdict == NodeVerdict::kUnreachable ? 2 : 1;
  };
  if (has_room_for(image, node)) return true;
  for (auto& [id, other] : states_) {
    if (!other.is_in_effect || other.verdict == NodeVerdict::kStarting ||
        urgency(other) >= urgency(states_.at(node.id)))
      continue;
    other.is_in_effect = false;
    if (has_room_for(image, node)) return true;
    other.is_in_effect = true;
  }
  return false;
}

void Verdicts::conclude(const Image& image, const NodeRecord& node, std::int64_t now_ms) {
  State& state = states_.at(node.id);
  NodeFinding& finding = state.finding;
  if (state.recovered_ms && now_ms - *state.recovered_ms > kForgetRelapsesMs) state.relapses = 0;
  const std::int64_t recovery_ms =
      std::max(timeout_.scale(kRecoveryMs),
               std::min(timeout_.scale(kRecoveryMs) << state.relapses, kLongestRecoveryMs));
  // Time without proof of health does not count towards the recovery.
  const bool is_doubtful =
      !node.alive || !is_fresh(state, now_ms) || !finding.connect_error.empty();
  for (std::size_t i = 0; i < state.evidence.size(); ++i) {
    Evidence& evidence = state.evidence.at(i);
    if (evidence.last_ms && is_doubtful) evidence.last_ms = now_ms;
    if (evidence.last_ms && now_ms - *evidence.last_ms >= recovery_ms) evidence = {};
    if (!evidence.last_ms) continue;
    finding.verdict = static_cast<NodeVerdict>(i);
    finding.evidence = evidence.text;
  }
  if (finding.verdict == NodeVerdict::kHealthy && node.alive && image.nodes.size() > 1 &&
      state.observations.has_new_address) {
    finding.verdict = NodeVerdict::kStarting;
    finding.awaits_clients = true;
  }
  if (std::exchange(state.verdict, finding.verdict) > NodeVerdict::kStarting &&
      !finding.is_sick()) {
    constexpr std::uint32_t kMaxRelapses = 8;
    state.recovered_ms = now_ms;
    state.relapses = std::min(state.relapses + 1, kMaxRelapses);
  }
  state.is_in_effect = finding.is_sick() && may_demote(image, node) &&
                       (state.is_in_effect || finding.verdict == NodeVerdict::kStarting ||
                        make_room_for(image, node, now_ms));
}

bool Verdicts::update(const Image& image, std::int64_t now_ms) {
  const bool takes_sample = now_ms >= next_sample_ms_;
  if (!takes_sample && (!has_news_ || now_ms < next_news_ms_)) return false;
  has_news_ = false;
  // In a large cluster, each heartbeat can be news, and each update takes longer.
  next_news_ms_ = now_ms + static_cast<std::int64_t>(image.nodes.size() / 5);
  std::erase_if(links_, [&](const auto& each) {
    const auto& [ends, link] = each;
    return !states_.contains(ends.first) || !states_.contains(ends.second) ||
           (!link.is_measured && link.slow_samples.none());
  });
  for (auto& [ends, link] : links_)
    link = {.is_lossy = link.is_lossy, .slow_samples = link.slow_samples};
  for (const NodeRecord& node : image.nodes) {
    states_.at(node.id).finding = {};
    if (node.alive) survey(image, node, now_ms);
  }
  if (takes_sample) {
    next_sample_ms_ = now_ms + timeout_.scale(kSampleMs);
    const std::uint32_t best_link_ms = sample_links();
    for (const NodeRecord& node : image.nodes) sample_disk(image, node.id, best_link_ms, now_ms);
  }
  judge_links(image, now_ms);
  for (const NodeRecord& node : image.nodes) conclude(image, node, now_ms);
  Findings findings;
  for (const NodeRecord& node : image.nodes) {
    NodeFinding& finding = states_.at(node.id).finding;
    finding.is_in_effect = states_.at(node.id).is_in_effect;
    if (finding.is_in_effect)
      finding.evidence += ". It is demoted until it has recovered";
    else if (finding.is_sick() && may_demote(image, node))
      finding.evidence += ". It is not demoted, because too few other nodes would remain";
    else if (finding.is_sick())
      finding.evidence += ". It is not demoted, because automatic demotion is off";
    // An offline node has its own problem. One that keeps coming back must stay listed.
    if (!node.alive && finding.verdict != NodeVerdict::kUnstable) finding.evidence.clear();
    if (finding != NodeFinding{}) findings.emplace(node.id, std::move(finding));
  }
  return std::exchange(findings_, findings) != findings;
}

}  // namespace andyx::server
