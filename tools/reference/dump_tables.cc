// Prints the tables that are compiled into the server as JSON, for tools/generate-reference.
#include <cstdint>
#include <iostream>
#include <limits>
#include <string>

#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "protocol/base/blocked_reason.h"
#include "protocol/base/error.h"
#include "server/base/config_options.h"
#include "server/core/cluster/problem_kinds.h"
#include "server/core/metadata/setting_keys.h"

namespace andyx::server {
namespace {

using Json = nlohmann::json;

Json errors() {
  Json rows = Json::array();
  for (int number = 1; number <= std::numeric_limits<std::uint16_t>::max(); ++number) {
    const auto code = static_cast<ErrorCode>(number);
    const ErrorInfo& info = error_info(code);
    if (info.code != code) continue;
    rows.push_back({{"number", number},
                    {"name", info.name},
                    {"text", info.text},
                    {"remedy", info.remedy},
                    {"maybe_stored", info.stored == Storedness::kMaybeStored},
                    {"retriable", info.retriable}});
  }
  return rows;
}

Json options() {
  Config config;
  RawOptions raw;
  CLI::App app;
  add_server_options(app, config, raw);
  Json rows = Json::array();
  for (const CLI::Option* option : app.get_options()) {
    rows.push_back({{"group", option->get_group()},
                    {"name", option->get_single_name()},
                    {"placeholder", option->get_option_text()},
                    {"default", option->get_default_str()},
                    {"help", option->get_description()}});
  }
  return rows;
}

std::string values_of(const SettingKey& key) {
  switch (key.type) {
    case SettingKey::Type::kChoice: {
      std::string text;
      for (const std::string_view choice : key.choices)
        text += (text.empty() ? "`" : ", `") + std::string(choice) + '`';
      return text;
    }
    case SettingKey::Type::kRatio:
      return "0 to 1, such as `0.5`";
    case SettingKey::Type::kLimit:
      return std::to_string(key.least) + " or more, or -1 for no limit";
    case SettingKey::Type::kPatterns:
      return "Patterns that are separated by commas, in which `*` stands for any text";
    case SettingKey::Type::kNumber:
      break;
  }
  return std::to_string(key.least) + " to " + std::to_string(key.most);
}

Json settings() {
  Json rows = Json::array();
  for (const SettingKey& key : setting_keys()) {
    rows.push_back({{"name", key.key},
                    {"alias", key.original},
                    {"kafka_name", key.kafka.name},
                    {"values", values_of(key)},
                    {"lowest_scope", level_name(key.settable)},
                    {"default", key.default_value},
                    {"help", key.help}});
  }
  return rows;
}

Json problem_kinds() {
  Json rows = Json::array();
  for (const ProblemKind* kind : problems::kAll) {
    rows.push_back({{"code", kind->code},
                    {"meaning", kind->meaning},
                    {"remedy", kind->remedy},
                    {"origin", kind->origin},
                    {"is_error", kind->is_error},
                    {"failing_ms", kind->limits.failing_ms},
                    {"waiting_ms", kind->limits.waiting_ms}});
  }
  return rows;
}

Json states() {
  Json rows = Json::array();
  for (const BlockedReason& reason : kBlockedReasons) {
    rows.push_back(
        {{"code", reason.code}, {"description", reason.description}, {"healthy", reason.healthy}});
  }
  return rows;
}

}  // namespace
}  // namespace andyx::server

int main() {
  using namespace andyx::server;
  std::cout << Json{{"errors", errors()},
                    {"options", options()},
                    {"problems", problem_kinds()},
                    {"settings", settings()},
                    {"states", states()}}
            << '\n';
}
