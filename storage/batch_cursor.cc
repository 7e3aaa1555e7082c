#include "storage/batch_cursor.h"

#include <algorithm>
#include <utility>

namespace andyx::storage {

SharedBytes batch_in_row(std::string_view row) {
  return SharedBytes::copy_of({reinterpret_cast<const std::uint8_t*>(row.data()), row.size()});
}

bool BatchCursor::next() {
  if (++at_ < keys_.size()) return true;
  at_ = 0;
  keys_.clear();
  places_.clear();
  batches_.clear();
  for (; rows_.Valid() && batches_.empty(); rows_.Next()) {
    const auto place = decode_place(rows_.value().ToStringView());
    if (!places_.empty() &&
        (!place || place->file != places_.front().file || place->size > wanted_bytes_))
      break;
    keys_.push_back(decode_batch_key(rows_.key().ToStringView()));
    if (place) {
      places_.push_back(*place);
      wanted_bytes_ -= std::min<std::size_t>(wanted_bytes_, place->size);
    } else {
      batches_.push_back(batch_in_row(rows_.value().ToStringView()));
    }
  }
  return !keys_.empty();
}

std::optional<Place> BatchCursor::place() const {
  return places_.empty() ? std::nullopt : std::optional(places_[at_]);
}

Result<SharedBytes> BatchCursor::read() {
  if (places_.empty()) return std::move(batches_.front());
  if (at_ == 0) batches_ = segments_.read_all(keys_.front()->log, places_);
  if (at_ < batches_.size()) return without_heads(std::move(batches_[at_]), begin_of(places_[at_]));
  return segments_.read(places_[at_]);
}

}  // namespace andyx::storage
