#include "protocol/formats/avro/decimal.h"

#include <fmt/format.h>
#include <cstdint>
#include <utility>
#include <vector>

#include "protocol/text/numbers.h"

namespace andyx::formats::avro {
namespace {

bool is_negative(std::string_view bytes) {
  return !bytes.empty() && static_cast<std::uint8_t>(bytes[0]) >= 0x80;
}

// Sets the big-endian number to number * factor + carry, within its size.
void multiply_add(std::string& bytes, std::uint64_t factor, std::uint64_t carry) {
  for (std::size_t at = bytes.size(); at-- > 0; carry >>= 8U) {
    carry += static_cast<std::uint8_t>(bytes[at]) * factor;
    bytes[at] = static_cast<char>(carry);
  }
}

void negate(std::string& bytes) {
  for (char& byte : bytes) byte = static_cast<char>(~byte);
  multiply_add(bytes, 1, 1);
}

// Returns the digits of an unsigned number, multiplied by 10 to the power of `scale`.
std::optional<std::string> unscaled_digits(std::string_view text, std::size_t precision,
                                           std::size_t scale) {
  auto zeros = static_cast<std::int64_t>(scale);
  if (const std::size_t at = text.find_first_of("eE"); at != std::string_view::npos) {
    std::string_view rest = text.substr(at + 1);
    if (rest.starts_with('+') && !rest.starts_with("+-")) rest.remove_prefix(1);
    const auto exponent = parse_number<int>(rest);
    if (!exponent) return std::nullopt;
    zeros += *exponent;
    text = text.substr(0, at);
  }
  std::string digits(text);
  if (const std::size_t point = digits.find('.'); point != std::string::npos) {
    digits.erase(point, 1);
    zeros -= static_cast<std::int64_t>(digits.size() - point);
  }
  if (digits.empty() || digits.find_first_not_of("0123456789") != std::string::npos)
    return std::nullopt;
  digits.erase(0, digits.find_first_not_of('0'));
  if (digits.empty()) return digits;
  for (; digits.back() == '0'; ++zeros) digits.pop_back();
  if (zeros < 0 || std::cmp_greater(std::ssize(digits) + zeros, precision)) return std::nullopt;
  return digits.append(static_cast<std::size_t>(zeros), '0');
}

}  // namespace

std::string sign_extended(std::string_view bytes, std::size_t size) {
  return std::string(size - bytes.size(), is_negative(bytes) ? '\xff' : '\0').append(bytes);
}

std::string decimal_to_text(std::string_view bytes, std::size_t scale) {
  constexpr std::uint64_t kGroup = 1'000'000'000;
  std::string magnitude = sign_extended(bytes, (bytes.size() + 3) / 4 * 4);
  if (is_negative(bytes)) negate(magnitude);
  std::vector<std::uint64_t> groups;  // of nine digits, starting with the lowest
  for (std::size_t at = 0; at < magnitude.size();) {
    std::uint64_t carry = 0;
    for (int i = 0; i < 4; ++i) carry = carry << 8U | static_cast<std::uint8_t>(magnitude[at++]);
    for (std::uint64_t& group : groups) {
      carry += group << 32U;
      group = carry % kGroup;
      carry /= kGroup;
    }
    for (; carry != 0; carry /= kGroup) groups.push_back(carry % kGroup);
  }
  std::string text;
  for (std::size_t at = groups.size(); at-- > 0;)
    text += fmt::format("{:0{}}", groups[at], text.empty() ? 1 : 9);
  if (text.size() <= scale) text.insert(0, scale + 1 - text.size(), '0');
  if (scale > 0) text.insert(text.size() - scale, 1, '.');
  if (is_negative(bytes)) text.insert(0, 1, '-');
  return text;
}

std::optional<std::string> decimal_from_text(std::string_view text, std::size_t precision,
                                             std::size_t scale) {
  const bool negative = text.starts_with('-');
  const auto digits = unscaled_digits(text.substr(negative ? 1 : 0), precision, scale);
  if (!digits) return std::nullopt;
  std::string bytes(digits->size() / 2 + 1, '\0');
  for (std::size_t at = 0; at < digits->size();) {
    std::uint64_t factor = 1, group = 0;
    for (int i = 0; i < 16 && at < digits->size(); ++i, factor *= 10)
      group = group * 10 + static_cast<std::uint64_t>((*digits)[at++] - '0');
    multiply_add(bytes, factor, group);
  }
  if (negative) negate(bytes);
  std::string_view rest = bytes;
  while (rest.size() > 1 && rest[0] == (is_negative(rest.substr(1)) ? '\xff' : '\0'))
    rest.remove_prefix(1);
  return std::string(rest);
}

}  // namespace andyx::formats::avro
