// The call of Admin for the schema registry.
#include "andyx/admin.h"
#include "clients/cpp/src/ask.h"
#include "protocol/base/try.h"

namespace andyx::client {

Result<RegistryResponse> Admin::registry_request(const std::string& name_space,
                                                 const std::string& method,
                                                 const std::string& target,
                                                 const std::string& content) {
  if (!name_space.empty()) ANDYX_TRY(check_namespace(name_space));
  const auto convert = [](const ReplyFrame& reply) -> Result<RegistryResponse> {
    const auto* in = reply.frame->body_as_RegistryReply();
    if (in == nullptr) return unexpected_response("a request to the schema registry");
    return RegistryResponse{in->status(), flatbuffers::GetString(in->content())};
  };
  return ask<RegistryResponse>(
      *impl_, 0, request(protocol::CreateRegistryRequest, name_space, method, target, content),
      method == "DELETE" ? Repeat::kNo : Repeat::kYes, convert);
}

}  // namespace andyx::client
