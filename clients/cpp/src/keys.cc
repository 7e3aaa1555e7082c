// The calls of Keys. They encode requests and decode responses on the caller's thread, and leave
// the rest to KeyRouter.
#include "andyx/keys.h"

#include <chrono>
#include <utility>

#include "clients/cpp/src/key_router.h"
#include "protocol/base/backoff.h"
#include "protocol/base/try.h"

namespace andyx::client {
namespace {

constexpr std::uint64_t kMinConflictPauseMs = 1, kMaxConflictPauseMs = 100;

// Owns what the views of a KeyEntry refer to. The bytes are a copy, so that an entry does not keep
// a connection's receive buffer.
struct KeyEntryBytes {
  SharedBytes bytes;
  std::optional<batch::BatchReader> reader;
  batch::Record record;
};

// Fills in the message of `entry` from a batch that has only this one.
Status decode_key_entry(ByteSpan batch, KeyEntry& entry) {
  const auto owner = std::make_shared<KeyEntryBytes>();
  owner->bytes = SharedBytes::copy_of(batch);
  auto reader = batch::BatchReader::open(owner->bytes.span());
  if (!reader) return std::unexpected(reader.error());
  if (reader->count() != 1) return invalid_response("has a batch with several messages of a key");
  ANDYX_TRY(owner->reader.emplace(std::move(*reader)).read(0, owner->record));
  const batch::Record& record = owner->record;
  entry.message = {.partition = entry.message.partition,
                   .offset = record.offset,
                   .time_us = record.time_us,
                   .append_time_us = record.append_time_us,
                   .deliver_at_us = record.deliver_at_us,
                   .key = record.key,
                   .payload = record.payload,
                   .headers = record.headers};
  entry.owner = owner;
  return {};
}

Result<KeyReply> result_of_read(const KeyCall& call) {
  if (call.error) return std::unexpected<Error>(*call.error);
  const auto& body = *call.reply.frame->body_as_KeyReadReply();
  KeyReply reply{.changed = !call.unchanged, .more = body.more()};
  reply.entry.message.partition = call.partition;
  reply.entry.message.offset = kKeyAbsent;
  reply.entry.message.payload = kNull;
  reply.entry.topic_id = call.metadata->topic_id;
  ByteSpan batches;
  if (body.batches() != nullptr) batches = {body.batches()->data(), body.batches()->size()};
  if (call.query.kind != KeyQuery::Kind::kHistory) {
    if (reply.changed && body.offset() != kKeyAbsent)
      ANDYX_TRY(decode_key_entry(batches, reply.entry));
    reply.entry.history = body.history();
    return reply;
  }
  const auto split = batch::split_batches(batches);
  if (!split) return std::unexpected(split.error());
  for (const ByteSpan batch : *split)
    ANDYX_TRY(decode_key_entry(batch, reply.history.emplace_back(reply.entry)));
  if (reply.more && reply.history.empty())
    return invalid_response("announces more messages but contains none");
  return reply;
}

Result<KeyReply> read_and_wait(ClientImpl& client, KeyCall& call) {
  client.key_router().run(call);
  return result_of_read(call);
}

Status encode_write(KeyCall& call, std::span<const KeyWrite> messages, const ClusterClock& clock) {
  if (messages.empty())
    return fail(ErrorCode::kBadArgument, "the write has no messages", "Specify at least one.");
  if (call.options.if_end && !call.options.partition)
    return fail(ErrorCode::kBadArgument, "a condition on the end needs a partition",
                "Specify the partition whose end you expect.");
  OutBatch batch;
  for (std::uint32_t i = 0; i < messages.size(); ++i) {
    const auto& [message, if_offset] = messages[i];
    const std::string_view key = message.key.value_or("");
    if (key.empty() && (if_offset || !call.options.partition))
      return fail(ErrorCode::kBadArgument, "the key of a message is missing or empty",
                  "Specify a key of at least one byte. A message can go without one only if it has "
                  "no condition and you specify the partition.");
    ANDYX_TRY(batch.add(message, clock));
    if (if_offset) call.conditions.emplace_back(*if_offset, i);
    if (i == 0)
      call.query.key = key;
    else if (!call.options.partition && key != call.query.key)
      call.other_keys.emplace_back(key);
  }
  if (call.options.if_history != 0 && call.conditions.empty())
    return fail(ErrorCode::kBadArgument, "a condition on the history needs a condition on a key",
                "Specify the offset that you read with it.");
  call.kind = KeyCall::Kind::kWrite;
  call.creates_topic = call.conditions.empty() && call.options.if_topic_id == 0;
  call.needs = batch.needs();
  call.batch.bytes = batch.build();
  call.batch.count = static_cast<std::uint32_t>(messages.size());
  return {};
}

KeyWriteOutcome not_written(const Error& error) {
  return std::unexpected(KeyWriteError{{error, Storedness::kNotStored}});
}

KeyWriteOutcome result_of_write(const KeyCall& call) {
  if (!call.error) {
    const auto& stored = *call.reply.frame->body_as_ProduceReply();
    return KeyWritten{{.partition = call.partition,
                       .offset = stored.base_offset(),
                       .append_time_us = stored.append_time_us(),
                       .copies = stored.copies()},
                      call.metadata->topic_id,
                      stored.history()};
  }
  const ReplyError& error = *call.error;
  if (error.code == ErrorCode::kDuplicateMessage && error.duplicates.size() == call.batch.count) {
    return KeyWritten{
        {.partition = call.partition, .offset = error.duplicates.front().offset, .duplicate = true},
        call.metadata->topic_id,
        error.history};
  }
  KeyWriteError failed{
      {error, call.maybe_stored ? Storedness::kMaybeStored : Storedness::kNotStored}};
  if (error.code == ErrorCode::kConditionFailed) {
    failed.offset = error.condition.offset;
    if (error.condition.index >= 0) failed.index = error.condition.index;
    if (call.is_for_other_topic())
      failed.message = "the expected version belongs to another topic, such as a deleted one";
  }
  return std::unexpected(std::move(failed));
}

// A call that owns everything that it refers to.
struct DetachedKeyCall : KeyCall {
  explicit DetachedKeyCall(std::string topic_to_own) : name(std::move(topic_to_own)) {
    topic_name = name;
  }
  std::string name;
};

}  // namespace

Keys Client::keys(std::string topic) { return {impl_, std::move(topic)}; }

// ---- Reading ----

Result<KeyEntry> Keys::get(std::string_view key) {
  KeyCall call{.topic_name = topic_, .query = {.key = std::string(key)}};
  auto reply = read_and_wait(*client_, call);
  if (!reply) return std::unexpected(std::move(reply.error()));
  if (reply->entry.exists()) return std::move(reply->entry);
  return fail(ErrorCode::kUnknownKey, "the key has no value in topic " + topic_);
}

Status Keys::history(std::string_view key, const std::function<bool(const KeyEntry&)>& visit,
                     Offset from) {
  for (TopicId topic_id = 0;;) {
    KeyCall call{.topic_name = topic_, .query = {std::string(key), KeyQuery::Kind::kHistory, from}};
    const auto page = read_and_wait(*client_, call);
    if (!page) return std::unexpected(page.error());
    if (topic_id != 0 && topic_id != page->entry.topic_id)
      return fail(ErrorCode::kUnknownTopic, "topic " + topic_ + " was deleted while it was read");
    topic_id = page->entry.topic_id;
    for (const KeyEntry& entry : page->history)
      if (!visit(entry)) return {};
    if (!page->more) return {};
    from = page->history.back().offset() + 1;
  }
}

KeyWatch Keys::watch(std::string key) { return {client_, topic_, std::move(key)}; }

Result<std::optional<KeyEntry>> KeyWatch::next(std::uint32_t timeout_ms) {
  KeyCall call{.topic_name = topic_,
               .timeout_ms = client_->options().doubt_ms,
               .query = {.key = key_,
                         .kind = known_ ? KeyQuery::Kind::kChanged : KeyQuery::Kind::kLatest,
                         .offset = known_.value_or(0),
                         .topic_id = topic_id_,
                         .wait_ms = timeout_ms,
                         .history = history_}};
  auto reply = read_and_wait(*client_, call);
  if (call.timed_out || (reply && !reply->changed)) return std::nullopt;
  if (!reply) return std::unexpected(std::move(reply.error()));
  known_ = reply->entry.offset();
  topic_id_ = reply->entry.topic_id;
  history_ = reply->entry.history;
  return std::move(reply->entry);
}

// ---- Writing ----

KeyWriteOutcome Keys::put(std::string_view key, std::string_view value,
                          std::optional<Offset> if_offset, std::span<const Header> headers) {
  const KeyWrite one{{.key = key, .payload = value, .headers = headers}, if_offset};
  return write({&one, 1});
}

KeyWriteOutcome Keys::erase(std::string_view key, std::optional<Offset> if_offset) {
  return put(key, kNull, if_offset);
}

KeyWriteOutcome Keys::write(std::span<const KeyWrite> messages, const KeyWriteOptions& options) {
  KeyCall call{.topic_name = topic_, .options = options};
  if (const Status encoded = encode_write(call, messages, *client_->cluster_clock()); !encoded)
    return not_written(encoded.error());
  client_->key_router().run(call);
  return result_of_write(call);
}

KeyWriteOutcome Keys::update(std::string_view key, const Change& change) {
  for (std::uint32_t conflicts = 1;; ++conflicts) {
    KeyCall call{.topic_name = topic_, .query = {.key = std::string(key)}};
    const auto read = read_and_wait(*client_, call);
    if (!read) return not_written(read.error());
    const auto value = change(read->entry);
    if (!value) return not_written(value.error());
    const KeyWrite one{{.key = key, .payload = *value ? std::string_view(**value) : kNull},
                       read->entry.offset()};
    KeyWriteOutcome outcome =
        write({&one, 1}, {.if_topic_id = read->entry.topic_id, .if_history = read->entry.history});
    if (outcome || outcome.error().code != ErrorCode::kConditionFailed ||
        outcome.error().stored != Storedness::kNotStored)
      return outcome;
    // A random pause keeps competing writers from conflicting again immediately.
    std::uint64_t random = net::environment().random();
    net::sleep_for(std::chrono::microseconds(
        backoff_ms(conflicts, kMinConflictPauseMs * 1'000, kMaxConflictPauseMs * 1'000, random)));
  }
}

// ---- Without blocking ----

void InnerClient::read(const Keys& keys, KeyQuery query, OnKeyReply done) {
  auto owned = std::make_unique<DetachedKeyCall>(keys.topic_);
  KeyCall& call = *owned;
  call.query = std::move(query);
  call.done = [owned = std::move(owned), done = std::move(done)]() mutable {
    done(result_of_read(*owned));
  };
  keys.client_->key_router().submit(call);
}

void InnerClient::write(const Keys& keys, std::span<const KeyWrite> messages,
                        const KeyWriteOptions& options, OnKeyWritten done) {
  auto owned = std::make_unique<DetachedKeyCall>(keys.topic_);
  KeyCall& call = *owned;
  call.options = options;
  if (const Status encoded = encode_write(call, messages, *keys.client_->cluster_clock()); !encoded)
    return done(not_written(encoded.error()));
  call.done = [owned = std::move(owned), done = std::move(done)]() mutable {
    done(result_of_write(*owned));
  };
  keys.client_->key_router().submit(call);
}

}  // namespace andyx::client
