// Who can reach whom, and when a message arrives: late, out of order, lost, twice, or cut off in
// one direction. A message is what its delivery does.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "tests/sim/kit/rng.h"
#include "tests/sim/kit/schedule.h"

namespace andyx::sim {

// Chances in thousandths.
struct NetworkOptions {
  Time delay_min = 50, delay_max = 1'000;
  std::uint32_t loss = 0;
  std::uint32_t duplicate = 0;
  Time duplicate_by = 0;      // the second one comes up to so much later
  std::uint32_t reorder = 0;  // the others arrive in order
  std::uint32_t straggle = 0;
  Time straggle_min = 0, straggle_max = 0;  // so much later, and out of order
};

class Network {
 public:
  // Between `places`, which are numbered from 0.
  Network(std::uint64_t seed, const NetworkOptions& options, std::size_t places,
          Schedule& schedule);

  // False: lost, or cut off.
  bool send(std::size_t from, std::size_t to, std::function<void()> deliver);
  Time delay();  // of a message that nothing happens to

  void cut(std::size_t from, std::size_t to) { link(from, to).cut = true; }
  void heal();  // cuts and storms end
  // All links lose this much more.
  void storm(std::uint32_t loss) { storm_ = loss; }
  // From now on nothing is lost, late or twice.
  void calm();

 private:
  struct Link {
    Time last = 0;  // of an arrival; the next is later unless reordered
    bool cut = false;
  };
  Link& link(std::size_t from, std::size_t to) { return links_[from * places_ + to]; }
  Time arrival(Link& link);

  NetworkOptions options_;
  std::size_t places_;
  Schedule& schedule_;
  Rng rng_;
  std::uint32_t storm_ = 0;
  std::vector<Link> links_;
};

}  // namespace andyx::sim
