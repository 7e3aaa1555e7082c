#include "server/base/config_options.h"

#include <algorithm>
#include <cctype>
#include <limits>
#include <memory>
#include <sstream>

#include <CLI/CLI.hpp>

#include "protocol/base/size_text.h"
#include "protocol/base/version.h"
#include "server/base/help_formatter.h"
#include "server/base/usage_error.h"
#include "server/core/metadata/zone_map.h"

namespace andyx::server {
namespace {

// ---- Checks. Each returns what is wrong with a value, or an empty string.

CLI::Validator not_empty() {
  return {[](std::string& text) { return std::string(text.empty() ? "must not be empty" : ""); },
          ""};
}

CLI::Validator one_of(const std::vector<std::string>& words) {
  return {[words](std::string& text) {
            if (std::ranges::find(words, text) != words.end()) return std::string{};
            return "must be one of " + CLI::detail::join(words, ", ") + ", not '" + text + "'";
          },
          '{' + CLI::detail::join(words, ",") + '}'};
}

// Accepts HOST:PORT, and each of `exceptions`.
CLI::Validator address_or(const std::vector<std::string>& exceptions) {
  return {[exceptions](std::string& text) {
            if (std::ranges::find(exceptions, text) != exceptions.end()) return std::string{};
            const auto address = net::Address::parse(text);
            return address ? std::string{} : address.error().message;
          },
          "HOST:PORT"};
}

// Accepts "A" or "A,B,...", if `entry` accepts each of them.
CLI::Validator list_of(const CLI::Validator& entry) {
  return {[entry](std::string& text) {
            std::string error;
            for (std::string part : split_list(text)) {
              if (error.empty()) error = entry(part);
            }
            return error;
          },
          entry.get_description()};
}

// Checks only the kind of store. The rest of the URL is checked when the store is opened.
std::string check_store(const std::string& url) {
  for (const char* kind :
       {"redis://", "rediss://", "redis+sentinel://", "rediss+sentinel://", "odbc:"}) {
    if (url.starts_with(kind)) return {};
  }
  if (url == "raft") return {};
  return "must be raft, or start with redis://, rediss://, redis+sentinel://, rediss+sentinel:// "
         "or odbc:";
}

std::string check_zone(const std::string& zone) {
  const Status status = check_zone_name(zone);
  return status ? std::string{} : status.error().message;
}

// ---- Kinds of options

// What a numeric option measures.
struct Dimension {
  const char* placeholder;
  const char* unit;                                 // of a plain number
  Result<std::int64_t> (*parse)(std::string_view);  // converts to that unit
};
constexpr Dimension kInBytes{"SIZE", "bytes", parse_bytes};
constexpr Dimension kInMilliseconds{"DURATION", "milliseconds", parse_duration_ms};
constexpr Dimension kInMicroseconds{"DURATION", "microseconds", parse_duration_us};

// Adds options under one heading of the help. Each can also be set in the environment.
class OptionGroup {
 public:
  OptionGroup(CLI::App& app, const std::string& heading) : app_(app) {
    app_.option_defaults()->group(heading);
  }

  // If `placeholder` contains ",...", the option is a list, which also accepts a TOML array.
  CLI::Option* text(const std::string& name, const std::string& placeholder, std::string& value,
                    const std::string& help) {
    return with_variable(app_.add_option(name, value, help))
        ->option_text(placeholder)
        ->capture_default_str();
  }

  // With a `dimension`, the number may have a unit.
  template <typename T>
  void number(const std::string& name, T& value, std::type_identity_t<T> lowest,
              std::type_identity_t<T> highest, const std::string& help,
              const Dimension* dimension = nullptr) {
    const std::string unit = dimension != nullptr ? std::string(" ") + dimension->unit : "";
    const std::string range = std::to_string(lowest) + " to " + std::to_string(highest) + unit;
    const auto convert = [range, dimension,
                          in_range = CLI::Range(lowest, highest)](std::string& text) {
      // CLI11 would read `010` as 8 and `true` as 1.
      const bool octal = text.size() > 1 && text[0] == '0' && text[1] >= '0' && text[1] <= '9';
      if (octal) return "a number must not start with 0: '" + text + "'";
      if (text != "true" && !text.starts_with('-') && in_range(text).empty()) return std::string{};
      if (dimension == nullptr)
        return "must be a whole number from " + range + ", not '" + text + "'";
      const auto amount = dimension->parse(text);
      if (!amount) return amount.error().message;
      std::string plain = std::to_string(*amount);
      if (!in_range(plain).empty()) return "must be from " + range + ", not '" + text + "'";
      text = plain;
      return std::string{};
    };
    const bool bounded = highest != std::numeric_limits<T>::max();
    const std::string limit = bounded      ? " Range: " + range + '.'
                              : lowest > 0 ? " Minimum: " + std::to_string(lowest) + unit + '.'
                                           : "";
    with_variable(app_.add_option(name, value, help + limit))
        ->option_text(dimension != nullptr ? dimension->placeholder : "N")
        ->transform(CLI::Validator(convert, dimension != nullptr ? std::string(kUnitMark) : ""))
        ->capture_default_str();
  }

  void boolean(const std::string& name, bool& value, const std::string& help) {
    with_variable(app_.add_option(name, value, help))
        ->option_text("true|false")
        ->default_str(value ? "true" : "false");
  }

  void flag(const std::string& name, bool& value, const std::string& help) {
    with_variable(app_.add_flag(name, value, help));
  }

 private:
  // The variable of --data-dir is ANDYX_DATA_DIR.
  static CLI::Option* with_variable(CLI::Option* option) {
    std::string variable = "ANDYX_";
    for (const unsigned char c : option->get_single_name())
      variable += c == '-' ? '_' : static_cast<char>(std::toupper(c));
    return option->envname(variable);
  }

  CLI::App& app_;
};

// ---- The options

void add_general_options(CLI::App& app, RawOptions& raw) {
  OptionGroup(app, "Options")
      .text("--config", "FILE", raw.config_file,
            "TOML file to read options from. Flags and environment variables override it.")
      ->check(CLI::ExistingFile)
      ->configurable(false);
  app.add_flag("--print-config", raw.print_config,
               "Print the effective configuration as TOML, with passwords masked, and exit.")
      ->configurable(false);
}

void add_node_options(CLI::App& app, Config& config, RawOptions& raw) {
  OptionGroup group(app, "Node");
  group.flag("--dev", config.dev,
             "Run a temporary single node for development and tests. Unless --data-dir is set, "
             "the data is stored in a temporary directory that is deleted when the server stops. "
             "The node keeps a small disk reserve, and other defaults change to use few "
             "resources; --print-config shows them.");
  group.text("--data-dir", "DIR", config.data_dir, "Directory in which this node stores its data.")
      ->check(not_empty());
  group.text(
      "--disks", "DIR,...", raw.disks,
      "Existing directories on additional disks, over which replicas are spread. Can be repeated.");
  group.text(
      "--drain-disks", "DIR,...", raw.drain_disks,
      "Those of --disks and --data-dir whose replicas move to the other disks. Can be repeated.");
  group
      .text("--listen", "HOST:PORT", raw.listen,
            "Address on which clients and other nodes connect. Port 0 selects any free port.")
      ->check(address_or({}));
  group
      .text("--advertise", "HOST:PORT", raw.advertise,
            "Address that clients and other nodes are told to use for this node. The default is "
            "the --listen address.")
      ->check(address_or({""}));
  group.number("--node-id", config.node_id, 1, 1'000'000,
               "Id of this node, which must be unique in its cluster. A data directory keeps the "
               "id with which it was created.");
  group.number("--cores", config.cores, 0, kMaxCores,
               "Number of event loop threads. The value 0 starts one for each CPU that the process "
               "may use, according to its CPU affinity and its cgroup's CPU quota (rounded up).");
  group.number(
      "--busy-poll-us", config.busy_poll_us, 0, 10'000,
      "During and after a small write, the event loop and the storage writer poll for this "
      "long before they sleep. The loop polls up to three times as long if the disk responds "
      "within that time. Polling lowers the latency of single messages, and costs CPU time. It "
      "stops while the pauses between writes exceed three times this value. The value 0 disables "
      "it.",
      &kInMicroseconds);
  group.number(
      "--sync-interval-us", config.sync_interval_us, 0, 10'000,
      "Shortest time between two syncs while several small messages share each of them, "
      "for all producers. No wait follows a sync of only one message. The value 0 disables "
      "all waits. If this option is not set, syncs are 3 ms apart, but only while no "
      "producer waits for its acknowledgement before it sends more.",
      &kInMicroseconds);
  app.get_option("--sync-interval-us")->default_str("")->each([&config](const std::string&) {
    config.has_sync_interval = true;
  });
  group.number("--history-interval-ms", config.history_interval_ms, 100, 10'000,
               "Time between the samples of the traffic history that the console's charts show. "
               "The history covers 360 intervals. Use the same value on all nodes.",
               &kInMilliseconds);
  group.number("--memory-limit", config.memory_limit_bytes, 0,
               std::numeric_limits<std::uint64_t>::max(),
               "Memory that this node may use for its caches, buffers and clients, at least 128MB. "
               "At the limit it slows clients down, and then disconnects those that have stalled. "
               "The value 0 means half of the machine's memory or three quarters of the cgroup's "
               "limit, whichever is less.",
               &kInBytes);
  group.number(
      "--max-connections", config.max_connections, 1, 1'000'000,
      "Maximum number of concurrent client connections. It is capped at 7/8 of the hard limit on open files, less up to 448 files that are reserved for storage.");
  group.number("--idle-timeout-ms", config.idle_timeout_ms, 1'000, 86'400'000,
               "Time after which a connection is closed if nothing is received on it.",
               &kInMilliseconds);
  group
      .text("--log-level", "debug|info|warn|error", config.log_level,
            "Lowest severity that is logged. The log is written to standard error.")
      ->check(one_of({"debug", "info", "warn", "error"}));
  group.text("--log-format", "text|json", config.log_format, "Format of log lines.")
      ->check(one_of({"text", "json"}));
}

void add_cluster_options(CLI::App& app, Config& config, RawOptions& raw) {
  OptionGroup group(app, "Cluster");
  group
      .text("--peer-listen", "HOST:PORT", raw.peer_listen,
            "Address on which other nodes connect to replicate the metadata with Raft. The "
            "default is the --listen address with its port plus 1000, or any free port if that "
            "port is 0.")
      ->check(address_or({""}));
  group
      .text("--roles", "ROLE,...", raw.roles,
            "Roles of this node. A broker stores partitions, and a metadata node stores the "
            "metadata and can become the controller. Specify balancer alone for a node that does "
            "neither, and forwards the requests of native clients to the brokers. It adds nothing "
            "to the other roles, and no node forwards Kafka clients.")
      ->check(not_empty())
      ->check(list_of(one_of({"broker", "metadata", "balancer"})));
  group
      .text("--join", "HOST:PORT,...", raw.join,
            "Addresses of the cluster's nodes. Give all nodes the same list: they form a new "
            "cluster once all of them are running, or join the cluster that one of them belongs "
            "to. Without this option, a node with a new data directory creates its own cluster, "
            "which other nodes can join only on loopback. Can be repeated.")
      ->check(list_of(address_or({})));
  group
      .text("--zone", "NAME", config.zone,
            "Availability zone or rack of this node. Replicas and metadata voters are spread "
            "over zones.")
      ->check(CLI::Validator(check_zone, ""));
  group.flag("--expect-zone", config.expects_zone,
             "Report the problem zone_missing if this node has no zone and the cluster has more "
             "than three brokers. Use it if the zone comes from a variable that can be empty.");
  group.number("--failure-timeout-ms", config.failure_timeout.ms, FailureTimeout::kDefaultMs,
               FailureTimeout::kMaxMs,
               "How long a node can be silent before others take over. The timeouts for elections, "
               "lagging replicas and hung disks grow in proportion. Raise it on all nodes if the "
               "network is slow or the machines are overloaded.",
               &kInMilliseconds);
  group.text("--deployment-id", "TEXT", config.deployment_id,
             "Identifies this deployment of the node. A node that was removed from its cluster "
             "and holds no messages joins as a new node if the value has changed since it was a "
             "member. It first moves its data directory aside. A member with a changed value "
             "takes over mains (leaders) only after 30 seconds, unless no other node can, because "
             "clients may have cached its previous address.");
  group.flag("--hold-upgrade", config.hold_upgrade,
             "After an upgrade, keep the cluster's feature level until you run andyx-cli cluster "
             "upgrade finish, so that you can return to the previous version. Set it on all "
             "nodes. It has no effect on a new cluster.");
  group.text("--rollout-id", "TEXT", raw.rollout_id,
             "Any text that identifies how this node is deployed, such as a checksum. With it, "
             "andyx-server check-change can tell which nodes a change would restart.");
}

void add_store_options(CLI::App& app, MetadataStoreConfig& store) {
  OptionGroup group(app, "Metadata store");
  group
      .text("--metadata-store", "STORE", store.url,
            "Where the metadata is stored: raft, redis://HOST:PORT, "
            "redis+sentinel://HOST:PORT,HOST:PORT/MASTER (for TLS, rediss instead of redis) or "
            "odbc:CONNECTION-STRING. All nodes with the metadata role must use the same store.")
      ->check(CLI::Validator(check_store, ""));
  group.text("--metadata-store-password-file", "FILE", store.password_file,
             "File that contains the password for the metadata store. It is read again for each "
             "connection.");
  group.text("--metadata-store-ca", "FILE", store.authorities,
             "PEM file with the CA certificates that verify a rediss:// store. The default is the "
             "system's CAs.");
  group.text("--metadata-store-cert", "FILE", store.certificate,
             "PEM file with the client certificate that this node shows to a rediss:// store.");
  group.text("--metadata-store-key", "FILE", store.key,
             "PEM file with the private key of --metadata-store-cert.");
  group.text("--metadata-store-sentinel-password-file", "FILE", store.sentinel_password_file,
             "File that contains the password for Redis Sentinel, if it requires one.");
  group.flag("--metadata-store-assume-durable", store.assume_durable,
             "Use a store whose durability settings cannot be queried, such as a managed Redis "
             "without CONFIG. You must make sure that it syncs each write before it responds.");
  group.number("--metadata-store-query-timeout-ms", store.query_timeout_ms, 1'000, 60'000,
               "How long a statement in an SQL database can take. The statements that check a new "
               "connection can take five times as long.");
  group.boolean(
      "--metadata-store-repair", store.repair,
      "Whether the nodes write their copy of the metadata back if the store loses changes. "
      "If false, they stop serving until you repair the store.");
}

void add_http_options(CLI::App& app, RawOptions& raw) {
  OptionGroup group(app, "HTTP");
  group
      .text("--http-listen", "HOST:PORT|off", raw.http_listen,
            "Address for the HTTP API, the console, health checks and metrics. The default is "
            "loopback with the --listen port plus 2000; if that port is in use, the node logs "
            "this and runs without HTTP.")
      ->check(address_or({"", "off"}));
  group.text("--http-names", "NAME,...", raw.http_names,
             "Additional host names under which browsers may access this node, such as the name "
             "of a reverse proxy.");
}

void add_kafka_options(CLI::App& app, KafkaConfig& kafka, KafkaOptions& raw) {
  OptionGroup group(app, "Kafka clients");
  group.text("--kafka-listen", "[NAME=]HOST:PORT,...|off", raw.listen,
             "Addresses on which Kafka clients connect. A listener without a name is called "
             "default. Use the same names on all nodes. If --listen has its default value, the "
             "default is 127.0.0.1:9092; if that port is in use, the node logs this and runs "
             "without it. With another --listen address, the default is off.");
  group.text("--kafka-advertise", "[NAME=]HOST:PORT,...", raw.advertise,
             "Address that Kafka clients of a listener are told to use for this node. The default "
             "is the listener's address, with the host of --advertise in place of a wildcard. Port "
             "0 stands for the listener's port.");
  group.text("--kafka-namespace", "[NAME=]PATH,...", raw.name_space,
             "Component that contains the topics and groups of a listener's Kafka clients, unless "
             "their user has its own namespace. The default is default/default/default.");
  group.text(
      "--kafka-require-tls", "NAME,...", raw.require_tls,
      "Kafka listeners that accept only TLS connections. With --require-tls, all of them do.");
  group.text("--kafka-tls-cert", "[NAME=]FILE,...", raw.certificate,
             "PEM file with the certificate that a Kafka listener presents instead of --tls-cert, "
             "for example one from a public CA. It is reloaded when it changes.");
  group.text("--kafka-tls-key", "[NAME=]FILE,...", raw.key,
             "PEM file with the private key for --kafka-tls-cert.");
  group.text("--kafka-require-auth", "NAME,...", raw.require_auth,
             "Kafka listeners whose clients must authenticate, with SASL or a client certificate, "
             "and always have their permissions checked. With --require-auth, this applies to all "
             "of them.");
  group.number("--kafka-idle-timeout-ms", kafka.idle_timeout_ms, 1'000, 86'400'000,
               "Time after which a Kafka connection is closed if it has no requests.",
               &kInMilliseconds);
  group.number("--kafka-rebalance-delay-ms", kafka.rebalance_delay_ms, 0, 60'000,
               "How long the first rebalance of an empty Kafka group waits for more members.",
               &kInMilliseconds);
  group.number("--kafka-offsets-retention-ms", kafka.offsets_retention_ms, 1'000,
               limits::kMaxRetentionMs,
               "How long the offsets of a Kafka group are kept after its last member has "
               "left. The default is 7 days.",
               &kInMilliseconds);
  group.number("--kafka-transaction-max-timeout-ms", kafka.transaction_max_timeout_ms, 1'000,
               604'800'000,
               "The highest transaction.timeout.ms that a Kafka producer may request. The default "
               "is 1 hour.",
               &kInMilliseconds);
  group.number("--kafka-transactional-id-expiration-ms", kafka.transactional_id_expiration_ms,
               1'000, limits::kMaxRetentionMs,
               "How long an unused transactional id is kept. The default is 7 days.",
               &kInMilliseconds);
}

void add_tls_options(CLI::App& app, TlsConfig& tls, RawOptions& raw) {
  OptionGroup group(app, "TLS");
  group.text("--tls-cert", "FILE", tls.certificate,
             "PEM file with this node's certificate, followed by any intermediate certificates. "
             "The node's ports then accept TLS in addition to unencrypted connections.");
  group.text("--tls-key", "FILE", tls.key, "PEM file with the private key for --tls-cert.");
  group.text("--tls-client-ca", "FILE", tls.client_authorities,
             "PEM file with the CA certificates that verify client certificates. A client that "
             "connects with TLS must present one, unless --require-auth is set and the client "
             "authenticates in another way.");
  group
      .text("--tls-listen", "HOST:PORT", raw.tls_listen,
            "Additional address that accepts only TLS connections.")
      ->check(address_or({""}));
  group.flag("--require-tls", tls.required,
             "Reject connections that do not use TLS. This implies --tls-nodes.");
  group.flag("--tls-nodes", tls.to_nodes, "Use TLS for connections to other nodes.");
  group.text("--tls-ca", "FILE", tls.authorities,
             "PEM file with the CA certificates that verify other nodes. The default is the "
             "system's CAs.");
}

void add_access_options(CLI::App& app, AccessConfig& access, RawOptions& raw) {
  OptionGroup group(app, "Authentication and authorization");
  group
      .text("--authorization", "true|report|false", raw.authorization,
            "Whether permissions are checked, unless a tenant, product or component overrides "
            "this with its authorization setting. With report, requests that would be rejected "
            "are allowed and logged.")
      ->check(one_of({"true", "report", "false"}));
  group.flag("--require-auth", access.required,
             "Serve only authenticated users, tokens and nodes, and check permissions everywhere, "
             "regardless of --authorization and of the authorization setting.");
  group.text("--cluster-secret-file", "FILE", raw.cluster_secret,
             "File with the shared secret that nodes use to authenticate to each other. The "
             "secret must have at least 16 characters. The file is reloaded when it changes.");
  group.text("--previous-cluster-secret-file", "FILE", access.previous_cluster_secret_file,
             "File with a second cluster secret, which is accepted for as long as the file "
             "contains it. It lets a node restart during a rotation, and may be missing or empty.");
  group.number("--cluster-secret-grace-ms", access.cluster_secret_grace_ms, 1'000,
               std::numeric_limits<std::uint32_t>::max(),
               "How long this node keeps accepting a cluster secret after it has been replaced "
               "in --cluster-secret-file.",
               &kInMilliseconds);
  group.text("--node-names", "NAME,...", raw.node_names,
             "Certificate names that identify nodes of this cluster, such as *.nodes.example.org. "
             "This is an alternative to --cluster-secret-file and requires --tls-client-ca.");
  group.text("--jwt-keys", "FILE|URL", access.jwt.keys_file,
             "File or URL with the identity provider's public keys (JWKS), or the URL of its "
             "discovery document. By default, the keys are discovered from --jwt-issuer.");
  group.text("--jwt-ca", "FILE", access.jwt.authorities,
             "PEM file with the CA certificates that verify the identity provider's URLs. The "
             "default is the system's CAs.");
  group.text("--jwt-keys-token-file", "FILE", access.jwt.token_file,
             "File that contains a bearer token for fetching the keys, which Kubernetes requires. "
             "It is read again for each request.");
  group.text("--jwt-issuer", "TEXT", access.jwt.issuer,
             "Identity provider whose JSON Web Tokens are accepted. A token's iss claim must "
             "have this value.");
  group.text(
      "--jwt-audience", "TEXT", access.jwt.audience,
      "Value that a token's aud claim must contain (or its client_id claim, if it has no "
      "aud), or * to accept tokens for any application. By default, every token that has an audience is rejected.");
  group.text("--jwt-user-claim", "CLAIM", access.jwt.user_claim, "Claim that holds the user name.")
      ->check(not_empty());
  group.text("--jwt-roles-claim", "CLAIM", access.jwt.roles_claim,
             "Claim that lists the client's roles, or a path such as realm_access.roles. Each "
             "role is the name of an Andy X user without a password, whose permissions the "
             "client gets.");
  group.number("--auth-grace-ms", access.grace_ms, 10'000,
               std::numeric_limits<std::uint32_t>::max(),
               "How long this node keeps accepting known users while it cannot "
               "refresh the metadata.",
               &kInMilliseconds);
  group.text("--audit-log", "FILE", access.audit_log,
             "File to which one line of JSON is written for each administrative change and each "
             "denied request.");
  group.flag("--audit-data", access.audit_data,
             "Also record producing and consuming in the audit log.");
}

void add_topic_options(CLI::App& app, Config& config) {
  OptionGroup group(app, "Topics");
  group.boolean("--auto-create-topics", config.auto_create_topics,
                "Whether producing to a topic that does not exist creates it. The "
                "topic-auto-create setting must allow this too.");
  group.number("--default-partitions", config.default_partitions, 1, limits::kMaxPartitionsPerTopic,
               "Number of partitions of an automatically created topic, unless the "
               "default-partitions setting overrides it.");
  group.number("--max-message-bytes", config.max_message_bytes, 1, limits::kMaxMessageBytes,
               "Maximum size of one message, including its key and headers. The "
               "max-message-bytes setting can only lower this limit.",
               &kInBytes);
}

void add_backup_options(CLI::App& app, BackupConfig& backup) {
  OptionGroup group(app, "Object store");
  group.number(
      "--chunk-bytes", backup.chunk_bytes, 4 * limits::kKiB, 64 * limits::kMiB,
      "Size of the objects that hold a partition's messages. It is reduced to 1/64 of --memory-limit if that is less.",
      &kInBytes);
  group.number("--backup-interval-ms", backup.interval_ms, 100, 86'400'000,
               "Time between backups. Tiered messages leave the disks only after a backup.",
               &kInMilliseconds);
  group.number("--backup-retention-ms", backup.retention_ms, 1'000, 31ULL * 86'400'000,
               "How long a backup is kept. The newest consistent one never expires.",
               &kInMilliseconds);
  group.number("--backup-verify-interval-ms", backup.verify_interval_ms, 100, 365ULL * 86'400'000,
               "How often the controller reads and checks every byte of all retained backups.",
               &kInMilliseconds);
}

void add_storage_options(CLI::App& app, Config& config) {
  OptionGroup group(app, "Storage");
  group.boolean("--fsync", config.fsync,
                "Whether messages are synced to disk before they are acknowledged. If false, a "
                "power failure or a crash of the operating system can lose acknowledged messages. "
                "Metadata is always synced.");
  group.boolean("--direct-io", config.direct_io,
                "Whether writes to a fast disk bypass the page cache under heavy load, which gives "
                "more throughput for less CPU time. This needs --fsync and ext4 or XFS; the log "
                "reports at startup whether it applies. Lagging consumers then read from disk, "
                "so set this to false if many consumers lag and disk reads are slow.");
  group.boolean("--sort-batches", config.sort_batches,
                "Whether small batches of many partitions are sorted by partition in the "
                "background. Lagging consumers then read much faster, but those batches are "
                "written twice.");
  app.add_flag(
      "--accept-data-loss", config.accept_data_loss,
      "Give up the disks that are no longer in --disks. If there are none, start even though both "
      "copies of a database file are corrupt or metadata has been lost, and keep the data that can "
      "still be read. Also give up the messages of missing or incomplete .log files that no other replica has. "
      "Use this for one start only. It has no environment variable.");
  group.number(
      "--tail-cache-bytes", config.tail_cache_bytes, limits::kMiB, std::uint64_t{1} << 40,
      "Memory that this node uses to cache the most recent messages. The default grows by 32 MiB for each core above two, and is at most an eighth of --memory-limit.",
      &kInBytes);
  group.number(
      "--generation-bytes", config.generation_bytes, limits::kMiB, std::uint64_t{1} << 30,
      "Size at which the storage closes its current log file (a generation) and starts "
      "the next one. The default is at most an eighth of --memory-limit, divided by the number of disks.",
      &kInBytes);
  group.number("--min-free-bytes", config.min_free_bytes, 0,
               std::numeric_limits<std::uint64_t>::max(),
               "Free disk space below which new messages are rejected with disk_full. The value 0 "
               "means 512 MiB or twice --generation-bytes, whichever is larger.",
               &kInBytes);
  group.number("--erase-within", config.erase_within_ms, 1'000, limits::kMaxRetentionMs,
               "Time within which deleted, expired and compacted messages are erased from this "
               "node's files. The default is 30 days.",
               &kInMilliseconds);
}

}  // namespace

std::vector<std::string> split_list(const std::string& text) {
  std::vector<std::string> parts;
  std::istringstream in(text);
  for (std::string part; std::getline(in, part, ',');) parts.push_back(CLI::detail::trim(part));
  return parts;
}

void add_object_store_options(CLI::App& app, ObjectStoreConfig& store) {
  OptionGroup group(app, "Object store");
  group.text(
      "--object-store", "URL", store.url,
      "Where backups and tiered messages are stored: file:///DIR or s3://BUCKET/PREFIX. It must be the same on all nodes. With --dev, the default is the folder objects in the data directory.");
  group.text("--object-store-endpoint", "URL", store.endpoint,
             "URL of an S3-compatible service other than Amazon S3.");
  group.text("--object-store-region", "NAME", store.region,
             "Region of the bucket. With an endpoint, the default is us-east-1.");
  group.text("--object-store-ca", "FILE", store.ca_file,
             "PEM file with the CA certificates that verify the endpoint.");
  group.text("--object-store-addressing", "STYLE", store.addressing,
             "Where requests name the bucket: path (the default with an endpoint) or host.");
  group.text(
      "--object-store-credentials-file", "FILE", store.credentials_file,
      "File with the credentials, in the INI format of AWS. Without it, they are found as in the AWS SDKs: in the AWS_* environment variables, a web identity, the profile or the container endpoint.");
  group.flag("--object-store-instance-role", store.instance_role,
             "Request credentials from the instance metadata service if there are no others.");
  group.text(
      "--object-store-encryption", "METHOD", store.encryption,
      "Server-side encryption that each write requests: AES256, aws:kms or aws:kms:dsse. Without it, the bucket's default applies.");
  group.text(
      "--object-store-kms-key", "KEY", store.kms_key,
      "Id or ARN of the KMS key that encrypts the objects. It makes aws:kms the default method.");
  group.text(
      "--object-store-storage-class", "CLASS", store.storage_class,
      "Storage class of the chunks of messages, such as STANDARD_IA. The other objects are small or short-lived, and keep the default class.");
  group.number("--object-store-timeout-ms", store.timeout_ms, 100, 3'600'000,
               "How long a write to S3, or any access to a directory, may make no progress.",
               &kInMilliseconds);
  group.number("--object-store-read-timeout-ms", store.read_timeout_ms, 100, 3'600'000,
               "How long a read from S3, or an attempt to connect, may make no progress.",
               &kInMilliseconds);
}

void add_server_options(CLI::App& app, Config& config, RawOptions& raw) {
  app.name("andyx-server");
  app.description(
      "Runs one node of Andy X, the distributed streaming platform. You can also set an option "
      "such as --data-dir with the environment variable ANDYX_DATA_DIR, or as data-dir in the "
      "--config file. A SIZE is a number of bytes or has a unit (kB, MB, GB, TB, KiB, MiB, GiB, "
      "TiB), as in 64MiB. A DURATION is a number in the unit that ends the option's name, or has a "
      "unit (ms, s, m, h, d, w), as in 30s.");
  app.footer(
      "Other commands (each has its own --help):\n"
      "  andyx-server metadata    Restore, recover or migrate the metadata of a stopped node.\n"
      "  andyx-server backup      List, verify or restore the backups in an object store.\n"
      "  andyx-server check       Verify the data directory of a stopped node.\n"
      "  andyx-server health      Check whether a running node is ready.\n"
      "  andyx-server certs       Create TLS certificates for testing.\n"
      "  andyx-server check-change\n"
      "                           Check whether a new configuration is safe to roll out.");
  app.formatter(std::make_shared<HelpFormatter>());
  app.failure_message(usage_error);
  app.option_defaults()->multi_option_policy(CLI::MultiOptionPolicy::TakeLast);
  app.set_help_flag("-h,--help", "Print this help and exit.");
  app.set_version_flag("--version", version_line("andyx-server"), "Print the version and exit.");
  add_general_options(app, raw);
  add_node_options(app, config, raw);
  add_cluster_options(app, config, raw);
  add_store_options(app, config.metadata_store);
  add_http_options(app, raw);
  add_kafka_options(app, config.kafka, raw.kafka);
  add_tls_options(app, config.tls, raw);
  add_access_options(app, config.access, raw);
  add_topic_options(app, config);
  add_storage_options(app, config);
  add_object_store_options(app, config.object_store);
  add_backup_options(app, config.backup);
}

}  // namespace andyx::server
