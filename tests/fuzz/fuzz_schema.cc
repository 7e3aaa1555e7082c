// The three schema formats, through their contract. The first byte selects the type. A schema, a
// second schema, a JSON value and a payload follow, with a line of "%%" between them. The second
// schema can refer to the first one as "first".
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <nlohmann/json.hpp>
#include <string>
#include <string_view>
#include "protocol/formats/json.h"
#include "protocol/formats/schema.h"
#include "protocol/text/utf8.h"
#include "tests/fuzz/fuzz_check.h"

namespace {

using namespace andyx;
using namespace andyx::formats;

std::string_view take_part(std::string_view& input) {
  constexpr std::string_view kSeparator = "\n%%\n";
  const std::string_view part = input.substr(0, input.find(kSeparator));
  input.remove_prefix(std::min(input.size(), part.size() + kSeparator.size()));
  return part;
}

void check_message(std::string_view message) {
  FUZZ_CHECK(!message.empty());
  FUZZ_CHECK(is_utf8(message));
}

void check_error(const Error& error, ErrorCode expected) {
  FUZZ_CHECK(error.code == expected);
  check_message(error.message);
}

SchemaPointer check_schema(const SchemaSource& source) {
  const auto parsed = parse_schema(source);
  if (!parsed) {
    check_error(parsed.error(), ErrorCode::kBadArgument);
    return nullptr;
  }
  const Schema& schema = **parsed;
  const auto again = parse_schema({source.type, schema.text(), source.dependencies});
  FUZZ_CHECK(again && (*again)->identity() == schema.identity());
  FUZZ_CHECK(is_utf8(schema.normalized_text()) && is_utf8(schema.serialized()));
  return *parsed;
}

void check_comparison(const Schema& reader, const Schema& writer) {
  for (const bool writer_is_newer : {false, true}) {
    const auto reasons = reader.reasons_not_to_read(writer, writer_is_newer);
    FUZZ_CHECK(reasons.size() <= kMaxReasons);
    for (const std::string& reason : reasons) check_message(reason);
  }
}

// Returns the decoded value, or an empty string.
std::string check_payload(const Schema& schema, const Body& body) {
  if (const auto valid = schema.validate(body); !valid)
    check_error(valid.error(), ErrorCode::kSchemaViolation);
  std::string json = "stale";
  if (const auto decoded = schema.decode(body, json); !decoded) {
    check_error(decoded.error(), ErrorCode::kSchemaViolation);
    return {};
  }
  FUZZ_CHECK(json.size() <= max_decoded_bytes(body.bytes.size()));
  FUZZ_CHECK(!json.contains('\n'));
  FUZZ_CHECK(is_utf8(json));
  FUZZ_CHECK(parse_json(json, 4 * kMaxNesting));
  return json;
}

void check_value(const Schema& schema, std::string_view json) {
  const auto bytes = schema.encode(json, "");
  if (!bytes) return check_message(bytes.error().message);
  FUZZ_CHECK(schema.validate({*bytes}));
  const std::string decoded = check_payload(schema, {*bytes});
  FUZZ_CHECK(decoded.empty() || schema.encode(decoded, ""));
}

}  // namespace

// NOLINTNEXTLINE(readability-identifier-naming)
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size == 0) return 0;
  const auto type = static_cast<SchemaType>(data[0] % kSchemaTypeNames.size());
  std::string_view input(reinterpret_cast<const char*>(data) + 1, size - 1);
  const SchemaPointer first = check_schema({type, take_part(input)});
  if (!first) return 0;
  const std::string stored = first->text();
  const Dependency dependency{"first", stored};
  const std::string_view text = take_part(input);
  SchemaPointer second = check_schema({type, text});
  if (!second) second = check_schema({type, text, {&dependency, 1}});
  const std::string_view json = take_part(input);

  for (const Schema* schema : {first.get(), second.get()}) {
    if (!schema) continue;
    check_comparison(*schema, *first);
    if (second) check_comparison(*schema, *second);
    check_value(*schema, json);
    check_value(*schema, check_payload(*schema, {input}));
    check_payload(*schema, {input, json});
  }
  return 0;
}
