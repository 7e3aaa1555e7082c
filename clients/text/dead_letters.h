// The dead-letter topic of a topic, and the way back. What was sent back is answered on a
// subscription of the dead-letter topic, so that nothing is listed or sent again. Blocking calls,
// any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "andyx/client.h"
#include "protocol/auth/dead_letter_topic.h"

namespace andyx::cli {

inline std::string dead_topic(const std::string& topic) { return dead_letter_topic(topic); }

// Returns the value of a header that the server adds to dead letters, or nothing. A message that
// also failed in a dead-letter topic has these headers twice; the last ones apply.
std::optional<std::string_view> origin_header(const client::Message& message,
                                              std::string_view name);

struct DeadLetters {
  std::vector<Offset> first;  // in each partition, that was not sent back
  std::uint64_t waiting = 0;  // that were not
};
// kUnknownTopic: there are none yet.
Result<DeadLetters> find_dead(client::Admin& admin, const std::string& topic);

// Parses PARTITION:OFFSET. Fails with kBadArgument.
Result<client::DeadLetterId> parse_dead_letter_id(std::string_view text);

struct Redrive {
  std::string topic;
  std::optional<std::string> subscription;  // only what was dead to it
  std::optional<std::uint64_t> count;       // at most
  std::optional<std::vector<client::DeadLetterId>> ids{};
  bool only_failed_subscription = false;
};
struct Redriven {
  std::uint64_t sent = 0;
  Status status;  // what ended it before all were sent
};
// Sends the dead letters that there are to their topic; none where that has had none.
Redriven redrive(client::Client& client, const Redrive& what);

// Returns the ids of the topic's Kafka consumer groups. They receive every redriven message,
// because a Fetch request does not name its group, and mirrors need every record. Sets `note` if
// groups may be missing.
Result<std::vector<std::string>> kafka_groups_of(client::Admin admin, const std::string& topic,
                                                 std::string& note);

}  // namespace andyx::cli
