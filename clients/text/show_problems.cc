#include "clients/text/show_problems.h"

#include <utility>

#include "clients/text/time_text.h"
#include "protocol/base/escaped_text.h"

namespace andyx::cli {
namespace {

const char* severity_of(const client::ProblemInfo& one) {
  return one.is_error ? "error" : "warning";
}

Json problem_json(const client::ProblemInfo& one) {
  const auto time = [](TimeUs time_us) {
    return time_us > 0 ? Json(tools::format_time(time_us)) : Json();
  };
  Json fields{{"id", one.id},
              {"code", one.code},
              {"severity", severity_of(one)},
              {"summary", one.summary},
              {"effects", one.effects},
              {"remedy", one.remedy},
              {"nodes", one.nodes},
              {"partitions", one.partitions},
              {"since", time(one.since_us)},
              {"muted_until", time(one.muted_until_us)}};
  if (!one.topic.empty()) fields["topic"] = topic_url(one.topic);
  if (!one.subscription.empty()) fields["subscription"] = one.subscription;
  return fields;
}

std::string problem_paragraph(const client::ProblemInfo& one) {
  std::string text = std::string(severity_of(one)) + ": " + escape_field(one.summary) + '\n';
  const auto add = [&text](const char* label, const std::string& value) {
    text += label + escape_field(value) + '\n';
  };
  for (const std::string& effect : one.effects) add("  effect      ", effect);
  if (one.nodes.size() > 1) add("  nodes       ", number_list(one.nodes));
  if (!one.partitions.empty()) add("  partitions  ", ranges_text(one.partitions));
  if (one.since_us > 0) add("  since       ", tools::format_time_s(one.since_us));
  if (one.muted_until_us > 0) add("  muted until ", tools::format_time_s(one.muted_until_us));
  add("  remedy      ", one.remedy);
  add("  id          ", one.id);
  return text;
}

}  // namespace

Json problems_json(const client::ProblemListing& listing) {
  Json problems = Json::array(), mutes = Json::array();
  for (const client::ProblemInfo& one : listing.problems) problems.push_back(problem_json(one));
  for (const auto& [problem, until_us] : listing.mutes)
    mutes.push_back(Json{{"problem", problem}, {"until", tools::format_time(until_us)}});
  return {{"problems", std::move(problems)},
          {"omitted", listing.omitted},
          {"waiting_dead_letters", listing.waiting_dead_letters},
          {"silent_nodes", listing.silent_nodes},
          {"mutes", std::move(mutes)}};
}

std::string problems_text(const client::ProblemListing& listing) {
  std::string text;
  for (const client::ProblemInfo& one : listing.problems)
    text += (text.empty() ? "" : "\n") + problem_paragraph(one);
  if (listing.omitted > 0)
    text += note_line("the list leaves out " + counted(listing.omitted, "more problem") +
                      "; andyx-cli problems --topic shows those of one topic");
  return text;
}

}  // namespace andyx::cli
