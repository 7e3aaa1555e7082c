#include "server/native/starting_door.h"

#include <optional>
#include <string>
#include <utility>

#include "protocol/auth/cluster_proof.h"
#include "protocol/base/try.h"
#include "protocol/frame/abilities.h"
#include "protocol/frame/frame_verify.h"
#include "protocol/frame/protocol_version.h"
#include "protocol/link/frame_connection.h"
#include "protocol/net/certified.h"
#include "server/base/log.h"
#include "server/broker/loop/node.h"
#include "server/broker/session/authentication.h"
#include "server/cluster/clock_watch.h"
#include "server/cluster/introductions.h"
#include "server/native/reply.h"
#include "server/native/version_check.h"

namespace andyx::server {
namespace {

constexpr std::size_t kMaxCallers = 256;
constexpr std::size_t kMaxProbeFrameBytes = 256 * limits::kKiB;
constexpr std::uint32_t kRefusalLingerMs = 1'000;
constexpr std::uint64_t kSecretLookMs = 1'000;

std::unexpected<Error> not_authenticated() {
  return fail(ErrorCode::kUnauthorized, "the caller has not authenticated as a node",
              "Start all nodes with the same --cluster-secret-file.");
}

}  // namespace

class StartingDoor::Caller final : public link::FrameHandler {
 public:
  Caller(StartingDoor& door, std::uint64_t id, std::unique_ptr<net::Connection> connection)
      : door_(door), id_(id), connection_(std::move(connection), *this, kMaxProbeFrameBytes) {}

 private:
  void on_frame(link::FrameConnection&, SharedBytes bytes) override {
    const auto root = frame::verify_frame(bytes.span());
    const Status handled = root ? handle(**root) : std::unexpected(root.error());
    if (handled) return;
    connection_.send(error_frame(root ? (*root)->correlation_id() : 0, handled.error()));
    connection_.close(kRefusalLingerMs, handled.error());
  }
  void on_read_end(link::FrameConnection&) override {}
  void on_writable(link::FrameConnection&) override { connection_.resume_reading(); }
  void on_closed(link::FrameConnection&, const Error&) override { door_.callers_.erase(id_); }

  template <typename Fill>
  Status respond(const protocol::Frame& request, protocol::Body type, Fill fill) {
    const auto write = [&](flatbuffers::FlatBufferBuilder& builder) {
      return frame::Body{static_cast<std::uint8_t>(type), fill(builder).Union()};
    };
    if (!connection_.send(frame_writer().write(request.correlation_id(), write)))
      connection_.pause_reading();
    return {};
  }

  Status handle(const protocol::Frame& root) {
    if (const auto* hello = root.body_as_Hello()) {
      ANDYX_TRY(check_protocol_versions(hello->min_version(), hello->max_version()));
      if (hello->probe()) return greet(root);
    }
    if (!greeted_) {
      const auto held = door_.node_.hold.reason();
      return fail(ErrorCode::kUnreachable, held ? held->message : "the node is starting",
                  held ? held->specific_remedy : "");
    }
    if (const auto* piece = root.body_as_Authenticate()) return authenticate(root, *piece);
    if (const auto* ping = root.body_as_Ping()) {
      return respond(root, protocol::Body::Pong, [&](auto& builder) {
        return make_pong(builder, *ping, true, door_.node_.clock);
      });
    }
    const auto* probe = root.body_as_NodeProbe();
    if (probe == nullptr)
      return fail(ErrorCode::kUnknownBody, "a node that is starting answers only probes");
    if (!is_node_ || (secret_ && secret_->is_revoked)) return not_authenticated();
    const auto answer =
        door_.node_.introductions->answer({probe->probe()->data(), probe->probe()->size()});
    if (!answer) return std::unexpected(answer.error());
    return respond(root, protocol::Body::NodeProbeReply, [&](auto& builder) {
      return protocol::CreateNodeProbeReply(builder, builder.CreateVector(*answer));
    });
  }

  Status greet(const protocol::Frame& root) {
    const Node& node = door_.node_;
    const AccessConfig& access = node.config.access;
    if (node.tls.required && !connection_.encrypted())
      return fail(ErrorCode::kNotEncrypted, "this node accepts only connections that use TLS");
    greeted_ = true;
    is_node_ = net::is_certified(access.node_names, connection_.certified_names()) ||
               (!access.required && access.cluster_secret.empty() && access.node_names.empty());
    const Uuid cluster_id = node.introductions->card().cluster_id;
    return respond(root, protocol::Body::HelloReply, [&](auto& builder) {
      const auto version = builder.CreateString(ANDYX_VERSION);
      const auto cluster = builder.CreateString(cluster_id.is_zero() ? "" : cluster_id.text());
      return protocol::CreateHelloReply(
          builder, frame::kProtocolVersion, version, cluster, node.config.node_id, node.incarnation,
          kMaxProbeFrameBytes, 0, 0, false,
          kAnswersProbes | (access.cluster_secret.empty() ? 0 : kTakesSecret));
    });
  }

  Status authenticate(const protocol::Frame& root, const protocol::Authenticate& piece) {
    if (piece.data() == nullptr) return not_authenticated();
    const std::string received(piece.data()->begin(), piece.data()->end());
    std::string data;
    const bool last = scram_.has_value();
    if (last) {
      auto proved = auth::check_node_answer(*scram_, *door_.node_.cluster_secrets, received);
      if (!proved) return not_authenticated();
      data = std::move(proved->last);
      secret_ = std::move(proved->secret);
      scram_.reset();
      is_node_ = true;
    } else {
      auto begun = auth::ScramServer::begin(received);
      if (!begun) return not_authenticated();
      data = auth::challenge_node(scram_.emplace(std::move(*begun)), *door_.node_.cluster_secrets);
    }
    return respond(root, protocol::Body::AuthenticateReply, [&](auto& builder) {
      const auto bytes = builder.CreateVector(std::vector<std::uint8_t>(data.begin(), data.end()));
      return protocol::CreateAuthenticateReply(builder, bytes, last);
    });
  }

  StartingDoor& door_;
  const std::uint64_t id_;
  bool greeted_ = false;
  bool is_node_ = false;
  std::optional<auth::ScramServer> scram_;
  auth::ClusterSecrets::Secret secret_;  // that it has proved; null: none
  link::FrameConnection connection_;
};

StartingDoor::StartingDoor(Node& node, std::unique_ptr<net::Loop> loop)
    : node_(node), loop_(std::move(loop)), thread_([this] { loop_->run(); }) {}

Result<std::unique_ptr<StartingDoor>> StartingDoor::open(
    Node& node, const std::vector<net::Address>& addresses) {
  auto loop = net::Loop::create();
  if (!loop) return std::unexpected(loop.error());
  std::unique_ptr<StartingDoor> door(new StartingDoor(node, std::move(*loop)));
  const net::Promise<Status> listening;
  door->loop_->post([self = door.get(), addresses, listening] {
    for (const net::Address& address : addresses) {
      auto listener = net::listen(*self->loop_, address,
                                  [self](auto connection) { self->accept(std::move(connection)); });
      if (!listener) return listening.set(std::unexpected(listener.error()));
      self->listeners_.push_back(std::move(*listener));
    }
    self->watch_secret();
    listening.set({});
  });
  if (auto status = listening.get(); !status) return std::unexpected(status.error());
  return door;
}

StartingDoor::~StartingDoor() {
  loop_->post([this] {
    secret_timer_.reset();
    listeners_.clear();
    callers_.clear();
    loop_->stop();
  });
  thread_.join();
}

// A node that started with an outdated secret waits for the cluster until its file has caught up.
void StartingDoor::watch_secret() {
  if (node_.config.access.cluster_secret.empty()) return;
  secret_timer_ = loop_->timer();
  secret_timer_->start(kSecretLookMs, kSecretLookMs, [this] {
    if (node_.cluster_secrets->read_again(net::boottime_ms()))
      log::info("reloaded the cluster secret");
  });
}

void StartingDoor::accept(std::unique_ptr<net::Connection> connection) {
  if (callers_.size() >= kMaxCallers) callers_.erase(callers_.begin());
  if (node_.tls.server) {
    // Nothing else reloads the certificate while the node starts. After an error, the old one
    // stays.
    static_cast<void>(node_.tls.server->read_again());
    connection = node_.tls.server->accept(*loop_, std::move(connection));
  }
  const std::uint64_t id = next_caller_++;
  callers_.emplace(id, std::make_unique<Caller>(*this, id, std::move(connection)));
}

}  // namespace andyx::server
