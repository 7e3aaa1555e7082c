#include "protocol/text/encodings.h"

#include <algorithm>
#include <array>
#include <cassert>
#include <charconv>

namespace andyx {
namespace {

constexpr std::string_view kBase64Digits =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
constexpr std::uint8_t kNotBase64 = 64;
constexpr auto kBase64Values = [] {
  std::array<std::uint8_t, 256> values{};
  values.fill(kNotBase64);
  for (std::size_t i = 0; i < kBase64Digits.size(); ++i)
    values[static_cast<unsigned char>(kBase64Digits[i])] = static_cast<std::uint8_t>(i);
  return values;
}();

void append_percent_encoded(std::string& out, char c, bool is_kept) {
  constexpr std::string_view kDigits = "0123456789ABCDEF";
  const auto byte = static_cast<unsigned char>(c);
  if (is_kept)
    out += c;
  else
    out += {'%', kDigits[byte / 16U], kDigits[byte % 16U]};
}

}  // namespace

std::string to_hex(std::uint64_t value, int digits) {
  assert(digits <= 16);
  std::string text;
  while (digits-- > 0) text += "0123456789abcdef"[(value >> (4 * digits)) & 15];
  return text;
}

std::string to_hex(std::string_view bytes) {
  std::string text;
  for (const char byte : bytes) text += to_hex(static_cast<unsigned char>(byte), 2);
  return text;
}

std::optional<std::uint32_t> take_hex(std::string_view& text, std::size_t digits) {
  if (text.size() < digits) return std::nullopt;
  std::uint32_t value = 0;
  const std::string_view hex = text.substr(0, digits);
  const auto [end, error] = std::from_chars(hex.data(), hex.data() + hex.size(), value, 16);
  if (error != std::errc() || end != hex.data() + hex.size()) return std::nullopt;
  text.remove_prefix(digits);
  return value;
}

void append_base64(std::string& out, std::string_view bytes) {
  const std::size_t start = out.size();
  out.resize(start + (bytes.size() + 2) / 3 * 4);
  const auto byte = [bytes](std::size_t i) -> std::uint32_t {
    return i < bytes.size() ? static_cast<unsigned char>(bytes[i]) : 0;
  };
  char* to = out.data() + start;
  for (std::size_t i = 0; i < bytes.size(); i += 3) {
    const std::uint32_t group = byte(i) << 16 | byte(i + 1) << 8 | byte(i + 2);
    *to++ = kBase64Digits[group >> 18];
    *to++ = kBase64Digits[group >> 12 & 63];
    *to++ = kBase64Digits[group >> 6 & 63];
    *to++ = kBase64Digits[group & 63];
  }
  std::fill(to - (3 - bytes.size() % 3) % 3, to, '=');
}

std::string to_base64(std::string_view bytes) {
  std::string text;
  append_base64(text, bytes);
  return text;
}

std::optional<std::string> from_base64(std::string_view text) {
  if (text.size() % 4 != 0) return std::nullopt;
  std::string bytes(text.size() / 4 * 3, '\0');
  const std::size_t padding = text.ends_with("==") ? 2 : text.ends_with('=') ? 1 : 0;
  text.remove_suffix(padding);
  const auto digit = [text](std::size_t i) -> std::uint32_t {
    return i < text.size() ? kBase64Values[static_cast<unsigned char>(text[i])] : 0;
  };
  char* to = bytes.data();
  for (std::size_t i = 0; i < text.size(); i += 4) {
    const std::uint32_t a = digit(i), b = digit(i + 1), c = digit(i + 2), d = digit(i + 3);
    if (((a | b | c | d) & kNotBase64) != 0) return std::nullopt;
    *to++ = static_cast<char>(a << 2 | b >> 4);
    *to++ = static_cast<char>(b << 4 | c >> 2);
    *to++ = static_cast<char>(c << 6 | d);
  }
  bytes.resize(bytes.size() - padding);
  return bytes;
}

std::string to_base64url(std::string_view bytes) {
  std::string text = to_base64(bytes);
  std::erase(text, '=');
  for (char& c : text) c = c == '+' ? '-' : c == '/' ? '_' : c;
  return text;
}

std::string uri_encode(std::string_view bytes, std::string_view kept) {
  std::string text;
  for (const char c : bytes) {
    const bool is_unreserved = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
                               (c >= '0' && c <= '9') || std::string_view("-._~").contains(c);
    append_percent_encoded(text, c, is_unreserved || kept.contains(c));
  }
  return text;
}

std::string percent_encoded(std::string_view bytes, std::string_view reserved) {
  std::string text;
  for (const char c : bytes)
    append_percent_encoded(text, c,
                           c > ' ' && c <= '~' && c != '%' && c != '/' && !reserved.contains(c));
  return text;
}

std::string percent_decoded(std::string_view text) {
  std::string bytes;
  while (!text.empty()) {
    const char c = text.front();
    text.remove_prefix(1);
    bytes += c == '%' ? static_cast<char>(take_hex(text, 2).value_or('%')) : c;
  }
  return bytes;
}

}  // namespace andyx
