#include "clients/cpp/src/outputs.h"

#include <algorithm>
#include <string>
#include <string_view>

#include "clients/cpp/src/key_router.h"
#include "protocol/base/try.h"

namespace andyx::client {
namespace {

struct OutputTarget {
  std::string_view name;  // of the topic
  std::shared_ptr<const TopicMetadata> topic;
  std::uint32_t partition = 0;
  OutBatch batch{};
};

Status check_output_bytes(std::size_t bytes) {
  if (bytes <= limits::kMaxOutputBytes) return {};
  return fail(ErrorCode::kMessageTooLarge,
              "the outputs of one acknowledgement have more than " +
                  count_of(limits::kMaxOutputBytes, "byte"),
              "Write fewer or smaller outputs, or store their content elsewhere and write a "
              "reference.");
}

// Leaves `encoded` unchanged if it fails.
Status encode_outputs_once(ClientImpl& client, std::uint32_t input_partition,
                           std::span<const Output> outputs, bool refreshes, Outputs& encoded) {
  std::vector<OutputTarget> targets;
  for (const auto& [name, message] : outputs) {
    std::shared_ptr<const TopicMetadata> topic;
    for (const OutputTarget& target : targets)
      if (target.name == name) topic = target.topic;
    if (topic == nullptr) {
      KeyCall call{.kind = KeyCall::Kind::kMetadata, .topic_name = name, .refreshed = refreshes};
      client.key_router().run(call);
      if (call.error) return std::unexpected<Error>(*call.error);
      topic = std::move(call.metadata);
    }
    const auto count = static_cast<std::uint32_t>(topic->partitions.size());
    const std::uint32_t partition = message.partition.value_or(
        message.key ? batch::partition_of_key(*message.key, count, topic->partitioner)
                    : input_partition % count);
    if (partition >= count) return no_such_partition(std::string(name), partition, count);
    auto target = std::ranges::find_if(targets, [&](const OutputTarget& one) {
      return one.topic->topic_id == topic->topic_id && one.partition == partition;
    });
    OutBatch& batch =
        (target != targets.end() ? *target
                                 : targets.emplace_back(OutputTarget{name, topic, partition}))
            .batch;
    ANDYX_TRY(batch.add(message, *client.cluster_clock()));
    ANDYX_TRY(batch.needs().check(*topic));
  }
  for (OutputTarget& target : targets) {
    encoded.batches.push_back({target.topic->topic_id, target.partition, target.batch.build()});
    encoded.size_bytes += encoded.batches.back().bytes.size();
    encoded.changes_keys = encoded.changes_keys || target.topic->key_index;
  }
  return {};
}

}  // namespace

Status encode_outputs(ClientImpl& client, std::uint32_t input_partition,
                      std::span<const Output> outputs, Outputs& encoded) {
  std::size_t payload_bytes = 0;
  for (const Output& output : outputs) {
    if (output.message.message_id)
      return fail(ErrorCode::kBadArgument, "an output cannot have a message id",
                  "Omit the id. Outputs are written exactly once without it.");
    payload_bytes += output.message.payload.size();
  }
  ANDYX_TRY(check_output_bytes(payload_bytes));  // before anything is copied
  Status status = encode_outputs_once(client, input_partition, outputs, false, encoded);
  // Cached metadata can have too few partitions, or an outdated limit.
  if (!status && (status.error().code == ErrorCode::kUnknownPartition ||
                  status.error().code == ErrorCode::kMessageTooLarge))
    status = encode_outputs_once(client, input_partition, outputs, true, encoded);
  return status ? check_output_bytes(encoded.size_bytes) : status;
}

}  // namespace andyx::client
