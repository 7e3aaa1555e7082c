// How this server's errors are reported to Kafka clients. Pure; any thread.
#pragma once

#include <string>

#include "protocol/base/error.h"
#include "server/kafka/wire/error_code.h"

namespace andyx::server::kafka {

// Returns the code for a request about a topic or a partition. An error after which the request may
// still have taken effect becomes REQUEST_TIMED_OUT. For another kind of resource, the caller
// replaces TOPIC_AUTHORIZATION_FAILED; see is_access_denied().
wire::ErrorCode error_code_of(const Error& error);

inline bool is_access_denied(const Error& error) {
  return error.code == ErrorCode::kUnauthorized || error.code == ErrorCode::kNotEncrypted;
}

// Returns the text for an error_message field: what failed, and the remedy if the error has its
// own.
std::string error_message_of(const Error& error);

}  // namespace andyx::server::kafka
