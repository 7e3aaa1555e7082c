// A parsed Avro, Protobuf or JSON schema. It is immutable, so any number of threads can share it.
// No function throws, logs or uses the network, and each bounds its time, stack and memory.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>
#include "protocol/base/error.h"
#include "protocol/formats/framing.h"
#include "protocol/formats/value_kinds.h"

namespace andyx::formats {

enum class SchemaType : std::uint8_t { kAvro, kProtobuf, kJson };

// The names in Confluent's API, in the order of SchemaType.
inline constexpr std::array<std::string_view, 3> kSchemaTypeNames = {"AVRO", "PROTOBUF", "JSON"};

inline constexpr std::size_t kMaxSchemaBytes = std::size_t{512} * 1'024;
inline constexpr std::size_t kMaxNesting = 100;  // of a schema, and of a value
inline constexpr std::size_t kMaxReasons = 20;

// Returns the limit for the JSON text of a payload. Some values occupy no bytes in the payload.
constexpr std::size_t max_decoded_bytes(std::size_t payload_bytes) {
  return std::min(2 * kMaxSchemaBytes + 256 * payload_bytes, 32 * kMaxSchemaBytes);
}

// A schema that another one refers to, directly or not.
struct Dependency {
  std::string_view name;  // an Avro type, a Protobuf import, or the target of a $ref
  std::string_view text;
};

struct SchemaSource {
  SchemaType type{};
  std::string_view text;  // For Protobuf, this can also be a FileDescriptorProto in Base64.
  std::span<const Dependency> dependencies{};  // each one after those that it refers to
};

class Schema {
 public:
  virtual ~Schema() = default;

  // Returns what the registry stores and shows. Parsing it again gives the same identity.
  virtual std::string text() const = 0;
  // Returns the same without differences that have no meaning, such as the order of properties.
  virtual std::string normalized_text() const = 0;
  // Returns bytes that are equal for two schemas if they should have the same id.
  virtual std::string identity() const { return text(); }
  // Returns the text() of the same Avro schema with its referenced types written inline.
  virtual std::string expanded_text() const { return text(); }
  // Returns the form for `format=serialized`.
  virtual std::string serialized() const { return text(); }
  virtual std::size_t memory_bytes() const = 0;  // an estimate

  // Returns up to kMaxReasons reasons why this schema cannot read what `writer`, of the same type,
  // has written. Each names the field, and what to change in the newer of the two schemas.
  virtual std::vector<std::string> reasons_not_to_read(const Schema& writer,
                                                       bool writer_is_newer) const = 0;

  // These fail with kSchemaViolation and a message that names the field.
  virtual Status validate(const Body& body) const = 0;
  // Returns why validate() cannot judge some payloads, or an empty string. Such a schema cannot be
  // registered, but one that is already stored or is imported still decodes.
  virtual std::string defect() const { return {}; }
  // Replaces `json` with the value, as one line of valid UTF-8.
  virtual Status decode(const Body& body, std::string& json) const = 0;
  // Returns the bytes that follow the id. It accepts what decode() writes. `message` selects a
  // Protobuf message by name, and is empty for the first one.
  virtual Result<std::string> encode(std::string_view json, std::string_view message) const = 0;
  // Returns what encode() may accept for a member of the outermost object, or 0 if there is none.
  virtual ValueKinds kinds_of_field(std::string_view name, std::string_view message) const = 0;
};
using SchemaPointer = std::shared_ptr<const Schema>;

// Returns kBadArgument if the schema is invalid or exceeds a limit. It ignores a byte order mark.
Result<SchemaPointer> parse_schema(SchemaSource source);

// The parsers that it calls, with a text that is valid UTF-8 and within the size limit.
Result<SchemaPointer> parse_avro(const SchemaSource& source);
Result<SchemaPointer> parse_protobuf(const SchemaSource& source);
Result<SchemaPointer> parse_json_schema(const SchemaSource& source);

}  // namespace andyx::formats
