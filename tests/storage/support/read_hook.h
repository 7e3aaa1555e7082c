// The real file system, with a call in the middle of each read.
#pragma once

#include <rocksdb/file_system.h>

#include <functional>
#include <memory>
#include <optional>
#include <string>

namespace andyx::storage::test {

class ReadHook final : public rocksdb::FileSystemWrapper {
 public:
  ReadHook();
  const char* Name() const override;
  rocksdb::IOStatus NewRandomAccessFile(const std::string& path,
                                        const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                                        rocksdb::IODebugContext* debug) override;

  std::function<void(const std::string& path)> on_read = [](const std::string&) {};
  // A read for which this returns true fails with an I/O error.
  std::function<bool(const std::string& path)> fails = [](const std::string&) { return false; };
  // Reads that include this position fail as they do at a bad sector.
  std::optional<std::uint64_t> bad_position;
  // Is also called for each prefetch.
  std::function<void(const std::string& path, std::size_t bytes)> on_request =
      [](const std::string&, std::size_t) {};
};

// Returns whether the calling thread has this name, such as "andyx-sort".
bool is_on_thread(const std::string& name);

}  // namespace andyx::storage::test
