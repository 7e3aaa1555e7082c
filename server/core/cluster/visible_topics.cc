#include "server/core/cluster/visible_topics.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "protocol/base/count_text.h"
#include "server/core/cluster/cluster_problems.h"
#include "server/core/cluster/problem_kinds.h"

namespace andyx::server {
namespace {

std::uint32_t partitions_lacking_replicas(const TopicCondition& condition) {
  return std::max(condition.under_replicated, condition.below_min_in_sync);
}

void name_affected_topic(std::vector<std::string>& sentences, const Topic& topic,
                         std::uint32_t partitions, std::string_view state) {
  constexpr std::size_t kMaxNamed = 10;
  if (partitions == 0 || sentences.size() == kMaxNamed) return;
  sentences.push_back(fmt::format("Topic {} has {} {}.", short_topic_name(topic.name.path()),
                                  count_text(partitions, "partition"), state));
}

}  // namespace

VisibleTopics::VisibleTopics(const Image& image, const TopicConditions& affected,
                             std::string wanted, std::function<bool(const Topic&)> is_shown)
    : image_(image), wanted_(std::move(wanted)), is_shown_(std::move(is_shown)) {
  for (const auto& [id, condition] : affected) {
    const auto topic = image_.find_topic(id);
    all_ += condition;
    if (topic->internal()) internal_ += condition;
    if (!is_selected(*topic)) continue;
    selected_ += condition;
    name_affected_topic(without_main_, *topic, condition.without_main, "without a main");
    name_affected_topic(lacking_replicas_, *topic, partitions_lacking_replicas(condition),
                        "with too few in-sync replicas");
  }
}

void VisibleTopics::name_unavailable_topics(Problems& all) const {
  const auto is_unavailable = [](const Problem& one) {
    return one.code == problems::kPartitionsUnavailable.code;
  };
  const auto total = std::ranges::find_if(
      all, [&](const Problem& one) { return is_unavailable(one) && one.topic.empty(); });
  if (total == all.end()) return;
  // If a topic is wanted, the nodes have left out the problems of all others.
  const bool is_known =
      !wanted_.empty() || all_.without_main > 0 || std::ranges::count_if(all, is_unavailable) > 1;
  const bool is_relevant = selected_.without_main > 0 || internal_.without_main > 0 ||
                           std::ranges::any_of(all, [&](const Problem& one) {
                             return is_unavailable(one) && one.tenant == kOperatorsOnly;
                           });
  if (is_known && !is_relevant)
    all.erase(total);
  else
    total->effects.insert(total->effects.end(), without_main_.begin(), without_main_.end());
}

void VisibleTopics::keep_what_affects_them(Problems& all) {
  for (Problem& one : std::exchange(all, {})) {
    if (!are_affected_by(one)) continue;
    limit_to_them(one);
    all.push_back(std::move(one));
  }
}

bool VisibleTopics::is_selected(const Topic& topic) const {
  return !topic.internal() && (wanted_.empty() || topic.name.path() == wanted_) && is_shown_(topic);
}

bool VisibleTopics::have_replica_on(NodeId node) {
  const auto [known, is_new] = holders_.try_emplace(node, false);
  if (is_new) {
    std::set<TopicId> checked;
    known->second =
        std::ranges::any_of(image_.loads.replicas_of(node).list(), [&](const PartitionRef& ref) {
          return checked.insert(ref.topic).second && is_selected(*image_.find_topic(ref.topic));
        });
  }
  return known->second;
}

bool VisibleTopics::are_affected_by(const Problem& one) {
  if (!one.topic.empty() || !one.tenant.empty() || one.code == problems::kNoController.code)
    return true;
  if (problem_kind(one.code).concerns_only_operators) return false;
  if (one.code == problems::kMessagesDiscarded.code) return selected_.discarded > 0;
  // The internal topic has replicas on most nodes, so it counts only if it rejects writes.
  const bool lack_replicas =
      partitions_lacking_replicas(selected_) > 0 || internal_.below_min_in_sync > 0;
  if (one.code == problems::kUnderReplicated.code) return lack_replicas;
  if (one.nodes.empty()) return true;
  // An error can have the state of all partitions among its effects.
  const bool are_impaired =
      lack_replicas || selected_.without_main > 0 || internal_.without_main > 0;
  if (one.is_error && (image_.nodes.size() == 1 || (are_impaired && !one.effects.empty())))
    return true;
  return std::ranges::any_of(one.nodes, [this](NodeId node) { return have_replica_on(node); });
}

void VisibleTopics::limit_to_them(Problem& one) const {
  if (one.code == problems::kMessagesDiscarded.code) {
    one.summary = discard_problem(selected_.discarded).summary;
    one.messages = selected_.discarded;
  } else if (one.code == problems::kUnderReplicated.code && internal_.below_min_in_sync == 0) {
    one.is_error = selected_.below_min_in_sync > 0;
    one.summary = "too few replicas are in sync for " +
                  count_text(partitions_lacking_replicas(selected_), "partition");
    if (one.is_error)
      one.summary += fmt::format(", so quorum writes and acknowledgements are paused in {} of them",
                                 selected_.below_min_in_sync);
    one.effects = lacking_replicas_;
  }
}

}  // namespace andyx::server
