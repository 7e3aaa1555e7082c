// What wakes a loop that polls: a descriptor that is readable from ring() until silence(). Any
// thread.
//
// Not uv_async: before libuv 1.45 a woken loop spins until uv_async_send() has returned, also where
// it has just taken the core of the thread that is in there.
#pragma once

#include <sys/eventfd.h>
#include <unistd.h>

namespace andyx::net {

class Doorbell {
 public:
  Doorbell() = default;
  Doorbell(const Doorbell&) = delete;
  Doorbell& operator=(const Doorbell&) = delete;
  ~Doorbell() {
    if (fd_ >= 0) ::close(fd_);
  }

  int fd() const { return fd_; }  // -1: there is none, and errno says why
  void ring() const { ::eventfd_write(fd_, 1); }
  void silence() const {
    eventfd_t rings = 0;
    ::eventfd_read(fd_, &rings);
  }

 private:
  const int fd_ = ::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
};

}  // namespace andyx::net
