#include "server/stores/sql_session.h"

#include <fmt/format.h>

#include <utility>

#include "protocol/base/try.h"
#include "server/base/log.h"

namespace andyx::server {
namespace {

// The drivers do not reliably distinguish a rejected commit from a lost response.
std::unexpected<Error> outcome_unknown(const Error& error) {
  return fail(ErrorCode::kTimedOut, error.message, error.specific_remedy);
}

// With XACT_ABORT, an error that SQL Server reports for a statement has rolled the batch back.
bool has_rolled_back(const Error& error) {
  return !perhaps_done(error.code) && error.code != ErrorCode::kOverloaded;
}

std::string describe_setting(const std::string& database, const SqlDialect::Setting& setting,
                             const SqlResult& result) {
  return fmt::format("{} {}: {} returns {}", database, setting.problem, setting.query,
                     result.text());
}

bool has_required_rows(const SqlStep& step, const SqlResult& result) {
  return !step.required_rows || result.changed == *step.required_rows;
}

}  // namespace

// If the periodic check fails, a new connection either works or reports the reason.
Status SqlSession::connect() {
  if (database_ && (!check_timer_.is_due() || check_settings())) return {};
  database_.reset();
  if (auto over = pause_.is_over(); !over) return over;
  Status opened = pause_.tried(open());
  if (!opened) database_.reset();
  return opened;
}

// The first connection only finds out which options the driver needs.
Status SqlSession::open() {
  auto opened = open_sql_database(target_);
  if (!opened) return std::unexpected(opened.error());
  const auto dialect = find_sql_dialect((*opened)->product(), target_.timeouts);
  if (!dialect) return std::unexpected(dialect.error());
  const bool is_first = !std::exchange(dialect_, *dialect);
  if (is_first && !dialect_->driver_options.empty()) {
    target_.connection = with_driver_options(target_.connection, *dialect_);
    opened = open_sql_database(target_);
    if (!opened) return std::unexpected(opened.error());
  }
  database_ = std::move(*opened);
  name_ = database_->product() + ' ' + database_->version();
  set_query_timeout(target_.timeouts.first_queries());
  if (!dialect_->session_setup.empty()) ANDYX_TRY(database_->run(dialect_->session_setup));
  ANDYX_TRY(check_settings());
  ANDYX_TRY(create_tables());
  if (!std::exchange(has_advised_, true)) give_advice();
  set_query_timeout(target_.timeouts.query);
  // If a proxy rejects this, the limit on each call of the store still applies.
  if (!dialect_->limit_statements.empty()) (void)database_->run(dialect_->limit_statements);
  check_timer_.restart();  // on a slow database, it would already be due
  return {};
}

// PostgreSQL's driver implements this timeout by changing the session.
void SqlSession::set_query_timeout(std::chrono::milliseconds timeout) {
  if (!dialect_->shares_sessions) database_->set_query_timeout(timeout);
}

// Returns whether the statement may succeed later without an operator. The SQLSTATEs do not always
// distinguish a rejected statement from a failed connection.
bool SqlSession::may_pass(const Error& error) {
  return error.code == ErrorCode::kUnreachable || perhaps_done(error.code) ||
         !database_->run("SELECT 1");
}

Status SqlSession::check_settings() {
  using enum SqlDialect::Setting::Need;
  std::string unavailable;  // why a setting could not be queried
  for (const SqlDialect::Setting& setting : dialect_->settings) {
    if (setting.need == kAdvised) continue;
    const std::string query = setting.query;
    const auto result = database_->run(query);
    if (!result && may_pass(result.error())) return std::unexpected(result.error());
    if (setting.need == kRequired && (!result || result->text().empty())) continue;
    if (!result || result->rows.empty()) {
      unavailable = query + (result ? " returns nothing" : " failed: " + result.error().message);
    } else if (result->text() != setting.required) {
      return fail(ErrorCode::kBadArgument, describe_setting(name_, setting, *result),
                  std::string("To use this database, ") + setting.remedy + ".");
    }
  }
  verified_ = unavailable.empty();
  if (!verified_ && !target_.assume_durable) return unverified_durability(name_, unavailable);
  check_timer_.restart();
  return {};
}

void SqlSession::give_advice() {
  for (const SqlDialect::Setting& setting : dialect_->settings) {
    if (setting.need != SqlDialect::Setting::Need::kAdvised) continue;
    const auto result = database_->run(setting.query);
    if (!result || result->text().empty() || result->text() == setting.required) continue;
    log::warn("the metadata store is not configured as recommended",
              {{"message", describe_setting(name_, setting, *result)},
               {"remedy", fmt::format("If possible, {}.", setting.remedy)}});
  }
}

// Any of the tables may exist already: an earlier start may have been interrupted, and another node
// may be creating them at the same time.
Status SqlSession::create_tables() {
  for (const SqlTable& table : metadata_tables(*dialect_)) {
    const std::string probe = "SELECT COUNT(*) FROM " + table.name + " WHERE 1 = 0";
    const auto existing = database_->run(probe);
    if (existing) continue;
    if (may_pass(existing.error())) return std::unexpected(existing.error());
    const auto created = database_->run(table.create);
    const auto found = database_->run(probe);
    if (found) continue;
    if (may_pass(found.error())) return std::unexpected(found.error());
    if (!created && may_pass(created.error())) return std::unexpected(created.error());
    return fail(ErrorCode::kBadArgument,
                name_ + ": the table " + table.name + " cannot be read (" + found.error().message +
                    ")" + (created ? "" : " or created (" + created.error().message + ")"),
                "Run andyx-server metadata schema to print the statements that create "
                "the tables and grant access to them.");
  }
  return {};
}

Result<SqlResult> SqlSession::select(const std::string& sql, const std::vector<SqlValue>& values) {
  if (auto connected = connect(); !connected) return std::unexpected(connected.error());
  auto result = database_->run(sql, values);
  // A read that has waited too long for a lock leaves the connection intact.
  if (!result && result.error().code != ErrorCode::kUnreachable) database_.reset();
  return result;
}

// Closing the connection after an error rolls back an open transaction.
Result<bool> SqlSession::transact(const std::vector<SqlStep>& steps) {
  if (auto connected = connect(); !connected) return std::unexpected(connected.error());
  auto committed = run_transaction(steps);
  if (!committed) database_.reset();
  return committed;
}

Result<bool> SqlSession::run_transaction(const std::vector<SqlStep>& steps) {
  if (uses_batches()) {
    const SqlStep batch = as_batch(steps);
    const auto result = database_->run(batch.sql, batch.values);
    if (!result && has_rolled_back(result.error())) return std::unexpected(result.error());
    if (!result) return outcome_unknown(result.error());
    if (result->rows.empty())
      return fail(ErrorCode::kTimedOut, name_ + " did not report the outcome of a transaction");
    return result->text() == "1";
  }
  // A single statement commits automatically, so it holds no lock across a round trip.
  if (steps.size() == 1 && !dialect_->shares_sessions) {
    const auto result = database_->run(steps.front().sql, steps.front().values);
    if (!result) return outcome_unknown(result.error());
    return has_required_rows(steps.front(), *result);
  }
  if (auto begun = database_->run(dialect_->begin); !begun) return std::unexpected(begun.error());
  for (const SqlStep& step : steps) {
    const auto result = database_->run(step.sql, step.values);
    if (!result) return std::unexpected(result.error());
    if (has_required_rows(step, *result)) continue;
    if (!database_->run("ROLLBACK")) database_.reset();
    return false;
  }
  if (auto committed = database_->run("COMMIT"); !committed)
    return outcome_unknown(committed.error());
  return true;
}

}  // namespace andyx::server
