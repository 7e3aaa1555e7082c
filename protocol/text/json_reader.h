// Validates JSON (RFC 8259), and reports its parts as a stream of events. It stops at the first
// error, copies nothing, and needs one byte per level of nesting. One thread; the text must outlive
// the reader and its events.
//
// It reports every member of an object. If a name repeats, callers must let the last value count,
// as json_path.h does, so that a filter sees the value that was validated.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace andyx {

// A valid string literal without its quotes.
struct JsonString {
  std::string_view literal{};
  bool has_escapes = false;

  // Appends the value with its escapes decoded, which is never longer than the literal.
  void append_to(std::string& out) const;
  std::string text() const;
};

struct JsonEvent {
  enum class Kind : std::uint8_t {
    kObject,
    kArray,
    kEnd,
    kName,
    kString,
    kNumber,
    kBoolean,
    kNull
  };

  Kind kind{};
  std::size_t depth = 0;     // the number of enclosing objects and arrays
  std::string_view token{};  // as it is written, with quotes
  JsonString string{};       // for kName and kString
};

struct JsonRules {
  std::size_t max_depth = SIZE_MAX;  // of objects and arrays
  std::size_t max_number_bytes = SIZE_MAX;
  bool allows_byte_order_mark = true;
  bool allows_huge_numbers = false;  // those that exceed the range of a double
};

struct JsonError {
  const char* at = nullptr;  // the offending byte of the text, or its end
  std::string why;

  // Returns a text such as "line 2, column 7: expected a value". `at` must point into `text`.
  std::string describe(std::string_view text) const;
};

class JsonReader {
 public:
  explicit JsonReader(std::string_view text, JsonRules rules = {});

  // Reads the next event. Returns false at the end of the text, and at an error.
  bool next(JsonEvent& event);
  const std::optional<JsonError>& error() const { return error_; }

 private:
  enum class State : std::uint8_t { kStart, kAfterOpening, kAfterName, kAfterValue, kFailed };

  char peek() const { return at_ == end_ ? '\0' : *at_; }
  bool take(char c);
  bool take_word(std::string_view word);
  bool take_digits();
  void skip_space();
  bool read_punctuation();
  bool read_token(JsonEvent& event);
  bool read_string(JsonString& string);
  bool read_number();
  bool reject(std::string_view why);

  const char *at_, *end_;
  JsonRules rules_;
  State state_ = State::kStart;
  std::string closers_;  // of the open objects and arrays
  std::optional<JsonError> error_;
};

// Returns the first error of `text`, or nothing if it is valid.
std::optional<JsonError> find_json_error(std::string_view text, JsonRules rules = {});

// Returns the double that is nearest to a valid JSON number, or an infinity if it is too large.
double json_double(std::string_view number);

}  // namespace andyx
