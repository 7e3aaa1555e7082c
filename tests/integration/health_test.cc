// Health checks, the metrics that alerts depend on, and the monitor permission.
#include <doctest/doctest.h>

#include <cmath>
#include <ctime>
#include <string>
#include <vector>

#include "tests/integration/support/curl.h"
#include "tests/integration/support/node_group.h"
#include "tests/integration/support/raw_connection.h"
#include "tests/tls/certificate_files.h"

namespace andyx::test::health_test {
namespace {

const std::string orders = R"({topic="default/default/default/orders"})";
const std::string orders_dead = R"({topic="default/default/default/orders.dead"})";
const std::string billing = R"({topic="default/default/default/orders",subscription="billing"})";

// Returns the value of a series, or NaN, which equals nothing, if the series is missing.
double value_in(const std::string& metrics, const std::string& series) {
  const std::size_t at = metrics.find('\n' + series + ' ');
  return at == std::string::npos ? std::nan("") : std::stod(metrics.substr(at + series.size() + 2));
}

// The HTTP port of a node.
struct Http {
  std::string address = "127.0.0.1:" + std::to_string(free_port());

  Words flags(const Words& more = {}) const { return with({"--http-listen", address}, more); }
  Answer get(const std::string& path, const Words& more = {}) const {
    return ask_url("http://" + address + path, more);
  }
  double metric(const std::string& series) const { return value_in(get("/metrics").body, series); }
};

// Nothing is prefetched, so that each message is sent exactly once.
void reject_messages(const Cli& cli, int count) {
  cli.ok({"consume", "orders", "-s", "billing", "--from", "earliest", "--answer", "unack",
          "--max-unconfirmed-acks", "0", "--max-deliveries", "1", "--count",
          std::to_string(count)});
}

// ---- Health checks ----

TEST_CASE(
    "a node that waits to join is alive but not ready, and no check fails when it has joined") {
  NodeGroup nodes;
  const Http http;
  ServerProcess& joining = nodes.launch(2, http.flags());
  REQUIRE(wait_until([&] { return http.get("/healthz").status == 200; }));
  CHECK(http.get("/healthz", {"--head"}).status == 200);
  for (const char* path : {"/readyz", "/readyz/in-sync", "/metrics", "/api/v3/topics"}) {
    CAPTURE(path);
    const Answer answer = http.get(path);
    CHECK(answer.status == 503);
    CHECK(answer.head.contains("Retry-After"));
  }
  CHECK(http.get("/readyz").body != "not ready\n");
  CHECK(http.get("/readyz", {"--header", "Host: evil.example"}).body == "not ready\n");
  CHECK(http.get("/healthz", {"--request", "BAD METHOD"}).status == 400);

  nodes.launch(1);
  int failed_checks = 0;
  REQUIRE(wait_until([&] {
    if (http.get("/healthz").status != 200) ++failed_checks;
    return http.get("/readyz").status == 200;
  }));
  CHECK(failed_checks == 0);
  CHECK(http.get("/metrics").status == 200);
  const std::string log = joining.log();
  CHECK(log.find("answering health checks") < log.find("storage opened"));
}

TEST_CASE("with require-tls, plain HTTP serves only the health checks and reveals no reason") {
  const tls::CertificateFiles certificates;
  const tls::Files files = certificates.issue("node");
  const Words secured{"--require-tls", "--tls-cert", files.certificate,       "--tls-key",
                      files.key,       "--tls-ca",   certificates.authority()};
  NodeGroup nodes;
  const Http http;
  const auto get_encrypted = [&](const std::string& path) {
    return ask_url("https://" + http.address + path, {"--cacert", certificates.authority()});
  };
  nodes.launch(2, http.flags(secured));
  REQUIRE(wait_until([&] { return http.get("/healthz").status == 200; }));
  CHECK(get_encrypted("/healthz").status == 200);
  CHECK(http.get("/readyz").body == "not ready\n");
  const Answer reason = get_encrypted("/readyz");
  CHECK(reason.status == 503);
  CHECK(reason.body != "not ready\n");

  nodes.start(1, secured);
  REQUIRE(wait_until([&] { return http.get("/readyz/in-sync").status == 200; }));
  CHECK(http.get("/healthz").status == 200);
  CHECK(http.get("/readyz").status == 200);
  for (const char* path : {"/metrics", "/", "/api/v3/topics", "/healthz/../metrics"}) {
    CAPTURE(path);
    CHECK(http.get(path, {"--path-as-is"}).status == 403);
  }
  CHECK(http.get("/healthz", {"--data", "x"}).status == 403);

  const double expiry_s =
      value_in(get_encrypted("/metrics").body, "andyx_tls_certificate_expiry_timestamp_seconds");
  CHECK(std::round((expiry_s - static_cast<double>(std::time(nullptr))) / 86'400) == 5);
}

TEST_CASE("a node at max-connections is alive, and rejects all other requests") {
  Served served({"--max-connections", "4"});
  std::vector<RawConnection> clients;
  for (int i = 0; i < 4; ++i) clients.emplace_back(served.server().port()).hello();
  // Silent connections fill the reserve, and must not keep a health check out.
  std::vector<RawConnection> silent;
  while (silent.size() < 20) silent.emplace_back(served.port());
  const Answer alive = served.ask("/healthz");
  CHECK(alive.status == 200);
  CHECK(alive.head.contains("Connection: close"));
  CHECK(served.ask("/readyz").status == 503);
  CHECK(wait_until([&] { return served.ask("/readyz/in-sync").status == 200; }));
  CHECK(served.ask("/api/v3/topics").json().at("title") == "too_many_connections");
  for (RawConnection& connection : silent) CHECK(connection.wait_closed());
  silent.clear();
  clients.pop_back();
  CHECK(wait_until([&] { return served.ask("/readyz").status == 200; }));
}

TEST_CASE("a partition without a main holds up no restart, and the metrics show it") {
  NodeGroup nodes({.failover = true});
  const Http http[3];
  const auto start = [&](int id) {
    nodes.start(id, http[id - 1].flags({"--roles", id == 1 ? "metadata" : "broker"}));
  };
  for (int id = 1; id <= 3; ++id) start(id);
  const Cli cli(nodes.node(1));
  cli.ok({"topic", "create", "orders", "--partitions", "1", "--replication-factor", "2"});
  for (const Http& node : http)
    CHECK(wait_until([&] { return node.get("/readyz/in-sync").status == 200; }));
  CHECK(http[0].metric("andyx_partitions_without_main") == 0);

  const int main = cli.first_partition("orders").at("main"), follower = 5 - main;
  const Http& restarted = http[follower - 1];
  REQUIRE(nodes.node(follower).terminate() == 0);
  cli.ok({"produce", "orders"}, "missed by the follower\n");
  nodes.node(main).kill_now();
  REQUIRE(wait_until([&] { return http[0].metric("andyx_partitions_without_main") == 1; }));
  CHECK(http[0].metric("andyx_topic_partitions_without_main" + orders) == 1);

  start(follower);
  REQUIRE(wait_until([&] { return restarted.get("/readyz").status == 200; }));
  CHECK(wait_until([&] { return restarted.get("/readyz/in-sync").status == 200; }));
  CHECK(restarted.metric("andyx_topic_partitions_without_main" + orders) == 1);
  start(main);
  CHECK(wait_until(
      [&] { return restarted.metric("andyx_topic_partitions_without_main" + orders) == 0; }));
  REQUIRE(wait_until([&] { return restarted.get("/readyz/in-sync").status == 200; }));

  // Without a controller, the node cannot know whether it is still in sync.
  nodes.node(1).kill_now();
  CHECK(wait_until([&] { return restarted.get("/readyz/in-sync").status == 503; }));
}

// ---- Metrics ----

TEST_CASE("counters stay on the node that counted them when a main moves away and back") {
  NodeGroup nodes;
  const Http http[2];
  for (int id = 1; id <= 2; ++id) nodes.start(id, http[id - 1].flags());
  const Cli cli(nodes.node(1));
  cli.ok({"cluster", "balance", "--pause"});
  cli.ok({"topic", "create", "orders", "--partitions", "1", "--replication-factor", "2"});
  const auto elect = [&](int id) {
    REQUIRE(wait_until([&] {
      (void)cli.run({"cluster", "elect", "orders", "0", "--to", std::to_string(id)});
      return http[id - 1].metric("andyx_topic_partitions" + orders) == 1;
    }));
  };
  const std::string dead_letters = "andyx_subscription_dead_letters_total" + billing;
  const auto check_counts = [&](const Http& node, double count) {
    CHECK(wait_until([&] { return node.metric(dead_letters) == count; }));
    CHECK(node.metric("andyx_topic_received_messages_total" + orders) == count);
    CHECK(node.metric("andyx_topic_sent_messages_total" + orders) == count);
  };
  elect(1);
  cli.ok({"produce", "orders"}, "a\nb\nc\n");
  reject_messages(cli, 3);
  check_counts(http[0], 3);
  check_counts(http[1], 0);
  // The response to a change of a subscription follows the commit of everything before it.
  cli.ok({"subscription", "create", "orders", "other"});

  elect(2);
  cli.ok({"produce", "orders"}, "d\n");
  reject_messages(cli, 1);
  check_counts(http[1], 1);
  check_counts(http[0], 3);
  elect(1);
  check_counts(http[0], 3);
  check_counts(http[1], 1);

  cli.ok({"topic", "delete", "orders", "--yes"});
  CHECK(wait_until([&] { return !http[0].get("/metrics").body.contains(orders); }));
}

TEST_CASE("the metrics count waiting dead letters and expired messages") {
  const Http http;
  ServerProcess server({.flags = http.flags(), .environment = {}, .data_dir = {}});
  server.start();
  const Cli cli(server);
  cli.ok({"topic", "create", "orders", "--partitions", "1"});
  cli.ok({"produce", "orders"}, "a\nb\nc\n");
  reject_messages(cli, 3);
  const std::string waiting = "andyx_topic_waiting_dead_letters" + orders_dead;
  CHECK(wait_until([&] { return http.metric(waiting) == 3; }));
  cli.ok({"dead", "redrive", "orders", "--count", "2"});
  CHECK(wait_until([&] { return http.metric(waiting) == 1; }));

  // The subscription has not acknowledged the two redriven messages.
  const std::string expired = "andyx_subscription_expired_messages_total" + billing;
  CHECK(http.metric(expired) == 0);
  cli.ok({"retention", "set", "default/default/default/orders", "--retention", "1ms"});
  CHECK(wait_until([&] { return http.metric(expired) == 2; }));
}

TEST_CASE("bucket bounds are canonical numbers, and partitions=yes works with other parameters") {
  Served served;
  Cli(served.server()).ok({"produce", "orders"}, "a\n");
  const std::string metrics = served
                                  .ask("/metrics?job=x&partitions=yes",
                                       {"--header", "Accept: application/openmetrics-text"})
                                  .body;
  CHECK(metrics.contains("\nandyx_partition_committed_offset{"));
  for (const std::string bound : {"0.0001", "0.00025", "0.5", "1.0", "2.5", "10.0", "+Inf"}) {
    CAPTURE(bound);
    CHECK(metrics.contains("andyx_produce_latency_seconds_bucket{le=\"" + bound + "\"} "));
  }
  CHECK(metrics.contains("\nandyx_tls_certificate_expiry_timestamp_seconds +Inf\n"));
  CHECK(served.ask("/metrics").body.contains("andyx_produce_latency_seconds_bucket{le=\"1\"} "));
}

// ---- The monitor permission ----

TEST_CASE("the monitor permission allows metrics and status, but neither messages nor changes") {
  Served served({"--require-auth"});
  const Cli admin(served.server().data_dir() + "/admin.sock"), cli(served.server());
  admin.ok({"produce", "orders"}, "secret\n");
  admin.ok({"subscription", "create", "orders", "billing", "--from", "earliest"});
  const Json created = admin.json({"token", "create", "*", "--monitor"});
  CHECK(created.at("grants").at(0).at("roles") == "monitor");
  const std::string token = created.at("secret");
  const TempDir directory;
  write_file(directory.file("token"), token + "\n");
  const Words as_monitor{"--token-file", directory.file("token")};
  const Words bearer{"--header", "Authorization: Bearer " + token};

  const std::string metrics = served.ask("/metrics", bearer).body;
  CHECK(value_in(metrics, "andyx_subscription_lag_messages" + billing) == 1);
  CHECK(metrics.contains("andyx_quota_waits"));
  for (const Words& command : std::vector<Words>{{"cluster", "status"},
                                                 {"node", "status"},
                                                 {"topic", "describe", "orders"},
                                                 {"subscription", "describe", "orders", "billing"}})
    cli.ok(with(as_monitor, command));
  CHECK(cli.json(with(as_monitor, {"topic", "list"})).at("topics").size() == 1);
  const auto advice =
      cli.run(with(as_monitor, {"--output", "json", "cluster", "safe-to-stop", "1"}));
  CHECK(Json::parse(advice.out).at("safe") == false);

  for (const Words& command : std::vector<Words>{{"read", "orders"},
                                                 {"consume", "orders", "-s", "billing"},
                                                 {"produce", "orders"},
                                                 {"produce", "another"},
                                                 {"topic", "create", "another"},
                                                 {"subscription", "create", "orders", "another"},
                                                 {"cluster", "balance", "--pause"},
                                                 {"metadata", "backup", directory.file("backup")},
                                                 {"token", "create", "*", "--monitor"}}) {
    CAPTURE(command.front());
    const CommandResult result = cli.run(with(as_monitor, command), "x\n");
    CHECK(result.exit_code == kRefused);
    CHECK(result.err.contains("unauthorized"));
  }
  const std::string messages = "/api/v3/topics/orders/messages";
  CHECK(served.ask(messages, bearer).status == 403);
  CHECK(served.ask(messages, with(bearer, {"--data", "x"})).status == 403);
}

TEST_CASE(
    "a monitor permission on a tenant shows only that tenant, and adds to other permissions") {
  Served served({"--require-auth"});
  const Cli admin(served.server().data_dir() + "/admin.sock");
  admin.ok({"produce", "orders"}, "x\n");
  admin.ok({"produce", "shop/web/eu/carts"}, "x\n");
  const Json root = admin.json({"token", "create", "*", "--admin"});
  const Answer created = served.ask(
      "/api/v3/tenants/shop/tokens",
      {"--header", "Authorization: Bearer " + root.at("secret").get<std::string>(), "--header",
       "Content-Type: application/json", "--data", R"({"roles": ["monitor"]})"});
  REQUIRE(created.status == 201);
  const std::string token = created.json().at("secret");
  const std::string metrics =
      served.ask("/metrics", {"--header", "Authorization: Bearer " + token}).body;
  CHECK(metrics.contains("shop/web/eu/carts"));
  CHECK_FALSE(metrics.contains(orders));
  CHECK_FALSE(metrics.contains("andyx_quota_waits"));

  admin.ok({"user", "create", "alice", "--certificate", "--monitor", "shop"});
  const Json altered = admin.json({"user", "alter", "alice", "--produce", "shop"});
  CHECK(altered.at("grants").at(0).at("roles") == "produce+monitor");
}

}  // namespace
}  // namespace andyx::test::health_test
