#include "server/core/metadata/unknown_node.h"

namespace andyx::server {
namespace {

constexpr std::size_t kNodesNamed = 20;

}  // namespace

std::unexpected<Error> unknown_node(const Image& image, NodeId node) {
  std::string there;
  std::size_t named = 0;
  for (const NodeRecord& known : image.nodes) {
    if (named++ == kNodesNamed) {
      there += " and more";
      break;
    }
    there += (there.empty() ? "" : ", ") + std::to_string(known.id);
  }
  return fail(ErrorCode::kUnknownNode, "the cluster has no node " + std::to_string(node) +
                                           (there.empty() ? "" : "; its nodes are " + there));
}

}  // namespace andyx::server
