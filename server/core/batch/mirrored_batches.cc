#include "server/core/batch/mirrored_batches.h"

#include <fmt/format.h>

#include <limits>
#include <utility>

#include "server/core/batch/big_endian.h"
#include "server/core/batch/kafka_records.h"

namespace andyx::batch {
namespace {

std::unexpected<Error> invalid_mirror_request(std::string message) {
  return fail(ErrorCode::kBadArgument, std::move(message),
              "Send whole batches in the order of their offsets, within the limits of a request.");
}

std::unexpected<Error> unsupported_batch(Offset base_offset, const KafkaRejection& rejection) {
  const bool is_corrupt = rejection.fault == KafkaFault::kCorrupt;
  const ErrorCode code =
      rejection.fault == KafkaFault::kTooLarge ? ErrorCode::kMessageTooLarge : ErrorCode::kBadBatch;
  auto error = fail(
      is_corrupt ? ErrorCode::kBadChecksum : code,
      fmt::format("the batch at offset {} cannot be stored: {}", base_offset, rejection.message),
      is_corrupt ? "Fetch the batch again." : "To continue without the batch, store a gap for it.");
  error.error().go_on_at = base_offset;
  return error;
}

// Returns true for an intact control batch, and for one whose records were all removed.
bool lacks_messages(ByteSpan body) {
  if (body.size() < kKafkaFieldsBytes || body[0] != kKafkaMagic) return false;
  const KafkaFields fields = read_kafka_fields(body);
  return (fields.count == 0 || fields.has(KafkaFields::kControl)) && kafka_crc_matches(body);
}

}  // namespace

Result<std::vector<WrappedBatch>> wrap_mirrored_batches(ByteSpan batches, Offset from, Offset to,
                                                        const DelayRules& delays) {
  if (to < from || to - from > kMaxMirroredOffsets || to > kMaxMirroredEnd) {
    return invalid_mirror_request(fmt::format(
        "the end cannot move from offset {} to {}: it can rise by up to {}, and to at most {}",
        from, to, kMaxMirroredOffsets, kMaxMirroredEnd));
  }
  std::vector<WrappedBatch> wrapped;
  for (std::size_t count = 0; !batches.empty(); ++count) {
    if (count == kMaxMirroredBatches)
      return invalid_mirror_request(fmt::format("the request has more than {} batches", count));
    const std::int64_t body_bytes =
        batches.size() > kKafkaPrefixBytes ? declared_kafka_body_bytes(batches.data()) : 0;
    if (body_bytes <= 0 || std::cmp_greater(body_bytes, batches.size() - kKafkaPrefixBytes))
      return invalid_mirror_request("a batch is truncated, or its length is invalid");
    const ByteSpan one = batches.first(kKafkaPrefixBytes + static_cast<std::size_t>(body_bytes));
    batches = batches.subspan(one.size());
    if (lacks_messages(one.subspan(kKafkaPrefixBytes))) continue;

    const auto base_offset = load_big<Offset>(one.data());
    auto stored = wrap_kafka_batch(one, {.is_mirrored = true, .delays = delays});
    if (!stored) return unsupported_batch(base_offset, stored.error());
    Header& header = stored->header;
    if (base_offset < from || base_offset > to || header.count > to - base_offset) {
      return invalid_mirror_request(
          fmt::format("the batch at offset {} has {} offsets, but must fit between {} and {}",
                      base_offset, header.count, from, to));
    }
    header.base_offset = base_offset;
    // Records without a timestamp have an unknown age, so retention must treat them as new.
    header.append_time_us =
        header.last_time_us > 0 ? header.last_time_us : std::numeric_limits<TimeUs>::max();
    from = header.end_offset();
    wrapped.push_back(std::move(*stored));
  }
  return wrapped;
}

}  // namespace andyx::batch
