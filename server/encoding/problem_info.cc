#include "server/api/problem_survey.h"
#include "server/encoding/descriptions.h"

namespace andyx::server {

std::vector<Made<protocol::ProblemInfo>> make_infos(flatbuffers::FlatBufferBuilder& builder,
                                                    const Problems& all) {
  std::vector<Made<protocol::ProblemInfo>> infos;
  for (const Problem& one : all) {
    std::vector<Made<flatbuffers::String>> effects;
    effects.reserve(one.effects.size());
    for (const std::string& effect : one.effects) effects.push_back(builder.CreateString(effect));
    infos.push_back(protocol::CreateProblemInfoDirect(
        builder, one.id().c_str(), one.code.c_str(), one.is_error, one.summary.c_str(),
        one.remedy.c_str(), &effects, &one.nodes, one.topic.c_str(), one.subscription.c_str(),
        &one.partitions, one.since_us, one.muted_until_us, one.messages, one.subject.c_str(),
        one.tenant.c_str(), one.topic_id));
  }
  return infos;
}

Made<protocol::ProblemReply> make_info(flatbuffers::FlatBufferBuilder& builder,
                                       const ProblemReport& report) {
  const auto infos = make_infos(builder, report.problems);
  std::vector<Made<protocol::ProblemMuteInfo>> mutes;
  mutes.reserve(report.mutes.size());
  for (const ProblemMute& mute : report.mutes)
    mutes.push_back(
        protocol::CreateProblemMuteInfoDirect(builder, mute.problem.c_str(), mute.until_us));
  return protocol::CreateProblemReplyDirect(builder, &infos, report.omitted,
                                            report.waiting_dead_letters, &report.silent, &mutes);
}

}  // namespace andyx::server
