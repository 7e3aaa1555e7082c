#include "server/base/config.h"

#include <unistd.h>

#include <algorithm>
#include <cctype>
#include <filesystem>
#include <limits>
#include <map>
#include <sstream>
#include <thread>

#include <CLI/CLI.hpp>

#include "protocol/auth/secret_file.h"
#include "protocol/base/nearest_name.h"
#include "server/base/config_file.h"
#include "server/base/log.h"
#include "server/core/metadata/setting_keys.h"

namespace andyx::server {
namespace {

constexpr const char* kListMark = "[,...]";

std::vector<std::string> split(const std::string& text) {
  std::vector<std::string> parts;
  std::istringstream in(text);
  for (std::string part; std::getline(in, part, ',');) parts.push_back(CLI::detail::trim(part));
  return parts;
}

CLI::Validator not_empty() {
  return CLI::Validator(
      [](std::string& text) { return std::string(text.empty() ? "it must not be empty" : ""); },
      "");
}

// The library takes `010` for 8 and `true` for 1.
template <typename T>
CLI::Validator number_from(T lowest, T highest) {
  const CLI::Range range(lowest, highest);
  return CLI::Validator(
      [range](std::string& text) {
        const bool octal = text.size() > 1 && text[0] == '0' && text[1] >= '0' && text[1] <= '9';
        if (octal) return "a number begins with no 0: " + text;
        return text == "true" ? "it wants a number, not true" : range(text);
      },
      range.get_description());
}

CLI::Validator address_validator(bool may_be_empty) {
  return CLI::Validator(
      [may_be_empty](std::string& text) {
        if (text.empty() && may_be_empty) return std::string{};
        auto address = net::Address::parse(text);
        return address ? std::string{} : address.error().message;
      },
      "HOST:PORT");
}

// `"A"` or `"A,B,…"`, each as the validator wants it.
CLI::Validator list_of(const CLI::Validator& one) {
  return CLI::Validator(
      [one](std::string& text) {
        std::string error;
        for (std::string part : split(text)) {
          if (error.empty()) error = one(part);
        }
        return error;
      },
      one.get_description() + kListMark);
}

constexpr std::uint16_t kPeerPortAbove = 1'000;
constexpr std::size_t kLeastSecretBytes = 16;

const std::map<std::string, std::uint8_t> kRoles{
    {"broker", kBrokerRole}, {"metadata", kMetadataRole}, {"balancer", kBalancerRole}};

struct RawAddresses {
  std::string listen, advertise, peer_listen, tls_listen, http_listen, roles, join;
  std::string authorization = "false", cluster_secret{}, node_names{}, http_names{};
};

void add_http_options(CLI::App& app, RawAddresses& raw) {
  app.add_option(
         "--http-listen", raw.http_listen,
         "Address for HTTP: console, metrics; or off. Default: on loopback, 2000 ports above "
         "--listen")
      ->envname("ANDYX_HTTP_LISTEN")
      ->check(CLI::IsMember({"off"}) | address_validator(true));
  app.add_option("--http-names", raw.http_names,
                 "Names that browsers may find this node by, beside those of the nodes")
      ->envname("ANDYX_HTTP_NAMES");
}

void add_cluster_options(CLI::App& app, RawAddresses& raw) {
  app.add_option("--peer-listen", raw.peer_listen,
                 "Address for the metadata peers of other nodes; default: --listen, 1000 ports "
                 "higher")
      ->envname("ANDYX_PEER_LISTEN")
      ->check(address_validator(true));
  app.add_option("--roles", raw.roles, "What this node does: broker, metadata, balancer")
      ->envname("ANDYX_ROLES")
      ->check(not_empty())
      ->check(list_of(CLI::IsMember({"broker", "metadata", "balancer"})))
      ->capture_default_str();
  app.add_option("--join", raw.join,
                 "Nodes of the cluster that this node joins; without it, it begins one of its own")
      ->envname("ANDYX_JOIN")
      ->check(list_of(address_validator(false)));
}

// Its words are checked where it is opened.
std::string wrong_store(const std::string& url) {
  for (const char* kind : {"redis://", "rediss://", "odbc:"}) {
    if (url.starts_with(kind)) return {};
  }
  return url == "raft" ? "" : "it is none of raft, redis://…, rediss://… and odbc:…";
}

void add_store_options(CLI::App& app, MetadataStoreConfig& store) {
  app.add_option("--metadata-store", store.url,
                 "Where nodes with the role metadata keep them, all in the same place: raft, "
                 "redis://HOST:PORT, rediss://HOST:PORT (TLS), odbc:CONNECTION-STRING")
      ->envname("ANDYX_METADATA_STORE")
      ->check(CLI::Validator(wrong_store, ""))
      ->capture_default_str();
  app.add_option("--metadata-store-password-file", store.password_file,
                 "File with the password for that database")
      ->envname("ANDYX_METADATA_STORE_PASSWORD_FILE");
  app.add_option("--metadata-store-ca", store.authorities,
                 "PEM file: who signs the certificate of a rediss:// store; default: the system's")
      ->envname("ANDYX_METADATA_STORE_CA");
}

void add_node_options(CLI::App& app, Config& config, RawAddresses& raw) {
  app.add_option("--data-dir", config.data_dir, "Directory of everything this node keeps")
      ->envname("ANDYX_DATA_DIR")
      ->check(not_empty())
      ->capture_default_str();
  app.add_option("--listen", raw.listen, "Address to serve on; port 0 takes any free one")
      ->envname("ANDYX_LISTEN")
      ->check(address_validator(false))
      ->capture_default_str();
  app.add_option("--advertise", raw.advertise, "Address that clients are told; default: --listen")
      ->envname("ANDYX_ADVERTISE")
      ->check(address_validator(true));
  app.add_option("--node-id", config.node_id, "Id of this node in its cluster")
      ->envname("ANDYX_NODE_ID")
      ->check(number_from(1u, 1'000'000u))
      ->capture_default_str();
  app.add_option("--cores", config.cores, "Event loops; 0: one for each CPU")
      ->envname("ANDYX_CORES")
      ->check(number_from(0u, 256u))
      ->capture_default_str();
  app.add_option(
         "--busy-poll-us", config.busy_poll_us,
         "Microseconds that an event loop and the storage writer poll before they sleep, around small writes; 0: none")
      ->envname("ANDYX_BUSY_POLL_US")
      ->check(number_from(0u, 10'000u))
      ->capture_default_str();
  app.add_option("--max-connections", config.max_connections, "Client connections at once")
      ->envname("ANDYX_MAX_CONNECTIONS")
      ->check(number_from(1u, 1'000'000u))
      ->capture_default_str();
  app.add_option("--idle-timeout-ms", config.idle_timeout_ms,
                 "A silent connection is closed after this")
      ->envname("ANDYX_IDLE_TIMEOUT_MS")
      ->check(number_from(1'000u, 86'400'000u))
      ->capture_default_str();
  app.add_option("--log-level", config.log_level, "debug, info, warn or error")
      ->envname("ANDYX_LOG_LEVEL")
      ->check(CLI::IsMember({"debug", "info", "warn", "error"}))
      ->capture_default_str();
  app.add_option("--log-format", config.log_format, "text or json")
      ->envname("ANDYX_LOG_FORMAT")
      ->check(CLI::IsMember({"text", "json"}))
      ->capture_default_str();
}

void add_tls_options(CLI::App& app, TlsConfig& tls, RawAddresses& raw) {
  app.add_option("--tls-cert", tls.certificate,
                 "PEM file with the certificate of this node: its ports take TLS, too")
      ->envname("ANDYX_TLS_CERT");
  app.add_option("--tls-key", tls.key, "PEM file with the key of the certificate")
      ->envname("ANDYX_TLS_KEY");
  app.add_option(
         "--tls-client-ca", tls.client_authorities,
         "PEM file: who connects with TLS has to show a certificate that one of these signed")
      ->envname("ANDYX_TLS_CLIENT_CA");
  app.add_option("--tls-listen", raw.tls_listen, "Another address to serve on, with TLS only")
      ->envname("ANDYX_TLS_LISTEN")
      ->check(address_validator(true));
  app.add_flag("--require-tls", tls.required,
               "Refuse whoever connects without TLS; implies --tls-nodes")
      ->envname("ANDYX_REQUIRE_TLS");
  app.add_flag("--tls-nodes", tls.to_nodes, "Connect to other nodes with TLS")
      ->envname("ANDYX_TLS_NODES");
  app.add_option("--tls-ca", tls.authorities,
                 "PEM file: who signs the certificates of other nodes; default: the system's")
      ->envname("ANDYX_TLS_CA");
}

void add_access_options(CLI::App& app, AccessConfig& access, RawAddresses& raw) {
  app.add_option("--authorization", raw.authorization,
                 "Check what users may do where no tenant, product or component says: true, false, "
                 "or report what would be refused")
      ->envname("ANDYX_AUTHORIZATION")
      ->check(CLI::IsMember({"true", "report", "false"}))
      ->capture_default_str();
  app.add_flag("--require-auth", access.required,
               "Serve only users, tokens and nodes that have proved who they are; implies "
               "--authorization true")
      ->envname("ANDYX_REQUIRE_AUTH");
  app.add_option("--cluster-secret-file", raw.cluster_secret,
                 "File with the secret that the nodes of the cluster share")
      ->envname("ANDYX_CLUSTER_SECRET_FILE");
  app.add_option(
         "--node-names", raw.node_names,
         "Names in certificates that make their owners nodes of the cluster, in place of the "
         "secret: *.nodes.example.org")
      ->envname("ANDYX_NODE_NAMES")
      ->type_name("TEXT" + std::string(kListMark));
  app.add_option("--jwt-keys", access.jwt.keys_file,
                 "File or URL with the public keys (JWKS) of an identity provider whose tokens are "
                 "taken")
      ->envname("ANDYX_JWT_KEYS");
  app.add_option(
         "--jwt-ca", access.jwt.authorities,
         "PEM file: who signs the certificate of that URL; default: the system's authorities")
      ->envname("ANDYX_JWT_CA");
  app.add_option("--jwt-issuer", access.jwt.issuer, "Its name, as its tokens have it")
      ->envname("ANDYX_JWT_ISSUER");
  app.add_option("--jwt-audience", access.jwt.audience, "Whom its tokens have to be for")
      ->envname("ANDYX_JWT_AUDIENCE");
  app.add_option("--jwt-user-claim", access.jwt.user_claim, "Claim with the name of the user")
      ->envname("ANDYX_JWT_USER_CLAIM")
      ->check(not_empty())
      ->capture_default_str();
  app.add_option("--jwt-roles-claim", access.jwt.roles_claim,
                 "Claim with names of users whose rights he has, too")
      ->envname("ANDYX_JWT_ROLES_CLAIM")
      ->capture_default_str();
  app.add_option("--auth-grace-ms", access.grace_ms,
                 "Without news of the metadata, users that are known are taken for so long")
      ->envname("ANDYX_AUTH_GRACE_MS")
      ->check(number_from(10'000u, std::numeric_limits<std::uint32_t>::max()))
      ->capture_default_str();
  app.add_option("--audit-log", access.audit_log,
                 "File for a line of JSON about each change and each refusal")
      ->envname("ANDYX_AUDIT_LOG");
  app.add_flag("--audit-data", access.audit_data, "Producing and consuming in the audit log, too")
      ->envname("ANDYX_AUDIT_DATA");
}

void add_topic_options(CLI::App& app, Config& config) {
  app.add_option("--auto-create-topics", config.auto_create_topics,
                 "Producing to a topic that does not exist creates it")
      ->envname("ANDYX_AUTO_CREATE_TOPICS")
      ->default_str("true");
  app.add_option("--default-partitions", config.default_partitions,
                 "Partitions of a topic that is created by producing")
      ->envname("ANDYX_DEFAULT_PARTITIONS")
      ->check(number_from(1u, limits::kMaxPartitionsPerTopic))
      ->capture_default_str();
  app.add_option("--max-message-bytes", config.max_message_bytes,
                 "Key, headers and payload of one message")
      ->envname("ANDYX_MAX_MESSAGE_BYTES")
      ->check(number_from(std::uint64_t{1}, std::uint64_t{limits::kMaxMessageBytes}))
      ->capture_default_str();
}

void add_storage_options(CLI::App& app, Config& config) {
  app.add_option("--fsync", config.fsync, "Sync to disk before acknowledging")
      ->envname("ANDYX_FSYNC")
      ->default_str("true");
  app.add_option("--direct-io", config.direct_io,
                 "Under heavy load, write to a fast disk past the page cache")
      ->envname("ANDYX_DIRECT_IO")
      ->default_str("true");
  app.add_flag("--accept-data-loss", config.accept_data_loss,
               "Start once although a database is damaged in both copies, or metadata are lost");
  app.add_option("--tail-cache-bytes", config.tail_cache_bytes, "Recent messages kept in memory")
      ->envname("ANDYX_TAIL_CACHE_BYTES")
      ->check(number_from(std::uint64_t{limits::kMiB}, std::uint64_t{1} << 40))
      ->capture_default_str();
  app.add_option("--generation-bytes", config.generation_bytes, "Size of a storage generation")
      ->envname("ANDYX_GENERATION_BYTES")
      ->check(number_from(std::uint64_t{limits::kMiB}, std::uint64_t{1} << 30))
      ->capture_default_str();
  app.add_option("--min-free-bytes", config.min_free_bytes,
                 "Producing is refused while the disk has less free; 0: a default")
      ->envname("ANDYX_MIN_FREE_BYTES")
      ->check(number_from(std::uint64_t{0}, std::numeric_limits<std::uint64_t>::max()))
      ->capture_default_str();
}

// Those of the file, and those that the environment may have.
std::vector<const CLI::Option*> settings_of(const CLI::App& app) {
  return app.get_options([](const CLI::Option* option) {
    return option->get_configurable() || !option->get_envname().empty();
  });
}

std::vector<KnownSetting> file_settings(const CLI::App& app) {
  std::vector<KnownSetting> known;
  for (const CLI::Option* option : settings_of(app)) {
    if (!option->get_configurable()) continue;
    const std::string type = option->get_type_name();
    SettingKind kind = SettingKind::kBoolean;
    if (type.starts_with("UINT")) kind = SettingKind::kNumber;
    if (type.starts_with("TEXT")) kind = SettingKind::kText;
    if (type.ends_with(kListMark)) kind = SettingKind::kList;
    if (type.find("{true,") != std::string::npos) kind = SettingKind::kWord;
    known.push_back({option->get_single_name(), kind});
  }
  return known;
}

// Takes from the file what neither a flag nor the environment says. What is wrong; empty: nothing.
std::string take_file(CLI::App& app, const std::string& path, std::vector<std::string>& warnings) {
  auto file = read_config_file(path, file_settings(app));
  if (!file) return file.error();
  warnings = std::move(file->warnings);
  for (const FileSetting& setting : file->settings) {
    CLI::Option* option = app.get_option_no_throw("--" + setting.name);
    if (!option->empty()) continue;
    try {
      option->add_result(setting.value)->run_callback();
    } catch (const CLI::ParseError& error) {
      return setting.where + ": " + error.what();
    }
  }
  return {};
}

// Variables that look like settings. Tools and tests have others, which are nothing to the server.
void warn_of_variables(const CLI::App& app, std::vector<std::string>& warnings) {
  constexpr std::string_view kPrefix = "ANDYX_";
  std::vector<std::string> names;
  std::map<std::string, std::string> variables;  // of settings, by name
  for (const CLI::Option* option : settings_of(app)) {
    names.push_back(option->get_single_name());
    variables[names.back()] = option->get_envname();
  }
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::string_view text = *entry;
    std::string variable(text.substr(0, text.find('=')));
    if (!variable.starts_with(kPrefix)) continue;
    const std::string nearest = nearest_name(variable.substr(kPrefix.size()), names);
    if (nearest.empty() || variables[nearest] == variable) continue;
    std::ranges::replace_if(variable, [](unsigned char c) { return std::iscntrl(c) != 0; }, '?');
    warnings.push_back(variable + " is not read: " +
                       (variables[nearest].empty()
                            ? "'" + nearest + "' cannot be set by the environment"
                            : "did you mean " + variables[nearest] + "?"));
  }
}

// The settings in force, as a file that --config takes.
std::string as_file(const CLI::App& app, const std::vector<KnownSetting>& known) {
  std::string file;
  for (const auto& [name, kind] : known) {
    const CLI::Option* option = app.get_option("--" + name);
    const bool given = !option->empty();
    std::string value = given ? option->reduced_results().back() : option->get_default_str();
    if (kind == SettingKind::kBoolean) {
      value = (given ? option->as<bool>() : value == "true") ? "true" : "false";
    } else if (kind != SettingKind::kNumber) {
      if (!given && value.empty()) continue;
      value = toml_text(value);
    }
    file += name + "=" + value + "\n";
  }
  return file;
}

// What has been checked option by option.
void take_addresses(Config& config, const RawAddresses& raw) {
  config.listen = *net::Address::parse(raw.listen);
  if (!raw.advertise.empty()) config.advertise = *net::Address::parse(raw.advertise);
  if (!raw.peer_listen.empty()) config.peer_listen = *net::Address::parse(raw.peer_listen);
  config.http.on = raw.http_listen != "off";
  if (config.http.on && !raw.http_listen.empty())
    config.http.listen = *net::Address::parse(raw.http_listen);
  config.http.names = split(raw.http_names);
  if (!raw.tls_listen.empty()) config.tls.listen = *net::Address::parse(raw.tls_listen);
  config.roles = 0;
  for (const std::string& role : split(raw.roles)) config.roles |= kRoles.at(role);
  for (const std::string& node : split(raw.join)) config.join.push_back(*net::Address::parse(node));
}

// What is wrong; empty: nothing.
std::string take_access(AccessConfig& access, const RawAddresses& raw) {
  access.authorization = access.required ? Authorization::kOn : authorization_of(raw.authorization);
  access.node_names = split(raw.node_names);
  if (raw.cluster_secret.empty()) return {};
  auto secret = auth::read_secret_file(raw.cluster_secret);
  if (!secret) return "--cluster-secret-file: " + secret.error().message;
  if (secret->size() < kLeastSecretBytes)
    return "--cluster-secret-file: " + raw.cluster_secret + " has less than " +
           std::to_string(kLeastSecretBytes) + " letters; make one with: openssl rand -hex 32";
  access.cluster_secret = std::move(*secret);
  return {};
}

// What must fit together; empty: it does.
std::string contradiction(const Config& config) {
  const bool too_high =
      config.listen.port > std::numeric_limits<std::uint16_t>::max() - kPeerPortAbove;
  if (config.peer_listen.host.empty() && too_high) {
    return "--peer-listen: there is no port 1000 above " + config.listen.text() + "; give one";
  }
  const bool member = std::filesystem::exists(config.data_dir + "/FORMAT");
  if ((config.roles & kMetadataRole) == 0 && config.join.empty() && !member) {
    return "--roles: a node without the role metadata needs a cluster to --join";
  }
  if (!config.metadata_store.is_raft() && (config.roles & kMetadataRole) == 0)
    return "--metadata-store: only nodes with the role metadata use it; others follow those";
  const std::string& password_file = config.metadata_store.password_file;
  if (const auto password = auth::read_secret_file(password_file);
      !password_file.empty() && !password)
    return "--metadata-store-password-file: " + password.error().message;
  const TlsConfig& tls = config.tls;
  if (tls.certificate.empty() != tls.key.empty())
    return "--tls-cert and --tls-key: one of them is missing";
  const bool serves_tls =
      tls.required || !tls.listen.host.empty() || !tls.client_authorities.empty();
  if (tls.certificate.empty() && serves_tls)
    return "--tls-cert: without a certificate nobody can connect with TLS";
  const AccessConfig& access = config.access;
  if (access.required && !config.join.empty() && access.cluster_secret.empty() &&
      access.node_names.empty()) {
    return "--require-auth: the nodes of a cluster need the same --cluster-secret-file, or "
           "certificates and --node-names";
  }
  if (!access.jwt.keys_file.empty() && access.jwt.issuer.empty())
    return "--jwt-issuer: it is needed with --jwt-keys";
  if (!access.node_names.empty() && tls.client_authorities.empty())
    return "--node-names: certificates are only checked with --tls-client-ca";
  return {};
}

}  // namespace

net::Address Config::peer_address() const {
  if (!peer_listen.host.empty()) return peer_listen;
  const bool any = listen.port == 0;
  return {listen.host,
          any ? listen.port : static_cast<std::uint16_t>(listen.port + kPeerPortAbove)};
}

ParsedConfig parse_config(int argc, const char* const* argv) {
  ParsedConfig parsed;
  Config& config = parsed.config;
  RawAddresses raw{.listen = config.listen.text(),
                   .advertise = {},
                   .peer_listen = {},
                   .tls_listen = {},
                   .roles = "broker,metadata,balancer",
                   .join = {}};

  CLI::App app{"andyx-server: a node of Andy X, the distributed streaming platform",
               "andyx-server"};
  app.option_defaults()->multi_option_policy(CLI::MultiOptionPolicy::TakeLast);
  app.set_version_flag("--version", "andyx-server " ANDYX_VERSION);
  std::string file;
  app.add_option("--config", file,
                 "TOML file with any of these options; flags and ANDYX_* override it")
      ->envname("ANDYX_CONFIG")
      ->check(CLI::ExistingFile)
      ->configurable(false);
  add_node_options(app, config, raw);
  add_cluster_options(app, raw);
  add_store_options(app, config.metadata_store);
  add_http_options(app, raw);
  add_tls_options(app, config.tls, raw);
  add_access_options(app, config.access, raw);
  add_topic_options(app, config);
  add_storage_options(app, config);
  bool print_config = false;
  app.add_flag("--print-config", print_config,
               "Print the configuration in force as TOML, and leave")
      ->configurable(false);

  try {
    app.parse(argc, argv);
  } catch (const CLI::ParseError& error) {
    std::ostringstream out, err;
    int code = app.exit(error, out, err);
    parsed.printed = code == 0 ? out.str() : err.str();
    parsed.exit_code = code == 0 ? 0 : 1;
    return parsed;
  }
  std::vector<std::string> warnings;
  std::string wrong = file.empty() ? "" : take_file(app, file, warnings);
  if (wrong.empty()) {
    take_addresses(config, raw);
    wrong = take_access(config.access, raw);
    if (wrong.empty()) wrong = contradiction(config);
  }
  if (!wrong.empty()) {
    parsed.printed = wrong + "\nRun with --help for more information.\n";
    parsed.exit_code = 1;
    return parsed;
  }
  warn_of_variables(app, warnings);
  log::setup(config.log_level, config.log_format);
  for (const std::string& warning : warnings) log::warn(warning);
  if (config.cores == 0) config.cores = std::max(1u, std::thread::hardware_concurrency());
  if (print_config) {
    parsed.printed = as_file(app, file_settings(app));
    parsed.exit_code = 0;
  }
  return parsed;
}

}  // namespace andyx::server
