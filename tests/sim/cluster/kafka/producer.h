// Writes to one partition. It belongs to its client's fiber.
#pragma once

#include "tests/sim/cluster/kafka/client.h"
#include "tests/sim/cluster/kafka/records.h"

namespace andyx::simulation::kafka {

inline constexpr std::int16_t kAcksAll = -1;

struct ProducerEpoch {
  std::int64_t id = -1;  // negative without idempotence
  std::int16_t epoch = -1;
  bool operator==(const ProducerEpoch&) const = default;
};

class Producer {
 public:
  struct Options {
    std::int16_t acks = kAcksAll;
    std::int16_t version = 12;
    std::optional<std::string> transactional_id;
  };

  Producer(Client& client, const std::string& topic, std::int32_t partition, Options options)
      : client_(client),
        leader_(client, Channel::Role::kLeader, topic, partition),
        options_(std::move(options)) {}

  const Channel& leader() const { return leader_; }
  void enable_idempotence();
  // Restarts the sequence if the epoch is new.
  void set_epoch(ProducerEpoch epoch);

  // Sends up to five batches, each in a request that does not wait for the previous one. Retries
  // until all are acknowledged, and sets their offsets and leader epochs. Returns false if the
  // transaction has failed; other producers have no permitted failure.
  bool send(std::span<Records> batches);

 private:
  api::ProduceRequest request_for(const Records& records);

  Client& client_;
  Channel leader_;
  Options options_;
  ProducerEpoch epoch_;
  std::int32_t sequence_ = -1;
};

}  // namespace andyx::simulation::kafka
