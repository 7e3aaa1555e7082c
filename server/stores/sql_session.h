// Runs queries and transactions on the SQL database that stores the metadata. It connects when
// necessary, creates missing tables, and periodically checks the database's durability settings.
// Calls block as long as the driver does. One thread.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "server/stores/connect_pause.h"
#include "server/stores/durability_check.h"
#include "server/stores/metadata_store.h"
#include "server/stores/odbc_connection.h"
#include "server/stores/sql_dialect.h"
#include "server/stores/sql_login.h"

namespace andyx::server {

class SqlSession {
 public:
  // With `gives_advice`, it warns once about settings that are safe, but not recommended.
  SqlSession(SqlTarget target, bool gives_advice)
      : target_(std::move(target)), has_advised_(!gives_advice) {}

  // Succeeds if there is a connection whose settings were checked recently. The other calls do this
  // themselves. Returns kBadArgument if a setting is unsafe.
  Status connect();
  Result<SqlResult> select(const std::string& sql, const std::vector<SqlValue>& values);
  // Commits all steps durably, or none. Returns false if a step did not change the required number
  // of rows. After kTimedOut and kConnectionLost, the outcome is unknown.
  Result<bool> transact(const std::vector<SqlStep>& steps);

  const std::string& name() const { return name_; }
  bool is_verified() const { return verified_; }  // all settings could be queried
  // Is known after connect() has succeeded.
  bool uses_batches() const { return dialect_->begin.empty(); }

 private:
  Status open();
  Status check_settings();
  void give_advice();
  Status create_tables();
  void set_query_timeout(std::chrono::milliseconds timeout);
  bool may_pass(const Error& error);
  Result<bool> run_transaction(const std::vector<SqlStep>& steps);

  SqlTarget target_;
  bool has_advised_;
  std::string name_ = "a database";
  std::optional<SqlDialect> dialect_;
  std::unique_ptr<OdbcConnection> database_;
  bool verified_ = true;
  CheckTimer check_timer_;
  ConnectPause pause_;
};

}  // namespace andyx::server
