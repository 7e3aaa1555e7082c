// Explains why an S3 request has failed, and whether to repeat it. Pure; any thread.
#pragma once

#include "protocol/http/http_client.h"
#include "server/objects/object_store.h"
#include "server/objects/xml.h"

namespace andyx::server::objects {

enum class Retry { kNever, kAfterBackoff, kWithNewCredentials };

struct Diagnosis {
  std::string cause, remedy;
  Retry retry = Retry::kNever;
};

Diagnosis diagnose(const net::HttpFailure& failure);
// Does not quote the store's message, which can contain the session token.
Diagnosis diagnose(const net::HttpResponse& response, const Xml& body, const std::string& region,
                   const std::string& credential_source);

}  // namespace andyx::server::objects
