// Produce: verifies the batches on the connection's loop, and appends each on its partition's loop.
#include <algorithm>
#include <atomic>
#include <bit>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "protocol/net/deferred_wakes.h"
#include "server/api/append.h"
#include "server/base/log.h"
#include "server/broker/calls/transaction_calls.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/loop/invalid_times.h"
#include "server/broker/memory/memory_governor.h"
#include "server/broker/session/session.h"
#include "server/core/batch/kafka_batch.h"
#include "server/kafka/data/current_leader.h"
#include "server/kafka/data/handlers.h"
#include "server/kafka/data/recent_retries.h"
#include "server/kafka/data/requested_topic.h"
#include "server/kafka/data/unconfirmed_batches.h"
#include "server/kafka/transactions/transaction_exchange.h"

namespace andyx::server::kafka {
namespace {

using ProducedBatch = wire::ProduceRequest::PartitionProduceData;
using ProduceResult = wire::ProduceResponse::PartitionProduceResponse;

constexpr std::int16_t kProduceZstdVersion = 7, kProduceAbortableVersion = 11,
                       kProduceAddsPartitionVersion = 12, kProduceTopicIdVersion = 13;
// Each partition of a request asks the coordinator to add all of them, which then takes one write.
// With more partitions than this, each asks only for itself, because memory use is quadratic.
constexpr std::size_t kMaxPartitionsJoinedTogether = 64;
// The timeouts of a connection's requests are checked at this interval.
constexpr std::uint64_t kProduceTimeoutCheckMs = 250;
// In Kafka, the request's timeout applies only to acks=all. A retry would cause duplicates.
constexpr std::uint64_t kMinUnreplicatedTimeoutMs = 30'000;
// After this much work on a connection's compressed batches, the loop serves its other connections.
constexpr std::uint64_t kDecompressionNsPerTurn = 2'000'000;
// Other loops start on the batches of a larger request while this one verifies the rest.
constexpr std::size_t kMaxBytesForOneWake = 128 * limits::kKiB;

std::optional<protocol::Acks> acks_level(std::int16_t acks) {
  if (acks == 0) return protocol::Acks::none;
  if (acks == 1) return protocol::Acks::main;
  if (acks == -1) return protocol::Acks::quorum;
  return std::nullopt;
}

wire::ErrorCode fault_code(batch::KafkaFault fault) {
  switch (fault) {
    case batch::KafkaFault::kInvalidRecord:
      return wire::ErrorCode::kInvalidRecord;
    case batch::KafkaFault::kTooLarge:
      return wire::ErrorCode::kMessageTooLarge;
    case batch::KafkaFault::kUnsupportedCompression:
      return wire::ErrorCode::kUnsupportedCompressionType;
    case batch::KafkaFault::kInvalidTimestamp:
      return wire::ErrorCode::kInvalidTimestamp;
    case batch::KafkaFault::kCorrupt:
      break;
  }
  return wire::ErrorCode::kCorruptMessage;
}

wire::ErrorCode produce_error_code(const Error& error, std::int16_t version) {
  switch (error.code) {
    case ErrorCode::kTransactionState:
      return version >= kProduceAbortableVersion ? wire::ErrorCode::kTransactionAbortable
                                                 : wire::ErrorCode::kInvalidTxnState;
    case ErrorCode::kUnknownTransaction:
      return wire::ErrorCode::kInvalidProducerIdMapping;
    case ErrorCode::kTransactionBusy:  // all clients retry, and know that nothing was stored
      return wire::ErrorCode::kNotEnoughReplicas;
    default:
      return error_code_of(error);
  }
}

// Returns whether librdkafka sends the batch again with the same epoch and sequence.
bool causes_retry(wire::ErrorCode code) {
  using enum wire::ErrorCode;
  return code == kNotLeaderOrFollower || code == kRequestTimedOut || code == kNotEnoughReplicas ||
         code == kKafkaStorageError || code == kUnknownTopicOrPartition ||
         code == kUnknownTopicId || code == kCorruptMessage;
}

struct BatchProducer {
  std::int64_t id = -1;  // negative: the producer is not idempotent
  UnconfirmedBatches::Position position{};
};

// Reads the producer's fields before the batch is verified. Admission needs them, and a batch that
// fails verification must not be overtaken either.
BatchProducer producer_of_batch(ByteSpan produced) {
  constexpr std::size_t kIdAt = 43, kEpochAt = 51, kSequenceAt = 53, kEnd = 57;
  if (produced.size() < kEnd) return {};
  const auto big_endian = [&](std::size_t from, std::size_t to) {
    std::uint64_t value = 0;
    for (std::size_t at = from; at < to; ++at) value = value << 8 | produced[at];
    return value;
  };
  return {.id = static_cast<std::int64_t>(big_endian(kIdAt, kEpochAt)),
          .position = {.epoch = static_cast<std::int16_t>(big_endian(kEpochAt, kSequenceAt)),
                       .sequence = static_cast<std::int32_t>(big_endian(kSequenceAt, kEnd))}};
}

// Returns 2 if the batch claims to have several records, and otherwise 1.
std::uint64_t min_records_of_batch(ByteSpan produced) {
  constexpr std::size_t kLastOffsetDeltaAt = 23, kEnd = 27;
  const auto is_set = [](std::uint8_t byte) { return byte != 0; };
  return produced.size() >= kEnd &&
                 std::ranges::any_of(produced.first(kEnd).subspan(kLastOffsetDeltaAt), is_set)
             ? 2
             : 1;
}

bool is_compressed_batch(ByteSpan produced) {
  constexpr std::size_t kCodecAt = 22;
  constexpr std::uint8_t kCodecMask = 0x07;
  return produced.size() > kCodecAt && (produced[kCodecAt] & kCodecMask) != 0;
}

void reject_batch(ProduceResult& result, Rejection rejection) {
  result.error_code = rejection.code;
  result.error_message = std::move(rejection.message);
}

// The producer gets no error, so a loop also warns each time that its count has doubled.
void count_ignored_delays(CoreLoop& loop, const Topic& topic, const batch::WrappedBatch& wrapped) {
  std::uint64_t& total = loop.counters().ignored_delays;
  const std::uint64_t before = std::exchange(total, total + wrapped.malformed_delays);
  if (std::bit_width(total) == std::bit_width(before)) return;
  log::warn("ignored the header andyx-deliver-at, so a record is not delayed",
            {{"topic", topic.name.path()},
             {"reason", "its value must be milliseconds since 1970, with only digits"}});
}

class ProduceCall;

// What the Produce requests of one connection share.
class ProduceState : public std::enable_shared_from_this<ProduceState> {
 public:
  UnconfirmedBatches& unconfirmed() { return unconfirmed_; }
  RecentRetries& retries() { return retries_; }
  // Makes the call time out unless it finishes before its deadline.
  void supervise(CoreLoop& loop, std::weak_ptr<ProduceCall> call);
  // Submits the batches of the call after those of all earlier calls, immediately if possible.
  void submit_in_order(CoreLoop& loop, std::shared_ptr<ProduceCall> call);

  void add_decompression_time(std::uint64_t ns) { decompression_ns_ += ns; }
  bool must_yield() const { return decompression_ns_ >= kDecompressionNsPerTurn; }

 private:
  void schedule_check(CoreLoop& loop);
  void resume_in_next_turn(CoreLoop& loop);
  void resume(CoreLoop& loop);

  UnconfirmedBatches unconfirmed_;
  RecentRetries retries_;
  std::deque<std::weak_ptr<ProduceCall>> calls_;
  std::shared_ptr<bool> check_scheduled_ = std::make_shared<bool>(false);
  std::deque<std::shared_ptr<ProduceCall>> waiting_;  // have batches that are not submitted yet
  std::uint64_t turn_ms_ = 0;                         // identifies a turn of the loop
  std::uint64_t decompression_ns_ = 0;                // spent in that turn
};

// One request. It is used on the connection's loop, except for appended().
class ProduceCall : public std::enable_shared_from_this<ProduceCall> {
 public:
  ProduceCall(ExchangePtr exchange, wire::ProduceRequest request)
      : exchange_(std::move(exchange)),
        request_(std::move(request)),
        loop_(exchange_->loop()),
        state_(exchange_->state<ProduceState>()) {}

  void start();
  // Submits batches until the connection must yield. Returns whether none are left.
  bool submit_batches();
  // Counts the request as memory in use until all its batches have been admitted.
  void charge_while_waiting() {
    waiting_memory_ = loop_.node().governor->gate(Share::kWrite).charge(exchange_->request_bytes());
  }

  // Returns whether the call has finished.
  bool check_timeout() {
    if (loop_.net_loop().now_ms() >= deadline_ms_) finish();
    return exchange_ == nullptr;
  }

 private:
  struct Part {
    ProduceResult* result = nullptr;
    std::optional<UnconfirmedBatches::Stream> stream;
    TopicId topic = 0;
    bool log_append_time = false;
    bool submitted = false;
    // The partition's loop writes `answer` and then sets `answered`.
    AppendAnswer answer;
    std::atomic<bool> answered{false};
  };

  struct Verified {
    Admitted<Action::kProduce> admitted;
    AppendRequest request;
    Part* part = nullptr;
  };

  void submit(const RequestedTopic& topic, std::size_t topic_hash, const ProducedBatch& produced,
              Part& part);
  void send_to_partition(Verified verified);
  void send_transactional_batches();
  void appended(Part& part, AppendAnswer answer);
  void release();
  void finish();
  void complete(Part& part, std::int16_t version);
  void track_retries(const Part& part);

  ExchangePtr exchange_;          // null once the call has finished
  wire::ProduceRequest request_;  // valid until all its batches have been submitted
  CoreLoop& loop_;
  ProduceState& state_;  // kept alive by exchange_
  protocol::Acks acks_ = protocol::Acks::quorum;
  bool is_streamed_ = false;
  std::optional<Rejection> rejection_;  // of the whole request
  std::optional<TransactionKey> transaction_;
  std::vector<Verified> transactional_;  // collected within one call of submit_batches()
  std::uint64_t deadline_ms_ = 0;
  wire::ProduceResponse response_;
  std::vector<Part> parts_;
  std::size_t next_topic_ = 0, next_in_topic_ = 0, next_part_ = 0;  // the next batch to submit
  MemoryCharge waiting_memory_;
  std::atomic<std::size_t> pending_{1};  // appends in flight, and one until all are submitted
};

void ProduceState::supervise(CoreLoop& loop, std::weak_ptr<ProduceCall> call) {
  while (!calls_.empty() && calls_.front().expired()) calls_.pop_front();
  calls_.push_back(std::move(call));
  schedule_check(loop);
}

void ProduceState::schedule_check(CoreLoop& loop) {
  if (calls_.empty() || std::exchange(*check_scheduled_, true)) return;
  loop.deadlines().add(loop.net_loop().now_ms() + kProduceTimeoutCheckMs, check_scheduled_,
                       [&loop, weak = weak_from_this()] {
                         const auto self = weak.lock();
                         if (!self) return;
                         *self->check_scheduled_ = false;
                         std::erase_if(self->calls_, [](const std::weak_ptr<ProduceCall>& entry) {
                           const auto call = entry.lock();
                           return !call || call->check_timeout();
                         });
                         self->schedule_check(loop);
                       });
}

void ProduceState::submit_in_order(CoreLoop& loop, std::shared_ptr<ProduceCall> call) {
  if (waiting_.empty()) {
    const std::uint64_t now_ms = loop.net_loop().now_ms();
    if (std::exchange(turn_ms_, now_ms) != now_ms) decompression_ns_ = 0;
    if (call->submit_batches()) return;
  }
  call->charge_while_waiting();
  waiting_.push_back(std::move(call));
  if (waiting_.size() == 1) resume_in_next_turn(loop);
}

// A task that is posted from another posted task would run before the loop polls its sockets.
void ProduceState::resume_in_next_turn(CoreLoop& loop) {
  loop.net_loop().at_end_of_turn([&loop, self = shared_from_this()] {
    if (!loop.net_loop().post([&loop, self] { self->resume(loop); }))
      self->waiting_.clear();  // the calls keep this object alive
  });
}

void ProduceState::resume(CoreLoop& loop) {
  turn_ms_ = loop.net_loop().now_ms();
  decompression_ns_ = 0;
  while (!waiting_.empty() && waiting_.front()->submit_batches()) waiting_.pop_front();
  if (!waiting_.empty()) resume_in_next_turn(loop);
}

void ProduceCall::start() {
  if (const auto level = acks_level(request_.acks))
    acks_ = *level;
  else
    rejection_ = Rejection{wire::ErrorCode::kInvalidRequiredAcks, "acks must be 0, 1 or -1 (all)"};
  if (request_.transactional_id && !request_.transactional_id->empty()) {
    const std::string_view id = *request_.transactional_id;
    const auto admitted = admit_transaction<Action::kTransactionWrite>(*exchange_, id, false);
    if (admitted) {
      transaction_ = TransactionKey{std::string(exchange_->name_space()), std::string(id)};
    } else {
      rejection_ = Rejection{is_access_denied(admitted.error())
                                 ? wire::ErrorCode::kTransactionalIdAuthorizationFailed
                                 : wire::ErrorCode::kNotLeaderOrFollower,
                             error_message_of(admitted.error())};
    }
  }
  deadline_ms_ = loop_.net_loop().now_ms() +
                 std::max(static_cast<std::uint64_t>(std::max(request_.timeout_ms, 0)),
                          acks_ == protocol::Acks::quorum ? kProduceTimeoutCheckMs
                                                          : kMinUnreplicatedTimeoutMs);

  std::size_t batches = 0;
  for (const auto& topic : request_.topic_data) batches += topic.partition_data.size();
  parts_ = std::vector<Part>(batches);
  auto part = parts_.begin();
  std::uint64_t records = 0;
  response_.responses.reserve(request_.topic_data.size());
  for (const auto& data : request_.topic_data) {
    auto& results = response_.responses.emplace_back();
    results.name = data.name;
    results.topic_id = data.topic_id;
    results.partition_responses.reserve(data.partition_data.size());
    for (const ProducedBatch& produced : data.partition_data) {
      part->result = &results.partition_responses.emplace_back();
      part->result->index = produced.index;
      part->result->base_offset = -1;
      ++part;
      records += min_records_of_batch(produced.records.span());
    }
  }
  SendPattern& pattern = exchange_->session()->send_pattern();
  pattern.received(records, net::monotonic_ns() / 1'000);
  is_streamed_ = acks_ == protocol::Acks::none || pattern.is_streaming();
  state_.submit_in_order(loop_, shared_from_this());
}

bool ProduceCall::submit_batches() {
  if (exchange_->session() == nullptr) return true;  // the rest can no longer be admitted
  std::optional<net::DeferredWakes> wakes;
  if (exchange_->request_bytes() <= kMaxBytesForOneWake) wakes.emplace();
  const bool by_id = exchange_->version() >= kProduceTopicIdVersion;
  for (; next_topic_ < request_.topic_data.size(); ++next_topic_, next_in_topic_ = 0) {
    const auto& data = request_.topic_data[next_topic_];
    const RequestedTopic topic =
        by_id ? RequestedTopic(*exchange_, data.topic_id) : RequestedTopic(*exchange_, data.name);
    const std::size_t topic_hash = std::hash<std::string_view>()(
        by_id ? std::string_view(reinterpret_cast<const char*>(data.topic_id.data()),
                                 data.topic_id.size())
              : data.name);
    while (next_in_topic_ < data.partition_data.size()) {
      if (state_.must_yield()) {
        send_transactional_batches();
        return false;
      }
      submit(topic, topic_hash, data.partition_data[next_in_topic_++], parts_[next_part_++]);
    }
  }
  send_transactional_batches();
  request_ = {};
  waiting_memory_ = {};
  state_.supervise(loop_, weak_from_this());
  release();
  return true;
}

void ProduceCall::submit(const RequestedTopic& topic, std::size_t topic_hash,
                         const ProducedBatch& produced, Part& part) {
  ProduceResult& result = *part.result;
  const BatchProducer producer = producer_of_batch(produced.records.span());
  bool may_overtake = false;
  if (producer.id >= 0) {
    part.stream = UnconfirmedBatches::Stream{topic_hash, produced.index, producer.id};
    may_overtake = state_.unconfirmed().arrived(*part.stream, producer.position,
                                                topic.topic() ? topic.topic()->id : 0,
                                                loop_.net_loop().now_ms());
  }
  auto admitted = topic.admit<Action::kProduce>(
      {.id = static_cast<ProducerId>(std::max<std::int64_t>(producer.id, 0)),
       .bytes = produced.records.size()});
  if (!admitted) return reject_batch(result, std::move(admitted.error()));
  if (rejection_) return reject_batch(result, *rejection_);
  if (const auto code = topic.check_partition(produced.index); code != wire::ErrorCode::kNone)
    return reject_batch(result, {code, "the topic has no such partition"});

  part.topic = topic.topic()->id;
  const KafkaBatchSettings& settings = topic.topic()->effective.kafka;
  part.log_append_time = topic.topic()->effective.log_append_time;
  const bool compressed = settings.codec || is_compressed_batch(produced.records.span());
  const std::uint64_t began_ns = compressed ? net::monotonic_ns() : 0;
  // append() rejects the delays that the topic does not allow.
  const batch::DelayRules delays{.now_us = net::wall_time_us(),
                                 .max_delay_us = batch::DelayRules::kNoLimit};
  auto wrapped = batch::wrap_kafka_batch(
      produced.records.span(), {.max_message_bytes = max_message_bytes(
                                    *topic.topic(), loop_.node().config.max_message_bytes),
                                .allow_zstd = exchange_->version() >= kProduceZstdVersion,
                                .log_append_time = part.log_append_time,
                                .allow_transactional = transaction_.has_value(),
                                .require_keys = topic.topic()->effective.compaction.enabled(),
                                .max_inflated_bytes = loop_.node().config.max_message_bytes,
                                .topic = settings,
                                .now_ms = delays.now_us / 1'000,
                                .delays = delays});
  if (compressed) state_.add_decompression_time(net::monotonic_ns() - began_ns);
  if (!wrapped) {
    batch::KafkaRejection& invalid = wrapped.error();
    // The rejection is final, so it must not be due to this node's clock.
    if (const Status clock = loop_.node().clock.check_undisputed();
        !clock && invalid.fault == batch::KafkaFault::kInvalidTimestamp)
      return reject_batch(result, {error_code_of(clock.error()), error_message_of(clock.error())});
    // The Java client reports every error with record_errors as an InvalidRecordException.
    if (invalid.record && invalid.fault == batch::KafkaFault::kInvalidRecord)
      result.record_errors.push_back({static_cast<std::int32_t>(*invalid.record), invalid.message});
    // These errors have no message, or the response could be many times larger than the request.
    for (const std::uint32_t index : invalid.also_without_key)
      result.record_errors.push_back({static_cast<std::int32_t>(index), std::nullopt});
    return reject_batch(result, {fault_code(invalid.fault), std::move(invalid.message)});
  }
  count_ignored_delays(loop_, *topic.topic(), *wrapped);
  if (wrapped->invalid_times.count > 0)
    report_invalid_times(loop_, topic.topic()->id, wrapped->invalid_times);
  Verified verified{.admitted = std::move(*admitted),
                    .request = {.partition = static_cast<std::uint32_t>(produced.index),
                                .acks = acks_,
                                .header = wrapped->header,
                                .batch = std::move(wrapped->bytes),
                                .may_overtake = may_overtake,
                                .is_streamed = is_streamed_},
                    .part = &part};
  if (wrapped->header.is_transactional()) return transactional_.push_back(std::move(verified));
  send_to_partition(std::move(verified));
}

void ProduceCall::send_transactional_batches() {
  if (transactional_.empty()) return;
  const auto join = std::make_shared<TransactionJoin>();
  join->key = *transaction_;
  join->adds = exchange_->version() >= kProduceAddsPartitionVersion;
  if (join->adds && transactional_.size() <= kMaxPartitionsJoinedTogether) {
    for (const Verified& verified : transactional_)
      join->participants.push_back(
          {verified.admitted.resource().topic, verified.request.partition});
  }
  for (Verified& verified : std::exchange(transactional_, {})) {
    verified.request.transaction = join;
    // With KIP-890, every transaction starts at sequence 0.
    verified.request.may_overtake = verified.request.may_overtake || join->adds;
    send_to_partition(std::move(verified));
  }
}

void ProduceCall::send_to_partition(Verified verified) {
  Part& part = *verified.part;
  part.submitted = true;
  pending_.fetch_add(1, std::memory_order_relaxed);
  append(std::move(verified.admitted), std::move(verified.request),
         [self = shared_from_this(), &part](AppendAnswer answer) {
           self->appended(part, std::move(answer));
         });
}

void ProduceCall::appended(Part& part, AppendAnswer answer) {
  part.answer = std::move(answer);
  part.answered.store(true, std::memory_order_release);
  release();
}

// However many partitions there are, only the last one wakes the connection's loop.
void ProduceCall::release() {
  if (pending_.fetch_sub(1, std::memory_order_acq_rel) == 1)
    loop_.run_or_post([self = shared_from_this()] { self->finish(); });
}

void ProduceCall::complete(Part& part, std::int16_t version) {
  ProduceResult& result = *part.result;
  if (!part.answered.load(std::memory_order_acquire)) {
    return reject_batch(result, {wire::ErrorCode::kRequestTimedOut,
                                 "the batch was not acknowledged within the request's timeout, so "
                                 "it may or may not have been stored"});
  }
  if (!part.answer) {
    const Error& error = part.answer.error().error;
    if (const auto record = part.answer.error().record) {
      // Clients show the message of the record instead of the partition's, so it needs the remedy.
      result.record_errors.push_back({static_cast<std::int32_t>(*record), error_message_of(error)});
      if (error.code == ErrorCode::kBadArgument)  // a key of another partition, or a delay
        return reject_batch(result, {wire::ErrorCode::kInvalidRecord, error_message_of(error)});
    }
    return reject_batch(result, {produce_error_code(error, version), error_message_of(error)});
  }
  if (part.stream) state_.unconfirmed().stored(*part.stream);
  result.base_offset = static_cast<std::int64_t>(part.answer->base_offset);
  result.log_start_offset = static_cast<std::int64_t>(part.answer->start_offset);
  if (part.log_append_time)
    result.log_append_time_ms = batch::timestamp_of_time(part.answer->append_time_us);
}

void ProduceCall::track_retries(const Part& part) {
  if (!part.stream) return;
  const wire::ErrorCode code = part.result->error_code;
  const std::uint64_t now_ms = loop_.net_loop().now_ms();
  if (causes_retry(code)) return state_.retries().add(*part.stream, now_ms);
  if (code == wire::ErrorCode::kOutOfOrderSequenceNumber &&
      state_.retries().contains(*part.stream, now_ms)) {
    reject_batch(*part.result, {wire::ErrorCode::kNotLeaderOrFollower,
                                "an earlier batch of this producer must be retried first"});
  }
}

void ProduceCall::finish() {
  if (!exchange_) return;
  const ExchangePtr exchange = std::exchange(exchange_, nullptr);
  if (Session* const session = exchange->session())
    session->send_pattern().responded(net::monotonic_ns() / 1'000);
  const ProduceResult* failed = nullptr;
  for (Part& part : parts_) {
    if (part.submitted) complete(part, exchange->version());
    if (part.result->error_code == wire::ErrorCode::kNone) continue;
    track_retries(part);
    const PartitionRecord* record =
        loop_.image().find_partition(part.topic, static_cast<std::uint32_t>(part.result->index));
    if (part.result->error_code == wire::ErrorCode::kNotLeaderOrFollower && record != nullptr &&
        record->main != loop_.node().config.node_id)
      name_current_leader(*exchange, *record, *part.result, response_);
    failed = part.result;
  }
  if (acks_ != protocol::Acks::none) return exchange->respond(response_);
  if (failed == nullptr) return exchange->respond_nothing();
  // Closing the connection is the only way to make such a producer refresh its metadata.
  exchange->close({ErrorCode::kConnectionLost,
                   "a Produce request with acks=0 failed: " + *failed->error_message});
}

}  // namespace

void produce(ExchangePtr exchange, wire::ProduceRequest request) {
  std::make_shared<ProduceCall>(std::move(exchange), std::move(request))->start();
}

}  // namespace andyx::server::kafka
