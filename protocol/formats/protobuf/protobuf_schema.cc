// Implements Schema for Protobuf. No exception leaves this file.
#include <exception>
#include "protocol/formats/protobuf/model.h"
#include "protocol/formats/protobuf/repairs.h"
#include "protocol/formats/schema.h"
#include "protocol/text/encodings.h"

namespace andyx::formats {
namespace proto {
namespace {

std::map<std::string_view, int> numbering(const Model& model) {
  std::map<std::string_view, int> indexes;
  for (const Type* type : model.types) {
    if (!type->options().map_entry()) indexes[type->full_name()] = type->index();
  }
  return indexes;
}

ValueKinds kinds_of(const Model& model, const Field& field) {
  if (field.is_repeated()) return kStructuredValue;
  if (field.cpp_type() == Field::CPPTYPE_STRING) return kTextValue;
  if (field.cpp_type() == Field::CPPTYPE_BOOL) return kBooleanValue;
  if (field.enum_type()) return kSymbolValue | kNumberValue;
  if (!field.message_type()) return kNumberValue;
  const JsonForm form = model.layouts.at(field.message_type()).form;
  if (form == JsonForm::kObject) return kStructuredValue;
  if (form == JsonForm::kFirstField) return kinds_of(model, *field.message_type()->field(0));
  return form == JsonForm::kValue ? kTextValue : kSymbolValue;
}

class ProtobufSchema final : public Schema {
 public:
  explicit ProtobufSchema(const SchemaSource& source)
      : model_(load(source)),
        text_(model_->from_descriptor ? print_file(*model_->source) : std::string(source.text)) {
    if (model_->from_descriptor) reload_from_text(source);
    // A repaired model lacks options and imports, so only the text describes the schema.
    if (model_->repaired_tokens) return;
    normalized_ = print_normalized(*model_);
    if (normalized_.size() > kMaxSchemaBytes) normalized_ = std::string();
    identity_ = print_identity(*model_->source);
  }

  std::string text() const override { return text_; }
  std::string normalized_text() const override { return normalized_.empty() ? text_ : normalized_; }
  std::string identity() const override { return model_->repaired_tokens.value_or(identity_); }
  std::string serialized() const override {
    pb::FileDescriptorProto file;
    model_->source->CopyTo(&file);
    if (model_->repaired_tokens) restore_names(file);
    return to_base64(file.SerializePartialAsString());
  }
  std::size_t memory_bytes() const override {
    return model_->memory_bytes + normalized_.capacity() + text_.capacity() +
           (model_->repaired_tokens ? *model_->repaired_tokens : identity_).capacity();
  }

  std::vector<std::string> reasons_not_to_read(const Schema& writer,
                                               bool writer_is_newer) const override {
    return compare(*model_, *static_cast<const ProtobufSchema&>(writer).model_, writer_is_newer);
  }

  Status validate(const Body& body) const override { return read(body, nullptr); }
  Status decode(const Body& body, std::string& json) const override {
    json.clear();
    return read(body, &json);
  }

  Result<std::string> encode(std::string_view json, std::string_view message) const override {
    try {
      const Type& type = type_named(message);
      const std::string bytes = encode_payload(*model_, type, json);
      validate_payload(*model_, {&type, bytes}, Unknown::kReject);
      return message_indexes(type) + bytes;
    } catch (const std::exception& error) {
      return fail(ErrorCode::kSchemaViolation, error.what());
    }
  }

  ValueKinds kinds_of_field(std::string_view name, std::string_view message) const override {
    try {
      const Type& type = type_named(message);
      const Field* field = type.FindFieldByName(std::string(name));
      const auto& names = model_->layouts.at(&type).by_json_name;
      if (!field && names.contains(name)) field = names.at(name);
      if (!field) return 0;
      return kinds_of(*model_, *field) | (field->has_presence() ? kAbsentValue : 0);
    } catch (const std::exception&) {
      return 0;  // encode() reports that there is no such message.
    }
  }

 private:
  // Only the text is stored, so it must describe the same messages at the same indexes.
  void reload_from_text(const SchemaSource& source) {
    if (text_.size() > kMaxSchemaBytes)
      reject("it has {} bytes as .proto text, but the limit is {}", text_.size(), kMaxSchemaBytes);
    auto stored = load({source.type, text_, source.dependencies});
    if (numbering(*model_) != numbering(*stored))
      reject("the groups or maps of the descriptor cannot be written as .proto text");
    model_ = std::move(stored);
  }

  Status read(const Body& body, std::string* json) const {
    try {
      if (json)
        decode_message(*model_, body, *json);
      else
        validate_message(*model_, body);
      return {};
    } catch (const std::exception& error) {
      return fail(ErrorCode::kSchemaViolation, error.what());
    }
  }

  const Type& type_named(std::string_view name) const {
    if (model_->types.empty()) reject("the schema declares no message");
    if (name.starts_with('.')) name.remove_prefix(1);
    const std::string wanted(name.empty() ? model_->types[0]->full_name() : name);
    for (const Type* type :
         {model_->pool.FindMessageTypeByName(wanted), find_local_type(*model_, wanted)}) {
      if (type && type->file() == model_->file && !type->options().map_entry()) return *type;
    }
    reject("the schema declares no message '{}'", excerpt(wanted));
  }

  std::unique_ptr<const Model> model_;
  std::string text_;
  std::string normalized_;  // empty if it is the text
  std::string identity_;
};

}  // namespace
}  // namespace proto

Result<SchemaPointer> parse_protobuf(const SchemaSource& source) {
  try {
    return std::make_shared<proto::ProtobufSchema>(source);
  } catch (const std::exception& error) {
    // The library also throws if one of its assertions fails.
    const bool lacks_import = dynamic_cast<const proto::MissingImport*>(&error) != nullptr;
    return fail(ErrorCode::kBadArgument,
                "invalid Protobuf schema: " + proto::excerpt(error.what(), 450),
                "Correct the schema or its references.",
                lacks_import ? ErrorCause::kReferenceMissing : ErrorCause::kUnspecified);
  }
}

}  // namespace andyx::formats
