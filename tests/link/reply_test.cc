#include "protocol/link/reply.h"

#include <doctest/doctest.h>

namespace andyx::link::reply_test {

ErrorCause received_cause(ErrorCode code, const char* message, ErrorCause sent = {}) {
  flatbuffers::FlatBufferBuilder builder;
  const auto text = builder.CreateString(message);
  protocol::ErrorReplyBuilder reply(builder);
  reply.add_code(static_cast<std::uint16_t>(code));
  reply.add_message(text);
  reply.add_cause(static_cast<std::uint8_t>(sent));
  builder.Finish(reply.Finish());
  return error_of(*flatbuffers::GetRoot<protocol::ErrorReply>(builder.GetBufferPointer())).cause;
}

TEST_CASE("the cause of an error arrives whatever its message says") {
  CHECK(received_cause(ErrorCode::kNodeConflict, "new wording", ErrorCause::kNodeRemoved) ==
        ErrorCause::kNodeRemoved);
  CHECK(received_cause(ErrorCode::kNodeConflict, "new wording") == ErrorCause::kUnspecified);
}

}  // namespace andyx::link::reply_test
