#include "server/broker/schemas/batch_validation.h"

#include <fmt/format.h>
#include <algorithm>
#include <cstdint>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>
#include "protocol/base/try.h"
#include "server/base/log.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/schemas/node_schemas.h"
#include "server/core/batch/kafka_codecs.h"
#include "server/core/batch/kafka_records.h"
#include "server/core/batch/stored_batch.h"
#include "server/registry/topic_schemas.h"

namespace andyx::server {
namespace {

constexpr std::uint32_t kMaxRecordsCheckedOnLoop = 2'048;
constexpr std::size_t kMaxBatchesPerValidation = 256;
// After this time, a job lets the other tenants have their turns.
constexpr std::uint64_t kValidationSliceNs = 5'000'000;

batch::KafkaCodec kafka_codec_of(const AppendRequest& request) {
  return batch::read_kafka_fields(batch::kafka_body(request.batch.span(), request.header)).codec();
}

// Calls `visit(payload, headers)` for the records of a verified batch from `next` on. If that
// returns false, it stops with `next` at that record.
template <typename Visit>
Status visit_payloads(const AppendRequest& request, std::uint32_t& next, Visit visit) {
  const batch::Header& header = request.header;
  std::vector<batch::RecordHeader> headers;
  const auto add_header = [&](std::string_view name, std::string_view value) {
    if (name == formats::kSchemaIdHeader) headers.push_back({name, value});
  };
  if (!header.is_kafka()) {
    std::vector<std::uint8_t> buffer;
    const auto table = batch::NativeTable::open(request.batch.span(), header, buffer);
    ANDYX_TRY(table);
    for (batch::RecordParts parts{}; next < header.count; ++next) {
      headers.clear();
      if (const char* fault = table->decode(next, parts, add_header))
        return batch::bad_record(next, fault);
      if (!visit(parts.payload, headers)) break;
    }
    return {};
  }
  batch::KafkaDecompressor decompressor(batch::ScratchBuffer::Lifetime::kLong);
  const auto records = decompressor.decompress(
      kafka_codec_of(request),
      batch::kafka_body(request.batch.span(), header).subspan(batch::kKafkaFieldsBytes));
  ANDYX_TRY(records);
  const std::uint8_t* at = records->data();
  batch::KafkaRecord record;
  for (std::uint32_t index = 0; index < header.count; ++index) {
    headers.clear();
    if (const char* fault = batch::decode_kafka_record(at, records->data() + records->size(), 0,
                                                       record, add_header))
      return batch::bad_record(index, fault);
    if (index < next) continue;
    if (!visit(record.value, headers)) break;
    ++next;
  }
  return {};
}

// Validates from record `next` on, for about one slice of time.
Status validate_slice(registry::TopicSchemas& schemas, SchemaValidation mode,
                      const AppendRequest& request, std::uint32_t& next) {
  // The work for a record grows with its size, so the clock is read after every large one.
  constexpr std::size_t kBytesPerClockRead = 1'024, kMinRecordBytes = 128;
  if (mode == SchemaValidation::kOff) next = request.header.count;
  Status status;
  std::size_t unclocked_bytes = kBytesPerClockRead;
  std::uint64_t deadline_ns = 0;  // set after the decompression, which each slice repeats
  ANDYX_TRY(visit_payloads(request, next, [&](std::string_view payload, const auto& headers) {
    if (unclocked_bytes >= kBytesPerClockRead) {
      unclocked_bytes = 0;
      const std::uint64_t now_ns = net::monotonic_ns();
      if (deadline_ns == 0) deadline_ns = now_ns + 4 * kValidationSliceNs;
      if (now_ns > deadline_ns) return false;
    }
    unclocked_bytes += std::max(payload.size(), kMinRecordBytes);
    status = schemas.validate(payload, headers, mode);
    return status.has_value();
  }));
  return status;
}

AppendRefusal schema_rejection(Error error, std::uint32_t record) {
  error.code = ErrorCode::kSchemaViolation;
  error.message = fmt::format("the batch was rejected because of its record at index {}: {}",
                              record, error.message);
  return {.error = std::move(error), .record = record};
}

// The first loop counts for all, because the metrics do not visit the loop of HTTP.
void count_rejections(const Node& node, TopicId topic, std::size_t messages) {
  CoreLoop& loop = *node.loops.front();
  loop.run_or_post(
      [&loop, topic, messages] { loop.topic_counters().of(topic).schema_rejections += messages; });
}

}  // namespace

void count_schema_rejections(const Node& node, const std::string& topic, std::size_t messages) {
  if (const auto found = node.controller->image()->topic_named(topic))
    count_rejections(node, (*found)->id, messages);
}

bool BatchValidation::passes_immediately(std::uint64_t session, const Topic& topic,
                                         const AppendRequest& request) {
  if (streams_.contains({session, topic.id})) return false;
  const SchemaValidation mode = topic.effective.schema_validation;
  if (mode != SchemaValidation::kId) return mode == SchemaValidation::kOff;
  const batch::Header& header = request.header;
  const bool is_compressed = header.is_kafka() ? kafka_codec_of(request) != batch::KafkaCodec::kNone
                                               : header.compression != batch::Compression::kNone;
  if (is_compressed || header.count > kMaxRecordsCheckedOnLoop) return false;
  registry::TopicSchemas schemas(loop_.image_pointer(), topic.name, loop_.node().schemas->cache());
  std::uint32_t next = 0;
  const auto has_valid_id = [&](std::string_view payload, const auto& headers) {
    return schemas.validate(payload, headers, SchemaValidation::kId).has_value();
  };
  return visit_payloads(request, next, has_valid_id) && next == header.count;
}

void BatchValidation::add(std::uint64_t session, std::shared_ptr<const Topic> topic,
                          AppendRequest request, Validated done) {
  const Stream stream{session, topic->id};
  auto& batches = streams_[stream];
  batches.push_back({std::move(topic), std::move(request), std::move(done)});
  if (batches.size() == 1) run(stream);
}

void BatchValidation::run(Stream stream) {
  // The loop only appends to the stream until the job has ended, so these addresses stay valid.
  std::vector<Pending*> batches;
  for (Pending& pending : streams_.at(stream)) {
    batches.push_back(&pending);
    if (batches.size() == kMaxBatchesPerValidation) break;
  }
  const TopicName& name = batches.front()->topic->name;
  registry::TopicSchemas schemas(loop_.image_pointer(), name, loop_.node().schemas->cache());
  queue_.add(name.tenant, [this, stream, batches = std::move(batches),
                           schemas = std::move(schemas)]() mutable {
    const std::uint64_t deadline_ns = net::monotonic_ns() + kValidationSliceNs;
    for (Pending* pending : batches) {
      pending->status = validate_slice(schemas, pending->topic->effective.schema_validation,
                                       pending->request, pending->next_record);
      if (pending->next_record < pending->request.header.count || net::monotonic_ns() > deadline_ns)
        break;
    }
    return [this, stream] { advance(stream); };
  });
}

void BatchValidation::advance(Stream stream) {
  for (auto& batches = streams_.at(stream); !batches.empty(); batches.pop_front()) {
    Pending& first = batches.front();
    if (first.status) {
      if (first.next_record < first.request.header.count) return run(stream);
      first.done(std::move(first.request));
      continue;
    }
    AppendRefusal rejection = schema_rejection(first.status.error(), first.next_record);
    if (first.status.error().code == ErrorCode::kUnknownSchema) {
      if (!first.caught_up) return catch_up(stream);
      if (!*first.caught_up) rejection = {first.caught_up->error()};
    }
    if (rejection.error.code == ErrorCode::kSchemaViolation)
      count_rejections(loop_.node(), first.topic->id, first.request.header.count);
    log_rejection(*first.topic, rejection.error);
    first.done(std::unexpected(std::move(rejection)));
  }
  streams_.erase(stream);
}

// librdkafka does not show the reason to its application.
void BatchValidation::log_rejection(const Topic& topic, const Error& error) {
  constexpr std::uint64_t kLogEveryMs = 1'000;
  if (loop_.net_loop().now_ms() < next_log_ms_) return;
  next_log_ms_ = loop_.net_loop().now_ms() + kLogEveryMs;
  log::warn("schema validation has rejected a batch",
            {{"topic", topic.name.path()}, {"message", error.message}});
}

void BatchValidation::catch_up(Stream stream) {
  loop_.catch_up().request(
      [this, stream, arrived = streams_.at(stream).size()](const Status& status) {
        auto& batches = streams_.at(stream);
        for (std::size_t i = 0; i < arrived; ++i) batches[i].caught_up = status;
        run(stream);
      });
}

}  // namespace andyx::server
