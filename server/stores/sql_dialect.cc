#include "server/stores/sql_dialect.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <utility>

namespace andyx::server {
namespace {

std::vector<SqlDialect::Setting> sql_server_settings() {
  using enum SqlDialect::Setting::Need;
  return {
      {"SELECT CASE delayed_durability WHEN 2 THEN 'forced' ELSE 'not forced' END "
       "FROM sys.databases WHERE name = DB_NAME()",
       "not forced", "set DELAYED_DURABILITY = DISABLED"},
      {"SELECT CAST(DATABASEPROPERTYEX(DB_NAME(), 'Updateability') AS VARCHAR(20))", "READ_WRITE",
       "connect to the primary instead, or make the database writable", kRequired, "is read-only"},
      {"SELECT CASE DB_NAME() WHEN 'tempdb' THEN 'tempdb' ELSE 'permanent' END", "permanent",
       "specify a permanent one with Database= in the connection string", kRequired,
       "empties this database at each restart"},
      {"SELECT CASE WHEN DB_NAME() IN ('master', 'model', 'msdb') THEN DB_NAME() ELSE 'user' END",
       "user",
       "create a database, and specify it with Database= in the connection string. Move existing "
       "metadata there with andyx-server metadata copy",
       kAdvised, "stores the metadata in a system database"},
      {"SELECT CASE is_read_committed_snapshot_on WHEN 1 THEN 'on' ELSE 'off' END "
       "FROM sys.databases WHERE name = DB_NAME()",
       "on", "set READ_COMMITTED_SNAPSHOT ON", kAdvised, "makes reads wait for writes"}};
}

std::vector<SqlDialect> dialects(const SqlTimeouts& timeouts) {
  const std::vector<SqlDialect::Setting> mysql_settings{
      {"SELECT @@innodb_flush_log_at_trx_commit IN (1, 3)", "1",
       "set innodb_flush_log_at_trx_commit = 1"},
      {"SELECT @@log_bin = 0 OR @@sync_binlog = 1", "1", "set sync_binlog = 1"},
      {"SELECT @@max_allowed_packet >= 16000000", "1", "set max_allowed_packet = 16M"},
      {"SELECT @@read_only", "0", "connect to the primary instead"}};
  // MariaDB's and Oracle's drivers spell these differently, and each works with both servers.
  // They cannot be changed later, so they must allow for the first statements.
  std::vector<std::string> mysql_options;
  for (const char* name : {"READ_TIMEOUT", "WRITE_TIMEOUT", "READTIMEOUT", "WRITETIMEOUT"})
    mysql_options.push_back(
        fmt::format("{}={}", name, whole_seconds(timeouts.first_queries()) + 1));
  const std::string mysql_waits = fmt::format("net_read_timeout = 3, innodb_lock_wait_timeout = {}",
                                              whole_seconds(timeouts.query));
  return {
      {.product = "PostgreSQL",
       .bytes_type = "BYTEA",
       .table_suffix = "",
       // Savepoints and prepared statements would take a third of the time.
       .driver_options = {"pqopt={tcp_user_timeout=3000 keepalives_idle=1 keepalives_interval=1 "
                          "keepalives_count=2}",
                          "Protocol=7.4-1", "UseServerSidePrepare=0"},
       .session_setup = {},
       .begin = fmt::format(
           "BEGIN; SET LOCAL synchronous_commit = on; SET LOCAL statement_timeout = {}; "
           "SET LOCAL idle_in_transaction_session_timeout = 3000",
           timeouts.query.count()),
       .shares_sessions = true,
       .settings = {{"SHOW fsync", "on", "set fsync = on"},
                    {"SELECT CASE WHEN pg_is_in_recovery() THEN 'replica' ELSE 'primary' END",
                     "primary", "connect to the primary instead"},
                    {"SHOW default_transaction_read_only", "off",
                     "set default_transaction_read_only = off"}}},
      {.product = "MariaDB",
       .bytes_type = "LONGBLOB",
       .table_suffix = " ENGINE=InnoDB",
       .driver_options = mysql_options,
       .session_setup = "SET SESSION idle_transaction_timeout = 3, " + mysql_waits,
       .limit_statements =
           fmt::format("SET SESSION max_statement_time = {} / 1000", timeouts.query.count()),
       .begin = "START TRANSACTION",
       .shares_sessions = false,
       .settings = mysql_settings},
      {.product = "MySQL",
       .bytes_type = "LONGBLOB",
       .table_suffix = " ENGINE=InnoDB",
       .driver_options = mysql_options,
       // MySQL has no timeout for idle transactions, only one for idle connections.
       .session_setup = "SET SESSION wait_timeout = 3, " + mysql_waits,
       .limit_statements =
           fmt::format("SET SESSION max_execution_time = {}", timeouts.query.count()),
       .begin = "START TRANSACTION",
       .shares_sessions = false,
       .settings = mysql_settings},
      {.product = "SQLite",
       .bytes_type = "BLOB",
       .table_suffix = "",
       .driver_options = {fmt::format("Timeout={}", timeouts.query.count() * 3 / 4)},
       .session_setup = "PRAGMA synchronous = EXTRA",
       .begin = "BEGIN IMMEDIATE",
       .shares_sessions = false,
       .settings = {}},
      {.product = "Microsoft SQL Server",
       .bytes_type = "VARBINARY(MAX)",
       .table_suffix = "",
       .driver_options = {},
       // By default, a statement waits indefinitely for a lock, and a driver may set a text size
       // that silently truncates the parts of a snapshot.
       .session_setup =
           "SET IMPLICIT_TRANSACTIONS OFF; SET LOCK_TIMEOUT 500; SET TEXTSIZE 2147483647",
       // SQL Server has no timeout for idle transactions or connections.
       .begin = {},
       .shares_sessions = false,
       .settings = sql_server_settings()}};
}

struct ValueRange {
  std::size_t start, end;
};

// Finds an attribute's value in an ODBC connection string. Names are not case-sensitive. A value in
// braces can contain semicolons, and "}}" stands for a brace.
std::optional<ValueRange> find_attribute(std::string_view connection, std::string_view name) {
  const auto lower = [](unsigned char c) { return std::tolower(c); };
  for (std::size_t at = 0;;) {
    at = connection.find_first_not_of("; ", at);
    const std::size_t equals = connection.find('=', at);
    if (equals == std::string_view::npos) return std::nullopt;
    std::size_t end = equals + 1;
    if (connection.substr(end).starts_with('{')) {
      end = connection.find('}', end);
      while (end != std::string_view::npos && connection.substr(end).starts_with("}}"))
        end = connection.find('}', end + 2);
    }
    end = std::min(connection.find(';', end), connection.size());
    if (std::ranges::equal(connection.substr(at, equals - at), name, {}, lower, lower))
      return ValueRange{equals + 1, end};
    at = end;
  }
}

}  // namespace

std::optional<std::string> connection_attribute(std::string_view connection,
                                                std::string_view name) {
  const auto value = find_attribute(connection, name);
  if (!value) return std::nullopt;
  return std::string(connection.substr(value->start, value->end - value->start));
}

std::string with_driver_options(std::string connection, const SqlDialect& dialect) {
  for (const std::string_view option : dialect.driver_options) {
    const std::string_view name = option.substr(0, option.find('='));
    const auto own = find_attribute(connection, name);
    if (!own) {
      if (!connection.ends_with(';')) connection += ';';
      connection += option;
    } else if (option.ends_with('}')) {
      // libpq uses the last value of a setting, so the user's settings come last.
      std::string list = connection.substr(own->start, own->end - own->start);
      list = list.starts_with('{') ? list.substr(1) : list + '}';
      std::string merged(option.substr(name.size() + 1));
      merged.back() = ' ';
      connection.replace(own->start, own->end - own->start, merged + list);
    }
  }
  return connection;
}

Result<SqlDialect> find_sql_dialect(const std::string& product, const SqlTimeouts& timeouts) {
  for (SqlDialect& dialect : dialects(timeouts)) {
    if (product.starts_with(dialect.product)) return std::move(dialect);
  }
  return fail(ErrorCode::kBadArgument, "the metadata cannot be stored in " + product,
              "Use PostgreSQL, MariaDB, MySQL, SQLite or Microsoft SQL Server.");
}

std::vector<SqlTable> metadata_tables(const SqlDialect& dialect) {
  const auto table = [&](const std::string& name, const std::string& columns) {
    return SqlTable{name, "CREATE TABLE " + name + " (" + columns + ")" + dialect.table_suffix};
  };
  const std::string bytes = dialect.bytes_type;
  return {table("andyx_metadata",
                "cluster_id VARCHAR(32) NOT NULL PRIMARY KEY, format_version BIGINT NOT NULL, "
                "token VARCHAR(32) NOT NULL, epoch BIGINT NOT NULL, holder BIGINT NOT NULL, "
                "ttl_ms BIGINT NOT NULL, beats BIGINT NOT NULL, start_position BIGINT NOT NULL, "
                "end_position BIGINT NOT NULL, snapshot_position BIGINT NOT NULL"),
          table("andyx_metadata_entries",
                "cluster_id VARCHAR(32) NOT NULL, entry_position BIGINT NOT NULL, entry " + bytes +
                    " NOT NULL, PRIMARY KEY (cluster_id, entry_position)"),
          table("andyx_metadata_snapshots",
                "cluster_id VARCHAR(32) NOT NULL, snapshot_position BIGINT NOT NULL, "
                "part BIGINT NOT NULL, part_bytes " +
                    bytes + " NOT NULL, PRIMARY KEY (cluster_id, snapshot_position, part)")};
}

// NOCOUNT: the server sends nothing while the transaction is open, so it cannot wait for the client
// to read. XACT_ABORT: an error or a timeout rolls the transaction back and ends the batch.
SqlStep as_batch(const std::vector<SqlStep>& steps) {
  SqlStep batch{"SET NOCOUNT ON; SET XACT_ABORT ON; BEGIN TRANSACTION; ", {}};
  for (const SqlStep& step : steps) {
    batch.sql += step.sql + "; ";
    batch.values.insert(batch.values.end(), step.values.begin(), step.values.end());
    if (step.required_rows) {
      batch.sql += "IF @@ROWCOUNT <> " + std::to_string(*step.required_rows) +
                   " BEGIN ROLLBACK TRANSACTION; SELECT 0; RETURN; END; ";
    }
  }
  batch.sql += "COMMIT TRANSACTION; SELECT 1;";
  return batch;
}

}  // namespace andyx::server
