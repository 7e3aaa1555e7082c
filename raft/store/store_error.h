// RocksDB's statuses as our errors, and the one way back for a node whose peer lost its store.
#pragma once

#include <rocksdb/status.h>

#include <string>

#include "protocol/base/error.h"
#include "storage/files/file_error.h"

namespace andyx::raft {

inline constexpr const char* kRejoin =
    "This peer may have lost a vote or entries that it acknowledged, so it "
    "cannot safely continue. Its node must rejoin the group as a new peer "
    "with an empty store";

// Says what to do as well.
inline std::unexpected<Error> store_error(const Error& error) {
  const char* const to_do = error.code == ErrorCode::kCorrupt ? kRejoin
                            : error.code == ErrorCode::kDiskFull
                                ? "Free disk space and restart the node"
                                : "Check the disk and restart the node";
  return fail(error.code, error.message + ". " + to_do, error.specific_remedy);
}

inline std::unexpected<Error> store_error(const rocksdb::Status& status, const std::string& where) {
  return store_error(files::file_error(status, where).error());
}

}  // namespace andyx::raft
