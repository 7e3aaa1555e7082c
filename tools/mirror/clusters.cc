#include "tools/mirror/clusters.h"

#include <fnmatch.h>

#include <algorithm>

#include "clients/cpp/src/request.h"
#include "protocol/base/try.h"
#include "protocol/http/url.h"
#include "protocol/text/encodings.h"
#include "tools/mirror/target.h"

namespace andyx::mirror {
namespace {

// A service retries without a limit, so one unavailable partition must not hold up the others.
constexpr std::uint32_t kServiceTimeoutMs = 5'000;

Result<SourceAccess> access_for(const SourceConfig& config, std::uint32_t timeout_ms) {
  SourceAccess access{config, nullptr, timeout_ms};
  if (config.mechanism == kOAuthBearer) {
    const auto url = net::Url::parse(config.token_url);
    if (!url || (url->scheme != "https" && !url->is_loopback() && config.uses_tls))
      return fail(ErrorCode::kBadArgument, "sasl.oauthbearer.token.endpoint.url is not usable",
                  "Specify a URL without credentials. With sasl_ssl, it must start with https://.");
    access.tokens = std::make_shared<TokenSource>(config, timeout_ms);
  }
  if (!config.uses_tls) return access;
  auto created =
      tls::Client::create({.files = {config.certificate_file, config.key_file, config.ca_file},
                           .verify = config.verify});
  if (!created) return std::unexpected(created.error());
  access.tls = std::move(*created);
  return access;
}

// Returns the id of this cluster as its Kafka listener reports it.
Result<std::string> own_kafka_id(client::ClientImpl& client) {
  std::string bytes;
  const auto take = [&bytes](const client::ReplyFrame& reply) -> Status {
    const auto* const hello = client::answered_by(reply)->hello();
    std::string_view digits =
        hello != nullptr ? flatbuffers::GetStringView(hello->cluster_id()) : "";
    while (const auto byte = take_hex(digits, 2)) bytes += static_cast<char>(*byte);
    return bytes.empty() ? client::unexpected_response("the handshake") : Status{};
  };
  ANDYX_TRY(call_one(client, {client::request(protocol::CreatePing), 0, take}));
  return to_base64url(bytes);
}

}  // namespace

Clusters::Clusters(Options given, std::shared_ptr<client::ClientImpl> client,
                   std::vector<net::Address> seeds, SourceAccess access, std::string own_id)
    : options(std::move(given)),
      target(std::move(client)),
      source(*target, std::move(seeds), std::move(access)),
      target_kafka_id(std::move(own_id)) {}

void Clusters::close() {
  target->run_and_wait([this] { source.shut_down(); });
  target->close();
}

bool Clusters::matches(const std::string& pattern, const std::string& name) const {
  constexpr std::string_view kScheme = "andyx://";
  const char* const text = pattern.c_str() + (pattern.starts_with(kScheme) ? kScheme.size() : 0);
  const std::string subject = pattern.contains('/') ? options.name_space + '/' + name : name;
  return ::fnmatch(text, subject.c_str(), FNM_PATHNAME) == 0;
}

bool Clusters::selects_topic(const std::string& name) const {
  const auto selects = [&](const std::string& pattern) {
    return (!name.starts_with("__") || pattern.starts_with("__") || pattern.contains("/__")) &&
           matches(pattern, name);
  };
  return std::ranges::any_of(options.topics, selects) && !excludes_topic(name);
}

bool Clusters::excludes_topic(const std::string& name) const {
  return is_broker_topic(name) ||
         std::ranges::any_of(options.excluded,
                             [&](const std::string& pattern) { return matches(pattern, name); });
}

const TopicNames& Clusters::names() const {
  const SourceCluster& known = source.cluster();
  const auto found = known.brokers.empty() ? learned_names_.begin() : learned_names_.find(known.id);
  return found == learned_names_.end() ? options.names : found->second;
}

void Clusters::learn_exclusions(std::string_view patterns) {
  while (!patterns.empty()) {
    const std::string pattern(patterns.substr(0, patterns.find(',')));
    patterns.remove_prefix(std::min(pattern.size() + 1, patterns.size()));
    if (std::ranges::count(options.excluded, pattern) == 0) dropped_exclusions_.insert(pattern);
  }
}

Status Clusters::learn_names() {
  if (knows_all_names_) return {};
  const std::string prefix = options.name_space + '/';
  const auto listed = list_target_topics(*target, prefix);
  ANDYX_TRY(listed);
  std::map<std::string, Note> notes;
  std::vector<TargetCall> calls;
  for (const ListedTopic& topic : *listed) {
    const auto fill = [&topic](flatbuffers::FlatBufferBuilder& builder) {
      return write_append(builder, {.topic_id = topic.id, .inspect = true});
    };
    const auto take = [&notes, &topic](const client::ReplyFrame& reply) -> Status {
      if (const auto state = copy_state_of(reply); state && state->note)
        notes[topic.path.substr(topic.path.rfind('/') + 1)] = *state->note;
      return {};
    };
    if (topic.first_main != 0) calls.push_back({fill, topic.first_main, take});
  }
  call_all(*target, calls);
  learned_names_.clear();
  for (const auto& [name, note] : notes) {
    if (selects_topic(note.source_name.empty() ? name : note.source_name))
      learn_exclusions(note.excluded);
    // If the topic also has a copy under its own name, only --rename selects the other one.
    const auto plain = notes.find(note.source_name);
    if (note.source_name.empty() || (plain != notes.end() && plain->second.source_name.empty() &&
                                     plain->second.cluster_id == note.cluster_id))
      continue;
    TopicNames& learned = learned_names_.try_emplace(note.cluster_id, options.names).first->second;
    learned.rename(note.source_name, name);
  }
  auto call = calls.begin();
  for (const ListedTopic& topic : *listed) {
    const Status read = topic.first_main != 0 ? (call++)->status : fail(ErrorCode::kNotMain, "");
    // The mirror's user cannot have copied to a topic that it may not inspect.
    if (read || read.error().code == ErrorCode::kUnauthorized ||
        excludes_topic(topic.path.substr(topic.path.rfind('/') + 1)))
      continue;
    return fail(ErrorCode::kTimedOut, topic.path + " is unavailable, and could be a renamed copy",
                "Check andyx-cli cluster status. If it is not a copy, add it to --exclude.");
  }
  knows_all_names_ = true;
  return {};
}

Status Clusters::retry(const std::function<Status()>& attempt) const {
  const net::Instant deadline =
      net::steady_now() + std::chrono::milliseconds(options.target.request_timeout_ms);
  for (std::chrono::milliseconds pause(50);;
       pause = std::min(2 * pause, std::chrono::milliseconds(500))) {
    Status done = attempt();
    if (done || net::steady_now() >= deadline) return done;
    const ErrorCode code = done.error().code;
    if (code != ErrorCode::kConnectionLost && code != ErrorCode::kTimedOut &&
        !done.error().retriable())
      return done;
    net::sleep_for(pause);
  }
}

std::vector<std::string> dropped_exclusions(const Clusters& clusters) {
  const auto is_pattern = [](const std::string& topic) {
    return topic.find_first_of("*?[") != std::string::npos;
  };
  if (std::ranges::none_of(clusters.options.topics, is_pattern)) return {};
  return {clusters.dropped_exclusions().begin(), clusters.dropped_exclusions().end()};
}

Result<std::shared_ptr<Clusters>> open_clusters(Options options, bool is_service) {
  std::vector<net::Address> seeds;
  for (const std::string& text : options.source) {
    auto address = net::Address::parse(text);
    if (!address || address->is_path())
      return fail(ErrorCode::kBadArgument, "--source has an invalid address",
                  "Specify HOST:PORT,... without a scheme or credentials.");
    seeds.push_back(std::move(*address));
  }
  client::ClientOptions connecting = options.target;
  if (is_service) connecting.request_timeout_ms = kServiceTimeoutMs;
  auto access = access_for(options.source_config, connecting.request_timeout_ms);
  if (!access) return std::unexpected(access.error());
  auto client = client::ClientImpl::start(connecting);
  if (!client) return std::unexpected(client.error());
  auto own_id = own_kafka_id(**client);
  ANDYX_TRY(own_id);
  auto clusters =
      std::make_shared<Clusters>(std::move(options), std::move(*client), std::move(seeds),
                                 std::move(*access), std::move(*own_id));
  // Only a new copy and an export need all names, and they ask again.
  static_cast<void>(clusters->learn_names());
  if (!is_service) ANDYX_TRY(clusters->source.refresh());
  return clusters;
}

}  // namespace andyx::mirror
