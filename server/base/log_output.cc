#include "server/base/log_output.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>

namespace andyx::server {

// O_NONBLOCK on `fd` itself would also affect the other processes that share it.
LogOutput::LogOutput(int fd) : fd_(fd) {
  struct stat status{};
  if (::fstat(fd, &status) != 0) return;
  is_socket_ = S_ISSOCK(status.st_mode);
  is_file_ = S_ISREG(status.st_mode);
  if (is_socket_ || is_file_) return;
  const std::string path = "/proc/self/fd/" + std::to_string(fd);
  own_fd_ = ::open(path.c_str(), O_WRONLY | O_NONBLOCK | O_CLOEXEC | O_NOCTTY);
  if (own_fd_ >= 0) fd_ = own_fd_;
}

LogOutput::~LogOutput() {
  if (own_fd_ >= 0) ::close(own_fd_);
}

void LogOutput::write(std::string_view line) {
  if (!flush() && buffered_.size() + line.size() > kMaxBufferedBytes) {
    ++dropped_lines_;
    return;
  }
  buffered_ += line;
  flush();
}

bool LogOutput::flush(int wait_ms) {
  while (!buffered_.empty()) {
    pollfd ready{.fd = fd_, .events = POLLOUT, .revents = 0};
    if (!is_file_ && ::poll(&ready, 1, wait_ms) != 1) return false;
    // A writable pipe takes PIPE_BUF bytes without blocking, even if it could not be opened again.
    const std::size_t size =
        is_file_ ? buffered_.size() : std::min<std::size_t>(buffered_.size(), PIPE_BUF);
    const ssize_t written = is_socket_
                                ? ::send(fd_, buffered_.data(), size, MSG_DONTWAIT | MSG_NOSIGNAL)
                                : ::write(fd_, buffered_.data(), size);
    if (written > 0) {
      buffered_.erase(0, static_cast<std::size_t>(written));
    } else if (errno == EAGAIN || errno == EINTR) {
      return false;
    } else {  // the reader has gone, or the disk is full
      dropped_lines_ += static_cast<std::uint64_t>(std::ranges::count(buffered_, '\n'));
      buffered_.clear();
      return false;
    }
  }
  return true;
}

}  // namespace andyx::server
