// What this node says of itself.
//
// Called on the session's loop, where `done` is called, too.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "server/api/admission.h"
#include "server/broker/loop/node.h"
#include "server/core/metadata/image.h"

namespace andyx::server {

struct NodeOverview {
  struct Loop {
    std::uint32_t connections = 0, partitions = 0, mailbox = 0;
    std::uint64_t cached_bytes = 0;
  };
  const Node& node;
  std::shared_ptr<const Image> image;
  std::vector<Loop> loops;
};
void look_at_node(Admitted<Action::kNodeStatus> admitted,
                  std::move_only_function<void(const NodeOverview&)> done);
// Serves a call (call_type.h), whose sender has admitted the request.
void look_at_node_here(CoreLoop& here, std::move_only_function<void(const NodeOverview&)> done);
// Returns the options of this node in TOML, with passwords masked.
std::string show_configuration(Admitted<Action::kDiagnostics> admitted);

}  // namespace andyx::server
