#include "tools/mirror/source/messages.h"

#include <fmt/core.h>

namespace andyx::mirror {

SharedBytes Exchange::encode(std::int16_t version, std::int32_t correlation_id) const {
  constexpr std::string_view kClientId = "andyx-mirror";
  wire::Writer out(version, api.is_flexible(version));
  out.fixed(std::int32_t{0});
  out.fixed(api.key);
  out.fixed(version);
  out.fixed(correlation_id);
  out.fixed(static_cast<std::int16_t>(kClientId.size()));
  for (const char each : kClientId) out.fixed(each);
  out.tag_count(0);
  write(out);
  return std::move(out).finish().fields;
}

Status Exchange::decode(const SharedBytes& frame, std::int16_t version,
                        std::int32_t correlation_id) {
  kafka::Reader in(frame);
  if (in.start_response(api, version) != correlation_id)
    return fail(ErrorCode::kBadFrame, "it belongs to another request");
  read(in);
  return in.status();
}

Error source_error(KafkaError code, std::string_view subject) {
  std::string message = fmt::format("the source reports {} for {}", wire::name_of(code), subject);
  if (code == KafkaError::kTopicAuthorizationFailed ||
      code == KafkaError::kGroupAuthorizationFailed ||
      code == KafkaError::kClusterAuthorizationFailed) {
    return fail(
               ErrorCode::kUnauthorized, std::move(message),
               "At the source, grant the mirror's user Read and DescribeConfigs on the topics, and "
               "Describe on the groups.",
               ErrorCause::kExternalSystem)
        .error();
  }
  return fail(ErrorCode::kConnectionLost, std::move(message), "Check the source's brokers.")
      .error();
}

}  // namespace andyx::mirror
