#include "server/http/json_stream.h"

#include <algorithm>
#include <charconv>
#include <iterator>
#include <nlohmann/json.hpp>
#include <optional>
#include <utility>

#include "clients/text/json_text.h"

namespace andyx::server::http {
namespace {

constexpr std::size_t kMaxJsonDepth = 16;
constexpr std::size_t kMaxJsonNameBytes = 8'192;  // enough for a fully escaped header name
constexpr std::size_t kMaxJsonTokenBytes = 1'024;

bool is_json_space(char c) { return c == ' ' || c == '\n' || c == '\t' || c == '\r'; }

std::size_t skip_json_space(std::string_view text, std::size_t at) {
  while (at < text.size() && is_json_space(text[at])) ++at;
  return at;
}

// Returns the UTF-16 code unit of the \uXXXX at the start of `text`.
std::optional<std::uint32_t> code_unit(std::string_view text) {
  std::uint32_t unit = 0;
  if (text.size() < 6 || !text.starts_with("\\u") ||
      std::from_chars(text.data() + 2, text.data() + 6, unit, 16).ptr != text.data() + 6)
    return std::nullopt;
  return unit;
}

struct Escape {
  std::uint32_t code_point = 0;
  std::size_t size = 0;  // 0 if the escape is not valid
};

// Decodes the escape at the start of `text`.
Escape escape_at(std::string_view text) {
  constexpr std::string_view kLetters = "\"n\\/trbf", kValues = "\"\n\\/\t\r\b\f";
  for (std::size_t i = 0; i < kLetters.size() && text.size() > 1; ++i) {
    if (text[1] == kLetters[i]) return {static_cast<std::uint32_t>(kValues[i]), 2};
  }
  const auto high = code_unit(text);
  if (!high) return {};
  if (*high < 0xD800 || *high > 0xDFFF) return {*high, 6};
  const auto low = code_unit(text.substr(6));
  if (*high > 0xDBFF || !low || *low < 0xDC00 || *low > 0xDFFF) return {};
  return {0x10000 + ((*high - 0xD800) << 10) + (*low - 0xDC00), 12};
}

void append_utf8(std::string& out, std::uint32_t code_point) {
  if (code_point < 0x80) return out.push_back(static_cast<char>(code_point));
  const unsigned following = code_point < 0x800 ? 1 : code_point < 0x10000 ? 2 : 3;
  out.push_back(static_cast<char>((0xFF80U >> following) | (code_point >> (6 * following))));
  for (unsigned i = following; i-- > 0;)
    out.push_back(static_cast<char>(0x80U | ((code_point >> (6 * i)) & 0x3FU)));
}

// The input of nlohmann's lexer. That lexer copies each token and the white space before it several
// times, and again into an error message, so one long string would cost many times its size. This
// class therefore shows it every string as "" and every run of white space as one character.
class LexerInput {
 public:
  struct Iterator {
    using iterator_category = std::input_iterator_tag;
    using value_type = char;
    using difference_type = std::ptrdiff_t;
    using pointer = const char*;
    using reference = char;

    LexerInput* input = nullptr;  // null in the end iterator

    // The lexer would take a NUL for the end of the input, and ignore what follows.
    char operator*() const { return input->current() == '\0' ? '\x01' : input->current(); }
    Iterator& operator++() {
      input->advance();
      return *this;
    }
    bool at_end() const { return input == nullptr || input->at_end(); }
    bool operator==(const Iterator& other) const { return at_end() == other.at_end(); }
  };

  explicit LexerInput(std::string_view text) : text_(text) {}

  JsonString last_string() const { return last_string_; }
  std::size_t last_read() const { return last_read_; }  // an index into the text
  // Returns why the input ended early, or null.
  const char* fault() const { return fault_; }

 private:
  char current() const { return text_[at_]; }
  bool at_end() const { return at_ == text_.size() || fault_ != nullptr; }

  void advance() {
    last_read_ = at_;
    const char c = text_[at_++];
    if (c == '"') {
      in_string_ = !in_string_;
      token_bytes_ = 0;
      if (in_string_) skip_string();
    } else if (is_json_space(c)) {
      at_ = skip_json_space(text_, at_);
    } else if (c == ',') {
      token_bytes_ = 0;
    } else if (++token_bytes_ > kMaxJsonTokenBytes) {
      fault_ = "the number is too long";
    }
  }

  // Validates the content of a string, and moves to its closing quote.
  void skip_string() {
    const char *const begin = text_.data() + at_, *const end = text_.data() + text_.size();
    const char* at = begin;
    while (at != end && *at != '"' && static_cast<unsigned char>(*at) >= 0x20) {
      const std::size_t size = *at == '\\' ? escape_at({at, end}).size : 1;
      if (size == 0) break;
      at += size;
    }
    last_string_ = {{begin, at}};
    at_ += last_string_.literal.size();
    if (at != end && *at == '"') {
      if (!tools::is_utf8(last_string_.literal)) fault_ = "the string is not valid UTF-8";
      return;
    }
    last_read_ = at_;
    fault_ = at == end     ? "the string has no closing quote"
             : *at == '\\' ? "the string has an invalid escape"
                           : "a control character in a string must be escaped";
  }

  const std::string_view text_;
  std::size_t at_ = 0, last_read_ = 0, token_bytes_ = 0;
  bool in_string_ = false;
  JsonString last_string_;
  const char* fault_ = nullptr;
};

// Parses one value, which is the part `text` of `body`.
class ValueParser final : public nlohmann::json::json_sax_t {
 public:
  ValueParser(std::string_view body, std::string_view text, const JsonHandler& handler)
      : body_(body), text_(text), input_(text), handler_(handler) {}

  Status run() {
    const bool parsed =
        nlohmann::json::sax_parse(LexerInput::Iterator{&input_}, LexerInput::Iterator{}, this);
    if (parsed && input_.fault() != nullptr) reject(input_.fault());
    return std::move(status_);
  }

  bool null() override { return emit(Kind::kNull); }
  bool boolean(bool) override { return emit(Kind::kOther); }
  bool number_integer(number_integer_t) override { return emit(Kind::kOther); }
  bool number_unsigned(number_unsigned_t) override { return emit(Kind::kOther); }
  bool number_float(number_float_t, const string_t&) override { return emit(Kind::kOther); }
  bool binary(binary_t&) override { return emit(Kind::kOther); }
  bool string(string_t&) override { return emit(Kind::kString); }
  bool key(string_t&) override {
    if (input_.last_string().literal.size() > kMaxJsonNameBytes)
      return reject("the name is too long");
    return emit(Kind::kName);
  }
  bool start_object(std::size_t) override { return enter(Kind::kObject); }
  bool start_array(std::size_t) override { return enter(Kind::kArray); }
  bool end_object() override { return leave(); }
  bool end_array() override { return leave(); }

  bool parse_error(std::size_t, const std::string& token,
                   const nlohmann::json::exception& error) override {
    if (input_.fault() != nullptr) return reject(input_.fault());
    // The position and the token in the message refer to the shortened input.
    std::string why = error.what();
    const std::string last_read = "; last read: '" + token + "'";
    if (const std::size_t at = why.find(last_read); at != std::string::npos)
      why.erase(at, last_read.size());
    const std::size_t begin = why.find("syntax error");
    return reject(begin == std::string::npos ? "the number is out of range" : why.substr(begin));
  }

 private:
  using Kind = JsonEvent::Kind;

  bool emit(Kind kind) {
    Status handled = handler_({.kind = kind, .depth = depth_, .string = input_.last_string()});
    if (handled) return true;
    status_ = std::move(handled);
    return false;
  }
  bool enter(Kind kind) {
    if (depth_ == kMaxJsonDepth)
      return reject("it is nested more than " + std::to_string(kMaxJsonDepth) + " levels deep");
    const bool handled = emit(kind);
    ++depth_;
    return handled;
  }
  bool leave() {
    --depth_;
    return emit(Kind::kEnd);
  }

  bool reject(const std::string& why) {
    const std::string_view before =
        body_.substr(0, static_cast<std::size_t>(text_.data() - body_.data()) + input_.last_read());
    const std::size_t line_begin = before.rfind('\n') + 1;  // 0 in the first line
    status_ = fail(ErrorCode::kBadArgument,
                   "the body is not valid JSON: line " +
                       std::to_string(std::ranges::count(before, '\n') + 1) + ", column " +
                       std::to_string(before.size() - line_begin + 1) + ": " + why);
    return false;
  }

  const std::string_view body_, text_;
  LexerInput input_;
  const JsonHandler& handler_;
  std::size_t depth_ = 0;
  Status status_;
};

}  // namespace

void JsonString::append_to(std::string& out) const {
  for (std::string_view rest = literal; !rest.empty();) {
    if (rest.front() == '\\') {
      const Escape escape = escape_at(rest);
      append_utf8(out, escape.code_point);
      rest.remove_prefix(escape.size);
    } else {
      const std::string_view plain = rest.substr(0, rest.find('\\'));
      out += plain;
      rest.remove_prefix(plain.size());
    }
  }
}

std::string JsonString::text() const {
  std::string out;
  append_to(out);
  return out;
}

Status parse_json(std::string_view body, JsonFormat format, const JsonHandler& handler) {
  if (format == JsonFormat::kOneValue) return ValueParser(body, body, handler).run();
  for (std::size_t at = skip_json_space(body, 0); at < body.size();) {
    const std::size_t end = std::min(body.find('\n', at), body.size());
    if (auto parsed = ValueParser(body, body.substr(at, end - at), handler).run(); !parsed)
      return parsed;
    at = skip_json_space(body, end);
  }
  return {};
}

}  // namespace andyx::server::http
