// Turns the directory of a closed shard into one of an earlier format, which nothing writes.
#pragma once

#include <doctest/doctest.h>
#include <rocksdb/db.h>
#include <rocksdb/write_batch.h>
#include <xxhash.h>

#include <fstream>
#include <string>

#include "protocol/text/encodings.h"
#include "storage/database.h"
#include "storage/files/twin_place.h"
#include "storage/index/index_rows.h"

namespace andyx::storage::test {

inline void write_format_file(const std::string& directory, int version) {
  const std::string line = "andyx storage format " + std::to_string(version) + "\n";
  const std::string file = directory + "/FORMAT";
  for (const std::string& each : {file, files::copy_path(file)})
    std::ofstream(each) << line << to_hex(XXH3_64bits(line.data(), line.size()), 16) << '\n';
}

// Deletes the rows that `version` did not have. Before format 7, the shard must not have sorted.
inline void lower_format(const std::string& directory, int version) {
  const auto database = Database::open(rocksdb::FileSystem::Default(),
                                       {.path = directory + "/db",
                                        .segments_path = directory + "/segments",
                                        .generation_bytes = 1 << 20},
                                       {.failed = [](const std::string& why) { FAIL(why); },
                                        .flushed = [] {},
                                        .segment_kept = [] {}})
                            .value();
  rocksdb::WriteBatch batch;
  const auto remove = [&](Family family, const std::string& prefix) {
    REQUIRE(database->visit_rows(family, prefix, [&](std::string_view key, std::string_view) {
      return batch.Delete(database->family(family), key).ok();
    }));
  };
  if (version < 7) remove(Family::kHead, std::string(1, kSortedTag));
  if (version < 6) {
    remove(Family::kHead, std::string(1, kErasureTag));
    remove(Family::kIndex, log_index_prefix());
  }
  REQUIRE(database->db().Write({}, &batch).ok());
  REQUIRE(database->flush_all());
  write_format_file(directory, version);
}

}  // namespace andyx::storage::test
