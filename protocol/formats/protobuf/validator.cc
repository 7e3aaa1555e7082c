// Checks a payload in one pass, without storing its values.
#include <set>
#include "protocol/formats/json.h"
#include "protocol/formats/protobuf/model.h"
#include "protocol/formats/protobuf/wire.h"
#include "protocol/text/utf8.h"

namespace andyx::formats::proto {
namespace {

bool is_proto2(const pb::FileDescriptor* file) {
  return file->syntax() == pb::FileDescriptor::SYNTAX_PROTO2;
}

void skip_field(std::uint64_t tag, std::string_view& bytes, std::size_t depth) {
  const int number = field_number(tag);
  const auto type = static_cast<int>(tag & 7U);
  if (type == Wire::WIRETYPE_END_GROUP || type > Wire::WIRETYPE_FIXED32)
    reject("field number {} has the invalid wire type {}", number, type);
  if (type == Wire::WIRETYPE_LENGTH_DELIMITED) {
    take_bytes(bytes, take_varint(bytes));
  } else if (type == Wire::WIRETYPE_START_GROUP) {
    if (depth == kMaxNesting) reject("the value is nested more than {} levels deep", kMaxNesting);
    for (auto inner = take_varint(bytes); inner != tag + 1; inner = take_varint(bytes))
      skip_field(inner, bytes, depth + 1);
  } else {
    take_number(bytes, static_cast<Wire::WireType>(type));
  }
}

struct Validator {
  const Model& model;
  Unknown unknown;
  Path path{};

  // Reads until the bytes end, or until the `end_tag` of a group.
  void check_message(const Type& type, std::string_view& bytes,
                     std::optional<std::uint64_t> end_tag = {}) {
    path.check_depth();
    std::set<const Field*> required;
    while (end_tag || !bytes.empty()) {
      const std::uint64_t tag = take_varint(bytes);
      if (tag == end_tag) break;
      const Field* field = take_field(type, tag, bytes);
      if (field && field->is_required()) required.insert(field);
    }
    if (!is_proto2(type.file())) return;
    for (const Field* field : model.layouts.at(&type).required) {
      if (required.contains(field)) continue;
      path.enter(*field);
      reject("the required field is missing");
    }
  }

  const Field* take_field(const Type& type, std::uint64_t tag, std::string_view& bytes) {
    const Field* field = field_of_tag(type, tag);
    if (!field) {
      if (unknown == Unknown::kReject) reject("field number {} is not in the schema", tag >> 3U);
      skip_field(tag, bytes, 0);
      return nullptr;
    }
    path.enter(*field);
    check_field(*field, tag, bytes);
    path.leave();
    return field;
  }

  void check_field(const Field& field, std::uint64_t tag, std::string_view& bytes) {
    const auto actual = static_cast<int>(tag & 7U);
    const int expected = wire_type(field);
    if (actual != expected && (actual != Wire::WIRETYPE_LENGTH_DELIMITED || !field.is_packable()))
      reject("a field of the type {} has the wire type {}, not {}", field.type_name(), expected,
             actual);
    if (actual == Wire::WIRETYPE_START_GROUP)
      return check_message(*field.message_type(), bytes, tag + 1);
    if (actual != Wire::WIRETYPE_LENGTH_DELIMITED) return check_number(field, bytes);

    std::string_view value = take_bytes(bytes, take_varint(bytes));
    if (field.is_map()) {
      check_entry(*field.message_type(), value);
    } else if (field.message_type()) {
      check_message(*field.message_type(), value);
    } else if (actual != expected) {
      while (!value.empty()) check_number(field, value);
    } else if (field.type() == Field::TYPE_STRING && !is_proto2(field.file()) && !is_utf8(value)) {
      reject("the string is not valid UTF-8");
    }
  }

  void check_entry(const Type& entry, std::string_view bytes) {
    path.check_depth();
    const Field& value = *entry.field(1);
    bool has_value = false;
    while (!bytes.empty()) {
      const std::uint64_t tag = take_varint(bytes);
      if (take_field(entry, tag, bytes) == &value) has_value = true;
    }
    if (has_value || !value.message_type()) return;
    // An absent value is an empty message, which may lack required fields.
    path.enter(value);
    check_message(*value.message_type(), bytes);
    path.leave();
  }

  void check_number(const Field& field, std::string_view& bytes) const {
    const auto number = static_cast<int>(take_number(bytes, wire_type(field)));
    if (unknown == Unknown::kAllow) return;
    const pb::EnumDescriptor* values = field.enum_type();
    if (values && is_proto2(values->file()) && !values->FindValueByNumber(number))
      reject("{} is not a value of the enum {}", number, excerpt(values->name()));
  }
};

}  // namespace

void validate_payload(const Model& model, const Payload& payload, Unknown unknown) {
  Validator validator{model, unknown};
  try {
    std::string_view bytes = payload.bytes;
    validator.check_message(*payload.type, bytes);
  } catch (const Rejection& cause) {
    validator.path.report(*payload.type, cause);
  }
}

}  // namespace andyx::formats::proto
