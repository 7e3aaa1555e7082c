// The store on Debian's FreeTDS driver, above a mock of SQL Server (mock_sql_server.py), which
// cannot be installed from a package. These tests do not show that SQL Server accepts the
// statements. Set ANDYX_MICROSOFT_ODBC to the library of Microsoft's driver to run them with that
// one.
#include <doctest/doctest.h>

#include <algorithm>
#include <atomic>
#include <cstdlib>
#include <filesystem>
#include <random>
#include <string>
#include <vector>

#include "protocol/base/limits.h"
#include "server/stores/store_metadata_log.h"
#include "tests/integration/support/node_group.h"
#include "tests/seed.h"
#include "tests/server/metadata/metadata_log_conformance.h"
#include "tests/stores/store_checks.h"

namespace andyx::server::test::sql_server_test {
namespace {

using andyx::test::Json;
using andyx::test::run_command;
using andyx::test::wait_until;
using andyx::test::write_file;

const char* microsoft_driver() { return secure_getenv("ANDYX_MICROSOFT_ODBC"); }

class MockSqlServer final : public andyx::test::Database {
 public:
  MockSqlServer() : Database({}) {
    create_certificate(file("server"));
    set(Json::object());
    start();
  }

  using Database::url;
  // These are the connection strings of the manual.
  std::string url(const std::string& host, std::uint16_t port) const override {
    return address(host, port) + ";Database=andyx;UID=andyx";
  }
  std::string address(const std::string& host, std::uint16_t port) const {
    if (const char* driver = microsoft_driver()) {
      return "odbc:Driver=" + std::string(driver) + ";Server=" + host + ',' + std::to_string(port) +
             ";Encrypt=yes;TrustServerCertificate=yes";
    }
    return "odbc:Driver=FreeTDS;Server=" + host + ";Port=" + std::to_string(port) +
           ";TDS_Version=7.4;Encryption=require";
  }
  std::string url_without_database() const { return address("127.0.0.1", port()) + ";UID=andyx"; }
  // Returns a configuration whose password file contains the password that the server requires.
  MetadataStoreConfig require_password(const std::string& password) const {
    set({{"password", password}});
    write_file(file("password"), password + '\n');
    MetadataStoreConfig config = store_at(url());
    config.password_file = file("password");
    return config;
  }
  void remove_certificate() const { std::filesystem::remove(file("server.pem")); }

  void set(const Json& settings) const {
    write_file(file("settings.new"), settings.dump());
    std::filesystem::rename(file("settings.new"), file("settings.json"));
  }
  // Returns the field of the events that have it, and forgets all events.
  std::vector<std::string> take(const char* field) const {
    std::vector<std::string> values;
    for (const auto& line : andyx::test::split_lines(andyx::test::read_file(file("events")))) {
      if (const Json event = Json::parse(line); event.contains(field))
        values.push_back(event.at(field).get<std::string>());
    }
    write_file(file("events"), "");
    return values;
  }
  // Returns the requests since the last call, without the periodic check of the settings.
  std::vector<std::string> take_requests() const {
    auto requests = take("sql");
    std::erase_if(requests, [](const std::string& sql) { return sql.contains("DB_NAME()"); });
    return requests;
  }

 private:
  std::vector<std::string> command() const override {
    return {"python3", "-B", andyx::test::required_variable("ANDYX_MOCK_SQL_SERVER"), port_text(),
            directory()};
  }
  bool serves() const override { return std::filesystem::exists(file("events")); }
};

Error open_error(const MetadataStoreConfig& config) {
  const auto store = open_metadata_store(config, kTestCluster);
  REQUIRE_FALSE(store);
  return store.error();
}

MetadataStoreConfig with_timeout(const std::string& url, std::uint32_t timeout_ms) {
  MetadataStoreConfig config = store_at(url);
  config.query_timeout_ms = timeout_ms;
  return config;
}

TEST_CASE("each transaction on SQL Server is one batch that contains its own commit") {
  const MockSqlServer server;
  const auto store = must_open(store_at(server.url()));
  CHECK(std::ranges::any_of(server.take_requests(), [](const std::string& request) {
    return request.contains("SET IMPLICIT_TRANSACTIONS OFF; SET LOCK_TIMEOUT 500");
  }));
  const auto check_batches = [&](std::size_t transactions) {
    const auto requests = server.take_requests();
    CHECK(requests.size() == transactions);
    for (const std::string& request : requests) {
      CAPTURE(request.substr(0, 300));
      CHECK(request.starts_with("SET NOCOUNT ON; SET XACT_ABORT ON; BEGIN TRANSACTION; "));
      CHECK(request.ends_with("; COMMIT TRANSACTION; SELECT 1;"));
    }
  };

  CHECK(store->claim("", {.token = "token"}) == true);
  check_batches(1);
  CHECK(store->beat("token") == true);
  check_batches(1);
  // The mock enforces the limit on the number of parameters.
  const std::vector<EntryBytes> entries(limits::kMaxMetadataAppendEntries, entry("x"));
  CHECK(store->append(0, "token", entries) == true);
  check_batches(1);
  CHECK(store->put_part(5, 0, entry("image")));
  check_batches(2);  // one deletes abandoned parts
  CHECK(store->put_snapshot(5));
  check_batches(1);
  CHECK(store->put_part(5, 0, entry("image")));
  check_batches(2);
  CHECK(store->begin_anew({.token = "copy"}, 5, std::nullopt));
  check_batches(1);
  CHECK(store->trim(5));
  check_batches(1);
}

TEST_CASE("a batch checks the claim before it inserts, and reports a lost claim") {
  const MockSqlServer server;
  check_missing_tables_are_created(server.url());
  const auto store = must_open(store_at(server.url()));
  claim_and_append(*store);
  CHECK(store->append(2, "other", {entry("c")}) == false);
  CHECK(store->append(3, "token", {entry("c")}) == false);
  CHECK(store->read(0, 10).value() == std::vector{entry("a"), entry("b")});
  check_snapshot_writers(server.url());
}

TEST_CASE("values at the boundaries of every part size pass the driver unchanged") {
  const MockSqlServer server;
  const auto store = must_open(store_at(server.url()));
  REQUIRE(store->claim("", {.token = "token"}) == true);
  std::mt19937 random(andyx::test::printed_seed());
  Position end = 0;
  const auto check_size = [&](std::size_t size) {
    CAPTURE(size);
    EntryBytes bytes(size);
    std::ranges::generate(bytes, [&] { return static_cast<std::uint8_t>(random()); });
    REQUIRE(store->append(end, "token", {bytes}) == true);
    CHECK((store->read(end++, 1).value() == std::vector<EntryBytes>{bytes}));
    REQUIRE(put_parts(*store, {end, bytes}, [] {}));
    REQUIRE(store->put_snapshot(end));
    CHECK((store->get_snapshot().value().value().bytes == bytes));
  };
  // These are an empty value, the payload of a packet, the default text size, the largest VARBINARY
  // without MAX, the pieces in which the store reads a column, and the parts of a snapshot.
  for (const std::size_t boundary : std::vector<std::size_t>{
           1, 4'088, 4'096, 8'000, 65'536, 131'072, kSnapshotPartBytes, 2 * kSnapshotPartBytes}) {
    for (const std::size_t size : {boundary - 1, boundary, boundary + 1}) check_size(size);
  }
  // Each statement inserts up to 100 rows.
  for (const std::uint32_t count : {99U, 100U, 101U, limits::kMaxMetadataAppendEntries}) {
    std::vector<EntryBytes> entries(count);
    std::ranges::generate(entries, [&] { return entry(std::to_string(random())); });
    REQUIRE(store->append(end, "token", entries) == true);
    CHECK((store->read(end, count).value() == entries));
    end += count;
  }
  CHECK(std::ranges::none_of(server.take("declarations"), [](const std::string& declarations) {
    return declarations.contains("image") || declarations.contains("IMAGE");
  }));
}

TEST_CASE("any password from a file reaches SQL Server unchanged, in the first login") {
  const MockSqlServer server;
  std::vector<std::string> passwords = difficult_passwords();
  std::mt19937 random(andyx::test::printed_seed());
  const std::vector<std::string> letters{"{", "}", ";", "=", " ", "'", "\"", "\\", "a", "é"};
  while (passwords.size() < 50) {
    std::string password;
    for (auto left = 1 + random() % 8; left > 0; --left)
      password += letters[random() % letters.size()];
    passwords.push_back(password);
  }
  for (const std::string& password : passwords) {
    CAPTURE(password);
    const MetadataStoreConfig config = server.require_password(password);
    server.take("password");
    if (password.contains("};") && microsoft_driver() == nullptr) {
      CHECK(rejection_of(config).contains("cannot send a password"));
    } else {
      CHECK(metadata_schema(config));
      CHECK(server.take("password") == std::vector<std::string>{password});
    }
  }
}

TEST_CASE("a password in the connection string takes precedence, in any case of its keyword") {
  const MockSqlServer server;
  MetadataStoreConfig config = server.require_password("in the file");
  SUBCASE("the file is not tried after PWD") { config.url += ";PWD=own"; }
  SUBCASE("the file is not tried after another spelling") { config.url += ";Pwd=own"; }
  CHECK(rejection_of(config).contains("--metadata-store-password-file"));
  CHECK(server.take("password") == std::vector<std::string>{"own"});
}

TEST_CASE("the manual's connection string sends nothing to a server without encryption") {
  const MockSqlServer server;
  server.remove_certificate();
  open_error(server.require_password("secret"));
  CHECK(server.take("password").empty());
}

TEST_CASE("a transient error of SQL Server is a reason to wait, not a configuration error") {
  const MockSqlServer server;
  must_open(store_at(server.url()));
  for (const char* fault : {R"({"login_errors": [40613]})", R"({"login_errors": [4060, 18456]})",
                            R"({"login_errors": [18456, 4060]})", R"({"login_errors": [18401]})",
                            R"({"match": "delayed_durability", "error": 1222})",
                            R"({"match": "Updateability", "error": 40501})",
                            R"({"match": "andyx_metadata_entries", "error": 1222})",
                            R"({"match": "andyx_metadata_entries", "error": 1205})",
                            R"({"match": "andyx_metadata_entries", "disconnect": true})"}) {
    INFO(std::string(fault));
    server.set(Json::parse(fault));
    CHECK(open_error(store_at(server.url())).code == ErrorCode::kUnreachable);
  }
  server.set({{"match", "andyx_metadata_entries"}, {"error", 229}});
  CHECK(rejection_of(store_at(server.url())).contains("metadata schema"));
}

TEST_CASE("a node that restarts waits for a database that fails only after the login") {
  const MockSqlServer server;
  andyx::test::NodeGroup nodes;
  const andyx::test::Words store{"--metadata-store", server.url()};
  nodes.start(1, store);
  REQUIRE(nodes.node(1).terminate() == 0);
  server.set({{"match", "SELECT format_version"}, {"error", 40501}});
  nodes.launch(1, store);
  REQUIRE(wait_until([&] { return nodes.node(1).log().contains("40501"); }));
  server.set(Json::object());
  nodes.node(1).wait_ready();
}

TEST_CASE("a read-only or temporary database is rejected, even with assume-durable") {
  const MockSqlServer server;
  const auto store = must_open(store_at(server.url()));
  claim_and_append(*store);
  CHECK(rejection_of(assumed_durable(server.url_without_database() + ";Database=tempdb"))
            .contains("Database="));
  server.set({{"delayed_durability", 2}});
  CHECK(rejection_of(assumed_durable(server.url())).contains("DELAYED_DURABILITY"));
  server.set({{"updateability", "READ_ONLY"}});
  CHECK(rejection_of(assumed_durable(server.url())).contains("primary"));
  check_rejects_writes(*store, "read-only");
  // Version 0.4.0 did not need this query.
  server.set({{"match", "Updateability"}, {"error", 229}});
  CHECK(open_metadata_store(store_at(server.url()), kTestCluster));
}

TEST_CASE("a node warns about a system database and about blocking reads, but uses them") {
  const MockSqlServer server;
  server.set({{"read_committed_snapshot", 0}});
  andyx::test::NodeGroup nodes;
  nodes.start(1, {"--metadata-store", server.url_without_database()});
  andyx::test::Cli(nodes.node(1)).ok({"topic", "create", "orders"});
  CHECK(nodes.node(1).log().contains("system database"));
  CHECK(nodes.node(1).log().contains("READ_COMMITTED_SNAPSHOT"));
}

TEST_CASE("a read that has waited too long for a lock keeps its connection") {
  const MockSqlServer server;
  const auto store = must_open(store_at(server.url()));
  server.take("password");
  server.set({{"match", "format_version"}, {"error", 1222}});
  CHECK(store->head().error().code == ErrorCode::kUnreachable);
  server.set(Json::object());
  CHECK(store->head());
  CHECK(server.take("password").empty());
}

TEST_CASE("a write that SQL Server has rolled back is not reported as possibly done") {
  const MockSqlServer server;
  const auto store = must_open(store_at(server.url()));
  claim_and_append(*store);
  const auto append_with = [&](const Json& fault) {
    server.set(fault);
    const auto appended = store->append(2, "token", {entry("c")});
    REQUIRE_FALSE(appended);
    server.set(Json::object());
    CHECK(store->head().value().end == 2);
    return appended.error().code;
  };
  for (const auto& [number, code] : {std::pair{1222, ErrorCode::kUnreachable},
                                     {1205, ErrorCode::kUnreachable},
                                     {9002, ErrorCode::kDiskFull},
                                     {229, ErrorCode::kUnauthorized},
                                     {3906, ErrorCode::kBadArgument}})
    CHECK(append_with({{"match", "INSERT"}, {"error", number}}) == code);
  // A failover, an unknown error and a lost connection can follow the commit.
  CHECK(perhaps_done(append_with({{"match", "COMMIT"}, {"error", 40197}})));
  CHECK(perhaps_done(append_with({{"match", "COMMIT"}, {"error", 50000}})));
  CHECK(perhaps_done(append_with({{"match", "COMMIT"}, {"disconnect", true}})));
}

TEST_CASE("the query timeout is an option, and is longer for a new connection") {
  const MockSqlServer server;
  server.set({{"match", "delayed_durability"}, {"delay_ms", 2'500}});
  const auto impatient = must_open(with_timeout(server.url(), 1'000));
  server.set({{"match", "beats + 1"}, {"delay_ms", 1'900}});
  CHECK(impatient->beat("").error().code == ErrorCode::kTimedOut);
  // By default, a whole call is abandoned after 5 seconds.
  server.set({{"match", "beats + 1"}, {"delay_ms", 5'500}});
  CHECK(must_open(with_timeout(server.url(), 20'000))->beat("") == true);
}

TEST_CASE("the metadata commands use the query timeout") {
  const MockSqlServer server;
  andyx::test::NodeGroup nodes;
  nodes.start(1);
  REQUIRE(nodes.node(1).terminate() == 0);
  const auto run = [](const andyx::test::Words& arguments, const std::string& timeout_ms) {
    return run_command(
        {.argv = andyx::test::with({andyx::test::server_binary(), "metadata"}, arguments),
         .environment = {"ANDYX_METADATA_STORE_QUERY_TIMEOUT_MS=" + timeout_ms}});
  };
  const andyx::test::Words copy{
      "copy", "--from", "raft", "--to", server.url(), "--data-dir", nodes.node(1).data_dir()};
  server.set({{"match", "INSERT INTO andyx_metadata_snapshots"}, {"delay_ms", 2'500}});
  CHECK(run(copy, "1000").err.contains("--metadata-store-query-timeout-ms"));
  CHECK(run(copy, "20000").exit_code == 0);
  CHECK(run({"schema", server.url(), "--metadata-store-query-timeout-ms", "9000"}, "")
            .out.contains("VARBINARY(MAX)"));
}

TEST_CASE("a claim ends on time, however long a statement may take") {
  const MockSqlServer server;
  std::atomic<bool> leads = false;
  std::atomic<int> resignations = 0;
  const auto log =
      open_store_metadata_log(must_open(with_timeout(server.url(), 60'000)), {.node = 1});
  log->on_leader([&](LogLeader leader) {
    if (leads.exchange(leader.here) && !leader.here) ++resignations;
  });
  REQUIRE(BlockingLog(*log).campaign());
  const int before = resignations;
  SUBCASE("a renewal hangs") { server.set({{"match", "beats + 1"}, {"delay_ms", 50'000}}); }
  SUBCASE("a repair has freed the claim") {
    SqlClient(server.url()).run("UPDATE andyx_metadata SET token = 'freed', holder = 0");
  }
  CHECK(wait_until([&] { return resignations > before; }, andyx::test::Millis(10'000)));
}

}  // namespace
}  // namespace andyx::server::test::sql_server_test
