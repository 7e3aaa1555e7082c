// What the disk has of a file, not what the kernel remembers of it. Linux marks a page clean when
// its write-back has failed: the next fsync writes nothing and returns 0, and readers go on seeing
// data that no disk has (PostgreSQL calls it "fsyncgate"). So what a killed process, or one whose
// sync failed, has left must be read from the disk before anybody relies on it.
//
// Any thread, before the files are opened. Past rocksdb::FileSystem: it has no such calls.
#pragma once

#include <string>

#include "protocol/base/error.h"

namespace andyx::files {

// Writes what waits to be written, and makes the kernel forget the rest. Pages that it keeps, since
// somebody has them mapped, are read past it, and a new file takes the place of this one. Nothing
// to do where there is no file, or no disk below it (tmpfs). kIo, kDiskFull.
Status read_from_disk(const std::string& path);

// The same for all files in `directory` but LOCK; nothing where it is missing. Tables are left out,
// because RocksDB relies on one only after its sync has succeeded.
Status read_all_from_disk(const std::string& directory);

}  // namespace andyx::files
