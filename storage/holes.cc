#include "storage/holes.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

namespace andyx::storage {

Result<bool> punch_hole(const std::string& path, std::uint64_t from, std::uint64_t to) {
  const int fd = ::open(path.c_str(), O_WRONLY | O_CLOEXEC);
  if (fd < 0) return fail(ErrorCode::kIo, "cannot open " + path + ": " + std::strerror(errno));
  const int punched = ::fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
                                  static_cast<off_t>(from), static_cast<off_t>(to - from));
  const int error = punched == 0 ? 0 : errno;
  ::close(fd);
  if (error == 0) return true;
  // A full disk may lack the room to note a hole down.
  if (error == EOPNOTSUPP || error == ENOSYS || error == ENOSPC) return false;
  return fail(ErrorCode::kIo, "cannot punch a hole in " + path + ": " + std::strerror(error));
}

std::uint64_t allocated_bytes(const std::string& path, std::uint64_t bytes) {
  struct stat file{};
  if (::stat(path.c_str(), &file) != 0) return bytes;
  return std::min(bytes, static_cast<std::uint64_t>(file.st_blocks) * 512);
}

}  // namespace andyx::storage
