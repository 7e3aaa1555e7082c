// For LD_PRELOAD: each sync waits as many milliseconds as the file $SYNC_DELAY_FILE has bytes.
// Shortening the file also releases the syncs that are already waiting.
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cstdlib>

namespace {

int delayed(long call, int fd) {
  constexpr int kStepMs = 10;
  const char* const path = std::getenv("SYNC_DELAY_FILE");
  struct stat file{};
  for (off_t ms = 0; path != nullptr && stat(path, &file) == 0 && ms < file.st_size; ms += kStepMs)
    usleep(kStepMs * 1'000);
  return static_cast<int>(syscall(call, fd));
}

}  // namespace

extern "C" {
int fsync(int fd) { return delayed(SYS_fsync, fd); }
int fdatasync(int fd) { return delayed(SYS_fdatasync, fd); }
}
