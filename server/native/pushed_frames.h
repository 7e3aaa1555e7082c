// Frames that nobody asked for, to one connection: events of its session, and answers to the pulls
// of a replica. Written on the loop that has something to say, and brought to the connection's.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "protocol/frame/frame_writer.h"
#include "server/broker/replication/pull_sessions.h"
#include "server/broker/session/session_events.h"

namespace andyx::server {

class NativeDoor;

class PushedFrames final : public SessionEvents,
                           public ReplicaLink,
                           public std::enable_shared_from_this<PushedFrames> {
 public:
  PushedFrames(NativeDoor& door, std::uint64_t connection) : door_(door), connection_(connection) {}

  void deliver(std::uint32_t stream, Outgoing messages) override;
  void withdrawn(std::uint32_t stream, Withdrawal why,
                 std::span<const protocol::OffsetRange> ranges) override;
  void pause_changed(std::uint32_t stream, bool is_paused) override;
  void stream_ended(std::uint32_t stream, const Error& reason) override;
  void assigned(SubscriptionId subscription, std::uint64_t attach_epoch,
                std::span<const PartitionGrant> grants) override;
  void detached(SubscriptionId subscription, std::uint64_t attach_epoch,
                const Error& reason) override;
  void end(const Error& reason) override;

  void send(std::vector<frame::OutFrame> frames) override;
  bool takes_more() const override { return gate.open(); }

 private:
  template <typename Give>
  void bring(std::size_t bytes, Give give);
  // `stream`: whose messages it has.
  void push(frame::OutFrame frame, std::optional<std::uint32_t> stream = {});

  NativeDoor& door_;  // outlives the loops' threads
  const std::uint64_t connection_;
};

}  // namespace andyx::server
