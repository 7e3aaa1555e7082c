#include "tests/sim/kit/network.h"

#include <algorithm>
#include <utility>

namespace andyx::sim {

Network::Network(std::uint64_t seed, const NetworkOptions& options, std::size_t places,
                 Schedule& schedule)
    : options_(options),
      places_(places),
      schedule_(schedule),
      rng_(seed, 2),
      links_(places * places) {}

// Most messages take the least time, few the most.
Time Network::delay() {
  const Time spread = options_.delay_max - options_.delay_min;
  return options_.delay_min + rng_.below(1 + spread / (1 + rng_.below(16)));
}

Time Network::arrival(Link& link) {
  const Time at = schedule_.now() + delay();
  if (rng_.permille(options_.straggle))
    return at + rng_.between(options_.straggle_min, options_.straggle_max);
  if (rng_.permille(options_.reorder)) return at;
  return link.last = std::max(at, link.last + 1);
}

bool Network::send(std::size_t from, std::size_t to, std::function<void()> deliver) {
  Link& over = link(from, to);
  if (over.cut || rng_.permille(options_.loss + storm_)) return false;
  const Time delay = arrival(over) - schedule_.now();
  if (rng_.permille(options_.duplicate)) {
    const Time again = arrival(over) - schedule_.now() + rng_.below(1 + options_.duplicate_by);
    schedule_.after(again, deliver);
  }
  schedule_.after(delay, std::move(deliver));
  return true;
}

void Network::heal() {
  storm_ = 0;
  for (Link& each : links_) each.cut = false;
}

void Network::calm() {
  heal();
  options_.loss = options_.duplicate = options_.reorder = options_.straggle = 0;
  options_.delay_max = std::min(options_.delay_max, options_.delay_min + kMs);
}

}  // namespace andyx::sim
