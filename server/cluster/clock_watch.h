// Compares this node's wall clock with those of up to four other nodes. With three or more nodes,
// it confirms the time by the rules of ClockVote, and makes net::wall_time_us() follow it. A
// smaller cluster accepts a jump of its clock, and logs a warning.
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

// Returns the time that clients add durations to, or 0 while it is unconfirmed. Any thread.
TimeUs cluster_time_us(const ClockStatus& status);

// Builds the response to a Ping. Another node gets this machine's own clock, which is its vote. Any
// thread.
flatbuffers::Offset<protocol::Pong> make_pong(flatbuffers::FlatBufferBuilder& builder,
                                              const protocol::Ping& ping, bool to_node,
                                              const ClockStatus& status);

class ClockWatch {
 public:
  // `options` are those of `links`.
  ClockWatch(net::Loop& loop, NodeLinks& links, NodeLinksOptions options, ClockStatus& status);
  ClockWatch(const ClockWatch&) = delete;
  ClockWatch& operator=(const ClockWatch&) = delete;

  // `image` has the addresses that this node may use.
  void set_image(std::shared_ptr<const Image> image);

 private:
  struct Round {
    ClockVote vote;
    std::uint64_t began_ms = 0;
    std::size_t unanswered = 0;
    std::vector<NodeId> failed{};
  };

  bool can_vote() const { return image_ && image_->nodes.size() >= kMinClockVoters; }
  bool seeks_confirmation() const { return can_vote() && !agreed_us_; }
  void publish();
  std::vector<NodeId> choose_peers() const;
  void tick();
  void note_jump();
  void start_round();
  void ask(NodeId peer);
  void receive(NodeId peer, TimeUs sent_us, const Result<NodeFrame>& response);
  void hurry_round();
  void finish_round();
  void dispute();
  void report(TimeUs error_us);

  net::Loop& loop_;
  NodeLinks& links_;
  const NodeLinksOptions options_;
  ClockStatus& status_;
  std::unique_ptr<net::Loop::Timer> timer_;
  std::shared_ptr<const Image> image_;
  // Exists only until the clock is confirmed. Unlike `links_`, it reconnects quickly and reaches
  // nodes that are still starting, so the time is usually known before this node serves.
  std::unique_ptr<NodeLinks> probe_links_;
  std::shared_ptr<Round> round_;  // null between rounds; ends before `probe_links_` does
  TimeUs own_us_;                 // at the last tick
  std::optional<TimeUs> agreed_us_;
  // No node has been able to outvote this one. It relies on its clock until another node responds,
  // so that a cluster grows without a pause.
  bool relies_on_own_clock_ = false;
  std::size_t skipped_peers_ = 0;  // because they have not confirmed the clock
  std::uint64_t next_round_ms_ = 0;
  std::optional<std::uint64_t> wrong_since_ms_, untrusted_since_ms_;
};

}  // namespace andyx::server
