#include "server/app/join_check.h"

#include <string>
#include <vector>

#include "protocol/base/try.h"
#include "server/app/applied_metadata.h"
#include "server/app/fork.h"
#include "server/base/join_list.h"
#include "server/cluster/membership.h"

namespace andyx::server {

Status check_join_list(const Node& node) {
  const Config& config = node.config;
  if (!must_stay_alone(config)) return {};
  const std::vector<KnownNode> others = read_known_nodes(config.data_dir);
  if (others.empty()) return {};
  // After a fork or a restore, the file still lists the members of the original cluster.
  const auto fork = read_fork(*node.shard);
  ANDYX_TRY(fork);
  const auto image = read_applied_image(*node.shard).value_or(nullptr);
  if (*fork || (image && other_nodes(*image, config.node_id).empty())) return {};
  std::string list = node.advertise.text();
  for (const KnownNode& other : others) list += ',' + other.address.text();
  return fail(ErrorCode::kBadArgument,
              "the cluster has other members, but --join names none of them, so this node could "
              "not return to it after losing its disk",
              "Start the node with --join " + list);
}

}  // namespace andyx::server
