#include "protocol/text/json_string.h"

#include <doctest/doctest.h>

#include <string>

#include "protocol/text/utf8.h"

namespace andyx::json_string_test {
namespace {

std::string json_string(std::string_view text, JsonStyle style = JsonStyle::kMessage) {
  std::string out;
  append_json_string(out, text, style);
  return out;
}

TEST_CASE("UTF-8 is told from other bytes, also behind long ASCII") {
  for (const char* text : {"", "a", "0123456789abcdef", "\xC2\x80", "\xE2\x82\xAC", "\xED\x9F\xBF",
                           "\xF0\x9F\x98\x80", "\xF4\x8F\xBF\xBF", "12345678\xC3\xA4"}) {
    CAPTURE(text);
    CHECK(is_utf8(text));
  }
  for (const char* text : {"\x80", "\xC0\x80", "\xC1\xBF", "\xC2", "\xE0\x9F\xBF", "\xED\xA0\x80",
                           "\xE2\x82", "\xF0\x8F\xBF\xBF", "\xF4\x90\x80\x80", "\xF5\x80\x80\x80",
                           "\xFF", "12345678\xC3", "abc\xC3(", "0123456789abcde\xFF"}) {
    CAPTURE(text);
    CHECK_FALSE(is_utf8(text));
  }
  CHECK(is_utf8(std::string_view("\0", 1)));
}

TEST_CASE("JSON strings escape what JSON demands and keep the rest") {
  CHECK(json_string("plain") == "\"plain\"");
  CHECK(json_string("a\"b\\c") == R"("a\"b\\c")");
  CHECK(json_string("\n\r\t\x01\x1F") == R"("\n\r\t\u0001\u001f")");
  CHECK(json_string(std::string_view("\0", 1)) == R"("\u0000")");
  CHECK(json_string("\xE2\x82\xAC") == "\"\xE2\x82\xAC\"");
  CHECK(json_string("a\xFF"
                    "b") ==
        "\"a\xEF\xBF\xBD"
        "b\"");
}

TEST_CASE("each style of JSON strings keeps its released spelling") {
  constexpr std::string_view kText = "\n\r\t\b\x7F\xC2\x9F\xC2\xA0\xFF/";
  CHECK(json_string(kText) == "\"\\n\\r\\t\\u0008\x7F\xC2\x9F\xC2\xA0\xEF\xBF\xBD/\"");
  CHECK(json_string(kText, JsonStyle::kSchema) ==
        "\"\\n\\u000d\\u0009\\u0008\\u007f\\u009f\xC2\xA0\\ufffd/\"");
  CHECK(json_string(kText, JsonStyle::kLog) ==
        "\"\\u000a\\u000d\\u0009\\u0008\x7F\xC2\x9F\xC2\xA0\xFF/\"");
}

TEST_CASE("a long JSON string loses no character between its pieces") {
  for (std::size_t quotes = 120; quotes < 132; ++quotes) {
    std::string expected = "\"";
    for (std::size_t i = 0; i < quotes; ++i) expected += "\\\"";
    CHECK(json_string(std::string(quotes, '"') + "😀\n") == expected + "😀\\n\"");
  }
}

TEST_CASE("unescaping joins surrogate pairs, and keeps what is invalid") {
  std::string scratch;
  CHECK(json_unescape("\\\"\\\\\\/\\b\\f\\n\\r\\t", scratch) == "\"\\/\b\f\n\r\t");
  CHECK(json_unescape("\\u0041\\u00E9\\u20ac\\ud83d\\uDE00", scratch) == "Aé€😀");
  CHECK(json_unescape("\\ud83d\\u0041", scratch) == "\xED\xA0\xBD\x41");
  for (const std::string_view text : {"\\", "a\\x", "\\u12", "\\u12g4", "\\u+123", "\\U0041"})
    CHECK(json_unescape(text, scratch) == text);
}

}  // namespace
}  // namespace andyx::json_string_test
