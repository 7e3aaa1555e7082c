#include "storage/batch_cursor.h"

#include <algorithm>

namespace andyx::storage {

SharedBytes batch_in_row(std::string_view row) {
  return SharedBytes::copy_of({reinterpret_cast<const std::uint8_t*>(row.data()), row.size()});
}

// Does not move past the row that reaches `to_`, because the next one may be in a corrupt block.
bool BatchCursor::load_row() {
  const bool is_first = loaded_end_ == 0;
  if (!is_first) {
    if (loaded_end_ >= to_ || !rows_.Valid()) return false;
    rows_.Next();
  }
  const auto key = rows_.Valid() ? decode_batch_key(rows_.key().ToStringView()) : std::nullopt;
  if (!key) return false;
  const std::string_view row = rows_.value().ToStringView();
  if (!append_batch_row(key->last_offset, row, loaded_))
    loaded_.push_back({key->last_offset, {.size = static_cast<std::uint32_t>(row.size())}});
  loaded_end_ = key->last_offset + 1;
  if (is_first) {
    begin_ = static_cast<std::size_t>(
        std::ranges::lower_bound(loaded_, from_, {}, &PlacedBatch::last) - loaded_.begin());
    if (begin_ > 0) first_base_offset_ = loaded_[begin_ - 1].last + 1;
  }
  return true;
}

bool BatchCursor::next(std::size_t max_bytes) {
  begin_ += size_;
  size_ = 0;
  pieces_.clear();
  if (2 * begin_ >= loaded_.size()) {
    loaded_.erase(loaded_.begin(), loaded_.begin() + static_cast<std::ptrdiff_t>(begin_));
    begin_ = 0;
  }
  for (std::size_t bytes = 0;; ++size_) {
    const bool needs_row = begin_ + size_ == loaded_.size();
    if (needs_row && ((size_ > 0 && pieces_.front().file == 0) || !load_row())) break;
    const auto& [last, place] = loaded_[begin_ + size_];
    bytes += place.size;
    if (last >= to_ || (size_ > 0 && (bytes > max_bytes || place.file != pieces_.front().file)))
      break;
    if (needs_row || size_ == 0)
      pieces_.push_back(place);
    else
      pieces_.back().size = place.at + place.size - pieces_.back().at;
  }
  return size_ > 0;
}

}  // namespace andyx::storage
