// A FUSE file system with one file, /volume, that is as slow as a cloud's standard network volume.
// The script `mount` puts a loop device on it. The program ends when its file system is unmounted
// and no longer in use.
//
//   volume BACKING_FILE MOUNT_POINT
//
// Reads and writes share both limits. A flush is free, because such a volume acknowledges only
// durable writes.
#define FUSE_USE_VERSION 31

#include <errno.h>
#include <fcntl.h>
#include <fuse.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

static const int64_t kSecondNs = 1000000000;
static const int64_t kOperationsPerSecond = 3000;
static const int64_t kBytesPerSecond = 125 << 20;
static const int64_t kLatencyNs = 800000;
// A larger request counts as several operations.
static const int64_t kOperationBytes = 256 << 10;
// An idle volume saves up this much of each limit.
static const int64_t kBurstNs = 50000000;

static int backing_file;
// The times until which the accepted requests have used up each limit. All threads of libfuse share
// them.
static _Atomic int64_t operations_used_until_ns, bytes_used_until_ns;

static int64_t later(int64_t a_ns, int64_t b_ns) { return a_ns > b_ns ? a_ns : b_ns; }

// Charges a request to a limit, and returns the time at which that limit lets it pass.
static int64_t charge(_Atomic int64_t* used_until_ns, int64_t now_ns, int64_t cost_ns) {
  int64_t before_ns = *used_until_ns;
  int64_t after_ns = 0;
  do {
    after_ns = later(before_ns, now_ns - kBurstNs) + cost_ns;
  } while (!atomic_compare_exchange_weak(used_until_ns, &before_ns, after_ns));
  return later(after_ns, now_ns);
}

// Sleeps until the volume would have completed a request that arrives now.
static void delay(int64_t bytes) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  const int64_t now_ns = now.tv_sec * kSecondNs + now.tv_nsec;
  const int64_t operations = (bytes + kOperationBytes - 1) / kOperationBytes;
  const int64_t admitted_ns = later(
      charge(&operations_used_until_ns, now_ns, operations * kSecondNs / kOperationsPerSecond),
      charge(&bytes_used_until_ns, now_ns, bytes * kSecondNs / kBytesPerSecond));
  const int64_t done_ns = admitted_ns + kLatencyNs;
  const struct timespec done = {.tv_sec = done_ns / kSecondNs, .tv_nsec = done_ns % kSecondNs};
  while (clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &done, NULL) == EINTR) {
  }
}

static int on_read(const char* path, char* data, size_t bytes, off_t offset,
                   struct fuse_file_info* file) {
  delay((int64_t)bytes);
  const ssize_t count = pread(backing_file, data, bytes, offset);
  return count < 0 ? -errno : (int)count;
}

static int on_write(const char* path, const char* data, size_t bytes, off_t offset,
                    struct fuse_file_info* file) {
  delay((int64_t)bytes);
  const ssize_t count = pwrite(backing_file, data, bytes, offset);
  return count < 0 ? -errno : (int)count;
}

static int on_getattr(const char* path, struct stat* status, struct fuse_file_info* file) {
  if (strcmp(path, "/") == 0) {
    *status = (struct stat){.st_mode = S_IFDIR | S_IRWXU, .st_nlink = 2};
    return 0;
  }
  if (strcmp(path, "/volume") != 0) return -ENOENT;
  return fstat(backing_file, status) == 0 ? 0 : -errno;
}

static void* on_init(struct fuse_conn_info* connection, struct fuse_config* config) {
  connection->max_background = 32;  // the queue depth; each request sleeps in a dedicated thread
  config->attr_timeout = 86400;     // the size never changes
  return NULL;
}

int main(int argc, char** argv) {
  if (argc != 3) {
    fputs("usage: volume BACKING_FILE MOUNT_POINT\n", stderr);
    return 2;
  }
  backing_file = open(argv[1], O_RDWR);
  if (backing_file < 0) {
    perror(argv[1]);
    return 1;
  }
  const struct fuse_operations handlers = {
      .getattr = on_getattr, .read = on_read, .write = on_write, .init = on_init};
  // libfuse returns to the caller once the file system is mounted, and continues in the background.
  char* words[] = {argv[0], argv[2], "-o", "max_threads=32,max_idle_threads=32"};
  return fuse_main(sizeof(words) / sizeof(words[0]), words, &handlers, NULL);
}
