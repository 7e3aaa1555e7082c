// Fetch: polls the partitions, selects the batches that fit into the response, and converts those
// of native producers. Fetch sessions are declined, so every request names all its partitions.
#include <algorithm>
#include <map>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "server/api/long_poll.h"
#include "server/base/log.h"
#include "server/broker/core_loop.h"
#include "server/core/batch/views.h"
#include "server/core/partition/aborted_transactions.h"
#include "server/kafka/data/handlers.h"
#include "server/kafka/data/requested_topic.h"

namespace andyx::server::kafka {
namespace {

using FetchedPartition = wire::FetchResponse::PartitionData;

constexpr std::int16_t kFetchStorageErrorVersion = 6, kFetchTopicIdVersion = 13;
// A response that needs more than this converted is built on the read pool.
constexpr std::size_t kMaxConvertedBytesOnLoop = 64 * limits::kKiB;

std::size_t byte_limit(std::int32_t bytes) { return static_cast<std::size_t>(std::max(bytes, 0)); }

// Another core has read the batches, so parsing each header would otherwise wait for memory.
constexpr std::size_t kPrefetchedHeaders = 8;
void prefetch_header(const SharedBytes& stored) {
  __builtin_prefetch(stored.data());
  __builtin_prefetch(stored.data() + batch::kHeaderBytes / 2);
  __builtin_prefetch(stored.data() + batch::kHeaderBytes - 1);
}

// Lists the aborted transactions that have a batch in the response, in the order of their first
// offsets, which some clients rely on. A consumer discards a listed producer's batches until it
// sees an abort marker, so a transaction whose marker compaction has removed must not be listed.
void list_aborted(const AbortedTransactions& aborted, const std::vector<SharedBytes>& batches,
                  FetchedPartition& result) {
  std::map<Offset, ProducerId> present;
  for (const SharedBytes& stored : batches) {
    if (const AbortedTransaction* found = aborted.find(*batch::read_header(stored.span())))
      present.emplace(found->first_offset, found->producer_id);
  }
  auto& listed = result.aborted_transactions.emplace();
  for (const auto& [first_offset, producer_id] : present) {
    listed.push_back({.producer_id = static_cast<std::int64_t>(producer_id),
                      .first_offset = static_cast<std::int64_t>(first_offset)});
  }
}

// One request. It is used on the connection's loop, except for convert_and_respond().
class FetchCall {
 public:
  explicit FetchCall(ExchangePtr exchange) : exchange_(std::move(exchange)) {}

  // Prepares the response, and adds the partitions that can be read to `poll`. Returns false if the
  // client has to learn of an error without waiting.
  bool prepare(const wire::FetchRequest& request, LongPoll& poll);
  static void finish(std::unique_ptr<FetchCall> call, PollResult polled);

 private:
  struct Part {  // corresponds to a partition of the poll
    FetchedPartition* result = nullptr;
    TopicId topic = 0;
    std::size_t max_bytes = 0;
  };

  TrafficCounts select(std::vector<SharedBytes>& batches, std::size_t room, bool is_first,
                       RecentLatency& latency);
  void set_error(FetchedPartition& result, const Error& error) const;
  void convert_and_respond();

  ExchangePtr exchange_;
  wire::FetchResponse response_;
  std::vector<Part> parts_;
  MemoryCharge memory_;
  std::size_t converted_bytes_ = 0;
};

bool FetchCall::prepare(const wire::FetchRequest& request, LongPoll& poll) {
  const bool by_id = exchange_->version() >= kFetchTopicIdVersion;
  bool may_wait = true;
  response_.responses.reserve(request.topics.size());
  for (const auto& wanted : request.topics) {
    const RequestedTopic topic = by_id ? RequestedTopic(*exchange_, wanted.topic_id)
                                       : RequestedTopic(*exchange_, wanted.topic);
    const auto admitted = topic.admit<Action::kFetch>();
    auto& results = response_.responses.emplace_back();
    results.topic = wanted.topic;
    results.topic_id = wanted.topic_id;
    results.partitions.reserve(wanted.partitions.size());
    for (const auto& partition : wanted.partitions) {
      FetchedPartition& result = results.partitions.emplace_back();
      result.partition_index = partition.partition;
      result.high_watermark = -1;
      if (isolation_of(request.isolation_level) != Isolation::kReadCommitted)
        result.aborted_transactions.reset();
      result.error_code =
          admitted ? topic.check_partition(partition.partition, partition.current_leader_epoch)
                   : admitted.error().code;
      // A missing or forbidden topic does not end the wait, or its consumer would spin.
      if (result.error_code != wire::ErrorCode::kNone) {
        may_wait = may_wait && !admitted;
        continue;
      }
      const std::size_t max_bytes = byte_limit(partition.partition_max_bytes);
      parts_.push_back({.result = &result, .topic = topic.topic()->id, .max_bytes = max_bytes});
      // A negative offset becomes one that is out of range.
      poll.add(*admitted, {.partition = static_cast<std::uint32_t>(partition.partition),
                           .offset = static_cast<Offset>(partition.fetch_offset),
                           .max_bytes = max_bytes,
                           .epoch = main_epoch_of(partition.current_leader_epoch)});
    }
  }
  return may_wait;
}

// Keeps the batches that fit into `room`. The first batch of a response is kept whatever its size,
// so that the consumer makes progress. A batch without records is kept only at the end, where it
// moves the consumer past its offsets. Markers are always kept.
TrafficCounts FetchCall::select(std::vector<SharedBytes>& batches, std::size_t room, bool is_first,
                                RecentLatency& latency) {
  const TimeUs now_us = net::wall_time_us();
  TrafficCounts selected;
  std::size_t kept = 0;
  for (std::size_t i = 0; i < batches.size(); ++i) {
    if (i + kPrefetchedHeaders < batches.size()) prefetch_header(batches[i + kPrefetchedHeaders]);
    const batch::Header header = *batch::read_header(batches[i].span());
    if (header.is_filler() && i + 1 < batches.size()) continue;
    const std::size_t bytes = batch::kafka_view_bytes(header);
    if (selected.bytes_out + bytes > room && !(is_first && kept == 0)) break;
    selected += {.messages_out = header.records(), .bytes_out = bytes};
    if (header.records() > 0) latency.add(now_us - header.append_time_us);
    if (!header.is_kafka()) converted_bytes_ += bytes;
    std::swap(batches[kept++], batches[i]);
  }
  batches.resize(kept);
  return selected;
}

void FetchCall::set_error(FetchedPartition& result, const Error& error) const {
  result.error_code = read_error_code_of(error);
  if (result.error_code == wire::ErrorCode::kKafkaStorageError &&
      exchange_->version() < kFetchStorageErrorVersion)
    result.error_code = wire::ErrorCode::kNotLeaderOrFollower;
  if (error.code == ErrorCode::kUnknownTopic && exchange_->version() >= kFetchTopicIdVersion)
    result.error_code = wire::ErrorCode::kUnknownTopicId;
}

void FetchCall::finish(std::unique_ptr<FetchCall> call, PollResult polled) {
  Session* const session = call->exchange_->session();
  if (session == nullptr) return;
  CoreLoop& loop = session->loop();
  std::size_t bytes = 0;
  for (std::size_t i = 0; i < call->parts_.size(); ++i) {
    const Part& part = call->parts_[i];
    PolledPartition& partition = polled.partitions[i];
    FetchedPartition& result = *part.result;
    if (!partition.status) {
      call->set_error(result, partition.status.error());
      continue;
    }
    result.high_watermark = static_cast<std::int64_t>(partition.committed_offset);
    result.last_stable_offset = static_cast<std::int64_t>(partition.stable_offset);
    result.log_start_offset = static_cast<std::int64_t>(partition.start_offset);
    if (partition.batches.empty()) continue;
    const std::size_t room = polled.max_bytes - std::min(polled.max_bytes, bytes);
    TopicCounts& counts = loop.topic_counters().of(part.topic);
    const TrafficCounts sent =
        call->select(partition.batches, std::min(room, part.max_bytes), bytes == 0, counts.fetched);
    if (!partition.aborted.empty())
      list_aborted(AbortedTransactions(std::move(partition.aborted)), partition.batches, result);
    result.records = std::move(partition.batches);
    bytes += sent.bytes_out;
    counts.traffic += sent;
    session->usage().take_answer(part.topic, sent.bytes_out);
  }
  call->memory_ = std::move(polled.memory);
  call->memory_.resize(bytes);
  if (call->converted_bytes_ <= kMaxConvertedBytesOnLoop) return call->convert_and_respond();
  loop.off_loop([call = std::move(call)] { call->convert_and_respond(); });
}

void FetchCall::convert_and_respond() {
  for (const Part& part : parts_) {
    FetchedPartition& result = *part.result;
    if (result.records.empty()) continue;
    auto pieces = batch::fetch_pieces(result.records);
    if (pieces) {
      result.records = std::move(*pieces);
      continue;
    }
    log::warn("cannot convert a batch for a Kafka consumer", {{"topic_id", part.topic},
                                                              {"partition", result.partition_index},
                                                              {"error", pieces.error().message}});
    result.records.clear();
    set_error(result, {ErrorCode::kCorrupt, pieces.error().message});
  }
  exchange_->respond(response_);
}

}  // namespace

void fetch(ExchangePtr exchange, wire::FetchRequest request) {
  if (request.session_epoch > 0) {
    wire::FetchResponse response;
    response.error_code = wire::ErrorCode::kFetchSessionIdNotFound;
    return exchange->respond(response);
  }
  const auto poll =
      std::make_shared<LongPoll>(exchange->loop(), isolation_of(request.isolation_level));
  auto call = std::make_unique<FetchCall>(exchange);
  const bool may_wait = call->prepare(request, *poll);
  // The exchange keeps this callback, and thereby the poll, until it finishes or the client leaves.
  exchange->on_closed([poll] { poll->cancel(); });
  poll->start(
      {.min_bytes = byte_limit(request.min_bytes),
       .max_bytes = byte_limit(request.max_bytes),
       .max_wait_ms = may_wait ? static_cast<std::uint32_t>(std::max(request.max_wait_ms, 0)) : 0},
      [call = std::move(call)](PollResult polled) mutable {
        FetchCall::finish(std::move(call), std::move(polled));
      });
}

}  // namespace andyx::server::kafka
