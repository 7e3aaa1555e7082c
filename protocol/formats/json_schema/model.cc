// Completes a Model: finds the nodes that a value can reach, checks them, and prepares them for
// validation. The other nodes, such as unused definitions, can be invalid.
#include "protocol/formats/json_schema/model.h"

#include <fmt/format.h>
#include <algorithm>
#include "protocol/formats/json_schema/compiler.h"

namespace andyx::formats::json_schema {
namespace {

Nodes reachable_nodes(const Model& model) {
  std::multimap<std::string_view, const Node*> dynamic_anchors;
  for (const Resource& resource : model.resources)
    dynamic_anchors.insert(resource.dynamic_anchors.begin(), resource.dynamic_anchors.end());
  Nodes out{&model.nodes.front()};
  std::set<const Node*> seen{out.front()};
  for (std::size_t at = 0; at < out.size(); ++at) {
    const Node& node = *out[at];
    Nodes targets = node.children;
    if (node.dynamic_ref) {
      const auto [first, end] = dynamic_anchors.equal_range(node.dynamic_ref->first);
      for (auto anchor = first; anchor != end; ++anchor) targets.push_back(anchor->second);
      dynamic_anchors.erase(first, end);
    }
    for (const Node* target : targets) {
      if (seen.insert(target).second) out.push_back(target);
    }
  }
  return out;
}

// Returns the subschema whose enum or const limits the branch to a few scalars, or null.
const Node* short_list_of(const Node* branch) {
  constexpr std::size_t kMaxValues = 16;
  if (!branch->values && branch->all_of.size() == 1) branch = branch->all_of.front();
  if (!branch->values || branch->values->size() > kMaxValues) return nullptr;
  const auto is_container = [](const auto& entry) { return entry.second.is_container(); };
  return std::ranges::none_of(*branch->values, is_container) ? branch : nullptr;
}

void build_index(Union& alternatives) {
  constexpr std::ptrdiff_t kMinListed = 8;  // Trying fewer branches is as fast as a lookup.
  if (std::ranges::count_if(alternatives.branches, short_list_of) < kMinListed) return;
  for (const Node* branch : alternatives.branches) {
    const Node* const list = short_list_of(branch);
    if (!list) {
      alternatives.unlisted.push_back(branch);
      continue;
    }
    for (const auto& [text, value] : *list->values)
      alternatives.listed.push_back({text, value, branch});
  }
  std::ranges::sort(alternatives.listed, {}, &Union::Listed::text);
}

// Follows the subschemas that apply to the payload itself, and not to one of its parts.
class RootCheck {
 public:
  // Returns the steps that each valid payload needs. Throws Failure if validation could not end.
  std::size_t min_steps(const Node& node, std::size_t depth) {
    const auto [entry, is_new] = steps_.emplace(&node, 0);
    if (!is_new && entry->second != 0) return entry->second;
    if (!is_new)
      throw Failure(node.path +
                    ": its references lead back to it without entering a property or an item, so "
                    "validation would never end; remove the loop");
    if (depth > kMaxSubschemaDepth)
      throw Failure(fmt::format("{}: the references nest more than {} levels deep; shorten them",
                                node.path, kMaxSubschemaDepth));
    std::size_t steps = 1;
    for (const Node* part : node.all_of) steps += min_steps(*part, depth + 1);
    for (const Node* part : conditional_parts(node)) min_steps(*part, depth + 1);
    if (steps > kMaxValidationSteps)
      throw Failure(node.path + ": validating any payload needs too many steps; simplify allOf");
    return entry->second = steps;
  }

 private:
  static Nodes conditional_parts(const Node& node) {
    Nodes out{node.negated, node.condition, node.then, node.otherwise};
    std::erase(out, nullptr);
    for (const Union* alternatives : {node.any_of, node.one_of}) {
      if (alternatives)
        out.insert(out.end(), alternatives->branches.begin(), alternatives->branches.end());
    }
    for (const auto& entry : node.dependencies) out.push_back(entry.second);
    return out;
  }

  std::map<const Node*, std::size_t> steps_;  // 0 while a node is being visited
};

}  // namespace

Model::Model(const SchemaSource& source) {
  compile_nodes(source, *this);
  const Nodes reachable = reachable_nodes(*this);
  for (const Node* node : reachable) {
    if (!node->error.empty()) throw Failure(node->error, node->lacks_reference);
    if (node->dynamic_ref) is_dynamic = true;
  }

  PatternAllowance allowance;
  const auto compile = [&](const Pattern& pattern, const Node& node, const char* keyword) {
    patterns.at(pattern.source()).compile(child_path(node.path, keyword), allowance);
    if (defect.empty()) defect = pattern.error();
  };
  for (const Node* node : reachable) {
    if (node->pattern) compile(*node->pattern, *node, "pattern");
    for (const auto& entry : node->pattern_properties)
      compile(*entry.first, *node, "patternProperties");
  }
  for (const auto& entry : patterns) memory_bytes += entry.second.memory_bytes();

  for (Union& alternatives : unions) {
    build_index(alternatives);
    memory_bytes += alternatives.listed.capacity() * sizeof(Union::Listed);
  }
  try {
    RootCheck().min_steps(nodes.front(), 1);
  } catch (const Failure& failure) {
    defect = failure.what();
  }
}

}  // namespace andyx::formats::json_schema
