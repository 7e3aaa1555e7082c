// Probes the members that this node has lost contact with, so that it finds them at new addresses,
// and so that a stray cluster at a member's address learns of this one. It sends nothing while all
// members are online. Lives on the control loop.
#pragma once

#include <functional>
#include <memory>

#include "server/cluster/introductions.h"
#include "server/cluster/prober.h"

namespace andyx::server {

class MemberWatch {
 public:
  struct Inputs {
    std::function<bool()> has_controller;
    std::function<bool()> registered;
    std::function<void()> addresses_changed;     // may also be called if they did not
    std::function<void(const Error&)> rejected;  // only before the node has registered
    std::function<void(const std::vector<Sighting>&)> probed;  // after each round
  };

  MemberWatch(net::Loop& loop, Introductions& introductions, NodeLinksOptions options,
              Inputs inputs);

 private:
  void look();
  void seen(const std::vector<Sighting>& sightings);

  Introductions& introductions_;
  const Inputs inputs_;
  Prober prober_;
  std::unique_ptr<net::Loop::Timer> timer_;
  bool probing_ = false;
};

}  // namespace andyx::server
