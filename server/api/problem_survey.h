// Collects the problems of the whole cluster, regardless of permissions.
//
// Thread: any event loop, on which `done` is called too.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "server/core/cluster/problem.h"
#include "server/core/metadata/command.h"

namespace andyx::server {

class CoreLoop;

// These have the fields of ProblemList and ProblemReply in protocol/schema/cluster.fbs.
struct ProblemQuery {
  std::string topic{};
  bool is_brief = false;
};
struct ProblemReport {
  Problems problems{};
  std::uint64_t omitted = 0;
  std::vector<NodeId> silent{};
  std::uint64_t waiting_dead_letters = 0;
  std::vector<ProblemMute> mutes{};
};
using ProblemsDone = std::move_only_function<void(ProblemReport)>;

// Sets the first three members. It cannot fail, because whatever does not respond is a problem.
void survey_problems(CoreLoop& here, const ProblemQuery& query, ProblemsDone done);

}  // namespace andyx::server
