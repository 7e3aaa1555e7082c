#include "server/http/input.h"

#include <algorithm>
#include <cmath>
#include <ranges>

#include "clients/text/time_text.h"
#include "protocol/formats/json.h"
#include "protocol/net/loop.h"
#include "protocol/text/encodings.h"
#include "protocol/text/numbers.h"
#include "server/http/json_stream.h"

namespace andyx::server::http {
namespace {

// Adding a name to an ordered object takes linear time.
constexpr std::size_t kMaxInputNames = 256;
constexpr std::size_t kMaxInputDepth = 2;

// Accepts an object whose values are scalars or arrays of scalars, which is all that Input reads.
Status check_shape(std::string_view body) {
  using Kind = JsonEvent::Kind;
  std::size_t names = 0;
  return parse_json(body, JsonFormat::kOneValue, [&names](const JsonEvent& event) -> Status {
    if (event.depth == 0 && event.kind != Kind::kObject && event.kind != Kind::kEnd)
      return fail(ErrorCode::kBadArgument, "the body must be a JSON object");
    if (event.depth >= kMaxInputDepth &&
        (event.kind == Kind::kObject || event.kind == Kind::kArray))
      return fail(ErrorCode::kBadArgument, "the body is nested too deeply");
    if (event.kind == Kind::kName && ++names > kMaxInputNames)
      return fail(ErrorCode::kBadArgument, "the body has too many fields");
    return {};
  });
}

// 3.0 is 3 in JSON.
bool is_whole(const nlohmann::ordered_json& value) {
  constexpr double kMost = 9.0e15;  // that doubles have
  if (!value.is_number_float()) return value.is_number_unsigned();
  const auto number = value.get<double>();
  return number >= 0 && number <= kMost && number == std::floor(number);
}

std::string text_of(const nlohmann::ordered_json& value) {
  if (value.is_null()) return {};
  if (value.is_string()) return value.get<std::string>();
  return is_whole(value) ? std::to_string(value.get<std::uint64_t>()) : value.dump();
}

}  // namespace

Input Input::query(const Request& request) {
  Input input("query parameter");
  std::string text = request.query;
  std::ranges::replace(text, '+', ' ');
  for (const auto part : std::views::split(text, '&')) {
    const std::string_view pair(part);
    if (pair.empty()) continue;
    const std::size_t equals = pair.find('=');
    const std::string name = percent_decoded(pair.substr(0, equals));
    if (input.values_.contains(name)) input.refuse(name, "is specified more than once");
    if (input.values_.size() == kMaxInputNames) break;  // finish() rejects the unknown ones
    input.values_[name] =
        equals == std::string_view::npos ? "" : percent_decoded(pair.substr(equals + 1));
  }
  return input;
}

Input Input::body(const Request& request) {
  Input input("body field");
  if (request.body.empty()) return input;
  if (const Status valid = check_shape(request.body); valid)
    input.values_ = formats::parse_json(request.body, kMaxInputDepth).value();
  else
    input.wrong_ = valid.error();
  return input;
}

void Input::refuse(const std::string& name, const std::string& rule) {
  if (!wrong_) wrong_ = Error{ErrorCode::kBadArgument, what_ + " '" + name + "' " + rule};
}

const Input::Json* Input::find(const std::string& name) {
  known_.insert(name);
  const auto found = values_.find(name);
  return found == values_.end() || found->is_null() ? nullptr : &*found;
}

std::optional<std::string> Input::text(const std::string& name, std::size_t most_bytes) {
  const Json* const value = find(name);
  if (value == nullptr) return std::nullopt;
  if (value->is_string() && value->get_ref<const std::string&>().size() <= most_bytes)
    return value->get<std::string>();
  refuse(name, value->is_string() ? "is longer than " + std::to_string(most_bytes) + " bytes"
                                  : std::string("must be a string"));
  return std::nullopt;
}

std::optional<std::uint64_t> Input::number(const std::string& name, std::uint64_t least,
                                           std::uint64_t most) {
  const Json* const value = find(name);
  if (value == nullptr) return std::nullopt;
  std::optional<std::uint64_t> number;
  if (is_whole(*value)) {
    number = value->get<std::uint64_t>();
  } else if (value->is_string()) {
    number = parse_number<std::uint64_t>(value->get_ref<const std::string&>());
  }
  if (number && *number >= least && *number <= most) return number;
  refuse(name,
         "must be a whole number from " + std::to_string(least) + " to " + std::to_string(most));
  return std::nullopt;
}

std::optional<bool> Input::flag(const std::string& name) {
  const Json* const value = find(name);
  if (value == nullptr) return std::nullopt;
  if (value->is_boolean()) return value->get<bool>();
  if (*value == "true" || *value == "false") return *value == "true";
  refuse(name, "must be true or false");
  return std::nullopt;
}

std::optional<TimeUs> Input::time(const std::string& name) {
  const auto said = text(name);
  if (!said) return std::nullopt;
  const auto time = tools::parse_time(*said, net::wall_time_us());
  if (time) return *time;
  refuse(name, "is not a valid time: " + time.error().message);
  return std::nullopt;
}

std::optional<client::Start> Input::start(const std::string& name) {
  const auto said = text(name);
  if (!said) return std::nullopt;
  const auto start = tools::parse_start(*said, net::wall_time_us());
  if (start) return *start;
  refuse(name, "is not a valid position: " + start.error().message);
  return std::nullopt;
}

std::vector<std::string> Input::texts(const std::string& name) {
  std::vector<std::string> texts;
  const Json* const value = find(name);
  if (value == nullptr) return texts;
  const bool all_texts = value->is_array() && std::ranges::all_of(*value, [](const Json& one) {
                           return one.is_string();
                         });
  if (all_texts)
    for (const Json& one : *value) texts.push_back(one.get<std::string>());
  else
    refuse(name, "must be an array of strings");
  return texts;
}

Fields Input::all() {
  Fields fields;
  for (const auto& [name, value] : values_.items()) {
    known_.insert(name);
    if (value.is_structured()) refuse(name, "must be a string, a number, true, false or null");
    fields.emplace_back(name, text_of(value));
  }
  return fields;
}

Status Input::finish() const {
  if (wrong_) return std::unexpected(*wrong_);
  for (const auto& [name, value] : values_.items()) {
    if (known_.contains(name)) continue;
    std::string known;
    for (const std::string& one : known_) known += (known.empty() ? "" : ", ") + one;
    return fail(ErrorCode::kBadArgument, "unknown " + what_ + " '" + name + "'",
                known.empty() ? "Remove it. This endpoint accepts no " + what_ + "s."
                              : "Use only these names: " + known + '.');
  }
  return {};
}

}  // namespace andyx::server::http
