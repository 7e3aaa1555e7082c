#include "server/core/metadata/problem_mutes.h"

#include <fmt/format.h>
#include <algorithm>
#include <string>
#include <utility>

#include "server/core/metadata/apply_commands.h"
#include "server/core/metadata/cluster_scope.h"
#include "server/core/metadata/given_up.h"

namespace andyx::server {
namespace {

constexpr std::string_view kMutePrefix = "mute.";

std::string mute_key(std::string_view problem) { return std::string(kMutePrefix).append(problem); }

ProblemMute parse_mute(std::string_view problem, std::string_view value) {
  const auto next = [&value] {
    return number_of(std::exchange(value, value.substr(value.find(' ') + 1)));
  };
  return {std::string(problem),
          static_cast<TimeUs>(next()),
          next() != 0,
          next(),
          static_cast<TopicId>(next()),
          next()};
}

void put_mute(OwnSettings& own, const ProblemMute& mute) {
  own.values[mute_key(mute.problem)] =
      fmt::format("{} {:d} {} {} {}", mute.until_us, mute.covers_errors, mute.accepted_messages,
                  mute.topic, mute.fingerprint);
}

bool is_mute_obsolete(const ProblemMute& mute, const Image& image, TimeUs time_us) {
  return (mute.accepted_messages == 0 && mute.until_us <= time_us) ||
         (mute.topic != 0 && !image.find_topic(mute.topic));
}

// Such a loss is forgotten instead. One disk can have hundreds of topics, and their mutes would
// last as long as the topics do. The id ends with the time of the loss.
bool accepts_given_up(const ProblemMute& mute) {
  return mute.accepted_messages != 0 && mute.topic != 0 &&
         mute.problem.starts_with("messages_given_up:");
}

}  // namespace

ProblemMute find_mute(const Image& image, std::string_view problem) {
  const auto& values = cluster_settings(image).values;
  const auto found = values.find(mute_key(problem));
  return found == values.end() ? ProblemMute{} : parse_mute(problem, found->second);
}

std::vector<ProblemMute> list_mutes(const Image& image) {
  const auto& values = cluster_settings(image).values;
  std::vector<ProblemMute> mutes;
  for (auto at = values.lower_bound(kMutePrefix);
       at != values.end() && at->first.starts_with(kMutePrefix); ++at)
    mutes.push_back(parse_mute(std::string_view(at->first).substr(kMutePrefix.size()), at->second));
  return mutes;
}

void forget_accepted_discards(Image& image, const Topic& deleted) {
  ProblemMute mute = find_mute(image, "messages_discarded");
  if (mute.accepted_messages == 0) return;
  for (const PartitionRecord& partition : deleted.partitions())
    mute.accepted_messages -= std::min(mute.accepted_messages, partition.discarded.count());
  OwnSettings own = cluster_settings(image);
  put_mute(own, mute);
  put_cluster_settings(image, std::move(own));
}

Outcome MuteProblemsCommand::apply(Image& image, TimeUs time_us) const {
  constexpr std::size_t kMaxMutes = 5'000;
  OwnSettings own = cluster_settings(image);
  const std::vector<ProblemMute> earlier = list_mutes(image);
  const std::size_t other_settings = own.values.size() - earlier.size();
  for (const ProblemMute& mute : earlier) {
    if (is_mute_obsolete(mute, image, time_us)) own.values.erase(mute_key(mute.problem));
  }
  for (const ProblemMute& mute : mutes) {
    if (is_mute_obsolete(mute, image, time_us) || accepts_given_up(mute))
      own.values.erase(mute_key(mute.problem));
    else
      put_mute(own, mute);
  }
  if (own.values.size() - other_settings > kMaxMutes)
    return {.status = fail(ErrorCode::kLimitReached,
                           fmt::format("at most {} problems can be muted or accepted", kMaxMutes),
                           "Unmute some of them, or mute a code instead of single problems.")};
  put_cluster_settings(image, std::move(own));
  for (const ProblemMute& mute : mutes) {
    if (!accepts_given_up(mute)) continue;
    const std::uint64_t loss_us = number_of(mute.problem.substr(mute.problem.rfind(':') + 1));
    forget_given_up(image, mute.topic, static_cast<TimeUs>(loss_us));
  }
  return {};
}

}  // namespace andyx::server
