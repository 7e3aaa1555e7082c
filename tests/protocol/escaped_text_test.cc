#include "protocol/base/escaped_text.h"

#include <doctest/doctest.h>

using namespace andyx;

TEST_CASE("escaping leaves ordinary text unchanged") {
  for (const std::string text : {"", "a \"b\" c:\\d", "Zoë 日本語 😀"})
    CHECK(escape_field(text) == text);
}

TEST_CASE("every kind of control character is escaped") {
  CHECK(escape_field(std::string("\0\x1b\x7f", 3)) == "\\u0000\\u001b\\u007f");
  CHECK(escape_field("\xc2\x9b\xe2\x80\xa8") == "\\u009b\\u2028");
  CHECK(escape_field("\xd8\x9c\xe2\x80\x8f\xe2\x80\xac\xe2\x81\xa9") ==
        "\\u061c\\u200f\\u202c\\u2069");
  CHECK(escape_field("\r\n\t") == "\\r\\n\\t");
  CHECK(escape_lines("\r\n\t") == "\\r\n\t");
}

TEST_CASE("invalid UTF-8 cannot hide a control character") {
  CHECK(escape_field("\x9b") == "\\x9b");
  CHECK(escape_field("\xc0\x9b") == "\\xc0\\x9b");
  CHECK(escape_field("\xe2\x1b[\xe2\x80") == "\\xe2\\u001b[\\xe2\\x80");
  CHECK(escape_json_line("\"\x9b\"") == "\"\\ufffd\"");
}
