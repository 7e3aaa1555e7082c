// A user's text file as a stream of UTF-8 bytes with line numbers, for the readers of CSV and JSON
// Lines. Lines end in LF, CRLF or CR. One thread.
#pragma once

#include <iconv.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "protocol/base/error.h"
#include "tools/cli/produce_arguments.h"

namespace andyx::tools {
class StopSignal;
}

namespace andyx::cli {

class TextInput {
 public:
  static constexpr int kEnd = -1;

  // Reads from `fd`, which the caller keeps open. A byte order mark takes precedence over
  // `encoding`, which is UTF-8 if it is empty. `stop` ends the input with an error.
  TextInput(int fd, std::string encoding, LineRanges skipped, const tools::StopSignal& stop);

  // Return the next byte, or kEnd. After kEnd, status() says whether the input is complete.
  int peek() {
    return at_ < text_.size() || fill() ? static_cast<unsigned char>(text_[at_]) : kEnd;
  }
  int get() {
    const int c = peek();
    if (c == kEnd) return c;
    ++at_;
    if (c == '\r' || (c == '\n' && !after_cr_)) ++line_;
    after_cr_ = c == '\r';
    return c;
  }
  const Status& status() const { return status_; }
  std::uint64_t line() const { return line_; }  // of the next byte

  // Advances past line ends, the lines that the user wants to skip, and the byte order marks of
  // files that were concatenated.
  void skip_to_content(bool keeps_marks = false);
  // Advances to the end of the line.
  void skip_line();
  // Returns the next `bytes` bytes, or fewer at the end, without consuming them.
  std::string_view look_ahead(std::size_t bytes);
  // Returns a separate input that has the next lines, without consuming them. It has fewer than
  // `lines` lines if they are very long, or if the writer of a pipe pauses.
  TextInput sample(std::size_t lines);

 private:
  struct CloseConverter {
    void operator()(iconv_t converter) const { ::iconv_close(converter); }
  };

  bool fill();  // appends at least one byte to text_, or returns false
  Status read_block();
  Status detect_encoding();
  Status convert();
  bool is_readable(int timeout_ms) const;

  int fd_;
  std::string encoding_;
  LineRanges skipped_;
  const tools::StopSignal& stop_;
  std::unique_ptr<void, CloseConverter> converter_;  // null for UTF-8
  std::string raw_;                                  // read, but not yet converted
  std::string text_;
  std::size_t at_ = 0;
  std::uint64_t line_ = 1;
  bool after_cr_ = false, detected_ = false, ended_ = false;
  Status status_;
};

// Returns the text of a file, or of standard input if `path` is -, with LF as its line end. It
// stops after `max_bytes` + 1 bytes, so that the caller can reject a longer file.
Result<std::string> read_text_file(const std::string& path, std::size_t max_bytes);

// One message of a CSV or JSON Lines file.
struct FileRecord {
  std::optional<std::string> key, message_id;
  std::string payload;
  std::uint64_t line = 0;  // on which it starts
};

// Reads the next record, and returns false at the end. An error is final; it is kBadArgument and
// names the line if the content is at fault.
using RecordReader = std::move_only_function<Result<bool>(FileRecord&)>;
// Receives a sentence about a decision that the user should know of, such as a skipped title.
using InputNote = std::function<void(const std::string&)>;

// Returns kBadArgument with a message that starts with the line number.
std::unexpected<Error> line_error(std::uint64_t line, const std::string& why, std::string remedy);
// Returns the error for a line that is not valid UTF-8.
std::unexpected<Error> encoding_error(std::uint64_t line);
// Returns the start of `text` in quotes, with control characters escaped for a terminal.
std::string excerpt(std::string_view text);

}  // namespace andyx::cli
