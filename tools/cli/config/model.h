// The configuration of a cluster, as a file or the cluster itself describes it. Both have this one
// form, so that they can be compared key by key. Values; any thread.
#pragma once

#include <algorithm>
#include <array>
#include <compare>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "andyx/scopes.h"

namespace andyx::cli::config {

// The values from kTenant to kTopic are the number of parts in the path.
enum class Kind : std::uint8_t {
  kCluster,
  kTenant,
  kProduct,
  kComponent,
  kTopic,
  kSubscription,
  kGroup,  // the configurations of a Kafka group
  kUser,
  kAcl
};

inline std::string word_of(Kind kind) {
  constexpr std::array kWords = {"cluster",      "tenant", "product", "component", "topic",
                                 "subscription", "group",  "user",    "acl"};
  return kWords.at(static_cast<std::size_t>(kind));
}

inline bool is_scope(Kind kind) { return kind >= Kind::kTenant && kind <= Kind::kComponent; }

struct Id {
  Kind kind = Kind::kCluster;
  std::string path = "*";  // for a subscription, its topic; for a group or an ACL, its namespace
  std::string name{};      // of a subscription, a group or a user; for an ACL, all its values

  // Sorts scopes before their contents, and subscriptions directly after their topic.
  std::strong_ordering operator<=>(const Id& other) const {
    const auto rank = [](Kind of) { return of == Kind::kSubscription ? Kind::kTopic : of; };
    if (rank(kind) != rank(other.kind)) return rank(kind) <=> rank(other.kind);
    return std::tie(path, name) <=> std::tie(other.path, other.name);
  }
  bool operator==(const Id&) const = default;
};

// Returns the id of a tenant, a product, a component or a topic.
inline Id id_of_path(const std::string& path) {
  return {static_cast<Kind>(std::ranges::count(path, '/') + 1), path};
}

// Returns true if `path` is `scope` or is inside it. An empty scope is the cluster.
inline bool is_within(std::string_view path, std::string_view scope) {
  return scope.empty() ||
         (path.starts_with(scope) && (path.size() == scope.size() || path[scope.size()] == '/'));
}

// Something that is `implied` exists, but a file does not need to mention it. Examples are a
// default value, and the tenant of a topic that the file lists.
struct Value {
  std::string text;        // as canonical_value() returns it
  std::uint32_t line = 0;  // in the file
  bool implied = false;
};

struct Object {
  std::map<std::string, Value, std::less<>> values{};
  std::uint32_t line = 0;
  bool implied = false;
  bool compacted = false;  // in the cluster: the effective cleanup-policy includes compaction
  bool read_only = false;  // likewise, the effective value of read-only
  bool is_protected = false;
  client::RetentionPolicy retention{};  // likewise, the effective policy
  std::string retention_origin{};

  // Returns an empty string if the key has no value.
  std::string text(std::string_view key) const {
    const auto found = values.find(key);
    return found == values.end() ? std::string() : found->second.text;
  }
  std::uint32_t line_of(std::string_view key) const {
    const auto found = values.find(key);
    return found == values.end() ? line : found->second.line;
  }
};

// A reason why a file cannot be applied.
struct Problem {
  std::uint32_t line = 0;
  std::string text;
};
using Problems = std::vector<Problem>;

struct Config {
  std::string scope;  // what it describes; empty for the whole cluster
  std::map<Id, Object> objects;
  std::uint32_t brokers = 0;  // of a cluster: the nodes that accept replicas
  Problems warnings{};        // of a file: likely mistakes that do not prevent applying it

  const Object* find(const Id& id) const {
    const auto found = objects.find(id);
    return found == objects.end() ? nullptr : &found->second;
  }
};

}  // namespace andyx::cli::config
