// Compares this node's wall clock with those of up to four other nodes. With three or more nodes,
// it makes net::wall_time_us() follow the majority. Without a majority, the time that was agreed
// last keeps running. A smaller cluster accepts a jump of its clock, and logs a warning.
//
// Thread: the control loop. It must be destroyed before its links.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "server/base/clock_status.h"
#include "server/cluster/node_links.h"
#include "server/core/cluster/clock_vote.h"

namespace andyx::server {

// Builds the response to a Ping. Another node gets this machine's own clock, which is its vote. Any
// thread.
flatbuffers::Offset<protocol::Pong> make_pong(flatbuffers::FlatBufferBuilder& builder,
                                              const protocol::Ping& ping, bool to_node);

class ClockWatch {
 public:
  ClockWatch(net::Loop& loop, NodeLinks& links, NodeId self, ClockStatus& status);
  ClockWatch(const ClockWatch&) = delete;
  ClockWatch& operator=(const ClockWatch&) = delete;

  void set_image(std::shared_ptr<const Image> image);

 private:
  struct Round {
    ClockVote vote;
    std::size_t unanswered = 0;
    std::optional<TimeUs> agreed_elsewhere_us{};
  };

  bool can_vote() const { return image_ && image_->nodes.size() >= 3; }
  std::vector<NodeId> choose_peers() const;
  void tick();
  void start_round();
  void receive(TimeUs sent_us, const Result<NodeFrame>& response);
  void finish_round();
  void report(TimeUs error_us);

  net::Loop& loop_;
  NodeLinks& links_;
  const NodeId self_;
  ClockStatus& status_;
  std::unique_ptr<net::Loop::Timer> timer_;
  std::shared_ptr<const Image> image_;
  std::shared_ptr<Round> round_;  // null between rounds
  TimeUs own_us_;                 // at the last tick
  std::uint64_t trust_from_ms_, next_round_ms_ = 0;
  std::optional<std::uint64_t> wrong_since_ms_;
};

}  // namespace andyx::server
