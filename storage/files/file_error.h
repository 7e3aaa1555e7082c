// RocksDB's statuses as our errors: what was done, to which file, and what came of it.
#pragma once

#include <rocksdb/status.h>

#include <string>

#include "protocol/base/error.h"

namespace andyx::files {

inline std::unexpected<Error> file_error(const rocksdb::Status& status, const std::string& what) {
  const ErrorCode code = status.IsCorruption() ? ErrorCode::kCorrupt
                         : status.IsNoSpace()  ? ErrorCode::kDiskFull
                                               : ErrorCode::kIo;
  return fail(code, "cannot " + what + ": " + status.ToString());
}

}  // namespace andyx::files
