// The connection of a client to one node, up while somebody uses it. Beside the answers to requests
// it hands on what the node pushes to streams and attachments. The client's thread only; lives as
// long as the client.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "andyx/client.h"
#include "clients/cpp/src/cluster_clock.h"
#include "frame_generated.h"
#include "protocol/base/ids.h"
#include "protocol/frame/frame_writer.h"
#include "protocol/link/request_link.h"

namespace andyx::client {

class NodeLink;

struct LinkOptions {
  std::string client_name, cluster_id;
  std::uint32_t connect_timeout_ms = 5'000;  // at most ping_timeout_ms counts
  std::uint32_t ping_timeout_ms = 3'000;     // a node that is asked and silent for so long is lost
  std::uint32_t doubt_ms = 1'000;            // and doubted before
  std::uint32_t backoff_min_ms = 20, backoff_max_ms = 1'000;
  std::uint64_t seed = 1;
  bool front_door = false;             // the node is asked to pass on what is for others
  std::shared_ptr<tls::Client> tls{};  // null: without
  std::shared_ptr<const link::Credentials> credentials{};  // null: nobody says who speaks
  std::function<void(const Slowed&)> on_slowed{};          // empty: nobody wants to know
  net::OpenEnd open{};  // to a server within this process; empty: connects to its address
  std::shared_ptr<ClusterClock> clock{};  // learns the nodes' time; may be null
};

// Who wants the link to be up. A link without users does not reconnect.
class LinkUser {
 public:
  virtual void link_up(NodeLink& link) = 0;
  // It was up and is not any more, or an attempt to connect has failed.
  virtual void link_down(NodeLink& link, const Error& reason) = 0;
  // It is up, and silent(): told again and again while it stays so.
  virtual void link_silent(NodeLink& link) = 0;
  // A quota makes us wait: what is under way there is late, not lost.
  virtual void link_slowed(NodeLink&) {}

 protected:
  ~LinkUser() = default;
};

// Who gets what the server pushes on a stream.
class StreamSink {
 public:
  virtual void deliver(std::uint32_t stream, const SharedBytes& frame,
                       const protocol::Deliver& body) = 0;
  virtual void stream_closed(std::uint32_t stream, const Error& error) = 0;

 protected:
  ~StreamSink() = default;
};

// Who gets what the coordinator says of an attachment.
class AttachmentSink {
 public:
  virtual void assigned(const protocol::Assigned& body) = 0;
  virtual void detached(const Error& error) = 0;

 protected:
  ~AttachmentSink() = default;
};

using link::error_of;
using link::OnReply;
using link::Reply;
using link::ReplyError;
using link::ReplyFrame;
using Fill = std::function<frame::Body(flatbuffers::FlatBufferBuilder&)>;

// The table of a request, as FrameWriter wants it.
template <typename Table>
frame::Body body_of(protocol::Body type, flatbuffers::Offset<Table> table) {
  return {static_cast<std::uint8_t>(type), table.Union()};
}

class NodeLink final : public link::RequestLink {
 public:
  NodeLink(net::Loop& loop, net::Address address, const LinkOptions& options);

  const std::optional<Error>& last_failure() const { return last_failure_; }
  // Something is expected, and nothing has come for doubt_ms, no pong either.
  bool silent() const { return up() && silent_ms_ >= options_.doubt_ms; }
  const protocol::HelloReply* hello() const {
    return hello_.frame ? hello_.frame->body_as_HelloReply() : nullptr;
  }
  NodeId node() const { return hello() != nullptr ? hello()->node_id() : 0; }  // 0: not known
  // From now on every other cluster is refused, with kWrongCluster.
  void pin_cluster(const std::string& id) { options_.cluster_id = id; }

  void add_user(LinkUser* user);  // connects, where it does not yet; idempotent
  void remove_user(LinkUser* user);
  // From now on, over reconnects: somebody has a place that the server takes from the silent.
  void ping_at_least_every(std::uint32_t ms);

  // While up. `reply` is called once, from the loop: kConnectionLost when the link goes down first.
  void call(const Fill& fill, OnReply reply);
  using FillBatch = std::function<frame::Body(
      flatbuffers::FlatBufferBuilder&, flatbuffers::Offset<flatbuffers::Vector<std::uint8_t>>)>;
  void call_with_payload(SharedBytes payload, const FillBatch& fill, OnReply reply);
  void tell(const Fill& fill);  // nothing comes back

  void add_stream(std::uint32_t stream, StreamSink* sink) { streams_[stream] = sink; }
  void remove_stream(std::uint32_t stream) { streams_.erase(stream); }

  void add_attachment(std::uint32_t subscription, std::uint64_t epoch, AttachmentSink* sink) {
    attachments_[{subscription, epoch}] = sink;
  }
  void remove_attachment(std::uint32_t subscription, std::uint64_t epoch) {
    attachments_.erase({subscription, epoch});
  }
  void ping();  // while up; a sign of life

  // Closes for good; open requests fail with `reason`.
  void shut_down(const Error& reason);

 private:
  frame::Body write_hello(flatbuffers::FlatBufferBuilder& builder) override;
  Status hello_answered(ReplyFrame frame) override;
  Status check_cluster(const protocol::HelloReply& answer) const;
  bool wants_proof() const override { return hello() != nullptr; }
  void came_up() override;
  void arm_keep_alive();
  void look(bool received, bool sent) override;
  bool is_waiting() const;
  void went_down(const Error& reason) override;
  ReplyError error_of_open(const Error& reason, bool was_sent) const override;

  void submit_if_up(std::uint64_t id, frame::OutFrame frame, OnReply reply);
  void pushed(ReplyFrame frame) override;
  void ponged(std::uint64_t id, const protocol::Pong& pong) override;
  AttachmentSink* attachment_sink(std::uint32_t subscription, std::uint64_t epoch) const;
  template <typename Notify>
  void for_each_user(Notify notify);

  LinkOptions options_;
  std::optional<Error> last_failure_;
  ReplyFrame hello_;
  std::uint64_t idle_timeout_ms_ = limits::kIdleTimeoutMs;
  std::uint64_t ping_every_ms_ = limits::kKeepAliveIntervalMs;
  std::uint64_t look_every_ms_ = 0;
  std::size_t unsent_bytes_ = 0;  // at the last look
  std::uint64_t pinged_ms_ = 0;   // when the last ping was sent
  std::uint64_t ping_id_ = 0;     // of that ping
  ClusterClock::Reading asked_;   // when that ping or the hello was sent
  // While something is waited for. Counted in looks, not by the clock: a program that was stopped
  // itself for a while has answers waiting in its socket.
  std::uint64_t silent_ms_ = 0;

  std::unordered_map<std::uint32_t, StreamSink*> streams_;
  std::map<std::pair<std::uint32_t, std::uint64_t>, AttachmentSink*>
      attachments_;  // by subscription and attach epoch
  std::vector<LinkUser*> users_;
};

inline NodeLink* answered_by(const ReplyFrame& reply) { return static_cast<NodeLink*>(reply.link); }

}  // namespace andyx::client
