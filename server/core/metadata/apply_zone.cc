// The zones of nodes.
#include "server/core/metadata/apply_commands.h"
#include "server/core/metadata/zone_map.h"

namespace andyx::server {

Outcome SetNodeZoneCommand::apply(Image& image, TimeUs) const {
  if (auto status = check_zone_name(zone); !status) return {.status = status};
  const auto known = find_incarnation(image, node_id, incarnation);
  if (!known) return {.status = std::unexpected(known.error())};
  auto changed = std::make_shared<NodeRecord>(**known);
  changed->zone = zone;
  image.nodes.put(std::move(changed));
  return {};
}

}  // namespace andyx::server
