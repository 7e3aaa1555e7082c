// Steps through the rows of one log's batches. It stays ahead in the rows, so that it can read many
// batches together. Nothing is verified. One thread; blocks on the disk.
#pragma once

#include <rocksdb/iterator.h>

#include <optional>
#include <string_view>
#include <vector>

#include "storage/segments.h"

namespace andyx::storage {

// Format 2 stored each batch as the value of its row.
SharedBytes batch_in_row(std::string_view row);

class BatchCursor {
 public:
  // `rows` is at the first row. Beyond `wanted_bytes`, batches are read one at a time.
  BatchCursor(rocksdb::Iterator& rows, Segments& segments, std::size_t wanted_bytes)
      : rows_(rows), segments_(segments), wanted_bytes_(wanted_bytes) {}

  // Moves to the first or the next batch. After false, `rows` has the reason.
  bool next();
  const std::optional<BatchKey>& key() const { return keys_[at_]; }  // nothing if it is corrupt
  std::optional<Place> place() const;  // nothing if the batch is in its row
  std::size_t size() const { return places_.empty() ? batches_[at_].size() : places_[at_].size; }
  Result<SharedBytes> read();  // once for each batch

 private:
  rocksdb::Iterator& rows_;
  Segments& segments_;
  std::size_t wanted_bytes_;
  // The batches that are read together.
  std::vector<std::optional<BatchKey>> keys_;
  std::vector<Place> places_;
  std::vector<SharedBytes> batches_;
  std::size_t at_ = 0;
};

}  // namespace andyx::storage
