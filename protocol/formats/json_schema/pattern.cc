#include "protocol/formats/json_schema/pattern.h"

#include <fmt/format.h>
#include <re2/re2.h>
#include <algorithm>
#include <array>
#include <utility>
#include <vector>
#include "protocol/formats/json_schema/document.h"
#include "protocol/text/json_string.h"

namespace andyx::formats::json_schema {
namespace {

constexpr std::string_view kSpaces =
    R"(\x{a0}\x{1680}\x{2000}-\x{200a}\x{202f}\x{205f}\x{3000}\x{feff}\x{2028}\x{2029}\v\s)";
constexpr std::string_view kNonSpaces =
    R"(\x00-\x08\x0e-\x1f!-\x{9f}\x{a1}-\x{167f}\x{1681}-\x{1fff}\x{200b}-\x{2027})"
    R"(\x{202a}-\x{202e}\x{2030}-\x{205e}\x{2060}-\x{2fff}\x{3001}-\x{fefe}\x{ff00}-\x{10ffff})";
constexpr std::array<std::pair<std::string_view, std::string_view>, 11> kCategories = {
    {{"Letter}", "L}"},
     {"Lowercase_Letter}", "Ll}"},
     {"Uppercase_Letter}", "Lu}"},
     {"Mark}", "M}"},
     {"Number}", "N}"},
     {"Decimal_Number}", "Nd}"},
     {"digit}", "Nd}"},
     {"Punctuation}", "P}"},
     {"Symbol}", "S}"},
     {"Separator}", "Z}"},
     {"Control}", "Cc}"}}};

// Rewrites what the two dialects spell differently, and leaves errors for RE2 to find.
class Translation {
 public:
  explicit Translation(std::string_view source)
      : rest_(source), is_aligned_(source.starts_with('^') && !source.contains('|')) {
    while (!rest_.empty()) term();
  }

  std::string text;
  std::size_t unicode_classes = 0;
  // An estimate of how many positions of the pattern a search tracks for each character.
  std::size_t width = 1;

 private:
  bool take(std::string_view prefix) { return take_prefix(rest_, prefix); }
  void copy(std::size_t bytes) {
    text += rest_.substr(0, bytes);
    rest_.remove_prefix(std::min(bytes, rest_.size()));
  }
  void code_point(std::optional<std::uint32_t> point) {
    text += point ? fmt::format("\\x{{{:x}}}", *point) : "\\u";
  }

  void term() {
    const char c = rest_.front();
    if (c == '{') return repetition();
    if (std::string_view("(*+?").contains(c)) is_aligned_ = false;
    atom_start_ = width;
    if (!is_aligned_) ++width;
    if (take("\\")) return escape(false);
    if (take("[")) return character_class();
    if (take(".")) {
      text += R"([^\n\r\x{2028}\x{2029}])";
      return;
    }
    copy(1);
    if (c == '(') {
      group_starts_.push_back(width);
      if (!rest_.starts_with("?<=") && !rest_.starts_with("?<!") && take("?<")) text += "?P<";
    } else if (c == ')' && !group_starts_.empty()) {
      atom_start_ = group_starts_.back();
      group_starts_.pop_back();
    }
  }

  void repetition() {
    constexpr std::size_t kSaturated = 1'000'000;
    std::size_t count = 0, most = 1;
    for (copy(1); !rest_.empty() && std::string_view("0123456789,").contains(rest_[0]); copy(1)) {
      if (rest_[0] == ',') is_aligned_ = false;
      count = rest_[0] == ',' ? 0 : std::min(count * 10 + (rest_[0] - '0'), kSaturated);
      most = std::max(most, count);
    }
    width += std::min((width - atom_start_) * (most - 1) + !is_aligned_, kSaturated);
  }

  void character_class() {
    const bool is_negated = take("^");
    if (take("]")) {
      text += is_negated ? R"([\s\S])" : R"([^\s\S])";
      return;
    }
    text += is_negated ? "[^" : "[";
    while (!rest_.empty() && rest_.front() != ']') {
      if (take("\\"))
        escape(true);
      else if (take("["))
        text += "\\[";
      else
        copy(1);
    }
    copy(1);
  }

  void escape(bool in_class) {
    const char c = rest_.empty() ? '\0' : rest_.front();
    if (take("s") || take("S")) {
      const std::string_view ranges = c == 's' ? kSpaces : kNonSpaces;
      text += in_class ? std::string(ranges) : fmt::format("[{}]", ranges);
    } else if (take("u{")) {
      text += "\\x{";
    } else if (take("u")) {
      code_point(take_utf16(rest_));
    } else if (in_class && take("b")) {
      code_point('\b');
    } else if (c == 'c' && rest_.size() > 1 && (rest_[1] | ' ') >= 'a' && (rest_[1] | ' ') <= 'z') {
      code_point(rest_[1] % 32);
      rest_.remove_prefix(2);
    } else {
      if (static_cast<unsigned char>(c) < 0x80) text += '\\';
      copy(1);
      if (c == 'p' || c == 'P') unicode_class();
    }
  }

  void unicode_class() {
    ++unicode_classes;
    if (!take("{")) return;
    text += '{';
    for (const char* prefix : {"General_Category=", "gc=", "Script=", "sc="}) take(prefix);
    for (const auto& [name, abbreviation] : kCategories) {
      if (!take(name)) continue;
      text += abbreviation;
      return;
    }
  }

  std::string_view rest_;
  bool is_aligned_;  // The next atom can match at only one offset of the text.
  std::size_t atom_start_ = 1;
  std::vector<std::size_t> group_starts_;
};

}  // namespace

Pattern::Pattern(std::string_view source, const std::string& path, std::size_t& allowance)
    : source_(source) {
  if (const std::string cause = compile(allowance); !cause.empty())
    error_ = fmt::format(
        "the schema cannot validate payloads, because RE2 cannot compile the pattern '{}' at {} "
        "({}); use a pattern without lookaround, backreferences and large repetitions",
        excerpt(source), path, excerpt(cause));
}

Pattern::~Pattern() = default;

std::string Pattern::compile(std::size_t& allowance) {
  if (source_.size() > 16'384) return "it is longer than 16 KiB";
  const Translation translation(source_);
  // RE2's own limit does not cover the syntax tree.
  const std::size_t tree_bytes =
      translation.text.size() * 64 + translation.unicode_classes * 16'384;
  RE2::Options options;
  options.set_log_errors(false);
  options.set_never_capture(true);
  for (std::size_t bytes = 64U << 10U; bytes <= 4U << 20U; bytes *= 4) {
    if (bytes + tree_bytes > allowance) return "the schema's patterns need more than 32 MiB";
    allowance -= bytes + tree_bytes;
    options.set_max_mem(static_cast<std::int64_t>(bytes));
    auto expression = std::make_unique<RE2>(translation.text, options);
    if (expression->error_code() == RE2::ErrorPatternTooLarge) continue;
    if (!expression->ok()) return expression->error();
    memory_bytes_ = bytes + tree_bytes;
    width_ = std::min(translation.width, static_cast<std::size_t>(expression->ProgramSize()));
    expression_ = std::move(expression);
    return {};
  }
  return "it needs more than 4 MiB";
}

bool Pattern::occurs_in(std::string_view text, Budget& budget) const {
  if (!expression_) throw Failure(error_);
  // Without room for a DFA, each search first clears tables of the size of the program.
  budget.spend(4 + expression_->ProgramSize() / 256 + (text.size() + 1) * width_ / 4);
  return RE2::PartialMatch({text.data(), text.size()}, *expression_);
}

}  // namespace andyx::formats::json_schema
