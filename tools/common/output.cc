#include "tools/common/output.h"

#include <poll.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstring>
#include <string_view>

namespace andyx::tools {
namespace {

constexpr std::chrono::milliseconds kLongestWait{20};

bool is_fifo(int fd) {
  struct stat about{};
  return ::fstat(fd, &about) == 0 && S_ISFIFO(about.st_mode);
}

}  // namespace

Output::Output(int fd) : fd_(fd), is_pipe_(is_fifo(fd)) {}

Status Output::flush() { return flush({}); }

Status Output::flush(const std::function<void()>& while_full) {
  const bool keep_looking = is_pipe_ && while_full != nullptr;
  std::string_view rest = buffer_;
  while (!rest.empty() && !closed_) {
    if (keep_looking && !look(POLLOUT, {})) {
      while_full();
      look(POLLOUT, kLongestWait);
      continue;
    }
    // A pipe with room takes so much without waiting, and may wait with more.
    const std::size_t most = keep_looking ? PIPE_BUF : rest.size();
    const ssize_t count = ::write(fd_, rest.data(), std::min(rest.size(), most));
    if (count >= 0) {
      rest.remove_prefix(static_cast<std::size_t>(count));
      written_bytes_ += static_cast<std::uint64_t>(count);
    } else if (errno == EPIPE) {
      closed_ = true;
    } else if (errno == EAGAIN) {  // somebody made the terminal or pipe non-blocking
      pollfd wait{fd_, POLLOUT, 0};
      ::poll(&wait, 1, -1);
    } else if (errno != EINTR) {
      const int error = errno;
      buffer_.clear();
      return fail(ErrorCode::kIo, std::string("cannot write the output: ") + std::strerror(error));
    }
  }
  buffer_.clear();
  return {};
}

bool Output::look(short events, std::chrono::microseconds timeout) {
  pollfd wait{fd_, events, 0};  // errors and hang-ups are always reported
  const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(timeout);
  const timespec limit{seconds.count(), std::chrono::nanoseconds(timeout - seconds).count()};
  if (::ppoll(&wait, 1, &limit, nullptr) <= 0) return false;
  if ((wait.revents & (POLLERR | POLLHUP)) != 0) closed_ = true;
  return (wait.revents & events) != 0;
}

std::uint64_t Output::taken_bytes() const {
  int unread = 0;
  if (!is_pipe_ || ::ioctl(fd_, FIONREAD, &unread) != 0) return written_bytes_;
  // Others may write into the same pipe.
  return written_bytes_ - std::min(written_bytes_, static_cast<std::uint64_t>(unread));
}

}  // namespace andyx::tools
