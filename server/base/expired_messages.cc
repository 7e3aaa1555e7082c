#include "server/base/expired_messages.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <set>
#include <string>

#include "protocol/base/count_text.h"
#include "protocol/net/loop.h"
#include "server/core/cluster/problem_kinds.h"
#include "server/core/metadata/image.h"
#include "server/core/metadata/problem_mutes.h"

namespace andyx::server {
namespace {

// A partition stores one more name than is shown, which proves that there are others.
std::string affected_readers_text(const std::set<std::string>& readers) {
  if (readers.empty()) return {};
  const std::size_t shown = std::min(readers.size(), RetentionLoss::kMaxReaders - 1);
  const auto end = std::next(readers.begin(), static_cast<std::ptrdiff_t>(shown));
  return fmt::format(", which affects the subscription{} {}{}", shown > 1 ? "s" : "",
                     fmt::join(readers.begin(), end, ", "),
                     end == readers.end() ? "" : " and others");
}

}  // namespace

bool is_retention_loss_accepted(const Image& image, const Topic& topic, const RetentionLoss& loss) {
  Problem subject(problems::kRetentionLoss, {});
  subject.set_topic(topic);
  const ProblemMute mute = find_mute(image, subject.id());
  return mute.accepted_messages != 0 && std::cmp_less_equal(loss.last_us, mute.fingerprint);
}

void ExpiredMessages::set(TopicId topic, std::uint32_t partition, RetentionLoss loss) {
  const std::scoped_lock lock(mutex_);
  losses_[{topic, partition}] = std::move(loss);
}

Problems ExpiredMessages::list(const Image& image, NodeId self) {
  const std::scoped_lock lock(mutex_);
  const TimeUs now_us = net::wall_time_us();
  std::erase_if(losses_, [&](const auto& each) {
    return !each.second.is_recent(now_us) || !image.find_topic(each.first.first);
  });
  std::map<TopicId, Problem> by_topic;
  std::map<TopicId, std::set<std::string>> readers;
  for (const auto& [key, loss] : losses_) {
    const auto& [id, index] = key;
    const auto topic = image.find_topic(id);
    if (index >= topic->partitions().size() || topic->partitions()[index].main != self ||
        is_retention_loss_accepted(image, *topic, loss))
      continue;
    const auto [found, is_new] = by_topic.try_emplace(id, problems::kRetentionLoss, "");
    if (is_new) found->second.set_topic(*topic);
    found->second.messages += loss.messages;
    found->second.partitions.push_back(index);
    readers[id].insert(loss.readers.begin(), loss.readers.end());
  }
  Problems all;
  listed_messages_ = 0;
  for (auto& [id, found] : by_topic) {
    listed_messages_ += found.messages;
    found.summary = fmt::format("topic {} has recently lost {} through retention on node {}{}",
                                short_topic_name(found.topic),
                                count_text(found.messages, "unacknowledged message"), self,
                                affected_readers_text(readers[id]));
    found.nodes = {self};
    all.push_back(std::move(found));
  }
  return all;
}

std::uint64_t ExpiredMessages::of_last_day() const {
  const std::scoped_lock lock(mutex_);
  return listed_messages_;
}

}  // namespace andyx::server
