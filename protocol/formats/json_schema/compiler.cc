// Checks the value of each keyword, and then resolves the references. It accepts what Confluent's
// registry accepts, so it ignores some values that the specification does not allow.
#include "protocol/formats/json_schema/compiler.h"

#include <fmt/format.h>
#include <cmath>
#include "protocol/formats/json_schema/field.h"
#include "protocol/formats/json_schema/uri.h"
#include "protocol/text/json_reader.h"

namespace andyx::formats::json_schema {
namespace {

class Compiler {
 public:
  explicit Compiler(Model& model) : model_(model) {}

  void run(const SchemaSource& source) {
    const Resource& root = load("", source.text, 7);
    for (const auto& [name, text] : source.dependencies) {
      Resource& resource = load(name, text, root.draft);
      by_uri_.emplace(resolve(root.uri, Uri(name).location), &resource);
    }
    // Linking can add references, if its target is under an unknown keyword.
    for (; !references_.empty(); references_.pop_front()) {
      try {
        link(references_.front());
      } catch (const InvalidKeyword& invalid) {
        set_error(*references_.front().node, invalid);
      }
    }
    for (Node& node : model_.nodes) simplify(node);
  }

 private:
  static constexpr std::size_t kEntryBytes = 96;  // of a map or a set
  // A nullable object needs four levels of JSON: its union, the list, itself, and its properties.
  static constexpr std::size_t kMaxJsonDepth = 4 * (kMaxNesting + 2);

  // The subschema that is being compiled.
  struct Site {
    Node& node;
    const Field& schema;
    Resource& resource;

    std::optional<Field> find(std::string_view keyword, int since = 4) const {
      return resource.draft >= since ? schema.find(keyword) : std::nullopt;
    }
    std::optional<Field> find_name(std::string_view keyword, int since) const {
      auto field = find(keyword, since);
      return field && field->value.kind() == Kind::kString ? field : std::nullopt;
    }
    std::optional<Field> assertion(std::string_view keyword, int since = 4) const {
      auto field = find(keyword, since);
      if (field) node.shape.append(keyword).append(field->value.to_json(Layout::kCanonical));
      return field;
    }
  };
  struct Reference {
    Node* node;
    Resource* resource;
    Field field;
  };

  void account(std::size_t bytes) {
    budget_.spend(bytes);
    model_.memory_bytes += bytes;
  }
  void set_error(Node& node, const InvalidKeyword& invalid) {
    if (node.error.empty()) {
      node.error = invalid.what();
      node.lacks_reference = invalid.lacks_reference;
    }
    account(node.error.size());
  }
  std::string resolve(std::string_view base, std::string_view location) {
    account(2 * (base.size() + location.size()));
    return resolve_location(base, location);
  }

  Resource& load(std::string_view name, std::string_view text, int draft) {
    take_prefix(text, "\xEF\xBB\xBF");
    const Document& document =
        model_.documents.emplace_back(model_.texts.emplace_back(text), kMaxJsonDepth);
    account(text.size() + document.memory_bytes());
    const Field schema{{&document}, excerpt(name) + '#'};
    Resource& resource = add_resource(resolve("", Uri(name).location), schema, draft);
    compile(schema, resource);
    return resource;
  }
  Resource& add_resource(const std::string& uri, const Field& schema, int draft) {
    account(sizeof(Resource) + 2 * kEntryBytes);
    model_.resources.push_back(
        {uri, schema.value, schema.path, draft_of(schema, draft), has_generic_dialect(schema)});
    by_uri_.emplace(uri, &model_.resources.back());
    return model_.resources.back();
  }
  Node& add_node(const Field& schema, const Resource& resource) {
    account(sizeof(Node) + schema.path.size() + kEntryBytes);
    Node& node = model_.nodes.emplace_back();
    node.path = schema.path;
    node.resource = &resource;
    return node;
  }

  const Node* compile(const Field& schema, Resource& parent) {
    const Node*& known = compiled_[schema.value];
    if (known) return known;
    Node& node = add_node(schema, parent);
    known = &node;
    try {
      read_keywords(node, schema, parent);
    } catch (const InvalidKeyword& invalid) {
      set_error(node, invalid);
    }
    return &node;
  }

  void read_keywords(Node& node, const Field& schema, Resource& parent) {
    if (schema.value.kind() == Kind::kBoolean) {
      node.types = schema.boolean() ? kAllTypes : 0;
      return;
    }
    schema.require(schema.value.kind() == Kind::kObject, "a schema (an object or a boolean)");
    const bool ignores_siblings = parent.draft <= 7 && schema.value.find("$ref");
    const Site site{node, schema, ignores_siblings ? parent : identify(node, schema, parent)};
    node.resource = &site.resource;
    read_definitions(site);
    read_links(site);
    read_annotations(site);
    if (ignores_siblings) return;
    read_values(site);
    read_numbers(site);
    read_arrays(site);
    read_objects(site);
    read_dependencies(site);
    read_combinations(site);
  }

  // A definition is compiled even if no pointer refers to it, because it can have an $id.
  void read_definitions(const Site& site) {
    for (const auto& field : {site.find("definitions"), site.find("$defs", 2019)}) {
      if (!field || field->value.kind() != Kind::kObject) continue;
      for (std::size_t at = 0; at < field->member_count(); ++at)
        compile(field->member(at), site.resource);
    }
  }

  Resource& identify(const Node& node, const Field& schema, Resource& parent) {
    const auto id = schema.find(parent.draft == 4 ? "id" : "$id");
    if (!id || (parent.draft >= 2019 && id->value.kind() != Kind::kString)) return parent;
    const Uri uri(id->string());
    Resource* resource = &parent;
    if (!uri.location.empty()) {
      const std::string location = resolve(parent.uri, uri.location);
      if (schema.value == parent.root) {
        parent.uri = location;
        by_uri_.emplace(location, &parent);
      } else if (location != parent.uri) {
        resource = &add_resource(location, schema, parent.draft);
      }
    }
    if (!uri.fragment.empty()) resource->anchors.emplace(uri.fragment, &node);
    return *resource;
  }

  static void read_annotations(const Site& site) {
    for (const char* keyword : {"title", "description", "format"}) {
      if (const auto field = site.find(keyword)) field->string();
    }
    for (const auto& field :
         {site.find("readOnly", 7), site.find("writeOnly", 7), site.find("deprecated", 2019)}) {
      if (field) field->boolean();
    }
    site.node.default_value = site.schema.value.find("default");
  }

  void read_links(const Site& site) {
    Resource& resource = site.resource;
    const bool is_2019 = resource.draft == 2019;
    for (const auto& field :
         {site.find("$ref"), site.find(is_2019 ? "$recursiveRef" : "$dynamicRef", 2019)}) {
      if (field) references_.push_back({&site.node, &resource, *field});
    }
    for (const auto& field : {site.find_name("$anchor", 2019), site.find("$dynamicAnchor", 2020)}) {
      if (!field) continue;
      field->require(!field->string().empty() && !field->string().contains('#'),
                     "a name without '#'");
      resource.anchors.emplace(field->string(), &site.node);
    }
    const auto anchor = site.find(is_2019 ? "$recursiveAnchor" : "$dynamicAnchor", 2019);
    if (!anchor || (is_2019 && (!anchor->boolean() || site.schema.value != resource.root))) return;
    const std::string_view name = is_2019 ? "" : anchor->string();
    resource.dynamic_anchors.emplace(name, &site.node);
    ++dynamic_anchor_counts_[name];
  }

  static void read_range(const Site& site, const char* min, const char* max, Range& range) {
    const bool allows_fraction = site.resource.draft >= 2019;
    if (const auto field = site.assertion(min))
      range.min = field->count(allows_fraction).value_or(0);
    if (const auto field = site.assertion(max))
      range.max = field->count(allows_fraction).value_or(SIZE_MAX);
  }

  void read_values(const Site& site) {
    Node& node = site.node;
    if (const auto field = site.find("type")) node.types = field->types();
    if (const auto field = site.assertion("enum")) {
      account(field->array().size() * kEntryBytes);
      node.values.emplace();
      for (const Value item : field->value)
        node.values->emplace(item.to_json(Layout::kCanonical), item);
    }
    if (const auto field = site.assertion("const", 6)) {
      const std::string text = field->value.to_json(Layout::kCanonical);
      const bool is_listed = !node.values || node.values->contains(text);
      node.values.emplace();
      if (is_listed) node.values->emplace(text, field->value);
    }
    read_range(site, "minLength", "maxLength", node.length);
    if (const auto field = site.assertion("pattern")) node.pattern = pattern(field->string());
  }

  void read_numbers(const Site& site) {
    const auto add = [&](const Field& field, std::string_view keyword, int side, bool exclusive) {
      account(2 * sizeof(NumberRule));
      site.node.number_rules.push_back(
          {side, exclusive, side == 0 ? divisor_of(field) : field.number(),
           fmt::format("{} {}", keyword, excerpt(field.value.text()))});
    };
    const bool allows_flags = site.resource.draft == 4 || site.resource.is_generic;
    for (const int side : {1, -1}) {
      auto bound = site.assertion(side == 1 ? "minimum" : "maximum");
      const auto exclusive = site.assertion(side == 1 ? "exclusiveMinimum" : "exclusiveMaximum");
      if (exclusive && (!allows_flags || exclusive->value.kind() != Kind::kBoolean)) {
        add(*exclusive, exclusive->name, side, true);
      } else if (exclusive && exclusive->boolean() && bound) {
        add(*bound, exclusive->name, side, true);
        continue;
      }
      if (bound) add(*bound, bound->name, side, false);
    }
    const auto field = site.assertion("multipleOf");
    if (field && (field->number().sign != 0 || site.resource.draft < 2019))
      add(*field, field->name, 0, false);
  }

  static Decimal divisor_of(const Field& field) {
    Decimal divisor = field.number();
    // Some generators write all digits of a double, as in 0.01000000000000000020816681711721685.
    if (divisor.digits.size() > Decimal::kMaxDivisorDigits && !divisor.is_integer()) {
      if (const double rounded = json_double(field.value.text()); std::isfinite(rounded))
        divisor = Decimal(fmt::format("{}", rounded));
    }
    field.require(divisor.sign != 0 && divisor.digits.size() <= Decimal::kMaxDivisorDigits,
                  "a positive number with at most 18 significant digits");
    divisor.sign = 1;
    return divisor;
  }

  void read_arrays(const Site& site) {
    Node& node = site.node;
    read_range(site, "minItems", "maxItems", node.item_count);
    if (const auto field = site.assertion("uniqueItems")) node.unique_items = field->boolean();
    const auto items = site.schema.value.find("items");
    const bool is_tuple = site.resource.draft < 2020 && items && items->kind() == Kind::kArray;
    node.prefix_items = is_tuple ? children(site, "items") : children(site, "prefixItems", 2020);
    if (site.resource.draft < 2020) node.other_items = child(site, "additionalItems");
    if (!is_tuple) node.other_items = child(site, "items");
    node.contains = child(site, "contains", 6);
    if (node.contains && site.resource.draft == 2020) node.shape += "evaluates";
    if (site.resource.draft >= 2019)
      read_range(site, "minContains", "maxContains", node.contains_count);
    node.unevaluated_items = child(site, "unevaluatedItems", 2019);
  }

  void read_objects(const Site& site) {
    Node& node = site.node;
    read_range(site, "minProperties", "maxProperties", node.property_count);
    if (const auto field = site.find("required")) read_required(node, *field);
    for (const auto& field : {site.find("properties"), site.find("patternProperties")}) {
      for (std::size_t at = 0; field && at < field->member_count(); ++at) {
        const Field member = field->member(at);
        const Node* schema = adopt(node, field->name, member.name, compile(member, site.resource));
        if (field->name == "properties")
          node.properties.emplace(member.name, schema);
        else
          node.pattern_properties.emplace_back(pattern(member.name), schema);
      }
    }
    node.other_properties = child(site, "additionalProperties");
    node.property_names = child(site, "propertyNames", 6);
    node.unevaluated_properties = child(site, "unevaluatedProperties", 2019);
  }

  const Node* read_required(Node& node, const Field& field) {
    account(field.array().size() * kEntryBytes);
    node.required = field.strings();
    node.shape += "required" + field.value.to_json(Layout::kCanonical);
    return &node;
  }

  void read_dependencies(const Site& site) {
    for (const std::string_view keyword :
         {"dependencies", "dependentRequired", "dependentSchemas"}) {
      const auto field = site.find(keyword, keyword == "dependencies" ? 4 : 2019);
      // The newer drafts have replaced `dependencies`, so it counts there only if it has its form.
      const bool is_obsolete = keyword == "dependencies" && site.resource.draft >= 2019;
      if (!field || (is_obsolete && field->value.kind() != Kind::kObject)) continue;
      for (std::size_t at = 0; at < field->member_count(); ++at) {
        const Field member = field->member(at);
        if (is_obsolete && !member.value.is_container() && member.value.kind() != Kind::kBoolean)
          continue;
        const bool is_list = keyword == "dependencies" ? member.value.kind() == Kind::kArray
                                                       : keyword == "dependentRequired";
        const Node* schema = is_list ? read_required(add_node(member, site.resource), member)
                                     : compile(member, site.resource);
        site.node.dependencies.emplace(member.name, adopt(site.node, keyword, member.name, schema));
      }
    }
  }

  void read_combinations(const Site& site) {
    site.node.all_of = children(site, "allOf");
    site.node.any_of = add_union(children(site, "anyOf"), false);
    site.node.one_of = add_union(children(site, "oneOf"), true);
    site.node.negated = child(site, "not");
    site.node.condition = child(site, "if", 7);
    if (site.node.condition) {
      site.node.then = child(site, "then");
      site.node.otherwise = child(site, "else");
      return;
    }
    for (const auto& field : {site.find("then", 7), site.find("else", 7)}) {
      if (field) compile(*field, site.resource);  // Like a definition, it can have an $id.
    }
  }

  const Union* add_union(Nodes branches, bool is_exclusive) {
    if (branches.empty()) return nullptr;
    account(sizeof(Union));
    return &model_.unions.emplace_back(Union{std::move(branches), is_exclusive});
  }

  static const Node* adopt(Node& parent, std::string_view keyword, std::string_view name,
                           const Node* node) {
    parent.shape += fmt::format("/{} {} {}", keyword, name.size(), name);
    return parent.children.emplace_back(node);
  }
  const Node* child(const Site& site, std::string_view keyword, int since = 4) {
    const auto field = site.find(keyword, since);
    return field ? adopt(site.node, keyword, "", compile(*field, site.resource)) : nullptr;
  }
  Nodes children(const Site& site, std::string_view keyword, int since = 4) {
    const auto field = site.find(keyword, since);
    if (!field) return {};
    Nodes out;
    for (const Value item : field->array()) {
      const std::string index = std::to_string(out.size());
      out.push_back(adopt(site.node, keyword, index,
                          compile({item, child_path(field->path, index)}, site.resource)));
    }
    return out;
  }
  const Pattern* pattern(std::string_view source) {
    return &model_.patterns.try_emplace(source, source).first->second;
  }

  // Like Confluent's registry, it also finds the members of `definitions` under `$defs`.
  std::optional<Value> follow(const Resource& resource, std::string_view pointer) {
    const auto value = follow_pointer(resource.root, pointer, budget_);
    if (value || !take_prefix(pointer, "/$defs/")) return value;
    return follow_pointer(resource.root, fmt::format("/definitions/{}", pointer), budget_);
  }

  void link(const Reference& reference) {
    const auto require = [&](bool is_found) {
      if (is_found) return;
      throw InvalidKeyword(
          fmt::format(
              "{}: '{}' is neither in the schema nor among its references; schemas are never "
              "downloaded, so register the target and add a reference with its name",
              reference.field.path, excerpt(reference.field.string())),
          /*is_reference_missing=*/true);
    };
    const Uri uri(reference.field.string());
    Resource* resource = reference.resource;
    if (!uri.location.empty()) {
      auto found = by_uri_.find(resolve(resource->uri, uri.location));
      if (found == by_uri_.end()) found = by_uri_.find(resolve("", uri.location));
      require(found != by_uri_.end());
      resource = found->second;
    }
    const Node* target = nullptr;
    if (uri.fragment.empty() || uri.fragment.starts_with('/')) {
      const auto value = follow(*resource, uri.fragment);
      require(value.has_value());
      target = compile({*value, excerpt(resource->path + uri.fragment)}, *resource);
    } else {
      require(resource->anchors.contains(uri.fragment));
      target = resource->anchors[uri.fragment];
    }
    Node& node = *reference.node;
    const auto anchor = resource->dynamic_anchors.find(uri.fragment);
    if (reference.field.name != "$ref" && anchor != resource->dynamic_anchors.end() &&
        dynamic_anchor_counts_[anchor->first] > 1) {
      node.dynamic_ref = &*anchor;
    } else {
      node.all_of.push_back(adopt(node, "$ref", "", target));
    }
  }

  // If no other subschema applies to the same value, "unevaluated" means "additional", which is
  // faster to validate and can be compared.
  void simplify(Node& node) {
    account(2 * node.shape.size());
    if (!node.all_of.empty() || node.any_of || node.one_of || !node.dependencies.empty() ||
        node.condition || node.dynamic_ref || node.contains)
      return;
    if (!node.other_items) node.other_items = node.unevaluated_items;
    if (!node.other_properties) node.other_properties = node.unevaluated_properties;
    node.unevaluated_items = node.unevaluated_properties = nullptr;
  }

  Model& model_;
  Budget budget_{64U << 20U, "the schema and its references need more than 64 MiB when parsed"};
  std::map<std::string, Resource*> by_uri_;
  std::map<Value, const Node*> compiled_;
  std::map<std::string_view, std::size_t> dynamic_anchor_counts_;
  std::deque<Reference> references_;
};

}  // namespace

void compile_nodes(const SchemaSource& source, Model& model) { Compiler(model).run(source); }

}  // namespace andyx::formats::json_schema
