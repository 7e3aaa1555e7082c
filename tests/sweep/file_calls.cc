// Replaces the file functions of the C library, for this program and for the libraries that it
// loads. Each one asks file_faults.h whether it must fail.
#include <dirent.h>
#include <dlfcn.h>
#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <climits>
#include <cstdio>
#include <string>

#include "tests/sweep/file_faults.h"

namespace andyx::test::sweep {
namespace {

std::string path_of(int fd) {
  std::array<char, PATH_MAX> path;
  const std::string link = "/proc/self/fd/" + std::to_string(fd);
  const int saved = errno;  // The caller of readdir() tells an error from the end by it.
  const ssize_t size = ::readlink(link.c_str(), path.data(), path.size());
  errno = saved;
  return size < 0 ? std::string() : std::string(path.data(), size);
}

bool fails(const char* call, const std::string& path, std::size_t* bytes = nullptr) {
  const int error = error_of_call(call, path);
  if (error == kShortTransfer && bytes != nullptr) *bytes = (*bytes + 1) / 2;
  if (error > 0) errno = error;
  return error > 0;
}

bool fails(const char* call, int fd, std::size_t* bytes = nullptr) {
  return fails(call, path_of(fd), bytes);
}

bool fails_at(const std::string& call, int folder, const char* path) {
  if (folder == AT_FDCWD) return fails(call.c_str(), path);
  return fails((call + "at").c_str(), path_of(folder) + "/" + path);
}

}  // namespace

// The label gives the function its symbol, so it does not conflict with the system's declaration.
// NOLINTBEGIN(bugprone-macro-parentheses)
#define ANDYX_REPLACE(Type, name, parameters, result)                                       \
  Type replaced_##name parameters __asm__(#name);                                           \
  Type replaced_##name parameters {                                                         \
    static const auto real = reinterpret_cast<Type(*) parameters>(dlsym(RTLD_NEXT, #name)); \
    return result;                                                                          \
  }
// NOLINTEND(bugprone-macro-parentheses)
#define ANDYX_REPLACE_WITH_64(Type, name, parameters, result) \
  ANDYX_REPLACE(Type, name, parameters, result)               \
  ANDYX_REPLACE(Type, name##64, parameters, result)

ANDYX_REPLACE_WITH_64(int, open, (const char* path, int flags, mode_t mode),
                      fails((flags & O_CREAT) != 0 ? "create" : "open", path)
                          ? -1
                          : real(path, flags, mode))
ANDYX_REPLACE_WITH_64(int, openat, (int folder, const char* path, int flags, mode_t mode),
                      fails_at("open", folder, path) ? -1 : real(folder, path, flags, mode))
ANDYX_REPLACE(DIR*, opendir, (const char* path), fails("opendir", path) ? nullptr : real(path))
ANDYX_REPLACE_WITH_64(void*, readdir, (DIR * folder),
                      fails("readdir", dirfd(folder)) ? nullptr : real(folder))
ANDYX_REPLACE(int, access, (const char* path, int mode),
              fails("stat", path) ? -1 : real(path, mode))
ANDYX_REPLACE_WITH_64(int, stat, (const char* path, void* info),
                      fails("stat", path) ? -1 : real(path, info))
ANDYX_REPLACE_WITH_64(int, fstat, (int fd, void* info), fails("fstat", fd) ? -1 : real(fd, info))
ANDYX_REPLACE_WITH_64(int, fstatat, (int folder, const char* path, void* info, int flags),
                      fails_at("stat", folder, path) ? -1 : real(folder, path, info, flags))
ANDYX_REPLACE_WITH_64(int, statvfs, (const char* path, void* info),
                      fails("statvfs", path) ? -1 : real(path, info))
ANDYX_REPLACE(int, mkdir, (const char* path, mode_t mode),
              fails("mkdir", path) ? -1 : real(path, mode))
ANDYX_REPLACE(int, mkdirat, (int folder, const char* path, mode_t mode),
              fails_at("mkdir", folder, path) ? -1 : real(folder, path, mode))
ANDYX_REPLACE(int, rename, (const char* from, const char* to),
              fails("rename", to) ? -1 : real(from, to))
ANDYX_REPLACE(int, renameat, (int source, const char* from, int target, const char* to),
              fails_at("rename", target, to) ? -1 : real(source, from, target, to))
ANDYX_REPLACE(int, renameat2,
              (int source, const char* from, int target, const char* to, unsigned flags),
              fails_at("rename", target, to) ? -1 : real(source, from, target, to, flags))
ANDYX_REPLACE(int, unlink, (const char* path), fails("unlink", path) ? -1 : real(path))
ANDYX_REPLACE(int, unlinkat, (int folder, const char* path, int flags),
              fails_at("unlink", folder, path) ? -1 : real(folder, path, flags))
ANDYX_REPLACE(size_t, fread_unlocked, (void* to, size_t size, size_t count, FILE* file),
              fails("fread", fileno(file)) ? 0 : real(to, size, count, file))
ANDYX_REPLACE(ssize_t, read, (int fd, void* to, size_t bytes),
              fails("read", fd, &bytes) ? -1 : real(fd, to, bytes))
ANDYX_REPLACE_WITH_64(ssize_t, pread, (int fd, void* to, size_t bytes, off_t at),
                      fails("read", fd, &bytes) ? -1 : real(fd, to, bytes, at))
ANDYX_REPLACE(ssize_t, write, (int fd, const void* from, size_t bytes),
              fails("write", fd, &bytes) ? -1 : real(fd, from, bytes))
ANDYX_REPLACE_WITH_64(ssize_t, pwrite, (int fd, const void* from, size_t bytes, off_t at),
                      fails("write", fd, &bytes) ? -1 : real(fd, from, bytes, at))
ANDYX_REPLACE(int, fsync, (int fd), fails("sync", fd) ? -1 : real(fd))
ANDYX_REPLACE(int, fdatasync, (int fd), fails("sync", fd) ? -1 : real(fd))
// RocksDB calls this without flags to find out whether the kernel has it.
ANDYX_REPLACE(int, sync_file_range, (int fd, off_t at, off_t bytes, unsigned flags),
              flags != 0 && fails("sync", fd) ? -1 : real(fd, at, bytes, flags))
ANDYX_REPLACE_WITH_64(int, ftruncate, (int fd, off_t bytes),
                      fails("truncate", fd) ? -1 : real(fd, bytes))
ANDYX_REPLACE_WITH_64(int, fallocate, (int fd, int mode, off_t at, off_t bytes),
                      fails("fallocate", fd) ? -1 : real(fd, mode, at, bytes))
// Only a written file can report an error here, and Linux closes it nevertheless.
ANDYX_REPLACE(int, close, (int fd),
              (fcntl(fd, F_GETFL) & O_ACCMODE) != O_RDONLY && fails("close", fd) ? (real(fd), -1)
                                                                                 : real(fd))

}  // namespace andyx::test::sweep
