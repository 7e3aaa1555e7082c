#include "server/app/manual_repair.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <filesystem>
#include <string_view>
#include <utility>

#include "server/app/shell_word.h"

namespace andyx::server {
namespace {

// The log escapes quotes and backslashes, so a URL that has any could not be copied from it.
bool can_be_logged(std::string url) {
  if (url.find_first_of("\"'\\") != std::string::npos) return false;
  if (!url.starts_with("odbc:")) {
    const std::size_t at = url.rfind('@');
    return at == std::string::npos || url.find(':', url.find("://") + 1) > at;
  }
  std::ranges::transform(url, url.begin(), [](unsigned char c) { return std::tolower(c); });
  return !url.contains("pwd") && !url.contains("pass") && !url.contains("secret") &&
         !url.contains("token");
}

std::string path_argument(const std::string& path) {
  std::error_code error;
  const auto absolute = std::filesystem::absolute(path, error);
  return shell_word(error ? path : absolute.string());
}

// The path of a program that has been replaced since its start does not exist.
std::string own_program() {
  std::error_code error;
  const auto path = std::filesystem::canonical("/proc/self/exe", error);
  return error ? "andyx-server" : shell_word(path.string());
}

}  // namespace

std::string manual_repair_remedy(const Config& config, Position version) {
  const MetadataStoreConfig& store = config.metadata_store;
  const bool shows_url = can_be_logged(store.url);
  std::string command =
      fmt::format("{} metadata copy --from kept{} --force --data-dir {} --node-id {}",
                  own_program(), shows_url ? " --to " + shell_word(store.url) : "",
                  path_argument(config.data_dir), config.node_id);
  for (const auto& [option, file] : {std::pair{"password-file", store.password_file},
                                     {"sentinel-password-file", store.sentinel_password_file},
                                     {"ca", store.authorities},
                                     {"cert", store.certificate},
                                     {"key", store.key}}) {
    if (!file.empty())
      command += fmt::format(" --metadata-store-{} {}", option, path_argument(file));
  }
  if (store.assume_durable) command += " --metadata-store-assume-durable";
  if (store.query_timeout_ms != MetadataStoreConfig().query_timeout_ms)
    command += fmt::format(" --metadata-store-query-timeout-ms {}", store.query_timeout_ms);
  return fmt::format(
      "Stop all metadata nodes, run the command of the node that logs the highest version, as that "
      "node's user{}, and start them again. This node has version {}, and its command is: {}",
      shows_url ? "" : " and with ANDYX_METADATA_STORE set to the value of --metadata-store",
      version, command);
}

}  // namespace andyx::server
