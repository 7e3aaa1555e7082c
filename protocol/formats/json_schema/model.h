// A compiled JSON Schema, in one form for all drafts. It is immutable after its construction, and
// its nodes live as long as it does.
#pragma once

#include <array>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>
#include "protocol/formats/json_schema/decimal.h"
#include "protocol/formats/json_schema/document.h"
#include "protocol/formats/json_schema/pattern.h"
#include "protocol/formats/schema.h"

namespace andyx::formats::json_schema {

// One level of a value can need several subschemas, such as a union, a reference and an object.
inline constexpr std::size_t kMaxSubschemaDepth = 5 * (kMaxNesting + 1);
inline constexpr std::size_t kMaxValidationSteps = 20'000'000;

using Types = unsigned;
inline constexpr Types kNulls = 1, kBooleans = 2, kIntegers = 4, kFractions = 8, kStrings = 16,
                       kArrays = 32, kObjects = 64, kNumbers = kIntegers | kFractions,
                       kAllTypes = 127;
inline constexpr std::array<std::pair<std::string_view, Types>, 7> kTypeNames = {
    {{"null", kNulls},
     {"boolean", kBooleans},
     {"number", kNumbers},
     {"integer", kIntegers},
     {"string", kStrings},
     {"array", kArrays},
     {"object", kObjects}}};

inline std::string type_names(Types types) {
  std::string out;
  for (const auto& [name, bits] : kTypeNames) {
    if ((types & (bits == kNumbers ? kFractions : bits)) == 0) continue;
    out.append(out.empty() ? "" : " or ").append(name);
    types &= ~bits;
  }
  return out;
}

struct Node;
using Nodes = std::vector<const Node*>;

// A document, or a subschema with its own $id.
struct Resource {
  std::string uri;
  Value root;
  std::string path;
  int draft = 7;            // 4, 6, 7, 2019 or 2020
  bool is_generic = false;  // $schema is json-schema.org/schema, which once meant draft 4.
  // $recursiveAnchor is a dynamic anchor with an empty name.
  std::map<std::string, const Node*> anchors{}, dynamic_anchors{};
};

struct Range {
  std::size_t min = 0, max = SIZE_MAX;
};

struct NumberRule {
  int side;  // 1 for a lower bound, -1 for an upper bound, and 0 for multipleOf
  bool is_exclusive;
  Decimal number;
  std::string text;  // for messages

  bool allows(const Decimal& value) const {
    if (side == 0) return value.is_multiple_of(number);
    const int order = value.compare(number);
    return order == side || (order == 0 && !is_exclusive);
  }
};

// An anyOf or a oneOf.
struct Union {
  struct Listed {
    std::string_view text;  // canonical
    Value value;
    const Node* branch;
  };

  Nodes branches;
  bool is_exclusive = false;
  // If many branches have a const or a short enum, `listed` contains their values, sorted by text,
  // and `unlisted` contains the other branches. Otherwise both are empty.
  std::vector<Listed> listed{};
  Nodes unlisted{};
};

// A subschema. A null pointer stands for an absent keyword.
struct Node {
  std::string path;
  std::string error;             // Only a node that no value can reach has one.
  bool lacks_reference = false;  // is the cause of that error
  const Resource* resource = nullptr;
  // Two nodes mean the same if their types and shapes are equal, and so on for their children.
  std::string shape;
  Nodes children;

  Types types = kAllTypes;  // 0 for the schema `false`
  bool unique_items = false;
  std::optional<Value> default_value;
  std::optional<std::map<std::string, Value>> values;  // of enum and const, by canonical text
  std::vector<NumberRule> number_rules;
  Range length, item_count, property_count, contains_count{.min = 1};
  const Pattern* pattern = nullptr;

  Nodes prefix_items;
  const Node *other_items = nullptr, *contains = nullptr, *unevaluated_items = nullptr;

  std::map<std::string_view, const Node*> properties;
  std::vector<std::pair<const Pattern*, const Node*>> pattern_properties;
  std::multimap<std::string_view, const Node*> dependencies;
  std::set<std::string_view> required;
  const Node *other_properties = nullptr, *property_names = nullptr,
             *unevaluated_properties = nullptr;

  Nodes all_of;  // It includes the target of $ref.
  const Union *any_of = nullptr, *one_of = nullptr;
  const Node *negated = nullptr, *condition = nullptr, *then = nullptr, *otherwise = nullptr;
  const std::pair<const std::string, const Node*>* dynamic_ref = nullptr;

  const Node* item(std::size_t at) const {
    return at < prefix_items.size() ? prefix_items[at] : other_items;
  }
  const Node* property(std::string_view name) const {
    const auto found = properties.find(name);
    return found == properties.end() ? nullptr : found->second;
  }
};

struct Model {
  // Throws Failure if the schema is invalid or exceeds a limit.
  explicit Model(const SchemaSource& source);
  Model(const Model&) = delete;
  Model& operator=(const Model&) = delete;

  // In each of these, the schema itself precedes its dependencies.
  std::deque<std::string> texts;
  std::deque<Document> documents;
  std::deque<Resource> resources;
  std::deque<Node> nodes;

  std::deque<Union> unions;
  std::map<std::string_view, Pattern> patterns;
  // Why validation can fail for valid payloads, such as a pattern that does not compile.
  std::string defect;
  bool is_dynamic = false;  // The target of a reference depends on how it is reached.
  std::size_t memory_bytes = 4'096;
};

}  // namespace andyx::formats::json_schema
