// One connection to another node, as NodeLinks keeps it: says who asks, and checks who answers. The
// thread of its loop.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "protocol/frame/abilities.h"
#include "protocol/link/request_link.h"
#include "server/cluster/node_links.h"

namespace andyx::auth {
struct ClusterSecret;
}

namespace andyx::server {

// What the other side has to be.
struct NodePin {
  NodeId node = 0;                // 0: any
  Uuid cluster_id;                // zero: any
  std::uint64_t incarnation = 0;  // or a newer one

  bool operator==(const NodePin&) const = default;
};

class NodeLink final : public link::RequestLink {
 public:
  class Owner {
   public:
    virtual void link_up(NodeLink& link) = 0;
    // It was up and is not any more, or an attempt to connect has failed.
    virtual void link_down(NodeLink& link, const Error& reason) = 0;
    virtual void link_pushed(NodeLink& link, NodeFrame frame) = 0;

   protected:
    ~Owner() = default;
  };

  // Connects at once. The owner outlives the link; a callback may end() it, not destroy it.
  NodeLink(net::Loop& loop, const NodeLinksOptions& options, net::Address address, NodePin pin,
           Owner& owner);

  NodeId node() const { return pin_.node; }
  const NodeHello& peer() const { return peer_; }  // while it is up
  std::uint32_t retransmissions() const { return up() ? connection().retransmissions() : 0; }

  // Another address, or a newer incarnation: connects to it without waiting for the back-off. What
  // was connected to another address, or does not fit the pin, is closed first.
  void repin(net::Address address, NodePin pin);

  // Returns kOverloaded unless one more request may be sent.
  Status check() const;
  // After check(). `id`: the frame's correlation id, from new_id().
  void call(std::uint64_t id, frame::OutFrame frame, std::uint32_t timeout_ms,
            NodeLinks::Done done);
  using RequestLink::new_id;
  bool can_tell() const;
  void tell(frame::OutFrame frame) { send(std::move(frame)); }  // while can_tell()

  // Closes for good; open calls are answered with `reason`. No events follow.
  void end(const Error& reason) { RequestLink::end(reason, 0); }

 private:
  frame::Body write_hello(flatbuffers::FlatBufferBuilder& builder) override;
  Status hello_answered(NodeFrame frame) override;
  Status check_peer() const;  // does it fit the pin?
  bool wants_proof() const override { return (peer_.abilities & kTakesSecret) != 0; }
  void proof_ended(const link::Proof& proof) override;
  void came_up() override;
  void look(bool received, bool sent) override;
  void pushed(NodeFrame frame) override { owner_.link_pushed(*this, std::move(frame)); }
  void went_down(const Error& reason) override;
  link::ReplyError error_of_open(const Error& reason, bool was_sent) const override;

  // During a rotation, the link proves the new secret without reconnecting, because the controller
  // takes a closed connection as a sign that its node has failed.
  void follow_rotation();
  void send_proof(const NodeLinks::Fill& fill);
  void note_secret(const std::shared_ptr<const auth::ClusterSecret>& shared);

  const NodeLinksOptions options_;
  NodePin pin_;
  Owner& owner_;
  NodeHello peer_;
  std::shared_ptr<const auth::ClusterSecret> secret_;  // that both sides have proved; null: none
  bool secrets_differ_ = false;           // The latest handshake failed for that reason.
  std::optional<link::Proof> new_proof_;  // in progress while the link is up
  std::uint64_t next_proof_ms_ = 0;
  std::uint32_t silent_looks_ = 0;  // in a row
};

}  // namespace andyx::server
