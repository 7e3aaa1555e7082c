// Writes log lines to a file descriptor without waiting for its reader. If a pipe, socket or
// terminal accepts no more, lines are buffered up to a limit, and dropped and counted after that.
// A regular file is always written directly. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace andyx::server {

class LogOutput {
 public:
  static constexpr std::size_t kMaxBufferedBytes = std::size_t{256} * 1024;

  explicit LogOutput(int fd);  // `fd` must stay open, and its flags are not changed
  ~LogOutput();
  LogOutput(const LogOutput&) = delete;
  LogOutput& operator=(const LogOutput&) = delete;

  // Writes or buffers the whole line, or drops it.
  void write(std::string_view line);
  // Writes buffered lines for as long as the reader takes some within `wait_ms`. Returns true if
  // none remain.
  bool flush(int wait_ms = 0);
  std::uint64_t dropped_lines() const { return dropped_lines_; }

 private:
  int fd_;
  int own_fd_ = -1;  // the same pipe or terminal, opened in non-blocking mode
  bool is_socket_ = false;
  bool is_file_ = false;
  std::string buffered_;
  std::uint64_t dropped_lines_ = 0;
};

}  // namespace andyx::server
