// The metadata store on PostgreSQL, PgBouncer, MariaDB and SQLite: locks, settings and TLS.
#include <doctest/doctest.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "server/stores/sql_dialect.h"
#include "tests/server/metadata/metadata_log_conformance.h"
#include "tests/stores/store_checks.h"

namespace andyx::server::test::sql_test {
namespace {

using andyx::test::Database;
using andyx::test::run_command;
using andyx::test::start_database;
using andyx::test::wait_until;
using andyx::test::write_file;

// PgBouncer in transaction mode.
class PgBouncer final : public Database {
 public:
  PgBouncer(const Database& postgres, int connections) : Database({}), postgres_(postgres) {
    std::filesystem::permissions(directory(), std::filesystem::perms(0755));
    write_file(file("users"), "\"postgres\" \"\"\n");
    write_file(file("pool.ini"),
               "[databases]\npostgres = host=127.0.0.1 port=" + std::to_string(postgres.port()) +
                   "\n[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = " + port_text() +
                   "\nunix_socket_dir =\nauth_type = trust\nauth_file = " + file("users") +
                   "\nadmin_users = postgres\npool_mode = transaction\ndefault_pool_size = " +
                   std::to_string(connections) + "\n");
    start();
  }
  using Database::url;
  std::string url(const std::string& host, std::uint16_t port) const override {
    return postgres_.url(host, port);
  }
  bool administer(const std::string& command) const {
    return run_command({.argv = {"psql", "-X", "-h", "127.0.0.1", "-p", port_text(), "-U",
                                 "postgres", "pgbouncer", "-c", command}})
               .exit_code == 0;
  }

 private:
  // It does not run as root.
  std::vector<std::string> command() const override {
    if (geteuid() != 0) return {"/usr/sbin/pgbouncer", file("pool.ini")};
    return {"setpriv",          "--reuid=postgres",    "--regid=postgres", "--clear-groups",
            "--pdeathsig=KILL", "/usr/sbin/pgbouncer", file("pool.ini")};
  }
  bool serves() const override { return administer("SHOW VERSION"); }

  const Database& postgres_;
};

void configure(SqlClient& postgres, const std::string& setting, const std::string& value) {
  postgres.run("ALTER SYSTEM SET " + setting + " = '" + value + "'");
  postgres.run("SELECT pg_reload_conf()");
  REQUIRE(wait_until([&] { return postgres.run("SHOW " + setting) == value; }));
}

// Returns a TCP option of this process's connection to `port`, or -1 if there is none.
int tcp_option(std::uint16_t port, int option) {
  for (const auto& entry : std::filesystem::directory_iterator("/proc/self/fd")) {
    const int fd = std::stoi(entry.path().filename());
    sockaddr_in peer{};
    socklen_t size = sizeof peer;
    if (getpeername(fd, reinterpret_cast<sockaddr*>(&peer), &size) != 0 ||
        peer.sin_family != AF_INET || ntohs(peer.sin_port) != port)
      continue;
    int value = 0;
    size = sizeof value;
    if (getsockopt(fd, IPPROTO_TCP, option, &value, &size) == 0) return value;
  }
  return -1;
}

TEST_CASE("the user's pqopt overrides only the TCP timeouts that it sets") {
  const auto postgres = start_database("postgresql");
  for (const std::string own : {";pqopt={application_name=a keepalives_idle=7}",
                                ";PQOPT=keepalives_idle=7;SSLmode=disable"}) {
    CAPTURE(own);
    const auto store = must_open(store_at(postgres->url() + own));
    CHECK(tcp_option(postgres->port(), TCP_USER_TIMEOUT) == 3'000);
    CHECK(tcp_option(postgres->port(), TCP_KEEPIDLE) == 7);
  }
}

TEST_CASE("only an attribute with the same name replaces a driver option") {
  const SqlDialect sqlite = find_sql_dialect("SQLite").value();
  for (const std::string other : {"LoginTimeout=1", "PWD={a}};Timeout=1}", "PWD={a", "a"})
    CHECK(with_driver_options(other, sqlite) == other + ";Timeout=1500");
  CHECK(with_driver_options("PWD={;}; timeout=1", sqlite) == "PWD={;}; timeout=1");
}

TEST_CASE("a missing driver and a failed login have a specific remedy") {
  CHECK(rejection_of(store_at("odbc:Driver=Missing")).contains("odbcinst -q -d"));
  const auto mariadb = start_database("mariadb");
  const std::string url = mariadb->url().substr(0, mariadb->url().find("UID="));
  CHECK(rejection_of(store_at(url + "UID=nobody;PWD=wrong"))
            .contains("--metadata-store-password-file"));
}

TEST_CASE("any password from a file reaches PostgreSQL and MariaDB") {
  const andyx::test::TempDir directory;
  const std::string file = directory.file("password");
  const auto postgres = start_database("postgresql", directory.path());
  const auto mariadb = start_database("mariadb");
  SqlClient postgres_admin(postgres->url()), mariadb_admin(mariadb->url());
  postgres_admin.run("CREATE ROLE andyx LOGIN");
  mariadb_admin.run("CREATE USER andyx@localhost");
  mariadb_admin.run("GRANT ALL ON metadata.* TO andyx@localhost");
  write_file(directory.file("data/pg_hba.conf"), "host all all 127.0.0.1/32 password\n");
  postgres_admin.run("SELECT pg_reload_conf()");
  const auto log_in = [&](const Database& database) {
    MetadataStoreConfig config =
        store_at(database.url().substr(0, database.url().find("UID=")) + "UID=andyx");
    config.password_file = file;
    return metadata_schema(config);
  };
  write_file(file, "wrong");
  REQUIRE(wait_until([&] { return !log_in(*postgres); }));
  for (const std::string& password : difficult_passwords()) {
    CAPTURE(password);
    write_file(file, password);
    postgres_admin.run("ALTER ROLE andyx PASSWORD '" + password + "'");
    mariadb_admin.run("ALTER USER andyx@localhost IDENTIFIED BY '" + password + "'");
    CHECK(log_in(*postgres));
    const auto outcome = log_in(*mariadb);
    CHECK((outcome || (password.starts_with(' ') && outcome.error().remedy().contains("space"))));
  }
}

TEST_CASE("the query timeout applies to PostgreSQL and MariaDB") {
  for (const std::string name : {"postgresql", "mariadb"}) {
    CAPTURE(name);
    const auto database = start_database(name);
    MetadataStoreConfig config = store_at(database->url());
    config.query_timeout_ms = 20'000;
    const auto patient = must_open(config);
    config.query_timeout_ms = 1'000;
    const auto impatient = must_open(config);
    // By default, a statement can take 2 seconds.
    SqlClient admin(database->url());
    if (name == "postgresql") {
      admin.run(
          "CREATE FUNCTION slow() RETURNS TRIGGER LANGUAGE plpgsql AS "
          "'BEGIN PERFORM pg_sleep(3.5); RETURN NEW; END'");
    }
    admin.run(
        "CREATE TRIGGER slow BEFORE UPDATE ON andyx_metadata FOR EACH ROW " +
        std::string(name == "postgresql" ? "EXECUTE FUNCTION slow()" : "SET @slept = SLEEP(3.5)"));
    CHECK(patient->beat("") == true);
    CHECK_FALSE(impatient->beat("").has_value());
  }
}

TEST_CASE("a table that is locked while a node connects is a reason to wait") {
  const auto postgres = start_database("postgresql");
  must_open(store_at(postgres->url()));
  SqlClient admin(postgres->url());
  admin.run("ALTER DATABASE postgres SET lock_timeout = 50");
  admin.run("BEGIN; LOCK TABLE andyx_metadata_entries");
  const auto store = open_metadata_store(store_at(postgres->url()), kTestCluster);
  REQUIRE_FALSE(store);
  CHECK(store.error().code == ErrorCode::kUnreachable);
}

TEST_CASE("missing tables are created, and concurrent writers cannot corrupt a snapshot") {
  for (const std::string name : {"postgresql", "mariadb", "sqlite"}) {
    CAPTURE(name);
    const auto database = start_database(name);
    check_missing_tables_are_created(database->url());
    check_snapshot_writers(database->url());
    CHECK(SqlClient(database->url()).run("SELECT COUNT(*) FROM andyx_metadata_snapshots") == "1");
  }
}

TEST_CASE("a controller that freezes inside a transaction is replaced") {
  SUBCASE("MariaDB") {
    const auto mariadb = start_database("mariadb");
    check_frozen_controller_is_replaced(mariadb->url());
  }
  SUBCASE("PostgreSQL behind PgBouncer") {
    const auto postgres = start_database("postgresql");
    const PgBouncer pool(*postgres, 5);
    check_frozen_controller_is_replaced(pool.url());
  }
}

TEST_CASE("behind PgBouncer, every commit is synchronous and other clients keep their settings") {
  const auto postgres = start_database("postgresql");
  SqlClient direct(postgres->url());
  configure(direct, "synchronous_commit", "off");
  const PgBouncer pool(*postgres, 1);
  const auto store = must_open(store_at(pool.url()));
  const auto check_shared_session = [&] {
    SqlClient other(pool.url());
    CHECK(other.run("SHOW synchronous_commit") == "off");
    CHECK(other.run("SHOW statement_timeout") == "0");
    CHECK(other.run("SHOW idle_in_transaction_session_timeout") == "0");
  };
  check_shared_session();

  // A deferred trigger records the setting that applies to each commit.
  direct.run("CREATE TABLE commits (setting TEXT)");
  direct.run(
      "CREATE FUNCTION record() RETURNS TRIGGER LANGUAGE plpgsql AS 'BEGIN INSERT INTO commits "
      "VALUES (current_setting(''synchronous_commit'')); RETURN NULL; END'");
  for (const std::string table : {"", "_entries", "_snapshots"}) {
    direct.run(
        "CREATE CONSTRAINT TRIGGER record AFTER INSERT OR UPDATE OR DELETE ON andyx_metadata" +
        table + " INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION record()");
  }
  REQUIRE(pool.administer("RECONNECT"));  // as after server_lifetime
  claim_and_append(*store);
  REQUIRE(store->beat("token") == true);
  REQUIRE(store->beat("other") == false);
  REQUIRE(store->put_part(2, 0, entry("image")));
  REQUIRE(store->put_snapshot(2));
  REQUIRE(store->trim(2));
  REQUIRE(store->head());
  must_open(store_at(pool.url()), "another cluster");
  CHECK(direct.run("SELECT string_agg(DISTINCT setting, ',') FROM commits") == "on");
  check_shared_session();
}

TEST_CASE("an SQL setting that becomes unsafe stops writes until it is restored") {
  const auto postgres = start_database("postgresql");
  SqlClient admin(postgres->url());
  const auto store = must_open(store_at(postgres->url()));
  claim_and_append(*store);
  configure(admin, "fsync", "off");
  check_rejects_writes(*store, "fsync");
  configure(admin, "fsync", "on");
  CHECK(wait_until([&] { return store->beat("token") == true; }));
}

TEST_CASE("assume-durable accepts an SQL setting that cannot be queried, but not a wrong one") {
  const auto postgres = start_database("postgresql");
  SqlClient admin(postgres->url());
  admin.run("CREATE ROLE limited LOGIN");
  admin.run("GRANT CREATE ON SCHEMA public TO limited");
  admin.run("REVOKE EXECUTE ON FUNCTION pg_is_in_recovery() FROM PUBLIC");
  const std::string url = postgres->url().substr(0, postgres->url().find("UID=")) + "UID=limited";
  CHECK(rejection_of(store_at(url)).contains("--metadata-store-assume-durable"));
  claim_and_append(*must_open(assumed_durable(url)));
  configure(admin, "fsync", "off");
  CHECK(rejection_of(assumed_durable(url)).contains("fsync"));
}

TEST_CASE("a database certificate that is not trusted is a configuration error") {
  const andyx::test::TempDir directory;
  const auto postgres = start_database("postgresql", directory.path());
  const std::string own = directory.file("data/server"), other = directory.file("other");
  create_certificate(own);
  create_certificate(other);
  if (geteuid() == 0)
    REQUIRE(run_command({.argv = {"chown", "postgres:", own + ".key"}}).exit_code == 0);
  SqlClient admin(postgres->url());
  configure(admin, "ssl_cert_file", "server.pem");
  configure(admin, "ssl", "on");
  const auto trusting = [&](const std::string& name) {
    return store_at(postgres->url() + ";SSLmode=verify-ca;pqopt={sslrootcert=" + name + ".pem}");
  };
  claim_and_append(*must_open(trusting(own)));
  CHECK(rejection_of(trusting(other)).contains("certificate"));
}

}  // namespace
}  // namespace andyx::server::test::sql_test
