// Explains why an S3 request has failed, and whether to repeat it. Pure; any thread.
#pragma once

#include "protocol/http/http_client.h"
#include "server/objects/object_store.h"
#include "server/objects/xml.h"

namespace andyx::server::objects {

enum class Retry {
  kNever,
  kAfterBackoff,
  kAfterLongBackoff,    // The store is throttling or overloaded.
  kWithNewCredentials,  // They have expired, or others may have been configured meanwhile.
};

struct Diagnosis {
  std::string cause, remedy;
  Retry retry = Retry::kNever;
  ErrorCause error_cause = ErrorCause::kUnspecified;
};

struct FailedRequest {
  std::string region, credential_source;
  std::vector<std::string> secrets;  // A store can repeat parts of the request in its response.
};

Diagnosis diagnose(const net::HttpFailure& failure);
// The cause includes the store's message and the id of the request.
Diagnosis diagnose(const net::HttpResponse& response, const Xml& body,
                   const FailedRequest& request);

// Returns whether the AWS SDKs take this error code for throttling, whatever the HTTP status is.
bool is_throttling(std::string_view code);

// Returns the status, the code, the message and the ids of a response, for an error message. Any
// part of `secrets` is removed. `error` is the XML element with the code and the message.
std::string describe_response(const net::HttpResponse& response, const Xml& error,
                              std::span<const std::string> secrets);

}  // namespace andyx::server::objects
