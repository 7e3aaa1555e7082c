// Lists, mutes and accepts problems.
#include "server/api/problems.h"

#include "server/encoding/descriptions.h"
#include "server/native/handlers.h"

namespace andyx::server {
namespace {

void send_problems(const ProblemReport& report, Reply reply) {
  reply.body(protocol::Body::ProblemReply,
             [&](flatbuffers::FlatBufferBuilder& builder) { return make_info(builder, report); });
}

}  // namespace

MuteRequest mute_request_of(const protocol::ProblemMute& body) {
  return {std::string(field_text(body.problem())), body.duration_ms(), body.accept()};
}

void handle(Admitted<Action::kOverview> admitted, const protocol::ProblemList& body, Reply reply) {
  list_problems(std::move(admitted), {std::string(field_text(body.topic())), body.brief()},
                then<ProblemReport>(std::move(reply), send_problems));
}

void handle(Admitted<Action::kProblemMute> admitted, const protocol::ProblemMute& body,
            Reply reply) {
  mute_problem(std::move(admitted), mute_request_of(body), then_done(std::move(reply)));
}

}  // namespace andyx::server
