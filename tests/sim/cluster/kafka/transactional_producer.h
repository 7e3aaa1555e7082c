// Writes transactions to one topic. It belongs to its client's fiber. All calls retry. If one
// returns false, the producer is fenced or its transaction has failed, and it needs init().
#pragma once

#include <set>

#include "tests/sim/cluster/kafka/group_member.h"
#include "tests/sim/cluster/kafka/producer.h"

namespace andyx::simulation::kafka {

class TransactionalProducer {
 public:
  // `raises_epoch` selects the protocol of KIP-890.
  TransactionalProducer(Client& client, const std::string& id, std::string topic, bool raises_epoch)
      : client_(client),
        coordinator_(client, Channel::Role::kTransactionCoordinator, id),
        topic_(std::move(topic)),
        raises_epoch_(raises_epoch) {}

  const Channel& coordinator() const { return coordinator_; }
  // Takes over the transactional id, as a new process does.
  void init(std::int32_t timeout_ms);
  bool send(std::int32_t partition, std::span<Records> batches);
  bool send_offset(GroupMember& member, std::int32_t partition, std::int64_t offset);
  bool end(bool commit);
  // Sends a commit and does not wait. The producer must not be used afterwards.
  void start_commit();

 private:
  std::int16_t transaction_version() const { return raises_epoch_ ? 5 : 4; }

  Client& client_;
  Channel coordinator_;
  std::string topic_;
  bool raises_epoch_;
  ProducerEpoch epoch_;
  std::map<std::int32_t, Producer> producers_;
  std::set<std::int32_t> added_;  // to the open transaction
};

}  // namespace andyx::simulation::kafka
