// The first error of a worker. Any thread.
#pragma once

#include <mutex>
#include <optional>

#include "protocol/base/error.h"

namespace andyx::bench {

class FirstError {
 public:
  void keep(const Error& error) {
    const std::lock_guard lock(mutex_);
    if (!error_) error_ = error;
  }
  std::optional<Error> get() const {
    const std::lock_guard lock(mutex_);
    return error_;
  }

 private:
  mutable std::mutex mutex_;
  std::optional<Error> error_;
};

}  // namespace andyx::bench
