// Events of a session that nobody waits for.
#pragma once

#include "server/broker/session/session_events.h"

namespace andyx::server::test {

class NobodyListens final : public SessionEvents {
 public:
  void deliver(std::uint32_t, Outgoing) override {}
  void withdrawn(std::uint32_t, Withdrawal /*why*/,
                 std::span<const protocol::OffsetRange>) override {}
  void stream_ended(std::uint32_t, const Error&) override {}
  void assigned(SubscriptionId, std::uint64_t, std::span<const PartitionGrant>) override {}
  void detached(SubscriptionId, std::uint64_t, const Error&) override {}
  void end(const Error&) override {}
};

}  // namespace andyx::server::test
