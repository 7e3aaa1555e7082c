// The metadata log on real databases: the contract of all logs, who holds the claim, and what
// becomes of a store that loses something.
#include <doctest/doctest.h>

#include <csignal>

#include <atomic>
#include <cstdlib>
#include <future>
#include <mutex>
#include <string>
#include <vector>

#include "server/stores/open_store.h"
#include "server/stores/store_metadata_log.h"
#include "tests/integration/support/databases.h"
#include "tests/server/metadata/metadata_log_conformance.h"

namespace andyx::server::test {
namespace {

using andyx::test::Database;
using andyx::test::RedisServer;
using andyx::test::start_database;
using andyx::test::wait_until;

constexpr const char* kCluster = "0123456789abcdef0123456789abcdef";

Result<std::unique_ptr<MetadataStore>> open(const std::string& url,
                                            const std::string& cluster = kCluster) {
  return open_metadata_store({.url = url, .password_file = {}, .authorities = {}}, cluster);
}

std::unique_ptr<MetadataLog> open_log(const Database& database, NodeId node = 1,
                                      Position known = 0) {
  auto store = open(database.url());
  if (!store) FAIL(store.error().message);
  return open_store_metadata_log(std::move(*store), {.node = node, .known = known, .poll_ms = 10});
}

// Who may lead, as a log has told last.
class Watched {
 public:
  explicit Watched(MetadataLog& log) {
    log.on_leader([this](LogLeader leader) { leader_ = leader; });
  }
  bool here() const { return leader_.load().here; }
  NodeId node() const { return leader_.load().node; }

 private:
  std::atomic<LogLeader> leader_{};
};

void check_database(const Database& database) {
  check_metadata_log_conformance([&] { return open_log(database); });

  // More than one answer holds; and another cluster in the same database.
  auto store = open(database.url(), "of another cluster");
  REQUIRE(store);
  const auto log = open_store_metadata_log(std::move(*store), {.node = 1, .poll_ms = 10});
  BlockingLog blocking(*log);
  CHECK(blocking.tail() == 0);
  const auto epoch = blocking.campaign();
  REQUIRE(epoch);
  std::vector<EntryBytes> many(limits::kMaxMetadataAppendEntries, EntryBytes(500, 0));
  for (std::size_t i = 0; i < many.size(); ++i) many[i][0] = static_cast<std::uint8_t>(i);
  REQUIRE(blocking.append(0, *epoch, many).outcome == AppendOutcome::kOk);
  const auto read = blocking.read(0, 1 << 20);
  REQUIRE(read);
  REQUIRE(read->size() == many.size());
  CHECK((*read)[1'000].bytes == many[1'000]);
  std::string image(3'000'000, 'i');
  image[1'500'000] = '\0';
  REQUIRE(blocking.put_snapshot(1'024, image));
  REQUIRE(blocking.trim(1'024));
  CHECK((*blocking.get_snapshot())->bytes == entry(image));
  CHECK(blocking.read(1'023).error().code == ErrorCode::kOffsetOutOfRange);
}

TEST_CASE("Redis keeps the contract") { check_database(RedisServer()); }
TEST_CASE("PostgreSQL keeps the contract") { check_database(*start_database("postgresql")); }
TEST_CASE("MariaDB keeps the contract") { check_database(*start_database("mariadb")); }
// $ANDYX_STORE: the address of another database for it.
TEST_CASE("SQLite keeps the contract") {
  const char* other = std::getenv("ANDYX_STORE");
  check_database(*start_database(other == nullptr ? "sqlite" : other));
}

TEST_CASE("one node at a time holds the log, and another one when it is gone") {
  const RedisServer redis;
  auto first = open_log(redis, 1);
  const auto second = open_log(redis, 2);
  Watched one(*first), two(*second);
  REQUIRE(wait_until([&] { return one.here() && two.here(); }));  // whoever comes first
  BlockingLog of_first(*first), of_second(*second);
  const auto epoch = of_first.campaign();
  REQUIRE(epoch);
  REQUIRE(wait_until([&] { return !two.here() && two.node() == 1; }));
  CHECK(of_second.campaign().error().code == ErrorCode::kNotController);
  CHECK(of_second.append(0, *epoch, {entry("x")}).outcome == AppendOutcome::kFenced);
  REQUIRE(of_first.append(0, *epoch, {entry("x")}).outcome == AppendOutcome::kOk);

  SUBCASE("it is told to stop") { first.reset(); }
  SUBCASE("it does not hear of the store for longer than its claim lives") {
    redis.ask({"CLIENT", "PAUSE", "1500", "ALL"});
    REQUIRE(wait_until([&] { return !one.here(); }));
  }
  REQUIRE(wait_until([&] { return two.here(); }));
  const auto next = of_second.campaign();
  REQUIRE(next);
  CHECK(*next > *epoch);
  CHECK(of_second.append(1, *next, {entry("y")}).outcome == AppendOutcome::kOk);
  if (first) CHECK(of_first.append(2, *epoch, {entry("z")}).outcome == AppendOutcome::kFenced);
}

TEST_CASE("a store that was away comes back, and what was in flight is known again") {
  RedisServer redis;
  const auto log = open_log(redis);
  BlockingLog blocking(*log);
  auto epoch = blocking.campaign();
  REQUIRE(epoch);
  REQUIRE(blocking.append(0, *epoch, {entry("before")}).outcome == AppendOutcome::kOk);
  redis.kill_now();
  CHECK(blocking.append(1, *epoch, {entry("lost")}).outcome != AppendOutcome::kOk);
  CHECK_FALSE(blocking.tail());
  redis.start();
  REQUIRE(wait_until([&] { return blocking.tail().has_value(); }));
  CHECK(blocking.tail() == 1);
  epoch = blocking.campaign();
  REQUIRE(epoch);
  CHECK(blocking.append(1, *epoch, {entry("after")}).outcome == AppendOutcome::kOk);
}

TEST_CASE("an append whose answer is late is there as a whole, or never will be") {
  RedisServer redis;
  const auto log = open_log(redis);
  BlockingLog blocking(*log);
  auto epoch = blocking.campaign();
  REQUIRE(blocking.append(0, *epoch, {entry("before")}).outcome == AppendOutcome::kOk);
  redis.process().send_signal(SIGSTOP);
  // If a renewal of the claim meets the stopped store first, the claim expires before the append.
  const AppendOutcome outcome = blocking.append(1, *epoch, {entry("a"), entry("b")}).outcome;
  CHECK((outcome == AppendOutcome::kIndeterminate || outcome == AppendOutcome::kFenced));
  redis.process().send_signal(SIGCONT);
  Result<Position> tail = blocking.tail();
  while (!tail) tail = blocking.tail();
  CHECK((*tail == 1 || (*tail == 3 && outcome == AppendOutcome::kIndeterminate)));
  epoch = blocking.campaign();
  REQUIRE(epoch);
  CHECK(blocking.append(*tail, *epoch, {entry("after")}).outcome == AppendOutcome::kOk);
  CHECK(blocking.read(0)->back().bytes == entry("after"));
}

TEST_CASE("a store without memory refuses what it cannot keep, and goes on later") {
  const RedisServer redis;
  const auto log = open_log(redis);
  BlockingLog blocking(*log);
  const auto epoch = blocking.campaign();
  redis.ask({"CONFIG", "SET", "maxmemory", "1"});
  CHECK(blocking.append(0, *epoch, {entry("x")}).outcome == AppendOutcome::kNotApplied);
  redis.ask({"CONFIG", "SET", "maxmemory", "0"});
  const auto next = blocking.campaign();
  REQUIRE(next);
  CHECK(blocking.append(0, *next, {entry("x")}).outcome == AppendOutcome::kOk);
}

TEST_CASE("a store that has lost confirmed metadata is followed no more") {
  const RedisServer redis;
  const auto log = open_log(redis);
  BlockingLog blocking(*log);
  const auto epoch = blocking.campaign();
  REQUIRE(blocking.append(0, *epoch, {entry("a"), entry("b")}).outcome == AppendOutcome::kOk);
  const std::string key = "andyx:{" + std::string(kCluster) + "}";
  redis.ask({"HSET", key, "end", "1"});
  const AppendResult refused = blocking.append(2, *epoch, {entry("c")});
  CHECK(refused.outcome == AppendOutcome::kNotApplied);
  CHECK(refused.error.code == ErrorCode::kDataLoss);
  CHECK(blocking.tail().error().code == ErrorCode::kDataLoss);
  // Also what a node has seen in an earlier life.
  const auto later = open_log(redis, 1, 2);
  CHECK(BlockingLog(*later).tail().error().code == ErrorCode::kDataLoss);
}

// Does not answer before it is let go.
class HangingStore : public MetadataStore {
 public:
  explicit HangingStore(std::shared_future<void> let_go) : let_go_(std::move(let_go)) {}
  Status connect() override { return {}; }
  Result<StoreHead> head() override {
    let_go_.wait();
    return StoreHead{};
  }
  Result<bool> claim(const std::string&, const StoreClaim&) override { return false; }
  Result<bool> beat(const std::string&) override { return false; }
  Result<bool> append(Position, const std::string&, const std::vector<EntryBytes>&) override {
    return false;
  }
  Result<std::vector<EntryBytes>> read(Position, std::uint32_t) override { return {}; }
  Status put_part(Position, std::uint64_t, const EntryBytes&) override { return {}; }
  Status put_snapshot(Position) override { return {}; }
  Result<std::optional<ImageSnapshotBytes>> get_snapshot() override { return std::nullopt; }
  Status trim(Position) override { return {}; }
  Status begin_anew(const StoreClaim&, Position, const std::optional<StoreHead>&) override {
    return {};
  }
  std::string name() const override { return "one that hangs"; }
  std::string worth() const override { return "nothing"; }

 private:
  std::shared_future<void> let_go_;
};

TEST_CASE("who has read to the tail is told when another node appends") {
  const RedisServer redis;
  const auto log = open_log(redis, 1), other = open_log(redis, 2);
  std::atomic<Position> hinted = 0;
  log->watch([&](Position tail) { hinted = tail; });
  BlockingLog reader(*log), writer(*other);
  CHECK(reader.read(0)->empty());
  REQUIRE(writer.append(0, *writer.campaign(), {entry("a"), entry("b")}).outcome ==
          AppendOutcome::kOk);
  REQUIRE(wait_until([&] { return hinted == 2; }));
  CHECK(reader.read(0)->size() == 2);
  CHECK(reader.read(1)->front().bytes == entry("b"));
}

TEST_CASE("a store that hangs does not keep the node from stopping") {
  std::promise<void> let_go;
  auto log = open_store_metadata_log(std::make_unique<HangingStore>(let_go.get_future().share()),
                                     {.node = 1});
  std::promise<ErrorCode> answered;
  log->tail([&](const Result<Position>& tail) { answered.set_value(tail.error().code); });
  log.reset();
  CHECK(answered.get_future().get() == ErrorCode::kShuttingDown);
  let_go.set_value();
}

TEST_CASE("a Redis that would lose what it confirms is refused, and the setting named") {
  const auto refusal = [](std::vector<std::string> setting) {
    const RedisServer redis(std::move(setting));
    const auto store = open(redis.url());
    REQUIRE_FALSE(store);
    CHECK(store.error().code == ErrorCode::kBadArgument);
    return store.error().message + ". " + std::string(store.error().remedy());
  };
  CHECK(refusal({"--appendfsync", "everysec"}).contains("everysec. Set appendfsync to always"));
  CHECK(refusal({"--appendonly", "no"}).contains("is no. Set appendonly to yes"));
  CHECK(refusal({"--maxmemory-policy", "allkeys-lru"}).contains("maxmemory-policy"));
  CHECK(refusal({"--replicaof", "127.0.0.1 1"}).contains("is a replica"));
}

TEST_CASE("a password in the address, or beside it") {
  const RedisServer redis({"--requirepass", "p@ss/word"});
  const std::string host = "127.0.0.1:" + std::to_string(redis.port());
  CHECK(open("redis://:p%40ss%2Fword@" + host));
  const andyx::test::TempDir directory;
  const std::string file = directory.file("password");
  andyx::test::write_file(file, "p@ss/word\n");
  const auto store =
      open_metadata_store({.url = redis.url(), .password_file = file, .authorities = {}}, kCluster);
  REQUIRE(store);

  // It changes, and so does the file.
  redis.ask({"-a", "p@ss/word", "CONFIG", "SET", "requirepass", "another"});
  redis.ask({"-a", "another", "CLIENT", "KILL", "SKIPME", "no", "TYPE", "normal"});
  CHECK_FALSE((*store)->head());
  andyx::test::write_file(file, "another\n");
  CHECK(wait_until([&] { return (*store)->head().has_value(); }));
  redis.ask({"-a", "another", "CONFIG", "SET", "requirepass", "p@ss/word"});
  CHECK(open("redis://:other@" + host).error().code == ErrorCode::kBadArgument);
  const auto without = open(redis.url());
  REQUIRE_FALSE(without);
  CHECK(without.error().code == ErrorCode::kBadArgument);
  CHECK_FALSE(open("redis://:p%40ss%2Fword@" + host + "/1")->get()->name().contains("ss"));
}

TEST_CASE("with TLS, to a server whose certificate is known") {
  const andyx::test::TempDir directory;
  const std::string key = directory.file("key"), certificate = directory.file("certificate");
  REQUIRE(andyx::test::run_command(
              {.argv = {"openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "2",
                        "-subj", "/CN=redis", "-addext", "subjectAltName=IP:127.0.0.1", "-keyout",
                        key, "-out", certificate}})
              .exit_code == 0);
  const std::string port = std::to_string(andyx::test::free_port());
  const RedisServer redis({"--tls-port", port, "--tls-cert-file", certificate, "--tls-key-file",
                           key, "--tls-auth-clients", "no"});
  const std::string url = "rediss://127.0.0.1:" + port;
  const auto store =
      open_metadata_store({.url = url, .password_file = {}, .authorities = certificate}, kCluster);
  if (!store) FAIL(store.error().message);
  CHECK((*store)->head());
  const auto stranger = open(url);
  REQUIRE_FALSE(stranger);
  CHECK(stranger.error().code == ErrorCode::kBadArgument);
  CHECK(stranger.error().message.contains("certificate"));
}

TEST_CASE("addresses that are none, and databases that are not there") {
  for (const char* url : {"redis://", "redis://host/first", "redis://h:99999", "redis://h?x=1"}) {
    CAPTURE(url);
    const auto store = open(url);
    REQUIRE_FALSE(store);
    CHECK(store.error().code == ErrorCode::kBadArgument);
  }
  CHECK(open("redis://127.0.0.1:" + std::to_string(andyx::test::free_port())).error().code ==
        ErrorCode::kUnreachable);
  CHECK(open("odbc:Driver=nobody knows it").error().code == ErrorCode::kBadArgument);
}

}  // namespace
}  // namespace andyx::server::test
