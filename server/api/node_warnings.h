// Problems that only the affected node knows about, for the console. Thread: any core loop.
#pragma once

#include <string>
#include <vector>

#include "protocol/base/ids.h"

namespace andyx::server {

struct Node;
class Session;

struct NodeWarning {
  std::string code;
  std::string subject;  // equal if several nodes report the same problem
  std::string tenant;   // empty if everyone may see it
  std::string summary, remedy;
};

// Returns at most 100 warnings.
std::vector<NodeWarning> warnings_of(const Node& node);
// Returns whether the session may see the warnings and the limits of a tenant.
bool shows_warnings_of(const Session& session, const std::string& tenant);

}  // namespace andyx::server
