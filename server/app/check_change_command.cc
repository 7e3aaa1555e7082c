#include "server/app/check_change_command.h"

#include <unistd.h>

#include <charconv>
#include <chrono>
#include <iostream>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "protocol/auth/cluster_secrets.h"
#include "protocol/base/escaped_text.h"
#include "protocol/base/try.h"
#include "protocol/net/threads.h"
#include "protocol/net/uv_address.h"
#include "protocol/tls/certificate_names.h"
#include "server/app/cluster_survey.h"
#include "server/base/config.h"
#include "server/base/config_options.h"
#include "server/base/join_list.h"
#include "server/broker/loop/node.h"

namespace andyx::server {
namespace {

constexpr const char* kCheckChangeUsage =
    R"(Checks whether a running cluster stays available if its nodes get a new configuration.

Usage: andyx-server check-change [OPTIONS] [SERVER OPTIONS]

Run it with the new program, and with the new options of any one node, such as --config FILE. It
validates them, and connects to the running nodes with their certificate and cluster secret. It
changes nothing. It assumes that you restart the nodes from the highest id down, and wait until
each is in sync. Nodes that already run with the same --rollout-id do not restart.

Options:
  --nodes N               The nodes above this id stop permanently. With 0, all nodes stop.
  --server HOST:PORT,...  Nodes to ask, in addition to those in --join and this one.
  --wait SECONDS          How long to wait for a state that can pass (default: 10). If all
                          connections time out, the command waits four times as long.
  --expect-running        Refuse the change if no node responds. Otherwise, the cluster counts as
                          stopped if all connections are refused.
  --ready-name NAME       A DNS name that resolves only while a node is ready. While it does, the
                          command behaves as with --expect-running.
  --host HOST             The advertised host of another node that uses the same certificate,
                          which must be valid for it. Can be repeated.
  --skip-cluster          Only validate the configuration.
  --hint CODE=TEXT        Print TEXT after a refusal with this code, or after each one if CODE is
                          "any". Can be repeated.

The exit status is 0 if the change is permitted, 1 if the configuration is invalid, and 3 if the
change is refused.

Codes of refusals:
  members_remain       A node above --nodes has not been removed from the cluster.
  join_required        A metadata node beyond loopback has other members, but none in --join.
  nodes_incompatible   Restarted and running nodes could not connect to each other, for example
                       because the change skips a stage of TLS or authentication.
  node_down            A node would stop while one with a lower id is down.
  not_safe_to_stop     A node would stop before it is safe to stop.
  cluster_running      With --nodes 0, the cluster is running.
  cluster_unreachable  The nodes may be running, but do not respond.

A change is permitted with a warning if the cluster is already down, or if no waiting can make a
restart safe, as with a single node or a topic that has one replica.
)";
constexpr int kChangeIsInvalid = 1, kChangeIsRefused = 3;
constexpr auto kSurveyPause = std::chrono::milliseconds(500);

struct CheckChangeArguments {
  std::optional<NodeId> nodes;
  std::vector<net::Address> servers;
  std::uint32_t wait_s = 10;
  bool skips_cluster = false, expects_running = false, wants_help = false;
  std::string ready_name;
  std::vector<std::string> hosts;
  std::vector<std::pair<std::string, std::string>> hints;  // code and text
  std::vector<const char*> of_server{"andyx-server"};
};

Status take_change_option(std::string_view name, const std::string& value,
                          CheckChangeArguments& arguments) {
  const auto invalid = [name](const char* expected) {
    return fail(ErrorCode::kBadArgument, std::string(name) + " must be " + expected,
                "Run andyx-server check-change --help for more information.");
  };
  if (name == "--server") {
    for (const std::string& text : split_list(value)) {
      const auto address = net::Address::parse(text);
      if (!address) return invalid("a list of HOST:PORT");
      arguments.servers.push_back(*address);
    }
  } else if (name == "--host") {
    if (value.empty()) return invalid("a host");
    arguments.hosts.push_back(value);
  } else if (name == "--ready-name") {
    if (value.empty()) return invalid("a DNS name");
    arguments.ready_name = value;
  } else if (name == "--hint") {
    const std::size_t at = value.find('=');
    if (at == std::string::npos) return invalid("CODE=TEXT");
    arguments.hints.emplace_back(value.substr(0, at), value.substr(at + 1));
  } else {
    std::uint16_t number = 0;
    const char* const end = value.data() + value.size();
    const auto parsed = std::from_chars(value.data(), end, number);
    if (parsed.ec != std::errc{} || parsed.ptr != end) return invalid("a number up to 65535");
    if (name == "--nodes")
      arguments.nodes = number;
    else
      arguments.wait_s = number;
  }
  return {};
}

// Leaves all arguments that are not the command's own to the server's parser.
Result<CheckChangeArguments> parse_change_arguments(int argc, const char* const* argv) {
  CheckChangeArguments arguments;
  for (int at = 1; at < argc; ++at) {
    const std::string_view word = argv[at], name = word.substr(0, word.find('='));
    if (word == "--help" || word == "-h") {
      arguments.wants_help = true;
    } else if (word == "--skip-cluster") {
      arguments.skips_cluster = true;
    } else if (word == "--expect-running") {
      arguments.expects_running = true;
    } else if (name == "--nodes" || name == "--server" || name == "--wait" || name == "--host" ||
               name == "--ready-name" || name == "--hint") {
      std::string value;
      if (name != word)
        value = word.substr(name.size() + 1);
      else if (++at < argc)
        value = argv[at];
      ANDYX_TRY(take_change_option(name, value, arguments));
    } else {
      arguments.of_server.push_back(argv[at]);
    }
  }
  return arguments;
}

// Opens the files that a server reads only after it has parsed its options.
Status check_configured_files(const Config& config) {
  const TlsConfig& own = config.tls;
  if (!own.certificate.empty()) {
    ANDYX_TRY(tls::Server::create({.certificate = own.certificate,
                                   .key = own.key,
                                   .authorities = own.client_authorities,
                                   .own_authorities = own.authorities}));
  }
  for (const KafkaListenerConfig& listener : config.kafka.listeners) {
    if (listener.certificate.empty()) continue;
    ANDYX_TRY(tls::Server::create(
        {.certificate = listener.certificate, .key = listener.key, .authorities = {}}));
  }
  // Without tls-nodes, the server does not need the CA yet, but the next stage does.
  for (const std::string& file : {own.authorities, config.object_store.credentials_file}) {
    if (!file.empty() && ::access(file.c_str(), R_OK) != 0) {
      return fail(ErrorCode::kBadArgument, "cannot read " + file,
                  "Provide this file, or remove the option that specifies it.");
    }
  }
  return {};
}

// Returns the TLS settings and the credentials with which the node would connect to others.
Result<NodeLinksOptions> restarted_link_options(const Config& config) {
  NodeLinksOptions options;
  const AccessConfig& access = config.access;
  options.must_prove = access.required;
  if (!access.cluster_secret.empty()) {
    const auto secrets = std::make_shared<auth::ClusterSecrets>(
        access.cluster_secret,
        auth::ClusterSecrets::Files{.current = access.cluster_secret_file,
                                    .previous = access.previous_cluster_secret_file});
    secrets->read_again(net::boottime_ms());
    options.credentials = cluster_credentials(config, secrets);
  }
  const TlsConfig& own = config.tls;
  if (!own.to_nodes && !own.required) return options;
  auto client = tls::Client::create(
      {.files = {.certificate = own.certificate, .key = own.key, .authorities = own.authorities},
       .omit_unsuitable_certificate = options.credentials != nullptr});
  if (!client) return std::unexpected(client.error());
  options.tls = std::move(*client);
  return options;
}

net::Address own_address_in(const Config& config) {
  net::Address address = config.advertise.host.empty() ? config.listen : config.advertise;
  if (is_wildcard_host(address.host)) address.host = address.host == "::" ? "::1" : "127.0.0.1";
  return address;
}

ChangeVerdict await_change_verdict(const CheckChangeArguments& arguments, const Config& config,
                                   const NodeLinksOptions& options) {
  const net::Address own = own_address_in(config);
  const bool has_peers = arguments.nodes ? *arguments.nodes > 1 : !config.join.empty();
  std::vector<std::string> hosts{own.host};
  hosts.insert(hosts.end(), arguments.hosts.begin(), arguments.hosts.end());
  for (const std::string& host : hosts) {
    if (!has_peers || !options.tls || !tls::lacks_host(config.tls.certificate, host)) continue;
    return {.refusal = ChangeRefusal{
                "nodes_incompatible",
                config.tls.certificate + " is not valid for " + host +
                    ", so other nodes could not connect to that one",
                "Use a certificate that is valid for the advertised host of each node."}};
  }
  std::vector<net::Address> addresses = arguments.servers;
  addresses.insert(addresses.end(), config.join.begin(), config.join.end());
  addresses.push_back(own);
  PlannedChange change{RolloutOptions::parse(config.as_toml), arguments.nodes};
  change.must_stay_alone = must_stay_alone(config);
  const auto started = net::steady_now();
  while (true) {
    const ClusterSurvey survey = survey_cluster(options, addresses);
    change.expects_running =
        arguments.expects_running || (survey.members.empty() && !arguments.ready_name.empty() &&
                                      net::resolve_to_bind({arguments.ready_name, 0}).has_value());
    ChangeVerdict verdict = judge_change(
        change, survey, [&](NodeId node) { return ask_safe_to_stop(options, survey, node); });
    if (net::steady_now() >= started + std::chrono::seconds(arguments.wait_s) * verdict.patience)
      return verdict;
    net::sleep_for(kSurveyPause);
  }
}

int print_change_verdict(const ChangeVerdict& verdict, const CheckChangeArguments& arguments) {
  if (!verdict.refusal) {
    for (const std::string& warning : verdict.warnings)
      std::cout << "warning: " << escape_field(warning) << '\n';
    std::cout << "The change is permitted.\n";
    return 0;
  }
  const ChangeRefusal& refusal = *verdict.refusal;
  std::cerr << "The change is refused: " << refusal.code << ": " << escape_field(refusal.reason)
            << "\n  " << refusal.remedy << '\n';
  for (const auto& [code, text] : arguments.hints) {
    if (code == refusal.code || code == "any") std::cerr << "  " << text << '\n';
  }
  return kChangeIsRefused;
}

Result<int> check_change(int argc, const char* const* argv) {
  const auto arguments = parse_change_arguments(argc, argv);
  if (!arguments) return std::unexpected(arguments.error());
  if (arguments->wants_help) {
    std::cout << kCheckChangeUsage;
    return 0;
  }
  const ParsedConfig parsed =
      parse_config(static_cast<int>(arguments->of_server.size()), arguments->of_server.data());
  if (parsed.exit_code) {
    (*parsed.exit_code == 0 ? std::cout : std::cerr) << parsed.printed;
    return *parsed.exit_code;
  }
  ANDYX_TRY(check_configured_files(parsed.config));
  const auto options = restarted_link_options(parsed.config);
  if (!options) return std::unexpected(options.error());
  if (arguments->skips_cluster) {
    std::cout << "The configuration is valid.\n";
    return 0;
  }
  net::prepare_process();
  return print_change_verdict(await_change_verdict(*arguments, parsed.config, *options),
                              *arguments);
}

}  // namespace

int run_check_change_command(int argc, const char* const* argv) {
  const auto status = check_change(argc, argv);
  if (status) return *status;
  std::cerr << "andyx-server: " << status.error().name() << ": " << status.error().message << "\n  "
            << status.error().remedy() << '\n';
  return kChangeIsInvalid;
}

}  // namespace andyx::server
