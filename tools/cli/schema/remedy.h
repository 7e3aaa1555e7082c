// Explains how to correct a schema file that the registry has rejected. Pure; any thread.
#pragma once

#include <string>
#include <string_view>

#include "tools/cli/schema/commands.h"

namespace andyx::cli {

// `file` is `text` as JSON, or null if it is not JSON. `error` is the registry's.
std::string invalid_schema_remedy(formats::SchemaType type, std::string_view text, const Json& file,
                                  const Error& error);

}  // namespace andyx::cli
