#include "server/stores/odbc_store.h"

#include <algorithm>
#include <charconv>
#include <functional>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "server/stores/connect_pause.h"
#include "server/stores/odbc_connection.h"

namespace andyx::server {
namespace {

constexpr std::size_t kRowsAtOnce = 100;  // that one statement inserts

// What databases do not have in common.
struct Dialect {
  struct Setting {
    const char* question;
    const char* wanted;  // the answer that loses nothing
    const char* change;
  };

  std::string_view product;  // as the driver names it, or how that begins
  const char* bytes;         // the type
  const char* engine;        // behind the columns of a table
  // Of the driver: that it does not wait for ever for a database that has gone, and asks
  // no more often than needed: savepoints and prepared statements take a third of the time.
  std::string_view options;
  std::vector<const char*> begin;  // of a session
  std::vector<Setting> settings;
};

// Nobody but the holder of a lock on a cluster's row can go on: so an idle one loses it.
const std::vector<Dialect>& dialects() {
  const std::vector<Dialect::Setting> of_mysql{
      {"SELECT @@innodb_flush_log_at_trx_commit IN (1, 3)", "1",
       "set innodb_flush_log_at_trx_commit = 1"},
      {"SELECT @@log_bin = 0 OR @@sync_binlog = 1", "1", "set sync_binlog = 1"},
      {"SELECT @@max_allowed_packet >= 16000000", "1", "set max_allowed_packet = 16M"},
      {"SELECT @@read_only", "0", "connect to the primary instead"}};
  static const std::vector<Dialect> all{
      {.product = "PostgreSQL",
       .bytes = "BYTEA",
       .engine = "",
       .options = "pqopt={tcp_user_timeout=3000 keepalives_idle=1 keepalives_interval=1 "
                  "keepalives_count=2};Protocol=7.4-1;UseServerSidePrepare=0",
       .begin = {"SET synchronous_commit = on", "SET idle_in_transaction_session_timeout = 3000"},
       .settings = {{"SHOW fsync", "on", "set fsync = on"},
                    {"SELECT CASE WHEN pg_is_in_recovery() THEN 'replica' ELSE 'primary' END",
                     "primary", "connect to the primary instead"},
                    {"SHOW default_transaction_read_only", "off",
                     "set default_transaction_read_only = off"}}},
      {.product = "MariaDB",
       .bytes = "LONGBLOB",
       .engine = " ENGINE=InnoDB",
       .options = "READ_TIMEOUT=3;WRITE_TIMEOUT=3",
       .begin = {"SET idle_write_transaction_timeout = 3"},
       .settings = of_mysql},
      {.product = "MySQL",
       .bytes = "LONGBLOB",
       .engine = " ENGINE=InnoDB",
       .options = "READTIMEOUT=3;WRITETIMEOUT=3",
       .begin = {},
       .settings = of_mysql},
      {.product = "SQLite",
       .bytes = "BLOB",
       .engine = "",
       .options = "Timeout=1500",
       .begin = {"PRAGMA synchronous = EXTRA"},
       .settings = {}},
      {.product = "Microsoft SQL Server",
       .bytes = "VARBINARY(MAX)",
       .engine = "",
       .options = "",
       .begin = {"SET NOCOUNT OFF"},
       .settings = {{"SELECT CASE delayed_durability WHEN 2 THEN 'forced' ELSE 'not forced' END "
                     "FROM sys.databases WHERE name = DB_NAME()",
                     "not forced", "set DELAYED_DURABILITY = DISABLED"}}}};
  return all;
}

Result<const Dialect*> dialect_of(const OdbcConnection& database) {
  for (const Dialect& dialect : dialects()) {
    if (database.product().starts_with(dialect.product)) return &dialect;
  }
  return fail(ErrorCode::kBadArgument, "the metadata cannot be stored in " + database.product(),
              "Use PostgreSQL, MariaDB, MySQL, SQLite or Microsoft SQL Server.");
}

std::vector<std::string> tables(const Dialect& dialect) {
  const std::string bytes = dialect.bytes, end = std::string(")") + dialect.engine;
  return {
      "CREATE TABLE andyx_metadata (cluster_id VARCHAR(32) NOT NULL PRIMARY KEY, "
      "format_version BIGINT NOT NULL, token VARCHAR(32) NOT NULL, epoch BIGINT NOT NULL, "
      "holder BIGINT NOT NULL, ttl_ms BIGINT NOT NULL, beats BIGINT NOT NULL, "
      "start_position BIGINT NOT NULL, end_position BIGINT NOT NULL, "
      "snapshot_position BIGINT NOT NULL" +
          end,
      "CREATE TABLE andyx_metadata_entries (cluster_id VARCHAR(32) NOT NULL, "
      "entry_position BIGINT NOT NULL, entry " +
          bytes + " NOT NULL, PRIMARY KEY (cluster_id, entry_position)" + end,
      "CREATE TABLE andyx_metadata_snapshots (cluster_id VARCHAR(32) NOT NULL, "
      "snapshot_position BIGINT NOT NULL, part BIGINT NOT NULL, part_bytes " +
          bytes + " NOT NULL, PRIMARY KEY (cluster_id, snapshot_position, part)" + end};
}

Result<std::unique_ptr<OdbcConnection>> open_database(std::string connection,
                                                      const StorePassword& read_password) {
  if (!connection.contains("PWD=")) {
    const auto password = read_password();
    if (!password) return std::unexpected(password.error());
    if (!password->empty()) {
      connection += connection.empty() || connection.ends_with(';') ? "PWD={" : ";PWD={";
      for (const char c : *password) connection += c == '}' ? std::string("}}") : std::string(1, c);
      connection += "};";  // without the last one FreeTDS takes the brace for a letter
    }
  }
  return OdbcConnection::open(connection);
}

std::uint64_t number(const std::string& text) {
  std::uint64_t value = 0;
  std::from_chars(text.data(), text.data() + text.size(), value);
  return value;
}

class OdbcStore final : public MetadataStore {
 public:
  OdbcStore(std::string connection, StorePassword password, std::string cluster)
      : connection_(std::move(connection)),
        password_(std::move(password)),
        cluster_(std::move(cluster)) {}

  // Once more with what its driver needs, when that is known.
  Status connect() override {
    auto opened = open_database(connection_, password_);
    if (!opened) return std::unexpected(opened.error());
    const auto dialect = dialect_of(**opened);
    if (!dialect) return std::unexpected(dialect.error());
    const std::string_view options = (*dialect)->options;
    if (!connection_.contains(options.substr(0, options.find('=')))) {
      connection_ += ';' + std::string(options);
      opened = open_database(connection_, password_);
      if (!opened) return std::unexpected(opened.error());
    }
    database_ = std::move(*opened);
    Status ready = prepare();
    if (!ready) database_.reset();
    return ready;
  }

  Result<StoreHead> head() override {
    auto found = select(
        "SELECT format_version, token, epoch, holder, ttl_ms, beats, start_position, end_position, "
        "snapshot_position FROM andyx_metadata WHERE cluster_id = ?",
        {cluster_});
    if (!found) return std::unexpected(found.error());
    if (found->rows.empty())
      return fail(ErrorCode::kDataLoss,
                  name() + ": this cluster's row is missing from the table andyx_metadata");
    const auto& row = found->rows.front();
    if (number(row[0]) > kMetadataStoreFormat) {
      return fail(ErrorCode::kUnsupportedVersion,
                  name() + " contains metadata in format " + row[0] +
                      ", which a later version wrote; this version supports format " +
                      std::to_string(kMetadataStoreFormat),
                  "Upgrade this node.");
    }
    StoreHead head;
    head.claim = {.token = row[1],
                  .epoch = number(row[2]),
                  .holder = static_cast<NodeId>(number(row[3])),
                  .ttl_ms = static_cast<std::uint32_t>(number(row[4]))};
    head.beats = number(row[5]);
    head.start = number(row[6]);
    head.end = number(row[7]);
    if (number(row[8]) > 0) head.snapshot = number(row[8]) - 1;
    return head;
  }

  Result<bool> claim(const std::string& seen, const StoreClaim& next) override {
    return change(
        "UPDATE andyx_metadata SET token = ?, epoch = ?, holder = ?, ttl_ms = ? "
        "WHERE cluster_id = ? AND token = ?",
        {next.token, next.epoch, std::uint64_t{next.holder}, std::uint64_t{next.ttl_ms}, cluster_,
         seen});
  }

  Result<bool> beat(const std::string& token) override {
    return change("UPDATE andyx_metadata SET beats = beats + 1 WHERE cluster_id = ? AND token = ?",
                  {cluster_, token});
  }

  // The row of the cluster is locked by the first statement: of two writers one comes second.
  Result<bool> append(Position expected, const std::string& token,
                      const std::vector<EntryBytes>& entries) override {
    std::vector<Step> steps;
    steps.push_back(
        {"UPDATE andyx_metadata SET end_position = ? "
         "WHERE cluster_id = ? AND token = ? AND end_position = ?",
         {expected + entries.size(), cluster_, token, expected},
         true});
    for (std::size_t i = 0; i < entries.size(); ++i) {
      if (i % kRowsAtOnce == 0) {
        steps.push_back(
            {"INSERT INTO andyx_metadata_entries (cluster_id, entry_position, entry) "
             "VALUES (?, ?, ?)",
             {}});
      } else {
        steps.back().sql += ", (?, ?, ?)";
      }
      auto& values = steps.back().values;
      values.insert(values.end(),
                    {cluster_, expected + i, SqlBytes(entries[i].begin(), entries[i].end())});
    }
    return transact(steps);
  }

  Result<std::vector<EntryBytes>> read(Position from, std::uint32_t count) override {
    auto found = select(
        "SELECT entry_position, entry FROM andyx_metadata_entries "
        "WHERE cluster_id = ? AND entry_position >= ? AND entry_position < ? "
        "ORDER BY entry_position",
        {cluster_, from, from + count});
    if (!found) return std::unexpected(found.error());
    std::vector<EntryBytes> entries;
    for (const auto& row : found->rows) {
      if (number(row[0]) != from + entries.size()) break;
      entries.emplace_back(row[1].begin(), row[1].end());
    }
    return entries;
  }

  // 0 stands for none in the table, so positions there are one higher.
  Status put_part(Position snapshot, std::uint64_t number, const EntryBytes& part) override {
    std::vector<Step> steps;
    if (number == 0) {
      steps.push_back(
          {"DELETE FROM andyx_metadata_snapshots WHERE cluster_id = ? AND snapshot_position = ?",
           {cluster_, snapshot + 1}});
    }
    steps.push_back(
        {"INSERT INTO andyx_metadata_snapshots "
         "(cluster_id, snapshot_position, part, part_bytes) VALUES (?, ?, ?, ?)",
         {cluster_, snapshot + 1, number, SqlBytes(part.begin(), part.end())}});
    return whole(transact(steps));
  }

  Status put_snapshot(Position snapshot) override {
    return whole(transact({{"UPDATE andyx_metadata SET snapshot_position = ? "
                            "WHERE cluster_id = ? AND snapshot_position < ?",
                            {snapshot + 1, cluster_, snapshot + 1},
                            true},
                           {"DELETE FROM andyx_metadata_snapshots WHERE cluster_id = ? "
                            "AND snapshot_position < ?",
                            {cluster_, snapshot + 1}}}));
  }

  Status begin_anew(const StoreClaim& claim, Position snapshot) override {
    const std::uint64_t none = 0, position = snapshot + 1;
    return whole(transact(
        {{"UPDATE andyx_metadata SET token = ?, epoch = ?, holder = ?, beats = ?, "
          "start_position = ?, end_position = ?, snapshot_position = ? WHERE cluster_id = ?",
          {claim.token, claim.epoch, none, none, snapshot, snapshot, position, cluster_},
          true},
         {"DELETE FROM andyx_metadata_entries WHERE cluster_id = ?", {cluster_}},
         {"DELETE FROM andyx_metadata_snapshots WHERE cluster_id = ? AND snapshot_position <> ?",
          {cluster_, position}}}));
  }

  Result<std::optional<ImageSnapshotBytes>> get_snapshot() override {
    const auto now = head();
    if (!now) return std::unexpected(now.error());
    if (!now->snapshot) return std::nullopt;
    ImageSnapshotBytes snapshot{*now->snapshot, {}};
    for (std::uint64_t part = 0;; ++part) {
      const auto found = select(
          "SELECT part_bytes FROM andyx_metadata_snapshots "
          "WHERE cluster_id = ? AND snapshot_position = ? AND part = ?",
          {cluster_, snapshot.position + 1, part});
      if (!found) return std::unexpected(found.error());
      if (found->rows.empty() && part == 0)  // a newer one has come meanwhile
        return fail(ErrorCode::kUnreachable, "the snapshot was replaced while it was being read");
      const std::string bytes = found->text();
      snapshot.bytes.insert(snapshot.bytes.end(), bytes.begin(), bytes.end());
      if (bytes.size() < kSnapshotPartBytes) return snapshot;
    }
  }

  Status trim(Position before) override {
    const auto trimmed = transact(
        {{"UPDATE andyx_metadata SET start_position = ? WHERE cluster_id = ? AND start_position < ?",
          {before, cluster_, before},
          true},
         {"DELETE FROM andyx_metadata_entries WHERE cluster_id = ? AND entry_position < ?",
          {cluster_, before}}});
    return trimmed ? Status{} : std::unexpected(trimmed.error());
  }

  std::string name() const override { return name_ + " through ODBC"; }
  std::string worth() const override {
    return "as durable as that database's commits; a failover to a lagging database "
           "replica can lose committed metadata";
  }

 private:
  struct Step {
    std::string sql;
    std::vector<SqlValue> values;
    bool changes_one = false;  // row; else nothing of the transaction happens
  };

  // ---- Opening ----

  Status prepare() {
    name_ = database_->product() + ' ' + database_->version();
    const auto dialect = dialect_of(*database_);
    if (!dialect) return std::unexpected(dialect.error());
    for (const char* setting : (*dialect)->begin) {
      if (auto begun = database_->run_alone(setting); !begun) return begun;
    }
    for (const Dialect::Setting& setting : (*dialect)->settings) {
      if (auto safe = check(setting); !safe) return safe;
    }
    if (auto made = make_tables(**dialect); !made) return made;
    return cluster_.empty() ? Status{} : make_row();
  }

  Status check(const Dialect::Setting& setting) {
    const auto answer = database_->run(setting.question);
    if (!answer) return std::unexpected(answer.error());
    database_->rollback();
    if (answer->text() == setting.wanted) return {};
    return fail(ErrorCode::kBadArgument,
                name_ + " is not configured to store metadata durably: " + setting.question +
                    " returns " + answer->text(),
                std::string("To use this database, ") + setting.change + ".");
  }

  Status make_tables(const Dialect& dialect) {
    const auto there = database_->run("SELECT COUNT(*) FROM andyx_metadata_snapshots");
    database_->rollback();
    if (there) return {};
    for (const std::string& table : tables(dialect)) {
      if (auto made = database_->run(table); !made) {
        database_->rollback();
        return fail(ErrorCode::kBadArgument,
                    name_ + ": the metadata tables cannot be read (" + there.error().message +
                        ") or created (" + made.error().message + ")",
                    "Run andyx-server metadata schema to print the statements that create "
                    "the tables and grant access to them.");
      }
    }
    return database_->commit();
  }

  // Another node may do the same.
  Status make_row() {
    const auto made =
        database_->run("SELECT COUNT(*) FROM andyx_metadata WHERE cluster_id = ?", {cluster_});
    if (!made) return std::unexpected(made.error());
    database_->rollback();
    if (made->text() != "0") return {};
    const std::uint64_t none = 0;
    const auto inserted = database_->run(
        "INSERT INTO andyx_metadata (cluster_id, format_version, token, epoch, holder, ttl_ms, "
        "beats, start_position, end_position, snapshot_position) VALUES (?, ?, ?, ?, ?, ?, ?, ?, "
        "?, ?)",
        {cluster_, std::uint64_t{kMetadataStoreFormat}, std::string(), none, none, none, none, none,
         none, none});
    if (inserted) return database_->commit();
    database_->rollback();
    return inserted.error().code == ErrorCode::kNotEmpty ? Status{}
                                                         : std::unexpected(inserted.error());
  }

  // ---- Statements ----

  Status reconnect() {
    if (database_) return {};
    if (auto over = pause_.is_over(); !over) return over;
    return pause_.tried(connect());
  }

  // The connection is of no use any more after some errors, and made anew after all.
  template <typename T>
  Result<T> given_up(const Error& error) {
    database_.reset();
    return std::unexpected(error);
  }

  Result<SqlResult> select(const std::string& sql, const std::vector<SqlValue>& values) {
    if (auto connected = reconnect(); !connected) return std::unexpected(connected.error());
    auto found = database_->run(sql, values);
    if (!found) return given_up<SqlResult>(found.error());
    database_->rollback();
    return found;
  }

  Result<bool> change(const std::string& sql, std::vector<SqlValue> values) {
    return transact({{sql, std::move(values), true}});
  }

  static Status whole(const Result<bool>& done) {
    return done ? Status{} : std::unexpected(done.error());
  }

  // All of them, or none: false.
  Result<bool> transact(const std::vector<Step>& steps) {
    if (auto connected = reconnect(); !connected) return std::unexpected(connected.error());
    for (const Step& step : steps) {
      const auto done = database_->run(step.sql, step.values);
      if (!done) return given_up<bool>(done.error());
      if (step.changes_one && done->changed != 1) {
        database_->rollback();
        return false;
      }
    }
    if (auto committed = database_->commit(); !committed)
      return given_up<bool>({ErrorCode::kTimedOut, committed.error().message});
    return true;
  }

  std::string connection_;
  const StorePassword password_;
  const std::string cluster_;
  std::string name_ = "a database";
  std::unique_ptr<OdbcConnection> database_;
  ConnectPause pause_;
};

}  // namespace

std::unique_ptr<MetadataStore> make_odbc_store(std::string connection, StorePassword password,
                                               std::string cluster) {
  return std::make_unique<OdbcStore>(std::move(connection), std::move(password),
                                     std::move(cluster));
}

Result<std::string> odbc_store_schema(const std::string& connection,
                                      const StorePassword& password) {
  const auto database = open_database(connection, password);
  if (!database) return std::unexpected(database.error());
  const auto dialect = dialect_of(**database);
  if (!dialect) return std::unexpected(dialect.error());
  std::string text;
  for (const std::string& table : tables(**dialect)) text += table + ";\n";
  text += "-- If Andy X connects as a different user, also run:\n";
  for (const char* name : {"andyx_metadata", "andyx_metadata_entries", "andyx_metadata_snapshots"})
    text += "-- GRANT SELECT, INSERT, UPDATE, DELETE ON " + std::string(name) + " TO ...;\n";
  return text;
}

}  // namespace andyx::server
