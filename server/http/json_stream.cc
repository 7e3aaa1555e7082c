#include "server/http/json_stream.h"

#include "protocol/base/try.h"
#include "protocol/text/json_path.h"

namespace andyx::server::http {
namespace {

constexpr std::size_t kMaxJsonDepth = 16;
constexpr std::size_t kMaxJsonNameBytes = 8'192;  // enough for a fully escaped header name
constexpr std::size_t kMaxJsonNumberBytes = 1'024;

// Parses one value, which is the part `text` of `body`.
Status parse_json_value(std::string_view body, std::string_view text, const JsonHandler& handler) {
  const auto reject = [body](const JsonError& error) {
    return fail(ErrorCode::kBadArgument, "the body is not valid JSON: " + error.describe(body));
  };
  JsonReader reader(text, {.max_depth = kMaxJsonDepth, .max_number_bytes = kMaxJsonNumberBytes});
  for (JsonEvent event; reader.next(event);) {
    if (event.kind == JsonEvent::Kind::kName && event.string.literal.size() > kMaxJsonNameBytes)
      return reject({&event.token.front(), "the name is too long"});
    ANDYX_TRY(handler(event));
  }
  if (reader.error()) return reject(*reader.error());
  return {};
}

}  // namespace

Status parse_json(std::string_view body, JsonFormat format, const JsonHandler& handler) {
  if (format == JsonFormat::kOneValue) return parse_json_value(body, body, handler);
  for (std::string_view rest = after_json_space(body); !rest.empty();) {
    const std::string_view line = rest.substr(0, rest.find('\n'));
    ANDYX_TRY(parse_json_value(body, line, handler));
    rest = after_json_space(rest.substr(line.size()));
  }
  return {};
}

}  // namespace andyx::server::http
