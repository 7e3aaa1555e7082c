// Checks that a version of a key is never given out again. The key has its own topic, so that all
// histories would otherwise use the same offsets. Call it while the cluster is healthy.
#pragma once

#include <map>
#include <string>
#include <utility>

#include "tests/sim/cluster/native/clients.h"

namespace andyx::simulation::combined {

class Versions {
 public:
  void start(client::Client& client);
  // Continues in a new topic of the same name.
  void recreate(client::Client& client);
  void check_restored(client::Client& client);

 private:
  using Version = std::pair<Offset, std::uint64_t>;  // with its history

  Version read(client::Keys& keys);
  void write(client::Client& client);

  std::map<Version, std::string> values_;
  std::uint64_t writes_ = 0;
};

}  // namespace andyx::simulation::combined
