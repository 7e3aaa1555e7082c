#include "server/cluster/metadata_peers.h"

#include <string>
#include <utility>

#include "server/metadata/controller_core.h"

namespace andyx::server {
namespace {

// Of one question: from a node that was the controller to the one that has become it, and on.
constexpr int kMaxRedirects = 3;

}  // namespace

struct MetadataPeers::Asking {
  NodeLinks::Fill fill;
  protocol::Body expected{};
  std::uint32_t timeout_ms = 0;
  NodeLinks::Done done;
  bool follow = false;     // kNotController says where to go
  NodeId next_node = 0;    // to be asked before `next`
  std::size_t tried = 0;   // of peers_, from current_ on
  bool from_list = false;  // the question under way
  int redirects = 0;
  Error last{ErrorCode::kUnreachable, "this node knows no other metadata node"};
};

std::shared_ptr<MetadataPeers> MetadataPeers::create(NodeLinks& links, NodeId self,
                                                     std::vector<net::Address> known) {
  std::shared_ptr<MetadataPeers> peers(new MetadataPeers(links, self));
  peers->know(std::move(known));
  return peers;
}

void MetadataPeers::know(std::vector<net::Address> known) {
  const bool asked = peers_.empty() || peers_.front().node == 0;
  known_.clear();
  for (auto& address : known) known_.push_back({.address = std::move(address)});
  if (!asked) return;
  peers_ = known_;
  current_ = 0;
}

bool MetadataPeers::askable(NodeId node) const {
  return node != 0 && node != self_ && nodes_.find(node) != nullptr;
}

void MetadataPeers::image_moved(const Image& image) {
  nodes_ = image.nodes;
  const NodeId last = current_ < peers_.size() ? peers_[current_].node : 0;
  // Before any metadata has arrived, the image has only the nodes that probes have found, which
  // need not include the controller.
  std::vector<Peer> peers = image.position == 0 ? known_ : std::vector<Peer>{};
  if (current_ >= peers.size()) current_ = 0;
  for (auto it = image.nodes.begin(); it != image.nodes.end(); ++it) {
    if (it->id == self_ || it->left_behind || (it->roles & kMetadataRole) == 0) continue;
    if (it->id == last) current_ = peers.size();
    peers.push_back({.node = it->id, .address = {}});
  }
  peers_ = peers.empty() ? known_ : std::move(peers);
}

void MetadataPeers::ask(const NodeLinks::Fill& fill, protocol::Body expected,
                        std::uint32_t timeout_ms, NodeLinks::Done done) {
  start(0, false, fill, expected, timeout_ms, std::move(done));
}

void MetadataPeers::ask_controller(NodeId first, const NodeLinks::Fill& fill,
                                   protocol::Body expected, std::uint32_t timeout_ms,
                                   NodeLinks::Done done) {
  start(first, true, fill, expected, timeout_ms, std::move(done));
}

void MetadataPeers::start(NodeId first, bool follow, const NodeLinks::Fill& fill,
                          protocol::Body expected, std::uint32_t timeout_ms, NodeLinks::Done done) {
  auto asking = std::make_shared<Asking>();
  asking->fill = fill;
  asking->expected = expected;
  asking->timeout_ms = timeout_ms;
  asking->done = std::move(done);
  asking->follow = follow;
  asking->next_node = askable(first) ? first : 0;
  try_one(std::move(asking));
}

void MetadataPeers::try_one(std::shared_ptr<Asking> asking) {
  if (links_ == nullptr)
    return asking->done(fail(ErrorCode::kShuttingDown, "this node is shutting down"));
  Peer peer;
  asking->from_list = asking->next_node == 0;
  if (asking->from_list) {
    if (asking->tried >= peers_.size()) return asking->done(std::unexpected(asking->last));
    peer = peers_[(current_ + asking->tried++) % peers_.size()];
  } else {
    peer.node = std::exchange(asking->next_node, 0);
  }
  auto done = [self = shared_from_this(), asking](Result<NodeFrame> answer) mutable {
    self->answered(std::move(asking), std::move(answer));
  };
  if (peer.node != 0) {
    links_->call(peer.node, asking->fill, asking->timeout_ms, std::move(done));
  } else {
    links_->call(peer.address, asking->fill, asking->timeout_ms, std::move(done));
  }
}

void MetadataPeers::answered(std::shared_ptr<Asking> asking, Result<NodeFrame> answer) {
  if (answer && answer->frame->body_type() == asking->expected) {
    if (asking->from_list && !peers_.empty())
      current_ = (current_ + asking->tried - 1) % peers_.size();
    return asking->done(std::move(answer));
  }
  if (links_ == nullptr)
    return asking->done(fail(ErrorCode::kShuttingDown, "this node is shutting down"));
  Error error;
  if (answer) {
    error = {ErrorCode::kBadFrame, std::string("the response has type ") +
                                       protocol::EnumNameBody(answer->frame->body_type()) +
                                       ", expected " + protocol::EnumNameBody(asking->expected)};
  } else {
    error = answer.error();
  }
  if (asking->follow && error.code == ErrorCode::kNotController && askable(error.node) &&
      asking->redirects < kMaxRedirects) {
    ++asking->redirects;
    asking->next_node = error.node;
  }
  // A transient error gives way to any other.
  if (is_transient(asking->last.code)) asking->last = std::move(error);
  try_one(std::move(asking));
}

}  // namespace andyx::server
