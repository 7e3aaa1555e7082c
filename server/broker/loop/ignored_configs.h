// Finds the topics with a Kafka configuration that version 0.3.0 stored without applying it. Such a
// value could lose or reject data, so it still has no effect.
//
// Thread: the first loop. Owned by StateUpkeep.
#pragma once

#include <map>
#include <memory>

#include "server/core/cluster/problem.h"
#include "server/core/metadata/image.h"

namespace andyx::server {

class IgnoredConfigs {
 public:
  // Visits only the topics that have changed, and returns the problems of all topics.
  Problems update(std::shared_ptr<const Image> image);

 private:
  std::shared_ptr<const Image> image_ = std::make_shared<const Image>();
  std::map<TopicId, Problem> findings_;
};

}  // namespace andyx::server
