// open_store.cc as it is built with -Dredis=disabled -Dodbc=disabled. This program links neither
// hiredis nor unixODBC.
#include <doctest/doctest.h>

#include <string>

#include "server/stores/open_store.h"

namespace andyx::server {
namespace {

template <typename T>
void check_names_option(const Result<T>& result, const std::string& option) {
  REQUIRE_FALSE(result.has_value());
  CHECK(result.error().code == ErrorCode::kBadArgument);
  CHECK(std::string(result.error().remedy()).contains(option));
}

TEST_CASE("a store that was left out of the build is rejected with the option that enables it") {
  for (const auto& [url, option] : {std::pair{"redis://127.0.0.1:1", "-Dredis=enabled"},
                                    std::pair{"odbc:Driver=SQLite3", "-Dodbc=enabled"}}) {
    const MetadataStoreConfig config{.url = url};
    check_names_option(open_metadata_store(config, "cluster"), option);
    check_names_option(await_metadata_store(config, "cluster"), option);
  }
  check_names_option(metadata_schema({.url = "odbc:Driver=SQLite3"}), "-Dodbc=enabled");
}

}  // namespace
}  // namespace andyx::server
