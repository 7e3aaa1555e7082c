// The state of one call, for ask.h. It has no template, so that each type of call adds little code.
//
// Thread: the calling loop. The attempt in flight, or the timer of the next one, keeps it alive.
#pragma once

#include <cstdint>
#include <memory>

#include "protocol/base/ids.h"
#include "server/broker/calls/call_type.h"
#include "server/broker/loop/core_loop.h"

namespace andyx::server {

// Selects the node again for each attempt.
struct CallTarget {
  enum class Kind : std::uint8_t { kNode, kMain, kCoordinator, kController };

  Kind kind = Kind::kNode;
  NodeId node = 0;
  TopicId topic = 0;
  std::uint32_t partition = 0;
};

class PendingCall : public std::enable_shared_from_this<PendingCall> {
 public:
  static void start(std::unique_ptr<PendingCall> call, const CallTarget& target);
  // It is inline, because libraries with RTTI derive from this class, and need its type
  // information.
  virtual ~PendingCall() = default;

 protected:
  // Returns the outcome of an attempt on this node to the calling loop, from any thread.
  class LocalOutcome {
   public:
    explicit LocalOutcome(std::shared_ptr<PendingCall> call);
    LocalOutcome(LocalOutcome&& other) noexcept;
    ~LocalOutcome();
    void send(Status status);

   private:
    void deliver(Status status, bool yields);

    std::shared_ptr<PendingCall> call_;  // null after send()
  };

  PendingCall(CoreLoop& here, const CallRules& rules);

  // serve() and read() keep the response, which finish() passes on if `status` is good.
  virtual void serve(CoreLoop& here, LocalOutcome outcome) = 0;
  virtual frame::Body write(flatbuffers::FlatBufferBuilder& builder) const = 0;
  virtual Status read(const protocol::Frame& frame) = 0;
  virtual void finish(Status status) = 0;

 private:
  enum class Step : std::uint8_t { kAwaitMetadata, kRequest };

  Result<NodeId> find_node() const;
  Status check_node(NodeId node) const;
  void attempt();
  void send(NodeId node, Step step);
  void receive(NodeId node, Step step, const Result<const protocol::Frame*>& response);
  void end_remote_attempt(NodeId node, Error error, bool may_have_run);
  void end_attempt(Status status);

  CoreLoop& here_;
  const CallRules rules_;
  const std::uint64_t retry_until_ms_;
  CallTarget target_;
  std::uint64_t expires_ms_ = 0;  // of the frame in flight
  bool is_finished_ = false;
};

// Returns whether a call that is not repeatable may have run, or may still run, despite this error.
bool has_unknown_outcome(const Error& error);

}  // namespace andyx::server
