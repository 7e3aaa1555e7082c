#include "clients/text/text_search.h"

#include <clocale>
#include <cstdint>
#include <cstring>
#include <cwctype>

#include "clients/text/json_path.h"
#include "clients/text/json_text.h"

namespace andyx::tools {
namespace {

// Appends the ASCII characters at the start of `text` in lower case, and removes them.
void fold_ascii_prefix(std::string_view& text, std::string& out) {
  constexpr std::uint64_t kEachByte = 0x0101'0101'0101'0101, kHighBits = 0x80 * kEachByte;
  std::uint64_t word = 0;
  std::size_t size = 0;
  for (; size + sizeof word <= text.size(); size += sizeof word) {
    std::memcpy(&word, text.data() + size, sizeof word);
    if ((word & kHighBits) != 0) break;
  }
  while (size < text.size() && (text[size] & 0x80) == 0) ++size;
  out += text.substr(0, size);
  text.remove_prefix(size);

  char* const end = out.data() + out.size();
  char* at = end - size;
  for (; end - at >= 8; at += sizeof word) {
    std::memcpy(&word, at, sizeof word);
    // The first sum sets the high bit of each byte from 'A' on, and the second of each after 'Z'.
    const std::uint64_t capitals =
        (word + (0x80 - 'A') * kEachByte) & ~(word + (0x7f - 'Z') * kEachByte) & kHighBits;
    word |= capitals >> 2;
    std::memcpy(at, &word, sizeof word);
  }
  for (; at != end; ++at) {
    if (*at >= 'A' && *at <= 'Z') *at += 'a' - 'A';
  }
}

// Appends the non-ASCII character at the start of `text` in lower case, and removes it.
void fold_character(std::string_view& text, std::string& out) {
  static const auto unicode = newlocale(LC_CTYPE_MASK, "C.UTF-8", nullptr);
  const auto lead = static_cast<unsigned char>(text.front());
  const std::size_t size = lead >= 0xf0 ? 4 : lead >= 0xe0 ? 3 : 2;
  if (unicode == nullptr || text.size() < size || !is_utf8(text.substr(0, size))) {
    out += text.front();
    text.remove_prefix(1);
    return;
  }
  std::wint_t code = lead & (0x7fU >> size);
  for (const char c : text.substr(1, size - 1)) code = (code << 6) | (c & 0x3f);
  // Some capitals have two lower-case forms, such as the Greek sigma.
  append_code_point(out, towlower_l(towupper_l(code, unicode), unicode));
  text.remove_prefix(size);
}

}  // namespace

bool contains_bytes(std::string_view text, std::string_view part) {
  if (part.empty()) return true;
  return text.size() >= part.size() &&
         memmem(text.data(), text.size(), part.data(), part.size()) != nullptr;
}

std::string_view fold_case(std::string_view text, std::string& scratch) {
  scratch.clear();
  while (!text.empty()) {
    if ((text.front() & 0x80) == 0) {
      fold_ascii_prefix(text, scratch);
    } else {
      fold_character(text, scratch);
    }
  }
  return scratch;
}

}  // namespace andyx::tools
