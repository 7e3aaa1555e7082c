// Appends records to a WAL file past the page cache (O_DIRECT), each with one write. Such a write
// is of whole pages: it begins with what the file's last page holds already, and ends in zeros.
//
// One thread at a time; but write_completed() may run while the next record is gathered.
#pragma once

#include <rocksdb/file_system.h>

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "protocol/base/shared_bytes.h"

namespace andyx::storage {

// Whether the file system of `directory` keeps direct and cached access to a file coherent, and
// gains by it: ext4 and XFS. It need not be there yet.
bool suits_direct_io(const std::string& directory);

class DirectWriter {
 public:
  // Makes the file, empty. Null: it cannot be written in this way.
  static std::unique_ptr<DirectWriter> open(rocksdb::FileSystem& fs, const std::string& path);
  explicit DirectWriter(std::unique_ptr<rocksdb::FSWritableFile> file) : file_(std::move(file)) {}

  // The next record follows `last_page`, which lies at `at` of the file. False: this disk is too
  // slow to gain by it.
  bool begin(std::uint64_t at, std::string_view last_page, std::size_t record_bytes);
  bool gathers() const { return !gathered_.pages.empty(); }
  rocksdb::IOStatus gather(std::string_view bytes);
  std::uint64_t complete();  // where the file will end
  rocksdb::IOStatus write_completed();

 private:
  struct Write {
    std::uint64_t at = 0;
    SharedBytes pages;
    std::size_t used = 0;
  };

  const std::unique_ptr<rocksdb::FSWritableFile> file_;
  Write gathered_, completed_;
  std::atomic<std::uint32_t> slow_writes_{0};  // in a row
};

}  // namespace andyx::storage
