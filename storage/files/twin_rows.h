// Reading rows of a RocksDB whose files have second copies: what RocksDB finds damaged is mended,
// and read again. Any thread.
#pragma once

#include <rocksdb/db.h>

#include <functional>
#include <string>
#include <string_view>

#include "storage/files/twin_files.h"

namespace andyx::files {

// A sector that the disk cannot read is an IOError.
inline bool mended(TwinFiles& files, const rocksdb::Status& status) {
  const bool damage = status.IsCorruption() || (status.IsIOError() && !status.IsNoSpace());
  return damage && !files.mend(false, status.ToString()).empty();
}

inline rocksdb::Status get_row(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family,
                               TwinFiles& files, std::string_view key, std::string& value) {
  const rocksdb::Slice slice(key.data(), key.size());
  const auto status = db.Get(rocksdb::ReadOptions(), family, slice, &value);
  return mended(files, status) ? db.Get(rocksdb::ReadOptions(), family, slice, &value) : status;
}

// Each row from the key `first` on, in order, until `visit` answers false. `open` returns an object
// that owns an iterator, and is called again after a repair.
using VisitRow = std::function<bool(std::string_view key, std::string_view row)>;
rocksdb::Status visit_rows(TwinFiles& files, const auto& open, std::string_view first,
                           const VisitRow& visit) {
  std::string next(first);
  while (true) {
    const auto it = open();
    for (it->Seek(next); it->Valid(); it->Next()) {
      next.assign(it->key().data(), it->key().size());
      next.push_back('\0');  // the least key behind it
      if (!visit(it->key().ToStringView(), it->value().ToStringView())) return {};
    }
    if (!mended(files, it->status())) return it->status();
  }
}

inline rocksdb::Status visit_rows(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family,
                                  TwinFiles& files, const rocksdb::ReadOptions& options,
                                  std::string_view first, const VisitRow& visit) {
  const auto open = [&] {
    return std::unique_ptr<rocksdb::Iterator>(db.NewIterator(options, family));
  };
  return visit_rows(files, open, first, visit);
}

}  // namespace andyx::files
