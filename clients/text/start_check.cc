#include "clients/text/start_check.h"

#include "clients/text/show_text.h"

namespace andyx::cli {

Status check_start(const client::TopicInfo& topic, const client::Start& start,
                   std::optional<std::uint32_t> partition) {
  if (start.kind != client::Start::Kind::kOffset) return {};
  constexpr std::size_t kMostNamed = 5;
  const auto offset = static_cast<Offset>(start.value);
  std::string ranges;
  std::size_t beyond = 0;
  for (const client::PartitionInfo& p : topic.partitions) {
    if (partition && *partition != p.partition) continue;
    if (!p.note.empty() || offset <= p.committed_offset) continue;
    if (++beyond > kMostNamed) continue;
    ranges += (ranges.empty() ? "partition " : ", partition ") + number(p.partition) +
              " has offsets " + number(p.start_offset) + " to " + number(p.committed_offset);
  }
  if (beyond == 0) return {};
  if (beyond > kMostNamed) ranges += ", and " + counted(beyond - kMostNamed, "more partition");
  return fail(ErrorCode::kOffsetOutOfRange, "offset " + number(offset) + " is beyond the end of " +
                                                topic_url(topic.topic) + ": " + ranges);
}

Status check_start(client::Admin admin, const std::string& topic, const client::Start& start,
                   std::optional<std::uint32_t> partition) {
  if (start.kind != client::Start::Kind::kOffset) return {};
  const auto described = admin.describe_topic(topic);
  if (!described) return std::unexpected(described.error());
  return check_start(*described, start, partition);
}

}  // namespace andyx::cli
