// A directory for one test, under $TMPDIR or /tmp, and functions for its files. It is removed with
// all it holds at the end; but if a check of an integration suite failed, one that is worth it is
// kept and its path printed. Owned by one thread.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace andyx::test {

class TempDir {
 public:
  enum class AfterFailure { kKeep, kRemove };
  enum Where : std::uint8_t { kDisk, kMemory };  // memory: many small files, no real syncs

  explicit TempDir(AfterFailure after_failure = AfterFailure::kKeep)
      : TempDir(kDisk, after_failure) {}
  explicit TempDir(Where where, AfterFailure after_failure = AfterFailure::kKeep);
  ~TempDir();
  TempDir(const TempDir&) = delete;
  TempDir& operator=(const TempDir&) = delete;

  const std::string& path() const { return path_; }
  std::string file(const std::string& name) const { return path_ + "/" + name; }

 private:
  AfterFailure after_failure_;
  std::string path_;
};

std::string read_file(const std::string& path);  // empty when missing
void write_file(const std::string& path, const std::string& content);
// In place, as a disk does it: who has the file open sees it.
void overwrite(const std::string& path, std::uint64_t at, const std::string& bytes);
void flip_bit(const std::string& path, std::uint64_t at, unsigned bit);
// Returns the sorted paths of the files at any depth whose names have this ending.
std::vector<std::string> files_in(const std::string& directory, const std::string& ending = {});

}  // namespace andyx::test
