// Raising the cluster's feature level.
#include <string>
#include <utility>

#include "server/core/metadata/apply_commands.h"
#include "server/core/metadata/key_versions.h"

namespace andyx::server {

RaiseFeatureLevelCommand RaiseFeatureLevelCommand::for_all_nodes(const Image& image,
                                                                 FeatureLevel level) {
  RaiseFeatureLevelCommand command{level, {}};
  for (const NodeRecord& node : image.nodes) command.nodes.push_back({node.id, node.incarnation});
  return command;
}

Outcome RaiseFeatureLevelCommand::apply(Image& image, TimeUs time_us) const {
  if (level <= image.feature_level) return {};
  if (nodes != for_all_nodes(image, level).nodes) {
    return refused(ErrorCode::kNodeConflict,
                   "not every registered node has reported support for feature level " +
                       std::to_string(std::to_underlying(level)) + " since it last started");
  }
  end_redriven_keys(image, level, time_us);
  image.feature_level = level;
  return {};
}

}  // namespace andyx::server
