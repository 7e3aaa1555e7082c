// RocksDB's options, each with its reason. Inside of storage only.
#pragma once

#include <rocksdb/options.h>

#include <memory>
#include <vector>

#include "storage/database.h"

namespace andyx::storage {

inline constexpr const char* kIndexFamilyName = "index";
// Every fourth flush rewrites its first level, so that must be small. Older versions accept no
// tables on further levels, so it is unlimited before Format::kLogIndex.
inline constexpr std::uint64_t kFirstLevelBytes = 4 << 20;

rocksdb::DBOptions database_options(const DatabaseOptions& options, rocksdb::Env* env,
                                    std::shared_ptr<rocksdb::EventListener> listener);
std::vector<rocksdb::ColumnFamilyDescriptor> family_descriptors(
    const DatabaseOptions& options, const std::shared_ptr<rocksdb::Cache>& cache,
    const rocksdb::CompactionFilter* log_filter);

}  // namespace andyx::storage
