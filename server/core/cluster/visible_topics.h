// Relates the problems of the cluster to the topics that a user may see. The work depends on the
// affected topics and nodes, and not on the size of the cluster. Pure; one thread, for one request.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "server/core/cluster/affected_topics.h"
#include "server/core/cluster/problem.h"

namespace andyx::server {

class VisibleTopics {
 public:
  // `affected` belongs to `image`, which must outlive this. `wanted` is the path of the only topic
  // that counts, or empty.
  VisibleTopics(const Image& image, const TopicConditions& affected, std::string wanted,
                std::function<bool(const Topic&)> is_shown);

  // Adds the topics without a main to the cluster's total, or removes the total if there are none.
  // It remains for an internal topic, on which all others depend. The partitions on offline disks
  // have their own problems.
  void name_unavailable_topics(Problems& all) const;
  // Removes the problems of the cluster that do not affect these topics, and limits the others to
  // them. This is for tenants, whose check must not fail because of the topics of others.
  void keep_what_affects_them(Problems& all);

 private:
  bool is_selected(const Topic& topic) const;
  bool have_replica_on(NodeId node);
  bool are_affected_by(const Problem& one);
  void limit_to_them(Problem& one) const;

  const Image& image_;
  const std::string wanted_;
  const std::function<bool(const Topic&)> is_shown_;
  TopicCondition selected_, internal_, all_;                  // sums
  std::vector<std::string> without_main_, lacking_replicas_;  // sentences about the first topics
  std::map<NodeId, bool> holders_;                            // results of have_replica_on()
};

}  // namespace andyx::server
