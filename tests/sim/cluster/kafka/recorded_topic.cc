#include "tests/sim/cluster/kafka/recorded_topic.h"

#include <algorithm>
#include <deque>

#include "tests/sim/cluster/kafka/fetcher.h"
#include "tests/sim/cluster/kafka/producer.h"

namespace andyx::simulation::kafka {
namespace {

// No value is used twice in a run, so a record of another history cannot pass for the right one.
Records unique_records(std::size_t size) {
  static std::int64_t next_value = 0;
  Records records(size);
  for (Record& record : records) record.value = next_value++;
  return records;
}

}  // namespace

RecordedTopic::RecordedTopic(World& world, std::string name, std::int32_t partitions)
    : client_(world), name_(std::move(name)), values_(partitions) {
  std::erase_if(known_offsets(), [this](const auto& known) { return known.first.first == name_; });
}

void RecordedTopic::create(const std::vector<NodeId>& replicas) {
  api::CreateTopicsRequest request;
  request.topics.push_back({name_, replicas.empty() ? partitions() : -1, -1});
  std::vector<std::int32_t> brokers(replicas.begin(), replicas.end());
  for (std::int32_t partition = 0; partition < partitions() && !brokers.empty(); ++partition) {
    request.topics[0].assignments.push_back({partition, brokers});
    std::ranges::rotate(brokers, brokers.begin() + 1);
  }
  Channel(client_).retry(request, 7, {Code::kTopicAlreadyExists});
}

void RecordedTopic::write(std::int32_t partition, std::size_t records) {
  Records batch = unique_records(records);
  Producer(client_, name_, partition, {}).send({&batch, 1});
  for (const Record& record : batch) {
    if (!values_.at(partition).emplace(record.offset, record.value).second)
      violation("kafka-acknowledged-lost", "offset {} of {}/{} was acknowledged twice",
                record.offset, name_, partition);
  }
}

void RecordedTopic::write_to_all(std::size_t records) {
  for (std::int32_t partition = 0; partition < partitions(); ++partition) write(partition, records);
}

void RecordedTopic::touch_all() {
  std::deque<Channel> readers;
  std::deque<Producer> producers;
  for (std::int32_t partition = 0; partition < partitions(); ++partition) {
    api::FetchRequest request;
    request.topics.push_back({.topic = name_});
    request.topics[0].partitions.push_back({.partition = partition, .partition_max_bytes = 1'000});
    Channel& reader = readers.emplace_back(client_, Channel::Role::kLeader, name_, partition);
    if (Connection* connection = reader.connect()) connection->send(request, 8);
    Records batch = unique_records(1);
    producers.emplace_back(client_, name_, partition, Producer::Options{.acks = 0})
        .send({&batch, 1});
  }
  sleep(100 * kMs);  // a broker can drop the requests of a connection that has closed
}

void RecordedTopic::excuse(std::int32_t partition, std::int64_t offset) {
  auto& values = values_.at(partition);
  values.erase(values.lower_bound(offset), values.end());
  KnownOffsets& known = known_offsets()[{name_, partition}];
  known.committed = std::min(known.committed, offset);
}

void RecordedTopic::verify(std::string_view rule) {
  for (std::int32_t partition = 0; partition < partitions(); ++partition) {
    Fetcher fetcher(client_, name_, partition, {.max_wait_ms = 0});
    const std::int64_t end = fetcher.high_watermark();
    std::map<std::int64_t, std::int64_t> found;
    for (std::int64_t next = 0; next < end;) {
      const Fetched fetched = fetcher.fetch(next);
      if (fetched.next == next) break;
      for (const Record& record : fetched.records) found[record.offset] = record.value;
      next = fetched.next;
    }
    for (const auto& [offset, value] : values_[partition]) {
      if (found.contains(offset) && found.at(offset) == value) continue;
      violation(rule, "offset {} of {}/{} has {} instead of the acknowledged value {}", offset,
                name_, partition,
                found.contains(offset) ? fmt::format("value {}", found.at(offset)) : "no record",
                value);
    }
    count("checked.recorded-values", values_[partition].size());
  }
}

}  // namespace andyx::simulation::kafka
