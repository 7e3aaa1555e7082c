// A cluster that continues at new addresses.
#include <algorithm>

#include "server/core/metadata/apply_commands.h"
#include "server/core/metadata/lineage.h"

namespace andyx::server {

void leave_behind(Image& image, const SetProposal::Member& node) {
  const auto known = find_incarnation(image, node.node, node.incarnation);
  if (!known) return;
  auto changed = std::make_shared<NodeRecord>(**known);
  changed->left_behind = true;
  image.nodes.put(std::move(changed));
}

Outcome RelocateCommand::apply(Image& image, TimeUs) const {
  const Uuid lineage = lineage_of(image.relocations);
  const bool leaves_more = std::ranges::any_of(absent, [&](const SetProposal::Member& member) {
    const auto node = image.find_node(member.node);
    return node && node->incarnation == member.incarnation && !node->left_behind;
  });
  if (lineage != from && !leaves_more) return {};
  if (image.relocations.size() == kMaxRelocations)
    image.relocations.erase(image.relocations.begin());
  image.relocations.push_back({lineage, to, image.position});
  for (const SetProposal::Member& member : absent) leave_behind(image, member);
  return {};
}

}  // namespace andyx::server
