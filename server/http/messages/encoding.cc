#include "server/http/messages/encoding.h"

#include <fmt/format.h>

#include <utility>
#include <vector>

#include "protocol/base/limits.h"
#include "protocol/base/try.h"
#include "protocol/formats/payload_encoder.h"
#include "server/broker/loop/node.h"
#include "server/broker/schemas/node_schemas.h"
#include "server/http/gateway.h"

namespace andyx::server::http {
namespace {

Result<formats::PayloadEncoder> latest_encoder(const Node& node, const std::string& topic,
                                               const std::string& protobuf_message) {
  const auto name = TopicName::parse(topic);
  ANDYX_TRY(name);
  const std::string name_space = name->tenant + '/' + name->product + '/' + name->component;
  const std::string subject = name->topic + "-value";
  const auto image = node.controller->image();
  const SchemaRegistry& schemas = schemas_of(*image);
  const auto versions = schemas.versions_of(name_space, subject, false, 1);
  if (versions.empty()) {
    return fail(
        ErrorCode::kUnknownSchema,
        fmt::format("cannot encode, because there is no subject {} in {}", subject, name_space),
        "Register a schema under that subject, or remove the query parameter 'encode'.");
  }
  const VersionRecord& latest = *versions.front();
  if (!protobuf_message.empty() && schemas.find_schema(name_space, latest.id)->type !=
                                       std::to_underlying(formats::SchemaType::kProtobuf)) {
    return fail(ErrorCode::kBadArgument, subject + " is not a Protobuf schema",
                "Remove the query parameter 'message'.");
  }
  auto schema = node.schemas->cache().get(schemas, latest);
  if (!schema) {
    return fail(ErrorCode::kSchemaViolation,
                fmt::format("version {} of {} cannot be used: {}", latest.version, subject,
                            schema.error().message),
                "Register a new version of the subject.");
  }
  return formats::PayloadEncoder{std::move(*schema), std::to_underlying(latest.id),
                                 protobuf_message};
}

}  // namespace

Result<MessageList> encode_messages(const Node& node, const std::string& topic,
                                    const std::string& protobuf_message,
                                    const MessageList& messages) {
  const auto encoder = latest_encoder(node, topic, protobuf_message);
  ANDYX_TRY(encoder);
  // Defaults can make a payload much larger than its JSON.
  const std::size_t max_bytes = messages.size_bytes() + limits::kMaxMessageBytes;
  const std::uint64_t deadline_ms = now_ms() + kAnswerMs;
  MessageList encoded;
  std::vector<client::Header> headers;
  const auto encode_one = [&](std::size_t index, client::OutMessage message) -> Status {
    if (now_ms() > deadline_ms || encoded.size_bytes() > max_bytes) {
      return fail(ErrorCode::kBadArgument, "encoding the messages takes too much time or memory",
                  "Send fewer messages in each request.");
    }
    if (client::is_null(message.payload)) {
      encoded.add(message);
      return {};
    }
    const auto payload = encoder->encode(message.payload);
    if (!payload) {
      return fail(ErrorCode::kSchemaViolation,
                  fmt::format("message {}: {}", index + 1, payload.error().message),
                  "Send JSON that matches the latest version of the topic's value subject.");
    }
    headers.assign(message.headers.begin(), message.headers.end());
    formats::remove_schema_id_header(headers);
    message.headers = headers;
    message.payload = *payload;
    encoded.add(message);
    return {};
  };
  ANDYX_TRY(messages.for_each(encode_one));
  return encoded;
}

}  // namespace andyx::server::http
