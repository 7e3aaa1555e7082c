// The calls of Admin for problems.
#include "andyx/admin.h"
#include "clients/cpp/src/admin_values.h"
#include "clients/cpp/src/ask.h"
#include "protocol/base/try.h"

namespace andyx::client {
namespace {

ProblemInfo problem_info(const protocol::ProblemInfo& in) {
  using flatbuffers::GetString;
  return {
      .id = GetString(in.id()),
      .code = GetString(in.code()),
      .is_error = in.is_error(),
      .summary = GetString(in.summary()),
      .remedy = GetString(in.remedy()),
      .effects = values(in.effects(), [](const flatbuffers::String& text) { return text.str(); }),
      .nodes = values(in.nodes()),
      .topic = GetString(in.topic()),
      .subscription = GetString(in.subscription()),
      .partitions = values(in.partitions()),
      .since_us = in.since_us(),
      .muted_until_us = in.muted_until_us()};
}

}  // namespace

ProblemListing problem_listing(const protocol::ProblemReply& in) {
  const auto mute = [](const protocol::ProblemMuteInfo& one) {
    return ProblemListing::Mute{flatbuffers::GetString(one.problem()), one.until_us()};
  };
  return {values(in.problems(), problem_info), in.omitted(), in.waiting_dead_letters(),
          values(in.silent_nodes()), values(in.mutes(), mute)};
}

Result<ProblemListing> Admin::problems(const ProblemOptions& options) {
  return ask<ProblemListing>(*impl_, 0,
                             request(protocol::CreateProblemList, options.topic, options.brief),
                             Repeat::kYes, [](const ReplyFrame& reply) -> Result<ProblemListing> {
                               const auto* in = reply.frame->body_as_ProblemReply();
                               if (in == nullptr)
                                 return unexpected_response("a request for problems");
                               return problem_listing(*in);
                             });
}

Status Admin::mute_problem(const std::string& problem, std::uint64_t duration_ms) {
  return ask_done(*impl_, request(protocol::CreateProblemMute, problem, duration_ms), Repeat::kNo);
}

Status Admin::accept_loss(const std::string& problem) {
  return ask_done(*impl_, request(protocol::CreateProblemMute, problem, std::uint64_t{0}, true),
                  Repeat::kNo);
}

}  // namespace andyx::client
