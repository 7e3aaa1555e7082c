#include "server/cluster/node_link.h"

#include <algorithm>

#include "protocol/auth/cluster_proof.h"
#include "protocol/base/limits.h"
#include "protocol/frame/protocol_version.h"

namespace andyx::server {
namespace {

// Looks without anything received. Looks, not time: after a pause of this process the first one
// comes before what was received meanwhile.
constexpr std::uint32_t kSilentLooks = 3;
constexpr std::uint32_t kProofIntervalMs = 2'000;  // while the other node lacks the current secret
constexpr std::uint32_t kProofTimeoutMs = 5'000;

// A refusal that is meant for us, and not a trouble on the way.
bool is_refusal(ErrorCode code) {
  return code == ErrorCode::kWrongCluster || code == ErrorCode::kNodeConflict ||
         code == ErrorCode::kUnsupportedVersion || code == ErrorCode::kUnauthorized;
}

}  // namespace

NodeLink::NodeLink(net::Loop& loop, const NodeLinksOptions& options, net::Address address,
                   NodePin pin, Owner& owner)
    : RequestLink(loop, std::move(address),
                  {.patience_ms = options.connect_timeout_ms,
                   .backoff_min_ms = options.backoff_min_ms,
                   .backoff_max_ms = options.backoff_max_ms,
                   .seed = options.incarnation ^ (std::uint64_t{options.self} << 32) ^ pin.node,
                   .tls = options.tls,
                   .credentials = options.credentials}),
      options_(options),
      pin_(std::move(pin)),
      owner_(owner) {
  connect();
}

// ---- Connecting ----

frame::Body NodeLink::write_hello(flatbuffers::FlatBufferBuilder& builder) {
  const auto name = builder.CreateString("andyx-node");
  const auto version = builder.CreateString(ANDYX_VERSION);
  const auto cluster =
      builder.CreateString(pin_.cluster_id.is_zero() ? std::string{} : pin_.cluster_id.text());
  const auto hello = protocol::CreateHello(
      builder, frame::kProtocolVersion, frame::kProtocolVersion, name, version, cluster, 0, 0,
      options_.self, options_.incarnation, false, 0,
      options_.metadata_group ? options_.metadata_group() : 0, false, options_.probe);
  return {static_cast<std::uint8_t>(protocol::Body::Hello), hello.Union()};
}

Status NodeLink::hello_answered(NodeFrame frame) {
  secret_ = nullptr;
  secrets_differ_ = false;
  if (const auto* refused = frame.frame->body_as_ErrorReply()) {
    Error error = link::error_of(*refused);
    error.message = address().text() + " rejected the connection: " + error.message;
    return std::unexpected(std::move(error));
  }
  const auto* hello = frame.frame->body_as_HelloReply();
  if (hello == nullptr || hello->version() > frame::kProtocolVersion) {
    return fail(ErrorCode::kUnsupportedVersion,
                address().text() +
                    ": the response to Hello is invalid or has a protocol version above " +
                    std::to_string(frame::kProtocolVersion));
  }
  peer_ = {.cluster_id = hello->cluster_id() == nullptr ? "" : hello->cluster_id()->str(),
           .node = hello->node_id(),
           .incarnation = hello->incarnation(),
           .abilities = hello->abilities(),
           .server_version = flatbuffers::GetString(hello->server_version())};
  if (options_.must_prove && options_.credentials && !wants_proof()) {
    return fail(ErrorCode::kUnauthorized,
                address().text() + " is not configured with a cluster secret",
                "Start all nodes with the same --cluster-secret-file.");
  }
  return check_peer();
}

Status NodeLink::check_peer() const {
  if (!pin_.cluster_id.is_zero() && peer_.cluster_id != pin_.cluster_id.text()) {
    return fail(ErrorCode::kWrongCluster,
                address().text() + " belongs to cluster " + peer_.cluster_id +
                    ", but this node belongs to cluster " + pin_.cluster_id.text());
  }
  if (pin_.node == 0) return {};
  // Whoever is there: the node that is meant cannot be reached there. Nobody has refused us.
  if (peer_.node != pin_.node) {
    return fail(ErrorCode::kUnreachable, address().text() + " is node " +
                                             std::to_string(peer_.node) + ", not node " +
                                             std::to_string(pin_.node));
  }
  if (peer_.incarnation < pin_.incarnation) {
    return fail(ErrorCode::kUnreachable, address().text() + ": node " + std::to_string(pin_.node) +
                                             " responded with incarnation " +
                                             std::to_string(peer_.incarnation) +
                                             ", which is older than the current incarnation " +
                                             std::to_string(pin_.incarnation));
  }
  return {};
}

void NodeLink::came_up() {
  silent_looks_ = 0;
  look_every(options_.keep_alive_ms);
  if (!ended()) owner_.link_up(*this);
}

void NodeLink::repin(net::Address to, NodePin pin) {
  if (ended()) return;
  const bool moved = to.host != address().host || to.port != address().port;
  const bool restarted = pin.incarnation > pin_.incarnation;
  set_address(std::move(to));
  pin_ = std::move(pin);
  if (moved && state() == State::kConnecting) return connect();  // gives the attempt up
  if (moved && (state() == State::kHello || up())) {
    lost({ErrorCode::kConnectionLost,
          "node " + std::to_string(pin_.node) + " has moved to " + address().text()});
  } else if (up()) {
    if (auto fits = check_peer(); !fits) lost(fits.error());
  }
  if ((state() != State::kWaiting && state() != State::kDown) || !(moved || restarted)) return;
  forget_failures();
  connect();
}

void NodeLink::look(bool received, bool sent) {
  silent_looks_ = received ? 0 : silent_looks_ + 1;
  if (silent_looks_ >= kSilentLooks)
    return lost_in_silence(std::uint64_t{silent_looks_} * options_.keep_alive_ms);
  if (silent_looks_ > 0 || !sent) send_ping();
  if (secret_ && up()) follow_rotation();
}

void NodeLink::went_down(const Error& reason) {
  connect_again();
  owner_.link_down(*this, reason);
}

link::ReplyError NodeLink::error_of_open(const Error& reason, bool was_sent) const {
  if (ended()) return reason;
  if (was_sent) return Error{ErrorCode::kConnectionLost, reason.message};
  Error not_sent = reason;
  // A member that restarts during a rotation waits until the files agree. Only the links of members
  // have a metadata group, so a new node with a wrong secret still gives up.
  const bool awaits_secret = secrets_differ_ && options_.metadata_group && !options_.probe;
  if (!is_refusal(reason.code) || awaits_secret) not_sent.code = ErrorCode::kUnreachable;
  return not_sent;
}

// ---- The cluster secret ----

void NodeLink::proof_ended(const link::Proof& proof) {
  const auto& prover = proof.cluster();
  if (!prover) return;
  secret_ = prover->shared();
  secrets_differ_ = prover->was_rejected();
  if (secret_ || secrets_differ_) note_secret(secret_);
}

void NodeLink::note_secret(const std::shared_ptr<const auth::ClusterSecret>& shared) {
  // A probe has a substitute id, and a node that is starting also probes its own address.
  const bool is_self =
      options_.probe ? peer_.incarnation == options_.incarnation : peer_.node == options_.self;
  if (!is_self)
    options_.credentials->cluster_secrets->note_node(peer_.node, shared, net::boottime_ms());
}

void NodeLink::follow_rotation() {
  if (secret_->is_revoked)
    return lost({ErrorCode::kConnectionLost,
                 address().text() + ": the cluster secret of this connection has expired"});
  if (new_proof_ || loop().now_ms() < next_proof_ms_ ||
      secret_ == options_.credentials->cluster_secrets->current())
    return;
  next_proof_ms_ = loop().now_ms() + kProofIntervalMs;
  new_proof_.emplace(*options_.credentials);
  send_proof([this](auto& builder) { return new_proof_->write_first(builder); });
}

// After a failure, the link keeps its secret and tries again.
void NodeLink::send_proof(const NodeLinks::Fill& fill) {
  const std::uint64_t id = new_id();
  submit(id, writer().write(id, fill), kProofTimeoutMs, [this](Result<NodeFrame> reply) {
    if (!reply) return new_proof_.reset();
    const auto next = new_proof_->answered(*reply->frame);
    if (next && *next)
      return send_proof([&](auto& builder) { return link::Proof::write_next(builder, **next); });
    if (next) proof_ended(*new_proof_);
    new_proof_.reset();
  });
}

// ---- Requests ----

Status NodeLink::check() const {
  if (open_requests() < limits::kMaxNodeLinkCalls &&
      unsent_bytes() < limits::kMaxNodeLinkQueuedBytes)
    return {};
  return fail(ErrorCode::kOverloaded, address().text() + ": " + std::to_string(open_requests()) +
                                          " requests are in flight and " +
                                          std::to_string(unsent_bytes()) +
                                          " bytes are waiting to be sent");
}

void NodeLink::call(std::uint64_t id, frame::OutFrame frame, std::uint32_t timeout_ms,
                    NodeLinks::Done done) {
  submit(id, std::move(frame), std::max(timeout_ms, 1u), std::move(done));
}

bool NodeLink::can_tell() const {
  return up() && connection().queued_bytes() < limits::kMaxNodeLinkQueuedBytes;
}

}  // namespace andyx::server
