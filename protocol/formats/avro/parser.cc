#include "protocol/formats/avro/parser.h"

#include <fmt/format.h>
#include <algorithm>
#include <cctype>
#include <cmath>
#include <nlohmann/json.hpp>
#include <optional>
#include <utility>
#include "protocol/formats/avro/decimal.h"
#include "protocol/formats/avro/definitions.h"
#include "protocol/formats/avro/expansion.h"
#include "protocol/formats/avro/failure.h"
#include "protocol/formats/avro/schema_writer.h"
#include "protocol/formats/avro/syntax.h"
#include "protocol/formats/json.h"

namespace andyx::formats::avro {
namespace {

// A long namespace is repeated in the full name of each type and alias.
constexpr std::size_t kMaxTotalNameBytes = 32 * kMaxSchemaBytes;
// A level can consist of a union, a record, its list of fields and a field.
constexpr std::size_t kMaxSchemaJsonDepth = 4 * (kMaxNesting + 2);

// Replaces the comments that Avro's Java library allows with spaces, so that errors keep their
// positions. A comment without an end remains.
std::string without_comments(std::string_view text) {
  std::string result(text);
  for (std::size_t at = 0; at < text.size(); ++at) {
    if (text[at] == '"') {
      for (++at; at < text.size() && text[at] != '"'; ++at) at += text[at] == '\\' ? 1 : 0;
    } else if (text[at] == '/') {
      const bool is_line = text.substr(at).starts_with("//");
      if (!is_line && !text.substr(at).starts_with("/*")) break;
      const std::size_t end = is_line ? text.find_first_of("\r\n", at) : text.find("*/", at + 2);
      if (!is_line && end == std::string_view::npos) break;
      for (const std::size_t stop = is_line ? std::min(end, text.size()) : end + 2; at < stop; ++at)
        result[at] = text[at] == '\n' ? '\n' : ' ';
      --at;
    }
  }
  return result;
}

std::optional<std::uint32_t> count_member(const Json& object, const char* name) {
  const Json* value = member(object, name);
  if (!value || !value->is_number_unsigned() || value->get<std::uint64_t>() > INT32_MAX)
    return std::nullopt;
  return value->get<std::uint32_t>();
}

std::string_view without_space(std::string_view name) { return name.substr(name.rfind('.') + 1); }

// Returns the shortest name that qualify() turns into `name`.
std::string relative_name(std::string_view name, std::string_view space) {
  if (space_of(name) == space) return std::string(without_space(name));
  return fmt::format("{}{}", name.contains('.') ? "" : ".", name);
}

// Leaves the base type as it is unless the decimal is valid.
void read_decimal(const Json& json, Type& type) {
  const std::string* logical = text_member(json, "logicalType");
  if (!logical || *logical != "decimal") return;
  const auto precision = count_member(json, "precision");
  const auto scale = member(json, "scale") ? count_member(json, "scale") : 0U;
  if (!precision || !scale || *scale > *precision || *precision > kMaxPrecision) return;
  if (type.kind == Kind::kFixed &&
      (type.size > kMaxDecimalBytes || *precision > (8.0 * type.size - 1) * std::log10(2.0)))
    return;
  type.precision = *precision;
  type.scale = *scale;
}

// Builds the types, and writes their text in the same pass.
class Parser {
 public:
  Result<ParsedSchema> run(const SchemaSource& source) {
    for (const Dependency& dependency : source.dependencies) {
      if (!document(dependency.text))
        return fail(
            ErrorCode::kBadArgument,
            fmt::format("in the reference {}: {}", quote(dependency.name), failure_.message()));
    }
    if (!document(source.text))
      return fail(ErrorCode::kBadArgument, failure_.message(), "", cause_);
    result_.text = out_.plain().substr(document_start_);
    result_.normalized_text = out_.normalized().substr(document_start_);
    if (result_.text.size() > kMaxSchemaBytes)
      return fail(ErrorCode::kBadArgument,
                  fmt::format("the stored form of the schema has {} bytes, but the limit is {}",
                              result_.text.size(), kMaxSchemaBytes));
    if (!source.dependencies.empty())
      result_.expanded_text = expand(out_.plain(), document_start_, mentions_);
    return std::move(result_);
  }

 private:
  struct Definition {
    const Type* type = nullptr;
    std::size_t start = 0, size = 0;  // of the text that follows its name
  };

  bool document(std::string_view text) {
    const auto json = parse_json(without_comments(text), kMaxSchemaJsonDepth);
    if (!json) return failure_.set(json.error().message);
    document_start_ = out_.plain().size();
    document_ = &*json;
    const bool is_valid = schema(*json, "", 0, result_.root);
    index_.reset();
    document_ = nullptr;
    return is_valid;
  }

  // Most documents define each type once and before its use, and need no index.
  bool index_document() {
    if (!index_) index_.emplace(*document_);
    return index_->conflict().empty() ||
           failure_.set(fmt::format("the type {} has two different definitions; rename one of them",
                                    quote(index_->conflict())));
  }

  Type& add(Kind kind) {
    Type& type = *result_.types.emplace_back(std::make_unique<Type>());
    type.kind = kind;
    type.full_name = type.name = name_of(kind);
    return type;
  }

  bool schema(const Json& json, std::string_view space, std::size_t depth, const Type*& result) {
    if (json.is_array()) return branches(json, space, depth, result);
    const std::string* name = type_word(json);
    if (!name)
      return failure_.set("a type must be a name, an array, or an object whose 'type' is a string");
    const auto kind = kind_named(*name);
    if (kind && is_primitive(*kind)) {
      result = primitive(json, *kind);
      return true;
    }
    if (!kind || json.is_string()) return reference(*name, space, depth, result);
    if (const auto full_name = defined_name(json, space)) {
      const auto earlier = definitions_.find(*full_name);
      if (earlier != definitions_.end() && earlier->second.start >= document_start_) {
        // Java finds a name without a namespace from within one, unless that has the name too.
        const bool is_plain = !definitions_.contains(qualify(*full_name, space));
        return index_document() &&
               mention(*earlier->second.type,
                       is_plain ? *full_name : relative_name(*full_name, space), result);
      }
    }
    return complex_type({&json, space}, space, depth, result);
  }

  // `space` encloses the place at which the type is written, which can precede its definition.
  bool complex_type(const DocumentDefinitions::Entry& source, std::string_view space,
                    std::size_t depth, const Type*& result) {
    const Json& json = *source.json;
    const std::string& word = *type_word(json);
    const Kind kind = *kind_named(word);
    if (depth == kMaxNesting && kind != Kind::kEnum && kind != Kind::kFixed)
      return failure_.set(
          fmt::format("the schema is nested more than {} levels deep", kMaxNesting));
    Type& type = add(kind);
    result = &type;
    const std::size_t own_mention = mentions_.size();
    if (is_named(kind)) mentions_.push_back({&type, out_.plain().size()});
    out_.raw(R"({"type":)").string(word);
    if (!(is_named(kind) ? type_name(source, space, type) && definition(json, depth + 1, type)
                         : collection(json, space, depth + 1, type)))
      return false;
    out_.raw("}");
    if (is_named(kind)) mentions_[own_mention].end = out_.plain().size();
    return true;
  }

  const Type* primitive(const Json& json, Kind kind) {
    if (const Properties properties = type_properties(json, kind); properties.empty()) {
      out_.string(name_of(kind));
    } else {
      out_.raw(R"({"type":)").string(name_of(kind)).properties(properties).raw("}");
      if (kind == Kind::kBytes) {
        Type& type = add(kind);
        read_decimal(json, type);
        return &type;
      }
    }
    const Type*& shared = primitives_[static_cast<std::size_t>(kind)];
    if (!shared) shared = &add(kind);
    return shared;
  }

  // Writes a later definition at its first use, as Java does, so that any library can read it.
  bool reference(const std::string& name, std::string_view space, std::size_t depth,
                 const Type*& result) {
    const std::string full_name = qualify(name, space);
    if (const auto found = definitions_.find(full_name); found != definitions_.end())
      return mention(*found->second.type, relative_name(full_name, space), result);
    if (const auto found = definitions_.find(name); found != definitions_.end())
      return mention(*found->second.type, name, result);
    if (!index_document()) return false;
    const DocumentDefinitions::Entry* later = index_->find(full_name);
    if (!later) later = index_->find(name);
    if (later) return complex_type(*later, space, depth, result);
    cause_ = ErrorCause::kReferenceMissing;
    return failure_.set(
        fmt::format("the type {} is unknown; define it, or add a reference", quote(name)));
  }

  bool mention(const Type& type, std::string_view name, const Type*& result) {
    result = &type;
    const std::size_t start = out_.plain().size();
    out_.string(name);
    mentions_.push_back({&type, start, out_.plain().size()});
    return true;
  }

  // Equal unions share a type, because most fields of a wide record are optional.
  bool branches(const Json& json, std::string_view space, std::size_t depth, const Type*& result) {
    std::set<std::pair<bool, std::string_view>> seen;
    std::vector<const Type*> types;
    out_.raw("[");
    for (const Json& each : json) {
      if (each.is_array()) return failure_.set("a union cannot directly contain another union");
      const Type*& branch = types.emplace_back();
      if (!seen.empty()) out_.raw(",");
      if (!schema(each, space, depth, branch)) return false;
      if (!seen.emplace(is_named(branch->kind), branch->full_name).second)
        return failure_.set(fmt::format("the union contains {} twice", describe(*branch)));
    }
    out_.raw("]");
    Type*& shared = unions_[types];
    if (!shared) {
      shared = &add(Kind::kUnion);
      shared->branches = std::move(types);
    }
    result = shared;
    return true;
  }

  bool collection(const Json& json, std::string_view space, std::size_t depth, Type& type) {
    const char* key = type.kind == Kind::kArray ? "items" : "values";
    const Json* items = member(json, key);
    if (!items) return failure_.set(fmt::format("the {} needs '{}'", type.name, key));
    out_.key(key);
    if (!schema(*items, space, depth, type.items)) return failure_.in_item("");
    out_.properties(type_properties(json, type.kind));
    return true;
  }

  bool definition(const Json& json, std::size_t depth, Type& type) {
    Definition& current = definitions_[type.full_name];
    const Definition earlier = std::exchange(current, {&type, out_.plain().size()});
    if (const auto* doc = text_member(json, "doc")) out_.key("doc").string(*doc);
    if (type.kind == Kind::kRecord && !fields(json, depth, type)) return false;
    if (type.kind == Kind::kEnum && !symbols(json, type)) return false;
    if (type.kind == Kind::kFixed && !fixed_size(json, type)) return false;
    out_.properties(type_properties(json, type.kind));
    if (!type_aliases(json, type)) return false;
    // Generated schemas often each contain their own copy of a common type.
    const std::string_view text = out_.normalized();
    current.size = text.size() - current.start;
    return !earlier.type ||
           text.substr(earlier.start, earlier.size) == text.substr(current.start) ||
           failure_.set(fmt::format("a referenced schema has a different definition of {}",
                                    quote(type.full_name)));
  }

  // Accepts any namespace, because connectors derive them from the names of hosts and topics.
  bool type_name(const DocumentDefinitions::Entry& source, std::string_view space, Type& type) {
    auto name = defined_name(*source.json, source.space);
    if (!name) return failure_.set(fmt::format("the {} needs a 'name'", type.name));
    type.full_name = std::move(*name);
    type.name = without_space(type.full_name);
    if (!check_length(type.full_name) || !check_name(type.name)) return false;
    if (const auto kind = kind_named(type.name); kind && is_primitive(*kind))
      return failure_.set(fmt::format("the primitive type {} cannot be redefined", type.name));
    out_.key("name").string(type.name);
    mentions_.back().name_end = out_.plain().size();
    if (space_of(type.full_name) != space) out_.key("namespace").string(space_of(type.full_name));
    mentions_.back().body_start = out_.plain().size();
    return true;
  }

  bool type_aliases(const Json& json, Type& type) {
    std::vector<std::string> given, written;
    if (member(json, "aliases") && !names(json, "aliases", given)) return false;
    const std::string_view space = space_of(type.full_name);
    for (const std::string& alias : given) {
      const std::string name = qualify(alias, space);
      if (!check_length(name)) return false;
      if (type.aliases.insert(name).second) written.push_back(relative_name(name, space));
    }
    if (!written.empty()) out_.key("aliases").unordered(std::move(written));
    return true;
  }

  bool fields(const Json& json, std::size_t depth, Type& type) {
    const Json* list = member(json, "fields");
    if (!list || !list->is_array())
      return failure_.set(fmt::format("{} needs an array of 'fields'", describe(type)));
    out_.key("fields").raw("[");
    type.fields.reserve(list->size());
    for (const Json& each : *list) {
      const std::string* name = text_member(each, "name");
      if (!name)
        return failure_.set(fmt::format("each field of {} needs a 'name'", describe(type)));
      if (!check_length(*name) || !add_position(*name, type)) return false;
      if (!type.fields.empty()) out_.raw(",");
      type.fields.push_back({.name = *name});
      if (!field(each, space_of(type.full_name), depth, type.fields.back()))
        return failure_.in_field(*name);
    }
    out_.raw("]");
    return true;
  }

  bool field(const Json& json, std::string_view space, std::size_t depth, Field& result) {
    const Json* type = member(json, "type");
    if (!type) return failure_.set("it needs a 'type'");
    out_.raw(R"({"name":)").string(result.name).key("type");
    if (!schema(*type, space, depth, result.type)) return false;
    if (const auto* doc = text_member(json, "doc")) out_.key("doc").string(*doc);
    if (const Json* value = member(json, "default")) {
      result.default_json = value->dump();
      out_.key("default").value(*value);
    }
    if (const Json* value = member(json, "order")) {
      std::string order = value->is_string() ? value->get<std::string>() : "";
      for (char& c : order) c = static_cast<char>(std::tolower(static_cast<std::uint8_t>(c)));
      if (order == "descending" || order == "ignore")
        out_.key("order").string(order);
      else if (order != "ascending")
        return failure_.set("'order' must be ascending, descending or ignore");
    }
    if (member(json, "aliases") && !names(json, "aliases", result.aliases)) return false;
    if (!result.aliases.empty()) out_.key("aliases").value(*member(json, "aliases"));
    out_.properties(field_properties(json)).raw("}");
    return true;
  }

  bool symbols(const Json& json, Type& type) {
    if (!names(json, "symbols", type.symbols)) return false;
    for (const std::string& symbol : type.symbols) {
      if (!add_position(symbol, type)) return false;
    }
    out_.key("symbols").value(*member(json, "symbols"));
    if (const std::string* symbol = text_member(json, "default")) {
      if (!type.positions.contains(*symbol))
        return failure_.set(
            fmt::format("the default {} is not a symbol of {}", quote(*symbol), describe(type)));
      type.has_default_symbol = true;
      out_.key("default").string(*symbol);
    }
    return true;
  }

  bool fixed_size(const Json& json, Type& type) {
    const auto size = count_member(json, "size");
    if (!size)
      return failure_.set(fmt::format("{} needs a 'size' from 0 to {}", describe(type), INT32_MAX));
    type.size = *size;
    read_decimal(json, type);
    out_.key("size").value(*size);
    return true;
  }

  bool names(const Json& json, const char* key, std::vector<std::string>& result) {
    const Json* list = member(json, key);
    if (!list || !list->is_array() ||
        !std::all_of(list->begin(), list->end(), std::mem_fn(&Json::is_string)))
      return failure_.set(fmt::format("'{}' must be an array of strings", key));
    for (const Json& each : *list) {
      if (!check_length(result.emplace_back(each.get<std::string>()))) return false;
    }
    return true;
  }

  bool add_position(const std::string& name, Type& type) {
    if (!check_name(name)) return false;
    return type.positions.emplace(name, type.positions.size()).second ||
           failure_.set(fmt::format("{} contains {} twice", describe(type), quote(name)));
  }

  // Java also accepts letters outside of ASCII.
  bool check_name(std::string_view name) {
    const auto is_allowed = [](std::uint8_t c) { return c >= 0x80 || c == '_' || std::isalnum(c); };
    if (!name.empty() && (name[0] < '0' || name[0] > '9') && std::ranges::all_of(name, is_allowed))
      return true;
    return failure_.set(fmt::format(
        "the name {} must consist of letters, digits and underscores, and not start with a digit",
        quote(name)));
  }

  bool check_length(std::string_view name) {
    if (name.size() > kMaxNameBytes)
      return failure_.set(
          fmt::format("the name {} is longer than {} bytes", quote(name), kMaxNameBytes));
    name_bytes_ += name.size();
    return name_bytes_ <= kMaxTotalNameBytes ||
           failure_.set(
               fmt::format("the full names have more than {} bytes in total", kMaxTotalNameBytes));
  }

  ParsedSchema result_;
  SchemaWriter out_;  // It has the dependencies, followed by the schema.
  Failure failure_;
  ErrorCause cause_ = ErrorCause::kUnspecified;
  std::map<std::string, Definition> definitions_;
  const Json* document_ = nullptr;
  std::optional<DocumentDefinitions> index_;
  std::map<std::vector<const Type*>, Type*> unions_;
  std::vector<Mention> mentions_;
  std::array<const Type*, kKindNames.size()> primitives_{};
  std::size_t document_start_ = 0, name_bytes_ = 0;
};

}  // namespace

Result<ParsedSchema> parse(const SchemaSource& source) { return Parser().run(source); }

}  // namespace andyx::formats::avro
