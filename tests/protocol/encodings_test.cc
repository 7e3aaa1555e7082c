#include "protocol/text/encodings.h"

#include <doctest/doctest.h>

#include <string>
#include <utility>

namespace andyx::encodings_test {
namespace {

TEST_CASE("hexadecimal digits have a fixed width and are in lower case") {
  CHECK(to_hex(0xAB, 4) == "00ab");
  CHECK(to_hex(0xFEDC'BA98'7654'3210, 16) == "fedcba9876543210");
  CHECK(to_hex(std::string_view("\0\x0F\xF0", 3)) == "000ff0");
}

TEST_CASE("Base64 pads every remainder, and accepts nothing else") {
  // All but the last are vectors of RFC 4648.
  for (const auto& [bytes, text] : {std::pair<std::string, std::string>{"", ""},
                                    {"f", "Zg=="},
                                    {"fo", "Zm8="},
                                    {"foo", "Zm9v"},
                                    {"foobar", "Zm9vYmFy"},
                                    {"\xFB\xFF\xFE\xFC", "+//+/A=="}}) {
    CHECK(to_base64(bytes) == text);
    CHECK(from_base64(text) == bytes);
  }
  for (const std::string_view text :
       {"a", "ab", "abc", "a===", "====", "ab=c", " abc", "ab\nc", "ab-_", "Zg==Zg==", "abc\xFF"}) {
    INFO(text);
    CHECK_FALSE(from_base64(text).has_value());
  }
  CHECK(from_base64("Zh==") == "f");  // Released versions ignore the unused bits.
  CHECK(to_base64url("\xFB\xFF\xFE\xFC") == "-__-_A");
}

TEST_CASE("percent-encoding keeps the spelling of URLs and of stored names") {
  constexpr std::string_view kBytes = "a-._~ +:/%\x7F\xC3\xA9";
  CHECK(uri_encode(kBytes) == "a-._~%20%2B%3A%2F%25%7F%C3%A9");
  CHECK(uri_encode("a/b:", "/") == "a/b%3A");
  CHECK(percent_encoded(kBytes) == "a-._~%20+:%2F%25%7F%C3%A9");
  CHECK(percent_encoded("a:+", ":") == "a%3A+");
  CHECK(percent_decoded(uri_encode(kBytes)) == kBytes);
  CHECK(percent_decoded(percent_encoded(kBytes)) == kBytes);
}

TEST_CASE("percent-decoding keeps a percent sign without two digits") {
  CHECK(percent_decoded("%2f%2541%00") == std::string_view("/%41\0", 5));
  for (const std::string_view text : {"%", "%4", "%zz.", "%4z.", "%-1.", "%%", "a+b"})
    CHECK(percent_decoded(text) == text);
}

}  // namespace
}  // namespace andyx::encodings_test
