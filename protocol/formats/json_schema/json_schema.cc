// The Schema for JSON Schema. It turns each Failure of this folder into an error value.
#include <fmt/format.h>
#include <functional>
#include "protocol/base/try.h"
#include "protocol/formats/json_schema/compatibility.h"
#include "protocol/formats/json_schema/model.h"
#include "protocol/formats/json_schema/validator.h"
#include "protocol/formats/schema.h"

namespace andyx::formats {
namespace json_schema {
namespace {

// Finds the types that a member of an object may have. References can form cycles, so it assumes
// all types once it has used up its steps.
class MemberTypes {
 public:
  Types of_member(const Node& object, std::string_view name) {
    if ((object.types & kObjects) == 0) return 0;
    const Node* member = object.property(name);
    if (!member && object.pattern_properties.empty()) member = object.other_properties;
    return combined(object, member ? of_value(*member) : kAllTypes,
                    [&](const Node& part) { return of_member(part, name); });
  }

 private:
  Types of_value(const Node& node) {
    Types listed = node.values ? 0 : kAllTypes;
    if (node.values) {
      for (const auto& [text, value] : *node.values) listed |= type_of_text(text);
    }
    return combined(node, node.types & listed, [&](const Node& part) { return of_value(part); });
  }

  static Types type_of_text(std::string_view json) {
    if (json.starts_with('"')) return kStrings;
    if (json.starts_with('{') || json.starts_with('[')) return kObjects | kArrays;
    if (json == "null") return kNulls;
    return json == "true" || json == "false" ? kBooleans : kNumbers;
  }

  Types combined(const Node& node, Types types, const std::function<Types(const Node&)>& of_part) {
    if (--steps_ < 0) return kAllTypes;
    for (const Node* part : node.all_of) types &= of_part(*part);
    for (const Union* choice : {node.any_of, node.one_of}) {
      if (!choice) continue;
      Types any = 0;
      for (const Node* branch : choice->branches) any |= of_part(*branch);
      types &= any;
    }
    return types;
  }

  int steps_ = 1'000;
};

class JsonSchema final : public Schema {
 public:
  explicit JsonSchema(const SchemaSource& source) : model_(source) {
    // Escaping can lengthen the text, and the registry must be able to parse what it stores.
    root().to_json(Layout::kOriginal, kMaxSchemaBytes);
  }

  std::string text() const override { return root().to_json(Layout::kOriginal); }
  std::string normalized_text() const override { return root().to_json(Layout::kSorted); }
  std::size_t memory_bytes() const override { return model_.memory_bytes; }
  std::string defect() const override { return model_.defect; }

  std::vector<std::string> reasons_not_to_read(const Schema& writer,
                                               bool writer_is_newer) const override {
    const auto* other = dynamic_cast<const JsonSchema*>(&writer);
    if (!other) return {"the schemas have different types; keep the type of the subject"};
    try {
      return incompatibilities(model_, other->model_, writer_is_newer);
    } catch (const Failure& failure) {
      return {fmt::format(
          "#: the schemas cannot be compared ({}); simplify them, or check the change yourself and use compatibility NONE",
          failure.what())};
    }
  }

  Status validate(const Body& body) const override { return read(body.bytes, true, nullptr); }
  Status decode(const Body& body, std::string& json) const override {
    return read(body.bytes, false, &json);
  }
  Result<std::string> encode(std::string_view json, std::string_view /*message*/) const override {
    std::string bytes;
    ANDYX_TRY(read(json, true, &bytes));
    return bytes;
  }
  ValueKinds kinds_of_field(std::string_view name, std::string_view /*message*/) const override {
    const Types types = MemberTypes().of_member(model_.nodes.front(), name);
    const auto kind_if = [types](Types some, ValueKinds kind) {
      return (types & some) != 0 ? kind : 0;
    };
    return kind_if(kNulls, kNullValue) | kind_if(kBooleans, kBooleanValue) |
           kind_if(kNumbers, kNumberValue) | kind_if(kStrings, kTextValue) |
           kind_if(kArrays | kObjects, kStructuredValue) | kAbsentValue;
  }

 private:
  Value root() const { return {&model_.documents.front()}; }

  Status read(std::string_view payload, bool validates, std::string* line) const {
    try {
      const Document document(payload);
      // A batch can have many small payloads, so the budget grows with the size.
      Budget budget(
          std::min<std::size_t>(20'000 + 8 * model_.nodes.size() + 512 * payload.size(),
                                kMaxValidationSteps),
          "validating the payload needs too many steps; send a smaller payload, or simplify the schema's alternatives and patterns");
      if (validates) require_valid(model_, {&document}, budget);
      if (line)
        *line = Value{&document}.to_json(Layout::kOriginal, max_decoded_bytes(payload.size()));
      return {};
    } catch (const Failure& failure) {
      return fail(ErrorCode::kSchemaViolation, failure.what());
    }
  }

  const Model model_;
};

}  // namespace
}  // namespace json_schema

Result<SchemaPointer> parse_json_schema(const SchemaSource& source) {
  try {
    return std::make_shared<json_schema::JsonSchema>(source);
  } catch (const json_schema::Failure& failure) {
    return fail(ErrorCode::kBadArgument, fmt::format("invalid JSON Schema: {}", failure.what()), "",
                failure.lacks_reference ? ErrorCause::kReferenceMissing : ErrorCause::kUnspecified);
  }
}

}  // namespace andyx::formats
