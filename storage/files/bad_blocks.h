// Reading a file although the disk cannot read some of it any more. Such blocks are written anew,
// as zeros, which lets the disk put them elsewhere: who reads the file next must not fail at them.
//
// Any thread; nobody else may use the file. Tries a block several times before it gives it up.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "protocol/base/error.h"

namespace rocksdb {
class FileSystem;
class FSRandomAccessFile;
}  // namespace rocksdb

namespace andyx::files {

// Returns whether the text of an error names a cause that a bad sector can have. RocksDB does not
// keep the number of an error.
bool is_media_error(std::string_view error);

// Reads into `to`, repeats that after an error, and returns the number of bytes. Returns kCorrupt
// only if the range has a media error every time, although the disk reads other data of the file
// between and after the attempts. Any other failure is kIo, because it can pass.
Result<std::size_t> read_or_diagnose(rocksdb::FSRandomAccessFile& file, std::uint64_t file_bytes,
                                     std::uint64_t at, std::span<char> to);

// kIo: more than kMostBadBlocks cannot be read, or written. Then it is the disk that has failed,
// and the file is as it was.
inline constexpr std::size_t kMostBadBlocks = 256;
Result<std::string> read_past_bad_blocks(rocksdb::FileSystem& fs, const std::string& path);

}  // namespace andyx::files
