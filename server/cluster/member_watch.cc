#include "server/cluster/member_watch.h"

#include <algorithm>
#include <utility>

namespace andyx::server {
namespace {

constexpr std::uint32_t kWatchMs = 200;

bool are_most_members_silent(const std::vector<Sighting>& sightings) {
  std::size_t members = 1, silent = 0;
  for (const Sighting& sighting : sightings) {
    if (sighting.expected_node == 0) continue;
    ++members;
    // All failures to connect have the same error code.
    if (!sighting.answer && !sighting.problem.contains("refused")) ++silent;
  }
  return 2 * silent > members;
}

bool reports_caller_offline(const Sighting& sighting) {
  const auto& answer = sighting.answer;
  return sighting.expected_node != 0 && answer && answer->card.has_controller &&
         answer->recorded.node != 0 && !answer->recorded_alive;
}

}  // namespace

MemberWatch::MemberWatch(net::Loop& loop, Introductions& introductions, NodeLinksOptions options,
                         Inputs inputs)
    : loop_(loop),
      introductions_(introductions),
      inputs_(std::move(inputs)),
      prober_(loop, std::move(options)),
      timer_(loop.timer()) {
  timer_->start(kWatchMs, kWatchMs, [this] { look(); });
}

std::uint64_t MemberWatch::cut_off_for_ms() const {
  return cut_off_since_ms_ ? loop_.now_ms() - *cut_off_since_ms_ : 0;
}

void MemberWatch::look() {
  const bool has_controller = inputs_.has_controller();
  if (has_controller) cut_off_since_ms_.reset();
  auto targets = introductions_.with([&](Whereabouts& whereabouts) {
    whereabouts.card().has_controller = has_controller;
    return whereabouts.targets(!inputs_.registered());
  });
  if (targets.empty()) return;
  inputs_.addresses_changed();  // callers may have introduced themselves
  if (std::exchange(probing_, true)) return;
  prober_.probe(introductions_.card(), false, std::move(targets),
                [this](const std::vector<Sighting>& sightings) { seen(sightings); });
}

void MemberWatch::seen(const std::vector<Sighting>& sightings) {
  probing_ = false;
  const bool is_left_out =
      are_most_members_silent(sightings) || std::ranges::any_of(sightings, reports_caller_offline);
  if (inputs_.has_controller() || !is_left_out)
    cut_off_since_ms_.reset();
  else if (!cut_off_since_ms_)
    cut_off_since_ms_ = loop_.now_ms();
  const Verdict verdict = introductions_.with([&](Whereabouts& whereabouts) {
    whereabouts.learn(sightings);
    return whereabouts.moving() ? whereabouts.judge(sightings) : Verdict{};
  });
  if (verdict.kind == Verdict::Kind::kReject && !inputs_.registered())
    inputs_.rejected(verdict.error);
  inputs_.addresses_changed();
}

}  // namespace andyx::server
