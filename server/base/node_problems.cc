#include "server/base/node_problems.h"

#include <utility>

#include "protocol/net/loop.h"
#include "server/base/log.h"
#include "server/core/cluster/affected_topics.h"

namespace andyx::server {

void NodeProblems::report(const std::string& source, Problems found) {
  constexpr std::size_t kMaxLoggedChanges = 20;
  merge_problems(found);
  const std::scoped_lock lock(mutex_);
  if (!found.empty())
    sources_[source] = std::move(found);
  else if (sources_.erase(source) == 0)
    return;
  Problems all;
  for (const auto& [name, reported] : sources_)
    all.insert(all.end(), reported.begin(), reported.end());
  merge_problems(all);

  std::size_t changes = 0;
  const auto should_log = [&changes](const Problem& one) {
    const ProblemKind& kind = problem_kind(one.code);
    return kind.is_logged && kind.origin != ProblemOrigin::kSurvey &&
           ++changes <= kMaxLoggedChanges;
  };
  auto earlier = std::exchange(merged_, {});
  for (Problem& one : all) {
    std::string id = one.id();
    if (const auto known = earlier.extract(id))
      one.since_us = known.mapped().since_us;
    else if (should_log(one))
      (one.is_error ? log::error : log::warn)(
          "a problem has begun",
          {{"problem", id}, {"summary", one.summary}, {"remedy", one.remedy}});
    if (one.since_us == 0) one.since_us = net::wall_time_us();
    merged_.emplace(std::move(id), std::move(one));
  }
  for (const auto& [id, one] : earlier) {
    if (should_log(one)) log::info("a problem has ended on this node", {{"problem", id}});
  }
  if (changes > kMaxLoggedChanges)
    log::warn("more problems have begun or ended; run andyx-cli problems",
              {{"count", changes - kMaxLoggedChanges}});
}

TopicConditions NodeProblems::affected_topics(const Image& image) {
  const std::scoped_lock lock(topics_mutex_);
  if (!topics_) topics_ = std::make_shared<AffectedTopics>();
  return topics_->update(image);
}

Problems NodeProblems::list() const {
  const std::scoped_lock lock(mutex_);
  Problems all;
  for (const auto& [id, one] : merged_) all.push_back(one);
  return all;
}

}  // namespace andyx::server
