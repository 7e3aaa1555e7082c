// Who speaks on a connection.
#include "server/broker/session/session.h"
#include "server/native/handlers.h"

namespace andyx::server {
namespace {

constexpr std::size_t kMaxPieceBytes = 64 * limits::kKiB;

void send_answer(const Authentication::Answer& answer, Reply reply) {
  reply.body(protocol::Body::AuthenticateReply, [&](flatbuffers::FlatBufferBuilder& builder) {
    const auto data = builder.CreateVector(
        reinterpret_cast<const std::uint8_t*>(answer.data.data()), answer.data.size());
    const auto who = builder.CreateString(answer.who);
    return protocol::CreateAuthenticateReply(builder, data, answer.done, who, answer.expires_us);
  });
}

}  // namespace

void handle(Admitted<Action::kAuthenticate> admitted, const protocol::Authenticate& body,
            Reply reply) {
  const std::string_view mechanism =
      body.mechanism() == nullptr ? std::string_view{} : body.mechanism()->string_view();
  const auto* data = body.data();
  if (data != nullptr && data->size() > kMaxPieceBytes) {
    return reply.error(
        {.code = ErrorCode::kBadArgument,
         .message = "the authentication data exceeds the limit of " +
                    std::to_string(kMaxPieceBytes) + " bytes",
         .specific_remedy =
             "Check that the credentials contain only the user name and password, or "
             "the token."});
  }
  authenticate(admitted.session(), mechanism,
               data == nullptr
                   ? std::string_view{}
                   : std::string_view(reinterpret_cast<const char*>(data->data()), data->size()),
               then<Authentication::Answer>(std::move(reply), send_answer));
}

}  // namespace andyx::server
