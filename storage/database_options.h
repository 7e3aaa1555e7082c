// RocksDB's options, each with its reason. Inside of storage only.
#pragma once

#include <rocksdb/options.h>

#include <memory>
#include <vector>

#include "storage/database.h"

namespace andyx::storage {

inline constexpr const char* kIndexFamilyName = "index";

rocksdb::DBOptions database_options(const DatabaseOptions& options, rocksdb::Env* env,
                                    std::shared_ptr<rocksdb::EventListener> listener);
std::vector<rocksdb::ColumnFamilyDescriptor> family_descriptors(
    const DatabaseOptions& options, const std::shared_ptr<rocksdb::Cache>& cache,
    const rocksdb::CompactionFilter* log_filter);

}  // namespace andyx::storage
