#include "protocol/text/json_reader.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstdlib>
#include <limits>

#include "protocol/text/json_path.h"
#include "protocol/text/json_string.h"
#include "protocol/text/utf8.h"

namespace andyx {

void JsonString::append_to(std::string& out) const {
  if (has_escapes)
    append_json_unescaped(out, literal);
  else
    out += literal;
}

std::string JsonString::text() const {
  std::string out;
  append_to(out);
  return out;
}

std::string JsonError::describe(std::string_view text) const {
  const std::string_view before = text.substr(0, static_cast<std::size_t>(at - text.data()));
  return "line " + std::to_string(std::ranges::count(before, '\n') + 1) + ", column " +
         std::to_string(before.size() - before.rfind('\n')) + ": " + why;
}

JsonReader::JsonReader(std::string_view text, JsonRules rules)
    : at_(text.data()), end_(text.data() + text.size()), rules_(rules) {
  if (rules.allows_byte_order_mark) at_ = json_root(text).data();
}

inline bool JsonReader::take(char c) {
  if (peek() != c) return false;
  ++at_;
  return true;
}

inline bool JsonReader::take_word(std::string_view word) {
  if (!std::string_view(at_, end_).starts_with(word)) return reject("expected a value");
  at_ += word.size();
  return true;
}

inline bool JsonReader::take_digits() {
  const char* const start = at_;
  at_ = std::find_if(start, end_, [](char c) { return c < '0' || c > '9'; });
  return at_ != start || reject("expected a digit");
}

inline void JsonReader::skip_space() {
  while (is_json_space(peek())) ++at_;
}

// Reads the colon or the comma that must precede the next token.
inline bool JsonReader::read_punctuation() {
  if (state_ == State::kAfterName) return take(':') || reject("expected ':'");
  if (state_ != State::kAfterValue) return state_ != State::kFailed;
  if (closers_.empty()) return at_ != end_ && reject("expected the end of the text");
  return take(',') ||
         reject(closers_.back() == '}' ? "expected ',' or '}'" : "expected ',' or ']'");
}

inline bool JsonReader::read_string(JsonString& string) {
  const char* const start = at_;
  unsigned char all_bits = 0;
  string.has_escapes = false;
  while (true) {
    const char* at = at_;
    for (; at != end_ && *at != '"' && *at != '\\' && static_cast<unsigned char>(*at) >= ' '; ++at)
      all_bits |= static_cast<unsigned char>(*at);
    at_ = at;
    if (at == end_) return reject("the string has no closing quote");
    if (*at == '"') break;
    if (*at != '\\') return reject("a control character in a string must be escaped");
    std::string_view rest(at, end_);
    if (const auto code = take_json_escape(rest); !code || is_surrogate(*code))
      return reject("the string has an invalid escape");
    at_ = rest.data();
    string.has_escapes = true;
  }
  string.literal = {start, at_};
  if (all_bits >= 0x80 && !is_utf8(string.literal)) return reject("the string is not valid UTF-8");
  ++at_;
  return true;
}

inline bool JsonReader::read_number() {
  const char* const start = at_;
  if (!take('-') && (peek() < '0' || peek() > '9')) return reject("expected a value");
  if (!take('0') && !take_digits()) return false;
  if (take('.') && !take_digits()) return false;
  const bool has_exponent = take('e') || take('E');
  if (has_exponent && !take('+')) take('-');
  if (has_exponent && !take_digits()) return false;
  const std::string_view number(start, at_);
  const bool is_long = number.size() > rules_.max_number_bytes;
  const bool may_be_huge =
      has_exponent || number.size() > std::numeric_limits<double>::max_exponent10;
  if (!is_long &&
      (rules_.allows_huge_numbers || !may_be_huge || std::isfinite(json_double(number))))
    return true;
  at_ = start;
  return reject(is_long ? "the number is too long" : "the number is out of range");
}

inline bool JsonReader::read_token(JsonEvent& event) {
  using enum JsonEvent::Kind;
  if (state_ != State::kAfterName && closers_.ends_with('}')) {
    state_ = State::kAfterName;
    event.kind = kName;
    return take('"') ? read_string(event.string) : reject("expected a name in quotation marks");
  }
  state_ = State::kAfterValue;
  switch (const char c = peek()) {
    case '{':
    case '[':
      if (closers_.size() == rules_.max_depth)
        return reject("it is nested more than " + std::to_string(closers_.size()) + " levels deep");
      ++at_;
      closers_ += c == '{' ? '}' : ']';
      state_ = State::kAfterOpening;
      event.kind = c == '{' ? kObject : kArray;
      return true;
    case '"':
      ++at_;
      event.kind = kString;
      return read_string(event.string);
    case 't':
    case 'f':
      event.kind = kBoolean;
      return take_word(c == 't' ? "true" : "false");
    case 'n':
      event.kind = kNull;
      return take_word("null");
    default:
      event.kind = kNumber;
      return read_number();
  }
}

bool JsonReader::next(JsonEvent& event) {
  skip_space();
  const bool may_close = state_ == State::kAfterOpening || state_ == State::kAfterValue;
  if (may_close && !closers_.empty() && take(closers_.back())) {
    closers_.pop_back();
    state_ = State::kAfterValue;
    event = {.kind = JsonEvent::Kind::kEnd, .depth = closers_.size(), .token = {at_ - 1, 1}};
    return true;
  }
  if (!read_punctuation()) return false;
  skip_space();
  const char* const start = at_;
  event.depth = closers_.size();
  if (!read_token(event)) return false;
  event.token = {start, at_};
  return true;
}

bool JsonReader::reject(std::string_view why) {
  error_ = {at_, std::string(why)};
  state_ = State::kFailed;
  return false;
}

std::optional<JsonError> find_json_error(std::string_view text, JsonRules rules) {
  JsonReader reader(text, rules);
  for (JsonEvent event; reader.next(event);) {
  }
  return reader.error();
}

double json_double(std::string_view number) {
  double value = 0;
  if (std::from_chars(number.begin(), number.end(), value).ec == std::errc()) return value;
  // from_chars does not tell a number that is too large from one that rounds to zero.
  return std::strtod(std::string(number).c_str(), nullptr);
}

}  // namespace andyx
