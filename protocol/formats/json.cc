#include "protocol/formats/json.h"

#include <cstdint>
#include <map>
#include <nlohmann/json.hpp>
#include <string>
#include <string_view>
#include <utility>
#include <vector>
#include "protocol/text/json_reader.h"
#include "protocol/text/numbers.h"

namespace andyx::formats {
namespace {

// An object or an array whose end has not been read yet.
struct OpenContainer {
  std::vector<std::string> names;
  Json::array_t values;
};

// Adding the members to an ordered object one by one would take quadratic time.
Json object_of(OpenContainer& container) {
  auto& [names, values] = container;
  Json::object_t members;
  members.reserve(names.size());
  std::map<std::string_view, Json*> known;
  for (std::size_t i = 0; i < names.size(); ++i) {
    Json*& value = known[names[i]];
    if (value == nullptr) value = &members.emplace_back(names[i], nullptr).second;
    *value = std::move(values[i]);
  }
  return members;
}

template <typename Integer>
Json integer_or_double(std::string_view number) {
  if (const auto integer = parse_number<Integer>(number)) return *integer;
  return json_double(number);
}

Json scalar_of(const JsonEvent& event) {
  if (event.kind == JsonEvent::Kind::kString) return event.string.text();
  if (event.kind == JsonEvent::Kind::kBoolean) return event.token == "true";
  if (event.kind == JsonEvent::Kind::kNull) return nullptr;
  return event.token.starts_with('-') ? integer_or_double<std::int64_t>(event.token)
                                      : integer_or_double<std::uint64_t>(event.token);
}

}  // namespace

Result<Json> parse_json(std::string_view text, std::size_t max_depth) {
  std::vector<OpenContainer> open(1);
  JsonReader reader(text, {.max_depth = max_depth});
  for (JsonEvent event; reader.next(event);) {
    if (event.kind == JsonEvent::Kind::kObject || event.kind == JsonEvent::Kind::kArray) {
      open.emplace_back();
    } else if (event.kind == JsonEvent::Kind::kName) {
      open.back().names.push_back(event.string.text());
    } else if (event.kind == JsonEvent::Kind::kEnd) {
      Json value =
          event.token == "}" ? object_of(open.back()) : Json(std::move(open.back().values));
      open.pop_back();
      open.back().values.push_back(std::move(value));
    } else {
      open.back().values.push_back(scalar_of(event));
    }
  }
  if (const auto& error = reader.error())
    return fail(ErrorCode::kBadArgument, "invalid JSON at " + error->describe(text));
  return std::move(open.front().values.front());
}

}  // namespace andyx::formats
