#include "server/core/metadata/demotion.h"

#include <memory>
#include <utility>

#include "server/core/metadata/apply_commands.h"
#include "server/core/metadata/cluster_scope.h"
#include "server/core/metadata/unknown_node.h"

namespace andyx::server {
namespace {

constexpr const char* kNoAutomaticDemotionKey = "store.no-automatic-demotion";

void set_automatic_demotion(Image& image, bool is_on) {
  if (is_on == demotes_automatically(image)) return;
  OwnSettings own = cluster_settings(image);
  if (is_on)
    own.values.erase(kNoAutomaticDemotionKey);
  else
    own.values.emplace(kNoAutomaticDemotionKey, "true");
  put_cluster_settings(image, std::move(own));
}

}  // namespace

bool demotes_automatically(const Image& image) {
  return !cluster_settings(image).values.contains(kNoAutomaticDemotionKey);
}

Outcome JudgeNodeCommand::apply(Image& image, TimeUs) const {
  const auto node = find_incarnation(image, node_id, incarnation);
  if (!node) return {.status = std::unexpected(node.error())};
  auto changed = std::make_shared<NodeRecord>(**node);
  changed->verdict = verdict;
  image.nodes.put(std::move(changed));
  return {};
}

Outcome DemoteNodeCommand::apply(Image& image, TimeUs) const {
  if (node_id == 0) {
    set_automatic_demotion(image, on);
    return {};
  }
  const auto node = image.find_node(node_id);
  if (!node) return {.status = unknown_node(image, node_id)};
  auto changed = std::make_shared<NodeRecord>(*node);
  changed->demoted_by_operator = on;
  image.nodes.put(std::move(changed));
  return {};
}

}  // namespace andyx::server
