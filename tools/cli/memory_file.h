// Creates files that exist only in memory. Any thread.
#pragma once

#include <sys/mman.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <string>
#include <string_view>

#include "protocol/base/error.h"

namespace andyx::cli {

// Returns a descriptor from which `content` can be read, or kIo. The caller must close it.
inline Result<int> open_memory_file(std::string_view content) {
  const int fd = ::memfd_create("andyx-message", MFD_CLOEXEC);
  if (fd >= 0 && ::pwrite(fd, content.data(), content.size(), 0) == std::ssize(content)) return fd;
  const std::string why = std::strerror(errno);
  if (fd >= 0) ::close(fd);
  return fail(ErrorCode::kIo, "cannot store the message in memory: " + why);
}

}  // namespace andyx::cli
