#include "server/stores/open_store.h"

#include <algorithm>
#include <chrono>
#include <string_view>
#include <utility>

#include "protocol/auth/secret_file.h"
#include "server/stores/bounded_store.h"
#include "server/stores/odbc_store.h"
#include "server/stores/redis_store.h"

namespace andyx::server {
namespace {

constexpr std::string_view kOdbc = "odbc:";

// `option` is the meson feature that was disabled.
[[maybe_unused]] std::unexpected<Error> not_built(const std::string& store,
                                                  const std::string& option) {
  return fail(ErrorCode::kBadArgument, "this andyx-server was built without support for " + store,
              "Use another metadata store, or build the server with -D" + option + "=enabled.");
}

[[maybe_unused]] StorePassword password_in(const std::string& file) {
  return [file]() -> Result<std::string> {
    if (file.empty()) return std::string();
    return auth::read_secret_file(file);
  };
}

#ifndef ANDYX_WITHOUT_ODBC
SqlTarget sql_target(const MetadataStoreConfig& config) {
  return {.connection = config.url.substr(kOdbc.size()),
          .password = password_in(config.password_file),
          .assume_durable = config.assume_durable,
          .timeouts = {std::chrono::milliseconds(config.query_timeout_ms)}};
}
#endif

#ifndef ANDYX_WITHOUT_REDIS
Result<RedisStoreOptions> redis_options(const MetadataStoreConfig& config) {
  RedisStoreOptions options;
  if (is_sentinel_url(config.url)) {
    auto url = parse_sentinel_url(config.url);
    if (!url) return std::unexpected(url.error());
    options.target = std::move(url->primary);
    options.sentinels = std::move(url->sentinels);
    options.sentinels->password = password_in(config.sentinel_password_file);
  } else {
    auto target = RedisTarget::parse(config.url);
    if (!target) return std::unexpected(target.error());
    options.target = std::move(*target);
  }
  const auto set_tls_files = [&config](RedisTarget& target) {
    target.authorities = config.authorities;
    target.certificate = config.certificate;
    target.key = config.key;
  };
  set_tls_files(options.target);
  if (options.sentinels) std::ranges::for_each(options.sentinels->targets, set_tls_files);
  options.password = password_in(config.password_file);
  options.assume_durable = config.assume_durable;
  return options;
}
#endif

}  // namespace

Result<std::unique_ptr<MetadataStore>> await_metadata_store(
    const MetadataStoreConfig& config, [[maybe_unused]] const std::string& cluster) {
  if (config.url.starts_with(kOdbc)) {
#ifdef ANDYX_WITHOUT_ODBC
    return not_built("ODBC", "odbc");
#else
    const SqlTarget target = sql_target(config);
    return make_bounded_store([target, cluster] { return make_odbc_store(target, cluster); },
                              target.timeouts);
#endif
  }
#ifdef ANDYX_WITHOUT_REDIS
  return not_built("Redis", "redis");
#else
  auto options = redis_options(config);
  if (!options) return std::unexpected(options.error());
  return make_redis_store(std::move(*options), cluster);
#endif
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
#ifdef ANDYX_WITHOUT_ODBC
  if (config.url.starts_with(kOdbc)) return not_built("ODBC", "odbc");
#else
  if (config.url.starts_with(kOdbc)) return odbc_store_schema(sql_target(config));
#endif
  return fail(ErrorCode::kBadArgument, "only ODBC metadata stores have a schema",
              "Specify a store that starts with odbc:. Raft and Redis need no tables.");
}

}  // namespace andyx::server
