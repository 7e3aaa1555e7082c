// The table of the Kafka requests that this server handles. ApiVersions is answered from it.
// Constants.
#pragma once

#include <cstdint>

#include "server/kafka/listener/pending_request.h"
#include "server/kafka/wire/api.h"
#include "server/kafka/wire/reader.h"

namespace andyx::server::kafka {

// When the connection may start a request.
enum class RequestClass : std::uint8_t {
  kProduce,    // after quotas allow it, together with the Produce requests before it
  kThrottled,  // after quotas allow it
  kExempt,     // regardless of quotas, or a throttled consumer would drop out of its group
  kHandshake,  // regardless of quotas, and before the client has authenticated
};

struct ServedApi {
  wire::Api api;
  std::int16_t first_version = 0, last_version = 0;
  RequestClass request_class = RequestClass::kThrottled;
  // Decodes the request and calls its handler, or returns kBadFrame. `reader` is positioned after
  // the common part of the header.
  Status (*start)(const PendingRequestPtr& pending, wire::Reader& reader) = nullptr;

  bool waits_for_quotas() const {
    return request_class == RequestClass::kProduce || request_class == RequestClass::kThrottled;
  }
};

inline constexpr const char* kMalformedRemedy =
    "Check that the client uses the Kafka protocol and that no proxy alters the traffic.";

// Returns null if the API is not served.
const ServedApi* find_api(std::int16_t key);

// Starts a request of `api` in the version that `pending` has. Returns kUnsupportedVersion,
// kLimitReached or kBadFrame, in which case the caller must close the connection.
Status start_request(const ServedApi& api, const PendingRequestPtr& pending, wire::Reader& reader);

}  // namespace andyx::server::kafka
