// A connection that speaks the native protocol, of a client or of another node: its hello, the
// requests that it has in flight, its end. What it has open is its Session's; requests go to their
// handlers (requests.h). Owned by its NativeDoor, on that loop's thread.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "protocol/base/ids.h"
#include "protocol/link/frame_connection.h"
#include "server/base/memory_budget.h"
#include "server/broker/memory/connection_memory.h"
#include "server/broker/session/session.h"
#include "server/native/pushed_frames.h"
#include "server/native/relay.h"
#include "server/native/reply.h"

namespace andyx::server {

// A connection that goes to another loop, with the request that it is to begin with.
struct MovingConnection {
  net::LooseConnection socket;
  std::string client_name;
  Speaker speaker;
  SharedBytes frame;
  NodeId node_id = 0;  // 0: it is a client's
  std::uint64_t incarnation = 0;
  bool has_proved_node = false;
  std::unordered_set<std::string> reported;  // what has been logged about it
};

class ClientConnection final : public link::FrameHandler, private ConnectionMemory::Owner {
 public:
  ClientConnection(NativeDoor& door, std::uint64_t id, std::unique_ptr<net::Connection> connection);
  ~ClientConnection() override;

  Session& session() { return session_; }
  NativeDoor& door() { return door_; }

  // `node_id` 0: a client. The incarnation is that of the node.
  void hello_done(std::string client_name, NodeId node_id, std::uint64_t incarnation);
  // Who speaks may have become known.
  void bound_frames();
  // To another replica's node, whose pulls come over this connection.
  const std::shared_ptr<PushedFrames>& pushed_frames() const { return pushed_; }
  // From here on its frames are passed on to the nodes that they are for.
  void begin_relay();
  void relay_lost_node();  // after this turn of the loop it lets go of that connection
  void relay_congestion_changed() { throttle(); }
  void relay_answered() { end_when_answered(); }
  void answer(std::optional<frame::OutFrame> frame, const Charge& charge);
  void push(frame::OutFrame frame);
  void deliver(std::uint32_t stream, frame::OutFrame frame);  // messages
  void close(Error reason);                                   // after the queue is sent
  void close_with_error(Error reason);                        // the same, after an error frame
  // Once a second: hello overdue, or silent for too long. A connection with consumers may be silent
  // for limits::kConsumerSessionMs only: what they hold goes to others then.
  void check_idle(std::uint64_t now_ms, std::uint32_t idle_timeout_ms);

  void try_resume();
  // Moves to the loop of its partitions, which destroys this object unless the move fails.
  void move_to(CoreLoop& owner);
  // As it came from another loop.
  void arrived(MovingConnection moved);
  bool encrypted() const { return connection_->encrypted(); }
  std::vector<net::CertifiedName> certified_names() const { return connection_->certified_names(); }

  void on_frame(link::FrameConnection& connection, SharedBytes frame) override;
  std::size_t receive_allowance() const override { return memory_.receive_allowance(); }
  void on_read_end(link::FrameConnection& connection) override;
  void on_writable(link::FrameConnection& connection) override;
  void on_stream_error(link::FrameConnection& connection, const Error& error) override;
  bool on_peer_ended(link::FrameConnection& connection) override;
  void on_closed(link::FrameConnection& connection, const Error& reason) override;

 private:
  CoreLoop* better_loop(const protocol::Frame& root);
  CoreLoop* loop_of_first_fetch(const protocol::ReplicaFetch& fetch);
  bool may_move() const;
  void dispatch(const protocol::Frame& root, SharedBytes frame);
  bool must_hold(const protocol::Frame& root, std::size_t bytes);
  void handle(const protocol::Frame& root, SharedBytes frame);
  void authenticate(const protocol::Frame& root, SharedBytes frame);
  bool is_known() const;
  void pass_on(const protocol::Frame& root, SharedBytes frame);
  bool over_budget() const;
  bool owes_answers() const;
  void end_when_answered();
  void throttle();
  bool is_held_up() const;
  void keep_alive();
  void tell_of_quota();
  void push_pong(std::uint64_t slowed_ms, const std::string& slowed_by);
  bool is_late(const protocol::Frame& root, const SharedBytes& frame);
  void begin_late();
  void send(frame::OutFrame frame);
  bool takes_nothing(std::uint64_t now_ms);
  void check_memory() override;
  void evict(const Error& reason, bool can_send) override;
  void report_input();
  void report_proxied();
  void set_congested(bool congested);

  NativeDoor& door_;
  CoreLoop& loop_;
  std::unique_ptr<link::FrameConnection> connection_;
  const std::shared_ptr<PushedFrames> pushed_;
  Session session_;
  ConnectionMemory memory_;
  std::string client_name_;
  std::unique_ptr<Relay> relay_;  // null: this node answers itself
  std::uint64_t opened_ms_;
  std::uint64_t ended_ms_ = 0;        // the client has ended its side; 0: it has not
  std::uint64_t stuck_since_ms_ = 0;  // nothing of what is queued could be sent since
  std::size_t queued_bytes_ = 0;      // at the last look
  std::uint64_t told_of_quota_ms_ = 0;
  std::uint64_t keep_alive_ms_ = 0;  // when the next one is due; 0: the connection is not held up
  std::uint64_t resumed_ms_ = 0;
  // The loop of the partition that it has produced to so often in a row.
  CoreLoop* produces_to_ = nullptr;
  std::uint32_t in_a_row_ = 0;
  bool had_long_run_ = false, has_fetched_ = false;
  SharedBytes first_elsewhere_;  // while it moves: the request to begin with
  struct Late {
    SharedBytes frame;
    const protocol::Frame* root = nullptr;
    MemoryCharge charge;
  };
  std::deque<Late> late_;  // requests that wait for a quota, in their order
  // A request that waits for memory. Nothing is read meanwhile.
  SharedBytes held_;
  const protocol::Frame* held_root_ = nullptr;
  // The last request in `late_` did not fit into the memory for throttled requests.
  bool late_keeps_reservation_ = false;
  bool send_queue_full_ = false;
  std::uint32_t requests_in_flight_ = 0;
  std::size_t bytes_in_flight_ = 0;
  bool hello_done_ = false;
  bool closing_ = false;
  bool paused_ = false;
};

}  // namespace andyx::server
