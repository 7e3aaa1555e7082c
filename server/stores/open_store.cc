#include "server/stores/open_store.h"

#include <string_view>
#include <utility>

#include "protocol/auth/secret_file.h"
#include "server/stores/bounded_store.h"
#include "server/stores/odbc_store.h"
#include "server/stores/redis_store.h"

namespace andyx::server {
namespace {

constexpr std::string_view kOdbc = "odbc:";

StorePassword password_of(const MetadataStoreConfig& config) {
  return [file = config.password_file]() -> Result<std::string> {
    if (file.empty()) return std::string();
    return auth::read_secret_file(file);
  };
}

}  // namespace

Result<std::unique_ptr<MetadataStore>> await_metadata_store(const MetadataStoreConfig& config,
                                                            const std::string& cluster) {
  if (config.url.starts_with(kOdbc)) {
    return make_bounded_store([connection = config.url.substr(kOdbc.size()),
                               password = password_of(config),
                               cluster] { return make_odbc_store(connection, password, cluster); });
  }
  auto target = RedisTarget::parse(config.url);
  if (!target) return std::unexpected(target.error());
  target->authorities = config.authorities;
  return make_redis_store(std::move(*target), password_of(config), cluster);
}

// The codes are those of an operator's mistakes, not of a client's.
Result<std::unique_ptr<MetadataStore>> open_metadata_store(const MetadataStoreConfig& config,
                                                           const std::string& cluster) {
  auto store = await_metadata_store(config, cluster);
  if (!store) return store;
  const auto connected = (*store)->connect();
  if (connected) return store;
  Error error = connected.error();
  const bool passes = error.code == ErrorCode::kTimedOut || error.code == ErrorCode::kOverloaded ||
                      error.code == ErrorCode::kConnectionLost;
  if (passes) error.code = ErrorCode::kUnreachable;
  if (error.code == ErrorCode::kUnauthorized) error.code = ErrorCode::kBadArgument;
  return std::unexpected(std::move(error));
}

Result<std::string> metadata_schema(const MetadataStoreConfig& config) {
  if (config.url.starts_with(kOdbc))
    return odbc_store_schema(config.url.substr(kOdbc.size()), password_of(config));
  return fail(ErrorCode::kBadArgument, "only ODBC metadata stores have a schema",
              "Specify a store that starts with odbc:. Raft and Redis need no tables.");
}

}  // namespace andyx::server
