// ShareFetch and ShareAcknowledge. The second is a ShareFetch that acquires nothing, so both build
// the response of the first.
#include "server/api/share_fetch.h"

#include <algorithm>
#include <map>
#include <optional>
#include <type_traits>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "server/api/busy_groups.h"
#include "server/base/log.h"
#include "server/broker/loop/core_loop.h"
#include "server/core/batch/views.h"
#include "server/kafka/broker_departures.h"
#include "server/kafka/data/requested_topic.h"
#include "server/kafka/groups/group_exchange.h"
#include "server/kafka/share/handlers.h"
#include "server/kafka/share/share_sessions.h"

namespace andyx::server::kafka {
namespace {

using ShareResult = wire::ShareFetchResponse::PartitionData;
using RangeAnswers = std::vector<RangeAnswer>;

enum class AcknowledgeType : std::int8_t { kGap, kAccept, kRelease, kReject, kRenew };
constexpr std::int8_t kBatchOptimizedMode = 0, kRecordLimitMode = 1;
constexpr std::int16_t kFirstShareFetchWithMode = 2;
constexpr std::int32_t kDefaultMaxPollRecords = 500;  // in the Java client and in librdkafka
// A response is built on the read pool if more than this many bytes must be converted.
constexpr std::size_t kMaxShareConversionOnLoop = 64 * limits::kKiB;
// A partition that is no longer fetched is kept this much longer than its locks, which may have
// been taken at the end of a long wait.
constexpr std::uint64_t kForgottenPartitionMarginMs = 120'000;
constexpr std::uint64_t kBusyGroupWaitMs = 10;

std::unexpected<AdminError> invalid_share_request(std::string message) {
  return admin_error(wire::ErrorCode::kInvalidRequest, std::move(message));
}

// ---- Acknowledgements

struct RenewRules {
  bool announced = false;  // the request has IsRenewAck
  bool enabled = false;
};

AdminResult<protocol::AnswerKind> answer_kind(std::int8_t type, RenewRules renew) {
  switch (static_cast<AcknowledgeType>(type)) {
    case AcknowledgeType::kGap:
    case AcknowledgeType::kAccept:
      return protocol::AnswerKind::acknowledge;
    case AcknowledgeType::kRelease:
      return protocol::AnswerKind::unacknowledge;
    case AcknowledgeType::kReject:
      return protocol::AnswerKind::dead_letter;
    case AcknowledgeType::kRenew:
      if (!renew.announced)
        return invalid_share_request("a request that renews locks must set IsRenewAck");
      if (renew.enabled) return protocol::AnswerKind::extend;
      return admin_error(
          wire::ErrorCode::kInvalidRecordState,
          "locks cannot be renewed, because share.renew.acknowledge.enable is false");
  }
  return invalid_share_request(fmt::format("the acknowledge type {} is unknown", int{type}));
}

// Appends an acknowledgement batch, which has one type for all of its offsets or one for each.
template <typename Batch>
AdminResult<> add_answers(const Batch& batch, RenewRules renew, RangeAnswers& to) {
  const auto first = static_cast<Offset>(batch.first_offset);
  const auto last = static_cast<Offset>(batch.last_offset);
  if (batch.first_offset < 0 || batch.first_offset > batch.last_offset ||
      (!to.empty() && first <= to.back().range.last))
    return invalid_share_request("acknowledged offsets must be ascending and must not overlap");
  const std::size_t types = batch.acknowledge_types.size();
  if (types != 1 && types != last - first + 1)
    return invalid_share_request("an acknowledgement needs one type, or one for each offset");
  for (std::size_t i = 0; i < types; ++i) {
    const auto kind = answer_kind(batch.acknowledge_types[i], renew);
    if (!kind) return std::unexpected(kind.error());
    const OffsetRange range{first + i, types == 1 ? last : first + i};
    if (!to.empty() && to.back().kind == *kind && to.back().range.last + 1 == range.first)
      to.back().range.last = range.last;
    else
      to.push_back({*kind, range});
  }
  return {};
}

// ---- Errors

wire::ErrorCode share_error_code(const Error& error) {
  switch (error.code) {
    case ErrorCode::kUnknownTopic:
      return wire::ErrorCode::kUnknownTopicId;
    case ErrorCode::kCreationNotAllowed:
      return wire::ErrorCode::kTopicAuthorizationFailed;
    case ErrorCode::kBadName:
      return wire::ErrorCode::kInvalidGroupId;
    case ErrorCode::kNotYours:
    case ErrorCode::kOffsetOutOfRange:
      return wire::ErrorCode::kInvalidRecordState;
    case ErrorCode::kTimedOut:
    case ErrorCode::kNotInSync:
      return wire::ErrorCode::kKafkaStorageError;
    default:
      return read_error_code_of(error);
  }
}

void set_fetch_error(ShareResult& result, AdminError error) {
  result.error_code = error.code;
  result.error_message = std::move(error.message);
}

void set_acknowledge_error(ShareResult& result, AdminError error) {
  result.acknowledge_error_code = error.code;
  result.acknowledge_error_message = std::move(error.message);
}

wire::ShareAcknowledgeResponse acknowledge_response(wire::ShareFetchResponse from) {
  wire::ShareAcknowledgeResponse response;
  response.error_code = from.error_code;
  response.error_message = std::move(from.error_message);
  response.acquisition_lock_timeout_ms = from.acquisition_lock_timeout_ms;
  for (auto& topic : from.responses) {
    auto& results = response.responses.emplace_back();
    results.topic_id = topic.topic_id;
    for (ShareResult& partition : topic.partitions) {
      results.partitions.push_back({.partition_index = partition.partition_index,
                                    .error_code = partition.acknowledge_error_code,
                                    .error_message = std::move(partition.acknowledge_error_message),
                                    .current_leader = {-1, -1}});
    }
  }
  return response;
}

// ---- One request. It is used on the connection's loop, except for convert_and_respond().

class ShareCall {
 public:
  // Responds with an error if the request cannot start.
  template <typename Request>
  static void run(ExchangePtr exchange, const Request& request, AcquisitionLimits limits,
                  std::int32_t max_wait_ms);

 private:
  struct Part {
    std::uint32_t stream = 0;
    bool acquires = false;
    bool is_named = false;  // the response lists it even if there is nothing to report
    bool acknowledges = false;
    RangeAnswers answers;
    TopicId topic = 0;
    ShareResult result;
  };
  using Parts = std::map<ShareKey, Part>;

  template <typename Request>
  AdminResult<std::shared_ptr<ShareStreams>> read(const Request& request,
                                                  const GroupSettings& settings, bool acquires);
  void limit_wait(ShareSession& session, const GroupSettings& settings);
  void note_acquired(std::uint64_t records);
  void add_parts(ShareFetch& to);
  static void finish(std::unique_ptr<ShareCall> call, ShareFetchResult fetched);
  void convert_and_respond();
  void respond();

  ExchangePtr exchange_;
  bool only_acknowledges_ = false;
  bool renews_ = false;
  std::weak_ptr<ShareSession> share_session_;
  BusyGroup group_;
  std::uint64_t max_wait_ms_ = 0;
  Parts parts_;
  std::size_t rotation_ = 0;
  std::vector<Part*> added_;  // in the order of the ShareFetch's partitions
  wire::ShareFetchResponse response_;
  MemoryCharge memory_;
};

template <typename Request>
AdminResult<> check_share_request(const Request& request) {
  if (request.group_id.value_or("").empty())
    return invalid_share_request("the request must specify a group id");
  if constexpr (std::is_same_v<Request, wire::ShareFetchRequest>) {
    if (request.share_acquire_mode != kBatchOptimizedMode &&
        request.share_acquire_mode != kRecordLimitMode)
      return invalid_share_request("the share acquire mode is unknown");
    if (request.is_renew_ack && (request.max_records != 0 || request.max_wait_ms != 0))
      return invalid_share_request("a request that renews locks must not fetch records");
    if (request.share_session_epoch != kOpeningShareEpoch) return {};
    for (const auto& topic : request.topics) {
      for (const auto& partition : topic.partitions) {
        if (!partition.acknowledgement_batches.empty())
          return invalid_share_request("a request that opens a session must not acknowledge");
      }
    }
  } else if (request.share_session_epoch == kOpeningShareEpoch) {
    return admin_error(wire::ErrorCode::kInvalidShareSessionEpoch,
                       "only ShareFetch can open a share session");
  }
  return {};
}

// Applies the request to its session, and collects the partitions that it concerns.
template <typename Request>
AdminResult<std::shared_ptr<ShareStreams>> ShareCall::read(const Request& request,
                                                           const GroupSettings& settings,
                                                           bool acquires) {
  constexpr bool kIsFetch = std::is_same_v<Request, wire::ShareFetchRequest>;
  if (auto valid = check_share_request(request); !valid) return std::unexpected(valid.error());
  const auto found = exchange_->state<ShareSessions>().find(
      *exchange_, *request.group_id, request.member_id.value_or(""),
      request.share_session_epoch == kOpeningShareEpoch);
  if (!found) return std::unexpected(found.error());
  ShareSession& session = **found;
  const std::lock_guard lock(session.mutex);
  if (auto advanced = session.advance(request.share_session_epoch); !advanced)
    return std::unexpected(std::move(advanced.error()));
  const std::uint64_t now_ms = exchange_->loop().net_loop().now_ms();
  const RenewRules renew{request.is_renew_ack, settings.share_renew_enabled};
  for (const auto& topic : request.topics) {
    for (const auto& partition : topic.partitions) {
      const ShareKey key{topic.topic_id, partition.partition_index};
      const auto added = session.entry(key);
      if (!added) return std::unexpected(added.error());
      ShareSession::Entry& entry = **added;
      entry.fetched = entry.fetched || kIsFetch;
      entry.used_ms = now_ms;
      Part& part = parts_[key];
      part.stream = entry.stream;
      part.is_named = true;
      for (const auto& batch : partition.acknowledgement_batches) {
        part.acknowledges = true;
        if (auto valid = add_answers(batch, renew, part.answers); !valid)
          set_acknowledge_error(part.result, std::move(valid.error()));
      }
      if (part.result.acknowledge_error_code != wire::ErrorCode::kNone) part.answers.clear();
    }
  }
  if constexpr (kIsFetch) {
    for (const auto& topic : request.forgotten_topics_data) {
      for (const std::int32_t partition : topic.partitions) {
        const auto entry = session.partitions.find({topic.topic_id, partition});
        if (entry != session.partitions.end()) entry->second.fetched = false;
      }
    }
  }
  const std::uint64_t kept_ms =
      static_cast<std::uint64_t>(settings.share_lock_duration_ms) + kForgottenPartitionMarginMs;
  session.prune(now_ms - std::min(now_ms, kept_ms));
  for (auto& [key, entry] : session.partitions) {
    if (!acquires || !entry.fetched) continue;
    entry.used_ms = now_ms;
    Part& part = parts_[key];
    part.stream = entry.stream;
    part.acquires = true;
  }
  rotation_ = acquires ? session.rotation++ : 0;
  share_session_ = *found;
  limit_wait(session, settings);
  return session.streams;
}

// The caller holds the session's mutex.
void ShareCall::limit_wait(ShareSession& session, const GroupSettings& settings) {
  std::uint64_t& left = session.unacknowledged_records;
  for (const auto& [key, part] : parts_) {
    for (const auto& [kind, range] : part.answers) {
      if (kind != protocol::AnswerKind::extend)
        left -= std::min(left, range.last - range.first + 1);
    }
  }
  if (!settings.share_key_ordered) return;
  max_wait_ms_ =
      std::min(max_wait_ms_, session.ordered_wait_ms(exchange_->loop().net_loop().now_ms()));
}

void ShareCall::note_acquired(std::uint64_t records) {
  const auto session = share_session_.lock();
  if (!session || records == 0) return;
  const std::lock_guard lock(session->mutex);
  session->unacknowledged_records += records;
  session->acquired_ms = exchange_->loop().net_loop().now_ms();
}

// Starts with a different partition each time, because the first ones may fill the response.
void ShareCall::add_parts(ShareFetch& to) {
  if (parts_.empty()) return;
  auto next = std::next(parts_.begin(), static_cast<std::ptrdiff_t>(rotation_ % parts_.size()));
  for (std::size_t left = parts_.size(); left > 0;) {
    const TopicUuid id = next->first.first;
    const RequestedTopic topic(*exchange_, id);
    const auto admitted = topic.admit<Action::kFetch>();
    for (; left > 0 && next->first.first == id; --left) {
      auto& [key, part] = *next;
      if (++next == parts_.end()) next = parts_.begin();
      const Rejection rejection =
          admitted ? Rejection{.code = topic.check_partition(key.second)} : admitted.error();
      if (rejection.code != wire::ErrorCode::kNone) {
        if (part.acquires) set_fetch_error(part.result, {rejection.code, rejection.message});
        if (part.acknowledges)
          set_acknowledge_error(part.result, {rejection.code, rejection.message});
        continue;
      }
      part.topic = topic.topic()->id;
      added_.push_back(&part);
      to.add(*admitted, {.partition = static_cast<std::uint32_t>(key.second),
                         .stream = part.stream,
                         .acquires = part.acquires,
                         .answers = std::move(part.answers)});
    }
  }
}

template <typename Request>
void ShareCall::run(ExchangePtr exchange, const Request& request, AcquisitionLimits limits,
                    std::int32_t max_wait_ms) {
  auto call = std::make_unique<ShareCall>();
  call->exchange_ = exchange;
  call->only_acknowledges_ = std::is_same_v<Request, wire::ShareAcknowledgeRequest>;
  call->renews_ = request.is_renew_ack;
  const std::string_view group = request.group_id.value_or("");
  const auto admitted = admit_group<Action::kGroupConsume>(*exchange, group);
  if (!admitted) {
    // After any other error, such as a shutdown, the client must retry with a new session.
    call->response_.error_code = is_access_denied(admitted.error())
                                     ? wire::ErrorCode::kGroupAuthorizationFailed
                                     : wire::ErrorCode::kShareSessionNotFound;
    call->response_.error_message = error_message_of(admitted.error());
    return call->respond();
  }
  const GroupSettings settings =
      group_settings(admitted->image().group_configs, {exchange->name_space(), std::string(group)});
  call->response_.acquisition_lock_timeout_ms = settings.share_lock_duration_ms;
  const bool closes = request.share_session_epoch == kClosingShareEpoch;
  const bool acquires = limits.max_messages > 0 && !closes;
  call->max_wait_ms_ = acquires ? static_cast<std::uint64_t>(std::max(max_wait_ms, 0)) : 0;
  call->group_ = busy_group(exchange->name_space(), group);
  // These clients fetch from one node at a time.
  const bool is_serial = exchange->state<ClientSoftware>().is_librdkafka || !limits.whole_batches;
  if (is_serial && is_busy_elsewhere(exchange->loop(), call->group_))
    call->max_wait_ms_ = std::min(call->max_wait_ms_, kBusyGroupWaitMs);
  const auto streams = call->read(request, settings, acquires);
  if (!streams) {
    report_outcome(call->response_, streams);
    return call->respond();
  }
  const auto fetch = std::make_shared<ShareFetch>(*admitted, settings, *streams);
  call->add_parts(*fetch);
  // The exchange keeps this callback, and thereby the fetch, until it finishes or the client
  // leaves.
  exchange->on_closed([fetch] { fetch->cancel(); });
  const auto wait_ms = static_cast<std::uint32_t>(call->max_wait_ms_);
  fetch->start(limits, wait_ms, [call = std::move(call)](ShareFetchResult fetched) mutable {
    finish(std::move(call), std::move(fetched));
  });
  // This reaches each partition after the acknowledgements.
  if (closes) (*streams)->close_all();
}

void ShareCall::finish(std::unique_ptr<ShareCall> call, ShareFetchResult fetched) {
  Session* const session = call->exchange_->session();
  if (session == nullptr) return;
  std::size_t converted_bytes = 0;
  std::uint64_t records = 0;
  for (std::size_t i = 0; i < call->added_.size(); ++i) {
    auto& [acknowledged, acquired] = fetched.partitions[i];
    ShareResult& result = call->added_[i]->result;
    if (!acknowledged) {
      const Error& error = acknowledged.error();
      set_acknowledge_error(result,
                            {error.code == ErrorCode::kTimedOut ? wire::ErrorCode::kRequestTimedOut
                                                                : share_error_code(error),
                             error_message_of(error)});
    }
    if (!acquired.status) {
      const Error& error = acquired.status.error();
      set_fetch_error(result, {share_error_code(error), error_message_of(error)});
    }
    if (acquired.ranges.empty()) continue;
    for (const auto& range : acquired.ranges) {
      const auto first = static_cast<std::int64_t>(range.first);
      const auto last = static_cast<std::int64_t>(range.last);
      const auto count = static_cast<std::int16_t>(range.delivered_before + 1);
      records += range.last - range.first + 1;
      auto& ranges = result.acquired_records;
      if (!ranges.empty() && ranges.back().last_offset + 1 == first &&
          ranges.back().delivery_count == count)
        ranges.back().last_offset = last;
      else
        ranges.push_back({first, last, count});
    }
    for (const SharedBytes& bytes : acquired.batches) {
      const batch::Header header = *batch::read_header(bytes.span());
      if (!header.is_kafka()) converted_bytes += batch::kafka_view_bytes(header);
    }
    result.records = std::move(acquired.batches);
    session->usage().take_answer(call->added_[i]->topic, acquired.bytes);
    if (const auto topic = session->loop().image().find_topic(call->added_[i]->topic))
      report_busy(session->loop(), call->group_, *topic);
  }
  call->note_acquired(records);
  // Closing the connection would release the locks.
  if (records > 0 || call->renews_)
    session->stay_busy(session->loop().net_loop().now_ms() +
                       static_cast<std::uint64_t>(call->response_.acquisition_lock_timeout_ms));
  call->memory_ = std::move(fetched.memory);
  if (converted_bytes <= kMaxShareConversionOnLoop) return call->convert_and_respond();
  session->loop().off_loop([call = std::move(call)] { call->convert_and_respond(); });
}

void ShareCall::convert_and_respond() {
  for (auto& [key, part] : parts_) {
    ShareResult& result = part.result;
    if (!part.is_named && result.records.empty() && result.error_code == wire::ErrorCode::kNone)
      continue;
    result.partition_index = key.second;
    result.current_leader = {-1, -1};  // the client finds a new leader in the metadata
    if (auto pieces = batch::fetch_pieces(batch::Runs(result.records))) {
      result.records = std::move(*pieces);
    } else {
      log::warn(
          "cannot convert a batch for a Kafka consumer",
          {{"topic_id", part.topic}, {"partition", key.second}, {"error", pieces.error().message}});
      result.records.clear();
      result.acquired_records.clear();
      set_fetch_error(result, {wire::ErrorCode::kKafkaStorageError, pieces.error().message});
    }
    if (response_.responses.empty() || response_.responses.back().topic_id != key.first)
      response_.responses.emplace_back().topic_id = key.first;
    response_.responses.back().partitions.push_back(std::move(result));
  }
  respond();
}

void ShareCall::respond() {
  if (only_acknowledges_) return exchange_->respond(acknowledge_response(std::move(response_)));
  exchange_->respond(response_);
}

// A client that cannot choose a mode, such as librdkafka, shows that it is slow by lowering its
// limit. The default limit does not divide batches, because that requires decompressing them.
bool acquires_whole_batches(const wire::ShareFetchRequest& request, std::int16_t version) {
  if (version < kFirstShareFetchWithMode) return request.max_records >= kDefaultMaxPollRecords;
  return request.share_acquire_mode == kBatchOptimizedMode;
}

}  // namespace

// MinBytes is ignored, because waiting for more records would use up the time of the locks.
void share_fetch(ExchangePtr exchange, wire::ShareFetchRequest request) {
  const bool whole_batches = acquires_whole_batches(request, exchange->version());
  ShareCall::run(std::move(exchange), request,
                 {.max_messages = static_cast<std::uint64_t>(std::max(request.max_records, 0)),
                  .max_bytes = static_cast<std::size_t>(std::max(request.max_bytes, 0)),
                  .whole_batches = whole_batches},
                 request.max_wait_ms);
}

void share_acknowledge(ExchangePtr exchange, wire::ShareAcknowledgeRequest request) {
  ShareCall::run(std::move(exchange), request, {}, 0);
}

}  // namespace andyx::server::kafka
