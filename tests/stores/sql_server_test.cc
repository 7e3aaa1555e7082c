// The requests that the store sends to SQL Server. A mock driver records them, because SQL Server
// cannot be installed from a package. These tests do not show that it accepts them.
#include <doctest/doctest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "protocol/base/limits.h"
#include "tests/server/metadata/metadata_log_conformance.h"
#include "tests/stores/store_checks.h"

namespace andyx::server::test::sql_server_test {
namespace {

class MockSqlServer {
 public:
  MockSqlServer() { respond_with("1"); }

  std::string url() const {
    return "odbc:Driver=" + required_variable("ANDYX_MOCK_SQL_SERVER") + ";Log=" + log_;
  }
  void respond_with(const std::string& value) const {
    andyx::test::write_file(log_ + ".result", value);
  }
  // Returns the requests since the last call, without the periodic check of the settings.
  std::vector<std::string> take_requests() const {
    auto lines = andyx::test::split_lines(andyx::test::read_file(log_));
    andyx::test::write_file(log_, "");
    std::erase_if(lines, [](const auto& line) { return line.contains("delayed_durability"); });
    return lines;
  }

 private:
  andyx::test::TempDir directory_;
  std::string log_ = directory_.file("requests");
};

void check_single_batch(const std::string& request) {
  constexpr int kMaxParameters = 2'098;
  CAPTURE(request.substr(0, 300));
  REQUIRE(request.starts_with("execute "));
  const int parameters = std::stoi(request.substr(request.find(' ')));
  CHECK(parameters == std::ranges::count(request, '?'));
  CHECK(parameters <= kMaxParameters);
  CHECK(request.contains(" SET NOCOUNT ON; SET XACT_ABORT ON; BEGIN TRANSACTION; "));
  CHECK(request.ends_with("; COMMIT TRANSACTION; SELECT 1;"));
}

TEST_CASE("each transaction on SQL Server is one batch that contains its own commit") {
  const MockSqlServer server;
  const auto store = must_open(store_at(server.url()));
  const auto connecting = server.take_requests();
  CHECK(connecting.front() == "login timeout 10");
  CHECK(std::ranges::count(connecting, "manual commit") == 0);
  CHECK(std::ranges::any_of(connecting, [](const std::string& request) {
    return request.contains("SET LOCK_TIMEOUT 500; SET TEXTSIZE 2147483647");
  }));
  const auto check_batches = [&](std::size_t transactions) {
    const auto requests = server.take_requests();
    CHECK(requests.size() == transactions);
    std::ranges::for_each(requests, check_single_batch);
  };

  CHECK(store->claim("", {.token = "token"}) == true);
  check_batches(1);
  CHECK(store->beat("token") == true);
  check_batches(1);
  const std::vector<EntryBytes> entries(limits::kMaxMetadataAppendEntries, entry("x"));
  CHECK(store->append(0, "token", entries) == true);
  check_batches(1);
  CHECK(store->put_part(5, 0, entry("image")));
  check_batches(2);  // one deletes abandoned parts
  CHECK(store->put_snapshot(5));
  check_batches(1);
  CHECK(store->begin_anew({.token = "copy"}, 5, std::nullopt));
  check_batches(1);
  CHECK(store->trim(5));
  check_batches(1);
}

TEST_CASE("a batch checks the claim before it inserts, and reports a lost claim") {
  const MockSqlServer server;
  const auto store = must_open(store_at(server.url()));
  server.respond_with("0");
  CHECK(store->append(7, "token", {entry("a"), entry("b")}) == false);
  CHECK(server.take_requests().back() ==
        "execute 8 SET NOCOUNT ON; SET XACT_ABORT ON; BEGIN TRANSACTION; "
        "UPDATE andyx_metadata SET end_position = ? "
        "WHERE cluster_id = ? AND token = ? AND end_position = ?; "
        "IF @@ROWCOUNT <> 1 BEGIN ROLLBACK TRANSACTION; SELECT 0; RETURN; END; "
        "DECLARE @cluster VARCHAR(32) = ?, @first BIGINT = ?; "
        "INSERT INTO andyx_metadata_entries (cluster_id, entry_position, entry) "
        "VALUES (@cluster, @first + 0, ?), (@cluster, @first + 1, ?); "
        "COMMIT TRANSACTION; SELECT 1;");
}

}  // namespace
}  // namespace andyx::server::test::sql_server_test
