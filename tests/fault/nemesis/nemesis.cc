#include "tests/fault/nemesis/nemesis.h"

#include <algorithm>
#include <iostream>
#include <thread>
#include <utility>

namespace andyx::test::fault {
namespace {

constexpr std::uint64_t kTwoAtOncePercent = 25;
constexpr std::uint64_t kLongestCalmMs = 500, kLongestBetweenTwoMs = 800;
constexpr Millis kLookAgain{50};
constexpr Millis kRebalanceWithin{120'000};
// A node that keeps failing has to stay healthy for longer each time, before it counts as
// recovered.
constexpr Millis kLongestDemotion{300'000};
constexpr const char* kDemoted = "a node is demoted";
constexpr std::uint32_t kVoters = 3;
constexpr std::uint32_t kLookEveryMs = 200;

// What its gaps are counted under: where the controller is hit, others decide only after a while.
std::string label(const ActiveFault& fault) {
  const std::string name(info(fault.kind).name);
  const bool said = name.find("controller") != std::string::npos || info(fault.kind).alone;
  return name + (fault.controller && !said ? " (controller)" : "");
}

void sleep_ms(std::uint64_t ms) { std::this_thread::sleep_for(Millis(ms)); }

std::vector<TestTopic> topics_of(const std::deque<Trial>& trials) {
  std::vector<TestTopic> topics;
  for (const Trial& trial : trials) topics.push_back(trial.topic());
  return topics;
}

}  // namespace

Nemesis::Nemesis(Cluster& cluster, std::deque<Trial>& trials, NemesisOptions options,
                 std::uint64_t seed)
    : cluster_(cluster),
      trials_(trials),
      options_(std::move(options)),
      random_(seed),
      faults_(cluster, topics_of(trials), random_) {}

void Nemesis::note(const std::string& text) {
  for (Trial& trial : trials_) trial.history().add(Note{text});
}

std::vector<FaultKind> Nemesis::not_injected() const {
  std::vector<FaultKind> kinds = options_.kinds;
  std::erase_if(kinds, [this](FaultKind kind) { return std::ranges::count(injected_, kind) > 0; });
  return kinds;
}

bool Nemesis::is_done() const {
  return begun_ >= options_.faults && (!options_.every_kind || not_injected().empty());
}

std::uint32_t Nemesis::run() {
  auto end = Clock::now() + options_.at_most;
  std::uint32_t fruitless = 0;  // rounds in a row in which no fault made sense
  while (trouble_.empty() && !is_done() && Clock::now() < end) {
    sleep_ms(random_() % kLongestCalmMs);
    std::vector<ActiveFault> faults = begin_round();
    fruitless = faults.empty() ? fruitless + 1 : 0;
    if (fruitless > 3 * options_.kinds.size()) {
      trouble_ = "none of the faults makes sense in this cluster";
      break;
    }
    if (faults.empty()) continue;
    // The time limit is meant for faults that last seconds.
    if (faults.front().kind == FaultKind::kHungDisk) end += Millis(faults.front().hold_ms);
    end_round(faults);
    if (!recover()) break;
  }
  // The final reads make each node the main in turn, which automatic balancing would undo.
  if (trouble_.empty() && !wait_until([this] { return faults_.pause_balancing(); })) {
    trouble_ = "automatic balancing cannot be paused";
  }
  return begun_;
}

std::vector<ActiveFault> Nemesis::begin_round() {
  std::vector<ActiveFault> faults;
  auto first = begin_one(false);
  if (!first) return faults;
  const bool alone = info(first->kind).alone;
  faults.push_back(std::move(*first));
  if (alone || is_done() || random_() % 100 >= kTwoAtOncePercent) return faults;
  sleep_ms(random_() % kLongestBetweenTwoMs);
  auto second = begin_one(true);
  if (second) faults.push_back(std::move(*second));
  return faults;
}

std::optional<ActiveFault> Nemesis::begin_one(bool beside_another) {
  const FaultKind kind = draw();
  if (beside_another && info(kind).alone) return std::nullopt;
  if (const std::string prepared = faults_.prepare(kind); !prepared.empty()) {
    note(prepared);
    std::cout << prepared << std::endl;
    if (!recover()) return std::nullopt;
  }
  // A Kafka group can still be waiting for the sessions that an earlier fault left behind.
  using enum FaultKind;
  if (kind == kHungDisk || kind == kSlowNode || kind == kFirewall || kind == kStaleAddress) {
    const std::string stranded = trials_.front().stranded_clients(kRebalanceWithin);
    if (!stranded.empty()) {
      trouble_ = stranded + "made no progress after fault " + std::to_string(begun_);
      return std::nullopt;
    }
  }
  // Before it: beginning some faults takes a while.
  std::vector<std::uint32_t> before_ms;
  for (Trial& trial : trials_) {
    trial.look();
    before_ms.push_back(trial.history().now_ms());
  }
  std::optional<ActiveFault> fault = faults_.begin(kind);
  if (!fault) return std::nullopt;
  ++begun_;
  if (std::ranges::count(injected_, kind) == 0) injected_.push_back(kind);
  for (std::size_t i = 0; i < trials_.size(); ++i) {
    trials_[i].history().add(FaultBegun{begun_, label(*fault), before_ms[i]});
  }
  note(fault->text);
  std::cout << "fault " << begun_ << " at " << before_ms.front() << " ms, for " << fault->hold_ms
            << " ms: " << fault->text << std::endl;
  return fault;
}

void Nemesis::end_round(std::vector<ActiveFault>& faults) {
  std::ranges::sort(faults, {}, &ActiveFault::hold_ms);
  std::uint32_t held_ms = 0;
  for (ActiveFault& fault : faults) {
    await_clients(fault);
    hold(fault.hold_ms - held_ms);
    await_clients(fault);  // Prefetched messages can hide a stranded consumer the first time.
    held_ms = fault.hold_ms;
    if (fault.stays_writable) await_commits(fault);
    faults_.end(fault);
    note("ended: " + fault.text);
  }
  cluster_.proxy().heal();
}

// An asynchronous topic has no automatic failover, so it is exempt.
void Nemesis::await_commits(const ActiveFault& fault) {
  for (Trial& trial : trials_) {
    if (trial.topic().async || trial.commits_within(kRecoverWithin)) continue;
    trouble_ = "not every partition of " + trial.topic().name +
               " has committed a write during: " + fault.text + "; " +
               cluster_.view({trial.topic().path()}).text();
  }
}

void Nemesis::await_clients(const ActiveFault& fault) {
  if (fault.abandoned == 0) return;
  for (Trial& trial : trials_) {
    if (trial.topic().async) continue;
    if (!wait_until([&] { return trial.has_failed_over(fault.abandoned); }, kRecoverWithin)) {
      trouble_ = "no failover during: " + fault.text;
      return;
    }
    const std::uint32_t started_ms = trial.history().now_ms();
    const std::string stranded = trial.stranded_clients(kClientsFollowWithin);
    if (!stranded.empty()) trouble_ = stranded + "made no progress during: " + fault.text;
    std::cout << "  " << (stranded.empty() ? "all clients made" : stranded + "made no")
              << " progress within " << trial.history().now_ms() - started_ms << " ms\n";
  }
}

// For so long, and looks on: what is elected meanwhile is to be seen.
void Nemesis::hold(std::uint32_t ms) {
  const auto end = Clock::now() + Millis(ms);
  for (auto now = Clock::now(); now < end; now = Clock::now()) {
    for (Trial& trial : trials_) trial.look();
    std::this_thread::sleep_until(std::min(end, now + Millis(kLookEveryMs)));
  }
}

bool Nemesis::recover() {
  for (Trial& trial : trials_) trial.healed();
  for (ProgramLoad* program : options_.programs) program->healed();
  std::string lacking;
  const auto begun = Clock::now();
  for (auto from = begun; !(lacking = missing()).empty() && Clock::now() < from + kRecoverWithin;) {
    if (lacking == kDemoted) from = std::min(Clock::now(), begun + kLongestDemotion);
    std::this_thread::sleep_for(kLookAgain);
  }
  const auto took_ms = std::chrono::duration_cast<Millis>(Clock::now() - begun).count();
  for (Trial& trial : trials_) {
    trial.recovered({.in_time = lacking.empty(),
                     .text = lacking.empty() ? "in " + std::to_string(took_ms) + " ms"
                                             : "after fault " + std::to_string(begun_) + " and " +
                                                   std::to_string(took_ms) + " ms: " + lacking});
  }
  std::cout << (lacking.empty() ? "  recovered in " : "  NOT RECOVERED in ") << took_ms << " ms"
            << (lacking.empty() ? "" : ": " + lacking) << std::endl;
  if (!lacking.empty()) trouble_ = lacking;
  return lacking.empty();
}

// What the cluster lacks; empty: it is whole.
std::string Nemesis::missing() {
  if (std::string exit = cluster_.unexpected_exit(); !exit.empty()) return exit;
  for (Cluster::Place place = 1; place <= cluster_.size(); ++place) {
    if (!cluster_.ready(place)) {
      return "node " + std::to_string(cluster_.node_at(place)) + " is not ready";
    }
  }
  const ClusterView view = cluster_.view({});
  if (!view.demoted.empty()) return kDemoted;
  for (Trial& trial : trials_) {
    if (std::string lacking = trial.lacking(); !lacking.empty()) return lacking;
  }
  for (ProgramLoad* program : options_.programs) {
    if (std::string lacking = program->lacking(); !lacking.empty()) return lacking;
  }
  // Two voters can lose none, and the next fault may be a disk that is gone for good.
  const std::uint32_t voters = cluster_.store() != nullptr ? 0 : std::min(cluster_.size(), kVoters);
  if (view.voters.size() < (voters == 2 ? 1 : voters)) return view.text();
  for (Cluster::Place place = 1; place <= cluster_.size(); ++place) {
    const auto host = view.hosts.find(cluster_.node_at(place));
    if (host != view.hosts.end() && host->second == cluster_.advertised_host(place)) continue;
    return "node " + std::to_string(cluster_.node_at(place)) + " is not registered at " +
           cluster_.advertised_host(place);
  }
  return faults_.change_metadata() ? std::string() : "no change of the metadata is taken";
}

// From a bag that holds each kind once and is filled again when it is empty.
FaultKind Nemesis::draw() {
  if (bag_.empty()) {
    bag_ = options_.kinds;
    // A kind is passed over if it does not fit the state of the cluster, which another fault
    // changes.
    if (options_.every_kind && !injected_.empty() && !not_injected().empty()) {
      bag_ = not_injected();
      bag_.push_back(FaultKind::kRestart);
    }
    std::ranges::shuffle(bag_, random_);
  }
  const FaultKind kind = bag_.back();
  bag_.pop_back();
  return kind;
}

}  // namespace andyx::test::fault
