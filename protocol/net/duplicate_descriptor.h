// Duplicates a file descriptor. Usable from any thread.
#pragma once

#include <fcntl.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <cerrno>

namespace andyx::net {

// Returns a close-on-exec duplicate that the caller owns, or -1 with errno set.
//
// The thread sanitizer tracks descriptors by number and misses libuv's close, which is a raw system
// call. After dup() or F_DUPFD_CLOEXEC it therefore reports a race with the thread that last opened
// that number. Opening a new descriptor resets its record, so the number is obtained that way.
inline int duplicate_descriptor(int fd) {
  const int copy = eventfd(0, EFD_CLOEXEC);
  if (copy < 0 || dup3(fd, copy, O_CLOEXEC) >= 0) return copy;
  const int error = errno;
  ::close(copy);
  errno = error;
  return -1;
}

}  // namespace andyx::net
