// Converts bytes to and from hexadecimal digits, Base64 and percent-encoding. Pure; any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace andyx {

// Returns the lowest `digits` digits of `value`, which are at most 16, in lower case.
std::string to_hex(std::uint64_t value, int digits);
// Returns two digits in lower case for each byte.
std::string to_hex(std::string_view bytes);
// Removes `digits` digits in any case from `text` and returns their value, if it starts with them.
std::optional<std::uint32_t> take_hex(std::string_view& text, std::size_t digits);

// These use the standard alphabet of RFC 4648 with padding, and accept no white space.
void append_base64(std::string& out, std::string_view bytes);
std::string to_base64(std::string_view bytes);
std::optional<std::string> from_base64(std::string_view text);
// Uses the alphabet for URLs, without padding.
std::string to_base64url(std::string_view bytes);

// Percent-encodes all but the unreserved characters of RFC 3986 and those in `kept`.
std::string uri_encode(std::string_view bytes, std::string_view kept = {});
// Percent-encodes '%', '/', the characters in `reserved`, and all that is not visible ASCII. It
// turns Kafka's ids, which can be any bytes, into readable names. Such names are stored.
std::string percent_encoded(std::string_view bytes, std::string_view reserved = {});
// Reverses both. Keeps '+', and a '%' that is not followed by two hexadecimal digits.
std::string percent_decoded(std::string_view text);

}  // namespace andyx
