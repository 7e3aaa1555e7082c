// Takes messages that failed too often, or that a consumer has rejected, to the dead-letter topic
// (protocol/auth/dead_letter_topic.h). Each is a batch of its own with an internal idempotent
// producer (subscription and partition) and the round's sequence, so that a round that is repeated
// after a crash stores nothing twice. Where that partition has its main on another node, it is
// stored there, as durably as acks quorum. When storing is impossible (a full disk, a main that
// does not answer) the round is kept and tried again.
//
// Thread: the partition's loop. Owned by Subscription; works that are under way hold `alive`.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "protocol/base/error.h"
#include "protocol/base/ids.h"
#include "protocol/base/shared_bytes.h"
#include "server/broker/loop/watched_work.h"
#include "server/core/subscription/subscription_core.h"

namespace andyx::server {

class SubscribedLog;
struct SubscriptionRecord;
struct Topic;

class DeadLetters {
 public:
  DeadLetters(SubscribedLog& partition, const SubscriptionRecord& record, SubscriptionCore& core,
              std::function<void()> progressed);

  // Begins a round where there is something to do and none is under way; goes on with one that a
  // restart has left.
  void work(std::weak_ptr<bool> alive);

 private:
  struct Round;

  void read_next(const std::shared_ptr<Round>& round);
  void message_read(const std::shared_ptr<Round>& round, Result<std::vector<SharedBytes>> read);
  void send(const std::shared_ptr<Round>& round);
  void store(const std::shared_ptr<Round>& round, const Topic& dead);
  void finished(const std::shared_ptr<Round>& round);
  void report_expired(std::uint64_t messages) const;
  Result<SharedBytes> make_letter(const SubscriptionCore::DeadLetter& letter,
                                  std::uint64_t sequence, const SharedBytes& batch) const;

  SubscribedLog& partition_;
  SubscriptionId id_;
  std::string name_;  // of the subscription
  SubscriptionCore& core_;
  std::function<void()> progressed_;
  WatchedWork watched_;
  bool busy_ = false;
};

}  // namespace andyx::server
