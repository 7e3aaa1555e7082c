#include "server/cluster/member_watch.h"

#include <utility>

namespace andyx::server {
namespace {

constexpr std::uint32_t kWatchMs = 200;

}  // namespace

MemberWatch::MemberWatch(net::Loop& loop, Introductions& introductions, NodeLinksOptions options,
                         Inputs inputs)
    : introductions_(introductions),
      inputs_(std::move(inputs)),
      prober_(loop, std::move(options)),
      timer_(loop.timer()) {
  timer_->start(kWatchMs, kWatchMs, [this] { look(); });
}

void MemberWatch::look() {
  const bool has_controller = inputs_.has_controller();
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
  introductions_.with([&](Whereabouts& whereabouts) { whereabouts.check_removal(sightings); });
  inputs_.probed(sightings);
  const Verdict verdict = introductions_.with([&](Whereabouts& whereabouts) {
    whereabouts.learn(sightings);
    return whereabouts.moving() ? whereabouts.judge(sightings) : Verdict{};
  });
  if (verdict.kind == Verdict::Kind::kReject && !inputs_.registered())
    inputs_.rejected(verdict.error);
  inputs_.addresses_changed();
}

}  // namespace andyx::server
