// Looks up the keys of one topic, and writes them conditionally. The offset of a key's latest
// message is its version. Every result is linearizable, including a rejection. Lookups and
// conditions on keys need the topic setting key-index.
//
// The calls block, and are thread-safe. They retry through a failover for up to
// ClientOptions::request_timeout_ms. A Keys is cheap to create and to copy, because its client
// caches the metadata and the producers. Only writes without a condition on a key create a missing
// topic, as a producer would.
#pragma once

#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "andyx/message_batch.h"
#include "andyx/producer.h"
#include "protocol/base/key_limits.h"

namespace andyx::client {

class ClientImpl;

// The state of a key, or one message of its history.
struct KeyEntry {
  // Its views are valid as long as a copy of the entry exists. For an absent key, the offset is
  // kKeyAbsent and the payload is kNull.
  Message message{};
  TopicId topic_id = 0;  // A topic that is deleted and created again gets another id.
  std::shared_ptr<const void> owner{};
  // Distinguishes messages that had the same offset before and after a restore or an unclean
  // election, or in two topics of one name. It is 0 for an absent key, and in Keys::history().
  std::uint64_t history = 0;

  Offset offset() const { return message.offset; }
  std::string_view value() const { return message.payload; }
  bool exists() const { return !is_null(message.payload); }
};

// A message, and the state that its key must have before the write.
struct KeyWrite {
  OutMessage message{};               // A payload of kNull deletes the key. `partition` is ignored.
  std::optional<Offset> if_offset{};  // an offset, kKeyAbsent or kKeyPresent
};

struct KeyWriteOptions {
  std::optional<std::uint32_t> partition{};  // If it is set, messages need no key.
  std::optional<Offset> if_end{};  // the offset that the first message must get; needs `partition`
  TopicId if_topic_id = 0;  // If it is not 0, another topic of the same name fails the conditions.
  // If it is not 0, the key of the first condition must also have this KeyEntry::history.
  std::uint64_t if_history = 0;
};

struct KeyWritten : Delivered {  // `offset` is that of the first message.
  TopicId topic_id = 0;
  std::uint64_t history = 0;  // as in KeyEntry
};

// If `stored` is kMaybeStored, an earlier attempt may have succeeded, even with kConditionFailed.
struct KeyWriteError : SendError {
  // For kConditionFailed: the key's offset (kKeyAbsent if it is absent) or the partition's end, and
  // the index of the message, which is empty for `if_end`.
  Offset offset = kKeyAbsent;
  std::optional<std::uint32_t> index{};
};
using KeyWriteOutcome = std::expected<KeyWritten, KeyWriteError>;

// Follows one key. Use it from one thread at a time.
class KeyWatch {
 public:
  // Returns the present state first, and then each change, or nothing if there was none within
  // `timeout_ms`. It can skip states, but never repeats one or skips the last. While the partition
  // is unavailable, it keeps trying and returns nothing, up to ClientOptions::doubt_ms late.
  // After a restore, which creates another cluster, it fails with kWrongCluster.
  Result<std::optional<KeyEntry>> next(std::uint32_t timeout_ms);

 private:
  friend class Keys;
  KeyWatch(std::shared_ptr<ClientImpl> client, std::string topic, std::string key)
      : client_(std::move(client)), topic_(std::move(topic)), key_(std::move(key)) {}

  std::shared_ptr<ClientImpl> client_;
  std::string topic_, key_;
  std::optional<Offset> known_;
  TopicId topic_id_ = 0;
  std::uint64_t history_ = 0;
};

class Keys {
 public:
  // Returns the key's latest message, or kUnknownKey if the key is absent.
  Result<KeyEntry> get(std::string_view key);
  // Calls `visit` for the key's messages from offset `from` on, including tombstones, until it
  // returns false. A compacted topic has only the latest message.
  Status history(std::string_view key, const std::function<bool(const KeyEntry&)>& visit,
                 Offset from = 0);
  KeyWatch watch(std::string key);

  KeyWriteOutcome put(std::string_view key, std::string_view value,
                      std::optional<Offset> if_offset = {}, std::span<const Header> headers = {});
  KeyWriteOutcome erase(std::string_view key, std::optional<Offset> if_offset = {});
  // Stores all messages or none. Their keys must belong to one partition (kBadArgument). If all
  // message ids were stored before, the result is a duplicate; if some were, kDuplicateMessage.
  KeyWriteOutcome write(std::span<const KeyWrite> messages, const KeyWriteOptions& options = {});

  // Reads the key, and stores what `change` returns if the key has not changed meanwhile.
  // Otherwise, it starts again. `change` receives an absent key too, deletes the key by returning
  // nothing, and ends the update by returning an error. An update that is maybe stored is not
  // repeated.
  using Change = std::function<Result<std::optional<std::string>>(const KeyEntry& current)>;
  KeyWriteOutcome update(std::string_view key, const Change& change);

 private:
  friend class Client;
  friend InnerClient;
  Keys(std::shared_ptr<ClientImpl> client, std::string topic)
      : client_(std::move(client)), topic_(std::move(topic)) {}

  std::shared_ptr<ClientImpl> client_;
  std::string topic_;
};

}  // namespace andyx::client
