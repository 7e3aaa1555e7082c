// Configuration: TOML file < environment ANDYX_* < flags, all checked before anything starts. A
// value. Parsing sets the log up, and warns there of what it took although it is not right.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "protocol/base/error.h"
#include "protocol/base/ids.h"
#include "protocol/base/limits.h"
#include "protocol/net/tcp.h"
#include "server/base/kafka_config.h"
#include "server/base/object_store_config.h"
#include "server/core/base/queue_limits.h"
#include "server/core/cluster/failure_timeout.h"
#include "server/core/metadata/image.h"

namespace andyx::server {

// Files are PEM; empty: none.
struct TlsConfig {
  std::string certificate, key;
  std::string client_authorities;  // who connects has to show a certificate of theirs
  std::string authorities;         // of other nodes; empty: the system's
  net::Address listen;             // beside Config::listen, for TLS only; empty host: none
  bool required = false;           // nobody is served without
  bool to_nodes = false;           // connects to other nodes with it
};

// Whose tokens are taken, and what they have to say.
struct JwtOptions {
  std::string keys_file;    // or URL; empty: discovered from the issuer
  std::string authorities;  // PEM file, for the URL; empty: the system's
  std::uint32_t fetch_pause_ms = 2'000;
  std::string token_file;  // holds a bearer token for the URL; empty: none
  std::string issuer;      // `iss` must be this; empty: no tokens are accepted
  std::string audience;    // `aud` must contain this; `*`: any; empty: tokens must have none
  std::string user_claim = "sub";
  std::string roles_claim = "roles";  // a name or a dotted path
};

struct AccessConfig {
  // Where no tenant, product or component says anything, and for the cluster as a whole.
  Authorization authorization = Authorization::kOff;
  bool required = false;                // nobody is served who has not said who he is
  std::string cluster_secret;           // as read at startup (see ClusterSecrets); empty: none
  std::vector<std::string> node_names;  // or what their certificates are issued to
  std::uint32_t grace_ms = 3'600'000;   // without news of the metadata, known users are still taken
  std::string cluster_secret_file;      // empty: there is none, or it is a pipe
  std::string previous_cluster_secret_file;           // need not exist
  std::uint32_t cluster_secret_grace_ms = 3'600'000;  // for which a replaced secret is accepted
  JwtOptions jwt;
  std::string audit_log;    // empty: none
  bool audit_data = false;  // producing and consuming, too
};

// Of a node with the role metadata.
struct MetadataStoreConfig {
  std::string url = "raft";              // or a database (server/stores/open_store.h)
  std::string password_file;             // read again for each connection; empty: none
  std::string authorities;               // PEM file: who signs its certificate; empty: the system's
  std::string certificate{}, key{};      // PEM files that this node shows to Redis; empty: none
  std::string sentinel_password_file{};  // empty: none
  bool assume_durable = false;           // the operator vouches for settings that cannot be queried
  bool repair = true;                    // write the metadata back if the store loses changes
  std::uint32_t query_timeout_ms = 2'000;  // for each SQL statement on an established connection

  bool is_raft() const { return url == "raft"; }
};

struct HttpConfig {
  bool on = true;
  net::Address listen;             // empty host: on loopback, 2000 ports above that of the node
  std::vector<std::string> names;  // that requests may give this machine, beside those it has
};

struct Config {
  std::string data_dir = "./andyx-data";
  std::vector<std::string> disks{}, drain_disks{};
  net::Address listen{"127.0.0.1", 6540};
  net::Address advertise;  // empty host: as `listen`
  // For the Raft peers of other nodes; empty host: that of `listen`, 1000 ports higher.
  net::Address peer_listen;
  NodeId node_id = 1;
  std::uint8_t roles = kAllRoles;
  bool hold_upgrade = false;
  std::string deployment_id;  // see removal_mark.h; empty: none
  std::string zone;           // empty: none
  bool expects_zone = false;
  std::vector<net::Address> join;    // nodes of the cluster to join; empty: begins one of its own
  std::uint32_t cores = 0;           // event loops; 0: one for each CPU
  std::uint32_t busy_poll_us = 200;  // of a loop (WriteQueue::busy_poll), of the storage writer
  std::uint32_t sync_interval_us = 0;
  bool has_sync_interval = false;  // otherwise, only the syncs of streaming producers are paced
  bool sort_batches = true;
  QueueLimits queue_limits{};  // has no flag; the simulator lowers them
  bool dev = false;            // a temporary server for development and tests
  bool fsync = true;
  bool direct_io = true;
  bool accept_data_loss = false;
  bool auto_create_topics = true;
  std::uint32_t history_interval_ms = 10'000;  // between the samples of the traffic history
  std::uint32_t default_partitions = 1;
  std::uint32_t max_connections = limits::kMaxConnections;
  std::uint64_t max_message_bytes = limits::kMaxMessageBytes;
  std::uint64_t tail_cache_bytes = limits::kTailCacheBytes;  // of the node, shared by its loops
  std::uint64_t memory_limit_bytes = 0;  // 0: derived from the cgroup's limit or the machine
  std::uint64_t generation_bytes = limits::kGenerationBytes;
  std::uint64_t min_free_bytes = 0;  // 0: storage's default
  std::uint64_t erase_within_ms = 30ULL * 24 * 3'600 * 1'000;
  std::uint32_t idle_timeout_ms = limits::kIdleTimeoutMs;
  FailureTimeout failure_timeout;
  MetadataStoreConfig metadata_store;
  ObjectStoreConfig object_store;
  BackupConfig backup;
  HttpConfig http;
  KafkaConfig kafka;
  TlsConfig tls;
  AccessConfig access;
  std::string log_level = "info";
  std::string log_format = "text";  // or json
  std::string as_toml;              // the options as --print-config shows them

  net::Address peer_address() const;
};

// What the command line asked for instead of, or before, serving.
struct ParsedConfig {
  Config config;
  std::string printed;           // --help, --version, --print-config: print this and leave
  std::optional<int> exit_code;  // set: leave with it; `printed` goes to stderr when it is not 0
};

ParsedConfig parse_config(int argc, const char* const* argv);

}  // namespace andyx::server
