// Database::salvage(), which rebuilds the MANIFEST from the tables that are still intact.
#include <rocksdb/env.h>
#include <rocksdb/sst_file_reader.h>

#include <cstdio>

#include "protocol/base/try.h"
#include "storage/database.h"
#include "storage/database_options.h"
#include "storage/rocksdb_error.h"

namespace andyx::storage {
namespace {

// The repair makes a table of each WAL file. Where one had been flushed before, two tables have its
// rows, and a RocksDB with assertions (Debian's) refuses them, in these words. The number of the
// one whose rows are all in the other; 0: it is something else.
std::uint64_t table_held_twice(const rocksdb::Status& status) {
  const std::string said = status.ToString();
  const std::size_t at = said.find("L0 file #");
  unsigned long long one, first, last, other, other_first, other_last;
  if (at == said.npos) return 0;
  // NOLINTNEXTLINE(bugprone-unchecked-string-to-number-conversion): they have 64 bits
  const int numbers = std::sscanf(
      said.c_str() + at, "L0 file #%llu with seqno %llu %llu vs. file #%llu with %*s %llu %llu",
      &one, &first, &last, &other, &other_first, &other_last);
  if (numbers < 5) return 0;
  if (numbers == 5) other_last = other_first;  // A table with one row has a "global_seqno".
  if (first <= other_first && other_last <= last) return other;
  return other_first <= first && last <= other_last ? one : 0;
}

// The repair would put the tables of all levels on one, in the wrong order.
Status delete_index_tables(rocksdb::Env& env, const std::string& directory) {
  std::vector<std::string> names;
  auto status = env.GetChildren(directory, &names);
  rocksdb::Options options;
  options.env = &env;
  for (std::string& path : names) {
    path.insert(0, directory + "/");
    rocksdb::SstFileReader table(options);
    if (status.ok() && path.ends_with(".sst") && table.Open(path).ok() &&
        table.GetTableProperties()->column_family_name == kIndexFamilyName)
      status = env.DeleteFile(path);
  }
  if (!status.ok()) return rocksdb_error(status, "delete the index in " + directory);
  return {};
}

}  // namespace

Status Database::salvage(std::shared_ptr<rocksdb::FileSystem> fs, const DatabaseOptions& options) {
  const auto files = twin_files_of(std::move(fs), options);
  const auto healed = files->heal(true);
  if (!healed && healed.error().code != ErrorCode::kCorrupt) return std::unexpected(healed.error());
  const auto segments = Segments::open(files, options.path, options.segments_path, [] {});
  if (!segments) return std::unexpected(segments.error());
  const auto env = rocksdb::NewCompositeEnv(*segments);
  ANDYX_TRY(delete_index_tables(*env, options.path));
  auto settings = database_options(options, env.get(), nullptr);
  settings.listeners.clear();
  const auto repair = [&] {
    return rocksdb::RepairDB(options.path, settings, family_descriptors(options, nullptr, nullptr));
  };
  auto status = repair();
  for (auto twice = table_held_twice(status); twice != 0; twice = table_held_twice(status)) {
    const std::string name = table_name(twice), lost = options.path + "/lost";
    const rocksdb::IOOptions io;
    auto moved = (*segments)->CreateDirIfMissing(lost, io, nullptr);
    if (moved.ok()) moved = (*segments)->RenameFile(options.path + name, lost + name, io, nullptr);
    if (!moved.ok()) return rocksdb_error(moved, "set aside " + options.path + name);
    status = repair();
  }
  if (!status.ok()) return rocksdb_error(status, "repair " + options.path);
  return {};
}

}  // namespace andyx::storage
