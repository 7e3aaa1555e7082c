#include "server/core/group/consumer_protocol.h"

#include <cstdint>
#include <utility>

namespace andyx::server {
namespace {

// Reads big-endian fields. After the first failure, every field is empty.
class ConsumerFields {
 public:
  explicit ConsumerFields(std::string_view bytes) : rest_(bytes) {}

  bool good() const { return good_; }

  std::uint32_t number(std::size_t bytes) {
    std::uint32_t value = 0;
    for (const char byte : take(bytes)) value = value << 8 | static_cast<std::uint8_t>(byte);
    return value;
  }
  std::string text() { return std::string(take(number(2))); }

 private:
  std::string_view take(std::size_t bytes) {
    good_ = good_ && bytes <= rest_.size();
    if (!good_) return {};
    const std::string_view taken = rest_.substr(0, bytes);
    rest_.remove_prefix(bytes);
    return taken;
  }

  std::string_view rest_;
  bool good_ = true;
};

}  // namespace

// Both formats begin with a version and the topics. Later versions only append fields.
std::optional<std::set<std::string>> subscribed_topics(std::string_view metadata) {
  ConsumerFields fields(metadata);
  fields.number(2);
  std::set<std::string> topics;
  for (std::uint32_t left = fields.number(4); left > 0 && fields.good(); --left)
    topics.insert(fields.text());
  if (!fields.good()) return std::nullopt;
  return topics;
}

std::vector<AssignedTopic> assigned_topics(std::string_view assignment) {
  ConsumerFields fields(assignment);
  fields.number(2);
  std::vector<AssignedTopic> topics;
  for (std::uint32_t left = fields.number(4); left > 0 && fields.good(); --left) {
    AssignedTopic topic{.topic = fields.text(), .partitions = {}};
    for (std::uint32_t count = fields.number(4); count > 0 && fields.good(); --count)
      topic.partitions.push_back(static_cast<std::int32_t>(fields.number(4)));
    if (!topic.partitions.empty()) topics.push_back(std::move(topic));
  }
  if (!fields.good()) return {};
  return topics;
}

std::string topic_path_in(std::string_view name_space, std::string_view name) {
  constexpr std::string_view kUrlPrefix = "andyx://";
  if (name.starts_with(kUrlPrefix)) name.remove_prefix(kUrlPrefix.size());
  if (name.contains('/')) return std::string(name);
  return std::string(name_space).append("/").append(name);
}

}  // namespace andyx::server
