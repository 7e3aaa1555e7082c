#include "andyx/client.h"

#include <algorithm>
#include <cassert>
#include <chrono>
#include <cstdio>
#include <ranges>
#include <string_view>
#include <utility>

#include "clients/cpp/src/client_impl.h"
#include "clients/cpp/src/consumer_impl.h"
#include "clients/cpp/src/key_router.h"
#include "clients/cpp/src/producer_impl.h"
#include "protocol/auth/secret_file.h"
#include "protocol/net/threads.h"

namespace andyx::client {
namespace {

constexpr std::string_view kScram = "SCRAM-SHA-256";

Result<link::Credentials> token_credentials(const std::string& token) {
  if (token.starts_with('{'))
    return fail(ErrorCode::kBadArgument, "the token is a JSON document",
                "Use only the value of access_token from the identity provider's response.");
  const std::size_t colon = token.rfind(':');
  if (colon != std::string::npos) {
    return link::Credentials{.mechanism = std::string(kScram),
                             .name = token.substr(0, colon),
                             .secret = token.substr(colon + 1)};
  }
  if (std::ranges::count(token, '.') == 2)
    return link::Credentials{.mechanism = std::string(link::kBearer), .name = {}, .secret = token};
  return fail(ErrorCode::kBadArgument, "the token has an invalid format",
              "Use the complete token as it was shown when it was created (KEY:SECRET), or a JWT "
              "from your identity provider.");
}

// As they are now: files may change.
Result<link::Credentials> read_credentials(const Credentials& given) {
  const bool has_token = !given.token.empty() || !given.token_file.empty();
  if (has_token && !given.user.empty())
    return fail(ErrorCode::kBadArgument, "the credentials contain both a user and a token",
                "Specify either a user with a password, or a token.");
  std::string secret = has_token ? given.token : given.password;
  if (const std::string& file = has_token ? given.token_file : given.password_file; !file.empty()) {
    auto read = auth::read_secret_file(file);
    if (!read) return std::unexpected(read.error());
    secret = std::move(*read);
  }
  if (has_token) return token_credentials(secret);
  if (given.user.empty() || secret.empty())
    return fail(ErrorCode::kBadArgument,
                given.user.empty() ? "the credentials contain a password but no user name"
                                   : "the credentials contain a user name but no password",
                "Specify both the user name and the password.");
  return link::Credentials{
      .mechanism = std::string(kScram), .name = given.user, .secret = std::move(secret)};
}

// Null: there are none.
Result<std::shared_ptr<const link::Credentials>> credentials_of(const Credentials& given) {
  const bool has_file = !given.token_file.empty() || !given.password_file.empty();
  if (!has_file && given.token.empty() && given.user.empty() && given.password.empty())
    return nullptr;
  auto credentials = read_credentials(given);
  if (!credentials) return std::unexpected(credentials.error());
  if (has_file) credentials->renew = [given] { return read_credentials(given); };
  return std::make_shared<const link::Credentials>(std::move(*credentials));
}

}  // namespace

Result<ClusterOptions> cluster_options(const ClientOptions& options) {
  ClusterOptions out;
  bool by_path = false;
  for (const auto& text : options.servers) {
    for (const auto part : std::views::split(std::string_view(text), ',')) {
      auto address = net::Address::parse_server(std::string_view(part));
      if (!address) return std::unexpected(address.error());
      by_path = by_path || address->is_path();
      out.servers.push_back(std::move(*address));
    }
  }
  if (out.servers.empty())
    return fail(ErrorCode::kBadArgument, "the list of servers is empty",
                "Specify at least one server as HOST:PORT.");
  if (options.ping_timeout_ms == 0) return option_out_of_range("ping_timeout_ms", 0, "at least 1");
  if (options.doubt_ms == 0) return option_out_of_range("doubt_ms", 0, "at least 1");
  std::uint64_t seed = options.seed;
  while (seed == 0) seed = net::environment().random();
  out.link = {.client_name = options.name,
              .cluster_id = options.cluster_id,
              .connect_timeout_ms = options.connect_timeout_ms,
              .ping_timeout_ms = options.ping_timeout_ms,
              .doubt_ms = options.doubt_ms,
              .backoff_min_ms = options.backoff_min_ms,
              .backoff_max_ms = options.backoff_max_ms,
              .seed = seed,
              .front_door = options.front_door || by_path};  // other nodes would ask who speaks
  out.link.on_slowed = options.on_slowed;
  auto credentials = credentials_of(options.credentials);
  if (!credentials) return std::unexpected(credentials.error());
  out.link.credentials = std::move(*credentials);
  if (options.tls.enabled) {
    auto tls = tls::Client::create({.files = {.certificate = options.tls.certificate_file,
                                              .key = options.tls.key_file,
                                              .authorities = options.tls.ca_file},
                                    .verify = options.tls.verify});
    if (!tls) return std::unexpected(tls.error());
    out.link.tls = std::move(*tls);
  }
  out.connect_timeout_ms = options.connect_timeout_ms;
  out.request_timeout_ms = options.request_timeout_ms;
  return out;
}

ClientImpl::ClientImpl(const ClientOptions& options, std::unique_ptr<net::Loop> loop)
    : options_(options), loop_(std::move(loop)) {}

Result<std::shared_ptr<ClientImpl>> ClientImpl::start(const ClientOptions& options,
                                                      net::OpenEnd open) {
  auto cluster = cluster_options(options);
  if (!cluster) return std::unexpected(cluster.error());
  cluster->link.front_door = cluster->link.front_door || open;
  cluster->link.open = std::move(open);
  auto loop = net::Loop::create();
  if (!loop) return std::unexpected(loop.error());
  std::shared_ptr<ClientImpl> impl(new ClientImpl(options, std::move(*loop)),
                                   [](ClientImpl* client) {
                                     // Destroying an inherited client would remove the parent's
                                     // sockets from their shared epoll set.
                                     if (!client->inherited()) delete client;
                                   });
  cluster->link.clock = impl->clock_;
  impl->claims_jobs_ = !cluster->link.open;
  cluster->on_warning = [client = impl.get()](const Warning& warning) { client->warn(warning); };
  impl->cluster_ = std::make_unique<Cluster>(*impl->loop_, std::move(*cluster));
  impl->key_router_ = std::make_unique<KeyRouter>(*impl);
  // The thread is joined by close(), so it may use the object without owning it.
  impl->thread_ = net::Thread([client = impl.get()] { client->loop_->run(); });
  impl->thread_id_ = impl->thread_.id();
  auto connected = impl->wait<bool>([client = impl.get()](auto done) {
    client->cluster_->start([done](Status status) mutable {
      status ? done(true) : done(std::unexpected(status.error()));
    });
  });
  if (connected) return impl;
  impl->close();
  return std::unexpected(connected.error());
}

ClientImpl::~ClientImpl() { close(); }

void ClientImpl::warn(const Warning& warning) const {
  if (options_.on_warning) return options_.on_warning(warning);
  std::fprintf(stderr, "andyx: warning: %s\n", warning.message.c_str());
}

void ClientImpl::close() {
  if (inherited()) return;
  if (closing_.exchange(true)) return static_cast<void>(joined_.get());
  if (!thread_.joinable()) return joined_.set();
  assert(thread_.id() != net::current_thread() && "not from a callback");
  loop_->post([this] {
    const Error reason = closed_error("client");
    closed_ = true;
    std::map<std::uint64_t, std::shared_ptr<Part>> ordered;
    for (const auto& [part, number] : std::exchange(parts_, {})) ordered.emplace(number, part);
    for (const auto& [number, part] : std::exchange(ordered, {})) part->end(reason);
    key_router_->shut_down(reason);
    cluster_->shut_down(reason);
  });
  loop_->stop();
  thread_.join();
  joined_.set();
}

Client::Client(std::shared_ptr<ClientImpl> impl) : impl_(std::move(impl)) {}
Client::Client(Client&&) noexcept = default;

Client& Client::operator=(Client&& other) noexcept {
  close();
  impl_ = std::move(other.impl_);
  return *this;
}

Client::~Client() { close(); }

Result<Client> Client::connect(ClientOptions options) {
  auto impl = ClientImpl::start(options);
  if (!impl) return std::unexpected(impl.error());
  return Client(std::move(*impl));
}

Result<Producer> Client::producer(ProducerOptions options) {
  auto impl = ProducerImpl::open(impl_, std::move(options));
  if (!impl) return std::unexpected(impl.error());
  return Producer(std::move(*impl));
}

Result<Consumer> Client::subscribe(ConsumerOptions options) {
  constexpr std::uint32_t kTopicPollMs = 250;
  const std::uint64_t until_ns =
      net::monotonic_ns() + std::uint64_t{options.wait_for_topic_ms} * 1'000'000;
  while (net::monotonic_ns() < until_ns) {
    const auto topic = admin().describe_topic(options.topic);
    if (topic || topic.error().code != ErrorCode::kUnknownTopic) break;
    // The first message usually creates the topic, and must not be skipped.
    if (options.start.kind == Start::Kind::kLatest) options.start = Start::earliest();
    net::sleep_for(std::chrono::milliseconds(kTopicPollMs));
  }
  auto impl = ConsumerImpl::open(impl_, std::move(options));
  if (!impl) return std::unexpected(impl.error());
  return Consumer(std::move(*impl));
}

Admin Client::admin() { return Admin(impl_); }

void Client::close() {
  if (impl_ != nullptr) impl_->close();
}

}  // namespace andyx::client
