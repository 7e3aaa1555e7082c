// The data directory of andyx-server --dev, which is deleted when this object is destroyed. It
// belongs to the main thread, and must outlive the server.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "protocol/base/error.h"

namespace andyx::server {

class TemporaryDirectory {
 public:
  // Creates a directory in TMPDIR, or in /tmp, that only this user can access. Returns kIo if that
  // fails.
  static Result<std::unique_ptr<TemporaryDirectory>> create();
  ~TemporaryDirectory();
  TemporaryDirectory(const TemporaryDirectory&) = delete;
  TemporaryDirectory& operator=(const TemporaryDirectory&) = delete;

  const std::string& path() const { return path_; }

 private:
  explicit TemporaryDirectory(std::string path) : path_(std::move(path)) {}

  const std::string path_;
};

}  // namespace andyx::server
