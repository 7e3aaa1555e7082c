// Everything that works on the topic while faults come: producers of several kinds, subscriptions
// of several types, a reader through every node. One thread makes, asks and stops it.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "tests/fault/cluster/kafka_properties.h"
#include "tests/fault/workload/consumer_worker.h"
#include "tests/fault/workload/producer_worker.h"
#include "tests/fault/workload/reader_worker.h"

namespace andyx::test::fault {

struct WorkloadOptions {
  std::vector<std::string> servers;  // of every node, as clients know them
  client::ClientOptions client{};    // how to connect to them
  std::string topic;
  std::uint32_t partitions = 3;
  std::optional<client::Acks> acks;  // unset: the client's default
  bool light = false;  // few producers and subscriptions, for a topic beside the one that matters
  KafkaProperties kafka{};  // if not empty, Kafka producers and a Kafka group take part
  std::function<std::uint32_t()> address_changes{};  // of the cluster; required with `kafka`
};

// Who will take part: to make the history with.
Cast cast_of(const WorkloadOptions& options);

class Workload {
 public:
  Workload(History& history, WorkloadOptions options, std::uint64_t seed);

  // Has every partition committed a write that came after this time of the history?
  bool committed_since(std::uint32_t time_ms) const;
  // Returns whether the Kafka producers, if there are any, have done the same.
  bool kafka_committed_since(std::uint32_t time_ms) const;
  std::uint64_t kafka_failures() const { return stage_.kafka_failures; }
  // Returns, for each kind of client and each partition, a number that grows while they work.
  std::map<std::string, std::uint64_t> progress() const;
  // By partition: behind the last offset that was acknowledged.
  std::vector<Offset> acknowledged_ends() const;

  void stop_producers();
  // Through the node of this index; REQUIREs nothing: false where it fails.
  bool read_to_the_end(std::size_t node);
  // Has every subscription got everything that the last read_to_the_end() saw?
  bool all_delivered() const { return undelivered() == 0; }
  std::uint64_t undelivered() const;
  std::string missing_deliveries() const;
  const std::vector<Offset>& ends() const { return ends_; }  // of the last read_to_the_end()
  void stop();

 private:
  struct Subscription {
    ConsumerPlan plan;
    std::unique_ptr<Progress> progress;
  };
  void add_producers(std::uint64_t& seed);
  void add_consumers(std::uint64_t& seed);
  void add_kafka_clients(std::uint64_t& seed);

  const WorkloadOptions options_;
  Stage stage_;
  std::vector<Subscription> subscriptions_;
  std::vector<Offset> ends_;  // by partition
  std::deque<ProducerWorker> producers_;
  std::deque<ConsumerWorker> consumers_;
  std::deque<ReaderWorker> readers_;
  std::vector<std::jthread> kafka_producers_, kafka_members_;
};

}  // namespace andyx::test::fault
