#include "tests/sim/cluster/kafka/transactional_producer.h"

namespace andyx::simulation::kafka {

namespace {

constexpr std::initializer_list<Code> kFencedErrors = {Code::kProducerFenced,
                                                       Code::kInvalidProducerIdMapping};

}  // namespace

void TransactionalProducer::init(std::int32_t timeout_ms) {
  const auto reply =
      coordinator_.retry(api::InitProducerIdRequest{coordinator_.name(), timeout_ms}, 5);
  epoch_ = {reply.producer_id, reply.producer_epoch};
  added_.clear();
  note("{} is producer {} with epoch {}", coordinator_.name(), epoch_.id, epoch_.epoch);
}

bool TransactionalProducer::send(std::int32_t partition, std::span<Records> batches) {
  if (!raises_epoch_ && added_.insert(partition).second) {
    api::AddPartitionsToTxnRequest request{{}, coordinator_.name(), epoch_.id, epoch_.epoch};
    request.v3_and_below_topics.push_back({topic_, {partition}});
    if (!coordinator_.retry(request, 3, kFencedErrors).ok()) return false;
  }
  const Producer::Options options{.version = static_cast<std::int16_t>(raises_epoch_ ? 12 : 11),
                                  .transactional_id = coordinator_.name()};
  Producer& producer =
      producers_.try_emplace(partition, client_, topic_, partition, options).first->second;
  producer.set_epoch(epoch_);
  return producer.send(batches);
}

bool TransactionalProducer::send_offset(GroupMember& member, std::int32_t partition,
                                        std::int64_t offset) {
  const Group& group = member.group();
  const api::AddOffsetsToTxnRequest add{coordinator_.name(), epoch_.id, epoch_.epoch, group.id()};
  if (!raises_epoch_ && !coordinator_.retry(add, 3, kFencedErrors).ok()) return false;
  api::TxnOffsetCommitRequest request{coordinator_.name(), group.id(),     epoch_.id,
                                      epoch_.epoch,        member.epoch(), member.id()};
  request.topics.push_back({.name = group.topic()});
  request.topics[0].partitions.push_back({partition, offset});
  using enum Code;
  const auto allowed = {kProducerFenced,       kInvalidProducerEpoch, kInvalidProducerIdMapping,
                        kTransactionAbortable, kUnknownMemberId,      kIllegalGeneration};
  return member.coordinator().retry(request, transaction_version(), allowed).ok();
}

bool TransactionalProducer::end(bool commit) {
  const api::EndTxnRequest request{coordinator_.name(), epoch_.id, epoch_.epoch, commit};
  const auto reply = coordinator_.retry(request, transaction_version(), kFencedErrors);
  if (reply.ok() && raises_epoch_) epoch_ = {reply.producer_id, reply.producer_epoch};
  added_.clear();
  return reply.ok();
}

void TransactionalProducer::start_commit() {
  const api::EndTxnRequest request{coordinator_.name(), epoch_.id, epoch_.epoch, true};
  if (Connection* connection = coordinator_.connect())
    connection->send(request, transaction_version());
  sleep(client_.rng().below(kMs));
}

}  // namespace andyx::simulation::kafka
