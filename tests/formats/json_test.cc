#include "protocol/formats/json.h"

#include <doctest/doctest.h>

#include <array>
#include <nlohmann/json.hpp>
#include <random>
#include <string>
#include <vector>

#include "protocol/formats/schema.h"
#include "protocol/text/json_path.h"
#include "protocol/text/json_reader.h"
#include "protocol/text/utf8.h"
#include "tests/seed.h"

namespace andyx::formats::json_test {
namespace {

std::string error_of(std::string_view text, JsonRules rules = {}) {
  const auto error = find_json_error(text, rules);
  return error ? error->describe(text) : "";
}

TEST_CASE("JSON reader: an error has its line and column") {
  CHECK(error_of("").starts_with("line 1, column 1:"));
  CHECK(error_of("{\"a\":1,\n }").starts_with("line 2, column 2:"));
  CHECK(error_of("[\"ab\\ud800\"]").starts_with("line 1, column 5:"));
  CHECK(error_of(std::string_view("1\0", 2)).starts_with("line 1, column 2:"));
}

TEST_CASE("JSON reader: each rule applies from its limit on") {
  CHECK(error_of("[{}]", {.max_depth = 2}).empty());
  CHECK_FALSE(error_of("[[{}]]", {.max_depth = 2}).empty());
  CHECK(error_of(std::string(100'000, '[') + std::string(100'000, ']')).empty());
  CHECK(error_of("-1.5", {.max_number_bytes = 4}).empty());
  CHECK_FALSE(error_of("-1.25", {.max_number_bytes = 4}).empty());
  CHECK(error_of("\xEF\xBB\xBF{}").empty());
  CHECK(error_of("[1e308,1e-999," + std::string(308, '9') + "]").empty());
  CHECK_FALSE(error_of("-2e308").empty());
  CHECK_FALSE(error_of(std::string(309, '9')).empty());
}

TEST_CASE("JSON reader: schema validation accepts huge numbers, but no byte order mark") {
  const SchemaPointer schema = parse_json_schema({SchemaType::kJson, "{}", {}}).value();
  CHECK(schema->validate({"1e999"}).has_value());
  CHECK_FALSE(schema->validate({"\xEF\xBB\xBF{}"}).has_value());
}

// Returns JSON with few different names, which therefore often repeat.
std::string random_json(std::mt19937_64& random, int depth) {
  constexpr std::array kNames{"\"id\"", "\"\\u0069d\"", "\"i\\u0064\"", "\"a/b\"", "\"a\\/b\"",
                              "\"\"",   "\"é\"",        "\"\\u00e9\"",  "\"idd\""};
  constexpr std::array kScalars{"null",
                                "true",
                                "false",
                                "0",
                                "-0",
                                "-12.50",
                                "1E+3",
                                "1e-999",
                                "4.9e-324",
                                "18446744073709551615",
                                "18446744073709551616",
                                "-9223372036854775808",
                                "-9223372036854775809",
                                "\"id\"",
                                "\"\\\"id\\\":\\\\\"",
                                "\"\\ud83d\\ude00\\n\"",
                                "\"a text that is longer than two blocks of bytes\""};
  if (depth > 0 && random() % 4 < static_cast<unsigned>(depth + 1))
    return kScalars[random() % kScalars.size()];
  const bool is_object = depth == 0 || random() % 2 == 0;
  std::string text = is_object ? "{" : "[";
  for (auto count = random() % 6; count > 0; --count) {
    if (is_object)
      text.append(kNames[random() % kNames.size()]).append(random() % 2 == 0 ? ":" : " :\n");
    text.append(random_json(random, depth + 1)).append(count > 1 ? "," : "");
  }
  return text + (is_object ? "}" : " ]");
}

TEST_CASE("JSON reader: both readers agree with nlohmann-json, also about repeated members") {
  std::mt19937_64 random(test::printed_seed());
  constexpr std::string_view kDamage = "\"\\{}[],:.-+e0u d\n\x01\xC3\xFF";
  for (int round = 0; round < 20'000; ++round) {
    std::string text = random_json(random, 0);
    if (round % 2 == 0)
      text.replace(random() % text.size(), random() % 3, random() % 2,
                   kDamage[random() % kDamage.size()]);
    INFO(text);
    const std::vector<char> exact(text.begin(), text.end());  // has no spare byte at its end
    const std::string_view view(exact.data(), exact.size());
    const Json expected = Json::parse(text, nullptr, false);
    const auto parsed = parse_json(view, 100);
    REQUIRE(parsed.has_value() == !expected.is_discarded());
    if (!parsed) continue;
    REQUIRE(parsed->dump() == expected.dump());
    if (!expected.is_object()) continue;
    for (const auto& member : expected.items())
      REQUIRE(Json::parse(json_member_value(view, member.key())).dump() == member.value().dump());
  }
}

TEST_CASE("JSON reader: a repeated member is found at every distance") {
  for (const char* name : {"\"total\"", "\"\\u0074otal\"", "\"tota\\u006c\""}) {
    for (std::size_t gap = 0; gap < 50; ++gap) {
      const std::string text = "{\"total\":1," + std::string(gap, ' ') + name + ":2}";
      CHECK(json_member_value(text, "total") == "2");
    }
  }
}

TEST_CASE("a JSON reader gets back every string of random code points") {
  std::mt19937 random(test::printed_seed());
  for (int round = 0; round < 2000; ++round) {
    std::string bytes;
    for (unsigned n = random() % 200; n > 0; --n)
      append_code_point(bytes, random() % 3 == 0 ? random() % 0x100 : random() % 0xD800);
    REQUIRE(is_utf8(bytes));
    for (const JsonStyle style : {JsonStyle::kMessage, JsonStyle::kSchema, JsonStyle::kLog}) {
      std::string literal;
      append_json_string(literal, bytes, style);
      REQUIRE(Json::parse(literal).get<std::string>() == bytes);
    }
  }
}

}  // namespace
}  // namespace andyx::formats::json_test
