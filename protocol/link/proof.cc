#include "protocol/link/proof.h"

#include <utility>

#include "protocol/link/reply.h"

namespace andyx::link {

Result<std::optional<std::string>> Proof::answered(const protocol::Frame& answer) {
  if (const auto* refused = answer.body_as_ErrorReply()) {
    Error error = error_of(*refused);
    if (error.code == ErrorCode::kUnauthorized && error.specific_remedy.empty())
      error.specific_remedy =
          "Check the user name and password, or the token, and that they have not expired.";
    return std::unexpected(std::move(error));
  }
  const auto* reply = answer.body_as_AuthenticateReply();
  if (reply == nullptr)
    return fail(ErrorCode::kUnauthorized,
                "the server's response to authentication has an unexpected type",
                "Check that the address belongs to an Andy X server.");
  if (!bearer_.empty() && reply->done()) return std::nullopt;
  const auto* data = reply->data();
  const std::string text = data == nullptr ? "" : std::string(data->begin(), data->end());
  if (!std::exchange(challenged_, true)) {
    auto next = scram_.answer(text);
    if (!next) return std::unexpected(next.error());
    return std::move(*next);
  }
  if (auto known = scram_.check(text); !known) return std::unexpected(known.error());
  return std::nullopt;
}

frame::Body Proof::write(flatbuffers::FlatBufferBuilder& builder, const std::string& mechanism,
                         const std::string& data) {
  const auto named = mechanism.empty() ? 0 : builder.CreateString(mechanism);
  const auto bytes =
      builder.CreateVector(reinterpret_cast<const std::uint8_t*>(data.data()), data.size());
  return {static_cast<std::uint8_t>(protocol::Body::Authenticate),
          protocol::CreateAuthenticate(builder, named, bytes).Union()};
}

}  // namespace andyx::link
