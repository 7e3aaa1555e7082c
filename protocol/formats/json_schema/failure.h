// How the code in this folder abandons its work and words its errors. Any thread.
#pragma once

#include <cstddef>
#include <stdexcept>
#include <string>
#include <string_view>
#include "protocol/base/escaped_text.h"

namespace andyx::formats::json_schema {

// Reports invalid input or an exceeded limit. It never leaves this folder.
struct Failure : std::runtime_error {
  explicit Failure(const std::string& text, bool is_reference_missing = false)
      : std::runtime_error(text), lacks_reference(is_reference_missing) {}

  bool lacks_reference;
};

// Bounds work. A step is about as long as checking a value against one simple subschema.
class Budget {
 public:
  Budget(std::size_t steps, const char* message)
      : steps_(steps), half_(steps / 2), message_(message) {}

  std::size_t left() const { return steps_; }
  // Returns true if half of the budget would remain after these steps.
  bool has_spare(std::size_t steps) const { return steps_ >= half_ && steps <= steps_ - half_; }

  void spend(std::size_t steps) {
    if (steps > steps_) throw Failure(message_);
    steps_ -= steps;
  }
  void spend_on(std::string_view text) { spend(1 + text.size() / 16); }

 private:
  std::size_t steps_, half_;
  const char* message_;
};

inline bool is_continuation(char byte) { return (static_cast<unsigned char>(byte) >> 6U) == 2; }

// Removes the middle of a long UTF-8 text, and escapes control characters.
inline std::string excerpt(std::string_view text) {
  if (text.size() <= 100) return escape_field(text);
  std::size_t head = 30, tail = text.size() - 67;
  while (head > 0 && is_continuation(text[head])) --head;
  while (tail < text.size() && is_continuation(text[tail])) ++tail;
  return escape_field(text.substr(0, head)) + "..." + escape_field(text.substr(tail));
}

inline std::string child_path(const std::string& path, std::string_view name) {
  return excerpt(path + '/' + excerpt(name));
}

}  // namespace andyx::formats::json_schema
