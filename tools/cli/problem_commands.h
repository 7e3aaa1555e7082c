// The command `problems`, and the problems in other commands' descriptions. One thread.
#pragma once

#include <cstdint>
#include <string>

#include "clients/text/show_text.h"
#include "tools/cli/arguments.h"

namespace andyx::cli {

struct ProblemArguments {
  std::string topic;
  bool check = false, errors_only = false;
  std::string problem;
  std::uint64_t duration_ms = 0;  // 0 unmutes
};

Result<tools::ExitStatus> run_problem_list(Session& session, const ProblemArguments& arguments);
Result<tools::ExitStatus> run_problem_mute(Session& session, const ProblemArguments& arguments);
Result<tools::ExitStatus> run_problem_accept(Session& session, const ProblemArguments& arguments);

// Without any member, it stands for the cluster.
struct DescribedSubject {
  std::string topic{}, subscription{};
  NodeId node = 0;
};
// Returns a description in the session's format, with the problems that the nodes have raised for
// its subject.
std::string with_problems(Session& session, const DescribedSubject& subject, Json json,
                          const std::string& table);

}  // namespace andyx::cli
