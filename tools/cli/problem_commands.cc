#include "tools/cli/problem_commands.h"

#include <algorithm>

#include "clients/text/show_problems.h"
#include "clients/text/time_text.h"
#include "protocol/base/try.h"
#include "tools/cli/print_result.h"

namespace andyx::cli {
namespace {

std::string problem_list_text(const client::ProblemListing& listing, bool errors_only) {
  const char* const nothing = errors_only ? "no errors found\n" : "no problems found\n";
  std::string text = (listing.problems.empty() ? nothing : "") + problems_text(listing);
  for (const auto& [problem, until_us] : listing.mutes)
    text += note_line(escape_field(problem) + " is muted until " + tools::format_time_s(until_us));
  return text;
}

Outcome print_problem_change(const Session& session, const std::string& change,
                             const std::string& problem) {
  return print(session.json() ? json_line({{change, problem}}) : change + ' ' + problem + '\n');
}

// The server lists no problems of a topic that the user may not see, whether or not it exists.
Status check_topic_is_visible(Session& session, const std::string& name) {
  const auto topic = session.client.admin().describe_topic(session.full_name(name));
  if (topic) return {};
  const ErrorCode code = topic.error().code;
  if (code == ErrorCode::kUnknownTopic || code == ErrorCode::kUnauthorized)
    return std::unexpected(topic.error());
  return {};
}

}  // namespace

Outcome run_problem_list(Session& session, const ProblemArguments& arguments) {
  auto listing = session.client.admin().problems(
      {.topic = arguments.topic.empty() ? "" : session.full_name(arguments.topic)});
  ANDYX_TRY(listing);
  const auto is_of_topic = [](const client::ProblemInfo& one) { return !one.topic.empty(); };
  if (arguments.check && !arguments.topic.empty() &&
      std::ranges::none_of(listing->problems, is_of_topic))
    ANDYX_TRY(check_topic_is_visible(session, arguments.topic));
  if (arguments.errors_only)
    std::erase_if(listing->problems, [](const client::ProblemInfo& one) { return !one.is_error; });
  Outcome printed = print(session.json() ? json_line(problems_json(*listing))
                                         : problem_list_text(*listing, arguments.errors_only));
  const bool needs_attention =
      std::ranges::count(listing->problems, 0, &client::ProblemInfo::muted_until_us) > 0;
  if (printed && arguments.check && needs_attention) return tools::kRefused;
  return printed;
}

Outcome run_problem_mute(Session& session, const ProblemArguments& arguments) {
  ANDYX_TRY(session.client.admin().mute_problem(arguments.problem, arguments.duration_ms));
  return print_problem_change(session, arguments.duration_ms == 0 ? "unmuted" : "muted",
                              arguments.problem);
}

Outcome run_problem_accept(Session& session, const ProblemArguments& arguments) {
  ANDYX_TRY(session.client.admin().accept_loss(arguments.problem));
  return print_problem_change(session, "accepted", arguments.problem);
}

std::string with_problems(Session& session, const DescribedSubject& subject, Json json,
                          const std::string& table) {
  auto listing = session.client.admin().problems({.topic = subject.topic, .brief = true});
  if (listing) {
    std::erase_if(listing->problems, [&subject](const client::ProblemInfo& one) {
      return (subject.node != 0 && std::ranges::count(one.nodes, subject.node) == 0) ||
             (!subject.subscription.empty() && !one.subscription.empty() &&
              one.subscription != subject.subscription);
    });
  } else {
    print_note("could not list the problems: " + listing.error().message);
  }
  if (!session.json())
    return listing && !listing->problems.empty() ? table + '\n' + problems_text(*listing) : table;
  json["problems"] = listing ? problems_json(*listing).at("problems") : Json();
  return json_line(json);
}

}  // namespace andyx::cli
