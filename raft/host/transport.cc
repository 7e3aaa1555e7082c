#include "raft/host/transport.h"

#include <algorithm>
#include <utility>

#include "protocol/auth/cluster_secrets.h"
#include "protocol/net/certified.h"

namespace andyx::raft {
namespace {

constexpr std::uint32_t kKeepAliveMs = 1'000;
constexpr std::uint32_t kConnectTimeoutMs = 1'000;
constexpr std::uint64_t kMinBackoffMs = 20;
constexpr std::uint64_t kMaxBackoffMs = 500;
constexpr std::uint64_t kProvenMs = 1'000;  // open for so long: the next dial is eager again
constexpr std::uint64_t kSameRefusalMs = 10'000;
constexpr std::uint64_t kStrangerPauseMs = 60'000;
constexpr std::size_t kPeerProofBytes = 32;

std::string name(PeerId id) { return "peer " + std::to_string(id); }

}  // namespace

Transport::Transport(net::Loop& loop, PeerIdentity self, PeerBook& book, Events& events,
                     tls::Sides tls, PeerSecret secret)
    : loop_(loop),
      self_(std::move(self)),
      book_(book),
      events_(events),
      tls_(std::move(tls)),
      secret_(std::move(secret)),
      keep_alive_(loop.timer()),
      alive_(std::make_shared<Transport*>(this)) {
  keep_alive_->start(kKeepAliveMs, kKeepAliveMs, [this] {
    for (auto& [serial, link] : links_) link->keep_alive();
    close_revoked();
  });
}

Transport::~Transport() { *alive_ = nullptr; }

Result<std::uint16_t> Transport::listen(const net::Address& address) {
  auto claimed = net::claim_address(address);
  if (!claimed) return std::unexpected(claimed.error());
  claim_.emplace(std::move(*claimed));
  auto made = net::listen(
      loop_, claim_->address(),
      [this](std::unique_ptr<net::Connection> connection) { accepted(std::move(connection)); });
  if (!made) return std::unexpected(made.error());
  listener_ = std::move(*made);
  return listener_->port();
}

// ---- Peers ----

void Transport::add_peer(const PeerAddress& peer) {
  if (peer.id == self_.id || peer.id == kNone || is_storage_thread(peer.id)) return;
  if (!peers_.contains(peer.id) && peers_.size() >= limits::kMaxRaftPeers) {
    events_.log(LogLevel::kError,
                name(peer.id) + " is ignored because the limit of Raft peers has been reached");
    return;
  }
  Peer& entry = peers_[peer.id];
  entry.address = peer.address;
  entry.backoff_ms = 0;
  if (peer.id < self_.id || entry.link != nullptr || entry.pending != nullptr) return;
  entry.dialing.reset();
  dial(peer.id);
}

void Transport::remove_peer(PeerId peer) {
  const auto found = peers_.find(peer);
  if (found == peers_.end()) return;
  const auto links = {found->second.link, found->second.pending};
  peers_.erase(found);
  for (PeerLink* link : links) {
    if (link != nullptr) link->refuse({ErrorCode::kUnknownPeer, name(peer) + " was removed"});
  }
}

bool Transport::connected(PeerId peer) const {
  const auto found = peers_.find(peer);
  return found != peers_.end() && found->second.link != nullptr;
}

bool Transport::send(PeerId to, std::span<Message> messages) {
  return connected(to) && peers_.at(to).link->send(messages);
}

bool Transport::send_snapshot(PeerId to, const Message& message) {
  if (!connected(to)) return false;
  peers_.at(to).link->send_snapshot(next_transfer_++, message);
  return true;
}

// ---- Connections ----

void Transport::accepted(std::unique_ptr<net::Connection> connection) {
  const auto strangers = std::ranges::count_if(
      links_, [](const auto& link) { return link.second->phase() != PeerLink::Phase::kOpen; });
  if (strangers >= limits::kMaxRaftStrangers) return;
  if (tls_.server) connection = tls_.server->accept(loop_, std::move(connection));
  const auto serial = next_serial_++;
  links_[serial] =
      std::make_unique<PeerLink>(*this, writer_, serial, self_.id, kNone, std::move(connection));
}

void Transport::dial(PeerId id) {
  Peer& peer = peers_.at(id);
  peer.dialing = tls::connect(loop_, peer.address, kConnectTimeoutMs, tls_.client,
                              [this, id](auto made) { dialled(id, std::move(made)); });
}

void Transport::dialled(PeerId id, Result<std::unique_ptr<net::Connection>> made) {
  Peer& peer = peers_.at(id);
  if (!made) {
    if (made.error().code == ErrorCode::kNotEncrypted)
      log_refusal(id, made.error().code, name(id) + " at " + made.error().message);
    dial_later(id);
    return;
  }
  const auto serial = next_serial_++;
  auto link = std::make_unique<PeerLink>(*this, writer_, serial, self_.id, id, std::move(*made));
  peer.pending = link.get();
  Hello hello{.from = self_, .to = id};
  if (secret_.secrets) hello.nonce = challenges_[serial].nonce = new_peer_nonce();
  link->send_hello(hello);
  links_[serial] = std::move(link);
}

void Transport::dial_later(PeerId id) {
  Peer& peer = peers_.at(id);
  peer.backoff_ms = std::clamp(2 * peer.backoff_ms, kMinBackoffMs, kMaxBackoffMs);
  if (peer.redial == nullptr) peer.redial = loop_.timer();
  peer.redial->start(peer.backoff_ms, 0, [this, id] { dial(id); });
}

void Transport::on_link_closed(PeerLink& link, const Error& reason) {
  const auto serial = link.serial();
  challenges_.erase(serial);
  proved_.erase(serial);
  // Its own call is still running.
  loop_.at_end_of_turn([this, serial, alive = alive_] {
    if (*alive != nullptr) links_.erase(serial);
  });
  const PeerId id = link.peer().id != kNone ? link.peer().id : link.expected();
  const auto found = peers_.find(id);
  if (found == peers_.end()) return;
  Peer& peer = found->second;
  const bool was_open = peer.link == &link;
  if (was_open) {
    peer.link = nullptr;
    events_.log(LogLevel::kInfo, name(id) + " disconnected: " + reason.message);
    if (loop_.now_ms() - link.opened_ms >= kProvenMs) peer.backoff_ms = 0;
    events_.on_unreachable(id);
  }
  if (peer.pending == &link) {
    peer.pending = nullptr;
    if (reason.code == ErrorCode::kNotEncrypted)
      log_refusal(id, reason.code, name(id) + " rejected the connection: " + reason.message);
  }
  if (id > self_.id && peer.link == nullptr && peer.pending == nullptr) dial_later(id);
}

// A peer that has the new secret connects again at once.
void Transport::close_revoked() {
  std::vector<std::uint64_t> serials;
  for (const auto& [serial, secret] : proved_) {
    if (secret->is_revoked) serials.push_back(serial);
  }
  for (const std::uint64_t serial : serials) {
    proved_.erase(serial);
    if (PeerLink* const link = find(serial))
      link->refuse(
          {ErrorCode::kConnectionLost, "the cluster secret of this connection has expired"});
  }
}

// ---- Hello ----

Status Transport::check_hello(const PeerLink& link, const Hello& hello, bool is_reply) const {
  const PeerIdentity& from = hello.from;
  const std::string who = name(from.id) + " at " + link.address();
  if (tls_.required && !link.encrypted())
    return fail(ErrorCode::kNotEncrypted, who + " does not use TLS, but --require-tls is set",
                "Configure TLS on all nodes with --tls-cert and --tls-key.");
  if (hello.min_version > kPeerProtocolVersion || hello.max_version < kPeerProtocolVersion) {
    return fail(ErrorCode::kUnsupportedVersion,
                who + " supports peer protocol versions " + std::to_string(hello.min_version) +
                    " to " + std::to_string(hello.max_version) + ", but this peer uses version " +
                    std::to_string(kPeerProtocolVersion));
  }
  if (from.cluster_id != self_.cluster_id) {
    return fail(ErrorCode::kWrongCluster, who + " belongs to cluster '" + from.cluster_id +
                                              "', but this peer belongs to '" + self_.cluster_id +
                                              "'");
  }
  if (from.id == self_.id) {
    return fail(ErrorCode::kPeerConflict,
                who + " (disk '" + from.disk_id + "') has the same id as this peer");
  }
  if (!is_reply && hello.to != self_.id) {
    return fail(ErrorCode::kUnknownPeer,
                who + " expects " + name(hello.to) + ", but this is " + name(self_.id));
  }
  if (is_reply && from.id != link.expected()) {
    return fail(ErrorCode::kUnknownPeer, who + " responded instead of " + name(link.expected()));
  }
  const auto known = peers_.find(from.id);
  if (known == peers_.end()) return fail(ErrorCode::kUnknownPeer, who + " is unknown to this peer");
  if (!is_reply && from.id > self_.id) {
    return fail(ErrorCode::kPeerConflict,
                who + " opened the connection, but only the peer with the lower id may do so");
  }
  const auto disk = book_.disk_of(from.id);
  if (from.disk_id.empty() || from.disk_id.size() > limits::kMaxNameBytes ||
      from.disk_id.find_first_of(" \t\r\n") != std::string::npos) {
    return fail(ErrorCode::kBadArgument, who + " has an invalid disk id");
  }
  if (disk && *disk != from.disk_id) {
    return fail(ErrorCode::kPeerConflict, who + " has disk '" + from.disk_id +
                                              "', but is registered with disk '" + *disk + "'");
  }
  const PeerLink* const open = known->second.link;
  if (open != nullptr && open->peer().incarnation > from.incarnation) {
    return fail(ErrorCode::kPeerConflict, who + " is already connected with a later incarnation");
  }
  return {};
}

// One who has dialled is only asked to prove it: on_proof().
Status Transport::check_secret(const PeerLink& link, const Hello& hello, bool is_reply) {
  const std::string who = name(hello.from.id) + " at " + link.address();
  const bool tries = secret_.secrets && !(is_reply ? hello.proof : hello.nonce).empty();
  if (!tries) {
    if (!secret_.required || net::is_certified(secret_.names, link.certified_names())) return {};
    return fail(ErrorCode::kUnauthorized, who + " did not authenticate with the cluster secret",
                "Start all nodes with the same --cluster-secret-file.");
  }
  if (!is_reply) return {};
  const auto secrets = secret_.secrets->accepted();
  const std::size_t end =
      std::min(hello.proof.size(), auth::ClusterSecrets::kMaxAccepted * kPeerProofBytes);
  for (std::size_t at = 0; at < end; at += kPeerProofBytes) {
    for (const auto& secret : secrets) {
      const std::string expected =
          peer_proof(secret->text, ProofOf::kAnswerer, self_.cluster_id, self_.id, hello.from.id,
                     challenges_.at(link.serial()).nonce, hello.nonce);
      if (!auth::same_secret(hello.proof.substr(at, kPeerProofBytes), expected)) continue;
      proved_[link.serial()] = secret;
      return {};
    }
  }
  return fail(ErrorCode::kUnauthorized,
              who + " has a different cluster secret (--cluster-secret-file)",
              "Start all nodes with the same --cluster-secret-file.");
}

void Transport::refuse(PeerLink& link, PeerId peer, const Error& error) {
  log_refusal(peer, error.code, error.message);
  link.refuse(error);
}

void Transport::on_hello(PeerLink& link, const Hello& hello, bool is_reply) {
  auto checked = check_hello(link, hello, is_reply);
  if (checked) checked = check_secret(link, hello, is_reply);
  if (!checked) return refuse(link, hello.from.id, checked.error());
  // Its disk is remembered for good, so not before it has proved who it is.
  if (!is_reply && !hello.nonce.empty() && secret_.secrets) return challenge(link, hello);
  remember(link, hello, is_reply);
}

void Transport::remember(const PeerLink& link, const Hello& hello, bool is_reply) {
  book_.remember(
      hello.from.id, hello.from.disk_id,
      [&loop = loop_, alive = alive_, serial = link.serial(), hello, is_reply](Status stored) {
        loop.post([alive, serial, hello, is_reply, stored = std::move(stored)] {
          if (*alive != nullptr) {
            (*alive)->hello_remembered(serial, hello, is_reply, stored);
          }
        });
      });
}

void Transport::challenge(PeerLink& link, const Hello& hello) {
  const std::string nonce = new_peer_nonce();
  std::string proofs;
  for (const auto& secret : secret_.secrets->accepted()) {
    proofs += peer_proof(secret->text, ProofOf::kAnswerer, self_.cluster_id, hello.from.id,
                         self_.id, hello.nonce, nonce);
  }
  challenges_[link.serial()] = {.nonce = nonce, .hello = hello};
  link.send_reply({.from = self_, .nonce = nonce, .proof = proofs});
}

void Transport::on_proof(PeerLink& link, const std::string& proof) {
  const Challenge& challenge = challenges_.at(link.serial());
  const Hello hello = challenge.hello;
  const auto secrets = secret_.secrets->accepted();
  const auto proved = std::ranges::find_if(secrets, [&](const auto& secret) {
    return auth::same_secret(
        proof, peer_proof(secret->text, ProofOf::kDialler, self_.cluster_id, hello.from.id,
                          self_.id, hello.nonce, challenge.nonce));
  });
  if (proved == secrets.end()) {
    return refuse(link, hello.from.id,
                  {.code = ErrorCode::kUnauthorized,
                   .message = name(hello.from.id) + " at " + link.address() +
                              " has a different cluster secret (--cluster-secret-file)",
                   .specific_remedy = "Start all nodes with the same --cluster-secret-file."});
  }
  proved_[link.serial()] = *proved;
  // Others may have come meanwhile.
  if (auto checked = check_hello(link, hello, false); !checked)
    return refuse(link, hello.from.id, checked.error());
  remember(link, hello, false);
}

void Transport::hello_remembered(std::uint64_t serial, const Hello& hello, bool is_reply,
                                 Status stored) {
  PeerLink* const link = find(serial);
  if (link == nullptr || link->phase() != PeerLink::Phase::kChecking) return;
  if (!stored || !peers_.contains(hello.from.id)) {
    return refuse(*link, hello.from.id,
                  stored ? Error{ErrorCode::kUnknownPeer, name(hello.from.id) + " was removed"}
                         : stored.error());
  }
  const auto challenged = challenges_.find(serial);
  const auto proved = proved_.find(serial);
  if (is_reply && proved != proved_.end()) {
    link->send_proof(peer_proof(proved->second->text, ProofOf::kDialler, self_.cluster_id, self_.id,
                                hello.from.id, challenged->second.nonce, hello.nonce));
  }
  if (!is_reply && challenged == challenges_.end()) link->send_reply({.from = self_});
  open(*link, hello.from);
}

void Transport::open(PeerLink& link, const PeerIdentity& from) {
  Peer& peer = peers_.at(from.id);
  challenges_.erase(link.serial());
  PeerLink* const before = std::exchange(peer.link, &link);
  if (peer.pending == &link) peer.pending = nullptr;
  link.opened_ms = loop_.now_ms();
  link.accept(from);
  if (before != nullptr) {
    before->refuse({ErrorCode::kPeerConflict, "this connection was replaced by a newer one"});
    events_.on_unreachable(from.id);
  }
  events_.log(LogLevel::kInfo, name(from.id) + " connected: " + link.address());
}

PeerLink* Transport::find(std::uint64_t serial) {
  const auto found = links_.find(serial);
  return found == links_.end() ? nullptr : found->second.get();
}

// ---- What links tell ----

Status Transport::on_messages(PeerLink& link, std::vector<Message> messages) {
  auto taken = events_.on_messages(link.peer().id, std::move(messages));
  if (!taken) {
    log_refusal(link.peer().id, taken.error().code,
                name(link.peer().id) + " at " + link.address() + ": " + taken.error().message);
  }
  return taken;
}

Status Transport::on_snapshot(PeerLink& link, Message message) {
  std::vector<Message> one;
  one.push_back(std::move(message));
  return on_messages(link, std::move(one));
}

void Transport::on_snapshot_sent(PeerLink& link, bool failed) {
  events_.on_snapshot_sent(link.peer().id, failed);
}

void Transport::on_refused(PeerLink& link, const Error& error) {
  if (error.code == ErrorCode::kConnectionLost) return;  // close_revoked() on the other side
  const PeerId id = link.peer().id != kNone ? link.peer().id : link.expected();
  log_refusal(id, error.code,
              (id != kNone ? name(id) + " at " : "") + link.address() +
                  " rejected the connection: " + std::string(error.name()) + ": " + error.message +
                  ". " + std::string(error.remedy()));
  if (error.code == ErrorCode::kIdleTimeout) return;  // the connection, not this peer
  if (const auto found = peers_.find(id); found != peers_.end()) {
    found->second.backoff_ms = kMaxBackoffMs;
  }
}

void Transport::on_stranger(PeerLink& link, const Error& error) {
  const auto now = loop_.now_ms();
  if (now < log_stranger_ms_) return;
  log_stranger_ms_ = now + kStrangerPauseMs;
  events_.log(LogLevel::kWarn,
              link.address() + " is not a Raft peer and was rejected: " + error.message);
}

// Peers that are refused come again and again: the same line once in a while is enough.
void Transport::log_refusal(PeerId peer, ErrorCode code, const std::string& line) {
  const auto now = loop_.now_ms();
  const std::pair refusal(peer, code);
  if (refusal == last_refusal_ && now - last_refusal_ms_ < kSameRefusalMs) return;
  last_refusal_ = refusal;
  last_refusal_ms_ = now;
  events_.log(LogLevel::kWarn, line);
}

}  // namespace andyx::raft
