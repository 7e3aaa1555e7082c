// The handlers of the routes in request.cc, and what they share. They run on a worker thread.
#pragma once

#include <cstdint>
#include <nlohmann/json.hpp>
#include <string>
#include <string_view>
#include "protocol/formats/json.h"
#include "server/registry/request.h"

namespace andyx::server::registry {

using formats::Json;

// reads.cc
Handler list_types, list_contexts, list_schemas, list_subjects, list_versions, list_referrers;
Handler get_schema, get_schema_text, list_schema_subjects, list_schema_versions, list_schema_ids;
Handler get_version, get_version_text, get_by_metadata;
// registration.cc
Handler register_schema, look_up_schema, test_compatibility;
// deletion.cc
Handler delete_subject, delete_version;
// settings.cc
Handler get_config, put_config, delete_config, get_mode, put_mode, delete_mode;

std::string upper_case(std::string_view text);
// Removes the prefix of the default context, and rejects other contexts.
Checked<std::string> parse_subject(std::string_view text);
// Returns the object in the request's body, without its null members.
Checked<Json> parse_content(const Request& request);
// Returns whether the value has nothing but empty arrays and objects, and nulls.
bool is_blank(const Json& value);
inline bool is_unset(const Json& value) {
  return value.is_null() || (value.is_string() && value.get_ref<const std::string&>().empty());
}
Checked<void> check_no_rules(const Json& rule_set);
inline Evaluation show(const Json& value) {
  return {value.dump(-1, ' ', false, Json::error_handler_t::replace)};
}

std::unexpected<Rejection> unknown_subject(const Request& request);
// Returns the version that the path selects.
Checked<const VersionRecord*> selected_version(const Context& context, bool with_deleted);
Checked<Evaluation> show_version(const Context& context, const VersionRecord& version);

Checked<void> check_writable(const Context& context);
std::string_view name_of(Compatibility level);

}  // namespace andyx::server::registry
