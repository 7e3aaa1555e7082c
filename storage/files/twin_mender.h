// Finds out which of two copies of RocksDB's files is whole, by checksums, and puts it in the place
// of the other. See twin_files.h, which it is a part of.
//
// One thread at a time.
#pragma once

#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "protocol/base/error.h"
#include "storage/files/record_file.h"
#include "storage/files/table_sum.h"
#include "storage/files/twin_place.h"

namespace andyx::files {

using Mended = std::vector<std::string>;  // a line for each file, for the log
using Pace = std::function<bool(std::uint64_t bytes)>;

class TwinMender {
 public:
  // `files`: held by who deletes one of the files.
  TwinMender(rocksdb::FileSystem& fs, const TwinPlace& place, std::mutex& files)
      : fs_(fs), place_(place), files_(files) {}

  // See TwinFiles.
  Result<Mended> heal(bool whole_tables);
  Result<Mended> check(const Pace& pace, const std::string& only_table = {});
  bool is_intact(const std::string& table);

 private:
  struct Copy {  // of a MANIFEST or a WAL
    std::string path;
    bool exists = false;
    Walked walked;  // nothing where it cannot be read
  };

  Result<std::set<std::string>> names(TwinKind kind) const;  // in either directory
  bool exists(const std::string& path) const;
  std::optional<std::uint64_t> size_of(const std::string& path) const;
  void note(const std::string& path, const std::string& what);
  // Puts the first `bytes` of `from` in the place of `to`, which may be missing, and notes it.
  Status replace(const std::string& from, const std::string& to, std::uint64_t bytes);
  Status remove_leftovers();

  Copy look_at(std::string path) const;
  Status heal_records(const std::string& name, bool manifest);
  Status check_records(const std::string& name);

  std::string manifest_named_by(const std::string& current) const;  // empty: none that is there
  Status heal_current();

  bool ends_agree(const std::string& name, std::uint64_t size) const;
  std::optional<TableSum> sum_of(const std::string& path, const Pace& pace);
  bool whole_for_rocksdb(const std::string& path) const;
  Status heal_tables(bool whole);
  Status heal_table(const std::string& name, bool whole);
  Status check_table(const std::string& name, const Pace& pace);

  // Writes into `to` what is right in `from`, where they differ.
  Status patch(const std::string& from, const std::string& to, Stretch stretch);

  rocksdb::FileSystem& fs_;
  const TwinPlace& place_;
  std::mutex& files_;
  Mended mended_;
  std::set<std::string> damaged_manifests_;
  bool had_copies_ = false;         // any, before heal()
  std::uint64_t first_copies_ = 0;  // made where there were none
  bool stopped_ = false;            // by the pace
};

}  // namespace andyx::files
