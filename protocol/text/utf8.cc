#include "protocol/text/utf8.h"

#include <cstdint>
#include <cstring>

namespace andyx {
namespace {

// Returns the size of the character at the start of non-empty `text`, or 0 if it is not UTF-8.
inline std::size_t utf8_character_size(std::string_view text) {
  const auto lead = static_cast<unsigned char>(text[0]);
  if (lead < 0x80) return 1;
  const std::size_t size = lead < 0xE0 ? 2 : lead < 0xF0 ? 3 : 4;
  if (lead < 0xC2 || lead > 0xF4 || text.size() < size) return 0;
  // The range of the second byte excludes overlong forms, surrogates and what follows U+10FFFF.
  const auto second = static_cast<unsigned char>(text[1]);
  if (second < (lead == 0xE0 ? 0xA0 : lead == 0xF0 ? 0x90 : 0x80)) return 0;
  if (second > (lead == 0xED ? 0x9F : lead == 0xF4 ? 0x8F : 0xBF)) return 0;
  for (std::size_t i = 2; i < size; ++i) {
    if ((text[i] & 0xC0) != 0x80) return 0;
  }
  return size;
}

}  // namespace

std::optional<char32_t> take_code_point(std::string_view& text) {
  const std::size_t size = utf8_character_size(text);
  if (size == 0) return std::nullopt;
  char32_t code = text[0] & (size == 1 ? 0x7F : 0x7F >> size);
  for (std::size_t i = 1; i < size; ++i) code = (code << 6) | (text[i] & 0x3F);
  text.remove_prefix(size);
  return code;
}

bool is_utf8(std::string_view bytes) {
  constexpr std::uint64_t kHighBits = 0x8080'8080'8080'8080;
  while (true) {
    for (std::uint64_t word = 0; bytes.size() >= sizeof word; bytes.remove_prefix(sizeof word)) {
      std::memcpy(&word, bytes.data(), sizeof word);
      if ((word & kHighBits) != 0) break;
    }
    if (bytes.empty()) return true;
    const std::size_t size = utf8_character_size(bytes);
    if (size == 0) return false;
    bytes.remove_prefix(size);
  }
}

void append_code_point(std::string& out, char32_t code) {
  if (code < 0x80) {
    out += static_cast<char>(code);
    return;
  }
  const int continuations = code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;
  out += static_cast<char>((0xff80U >> continuations) | (code >> (6 * continuations)));
  for (int shift = 6 * (continuations - 1); shift >= 0; shift -= 6)
    out += static_cast<char>(0x80 | ((code >> shift) & 0x3f));
}

}  // namespace andyx
