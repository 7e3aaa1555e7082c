#include "tests/sim/cluster/nodes/total_corruption.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <numeric>

#include "server/broker/loop/log_ids.h"
#include "tests/sim/cluster/native/clients.h"

namespace andyx::simulation {
namespace {

using native::must;

constexpr const char *kCorruptedTopic = "corrupted", *kCorruptedSubscription = "reader";
constexpr Offset kCorruptedTopicEnd = 6;

// Writes each message as a batch, and returns the log. A payload is its offset.
storage::LogId fill_topic(client::Client& client) {
  client::Admin admin = client.admin();
  const client::TopicInfo topic = must("create topic", admin.create_topic(kCorruptedTopic));
  must("create subscription", admin.create_subscription(kCorruptedTopic, kCorruptedSubscription,
                                                        {.start = client::Start::earliest()}));
  auto producer = must("open producer", client.producer({.topic = kCorruptedTopic}));
  for (Offset offset = 0; offset < kCorruptedTopicEnd; ++offset) {
    must("send", producer.send({.payload = std::to_string(offset)}));
    must("flush", producer.flush());
  }
  return server::data_log(topic.partitions.at(0).partition_id);
}

// Returns whether the message is lost. All nodes restart, because they could repair it from memory.
bool corrupt_and_restart(const Fault& fault, storage::LogId log, Offset offset) {
  std::vector<Machine*> members = fault.cluster.members(), holders;
  for (Machine* member : members) {
    member->kill();
    if (!member->disk().holder_of(log).batches(log, offset, offset + 1).empty())
      holders.push_back(member);
  }
  Machine* const intact =
      holders.size() > 1 && fault.rng.one_in(2) ? fault.rng.pick(holders) : nullptr;
  std::erase(holders, intact);
  std::erase(members, intact);
  for (const Machine* holder : holders) holder->disk().holder_of(log).corrupt_batch(log, offset);
  milestone("{}: offset {} on {} disks", fault.name, offset, holders.size());
  for (Machine* member : members) {
    member->release();
    sleep(fault.rng.below(kSecond));
  }
  if (intact != nullptr) {
    fault.hold(intact->host() + " has the last intact copy, and is down", 15 * kSecond);
    intact->release();
  }
  fault.cluster.disturb();
  return intact == nullptr;
}

std::vector<Offset> consume_to_end(const Fault& fault, client::Client& client) {
  auto consumer =
      must("subscribe",
           client.subscribe({.topic = kCorruptedTopic, .subscription = kCorruptedSubscription}));
  std::vector<Offset> offsets;
  fault.cluster.await("not-delivered", [&] {
    auto batch = must("poll", consumer.poll(300));
    for (client::Message message; batch.next(message);) {
      if (message.payload != std::to_string(message.offset))
        violation("corrupt-message", "offset {} was never sent like this", message.offset);
      if (std::ranges::count(offsets, message.offset) == 0) offsets.push_back(message.offset);
      consumer.answer(client::AnswerKind::kAcknowledge, 0, {message.offset, message.offset});
    }
    const bool is_at_end = !offsets.empty() && offsets.back() == kCorruptedTopicEnd - 1;
    return is_at_end ? "" : fmt::format("the subscription stops after the offsets {}", offsets);
  });
  return offsets;
}

}  // namespace

bool corrupt_all_replicas(const Fault& fault) {
  const auto is_logged = std::make_shared<bool>(false);
  on_server_log([is_logged](std::string_view line) {
    *is_logged |= line.contains("messages are lost") && line.contains(kCorruptedTopic);
  });
  client::Client client = native::connect(fault.clients);
  const Offset offset = fault.rng.below(kCorruptedTopicEnd - 1);
  const bool is_lost = corrupt_and_restart(fault, fill_topic(client), offset);
  fault.admin.await_health();

  std::vector<Offset> expected(kCorruptedTopicEnd);
  std::iota(expected.begin(), expected.end(), Offset{0});
  if (is_lost) std::erase(expected, offset);
  if (const auto delivered = consume_to_end(fault, client); delivered != expected)
    violation("not-delivered", "got the offsets {} instead of {}", delivered, expected);

  const client::PartitionInfo partition =
      must("describe topic", client.admin().describe_topic(kCorruptedTopic)).partitions.at(0);
  const bool is_described = partition.lost == 1 && partition.lost_ranges.size() == 1 &&
                            partition.lost_ranges[0].first == offset;
  if (is_lost ? !is_described || !*is_logged : partition.lost != 0 || *is_logged) {
    violation(is_lost ? "loss-not-counted" : "false-loss-report",
              "the topic counts {} corrupt messages; logged: {}", partition.lost, *is_logged);
  }
  count(is_lost ? "checked.corrupt-everywhere" : "checked.repaired-from-late-replica");
  must("delete topic", client.admin().delete_topic(kCorruptedTopic));
  return true;
}

}  // namespace andyx::simulation
