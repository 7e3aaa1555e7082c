// Steps through the rows of one log's batches. It stays ahead in the rows, so that many batches can
// be read together. One thread; blocks on the disk.
#pragma once

#include <rocksdb/iterator.h>

#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "protocol/base/shared_bytes.h"
#include "storage/batch_rows.h"

namespace andyx::storage {

// Format 2 stored each batch as the value of its row.
SharedBytes batch_in_row(std::string_view row);

class BatchCursor {
 public:
  // `rows` is at the first row whose key is not below `from`, and ends with the log. The cursor
  // visits the batches that end in [from, to).
  BatchCursor(rocksdb::Iterator& rows, Offset from, Offset to)
      : rows_(rows), from_(from), to_(to) {}

  // Moves to the next batches that are in one file: as many as fit into `max_bytes`, but at least
  // one. After false, `rows` has the reason.
  bool next(std::size_t max_bytes);
  // A batch of format 2 comes alone. Its place has only a size, and it is the value of `rows`.
  std::span<const PlacedBatch> batches() const { return std::span(loaded_).subspan(begin_, size_); }
  // Returns the same bytes with one place for each row, so that an extent is planned as a whole.
  std::span<const Place> pieces() const { return pieces_; }
  // Returns where the first batch begins if that is inside an extent.
  std::optional<Offset> first_base_offset() const { return first_base_offset_; }

 private:
  bool load_row();

  rocksdb::Iterator& rows_;
  const Offset from_, to_;
  std::optional<Offset> first_base_offset_;
  // The current batches, and the rest of the last row that was loaded.
  std::vector<PlacedBatch> loaded_;
  std::size_t begin_ = 0, size_ = 0;
  std::vector<Place> pieces_;
  Offset loaded_end_ = 0;  // 0 until a row has been loaded
};

}  // namespace andyx::storage
