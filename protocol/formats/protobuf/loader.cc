// Builds the descriptors of a schema and its imports.
#include <google/protobuf/compiler/parser.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>
#include <algorithm>
#include <set>
#include "protocol/formats/protobuf/model.h"
#include "protocol/formats/protobuf/repairs.h"
#include "protocol/formats/protobuf/schema_limits.h"
#include "protocol/text/encodings.h"

namespace andyx::formats::proto {
namespace {

class FirstError : public pb::io::ErrorCollector, public pb::DescriptorPool::ErrorCollector {
 public:
  void AddError(int line, int column, const std::string& message) override {
    if (text_.empty())
      text_ = fmt::format("line {}, column {}: {}", line + 1, column + 1, excerpt(message, 200));
  }
  void AddError(const std::string& /*file*/, const std::string& element,
                const pb::Message* /*descriptor*/, ErrorLocation /*location*/,
                const std::string& message) override {
    if (!text_.empty()) return;
    text_ = fmt::format(
        "{}: {}", excerpt(element),
        message.starts_with("Reached maximum recursion limit")
            ? "declarations of messages can be nested 31 levels deep, as in protoc; declare this one at the top level"
            : excerpt(message, 200));
  }
  void check(bool succeeded) {
    if (text_.ends_with('.')) text_.pop_back();
    if (!succeeded || !text_.empty()) throw Rejection(text_);
  }

 private:
  std::string text_;
};

// No .proto text is valid Base64, because each statement has a semicolon or a brace.
std::optional<std::string> descriptor_bytes(std::string_view text) {
  std::string joined(text);
  std::erase_if(joined, [](char c) { return c == '\r' || c == '\n'; });
  return from_base64(joined);
}

// Later releases of Protobuf added these standard options. None affects the encoding.
bool is_newer_option(const pb::UninterpretedOption& option) {
  if (option.name().empty() || option.name(0).is_extension()) return false;
  for (const char* name :
       {"debug_redact", "retention", "targets", "declaration", "verification", "edition_defaults",
        "feature_support", "deprecated_legacy_json_field_conflicts"}) {
    if (option.name(0).name_part() == name) return true;
  }
  return false;
}

bool remove_options(const std::vector<Options*>& lists,
                    bool (*matches)(const pb::UninterpretedOption&)) {
  bool removed = false;
  for (Options* list : lists) {
    const auto end = std::remove_if(list->begin(), list->end(), matches);
    removed = removed || end != list->end();
    list->erase(end, list->end());
  }
  return removed;
}

JsonForm json_form(const Type& type) {
  const std::string& file = type.file()->name();
  if (file == "google/protobuf/timestamp.proto") return JsonForm::kTimestamp;
  if (file == "google/protobuf/duration.proto") return JsonForm::kDuration;
  if (file == "google/protobuf/wrappers.proto") return JsonForm::kFirstField;
  if (file != "google/protobuf/struct.proto" || type.containing_type()) return JsonForm::kObject;
  return type.name() == "Value" ? JsonForm::kValue : JsonForm::kFirstField;
}

// Message indexes do not count the entry type that `map<>` implies. An entry that is written as a
// message keeps its place, because the parser has not interpreted its option.
void move_implicit_entries_last(pb::RepeatedPtrField<pb::DescriptorProto>& types,
                                const std::string& scope, std::map<std::string, int>& maps_before) {
  int declared = 0;
  for (int i = 0; i < types.size(); ++i) {
    if (types[i].options().map_entry()) continue;
    const std::string name = scope.empty() ? types[i].name() : scope + '.' + types[i].name();
    move_implicit_entries_last(*types[i].mutable_nested_type(), name, maps_before);
    if (i > declared) maps_before[name] = i - declared;
    types.SwapElements(declared++, i);
  }
  std::sort(types.pointer_begin() + declared, types.pointer_end(),
            [](const auto* a, const auto* b) { return a->name() < b->name(); });
}

bool only_reexports(const pb::FileDescriptor& file) {
  return file.dependency_count() == 1 && file.public_dependency_count() == 1 &&
         file.message_type_count() == 0 && file.enum_type_count() == 0 &&
         file.service_count() == 0 && file.extension_count() == 0;
}

enum class Rules { kProtoc, kConfluent };

class Loader {
 public:
  Loader(Model& model, const SchemaSource& source, Rules rules)
      : model_(model), source_(source), repairs_(rules == Rules::kConfluent) {
    for (const Dependency& each : source.dependencies) texts_[each.name] = each.text;
  }

  void run() {
    try {
      if (repairs_) {
        model_.repaired_tokens.emplace();
        for (const Dependency& each : source_.dependencies) add_import(std::string(each.name));
      }
      model_.source = add_source("default", source_.text);
    } catch (const Rejection& error) {
      const std::string place =
          importing_.empty() ? "" : fmt::format("import '{}': ", excerpt(importing_.back()));
      if (missing_import_.empty()) reject("{}{}", place, error.what());
      throw MissingImport(
          fmt::format("{}{}; import '{}': the schema has no reference with this name", place,
                      error.what(), excerpt(missing_import_)));
    }
    model_.file = only_reexports(*model_.source) ? model_.source->dependency(0) : model_.source;
    std::erase_if(model_.types, [&](const Type* type) { return type->file() != model_.file; });
    limits_.check_option_types(model_.pool);
    model_.memory_bytes = limits_.memory_bytes();
  }

 private:
  void parse_text(std::string_view text, pb::FileDescriptorProto& file) {
    FirstError error;
    RepairedText repaired;
    if (repairs_) {
      pb::io::ArrayInputStream stream(text.data(), static_cast<int>(text.size()));
      pb::io::Tokenizer original(&stream, &error);
      repaired = repair_text(original);
      error.check(true);
      text = repaired.text;
      if (importing_.empty()) model_.repaired_tokens = std::move(repaired.tokens);
    }
    pb::io::ArrayInputStream first_pass(text.data(), static_cast<int>(text.size()));
    pb::io::Tokenizer checked(&first_pass, &error);
    limits_.check_tokens(checked);
    error.check(true);
    pb::io::ArrayInputStream second_pass(text.data(), static_cast<int>(text.size()));
    pb::io::Tokenizer tokens(&second_pass, &error);
    pb::compiler::Parser parser;
    parser.RecordErrorsTo(&error);
    error.check(parser.Parse(&tokens, &file));
  }

  const pb::FileDescriptor* add_source(const std::string& name, std::string_view text) {
    if (text.find_first_not_of(" \t\r\n") == std::string_view::npos) reject("it is empty");
    pb::FileDescriptorProto file;
    const auto bytes = descriptor_bytes(text);
    if (importing_.empty()) model_.from_descriptor = bytes.has_value();
    if (!bytes)
      parse_text(text, file);
    else if (!file.ParseFromString(*bytes) || (!file.has_name() && !file.unknown_fields().empty()))
      reject("it is neither .proto text nor a FileDescriptorProto in Base64");
    if (file.syntax() == "editions")
      reject("editions are not supported; use the syntax proto2 or proto3");
    delete file.release_source_code_info();  // Clearing it would keep its memory.
    file.clear_name();
    const auto options = limits_.check_file(file);
    if (bytes && !options.empty())
      reject("the descriptor has uninterpreted options; send the .proto text instead");
    file.set_name(name);
    if (!bytes)
      move_implicit_entries_last(*file.mutable_message_type(), file.package(), maps_before_);
    remove_options(options, repairs_ ? is_optional_option : is_newer_option);
    for (const std::string& dependency : file.dependency()) add_import(dependency);
    if (repairs_) {
      repair_imports(file);
      rename_conflicts(file);
    }
    if (options.empty() || repairs_) return add_file(file);

    // The library instantiates the type of an option in braces before it has validated that type.
    const pb::FileDescriptorProto complete = file;
    if (remove_options(options, [](const auto& option) { return option.has_aggregate_value(); })) {
      pb::DescriptorPool trial(&model_.pool);
      build(trial, file);
      limits_.check_option_types(trial);
    }
    return add_file(complete);
  }

  // Confluent looks for a type in all references and built-in files, whatever the file imports.
  void repair_imports(pb::FileDescriptorProto& file) {
    const std::set<std::string> types = used_type_names(file);
    for (const std::string& type : types) {
      if (type.starts_with(file.package() + '.') || model_.pool.FindFileContainingSymbol(type))
        continue;
      if (const std::string name = built_in_file_of(type); !name.empty()) add_import(name);
    }
    std::set<std::string> imported(file.dependency().begin(), file.dependency().end()), exported;
    for (const int index : file.public_dependency()) {
      if (index >= 0 && index < file.dependency_size()) exported.insert(file.dependency(index));
    }
    file.clear_dependency();
    file.clear_public_dependency();
    file.clear_weak_dependency();
    for (const std::string& name : built_) {
      if (types.empty() && !imported.contains(name)) continue;
      if (exported.contains(name)) file.add_public_dependency(file.dependency_size());
      file.add_dependency(name);
    }
  }

  void add_import(const std::string& name) {
    if (model_.pool.FindFileByName(name)) return;
    if (std::ranges::count(importing_, name) > 0) reject("the imports form a cycle");
    importing_.push_back(name);
    if (importing_.size() > kMaxNesting)
      reject("the imports are nested more than {} levels deep", kMaxNesting);
    // A reference cannot replace these files, because options and JSON rely on their fields.
    if (const pb::FileDescriptor* known = well_known_file(name)) {
      pb::FileDescriptorProto file;
      known->CopyTo(&file);
      limits_.check_file(file);
      for (const std::string& dependency : file.dependency()) add_import(dependency);
      add_file(file);
    } else if (const auto found = texts_.find(name); found != texts_.end()) {
      // References can reach one file under several names.
      if (!repairs_ || !built_texts_.contains(found->second)) add_source(name, found->second);
      if (repairs_) built_texts_.insert(found->second);
    } else if (const auto text = built_in_text(name)) {
      add_source(name, *text);
    } else if (!repairs_) {
      reject("the schema has no reference with this name");
    } else if (missing_import_.empty() || importing_.size() == 1) {
      missing_import_ = name;
    }
    importing_.pop_back();
  }

  static const pb::FileDescriptor* build(pb::DescriptorPool& pool,
                                         const pb::FileDescriptorProto& file) {
    FirstError error;
    const pb::FileDescriptor* built = pool.BuildFileCollectingErrors(file, &error);
    error.check(built != nullptr);
    return built;
  }

  const pb::FileDescriptor* add_file(const pb::FileDescriptorProto& file) {
    const pb::FileDescriptor* built = build(model_.pool, file);
    built_.push_back(built->name());
    for (int i = 0; i < built->message_type_count(); ++i) add_type(*built->message_type(i));
    return built;
  }

  void add_type(const Type& type) {
    if (type.options().message_set_wire_format())
      reject("{}: message_set_wire_format is not supported", excerpt(type.full_name()));
    model_.types.push_back(&type);
    Layout& layout = model_.layouts[&type];
    layout.form = json_form(type);
    if (const auto found = maps_before_.find(type.full_name()); found != maps_before_.end())
      layout.maps_before = found->second;
    for (int i = 0; i < type.field_count(); ++i) {
      const Field* field = type.field(i);
      if (type.options().map_entry() &&
          (field->has_default_value() || field->type() == Field::TYPE_GROUP))
        reject("{}: a map cannot have a default or a group", excerpt(field->full_name()));
      if (field->is_required()) layout.required.push_back(field);
      if (field->is_repeated() || (!field->message_type() && !field->containing_oneof()))
        layout.always_shown.push_back(field);
      if (field->json_name() != field->name()) layout.by_json_name[field->json_name()] = field;
    }
    for (int i = 0; repairs_ && i < type.field_count(); ++i)
      layout.by_json_name[declared_name(type.field(i)->name())] = type.field(i);
    for (int i = 0; i < type.nested_type_count(); ++i) add_type(*type.nested_type(i));
  }

  Model& model_;
  const SchemaSource& source_;
  const bool repairs_;
  SchemaLimits limits_;
  std::map<std::string_view, std::string_view> texts_;
  std::vector<std::string> importing_, built_;  // names of files
  std::set<std::string_view> built_texts_;
  std::string missing_import_;
  std::map<std::string, int> maps_before_;  // by the full name of a message
};

std::unique_ptr<const Model> load_with(const SchemaSource& source, Rules rules) {
  auto model = std::make_unique<Model>();
  Loader(*model, source, rules).run();
  return model;
}

}  // namespace

std::unique_ptr<const Model> load(const SchemaSource& source) {
  // The library would log about user input, such as a missing `syntax` statement.
  [[maybe_unused]] static pb::LogHandler* const replaced = pb::SetLogHandler(nullptr);
  try {
    return load_with(source, Rules::kProtoc);
  } catch (const Rejection&) {
    return load_with(source, Rules::kConfluent);
  }
}

}  // namespace andyx::formats::proto
