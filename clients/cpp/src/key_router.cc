// The life of a call: its attempts, retries and deadline. See key_router_topics.cc for the caches.
#include "clients/cpp/src/key_router.h"

#include <algorithm>
#include <utility>

#include "clients/cpp/src/request.h"
#include "protocol/base/backoff.h"
#include "protocol/base/try.h"

namespace andyx::client {
namespace {

constexpr std::size_t kMaxIdleProducers = 256;  // of a topic
// Long polls must leave room in a connection's window of requests. Further watches poll instead.
constexpr std::size_t kMaxLongPolls = limits::kMaxInFlightRequestsPerConnection / 2;
constexpr std::uint64_t kShortPollMs = 250;
constexpr std::uint64_t kCheckClusterMs = 500;
// The timer visits every call, so it handles those that are due within this time together.
constexpr std::uint64_t kMinWakeIntervalMs = 5;
// A version of another topic is replaced with this one, which no key ever has. The server's
// rejection then reports the key's real offset.
constexpr Offset kImpossibleOffset = kKeyPresent - 1;

// Returns the partition of the call, if its topic can accept it.
Result<std::uint32_t> partition_of_call(const KeyCall& call, const TopicMetadata& topic) {
  ANDYX_TRY(call.needs.check(topic));
  const auto count = static_cast<std::uint32_t>(topic.partitions.size());
  if (const auto& chosen = call.options.partition) {
    if (*chosen < count) return *chosen;
    return no_such_partition(call.topic->path, *chosen, count);
  }
  const std::uint32_t first = batch::partition_of_key(call.query.key, count, topic.partitioner);
  for (const std::string& key : call.other_keys) {
    const std::uint32_t other = batch::partition_of_key(key, count, topic.partitioner);
    if (other == first) continue;
    return fail(ErrorCode::kBadArgument,
                "the keys of one write belong to different partitions, " + std::to_string(first) +
                    " and " + std::to_string(other),
                "Write them separately, or use a topic with one partition.");
  }
  return first;
}

void send_key_write(KeyCall& call, OnReply on_reply) {
  KeyProducer& producer = call.producer;
  producer.sequences.resize(call.metadata->partitions.size());
  producer.stamp.sequence = producer.sequences[call.partition];
  call.batch.restamp(producer.stamp);
  const auto fill = [&call](flatbuffers::FlatBufferBuilder& builder, auto batch) {
    std::optional<Offset> if_end = call.options.if_end;
    std::vector<protocol::KeyCondition> impossible;
    if (call.is_for_other_topic()) {
      if (call.conditions.empty()) if_end = kImpossibleOffset;
      for (const auto& one : call.conditions)
        impossible.emplace_back(kImpossibleOffset, one.index());
    }
    const auto& conditions = impossible.empty() ? call.conditions : impossible;
    const auto vector = conditions.empty() ? 0 : builder.CreateVectorOfStructs(conditions);
    return body_of(protocol::Body::Produce,
                   protocol::CreateProduce(builder, call.metadata->topic_id, call.partition,
                                           call.topic->routes[call.partition].epoch(),
                                           protocol::Acks::quorum, batch, 0, 0, 0, vector,
                                           if_end ? std::min(*if_end, kImpossibleOffset) + 1 : 0,
                                           call.options.if_history));
  };
  call.link->call_with_payload(call.batch.bytes, fill, std::move(on_reply));
}

// Reports the server's last error if there is one, because its remedy is the most useful.
Error key_timeout_error(const KeyCall& call) {
  Error error = call.last_error.value_or(Error{ErrorCode::kTimedOut, "the server did not respond"});
  if (error.code == ErrorCode::kConnectionLost || error.code == ErrorCode::kUnreachable)
    error.code = ErrorCode::kTimedOut;
  error.message.insert(0, "the request did not complete in time: ");
  return error;
}

void complete_call(KeyCall& call, std::optional<ReplyError> error) {
  call.error = std::move(error);
  std::exchange(call.done, nullptr)();  // The caller can destroy the call from now on.
}

}  // namespace

// ---- The life of a call ----

void KeyRouter::submit(KeyCall& call) {
  if (client_.inherited()) return complete_call(call, ForkGuard::error().error());
  if (!client_.post([this, &call] { start(call); })) complete_call(call, closed_error("client"));
}

void KeyRouter::run(KeyCall& call) {
  if (const Status allowed = client_.check_may_wait(); !allowed) {
    call.error = allowed.error();
    return;
  }
  const net::Promise<> finished;
  call.done = [finished] { finished.set(); };
  submit(call);
  finished.get();
}

void KeyRouter::start(KeyCall& call) {
  if (shut_down_) return complete_call(call, *shut_down_);
  const auto topic = topic_named(call.topic_name);
  if (!topic) return complete_call(call, topic.error());
  call.topic = *topic;
  ++call.topic->users;
  call.id = next_id_++;
  calls_.emplace(call.id, &call);
  const std::uint64_t now_ms = client_.loop().now_ms();
  call.wait_until_ms = now_ms + call.query.wait_ms;
  call.deadline_ms =
      call.wait_until_ms +
      (call.timeout_ms != 0 ? call.timeout_ms : client_.options().request_timeout_ms);
  wake_at(call.deadline_ms);
  if (call.query.kind == KeyQuery::Kind::kChanged) wake_at(now_ms + kCheckClusterMs);
  if (call.refreshed)
    call.needed_fetch = call.topic->fetches_sent + 1;
  else if (now_ms >= call.topic->expires_ms)
    call.needed_fetch = call.topic->fetches_done + 1;
  advance(call);
}

// Sends the call, or makes it wait for the first thing that it lacks.
void KeyRouter::advance(KeyCall& call) {
  KeyTopic& topic = *call.topic;
  if (topic.metadata == nullptr || topic.fetches_done < call.needed_fetch) {
    call.state = State::kFetching;
    return fetch(topic, call.creates_topic && !call.maybe_stored);
  }
  if (call.metadata != nullptr && call.metadata->topic_id != topic.metadata->topic_id) {
    if (call.maybe_stored)
      return finish(call, Error{ErrorCode::kUnknownTopic,
                                "topic " + topic.path + " was deleted during the write"});
    call.producer = {};
  }
  call.metadata = topic.metadata;
  if (call.kind == KeyCall::Kind::kMetadata) return finish(call);
  // Only the partition that may have stored a batch can recognize it.
  if (!call.maybe_stored) {
    const auto partition = partition_of_call(call, *call.metadata);
    if (!partition) return reject(call, partition.error());
    call.partition = *partition;
  }
  const bool writes = call.kind == KeyCall::Kind::kWrite;
  if (writes && call.producer.stamp.producer_id == 0) {
    if (topic.idle_producers.empty()) return open_producer(call);
    call.producer = std::move(topic.idle_producers.back());
    topic.idle_producers.pop_back();
  }

  call.node = topic.routes[call.partition].node();
  call.link = call.node == 0 ? nullptr : client_.cluster().link_to(call.node);
  if (call.link == nullptr) {
    topic.routes[call.partition].unreachable(call.node);
    return retry(call, Error{ErrorCode::kUnreachable, topic.path + " partition " +
                                                          std::to_string(call.partition) +
                                                          " has no reachable main"});
  }
  call.state = State::kConnecting;
  call.link->add_user(this);
  if (!call.link->up()) return;

  call.state = State::kSent;
  auto on_reply = [this, id = call.id, attempt = call.attempt](Reply reply) {
    KeyCall* const sent = find(id);
    if (sent != nullptr && sent->attempt == attempt) replied(*sent, std::move(reply));
  };
  call.is_overdue = false;
  call.retry_ms = client_.loop().now_ms() + client_.options().doubt_ms;
  wake_at(call.retry_ms);
  writes ? send_key_write(call, on_reply) : send_read(call, on_reply);
}

void KeyRouter::finish(KeyCall& call, std::optional<ReplyError> error) {
  if (call.state == State::kSent) end_attempt(call);
  KeyTopic& topic = *call.topic;
  // If the write is maybe stored, the producer's next sequence is not known.
  if (call.producer.stamp.producer_id != 0 && !call.maybe_stored && topic.metadata != nullptr &&
      call.metadata->topic_id == topic.metadata->topic_id &&
      topic.idle_producers.size() < kMaxIdleProducers)
    topic.idle_producers.push_back(std::move(call.producer));
  if (!error && call.needs.has_ids && call.metadata->dedup_window_ms == 0 &&
      !std::exchange(topic.warned_of_ids, true))
    client_.warn(ids_are_ignored(topic.path));
  --topic.users;
  calls_.erase(call.id);
  complete_call(call, std::move(error));
}

KeyCall* KeyRouter::find(std::uint64_t id) const {
  const auto found = calls_.find(id);
  return found == calls_.end() ? nullptr : found->second;
}

// Loops use ids, because handling one call can finish others.
std::vector<std::uint64_t> KeyRouter::call_ids() const {
  std::vector<std::uint64_t> ids;
  ids.reserve(calls_.size());
  for (const auto& [id, call] : calls_) ids.push_back(id);
  return ids;
}

void KeyRouter::shut_down(const Error& reason) {
  shut_down_ = reason;
  timer_.reset();
  while (!calls_.empty()) finish(*calls_.begin()->second, reason);
}

// ---- Attempts ----

void KeyRouter::send_read(KeyCall& call, OnReply on_reply) {
  const auto fill = [this, &call](flatbuffers::FlatBufferBuilder& builder) {
    const KeyQuery& query = call.query;
    const TopicId topic_id = call.metadata->topic_id;
    auto kind = static_cast<protocol::KeyReadKind>(query.kind);
    if (kind == protocol::KeyReadKind::changed && query.offset != kKeyAbsent &&
        query.topic_id != 0 && query.topic_id != topic_id)
      kind = protocol::KeyReadKind::latest;
    call.unchanged = kind == protocol::KeyReadKind::changed;  // until the response differs
    const std::uint64_t left_ms =
        call.wait_until_ms - std::min(call.wait_until_ms, client_.loop().now_ms());
    call.long_polls = call.unchanged && left_ms > 0 && long_polls_ < kMaxLongPolls;
    if (call.long_polls) ++long_polls_;
    const auto wait_ms = static_cast<std::uint32_t>(
        call.long_polls ? std::min<std::uint64_t>(left_ms, limits::kMaxKeyWaitMs) : 0);
    const auto key = builder.CreateVector(reinterpret_cast<const std::uint8_t*>(query.key.data()),
                                          query.key.size());
    return body_of(protocol::Body::KeyRead,
                   protocol::CreateKeyRead(builder, topic_id, call.partition, key, kind,
                                           query.offset, wait_ms, query.history));
  };
  call.link->call(fill, std::move(on_reply));
}

// From now on, the attempt's response is ignored, and a write counts as maybe stored.
void KeyRouter::end_attempt(KeyCall& call) {
  ++call.attempt;
  call.state = State::kConnecting;
  call.maybe_stored = call.kind == KeyCall::Kind::kWrite;
  if (std::exchange(call.long_polls, false)) --long_polls_;
}

void KeyRouter::replied(KeyCall& call, Reply reply) {
  const bool was_maybe_stored = call.maybe_stored, long_polled = call.long_polls;
  end_attempt(call);
  if (!reply) {
    if (reply.error().stored == Storedness::kNotStored) call.maybe_stored = was_maybe_stored;
    return attempt_failed(call, reply.error());
  }
  call.reply = std::move(*reply);
  if (call.kind == KeyCall::Kind::kWrite) {
    if (call.reply.frame->body_as_ProduceReply() == nullptr)
      return finish(call, unexpected_response("a produce request").error());
    ++call.producer.sequences[call.partition];
    call.maybe_stored = false;
    return finish(call);
  }
  const auto* body = call.reply.frame->body_as_KeyReadReply();
  if (body == nullptr) return finish(call, unexpected_response("a key request").error());
  const bool has_other_history =
      call.query.history != 0 && body->history() != 0 && body->history() != call.query.history;
  call.unchanged = call.unchanged && body->offset() == call.query.offset && !has_other_history;
  const std::uint64_t now_ms = client_.loop().now_ms();
  if (!call.unchanged || now_ms >= call.wait_until_ms) return finish(call);
  call.failures = 0;
  call.last_error.reset();
  call.reply = {};
  back_off(call, long_polled ? 0 : std::min(kShortPollMs, call.wait_until_ms - now_ms));
}

void KeyRouter::attempt_failed(KeyCall& call, const ReplyError& error) {
  KeyTopic& topic = *call.topic;
  if (topic.metadata != nullptr && topic.metadata->topic_id == call.metadata->topic_id) {
    PartitionRoute& route = topic.routes[call.partition];
    if (error.code == ErrorCode::kNotMain) route.redirected(call.node, error.node);
    if (error.code == ErrorCode::kConnectionLost) route.unreachable(call.node);
  }
  // A main that is cut off from the cluster still names itself in its metadata.
  if (error.code == ErrorCode::kNotInSync || (error.code == ErrorCode::kNotMain && error.node == 0))
    client_.cluster().doubt(*call.link);
  switch (error.code) {
    case ErrorCode::kConditionFailed:
      if (!error.condition.is_final || !call.maybe_stored) break;
      call.maybe_stored = false;
      call.producer = {};  // An earlier attempt with its sequence can still arrive.
      break;
    case ErrorCode::kUnknownProducer:
    case ErrorCode::kOutOfSequence:
    case ErrorCode::kSequenceReused:
    case ErrorCode::kProducerFenced:
      // The partition has forgotten the producer, so it cannot recognize an earlier attempt.
      call.producer = {};
      topic.idle_producers.clear();
      if (call.maybe_stored) break;
      return retry(call, error);
    case ErrorCode::kBadArgument:
      return reject(call, error);
    case ErrorCode::kUnknownTopic:  // The metadata decides, because the main can be lagging.
    case ErrorCode::kUnknownPartition:
    case ErrorCode::kConnectionLost:
      return retry(call, error);
    case ErrorCode::kDiskFull:  // These last until an operator acts.
    case ErrorCode::kObjectStoreUnavailable:
      break;
    default:
      if (error.retriable) return retry(call, error);
  }
  finish(call, error);
}

// ---- Retries and deadlines ----

// Follows a first redirect immediately. Later ones back off, because two nodes can point at each
// other for a while.
void KeyRouter::retry(KeyCall& call, const ReplyError& error) {
  call.last_error = error;
  if (call.failures++ == 0 && error.node != 0) return advance(call);
  if (error.code != ErrorCode::kOverloaded && error.code != ErrorCode::kTransactionBusy)
    call.needed_fetch = call.topic->fetches_sent + 1;
  const ClientOptions& options = client_.options();
  std::uint64_t random = client_.cluster().random();
  back_off(call, std::max<std::uint64_t>(error.retry_after_ms,
                                         backoff_ms(call.failures, options.backoff_min_ms,
                                                    options.backoff_max_ms, random)));
}

void KeyRouter::back_off(KeyCall& call, std::uint64_t pause_ms) {
  call.state = State::kBackingOff;
  call.retry_ms = client_.loop().now_ms() + pause_ms;
  wake_at(call.retry_ms);
}

void KeyRouter::wake_at(std::uint64_t time_ms) {
  const std::uint64_t now_ms = client_.loop().now_ms();
  time_ms = std::max(time_ms, now_ms + kMinWakeIntervalMs);
  if (time_ms >= wakes_ms_) return;
  wakes_ms_ = time_ms;
  if (timer_ == nullptr) timer_ = client_.loop().timer();
  timer_->start(time_ms - now_ms, 0, [this] { check_times(); });
}

void KeyRouter::check_times() {
  wakes_ms_ = UINT64_MAX;
  const std::uint64_t now_ms = client_.loop().now_ms();
  for (const std::uint64_t id : call_ids()) {
    KeyCall* const call = find(id);
    if (call == nullptr) continue;
    if (call->query.kind == KeyQuery::Kind::kChanged && call->state != State::kSent) {
      // Otherwise, a watch would keep a value that a restore has lost.
      if (const Status ours = client_.cluster().check_not_replaced(); !ours) {
        finish(*call, ours.error());
        continue;
      }
      wake_at(now_ms + kCheckClusterMs);
    }
    if (now_ms >= call->deadline_ms) {
      call->timed_out = true;
      finish(*call, key_timeout_error(*call));
      continue;
    }
    wake_at(call->deadline_ms);
    if (call->state == State::kBackingOff)
      now_ms >= call->retry_ms ? advance(*call) : wake_at(call->retry_ms);
    else if (call->state == State::kSent && !call->long_polls)
      check_overdue(*call, now_ms);
  }
}

// A former main can answer pings, but commit nothing. Only another node knows its successor.
void KeyRouter::check_overdue(KeyCall& call, std::uint64_t now_ms) {
  if (now_ms < call.retry_ms) return wake_at(call.retry_ms);
  call.is_overdue = true;
  call.retry_ms = now_ms + client_.options().doubt_ms;
  wake_at(call.retry_ms);
  KeyTopic& topic = *call.topic;
  if (topic.fetches_sent != topic.fetches_done) return;
  client_.cluster().doubt(*call.link);
  fetch(topic, false);
}

// ---- Connections ----

void KeyRouter::link_up(NodeLink& link) {
  for (const std::uint64_t id : call_ids()) {
    KeyCall* const call = find(id);
    if (call != nullptr && call->state == State::kConnecting && call->link == &link) advance(*call);
  }
}

// Calls that were sent learn of it from their responses.
void KeyRouter::link_down(NodeLink& link, const Error& reason) {
  link.remove_user(this);  // until a call needs it again
  for (const std::uint64_t id : call_ids()) {
    KeyCall* const call = find(id);
    if (call == nullptr || call->state != State::kConnecting || call->link != &link) continue;
    if (reason.code == ErrorCode::kUnauthorized)
      finish(*call, reason);
    else
      attempt_failed(*call, Error{ErrorCode::kConnectionLost, reason.message});
  }
}

void KeyRouter::link_silent(NodeLink& link) {
  for (const auto& [id, call] : calls_) {
    KeyTopic& topic = *call->topic;
    if (call->state != State::kSent || call->link != &link) continue;
    if (topic.fetches_sent != topic.fetches_done) continue;
    client_.cluster().doubt(link);
    fetch(topic, false);
  }
}

}  // namespace andyx::client
