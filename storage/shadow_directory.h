// Makes a stand-in for a data directory, on which recovery can run without changing the original.
#pragma once

#include <string>

#include "protocol/base/error.h"

namespace andyx::storage {

class ShadowDirectory {
 public:
  // Fills the empty directory `shadow` with copies of the files that recovery may write, and with
  // links to the segments, which hold nearly all data. The shadow must be opened with
  // ShardOptions::reclaims_space off, or segments would be changed through the links. No server can
  // start on `original` until the result is destroyed. Returns kDataDirLocked or kIo. Blocks.
  static Result<ShadowDirectory> create(const std::string& original, const std::string& shadow);

  ShadowDirectory(ShadowDirectory&& other) noexcept;
  ShadowDirectory& operator=(ShadowDirectory&&) = delete;
  ~ShadowDirectory();

 private:
  explicit ShadowDirectory(int lock_fd) : lock_fd_(lock_fd) {}

  int lock_fd_;  // -1: the original has no lock file
};

}  // namespace andyx::storage
