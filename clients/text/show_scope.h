// Tenants, products, components, settings and retention as tables and as the JSON that
// docs/reference/command-line.md describes. Any thread.
#pragma once

#include <string>
#include <vector>

#include "andyx/scopes.h"
#include "clients/text/scope_arguments.h"
#include "clients/text/show_text.h"

namespace andyx::cli {

// Each text ends with LF.
std::string scope_table(const client::ScopeInfo& scope);
Json scope_json(const client::ScopeInfo& scope);
std::string scopes_table(ScopeLevel level, const std::vector<client::ScopeInfo>& scopes, bool wide);
Json scopes_json(ScopeLevel level, const std::vector<client::ScopeInfo>& scopes);

std::string settings_table(const client::ScopeInfo& scope);
Json settings_json(const client::ScopeInfo& scope);

std::string retention_table(const client::ScopeInfo& scope);
Json retention_json(const client::ScopeInfo& scope);

}  // namespace andyx::cli
