// Checks that no change makes a protected topic delete its messages sooner than before, or sooner
// than an unprotected topic with the same history.
#pragma once

#include "tests/sim/cluster/native/clients.h"
#include "tests/sim/cluster/workload.h"

namespace andyx::simulation::combined {

// Follows the metadata until the run ends.
void watch_protection(World& world);

// Two topics in another tenant that get the same changes, except that only one is ever protected.
class Twins {
 public:
  static void create(client::Admin& admin);
  // Changes both topics, one of their scopes or the cluster, and compares what they keep.
  void change(client::Admin& admin, Rng& rng);

 private:
  bool has_diverged_ = false;  // after a change whose outcome is unknown
};

}  // namespace andyx::simulation::combined
