#include <fmt/format.h>
#include <bit>
#include <cmath>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>
#include "protocol/formats/avro/codec.h"
#include "protocol/formats/avro/decimal.h"
#include "protocol/formats/avro/failure.h"
#include "protocol/formats/json.h"
#include "protocol/formats/schema.h"
#include "protocol/text/encodings.h"
#include "protocol/text/utf8.h"

namespace andyx::formats::avro {
namespace {

static_assert(std::endian::native == std::endian::little);

// Nulls and records occupy no bytes, so the size of a payload does not bound the work.
constexpr std::uint64_t kFreeValues = 4'096, kValuesPerByte = 16;

template <typename Number>
[[gnu::always_inline]] inline Number load(const char* at) {
  Number number;
  std::memcpy(&number, at, sizeof number);
  return number;
}

[[gnu::always_inline]] inline bool is_ascii(std::string_view text) {
  std::uint64_t bits = 0;
  if (text.size() < sizeof bits) {
    for (const char c : text) bits |= static_cast<std::uint8_t>(c);
  } else {
    const char* last = &text[text.size() - sizeof bits];
    bits = load<std::uint64_t>(last);
    for (const char* at = text.data(); at < last; at += sizeof bits)
      bits |= load<std::uint64_t>(at);
  }
  return (bits & 0x8080'8080'8080'8080) == 0;
}

template <typename Real>
std::string real_json(Real number) {
  if (std::isnan(number)) return R"("NaN")";
  if (std::isinf(number)) return number > 0 ? R"("Infinity")" : R"("-Infinity")";
  std::string text = fmt::format("{}", number);
  if (text.find_first_of(".e") == std::string::npos) text += ".0";
  return text;
}

// Validation and decoding share this code, so that they accept the same payloads.
template <bool kWritesJson>
class Decoder {
 public:
  Decoder(std::string_view payload, std::string* json)
      : at_(payload.begin()),
        end_(payload.end()),
        values_left_(kFreeValues + kValuesPerByte * payload.size()),
        max_json_bytes_(max_decoded_bytes(payload.size())),
        json_(json) {}

  Status run(const Type& type) {
    if ((type.kind == Kind::kBytes ? binary(type, left()) : value(type, 0)) && check_output()) {
      if (left() == 0) return {};
      reject("the payload continues after the value (remaining bytes: {})", left());
    }
    return fail(ErrorCode::kSchemaViolation, failure_.message());
  }

 private:
  std::int64_t left() const { return end_ - at_; }

  [[gnu::cold, gnu::noinline]] bool reject(const char* format, std::int64_t number = 0) {
    return failure_.set(fmt::format(fmt::runtime(format), number));
  }
  bool truncated() { return reject("the payload ends before the value is complete"); }

  void write(const char* text) {
    if constexpr (kWritesJson) *json_ += text;
  }
  void write_string(std::string_view text) {
    if constexpr (kWritesJson) append_schema_string(*json_, text);
  }
  bool check_output() {
    return !kWritesJson || json_->size() <= max_json_bytes_ ||
           reject("the decoded value exceeds the limit of {} bytes",
                  static_cast<std::int64_t>(max_json_bytes_));
  }

  [[gnu::always_inline]] bool enter(std::uint64_t values, std::size_t depth) {
    if (depth > kMaxNesting)
      return reject("the value is nested more than {} levels deep", kMaxNesting);
    if (values > values_left_) return reject("the payload declares too many values for its size");
    values_left_ -= values;
    return true;
  }

  [[gnu::always_inline]] bool varint(std::int64_t& number, unsigned width = 64) {
    const char* at = at_;
    if (at == end_) return truncated();
    std::uint64_t byte = static_cast<std::uint8_t>(*at++), bits = byte & 0x7FU;
    for (unsigned shift = 7; byte >= 0x80; shift += 7) {
      if (at == end_) return truncated();
      byte = static_cast<std::uint8_t>(*at++);
      if (shift + 7 > width && byte >> (width - shift) != 0)
        return reject("the integer has more than {} bits", width);
      bits |= (byte & 0x7FU) << shift;
    }
    at_ = at;
    number = static_cast<std::int64_t>(bits >> 1U ^ -(bits & 1U));
    return true;
  }

  [[gnu::always_inline]] bool take(std::int64_t size, std::string_view& bytes) {
    if (size < 0) return reject("the length {} is negative", size);
    if (size > left()) return truncated();
    bytes = {at_, static_cast<std::size_t>(size)};
    at_ += size;
    return true;
  }

  [[gnu::always_inline]] bool string(std::string_view& text) {
    std::int64_t size = 0;
    if (!varint(size) || !take(size, text)) return false;
    if (!is_ascii(text) && !is_utf8(text)) return reject("the string is not valid UTF-8");
    write_string(text);
    return true;
  }

  bool binary(const Type& type, std::int64_t size) {
    std::string_view bytes;
    if (!take(size, bytes)) return false;
    if (type.is_decimal() && bytes.size() > kMaxDecimalBytes)
      return reject("the decimal is longer than {} bytes", kMaxDecimalBytes);
    if constexpr (kWritesJson)
      write_string(type.is_decimal() ? decimal_to_text(bytes, type.scale) : to_base64(bytes));
    return true;
  }

  template <typename Real>
  [[gnu::always_inline]] bool real() {
    std::string_view bytes;
    if (!take(sizeof(Real), bytes)) return false;
    if constexpr (kWritesJson) *json_ += real_json(load<Real>(bytes.begin()));
    return true;
  }

  [[gnu::always_inline]] bool value(const Type& declared, std::size_t depth) {
    const Type* type = &declared;
    std::int64_t number = 0;
    std::string_view bytes;
    if (type->kind == Kind::kUnion) {
      if (!varint(number, 32)) return false;
      if (number < 0 || number >= std::ssize(type->branches))
        return reject("the union has no branch with the index {}", number);
      type = type->branches[number];
    }
    switch (type->kind) {
      case Kind::kNull:
        write("null");
        return true;
      case Kind::kBoolean:
        if (!take(1, bytes)) return false;
        number = static_cast<std::uint8_t>(bytes[0]);
        write(number == 0 ? "false" : "true");
        return number <= 1 || reject("a boolean must be 0 or 1, but is {}", number);
      case Kind::kInt:
      case Kind::kLong:
        if (!varint(number, type->kind == Kind::kInt ? 32 : 64)) return false;
        if constexpr (kWritesJson) write(fmt::format_int(number).c_str());
        return true;
      case Kind::kFloat:
        return real<float>();
      case Kind::kDouble:
        return real<double>();
      case Kind::kBytes:
        return varint(number) && binary(*type, number);
      case Kind::kFixed:
        return binary(*type, type->size);
      case Kind::kString:
        return string(bytes);
      case Kind::kEnum:
        if (!varint(number, 32)) return false;
        if (number < 0 || number >= std::ssize(type->symbols))
          return reject("the enum has no symbol with the index {}", number);
        write_string(type->symbols[number]);
        return true;
      case Kind::kRecord:
        return record(*type, depth + 1);
      default:
        return collection(*type, depth + 1);
    }
  }

  [[gnu::noinline]] bool record(const Type& type, std::size_t depth) {
    if (!enter(type.fields.size(), depth)) return false;
    write("{");
    for (const Field& field : type.fields) {
      if (&field != type.fields.data()) write(",");
      write_string(field.name);
      write(":");
      if (!value(*field.type, depth) || !check_output()) return failure_.in_field(field.name);
    }
    write("}");
    return true;
  }

  [[gnu::noinline]] bool collection(const Type& type, std::size_t depth) {
    const bool is_map = type.kind == Kind::kMap;
    write(is_map ? "{" : "[");
    for (std::uint64_t index = 0;;) {
      // A negative count means that the size of the block follows.
      std::int64_t count = 0, size = 0;
      if (!varint(count) || (count < 0 && !varint(size))) return false;
      const std::uint64_t items = count < 0 ? -static_cast<std::uint64_t>(count) : count;
      if (!enter(items, depth)) return false;
      if (items == 0) break;
      const char* start = at_;
      for (const std::uint64_t last = index + items; index < last; ++index) {
        if (index != 0) write(",");
        std::string_view key;
        if (is_map) {
          if (!string(key)) return false;
          write(":");
        }
        if (!value(*type.items, depth) || !check_output())
          return failure_.in_item(is_map ? key : std::to_string(index));
      }
      if (count < 0 && at_ - start != size)
        return reject("a block does not have its declared size of {} bytes", size);
    }
    write(is_map ? "}" : "]");
    return true;
  }

  const char* at_;
  const char* const end_;
  std::uint64_t values_left_;
  const std::size_t max_json_bytes_;
  std::string* const json_;
  Failure failure_;
};

}  // namespace

Status validate(const Type& type, std::string_view payload) {
  return Decoder<false>(payload, nullptr).run(type);
}

Status decode(const Type& type, std::string_view payload, std::string& json) {
  json.clear();
  return Decoder<true>(payload, &json).run(type);
}

}  // namespace andyx::formats::avro
