// A client of the server that it runs in: whoever opens its connections says who speaks. For
// programs that must not wait while a producer or a consumer is opened.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "andyx/client.h"
#include "protocol/net/local.h"
#include "protocol/net/loop.h"

namespace andyx::client {

class ClusterClock;

// One read of a key.
struct KeyQuery {
  enum class Kind : std::uint8_t { kLatest = 0, kChanged = 1, kHistory = 2 };
  std::string key;
  Kind kind = Kind::kLatest;
  // kChanged: the offset that the caller has, or kKeyAbsent. kHistory: the offset to start at.
  Offset offset = 0;
  // kChanged: if it is not 0, `offset` belongs to this topic, and is no state of another one.
  TopicId topic_id = 0;
  std::uint32_t wait_ms = 0;  // kChanged: how long to wait for a change, up to kMaxKeyWaitMs
  std::uint64_t history = 0;  // kChanged: if it is not 0, the KeyEntry::history of `offset`
};

struct KeyReply {
  // The key's state, which can be absent. If it has not changed, and for kHistory, only the
  // partition, the topic id and the history are set.
  KeyEntry entry{};
  bool changed = true;              // false only for kChanged
  std::vector<KeyEntry> history{};  // one page
  bool more = false;                // The history continues after the last entry.
};

struct InnerClient {
  static Result<Client> connect(const ClientOptions& options, net::OpenEnd open);

  // `done` once, on the client's thread as a rule.
  using OnProducer = std::function<void(Result<std::shared_ptr<Producer>>)>;
  static void open(const Client& client, ProducerOptions options, OnProducer done);
  using OnConsumer = std::function<void(Result<std::shared_ptr<Consumer>>)>;
  static void open(const Client& client, ConsumerOptions options, OnConsumer done);

  static std::shared_ptr<const ClusterClock> clock(const Client& client);

  // Returns what Worker::open() needs.
  static const std::shared_ptr<ClientImpl>& impl(const Client& client) { return client.impl_; }

  // The calls of Keys, without blocking. They copy their arguments, and call `done` once, on the
  // client's thread as a rule. An absent key is not an error.
  using OnKeyReply = std::move_only_function<void(Result<KeyReply>)>;
  static void read(const Keys& keys, KeyQuery query, OnKeyReply done);
  using OnKeyWritten = std::move_only_function<void(KeyWriteOutcome)>;
  static void write(const Keys& keys, std::span<const KeyWrite> messages,
                    const KeyWriteOptions& options, OnKeyWritten done);

  // Runs `task` on the client's thread. Returns false if the client is closed or has too many
  // tasks.
  static bool try_post(const Client& client, net::Task task);

  // Of a consumer: nothing more will come, for this reason.
  static std::optional<Error> ended(const Consumer& consumer);
  // What nobody has looked at is for others, until the next poll().
  static void leave_to_others(Consumer& consumer);
};

}  // namespace andyx::client
