#include "server/kafka/wire/writer.h"

#include <algorithm>
#include <limits>

namespace andyx::server::kafka::wire {

void Writer::header(Header kind) {
  fixed(std::int32_t{0});
  fixed(std::int32_t{0});
  if (kind == Header::kUsual) tag_count(0);
}

Encoded Writer::finish() && {
  result_.fields = result_.fields.slice(0, size_);
  store(result_.fields.mutable_data(),
        static_cast<std::uint32_t>(result_.size_bytes() - sizeof(std::uint32_t)));
  return std::move(result_);
}

void Writer::fixed(ErrorCode code) {
  if (code != ErrorCode::kNone) result_.errors.push_back(code);
  fixed(std::to_underlying(code));
}

void Writer::throttle_time(std::int32_t time_ms) {
  result_.throttle_position = size_;
  fixed(time_ms);
}

void Writer::string(const std::string& value) {
  const auto size = std::min<std::size_t>(value.size(), std::numeric_limits<std::int16_t>::max());
  length<std::int16_t>(size);
  append(value.data(), size);
}

void Writer::string(const std::optional<std::string>& value, bool nullable) {
  if (value) return string(*value);
  absent<std::int16_t>(nullable);
}

void Writer::bytes(const std::string& value) {
  length<std::int32_t>(value.size());
  append(value.data(), value.size());
}

void Writer::records(const std::vector<SharedBytes>& pieces) {
  // Copying a short piece costs less than sending it separately.
  constexpr std::size_t kMaxCopiedBytes = 256;
  std::size_t total = 0;
  for (const SharedBytes& piece : pieces) total += piece.size();
  length<std::int32_t>(total);
  for (const SharedBytes& piece : pieces) {
    if (piece.size() <= kMaxCopiedBytes) {
      append(piece.data(), piece.size());
    } else {
      result_.records.push_back({size_, piece});
      result_.referenced_bytes += piece.size();
    }
  }
  result_.records_bytes += total;
}

void Writer::grow(std::size_t size) {
  constexpr std::size_t kFirstCapacity = 192;
  auto larger = SharedBytes::allocate(std::max({kFirstCapacity, 2 * size_, size_ + size}));
  if (size_ > 0) std::memcpy(larger.mutable_data(), result_.fields.data(), size_);
  result_.fields = std::move(larger);
}

void Writer::append(const void* bytes, std::size_t size) {
  if (size > 0) std::memcpy(extend(size), bytes, size);
}

void Writer::varint(std::size_t value) {
  for (; value >= 0x80; value >>= 7) *extend(1) = static_cast<std::uint8_t>(value | 0x80);
  *extend(1) = static_cast<std::uint8_t>(value);
}

}  // namespace andyx::server::kafka::wire
