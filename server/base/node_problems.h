// The problems that this node has raised. It remembers when each one began, and logs its beginning
// and its end.
//
// Thread: any. Owned by Node, and by threads that can outlive the node.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "server/core/cluster/problem.h"

namespace andyx::server {

class AffectedTopics;
struct TopicCondition;

class NodeProblems {
 public:
  // Replaces what `source` has reported before, so an empty list clears its problems.
  void report(const std::string& source, Problems found);
  Problems list() const;
  // Returns TopicConditions. The work depends on the changes since the previous call, and on the
  // size of the result.
  std::map<TopicId, TopicCondition> affected_topics(const Image& image);

  // The controller repeats the expensive survey only while its metrics are being read.
  void metrics_were_read() { were_metrics_read_ = true; }
  bool take_metrics_were_read() { return were_metrics_read_.exchange(false); }

 private:
  mutable std::mutex mutex_;
  // Each source has at most a few problems for each partition, subscription or disk of this node.
  std::map<std::string, Problems> sources_;
  std::map<std::string, Problem> merged_;  // by id
  std::atomic<bool> were_metrics_read_{false};
  std::mutex topics_mutex_;
  std::shared_ptr<AffectedTopics> topics_;  // null until the first use
};

}  // namespace andyx::server
