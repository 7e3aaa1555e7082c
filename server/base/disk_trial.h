// Whether a disk takes writes and gives them back: a small file is written, synced, and read from
// the disk. On a thread of its own, which may hang as long as the disk does.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "protocol/base/error.h"

namespace andyx::server {

// Writes the file at `path`, reads it back and removes it. Blocks.
Status try_disk(const std::string& path);

class DiskTrial {
 public:
  static std::unique_ptr<DiskTrial> begin(std::function<Status()> attempt);
  std::optional<Status> outcome() const;  // nothing: it is not over

 private:
  struct Shared;
  std::shared_ptr<Shared> shared_;
};

}  // namespace andyx::server
