// The way of this node's proposals to the controller on another node. Control loop.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>

#include "server/cluster/metadata_peers.h"
#include "server/core/cluster/failure_timeout.h"
#include "server/metadata/controller.h"

namespace andyx::server {

class ControllerLink final : public ControllerPeer {
 public:
  // `links` may end after close(). `heard_ms`: when the controller was heard of, in ms of BOOTTIME;
  // 0: not yet.
  ControllerLink(NodeLinks& links, std::shared_ptr<MetadataPeers> peers,
                 const std::atomic<std::uint64_t>& heard_ms, FailureTimeout timeout)
      : links_(&links), peers_(std::move(peers)), heard_ms_(heard_ms), timeout_(timeout) {}

  // From here on everything is answered with kShuttingDown.
  void close() { links_ = nullptr; }

  void propose(NodeId to, const Uuid& command_id, std::vector<std::uint8_t> wish,
               Done done) override;
  bool nobody_leads() const override;

 private:
  NodeLinks* links_;
  std::shared_ptr<MetadataPeers> peers_;  // asked where the controller is not known
  const std::atomic<std::uint64_t>& heard_ms_;
  const FailureTimeout timeout_;
  const std::uint64_t made_ms_ = net::boottime_ns() / 1'000'000;
};

}  // namespace andyx::server
