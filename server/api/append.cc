#include "server/api/append.h"

#include <fmt/format.h>

#include <memory>
#include <string>
#include <utility>

#include "protocol/base/expiry_header.h"
#include "server/api/compaction.h"
#include "server/broker/assembly/routing.h"
#include "server/broker/loop/partitioner_watch.h"
#include "server/broker/schemas/loop_schemas.h"
#include "server/broker/session/session.h"
#include "server/core/metadata/apply_commands.h"

namespace andyx::server {
namespace {

constexpr auto kMaxDelayMs = static_cast<std::int64_t>(limits::kMaxDeliverAheadMs);

// Formats a duration for an error message, in the largest unit that divides it.
std::string duration_text(std::int64_t ms) {
  constexpr std::pair<std::int64_t, const char*> kUnits[] = {
      {86'400'000, "d"}, {3'600'000, "h"}, {60'000, "m"}, {1'000, "s"}};
  for (const auto& [unit_ms, unit] : kUnits)
    if (ms >= unit_ms && ms % unit_ms == 0) return std::to_string(ms / unit_ms) + unit;
  return std::to_string(ms) + "ms";
}

// Rejects the batch with the error of the first message that fails `check_message`, and lists all
// that do, so that the client can send the others again.
template <typename Check>
std::expected<void, AppendRefusal> check_each_message(std::uint32_t count, Check check_message) {
  std::expected<void, AppendRefusal> result;
  for (std::uint32_t i = 0; i < count; ++i) {
    Status valid = check_message(i);
    if (valid) continue;
    if (result) result = std::unexpected(AppendRefusal{std::move(valid.error())});
    result.error().invalid.push_back(i);
  }
  return result;
}

std::expected<void, AppendRefusal> check_native_messages(const AppendRequest& request,
                                                         const Topic* topic) {
  const ByteSpan bytes = request.batch.span();
  const bool has_times = (request.header.flags & batch::kFlagDeliverAt) != 0;
  if (topic != nullptr && topic->effective.compaction.enabled()) {
    return check_each_message(request.header.count, [&](std::uint32_t i) {
      return check_compactable_message(*topic, batch::table_entry(bytes, i).key_hash != 0,
                                       has_times ? batch::deliver_at_us(bytes, i) : 0);
    });
  }
  if (!has_times) return {};
  const TimeUs now_us = net::wall_time_us();
  return check_each_message(request.header.count, [&](std::uint32_t i) {
    return check_delivery_time(batch::deliver_at_us(bytes, i), now_us, topic);
  });
}

// A Kafka client needs the index of the record, and has specified its time in another unit.
std::expected<void, AppendRefusal> check_kafka_delays(const AppendRequest& request,
                                                      const Topic* topic) {
  if ((request.header.flags & batch::kFlagDeliverAt) == 0) return {};
  const TimeUs now_us = net::wall_time_us();
  for (std::uint32_t i = 0; i < request.header.count; ++i) {
    const TimeUs at_us = batch::deliver_at_us(request.batch.span(), i);
    Status valid = check_delivery_time(at_us, now_us, topic);
    if (valid && topic != nullptr) valid = check_compactable_message(*topic, true, at_us);
    if (valid) continue;
    Error& error = valid.error();
    if (at_us - now_us > kMaxDelayMs * 1'000)
      error.message = "it is due in more than " + duration_text(kMaxDelayMs);
    error.message =
        fmt::format("record {} of the batch has the header {} (milliseconds since 1970): {}", i,
                    kDeliverAtHeader, error.message);
    return std::unexpected(AppendRefusal{.error = std::move(error), .record = i});
  }
  return {};
}

// The limit is told: the client leaves out what is too large, and sends the others.
std::expected<void, AppendRefusal> check_size(const AppendRequest& request, std::uint64_t limit) {
  // Kafka batches are checked against the limit while they are wrapped.
  if (limit >= limits::kMaxMessageBytes || request.header.is_kafka()) return {};
  const auto size = batch::largest_message_bytes(request.batch.span(), request.header);
  if (size <= limit) return {};
  return std::unexpected(AppendRefusal{
      .error = {ErrorCode::kMessageTooLarge, "a message of " + std::to_string(size) +
                                                 " bytes exceeds the limit of " +
                                                 std::to_string(limit) + " bytes for this topic"},
      .limit_bytes = limit});
}

std::expected<void, AppendRefusal> check(CoreLoop& here, const std::shared_ptr<const Topic>& topic,
                                         const AppendRequest& request) {
  const auto refused = [](const Error& error) { return std::unexpected(AppendRefusal{error}); };
  if (request.header.producer_id >= kInternalProducers)
    return refused({.code = ErrorCode::kBadBatch,
                    .message = "producer ids of 2^63 and above are reserved for the server",
                    .specific_remedy = "Use the producer id that the server assigned."});

  if (topic) {
    if (auto active = check_active(*topic); !active) return refused(active.error());
  }
  const std::uint64_t of_node = here.node().config.max_message_bytes;
  if (auto fits = check_size(request, topic ? max_message_bytes(*topic, of_node) : of_node); !fits)
    return fits;
  if (auto valid = request.header.is_kafka() ? check_kafka_delays(request, topic.get())
                                             : check_native_messages(request, topic.get());
      !valid) {
    // The rejection is final, so it must not be due to this node's clock.
    const Status undisputed = here.node().clock.check_undisputed();
    if (undisputed) return valid;
    return refused(undisputed.error());
  }
  if (request.acks > protocol::Acks::MAX)
    return refused({.code = ErrorCode::kBadArgument,
                    .message = "the value of acks is unknown",
                    .specific_remedy = "Set acks to none, main or quorum."});
  if (request.conditions && request.conditions->keys.size() > limits::kMaxConditionsPerWrite)
    return refused({.code = ErrorCode::kLimitReached,
                    .message = "a write can have at most " +
                               std::to_string(limits::kMaxConditionsPerWrite) + " conditions",
                    .specific_remedy = "Divide the messages among several writes."});
  if (topic) sample_partitioner(here, *topic, request.partition, request.batch);
  return {};
}

void append_checked(CoreLoop& here, TopicId topic, AppendRequest request, MemoryCharge memory,
                    AppendDone done) {
  const std::uint32_t index = request.partition;
  with_partition(here, topic, index,
                 [request = std::move(request), memory = std::move(memory),
                  done = std::move(done)](Result<Partition*> found) mutable {
                   if (!found) return done(std::unexpected(AppendRefusal{found.error()}));
                   (*found)->produce(std::move(request), std::move(memory), std::move(done));
                 });
}

// After this rejection, a client reports the invalid messages as not stored, and sends the others
// in a new batch. Both would be wrong for the retry of a batch from before the limit was lowered.
void reject_unless_stored(CoreLoop& here, TopicId topic, AppendRequest request, MemoryCharge memory,
                          AppendRefusal refusal, AppendDone done) {
  const std::uint32_t index = request.partition;
  with_partition(
      here, topic, index,
      [retry = std::move(request), charge = std::move(memory), rejection = std::move(refusal),
       respond = std::move(done)](Result<Partition*> found) mutable {
        if (!found) return respond(std::unexpected(AppendRefusal{found.error()}));
        const auto verdict = (*found)->core().producers().check(retry.header);
        if (verdict ? !verdict->duplicate : verdict.error().code != ErrorCode::kDuplicateUnknown)
          return respond(std::unexpected(std::move(rejection)));
        (*found)->produce_unchecked(std::move(retry), std::move(charge), std::move(respond));
      });
}

}  // namespace

Status check_delivery_time(TimeUs at_us, TimeUs now_us, const Topic* topic) {
  if (at_us < 0 || at_us - now_us > kMaxDelayMs * 1'000) {
    return fail(ErrorCode::kBadArgument,
                "a message has the delivery time " + std::to_string(at_us) +
                    " (microseconds since 1970), which is negative or more than " +
                    std::to_string(kMaxDelayMs / 86'400'000) + " days ahead",
                "Choose a delivery time within that limit, and check its unit.");
  }
  const std::int64_t hard_ms = topic == nullptr ? kNotSet : topic->effective.retention.hard_ms;
  if (hard_ms == kNotSet || at_us - now_us <= hard_ms * 1'000) return {};
  return fail(
      ErrorCode::kBadArgument,
      "a message is due in " + duration_text((at_us - now_us + 999'999) / 1'000'000 * 1'000) +
          ", but the hard retention of topic " + topic->name.url() + " would delete it after " +
          duration_text(hard_ms),
      "Choose an earlier delivery time, or increase the topic's hard retention. Soft retention "
      "keeps a delayed message until it has been acknowledged.");
}

Status check_append(CoreLoop& here, const std::shared_ptr<const Topic>& topic,
                    const AppendRequest& request) {
  auto valid = check(here, topic, request);
  return valid ? Status{} : std::unexpected(std::move(valid.error().error));
}

void append(Admitted<Action::kProduce> admitted, AppendRequest request, AppendDone done) {
  CoreLoop& here = admitted.loop();
  const TopicId topic = admitted.resource().topic;
  assert(request.header.producer_id == admitted.resource().id);
  const auto known = here.image().find_topic(topic);
  if (auto good = check(here, known, request); !good) {
    const bool exceeds_limit =
        good.error().limit_bytes != 0 || good.error().record || !good.error().invalid.empty();
    if (!exceeds_limit || request.header.producer_id == 0 || request.acks > protocol::Acks::MAX)
      return done(std::unexpected(good.error()));
    return reject_unless_stored(here, topic, std::move(request), admitted.take_memory(),
                                std::move(good.error()), std::move(done));
  }
  const bool validates = known && (known->effective.schema_validation != SchemaValidation::kOff ||
                                   broker_of(here).has_used_schemas());
  const std::uint64_t session = admitted.session().id();
  if (!validates ||
      broker_of(here).schemas().validation.passes_immediately(session, *known, request))
    return append_checked(here, topic, std::move(request), admitted.take_memory(), std::move(done));
  broker_of(here).schemas().validation.add(
      session, known, std::move(request),
      [&here, topic, memory = admitted.take_memory(),
       done = std::move(done)](std::expected<AppendRequest, AppendRefusal> valid) mutable {
        if (!valid) return done(std::unexpected(std::move(valid.error())));
        append_checked(here, topic, std::move(*valid), std::move(memory), std::move(done));
      });
}

void append_mirrored(Admitted<Action::kMirrorAppend> admitted, std::uint32_t partition,
                     MirrorRequest request, Done<MirrorState> done) {
  const TopicId topic = admitted.resource().topic;
  if (const auto known = admitted.image().find_topic(topic); known && !request.inspect) {
    const Status active = check_active(*known);
    if (!active) return done(std::unexpected(active.error()));
  }
  if (request.note && request.note->size() > MirrorNote::kMaxBytes)
    return done(fail(ErrorCode::kBadArgument, "the note exceeds the limit of 1024 bytes",
                     "Send a shorter note."));
  with_partition(admitted.loop(), topic, partition,
                 [request = std::move(request), memory = admitted.take_memory(),
                  done = std::move(done)](Result<Partition*> found) mutable {
                   if (!found) return done(std::unexpected(found.error()));
                   (*found)->mirror_queue().add(std::move(request), std::move(memory),
                                                std::move(done));
                 });
}

void create_producer_id(Admitted<Action::kProducerIdCreate> admitted, Done<ProducerId> done) {
  admitted.loop().node().producer_ids.take(std::move(done));
}

void append_from_node(FromNode admitted, TopicId topic, std::uint32_t partition, SharedBytes batch,
                      StatusDone done) {
  with_partition(
      admitted.loop(), topic, partition,
      [batch = std::move(batch), done = std::move(done)](Result<Partition*> found) mutable {
        if (!found) return done(std::unexpected(found.error()));
        (*found)->produce_queue().append_internal(std::move(batch), std::move(done));
      });
}

}  // namespace andyx::server
