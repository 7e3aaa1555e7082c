// The connection of a program to Andy X: one thread of its own does all I/O; producers, consumers
// and administration share it. Thread-safe. Outlives what was made from it, or those end with
// kShuttingDown. Lost connections come back by themselves, with back-off.
//
// A client and its producers and consumers belong to the process that connected. In a child of
// fork(), their calls fail with kBadArgument, and destroying them does not affect the parent.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <stop_token>
#include <string>
#include <vector>

#include "andyx/acls.h"
#include "andyx/admin.h"
#include "andyx/consumer.h"
#include "andyx/dead_letters.h"
#include "andyx/groups.h"
#include "andyx/keys.h"
#include "andyx/producer.h"
#include "andyx/transactions.h"
#include "andyx/types.h"
#include "andyx/work.h"

namespace andyx::client {

class ClientImpl;
struct InnerClient;

// Encrypted connections (TLS 1.2 and 1.3), to nodes that have a certificate. Files are PEM.
struct TlsOptions {
  bool enabled = false;
  std::string ca_file{};           // who signs the nodes' certificates; empty: the system's
  std::string certificate_file{};  // its own, where nodes want to see one, with its key
  std::string key_file{};
  bool verify = true;  // false: takes whoever answers for the node; for tests
};

// Who speaks, where servers ask for it: a user, or a token. Neither password nor token travels.
struct Credentials {
  std::string user{}, password{};
  std::string password_file{};  // in place of `password`; read again for each connection
  // As it was shown when it was made: KEY:SECRET. Or that of an identity provider (a JWT): this one
  // the server gets to see, so it is sent with TLS only.
  std::string token{};
  std::string token_file{};  // a file with one, read again for each connection
};

// A node makes the client wait: what its user, or the tenant, may use of it is used up. Nothing is
// lost by that.
struct Slowed {
  std::string node;  // HOST:PORT
  std::string by;    // "quota-bytes-in=1000000 of tenant shop"
  std::uint32_t for_ms = 0;
};

// A probable mistake or a delay that does not make a call fail.
struct Warning {
  std::string code;     // stable, for programs, such as "message_id_ignored" or "not_in_sync"
  std::string topic;    // the full name of the topic that it concerns; may be empty
  std::string message;  // what is wrong and how to correct it
};

// Here and in the other structs that callers fill in, `{}` keeps compilers from warning those who
// name only some members, as in {.servers = {...}}.
struct ClientOptions {
  // HOST:PORT, or several of them separated by commas; any that answer will do. The other nodes of
  // the cluster are learned from it, and each of them can take its place. DATA_DIR/admin.sock of a
  // node on this machine: its owner may do everything there.
  std::vector<std::string> servers = {"127.0.0.1:6540"};
  std::string name = "andyx-cpp";  // shown by the server
  // Servers of other clusters are skipped. If it is empty, all servers must belong to one cluster.
  std::string cluster_id{};
  std::uint32_t connect_timeout_ms = 5'000;   // of connect(), over all servers
  std::uint32_t request_timeout_ms = 30'000;  // of one call, reconnects and redirects included
  // A node that has something to answer and sends nothing for so long, pings in vain, is lost: what
  // it was asked goes to another one where that is safe. At least 1.
  std::uint32_t ping_timeout_ms = 3'000;
  // Before that, after so long, others are asked whether its partitions have moved, and what has
  // moved is followed; so too where it is heard, but does not answer what it was sent to store. Who
  // is only busy keeps what it has. At least 1.
  std::uint32_t doubt_ms = 1'000;
  std::uint32_t backoff_min_ms = 20;  // doubles with each failed attempt, with jitter
  std::uint32_t backoff_max_ms = 1'000;
  // Only `servers` can be reached, not the nodes that they name: everything goes through the one
  // that answers, which passes it on (a balancer, or any node).
  bool front_door = false;
  std::uint64_t seed = 0;  // of jitter and round robin; 0: a random one
  TlsOptions tls{};
  Credentials credentials{};
  // On the client's thread, about twice a second while it goes on; must not block.
  std::function<void(const Slowed&)> on_slowed{};
  // Runs on the client's thread and must not block. If it is empty, warnings are written to
  // standard error.
  std::function<void(const Warning&)> on_warning{};
};

class Client {
 public:
  // Starts the thread and says hello; the first server that answers is used. kUnreachable,
  // kTimedOut, kBadArgument (an address, a file), kNotEncrypted, kUnauthorized, kWrongCluster,
  // kUnsupportedVersion (a server before 0.7.0). Without a cluster_id, it waits up to doubt_ms / 4
  // for the other servers, and fails with kWrongCluster if one belongs to another cluster.
  static Result<Client> connect(ClientOptions options);

  Client(Client&&) noexcept;
  Client& operator=(Client&&) noexcept;
  ~Client();  // close()

  // Finds the topic (the server creates it where its settings allow) and opens the producer.
  Result<Producer> producer(ProducerOptions options);
  // Attaches to the subscription; creates it with `options.start` where it is missing.
  Result<Consumer> subscribe(ConsumerOptions options);
  // Runs `handler` for each job of a queue, until `shutdown` is requested and all handlers have
  // returned. It waits for the topic, extends running jobs, and keeps them through a failover.
  // Failures and lost locks are reported to on_warning as "job_failed" and "lock_lost".
  //
  // It retries outages, and fails only if it cannot continue, or if the last acknowledgements are
  // not confirmed (kTimedOut). A subscription of another type causes kSubscriptionConflict.
  Status work(WorkOptions options, std::stop_token shutdown, JobHandler handler);
  Admin admin();
  Keys keys(std::string topic);
  DeadLetters dead_letters(std::string topic);  // `topic` is the source topic
  Transactions transactions();                  // of Kafka producers
  Groups groups();                              // of Kafka consumers
  Acls acls();

  // Ends everything at once, without flushing: callbacks get kShuttingDown. Idempotent; not from a
  // callback.
  void close();

 private:
  friend InnerClient;
  explicit Client(std::shared_ptr<ClientImpl> impl);
  std::shared_ptr<ClientImpl> impl_;
};

}  // namespace andyx::client
