// The default namespace: the component to which a topic name without slashes refers. A namespace
// is TENANT/PRODUCT/COMPONENT, or empty for the default component. Any thread.
#pragma once

#include <string>
#include <string_view>

#include "tools/cli/arguments.h"

namespace andyx::cli {

// The value of --namespace that stands for the namespace of the authenticated user.
inline constexpr std::string_view kNamespaceOfUser = "user";

// Returns the namespace for TENANT/PRODUCT/COMPONENT, with or without andyx://, or for `default`.
// Returns kBadName for any other text.
Result<std::string> parse_namespace(std::string_view text);

// Returns the namespace that a value of --namespace stands for. Only kNamespaceOfUser needs a
// request; it fails with kBadArgument if the user has no namespace.
Result<std::string> resolve_namespace(client::Admin admin, const std::string& given);

// Puts a topic name or a pattern into the namespace, unless it is empty or already a path.
std::string full_name_in(const std::string& name_space, const std::string& name);

// Returns the shortest name that refers to the topic `path` while the namespace applies.
std::string short_name_in(const std::string& name_space, const std::string& path);

// Resolves a name that can mean a tenant or a topic. Returns the full name if the namespace has
// such a topic, and otherwise `name`. Returns kBadArgument if both exist.
Result<std::string> tenant_or_topic_in(client::Admin admin, const std::string& name_space,
                                       const std::string& name);

// Puts the topics and patterns of a command into the namespace, and fails as tenant_or_topic_in()
// does. A Call must complete its own names.
Status apply_namespace(const client::Admin& admin, const std::string& name_space, Command& command);

}  // namespace andyx::cli
