// A resolved Protobuf file, and the operations on it. It is immutable once loaded; any thread.
// The functions of this folder throw Rejection, which protobuf_schema.cc turns into an Error.
#pragma once

#include <fmt/format.h>
#include <google/protobuf/descriptor.h>
#include <google/protobuf/descriptor.pb.h>
#include <map>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>
#include "protocol/formats/schema.h"

namespace andyx::formats::proto {

namespace pb = google::protobuf;
using Type = pb::Descriptor;
using Field = pb::FieldDescriptor;

struct Rejection : std::runtime_error {
  using std::runtime_error::runtime_error;
};
struct MissingImport : Rejection {
  using Rejection::Rejection;
};

template <typename... Arguments>
[[noreturn]] void reject(fmt::format_string<Arguments...> format, Arguments&&... arguments) {
  throw Rejection(fmt::format(format, std::forward<Arguments>(arguments)...));
}

// Returns printable ASCII for an error. It omits the middle of a long text.
inline std::string excerpt(std::string_view text, std::size_t max_bytes = 100) {
  const std::size_t half = max_bytes / 2;
  std::string shown = text.size() <= max_bytes ? std::string(text)
                                               : fmt::format("{}...{}", text.substr(0, half),
                                                             text.substr(text.size() - half));
  for (char& c : shown) {
    if (c < ' ' || c > '~') c = '?';
  }
  return shown;
}

// How a message appears in JSON. kFirstField is for the wrappers, Struct and ListValue.
enum class JsonForm { kObject, kFirstField, kValue, kTimestamp, kDuration };

// It is computed in advance, so that the absent fields of a wide message cost no time.
struct Layout {
  JsonForm form = JsonForm::kObject;
  std::vector<const Field*> required;
  std::vector<const Field*> always_shown;
  std::map<std::string_view, const Field*> by_json_name;  // only those that differ from the name
  int maps_before = 0;  // the `map<>` fields that precede the message in its parent's text
};

struct Model {
  pb::DescriptorPool pool;
  const pb::FileDescriptor* source = nullptr;
  const pb::FileDescriptor* file = nullptr;  // `source`, or the import that it only re-exports
  std::vector<const Type*> types;            // of `file`, depth first
  std::unordered_map<const Type*, Layout> layouts;  // of all files
  bool from_descriptor = false;
  // The tokens of the source, if it or an import needed the changes of repairs.h.
  std::optional<std::string> repaired_tokens;
  std::size_t memory_bytes = 0;
};

// Returns the name without the package.
inline std::string local_name(const Type& type) {
  const std::string& package = type.file()->package();
  return type.full_name().substr(package.empty() ? 0 : package.size() + 1);
}

inline std::string default_json_name(std::string_view name) {
  std::string json;
  char previous = 0;
  for (const char c : name) {
    if (c != '_')
      json += previous == '_' && c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c;
    previous = c;
  }
  return json;
}

inline const Type* find_local_type(const Model& model, const std::string& name) {
  const std::string& package = model.file->package();
  return model.pool.FindMessageTypeByName(package.empty() ? name : package + '.' + name);
}

// Returns a file of google/protobuf, or null.
const pb::FileDescriptor* well_known_file(const std::string& name);
// Returns the text of another file that serializers import without a reference.
std::optional<std::string> built_in_text(std::string_view name);
// Returns the name of the file of either kind that declares a type, or an empty string.
std::string built_in_file_of(const std::string& type_name);

std::unique_ptr<const Model> load(const SchemaSource& source);
// Returns .proto text that depends on neither the form nor the formatting of the source.
std::string print_file(const pb::FileDescriptor& file);
// Returns the same with all maps written as `map<>`, as Confluent normalizes them.
std::string print_normalized(const Model& model);
// Returns a similar text that keeps only the order that affects message indexes or values.
std::string print_identity(const pb::FileDescriptor& file);
std::vector<std::string> compare(const Model& reader, const Model& writer, bool writer_is_newer);

struct Payload {
  const Type* type = nullptr;
  std::string_view bytes;
};

struct Selection {
  Payload payload;
  std::vector<const Type*> alternatives{};  // what other serializers mean by the same indexes
};

Selection read_message_indexes(const Model& model, const Body& body);
std::string message_indexes(const Type& type);

// What to do with fields and enum values that the schema does not declare.
enum class Unknown { kReject, kAllow };

void validate_payload(const Model& model, const Payload& payload, Unknown unknown);
// Appends the JSON of a payload that has been validated.
void decode_payload(const Model& model, const Payload& payload, std::string& json);
// These select the message first.
void validate_message(const Model& model, const Body& body);
void decode_message(const Model& model, const Body& body, std::string& json);
// Leaves it to validation to find missing fields.
std::string encode_payload(const Model& model, const Type& type, std::string_view json);

}  // namespace andyx::formats::proto
