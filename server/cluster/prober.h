// Probes a set of addresses concurrently. Owned by one loop; all calls and callbacks are on its
// thread, except for probe_now().
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "server/cluster/node_links.h"
#include "server/core/cluster/introduction.h"

namespace andyx::server {

// Returns the options of links that carry only pings and probes, which a starting node accepts too.
NodeLinksOptions for_probes(NodeLinksOptions options);

class Prober {
 public:
  // Uses the TLS settings and credentials of `options`.
  Prober(net::Loop& loop, NodeLinksOptions options);

  // Calls `done` once, with the answers filled in, after at most two seconds. `done` must not
  // destroy the prober. It is not called if the prober is destroyed first.
  using Done = std::function<void(std::vector<Sighting>)>;
  void probe(const NodeCard& self, bool promise, std::vector<Sighting> targets, Done done);

 private:
  struct Round;
  void greeted(const std::shared_ptr<Round>& round, std::size_t index, const net::Address& address);

  std::unique_ptr<NodeLinks> links_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>();  // ends before the links do
};

// Runs one round on a separate event loop. Blocks.
std::vector<Sighting> probe_now(const NodeLinksOptions& options, const NodeCard& self, bool promise,
                                std::vector<Sighting> targets);

}  // namespace andyx::server
