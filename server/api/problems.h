// Lists, mutes and accepts the problems of the cluster.
//
// The operations are called on the session's loop, where `done` is called too.
#pragma once

#include <cstdint>
#include <string>

#include "server/api/admission.h"
#include "server/api/problem_survey.h"
#include "server/runtime/done.h"

namespace andyx::server {

// Returns only what the session may see.
void list_problems(Admitted<Action::kOverview> admitted, ProblemQuery query,
                   Done<ProblemReport> done);

// Does the same as a part of a description that has been admitted. The topic must be a full path.
void find_visible_problems(Session& asking, const ProblemQuery& query, Done<ProblemReport> done);

// See ProblemMute in protocol/schema/cluster.fbs.
struct MuteRequest {
  std::string problem{};
  std::uint64_t duration_ms = 0;
  bool accepts_loss = false;

  Settings audited() const;  // for Resource::settings
  // Returns the tenant that the id names, whose administrators may send the request too, or an
  // empty string. This is Resource::path.
  static std::string_view tenant_of(std::string_view problem);
};
void mute_problem(Admitted<Action::kProblemMute> admitted, MuteRequest request, StatusDone done);

}  // namespace andyx::server
