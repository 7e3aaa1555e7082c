#include "server/api/node_overview.h"

#include <utility>

#include "server/broker/assembly/routing.h"
#include "server/broker/session/session.h"

namespace andyx::server {

void look_at_node(Admitted<Action::kNodeStatus> admitted,
                  std::move_only_function<void(const NodeOverview&)> done) {
  look_at_node_here(admitted.loop(), std::move(done));
}

void look_at_node_here(CoreLoop& here, std::move_only_function<void(const NodeOverview&)> done) {
  auto loops = std::make_shared<std::vector<NodeOverview::Loop>>(here.node().loops.size());
  auto all =
      std::make_shared<OnLastRelease>(here, [&here, loops, done = std::move(done)]() mutable {
        const Node& node = here.node();
        done({node, here.image_pointer(), std::move(*loops)});
      });
  for (auto& loop : here.node().loops) {
    loop->net_loop().post([owner = loop.get(), loops, all] {
      (*loops)[owner->index()] = {static_cast<std::uint32_t>(owner->session_count()),
                                  static_cast<std::uint32_t>(broker_of(*owner).partitions().size()),
                                  owner->net_loop().queued(), owner->cache_budget().used_bytes()};
    });
  }
}

std::string show_configuration(Admitted<Action::kDiagnostics> admitted) {
  return admitted.loop().node().config.as_toml;
}

}  // namespace andyx::server
