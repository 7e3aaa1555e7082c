#include <algorithm>

#include "server/api/transactions.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/session/session.h"
#include "server/encoding/descriptions.h"

namespace andyx::server {
namespace {

// This many fit into a frame even if their ids have the maximum length.
constexpr std::size_t kMaxListedTransactions = 5'000;

flatbuffers::Offset<protocol::TransactionInfo> transaction_info(
    flatbuffers::FlatBufferBuilder& builder, const Image& image, const StoredTransaction& stored,
    const Session* session) {
  std::vector<flatbuffers::Offset<protocol::TransactionPartition>> partitions;
  for (const ParticipantId participant : stored.participants) {
    const auto topic = session == nullptr ? nullptr : image.find_topic(participant.topic);
    if (!topic || !(topic->internal() || session->access().shows(*session, *topic))) continue;
    partitions.push_back(protocol::CreateTransactionPartition(
        builder, builder.CreateSharedString(topic->internal() ? std::string() : topic->name.path()),
        participant.partition));
  }
  const PartitionRecord* coordinator = image.find_partition(
      image.group_topic_id, transaction_partition(stored.key, kGroupPartitions));
  const auto name_space = builder.CreateSharedString(stored.key.name_space);
  const auto id = builder.CreateString(stored.key.id);
  const auto state = builder.CreateSharedString(std::string(transaction_state_name(stored.state)));
  const auto partition_list = builder.CreateVector(partitions);
  return protocol::CreateTransactionInfo(
      builder, name_space, id, state, stored.producer.id, stored.producer.epoch,
      static_cast<std::uint32_t>(stored.timeout_ms), stored.started_us, stored.updated_us,
      coordinator == nullptr ? 0 : coordinator->main,
      static_cast<std::uint32_t>(stored.participants.size()), partition_list);
}

}  // namespace

Made<protocol::TransactionReply> make_info(flatbuffers::FlatBufferBuilder& builder,
                                           const Image& image,
                                           const std::vector<StoredTransaction>& found,
                                           const Session* session) {
  std::vector<std::reference_wrapper<const StoredTransaction>> sorted(found.begin(), found.end());
  // Open transactions come first, the oldest at the top, so that they are never omitted.
  std::ranges::stable_sort(sorted, {}, [](const StoredTransaction& each) {
    return std::pair(!is_open(each.state), is_open(each.state) ? each.started_us : 0);
  });
  std::vector<Made<protocol::TransactionInfo>> infos(
      std::min(found.size(), kMaxListedTransactions));
  for (std::size_t i = 0; i < infos.size(); ++i)
    infos[i] = transaction_info(builder, image, sorted[i], session);
  return protocol::CreateTransactionReply(builder, builder.CreateVector(infos),
                                          static_cast<std::uint32_t>(found.size() - infos.size()));
}

}  // namespace andyx::server
