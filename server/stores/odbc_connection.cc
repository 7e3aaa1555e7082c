#include "server/stores/odbc_connection.h"

#include <sql.h>
#include <sqlext.h>

#include <algorithm>
#include <array>
#include <bit>
#include <filesystem>
#include <limits>
#include <optional>
#include <utility>

#include "server/stores/odbc_error.h"

namespace andyx::server {
namespace {

constexpr SQLSMALLINT kMaxDiagnostics = 8;
constexpr std::size_t kPieceBytes = 65'536;

SQLCHAR* sql_text(std::string_view text) {
  return reinterpret_cast<SQLCHAR*>(const_cast<char*>(text.data()));
}

SQLPOINTER as_pointer(std::uintptr_t number) { return std::bit_cast<SQLPOINTER>(number); }

SQLPOINTER as_seconds(std::chrono::milliseconds timeout) {
  return as_pointer(static_cast<std::uintptr_t>(whole_seconds(timeout)));
}

OdbcDiagnostics diagnostics_of(SQLSMALLINT kind, SQLHANDLE handle) {
  OdbcDiagnostics diagnostics;
  for (SQLSMALLINT record = 1; record <= kMaxDiagnostics; ++record) {
    std::array<SQLCHAR, 6> state{};
    std::array<SQLCHAR, 1'024> message{};
    SQLINTEGER number = 0;
    SQLSMALLINT size = 0;
    if (!SQL_SUCCEEDED(SQLGetDiagRec(kind, handle, record, state.data(), &number, message.data(),
                                     static_cast<SQLSMALLINT>(message.size()), &size)))
      break;
    diagnostics.push_back({reinterpret_cast<const char*>(state.data()), number,
                           reinterpret_cast<const char*>(message.data())});
  }
  return diagnostics;
}

// Returns nothing if the text is not valid UTF-8.
std::optional<std::u16string> as_utf16(const std::string& text) {
  try {
    return std::filesystem::path(std::u8string(text.begin(), text.end())).u16string();
  } catch (const std::filesystem::filesystem_error&) {
    return std::nullopt;
  }
}

SQLRETURN driver_connect(SQLHANDLE handle, const OdbcLogin& login) {
  static_assert(sizeof(SQLWCHAR) == sizeof(char16_t));
  if (auto wide = login.is_wide ? as_utf16(login.connection) : std::nullopt) {
    return SQLDriverConnectW(handle, nullptr, reinterpret_cast<SQLWCHAR*>(wide->data()),
                             static_cast<SQLSMALLINT>(wide->size()), nullptr, 0, nullptr,
                             SQL_DRIVER_NOPROMPT);
  }
  return SQLDriverConnect(handle, nullptr, sql_text(login.connection),
                          static_cast<SQLSMALLINT>(login.connection.size()), nullptr, 0, nullptr,
                          SQL_DRIVER_NOPROMPT);
}

// Frees itself.
class Statement {
 public:
  Statement(SQLHANDLE connection, std::chrono::milliseconds timeout) {
    SQLAllocHandle(SQL_HANDLE_STMT, connection, &handle_);
    if (timeout.count() != 0)
      SQLSetStmtAttr(handle_, SQL_ATTR_QUERY_TIMEOUT, as_seconds(timeout), 0);
  }
  ~Statement() { SQLFreeHandle(SQL_HANDLE_STMT, handle_); }
  Statement(const Statement&) = delete;
  Statement& operator=(const Statement&) = delete;

  SQLHANDLE get() const { return handle_; }
  std::unexpected<Error> error() const {
    return std::unexpected(statement_error(diagnostics_of(SQL_HANDLE_STMT, handle_)));
  }

 private:
  SQLHANDLE handle_ = nullptr;
};

struct Bound {
  SQLBIGINT number = 0;
  SQLLEN size = 0;
};

// `value` and `bound` stay where they are until the statement has run.
bool bind(const Statement& statement, std::size_t index, const SqlValue& value, Bound& bound,
          bool is_microsoft_driver) {
  const auto place = static_cast<SQLUSMALLINT>(index + 1);
  if (const auto* number = std::get_if<std::uint64_t>(&value)) {
    bound.number = static_cast<SQLBIGINT>(*number);
    return SQL_SUCCEEDED(SQLBindParameter(statement.get(), place, SQL_PARAM_INPUT, SQL_C_SBIGINT,
                                          SQL_BIGINT, 0, 0, &bound.number, 0, nullptr));
  }
  const auto* text = std::get_if<std::string>(&value);
  const auto* bytes = std::get_if<SqlBytes>(&value);
  const std::size_t size = text != nullptr ? text->size() : bytes->size();
  const void* data = text != nullptr ? static_cast<const void*>(text->data()) : bytes->data();
  if (size == 0) data = "";  // FreeTDS rejects the null pointer of an empty vector
  bound.size = static_cast<SQLLEN>(size);
  SQLSMALLINT type = text != nullptr ? SQL_VARCHAR : SQL_LONGVARBINARY;
  SQLULEN declared_size = std::max<SQLULEN>(size, 1);
  // Microsoft's driver sends SQL_LONGVARBINARY as the deprecated type image, and this as
  // VARBINARY(MAX). With FreeTDS, the size 0 would silently drop the value.
  if (bytes != nullptr && is_microsoft_driver) {
    type = SQL_VARBINARY;
    declared_size = 0;
  }
  return SQL_SUCCEEDED(SQLBindParameter(
      statement.get(), place, SQL_PARAM_INPUT, text != nullptr ? SQL_C_CHAR : SQL_C_BINARY, type,
      declared_size, 0, const_cast<void*>(data), bound.size, &bound.size));
}

bool is_binary(SQLSMALLINT type) {
  return type == SQL_BINARY || type == SQL_VARBINARY || type == SQL_LONGVARBINARY;
}

// In pieces, whose number the size tells only at the end.
Result<std::string> column(const Statement& statement, SQLUSMALLINT place) {
  SQLSMALLINT type = 0;
  SQLDescribeCol(statement.get(), place, nullptr, 0, nullptr, &type, nullptr, nullptr, nullptr);
  const bool binary = is_binary(type);
  std::string value;
  std::vector<char> piece(kPieceBytes);
  for (;;) {
    SQLLEN left = 0;
    const SQLRETURN got = SQLGetData(statement.get(), place, binary ? SQL_C_BINARY : SQL_C_CHAR,
                                     piece.data(), static_cast<SQLLEN>(piece.size()), &left);
    if (got == SQL_NO_DATA || left == SQL_NULL_DATA) return value;
    if (!SQL_SUCCEEDED(got)) return statement.error();
    const std::size_t room = piece.size() - (binary ? 0 : 1);  // texts end with a zero
    const bool more = left == SQL_NO_TOTAL || static_cast<std::size_t>(left) > room;
    value.append(piece.data(), more ? room : static_cast<std::size_t>(left));
    if (!more) return value;
  }
}

Result<SqlResult> fetch_rows(const Statement& statement, SQLSMALLINT columns) {
  SqlResult result;
  for (;;) {
    const SQLRETURN fetched = SQLFetch(statement.get());
    if (fetched == SQL_NO_DATA) return result;
    if (!SQL_SUCCEEDED(fetched)) return statement.error();
    std::vector<std::string>& row = result.rows.emplace_back();
    for (SQLUSMALLINT place = 1; place <= columns; ++place) {
      auto value = column(statement, place);
      if (!value) return std::unexpected(value.error());
      row.push_back(std::move(*value));
    }
  }
}

}  // namespace

Result<std::unique_ptr<OdbcConnection>> OdbcConnection::open(const OdbcLogin& login) {
  if (std::cmp_greater(login.connection.size(), std::numeric_limits<SQLSMALLINT>::max()) ||
      login.connection.contains('\0')) {
    return fail(ErrorCode::kBadArgument,
                "the connection string with its password is too long or contains a null byte",
                "Check the connection string and --metadata-store-password-file.");
  }
  std::unique_ptr<OdbcConnection> connection(new OdbcConnection);
  if (!SQL_SUCCEEDED(SQLAllocHandle(SQL_HANDLE_ENV, nullptr, &connection->environment_)))
    return fail(ErrorCode::kUnreachable, "cannot initialize the ODBC driver manager");
  SQLSetEnvAttr(connection->environment_, SQL_ATTR_ODBC_VERSION, as_pointer(SQL_OV_ODBC3), 0);
  SQLAllocHandle(SQL_HANDLE_DBC, connection->environment_, &connection->connection_);
  SQLHANDLE handle = connection->connection_;
  SQLSetConnectAttr(handle, SQL_ATTR_LOGIN_TIMEOUT, as_seconds(login.timeouts.login()), 0);
  if (const SQLRETURN connected = driver_connect(handle, login); !SQL_SUCCEEDED(connected))
    return std::unexpected(connect_error(diagnostics_of(SQL_HANDLE_DBC, handle)));
  connection->connected_ = true;
  // A data source or a server may have another default.
  SQLSetConnectAttr(handle, SQL_ATTR_AUTOCOMMIT, as_pointer(SQL_AUTOCOMMIT_ON), 0);
  connection->product_ = connection->info(SQL_DBMS_NAME);
  connection->version_ = connection->info(SQL_DBMS_VER);
  connection->is_microsoft_driver_ = connection->info(SQL_DRIVER_NAME).contains("msodbcsql");
  return connection;
}

OdbcConnection::~OdbcConnection() {
  // A driver may refuse to disconnect while a transaction is open.
  if (connected_ && !SQL_SUCCEEDED(SQLDisconnect(connection_))) {
    (void)run("ROLLBACK");
    SQLDisconnect(connection_);
  }
  if (connection_ != nullptr) SQLFreeHandle(SQL_HANDLE_DBC, connection_);
  if (environment_ != nullptr) SQLFreeHandle(SQL_HANDLE_ENV, environment_);
}

std::string OdbcConnection::info(std::uint16_t what) const {
  std::array<char, 256> text{};
  SQLSMALLINT size = 0;
  SQLGetInfo(connection_, what, text.data(), static_cast<SQLSMALLINT>(text.size()), &size);
  return text.data();
}

Result<SqlResult> OdbcConnection::run(const std::string& sql, const std::vector<SqlValue>& values) {
  const Statement statement(connection_, query_timeout_);
  std::vector<Bound> bound(values.size());
  for (std::size_t i = 0; i < values.size(); ++i) {
    if (!bind(statement, i, values[i], bound[i], is_microsoft_driver_)) return statement.error();
  }
  const SQLRETURN ran =
      SQLExecDirect(statement.get(), sql_text(sql), static_cast<SQLINTEGER>(sql.size()));
  SqlResult result;
  if (ran == SQL_NO_DATA) return result;  // nothing was changed
  if (!SQL_SUCCEEDED(ran)) return statement.error();
  for (;;) {
    SQLSMALLINT columns = 0;
    SQLNumResultCols(statement.get(), &columns);
    if (columns != 0) return fetch_rows(statement, columns);
    SQLLEN changed = 0;
    SQLRowCount(statement.get(), &changed);
    result.changed = changed;
    const SQLRETURN next = SQLMoreResults(statement.get());
    if (next == SQL_NO_DATA) return result;
    if (!SQL_SUCCEEDED(next)) return statement.error();
  }
}

}  // namespace andyx::server
