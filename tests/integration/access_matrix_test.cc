// Every action, requested by every kind of identity, with and without an exhausted quota, through
// every frontend that offers it. A new action fails this test until it has a row in kRows.
#include <doctest/doctest.h>

#include <algorithm>
#include <cstdlib>
#include <future>
#include <string>
#include <vector>

#include "protocol/auth/crypto.h"
#include "protocol/auth/scram.h"
#include "protocol/text/encodings.h"
#include "server/native/requests.h"
#include "tests/integration/support/kafka_requests.h"
#include "tests/integration/support/native_requests.h"
#include "tests/integration/support/raw_connection.h"
#include "tests/server/api/line_client.h"

namespace andyx::test::access_matrix_test {
namespace {

using namespace native_requests;
using server::Action;

// The identities, as bits. All but kOtherTenant and kAdmin have their permission on the tenant
// shop. kBound may produce and consume, but only under names that the examples do not use.
constexpr unsigned kNobody = 1, kOtherTenant = 2, kMonitor = 4, kProducer = 8, kConsumer = 16,
                   kBound = 32, kTenantAdmin = 64, kAdmin = 128;
constexpr unsigned kAdmins = kTenantAdmin | kAdmin, kProducers = kProducer | kAdmins,
                   kConsumers = kConsumer | kAdmins,
                   kInTenant = kMonitor | kProducers | kConsumers | kBound,
                   kKnown = kInTenant | kOtherTenant;

struct Row {
  Action action;
  unsigned allowed;
  std::string_view http{};  // method, path and body; empty: HTTP does not offer it by itself
  std::string_view line{};  // likewise for the line protocol
};

// In paths, @ stands for the topic, and ~ for the product that contains it.
constexpr Row kRows[] = {
    {Action::kPing, kKnown | kNobody},
    {Action::kFindTopics, kKnown},
    {Action::kProducerOpen, kProducers},
    {Action::kProduce, kProducers, "POST @/messages x", "APPEND shop/orders/eu/placed x"},
    {Action::kMirrorAppend, kAdmins},
    {Action::kProducerClose, kKnown},
    {Action::kProducerCreate, kAdmins, "PUT @/producers/q"},
    {Action::kProducerDelete, kAdmins, "DELETE @/producers/none"},
    {Action::kProducerList, kInTenant, "GET @/producers"},
    {Action::kRead, kConsumers, "GET @/messages", "READ shop/orders/eu/placed 0"},
    {Action::kKeyRead, kConsumers},
    {Action::kOffsetLookup, kConsumers | kBound},
    {Action::kSubscribe, kConsumers, "POST @/subscriptions/h/take",
     "ATTACH shop/orders/eu/placed l"},
    {Action::kUnsubscribe, kKnown},
    {Action::kStreamOpen, kConsumers},
    {Action::kStreamClose, kKnown},
    {Action::kAnswer, kKnown, "", "ACK 0"},
    {Action::kDeadLetterResolve, kConsumers},
    {Action::kTopicCreate, kAdmins, "PUT @"},
    {Action::kTopicAlter, kAdmins, R"(PUT @ {"partitions":1})"},
    {Action::kTopicPurge, kAdmins, R"(POST @/purge {"before":"earliest"})"},
    {Action::kTopicCancel, kProducers, "POST @/messages/0/0/cancel"},
    {Action::kTopicDelete, kAdmins, "DELETE @-none"},
    {Action::kTopicList, kKnown},
    {Action::kTopicDescribe, kInTenant, "GET @"},
    {Action::kSubscriptionCreate, kAdmins, "PUT @/subscriptions/t"},
    {Action::kSubscriptionDelete, kAdmins, "DELETE @/subscriptions/none"},
    {Action::kSubscriptionReset, kAdmins, R"(POST @/subscriptions/h/reset {"to":"earliest"})"},
    {Action::kSubscriptionAlter, kAdmins, R"(PATCH @/subscriptions/h {"max_deliveries":5})"},
    {Action::kSubscriptionList, kInTenant, "GET @/subscriptions"},
    {Action::kSubscriptionDescribe, kInTenant, "GET @/subscriptions/h"},
    {Action::kLevelCreate, kAdmins, "PUT ~/components/new"},
    {Action::kLevelDelete, kAdmins, "DELETE ~"},
    {Action::kLevelList, kKnown, "GET /api/v3/tenants"},
    {Action::kLevelDescribe, kInTenant, "GET ~"},
    {Action::kTenantActivate, kAdmins, "PUT /api/v3/tenants/shop/activate"},
    {Action::kSettingsShow, kInTenant, "GET ~/settings"},
    {Action::kSettingsSet, kAdmins, R"(PUT ~/settings {"default-partitions":1})"},
    {Action::kRetentionShow, kInTenant, "GET ~/retentions"},
    {Action::kRetentionSet, kAdmins, R"(PUT ~/retentions {"hard_ms":1000000000})"},
    {Action::kRetentionDelete, kAdmins, "DELETE ~/retentions"},
    {Action::kUserCreate, kAdmins, R"(POST ~/tokens {"roles":["produce"]})"},
    {Action::kUserAlter, kAdmins},
    {Action::kUserDelete, kAdmins},
    {Action::kUserList, kKnown},
    {Action::kNodeStatus, kKnown, "GET /api/v3/clusters/nodes/current"},
    {Action::kClusterStatus, kKnown, "GET /api/v3/clusters"},
    {Action::kSafeToStop, kKnown, "GET /api/v3/clusters/nodes/1/stop-advice"},
    {Action::kClusterRemove, kAdmin, "DELETE /api/v3/clusters/nodes/9"},
    {Action::kClusterDrain, kAdmin, R"(PUT /api/v3/clusters/nodes/9 {"draining":true})"},
    {Action::kClusterDemote, kAdmin, R"(PUT /api/v3/clusters/nodes/9/demotion {"demoted":true})"},
    {Action::kClusterReplace, kAdmin},
    {Action::kUpgradeFinish, kAdmin, "POST /api/v3/clusters/upgrade/finish {}"},
    {Action::kClusterBalance, kAdmin, R"(PUT /api/v3/clusters/balancing {"paused":false})"},
    {Action::kPartitionMove, kAdmin, R"(POST @/partitions/0/move {"from":1,"to":9})"},
    {Action::kPartitionElect, kAdmin},
    {Action::kMetadataBackup, kAdmin},
    {Action::kOverview, kKnown, "GET /api/v3/activities/subscriptions/lagging"},
    {Action::kMetrics, kKnown, "GET /metrics"},
    {Action::kFetch, kConsumers | kBound},
    {Action::kOffsetList, kInTenant},
    {Action::kProducerIdCreate, kKnown},
    {Action::kGroupConsume, kConsumers,
     R"(POST ~/components/eu/groups/g/reset {"topic":"placed","to":"latest","dry_run":true})"},
    {Action::kGroupDescribe, kInTenant},
    {Action::kGroupDelete, kAdmins, "DELETE ~/components/eu/groups/none"},
    {Action::kGroupList, kKnown, "GET /api/v3/groups?namespace=no/such/groups"},
    {Action::kAclCreate, kAdmins},
    {Action::kAclDelete, kAdmins},
    {Action::kAclList, kAdmins},
    {Action::kTopicCompact, kAdmins, "POST @/compaction {}"},
    {Action::kCompactionStatus, kInTenant, "GET @/compaction"},
    {Action::kGroupConfigShow, kInTenant},
    {Action::kGroupConfigSet, kAdmins, "PATCH ~/components/eu/groups/g {}"},
    {Action::kTransactionWrite, kProducers},
    {Action::kTransactionDescribe, kInTenant},
    {Action::kTransactionAbort, kAdmins, "POST ~/components/eu/transactions/none/abort"},
    {Action::kTransactionList, kKnown, "GET /api/v3/transactions"},
    {Action::kClusterErase, kAdmin, R"(POST /api/v3/clusters/erasure {"node":9})"},
    {Action::kErasureStatus, kKnown, "GET /api/v3/clusters/erasure"},
    {Action::kDiskCommand, kAdmin},
    {Action::kProblemMute, kAdmin,
     R"(POST /api/v3/activities/problems/mutes {"problem":"none","duration_ms":0})"},
    {Action::kBackupCreate, kAdmin, "POST /api/v3/clusters/backups {}"},
    {Action::kBackupList, kAdmin, "GET /api/v3/clusters/backups"},
    {Action::kBackupStatus, kAdmin, "GET /api/v3/clusters/backups/status"},
    {Action::kBackupRestoreTopic, kAdmin,
     R"(POST /api/v3/clusters/backups/restore-topic {"topic":"a","new_name":"b"})"},
    {Action::kSchemaRead, kInTenant, "GET /registry/shop/orders/eu/subjects"},
    {Action::kSchemaRegister, kProducers | kBound,
     R"(POST /registry/shop/orders/eu/subjects/placed-value/versions {"schema":"[]"})"},
    {Action::kSchemaDelete, kAdmins, "DELETE /registry/shop/orders/eu/subjects/none"},
    {Action::kSchemaConfigure, kAdmins, "PUT /registry/shop/orders/eu/config {}"},
    {Action::kNodeRequest, 0},
};
// Authentication precedes every identity, and credit has no response. Diagnostics are a variant of
// the node status, which support_test.cc covers.
constexpr Action kWithoutRow[] = {Action::kAuthenticate, Action::kCredit, Action::kDiagnostics};
constexpr Action kNeverThrottled[] = {
    Action::kPing,       Action::kSubscribe,   Action::kUnsubscribe,
    Action::kStreamOpen, Action::kStreamClose, Action::kAnswer,
    Action::kMetrics,    Action::kNodeRequest, Action::kGroupConsume};

struct Identity {
  unsigned bit = 0;
  std::string name{}, secret{};  // empty: it does not authenticate
};

struct Cell {
  const Row* row;
  std::string request;  // with its frontend
  std::future<ErrorCode> outcome;
};

ErrorCode ask_http(std::uint16_t port, const Identity& who, std::string_view request) {
  const std::size_t path_at = request.find(' ') + 1;
  const std::size_t path_end = std::min(request.find(' ', path_at), request.size());
  std::string path(request.substr(path_at, path_end - path_at));
  if (path[0] == '@') path.replace(0, 1, "~/components/eu/topics/placed");
  if (path[0] == '~') path.replace(0, 1, "/api/v3/tenants/shop/products/orders");
  const std::string body(request.substr(std::min(path_end + 1, request.size())));
  std::string text = std::string(request.substr(0, path_at)) + path +
                     " HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\nContent-Length: " +
                     std::to_string(body.size()) + "\r\n";
  if (!who.name.empty())
    text += "Authorization: Basic " + to_base64(who.name + ':' + who.secret) + "\r\n";
  text += "\r\n" + body;
  RawConnection connection(port);
  connection.send({reinterpret_cast<const std::uint8_t*>(text.data()), text.size()});
  const std::string response = connection.receive_text();
  if (!response.starts_with("HTTP/1.1 ")) return ErrorCode::kConnectionLost;
  const int status = std::stoi(response.substr(9));
  if (status == 401 || status == 403) return ErrorCode::kUnauthorized;
  if (status == 429 || status == 504) return ErrorCode::kOverloaded;
  // A request that the frontend does not understand has not reached the admission layer.
  return response.contains("no endpoint") || status == 405 ? ErrorCode::kUnknownBody
                                                           : ErrorCode::kOk;
}

ErrorCode ask_line(std::uint16_t port, const Identity& who, std::string_view request) {
  server::test::LineClient client(port);
  if (!who.name.empty()) {
    auth::ScramClient scram(who.name, who.secret);
    const std::string challenge = client.ask("AUTH SCRAM-SHA-256 " + scram.first()).substr(5);
    CHECK(scram.check(client.ask("AUTH - " + scram.answer(challenge).value()).substr(5)));
  }
  const std::string response = client.ask(std::string(request));
  if (response.empty()) return ErrorCode::kConnectionLost;
  if (response.starts_with("ERROR unauthorized ")) return ErrorCode::kUnauthorized;
  return response.starts_with("ERROR overloaded ") ? ErrorCode::kOverloaded : ErrorCode::kOk;
}

ErrorCode ask_kafka(std::uint16_t port, const Identity& who,
                    const kafka_requests::Example* example) {
  const kafka_requests::Client client(port);
  if (!who.name.empty() && !client.sign_in(who.name, who.secret)) return ErrorCode::kConnectionLost;
  const int code = client.ask(example->key, example->version, example->body, example->error_at);
  // As in Kafka, a client that has to authenticate first is disconnected.
  if (code == kafka_requests::Client::kClosed)
    return who.name.empty() ? ErrorCode::kUnauthorized : ErrorCode::kConnectionLost;
  // TOPIC_, GROUP_, CLUSTER_ and TRANSACTIONAL_ID_AUTHORIZATION_FAILED.
  return (code >= 29 && code <= 31) || code == 53 ? ErrorCode::kUnauthorized : ErrorCode::kOk;
}

// A server with all frontends, and the identities.
class Frontends {
 public:
  Frontends() {
    server_.start();
    local_.ok({"topic", "create", placed});
    local_.ok({"subscription", "create", placed, "h"});
    for (const auto& [bit, name, grant] : {std::tuple(kOtherTenant, "other", "--admin=lab"),
                                           {kMonitor, "monitor", "--monitor=shop"},
                                           {kProducer, "producer", "--produce=shop"},
                                           {kConsumer, "consumer", "--consume=shop"},
                                           {kTenantAdmin, "owner", "--admin=shop"},
                                           {kAdmin, "admin", "--admin=*"}}) {
      local_.ok({"user", "create", name, grant}, "pw\n");
      identities_.push_back({bit, name, "pw"});
    }
    const std::string token = local_.ok({"token", "create", "shop", "--produce", "--consume",
                                         "--producer=only", "--subscription=only"});
    const std::size_t colon = token.find(':');
    identities_.push_back(
        {kBound, token.substr(0, colon), token.substr(colon + 1, token.size() - colon - 2)});
  }

  const std::vector<Identity>& identities() const { return identities_; }
  const Cli& local() const { return local_; }

  std::unique_ptr<Asker> connect(const Identity& who) const {
    if (who.name.empty()) return std::make_unique<Asker>(server_, nullptr);
    return std::make_unique<Asker>(
        server_, std::make_shared<link::Credentials>(link::Credentials{
                     .mechanism = "SCRAM-SHA-256", .name = who.name, .secret = who.secret}));
  }

  // Sends every request through every frontend, without waiting for the responses.
  std::vector<Cell> send_all(const Identity& who, Asker& native) const {
    std::vector<Cell> cells;
    for (const Row& row : kRows) {
      for (const server::RequestKind& kind : server::all_requests()) {
        if (kind.action != row.action) continue;
        REQUIRE_MESSAGE(examples_.contains(kind.body), std::string(kind.name));
        cells.push_back(
            {&row, "native " + std::string(kind.name), native.send(examples_.at(kind.body))});
      }
      if (!row.http.empty())
        cells.push_back({&row, "HTTP " + std::string(row.http),
                         std::async(std::launch::async, ask_http, http_port_, who, row.http)});
      if (!row.line.empty())
        cells.push_back({&row, "line " + std::string(row.line),
                         std::async(std::launch::async, ask_line, line_port_, who, row.line)});
      for (const kafka_requests::Example& example : kafka_requests::examples()) {
        if (example.action != row.action) continue;
        cells.push_back({&row, "Kafka " + std::string(example.name),
                         std::async(std::launch::async, ask_kafka, kafka_port_, who, &example)});
      }
    }
    return cells;
  }

  // The requests that change a user can only be rejected for a user who exists.
  void create_victim() const { local_.run({"user", "create", "victim", "--consume=shop"}, "pw\n"); }

 private:
  const std::uint16_t http_port_ = free_port(), line_port_ = free_port(), kafka_port_ = free_port();
  ServerProcess server_{
      {.flags = {"--require-auth", "--http-listen", "127.0.0.1:" + std::to_string(http_port_),
                 "--kafka-listen", "127.0.0.1:" + std::to_string(kafka_port_), "--kafka-namespace",
                 "shop/orders/eu"},
       .environment = {"LINE_PORT=" + std::to_string(line_port_)},
       .program = std::string(std::getenv("ANDYX_BUILD_DIR")) + "/tests/integration/line_server"}};
  const Cli local_{server_.data_dir() + "/admin.sock"};
  const std::map<Body, client::Fill> examples_ = make_examples();
  std::vector<Identity> identities_{{kNobody}};
};

// Waits for the response, checks that it agrees with the row, and returns it.
ErrorCode check_permission(Cell& cell, const Identity& who) {
  INFO(cell.request, " as '", who.name, "'");
  REQUIRE(cell.outcome.wait_for(kGenerous) == std::future_status::ready);
  const ErrorCode code = cell.outcome.get();
  CHECK(code != ErrorCode::kConnectionLost);
  CHECK(code != ErrorCode::kUnknownBody);
  CHECK((code != ErrorCode::kUnauthorized) == ((cell.row->allowed & who.bit) != 0));
  return code;
}

TEST_CASE("the access matrix has a row for every action") {
  for (const server::ActionRule& rule : server::kActionRules) {
    INFO(std::string(rule.name));
    CHECK(std::ranges::count(kRows, rule.action, &Row::action) +
              std::ranges::count(kWithoutRow, rule.action) ==
          1);
  }
}

TEST_CASE("every frontend serves an action to exactly the identities that are permitted") {
  const Frontends frontends;
  for (const Identity& who : frontends.identities()) {
    frontends.create_victim();
    const auto native = frontends.connect(who);
    for (Cell& cell : frontends.send_all(who, *native))
      CHECK_MESSAGE(check_permission(cell, who) != ErrorCode::kOverloaded, cell.request);
  }
}

TEST_CASE("no frontend serves a throttled identity until its quota allows it") {
  const Frontends frontends;
  const Identity& bystander = frontends.identities().back();
  for (const Identity& who : frontends.identities()) {
    if (who.bit == kNobody || who.bit == kBound)
      continue;  // they have no quota that can be altered
    frontends.create_victim();
    // One large request uses up this quota for hours.
    frontends.local().ok({"user", "alter", who.name, "--set", "quota-bytes-in=1"});
    const auto native = frontends.connect(who);
    REQUIRE(native->ask(request(protocol::CreateTopicList, std::string(50'000, 'x'))) ==
            ErrorCode::kOk);
    std::vector<Cell> cells = frontends.send_all(who, *native);

    // Another identity is not affected. Its requests also give the throttled ones time to finish,
    // if a frontend were to let them through.
    const auto other = frontends.connect(bystander);
    for (Cell& cell : frontends.send_all(bystander, *other))
      CHECK_MESSAGE(check_permission(cell, bystander) != ErrorCode::kOverloaded, cell.request);

    for (Cell& cell : cells) {
      INFO(cell.request, " as '", who.name, "'");
      const bool exempt = std::ranges::count(kNeverThrottled, cell.row->action) != 0;
      // An HTTP consumer needs the topic's metadata first, for which it is throttled.
      if (exempt && !cell.request.ends_with("/take")) {
        CHECK(check_permission(cell, who) != ErrorCode::kOverloaded);
      } else if (!exempt && cell.outcome.wait_for(Millis(0)) == std::future_status::ready) {
        const ErrorCode code = check_permission(cell, who);
        CHECK((code == ErrorCode::kOverloaded || code == ErrorCode::kUnauthorized));
      }
    }
    frontends.local().ok({"user", "alter", who.name, "--set", "quota-bytes-in="});
    for (Cell& cell : cells) {
      if (cell.outcome.valid()) check_permission(cell, who);
    }
  }
}

TEST_CASE("a token for one producer writes as no other, whatever stands in its batches") {
  ServerProcess server({.flags = {"--require-auth"}, .environment = {}, .data_dir = {}, .port = 0});
  server.start();
  const Cli local(server.data_dir() + "/admin.sock");
  local.ok({"topic", "create", placed});
  // The ids with which it may write, of 0 and those around the id of the till.
  constexpr ProducerId kGiven = 2 * limits::kProducerIdsKept + 10;
  const auto own_ids = [&](const std::string& producer, const std::string& instance) {
    std::string token = local.ok({"token", "create", "shop", "--produce", "--producer", producer});
    token.pop_back();
    Cli(server).ok(
        {"--token", token, "produce", placed, "--producer", producer, "--instance", instance},
        "1\n");
    const std::size_t colon = token.find(':');
    Asker asker(server, std::make_shared<link::Credentials>(
                            link::Credentials{.mechanism = "SCRAM-SHA-256",
                                              .name = token.substr(0, colon),
                                              .secret = token.substr(colon + 1)}));
    std::vector<ProducerId> ids;
    const ProducerId till = local.json({"producer", "list", placed})["producers"][0]["producer_id"];
    for (ProducerId i = 0; i < kGiven; ++i) {
      const ProducerId id = i == 0 ? 0 : till - kGiven / 2 + i;
      if (asker.ask(produce_as(id)) != ErrorCode::kUnauthorized) ids.push_back(id);
    }
    return ids;
  };
  const auto of_till = own_ids("till", "single");
  REQUIRE(of_till.size() == 1);
  CHECK(of_till.front() != 0);
  const auto of_web = own_ids("web", "multiple");
  CHECK(of_web.size() == kGiven - 2);  // all but 0 and the till's
  CHECK(std::ranges::count(of_web, 0) == 0);
  CHECK(std::ranges::count(of_web, of_till.front()) == 0);
}

}  // namespace
}  // namespace andyx::test::access_matrix_test
