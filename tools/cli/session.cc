#include "tools/cli/session.h"

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <type_traits>

#include "clients/cpp/src/inner_client.h"
#include "clients/text/cluster_time.h"
#include "protocol/base/names.h"
#include "tools/cli/mirror/commands.h"
#include "tools/cli/produce_command.h"
#include "tools/common/credentials.h"
#include "tools/common/slowed.h"

namespace andyx::cli {
namespace {

constexpr std::uint32_t kConnectTimeoutMs = 5'000;

template <typename C>
constexpr bool kOffline =
    std::is_same_v<C, MetadataRestore> || std::is_same_v<C, MetadataForceRecover>;

template <typename C, typename... Listed>
constexpr bool kOneOf = (std::is_same_v<C, Listed> || ...);

template <typename C>
constexpr bool kReadOnly =
    kOneOf<C, Read, TopicList, TopicDescribe, SubscriptionList, SubscriptionDescribe, DeadList,
           ProducerList, NodeStatus, ScopeList, ScopeDescribe, RetentionShow, ClusterStatusCommand,
           ClusterNodes, ClusterSafeToStop, MetadataBackup>;

tools::ExitStatus ended(const Outcome& outcome, tools::ExitStatus (*status_of)(const Error&)) {
  if (outcome) return *outcome;
  tools::print_error("andyx-cli", outcome.error());
  return status_of(outcome.error());
}

void print_warning(const client::Warning& warning) {
  std::fprintf(stderr, "andyx-cli: warning: %s\n", warning.message.c_str());
  if (warning.code != "message_id_ignored") return;
  std::fprintf(stderr,
               "remedy: To deduplicate for one minute, run andyx-cli topic alter %s --set "
               "dedup-window-ms=60000\n",
               warning.topic.c_str());
}

// Names the flags for credentials if a server rejects a command that was run without any.
Error with_login_remedy(Error error, bool anonymous) {
  if (!anonymous || error.code != ErrorCode::kUnauthorized) return error;
  if (error.cause == ErrorCause::kExternalSystem) return error;
  error.specific_remedy = "Authenticate with --user, --token-file or --profile.";
  if (error.cause == ErrorCause::kAnonymousForbidden) {
    error.specific_remedy +=
        " If no administrator exists yet, run this on the server's machine: andyx-cli --server "
        "DATA_DIR/admin.sock user create NAME --admin '*'";
  }
  return error;
}

tools::ExitStatus wrong_usage(const Error&) { return tools::kWrongUsage; }

tools::ExitStatus run_connected(const Arguments& arguments, client::Client client, bool anonymous,
                                client::ClientOptions connected_with) {
  Session session{arguments.global, std::move(client), anonymous, std::move(connected_with)};
  const auto name_space = resolve_namespace(session.client.admin(), arguments.global.name_space);
  if (!name_space) {
    return ended(std::unexpected(with_login_remedy(name_space.error(), anonymous)),
                 tools::exit_status_of_start);
  }
  session.options.name_space = *name_space;
  Command in_namespace = arguments.command;
  if (const Status applied = apply_namespace(session.client.admin(), *name_space, in_namespace);
      !applied)
    return ended(std::unexpected(applied.error()), wrong_usage);
  const Outcome outcome = in_namespace.visit([&session](const auto& command) -> Outcome {
    using C = std::decay_t<decltype(command)>;
    if constexpr (kOffline<C>) {
      return run_offline(command);
    } else if constexpr (std::is_same_v<C, Call>) {
      return command(session);
    } else if constexpr (kReadOnly<C>) {
      const Outcome read = run_command(session, command);
      return read ? read : std::unexpected(with_read_only_remedy(read.error()));
    } else {
      return run_command(session, command);
    }
  });
  if (outcome) return *outcome;
  return ended(std::unexpected(with_login_remedy(outcome.error(), anonymous)),
               tools::exit_status_of);
}

}  // namespace

Result<client::ScopeInfo> find_topic_settings(Session& session, const std::string& topic) {
  const auto name = TopicName::parse(topic);
  if (!name) return std::unexpected(name.error());
  return session.client.admin().scopes().settings(name->path());
}

Error with_needed_permission(Error error, const char* permission) {
  if (error.cause == ErrorCause::kAnyPermissionSuffices)
    error.specific_remedy.append(" Of these, this command needs ").append(permission) += '.';
  return error;
}

Error with_read_only_remedy(Error error) {
  const bool unanswered =
      error.code == ErrorCode::kTimedOut || error.code == ErrorCode::kConnectionLost;
  if (unanswered && error.specific_remedy.empty()) {
    error.specific_remedy =
        "Nothing was changed, so you can retry. Check that the server is running and reachable, run andyx-cli cluster status, or allow more time with --timeout.";
  }
  return error;
}

tools::ExitStatus run(const Arguments& arguments) {
  std::signal(SIGPIPE, SIG_IGN);
  if (const auto* restore = arguments.command.get_if<MetadataRestore>())
    return ended(run_offline(*restore), wrong_usage);
  if (const auto* recover = arguments.command.get_if<MetadataForceRecover>())
    return ended(run_offline(*recover), wrong_usage);
  if (const auto* produce = arguments.command.get_if<Produce>();
      produce != nullptr && produce->dry_run && !produce->encode && !produce->encode_key)
    return ended(run_dry(*produce), wrong_usage);
  const GlobalOptions& options = arguments.global;
  client::ClientOptions client_options;
  client_options.servers = {options.server};
  client_options.front_door = options.front_door;
  client_options.tls = options.tls;
  auto credentials = tools::complete_credentials(options.credentials, options.use_environment);
  if (!credentials) return ended(std::unexpected(credentials.error()), wrong_usage);
  const bool anonymous = credentials->user.empty() && credentials->token.empty() &&
                         credentials->token_file.empty() && options.tls.certificate_file.empty();
  client_options.credentials = std::move(*credentials);
  client_options.name = "andyx-cli";
  client_options.on_slowed = tools::tell_slowed("andyx-cli");
  client_options.on_warning = print_warning;
  client_options.connect_timeout_ms = std::min(kConnectTimeoutMs, options.timeout_ms);
  client_options.request_timeout_ms = options.timeout_ms;
  Result<client::Client> client = options.wait_for_server ? connect_patiently(client_options)
                                                          : client::Client::connect(client_options);
  if (!client) {
    tools::print_error("andyx-cli",
                       with_login_remedy(with_read_only_remedy(client.error()), anonymous));
    return tools::exit_status_of_start(client.error());
  }
  tools::connected_clock() = client::InnerClient::clock(*client);
  Arguments timed = arguments;
  if (const auto now = client::ClusterClock::read();
      tools::connected_clock()->now_us(now) != now.wall_us)
    timed.command = with_cluster_times(arguments);
  return run_connected(timed, std::move(*client), anonymous, std::move(client_options));
}

}  // namespace andyx::cli
