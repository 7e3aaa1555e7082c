// Implements the lookups of StorageShard by time and by size. Each reads a logarithmic number of
// index rows. Any thread; blocks on the disk.
#pragma once

#include <type_traits>
#include <vector>

#include "storage/index/log_view.h"

namespace andyx::storage {

class LogLookup {
 public:
  LogLookup(Database& database, LogTable& table, LogId log)
      : database_(database), table_(table), log_(log) {}

  Result<Offset> find_time(TimeUs time_us, TimeUs future_us);
  Result<std::vector<TimedStretch>> producer_times(Offset from, Offset to);
  Result<StorageShard::Sized> find_size(std::uint64_t max_bytes);
  Result<std::uint64_t> bytes_from(Offset from);
  Result<std::uint64_t> bytes_below(Offset to);

 private:
  // Returns look(view) for a consistent view.
  template <typename Look>
  std::invoke_result_t<Look, LogView&> consistently(const Look& look);
  Result<Offset> find_time_in(const Run& run, std::uint64_t version, TimeUs time_us);
  Result<StorageShard::Sized> find_size_in(const Run& run, std::uint64_t bytes_after,
                                           std::uint64_t max_bytes);

  Database& database_;
  LogTable& table_;
  const LogId log_;
};

}  // namespace andyx::storage
