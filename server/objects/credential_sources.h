// Finds the credentials for S3. Thread: any but a loop.
#pragma once

#include "protocol/http/http_client.h"
#include "server/objects/object_store.h"

namespace andyx::server::objects {

struct Credentials {
  std::string key_id, secret, token;
  std::string source;  // for error messages
  std::optional<std::int64_t> expiry_s;
};

// Reads the first source that is configured: the credentials file, AWS_ACCESS_KEY_ID, a profile,
// web identity, the container endpoint or the instance role. If that fails, no other is tried,
// because it would be a different identity.
Result<Credentials> load_credentials(const ObjectStoreConfig& config, const std::string& region,
                                     net::HttpClient& http);

}  // namespace andyx::server::objects
