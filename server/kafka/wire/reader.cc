#include "server/kafka/wire/reader.h"

#include <limits>
#include <string>

namespace andyx::server::kafka::wire {

RequestHeader Reader::header() {
  RequestHeader header;
  take(sizeof(std::int32_t));
  fixed(header.key);
  fixed(header.version);
  fixed(header.correlation_id);
  header.client_id = text(length<std::int16_t>(true).value_or(0));
  version_ = header.version;
  return header;
}

void Reader::start(const Api& api) {
  flexible_ = api.is_flexible(version_);
  skip_tags();
}

Status Reader::status() const {
  if (problem_ == nullptr) return {};
  return fail(andyx::ErrorCode::kBadFrame, std::string(problem_) + " (at byte " +
                                               std::to_string(at_ - frame_.data()) + " of " +
                                               std::to_string(frame_.size()) + ")");
}

void Reader::fixed(bool& value) {
  std::uint8_t byte = 0;
  fixed(byte);
  value = byte != 0;
}

void Reader::uuid(Uuid& value) {
  if (const std::uint8_t* bytes = take(value.size()))
    std::memcpy(value.data(), bytes, value.size());
}

void Reader::string(std::string_view& value) {
  std::optional<std::string_view> read;
  string(read, false);
  value = read.value_or("");
}

void Reader::string(std::optional<std::string_view>& value, bool nullable) {
  value.reset();
  const auto size = length<std::int16_t>(nullable);
  if (!size) return;
  if (*size > std::size_t{std::numeric_limits<std::int16_t>::max()})
    return reject("a string is longer than 32767 bytes");
  value = text(*size);
}

void Reader::bytes(std::string_view& value) {
  value = text(length<std::int32_t>(false).value_or(0));
}

void Reader::records(SharedBytes& value) {
  const std::size_t size = length<std::int32_t>(true).value_or(0);
  if (size > 0) value = frame_.slice(static_cast<std::size_t>(take(size) - frame_.data()), size);
}

void Reader::reject(const char* problem) {
  if (problem_ == nullptr) problem_ = problem;
  end_ = at_;
}

std::uint32_t Reader::varint() {
  std::uint64_t value = 0;
  for (unsigned shift = 0; shift < 35; shift += 7) {
    const std::uint8_t* byte = take(1);
    if (byte == nullptr) return 0;
    value |= std::uint64_t{*byte & 0x7fU} << shift;
    if (value > std::numeric_limits<std::uint32_t>::max()) break;
    if (*byte < 0x80) return static_cast<std::uint32_t>(value);
  }
  reject("a variable-length integer has more than 32 bits");
  return 0;
}

// `size` comes from length(), so the bytes exist.
std::string_view Reader::text(std::size_t size) {
  return {reinterpret_cast<const char*>(take(size)), size};
}

std::optional<std::size_t> Reader::checked_length(std::int64_t length, bool nullable) {
  if (length < 0) {
    if (!nullable) reject("a required field is null or has a negative length");
    return std::nullopt;
  }
  if (static_cast<std::size_t>(length) <= remaining()) return static_cast<std::size_t>(length);
  reject("a length or count exceeds the rest of the request");
  return std::nullopt;
}

bool Reader::may_allocate(std::size_t count, std::size_t element_bytes) {
  if (count > elements_left_ || count * element_bytes > decoded_bytes_left_) {
    reject("its arrays have too many elements");
    return false;
  }
  elements_left_ -= count;
  decoded_bytes_left_ -= count * element_bytes;
  return true;
}

}  // namespace andyx::server::kafka::wire
