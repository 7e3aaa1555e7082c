// One request of a share consumer: it acknowledges messages on some partitions of this node, and
// acquires messages from some. It finishes when the acknowledgements are durable, and either it has
// messages or its wait is over.
//
// Thread: the session's loop. The caller must keep the object until it has finished or is
// cancelled.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <set>
#include <unordered_map>
#include <vector>

#include "protocol/net/loop.h"
#include "server/api/admission.h"
#include "server/broker/session/session.h"
#include "server/broker/subscription/acquisition.h"
#include "server/core/group/group_settings.h"
#include "server/core/subscription/stream_key.h"

namespace andyx::server {

struct Node;

// The streams of one share consumer on this node, one for each partition. A stream holds its
// messages until they are acknowledged or their lock expires. If it is closed, their deliveries
// have failed. Unlike native streams, these can be used through several connections, so the owner
// must close them.
//
// Threads: any core loop.
class ShareStreams {
 public:
  explicit ShareStreams(Node& node);

  StreamKey key_of(std::uint32_t number) const { return {id_, number}; }
  // Replaces a stream with this number whose subscription has been deleted.
  void add(std::uint32_t number, const Session::Stream& stream);
  void close(std::uint32_t number);
  // No stream is opened afterwards.
  void close_all();
  bool is_closed() const { return closed_; }
  // Returns true only for the first call with this code, so that retries do not fill the log.
  bool is_new_error(ErrorCode code);

 private:
  void close_at_partition(std::uint32_t number, const Session::Stream& stream) const;

  const std::uint64_t id_;
  std::atomic<bool> closed_{false};
  std::mutex mutex_;
  std::unordered_map<std::uint32_t, Session::Stream> streams_;
  std::set<ErrorCode> errors_;
};

struct SharedPartition {
  // kNotYours if the consumer does not hold all of the messages, in which case none was
  // acknowledged. After kNotMain or kTimedOut, the acknowledgements may have taken effect.
  Status acknowledged;
  // The batches and the ranges are ascending, and no batch is repeated.
  Acquired acquired;
};

struct ShareFetchResult {
  std::vector<SharedPartition> partitions;  // in the order of the calls to add()
  MemoryCharge memory;                      // for the batches
};

class ShareFetch : public std::enable_shared_from_this<ShareFetch> {
 public:
  struct Wanted {
    std::uint32_t partition = 0;
    std::uint32_t stream = 0;  // its number among the consumer's streams
    bool acquires = false;
    std::vector<RangeAnswer> answers{};  // they must not overlap
  };
  using Finished = std::move_only_function<void(ShareFetchResult)>;

  ShareFetch(const Admitted<Action::kGroupConsume>& admitted, const GroupSettings& settings,
             std::shared_ptr<ShareStreams> streams);

  // Adds a partition of the token's topic. Partitions get their turn in the order of these calls.
  // If the group has no subscription on the topic, it is created, and the wait ends when it exists.
  // If it cannot be created, the partition gets the error, and the wait continues.
  void add(const Admitted<Action::kFetch>& admitted, Wanted wanted);
  // Calls `finished` on this loop, possibly immediately. The limit on bytes is lowered to that of
  // the node, and further if memory is short.
  void start(AcquisitionLimits limits, std::uint32_t max_wait_ms, Finished finished);
  // Ends the request and destroys `finished` without calling it.
  void cancel();

 private:
  struct Part {
    std::size_t index = 0;  // in the result
    Session::Stream stream;
    StreamKey key;
    Position known_at = 0;
    std::vector<RangeAnswer> answers{};
  };
  struct Missing {
    std::shared_ptr<const Topic> topic;
    std::vector<std::size_t> parts;
  };

  Status open(const std::shared_ptr<const Topic>& topic, const Wanted& wanted, Part& part);
  void acknowledge(Part part);
  Status check_creation(const Topic& topic) const;
  void create_subscription(const Missing& missing);
  void log_failed_creation(const Topic& topic, const Error& error);
  void visit_next_loop();
  void end_wait();
  void finish_if_ready();

  CoreLoop& home_;
  const GroupKey group_;
  const std::shared_ptr<ShareStreams> streams_;
  const AcquisitionTerms terms_;
  std::vector<SharedPartition> results_;
  std::vector<Part> answering_;
  std::vector<Part> acquiring_;  // those that have not had their turn yet
  std::vector<Missing> missing_;
  std::shared_ptr<Acquisition> acquisition_;
  Finished finished_;
  std::unique_ptr<net::Loop::Timer> timer_;
  std::size_t unconfirmed_ = 0;  // partitions whose acknowledgements are not durable yet
  bool visiting_ = true;         // the loops are getting their first turn
  bool wait_over_ = false;
};

}  // namespace andyx::server
