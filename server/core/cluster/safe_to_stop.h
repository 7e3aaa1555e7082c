// Whether a node may stop without anything becoming unwritable or lost. Pure.
#pragma once

#include <string>
#include <vector>

#include "server/core/cluster/findings.h"
#include "server/core/metadata/image.h"
#include "server/core/metadata/unready_indexes.h"

namespace andyx::server {

struct SafeToStop {
  bool safe = true;
  std::string why;         // what would go, when it is not
  bool permanent = false;  // it stays unsafe until an operator changes the cluster or a topic
};
// `voters`: of the metadata, at present.
SafeToStop safe_to_stop(const Image& image, NodeId node, const std::vector<NodeId>& voters,
                        const UnreadyIndexes& unready = {}, const Findings& findings = {});

}  // namespace andyx::server
