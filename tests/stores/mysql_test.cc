// The metadata store on MySQL, with MariaDB's driver. Skipped if tools/setup could not install
// MySQL.
#include <doctest/doctest.h>

#include <string>

#include "server/stores/store_metadata_log.h"
#include "tests/server/metadata/metadata_log_conformance.h"
#include "tests/stores/store_checks.h"

namespace andyx::server::test::mysql_test {
namespace {

// One server for everything, because initializing it takes longer than the checks.
TEST_CASE("MySQL stores the metadata, and a frozen controller does not block it") {
  skip_unless_exists(andyx::test::required_variable("ANDYX_MYSQL") + "/installed",
                     "MySQL is not installed");
  const auto mysql = andyx::test::start_database("mysql");
  const std::string url = mysql->url();
  check_missing_tables_are_created(url);
  check_frozen_controller_is_replaced(url);
  check_snapshot_writers(url);
  check_metadata_log_conformance(
      [&] { return open_store_metadata_log(must_open(store_at(url), "contract"), {.node = 1}); });

  // The server closes the idle connection, which the next call must not notice.
  const auto store = must_open(store_at(url));
  SqlClient admin(url);
  REQUIRE(andyx::test::wait_until([&] {
    return admin.run("SELECT COUNT(*) FROM information_schema.processlist WHERE db = 'metadata'") ==
           "1";
  }));
  claim_and_append(*store);

  admin.run("SET GLOBAL sync_binlog = 0");
  check_rejects_writes(*store, "sync_binlog");
}

}  // namespace
}  // namespace andyx::server::test::mysql_test
