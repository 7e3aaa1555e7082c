#include "server/app/health_listener.h"

#include <limits>
#include <string>
#include <utility>

#include "server/base/log.h"
#include "server/broker/loop/node.h"
#include "server/http/listener/lured.h"
#include "server/http/listener/request_parser.h"
#include "server/http/routes.h"
#include "server/http/status/health.h"

namespace andyx::server {
namespace {

constexpr std::uint32_t kHttpPortAbove = 2'000;
constexpr std::size_t kMaxHealthConnections = 64;
constexpr std::uint64_t kHealthRequestTimeoutMs = 10'000;
constexpr std::uint32_t kHealthLingerMs = 1'000;

Result<net::AddressClaim> claim_default_http_address(const Node& node) {
  const std::uint32_t port = node.address.port + kHttpPortAbove;
  if (port > std::numeric_limits<std::uint16_t>::max())
    return fail(ErrorCode::kBadArgument, "the --listen port plus 2000 is not a valid port");
  // The Raft peer binds its port later, and a default must not take it away.
  if (port == node.config.peer_address().port)
    return fail(ErrorCode::kAddressInUse, "the --listen port plus 2000 is the --peer-listen port");
  return net::claim_address({net::is_loopback(node.address) ? node.address.host : "127.0.0.1",
                             static_cast<std::uint16_t>(port)});
}

std::string why_unavailable(const Node& node) {
  if (node.stopping) return "the node is shutting down";
  const auto held = node.hold.reason();
  return held ? held->message : "the node is starting";
}

}  // namespace

// Answers one request and closes, so that the client's next request reaches the full service.
class HealthListener::Connection final : public net::ConnectionHandler {
 public:
  Connection(HealthListener& listener, std::uint64_t id,
             std::unique_ptr<net::Connection> connection)
      : listener_(listener),
        id_(id),
        connection_(std::move(connection)),
        timeout_(listener.loop_->timer()) {
    connection_->set_handler(this);
    timeout_->start(kHealthRequestTimeoutMs, 0, [this] {
      connection_->close(0, {ErrorCode::kTimedOut, "the request was not received in time"});
    });
  }

  std::span<std::uint8_t> receive_buffer(net::Connection&) override { return listener_.buffer_; }
  void on_received(net::Connection&, std::size_t n) override {
    if (responded_) return;
    unread_.append(reinterpret_cast<const char*>(listener_.buffer_.data()), n);
    while (!unread_.empty()) {
      const auto used = parser_.take(unread_);
      if (!used) return send(used.error());
      unread_.erase(0, *used);
      if (parser_.done()) return respond(parser_.release());
      // A health check has no body, so there is no reason to receive one.
      if (parser_.wants_go_ahead() || parser_.body_bytes() + unread_.size() > kMaxBufferedBytes)
        return send(http::respond_while_unavailable({}, {}, false));
      if (*used == 0) return;
    }
  }
  void on_resumed(net::Connection&) override {}
  void on_writable(net::Connection&) override {}
  void on_closed(net::Connection&, const Error&) override { listener_.connections_.erase(id_); }

 private:
  static constexpr std::size_t kMaxBufferedBytes = 128 * limits::kKiB;

  void respond(const http::Request& request) {
    const Node& node = listener_.node_;
    const bool encrypted = connection_->encrypted();
    const bool show_reason = (encrypted || !node.config.tls.required) &&
                             !http::refuse_lured({node.config, nullptr, encrypted}, request,
                                                 net::is_loopback(listener_.address()));
    send(http::respond_while_unavailable(request, why_unavailable(node), show_reason),
         request.method == "HEAD");
  }

  void send(const http::Response& response, bool head_only = false) {
    responded_ = true;
    const std::string text = http::head_of(response, false) + (head_only ? "" : response.body);
    connection_->send({.head = SharedBytes::copy_of(
                           {reinterpret_cast<const std::uint8_t*>(text.data()), text.size()}),
                       .body = {},
                       .tail = {}});
    connection_->close(kHealthLingerMs, {ErrorCode::kConnectionLost, "the response was sent"});
  }

  HealthListener& listener_;
  const std::uint64_t id_;
  const std::unique_ptr<net::Connection> connection_;
  const std::unique_ptr<net::Loop::Timer> timeout_;
  http::RequestParser parser_{http::most_body_bytes};
  std::string unread_;
  bool responded_ = false;
};

Result<std::unique_ptr<HealthListener>> HealthListener::start(const Node& node) {
  const HttpConfig& config = node.config.http;
  if (!config.on) return nullptr;
  const bool by_default = config.listen.host.empty();
  auto claim = by_default ? claim_default_http_address(node) : net::claim_address(config.listen);
  if (!claim && by_default) {
    log::info(
        "HTTP is disabled because its default address is unavailable; set --http-listen to "
        "another address, or to off",
        {{"message", claim.error().message}});
    return nullptr;
  }
  if (!claim) {
    Error error = claim.error();
    error.message.insert(0, "--http-listen: ");
    return std::unexpected(std::move(error));
  }
  auto loop = net::Loop::create();
  if (!loop) return std::unexpected(loop.error());
  std::unique_ptr<HealthListener> self(
      new HealthListener(node, std::move(*claim), std::move(*loop)));
  auto listener = net::listen(*self->loop_, self->address(), [to = self.get()](auto connection) {
    to->accept(std::move(connection));
  });
  if (!listener) return std::unexpected(listener.error());
  self->listener_ = std::move(*listener);
  self->thread_ = net::Thread("andyx-health", [to = self.get()] { to->run(); });
  log::info("answering health checks", {{"listen", self->address().text()}});
  return self;
}

HealthListener::HealthListener(const Node& node, net::AddressClaim claim,
                               std::unique_ptr<net::Loop> loop)
    : node_(node), claim_(std::move(claim)), loop_(std::move(loop)) {}

HealthListener::~HealthListener() {
  if (!thread_.joinable()) return;
  loop_->stop();
  thread_.join();
}

void HealthListener::run() {
  loop_->run();
  listener_.reset();
  connections_.clear();
}

void HealthListener::forward_to(Service service) {
  const std::lock_guard lock(service_mutex_);
  service_ = std::move(service);
}

// Returns false if there is no service. If the process has run out of file descriptors, the
// connection is dropped.
bool HealthListener::forward(net::Connection& connection) {
  const std::lock_guard lock(service_mutex_);
  if (!service_) return false;
  if (auto loose = connection.let_go()) service_(std::move(*loose));
  return true;
}

void HealthListener::accept(std::unique_ptr<net::Connection> connection) {
  if (forward(*connection)) return;
  if (node_.tls.server) connection = node_.tls.server->accept(*loop_, std::move(connection));
  if (connections_.size() >= kMaxHealthConnections) connections_.erase(connections_.begin());
  const std::uint64_t id = next_id_++;
  connections_.emplace(id, std::make_unique<Connection>(*this, id, std::move(connection)));
}

}  // namespace andyx::server
