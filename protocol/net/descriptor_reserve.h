// Keeps accepted connections from using the file descriptors that the rest of the process needs.
// The kernel always assigns the lowest free number. If no accepted connection may keep one of the
// highest numbers, that many descriptors therefore remain for files and outgoing connections,
// whichever listener the connections arrive at. Thread-safe.
#pragma once

#include <atomic>
#include <limits>

namespace andyx::net {

// Listeners close a connection whose descriptor has this number or a higher one.
inline std::atomic<int> first_reserved_descriptor{std::numeric_limits<int>::max()};

inline bool is_reserved_descriptor(int fd) {
  return fd >= first_reserved_descriptor.load(std::memory_order_relaxed);
}

}  // namespace andyx::net
