#include "server/registry/request.h"

#include <fmt/format.h>
#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <ranges>
#include <string>
#include <string_view>
#include <utility>
#include "protocol/base/try.h"
#include "protocol/text/encodings.h"
#include "protocol/text/numbers.h"
#include "protocol/text/utf8.h"
#include "server/registry/handlers.h"

namespace andyx::server::registry {
namespace {

constexpr std::size_t kMaxSubjectBytes = 1'024;

struct Route {
  std::string_view method;
  std::string_view path;  // S stands for a subject, and N for a version, an id or a GUID.
  Handler* handler;
  Operation operation = Operation::kRead;
};

constexpr auto kRoutes = std::to_array<Route>({
    {"GET", "/schemas/ids/N", get_schema},
    {"GET", "/schemas/guids/N", get_schema},
    {"GET", "/schemas/ids/N/schema", get_schema_text},
    {"GET", "/schemas/ids/N/subjects", list_schema_subjects},
    {"GET", "/schemas/ids/N/versions", list_schema_versions},
    {"GET", "/schemas/guids/N/ids", list_schema_ids},
    {"GET", "/schemas/types", list_types},
    {"GET", "/schemas", list_schemas},
    {"GET", "/contexts", list_contexts},
    {"GET", "/subjects", list_subjects},
    {"POST", "/subjects/S", look_up_schema},
    {"DELETE", "/subjects/S", delete_subject, Operation::kDelete},
    {"GET", "/subjects/S/metadata", get_by_metadata},
    {"GET", "/subjects/S/versions", list_versions},
    {"POST", "/subjects/S/versions", register_schema, Operation::kRegister},
    {"GET", "/subjects/S/versions/N", get_version},
    {"DELETE", "/subjects/S/versions/N", delete_version, Operation::kDelete},
    {"GET", "/subjects/S/versions/N/schema", get_version_text},
    {"GET", "/subjects/S/versions/N/referencedby", list_referrers},
    {"POST", "/compatibility/subjects/S/versions", test_compatibility},
    {"POST", "/compatibility/subjects/S/versions/N", test_compatibility},
    {"GET", "/config", get_config},
    {"GET", "/config/S", get_config},
    {"PUT", "/config", put_config, Operation::kConfigure},
    {"PUT", "/config/S", put_config, Operation::kConfigure},
    {"DELETE", "/config", delete_config, Operation::kConfigure},
    {"DELETE", "/config/S", delete_config, Operation::kConfigure},
    {"GET", "/mode", get_mode},
    {"GET", "/mode/S", get_mode},
    {"PUT", "/mode", put_mode, Operation::kConfigure},
    {"PUT", "/mode/S", put_mode, Operation::kConfigure},
    {"DELETE", "/mode", delete_mode, Operation::kConfigure},
    {"DELETE", "/mode/S", delete_mode, Operation::kConfigure},
});

// Removes the next name from the path, and returns it. Repeated slashes count as one.
std::string_view take_name(std::string_view& path) {
  path.remove_prefix(std::min(path.find_first_not_of('/'), path.size()));
  const std::string_view name = path.substr(0, path.find('/'));
  path.remove_prefix(name.size());
  return name;
}

std::optional<Request> match(const Route& route, std::string_view path) {
  Request request{route.operation, route.handler};
  for (std::string_view pattern = route.path; !pattern.empty();) {
    const std::string_view expected = take_name(pattern), name = take_name(path);
    if (name.empty() || (expected.size() > 1 && name != expected)) return std::nullopt;
    if (expected == "S") request.subject = percent_decoded(name);
    if (expected == "N") request.selector = percent_decoded(name);
  }
  if (!take_name(path).empty()) return std::nullopt;
  return request;
}

Checked<void> parse_query(std::string query, Request& request) {
  std::ranges::replace(query, '+', ' ');
  for (const auto part : std::views::split(query, '&')) {
    const std::string_view pair(part.begin(), part.end());
    const std::size_t equals = pair.find('=');
    if (equals == std::string_view::npos) continue;
    auto& [name, value] = request.query.emplace_back(pair.substr(0, equals),
                                                     percent_decoded(pair.substr(equals + 1)));
    if (name.starts_with("subject") && (value.starts_with(":*:") || value.starts_with(":.:")))
      value.erase(0, 3);
    if (name == "subject" && value.starts_with(":.")) ANDYX_TRY(parse_subject(value));
    if (name != "offset" && name != "limit") continue;
    const auto number = parse_number<std::int32_t>(value);
    if (!number)
      return reject(Code::kMalformed, fmt::format("The parameter {} must be a number.", name));
    if (*number > 0) (name == "offset" ? request.offset : request.limit) = *number;
  }
  return {};
}

std::unexpected<Rejection> no_contexts() {
  return reject(
      Code::kInvalidSubject,
      "Contexts are not supported. Use another namespace, with the URL /registry/TENANT/PRODUCT/COMPONENT.");
}

}  // namespace

int Rejection::status() const {
  const int number = std::to_underlying(code);
  return number < 1'000 ? number : number / 100;
}

std::unexpected<Rejection> reject(Code code, std::string message) {
  return std::unexpected(Rejection{code, std::move(message),
                                   code >= Code::kUnknownSubject && code <= Code::kUnknownSchema});
}

std::unexpected<Rejection> reject(Code code, const Error& error) {
  return reject(
      code,
      fmt::format("{}{}.{}{}", code == Code::kInvalidSchema ? "Invalid schema: " : "",
                  error.message, error.specific_remedy.empty() ? "" : " ", error.specific_remedy));
}

std::string error_json(int code, std::string_view message) {
  std::string text = fmt::format(R"({{"error_code":{},"message":)", code);
  formats::append_schema_string(text, message);
  return text + '}';
}

std::string_view Request::parameter(std::string_view name) const {
  for (const auto& [key, value] : query) {
    if (key == name) return value;
  }
  return {};
}

bool Request::flag(std::string_view name) const { return upper_case(parameter(name)) == "TRUE"; }

bool is_registry_path(std::string_view path) {
  constexpr auto kNames =
      std::to_array<std::string_view>({"associations", "compatibility", "config", "contexts",
                                       "mode", "registry", "schemas", "subjects"});
  return std::ranges::count(kNames, take_name(path)) != 0;
}

Checked<Request> parse_request(std::string_view method, std::string_view target) {
  if (target.size() > 16 * kMaxSubjectBytes)
    return reject(Code::kMalformed, "The URL is too long.");
  const std::string_view path = target.substr(0, target.find('?'));
  bool has_other_method = false;
  for (const Route& route : kRoutes) {
    auto request = match(route, path);
    if (!request) continue;
    has_other_method = route.method != method;
    if (has_other_method) continue;
    if (path.size() < target.size())
      ANDYX_TRY(parse_query(std::string(target.substr(path.size() + 1)), *request));
    if (!request->subject.empty()) {
      auto subject = parse_subject(request->subject);
      ANDYX_TRY(subject);
      request->subject = std::move(*subject);
    }
    if (route.operation == Operation::kRegister && request->flag("import"))
      request->operation = Operation::kConfigure;
    return std::move(*request);
  }
  if (has_other_method) return reject(Code::kWrongMethod, "HTTP 405 Method Not Allowed");
  if (path.starts_with("/contexts/")) return no_contexts();
  return reject(Code::kNoRoute, "HTTP 404 Not Found");
}

std::string upper_case(std::string_view text) {
  std::string upper(text);
  for (char& c : upper) {
    if (c >= 'a' && c <= 'z') c = static_cast<char>(c - 'a' + 'A');
  }
  return upper;
}

Checked<std::string> parse_subject(std::string_view text) {
  if (text.starts_with(":.:")) text.remove_prefix(3);
  if (text.starts_with(":.") || text.starts_with(":*:")) return no_contexts();
  const auto is_control = [](unsigned char c) { return c < 0x20 || c == 0x7F; };
  if (text.empty() || text.size() > kMaxSubjectBytes || !is_utf8(text) ||
      std::ranges::any_of(text, is_control))
    return reject(
        Code::kInvalidSubject,
        fmt::format("A subject must have 1 to {} bytes of UTF-8 without control characters.",
                    kMaxSubjectBytes));
  return std::string(text);
}

Checked<Json> parse_content(const Request& request) {
  constexpr std::size_t kMaxMembers = 100;
  auto content = formats::parse_json(request.content, formats::kMaxNesting);
  if (!content) return reject(Code::kMalformed, content.error());
  if (!content->is_object() || content->size() > kMaxMembers)
    return reject(Code::kMalformed, "The body must be a JSON object with at most 100 members.");
  Json members = Json::object();
  for (auto& [name, value] : content->get_ref<Json::object_t&>()) {
    if (!value.is_null()) members[name] = std::move(value);
  }
  return members;
}

bool is_blank(const Json& value) {
  return value.is_null() || (value.is_structured() && std::ranges::all_of(value, is_blank));
}

Checked<void> check_no_rules(const Json& rule_set) {
  // Other members, such as enableAt, have no effect without rules.
  const auto has_rules = [](const Json& member) {
    return member.is_structured() && !member.empty();
  };
  if (std::ranges::none_of(rule_set, has_rules)) return {};
  return reject(Code::kInvalidRuleSet,
                "Rule sets are not supported. Apply the rules in your application instead.");
}

}  // namespace andyx::server::registry
