// Chooses the source of the credentials for S3, in the order of the AWS SDKs:
//
//  1. AWS_ACCESS_KEY_ID
//  2. the profile's role_arn, unless it has a web_identity_token_file
//  3. web identity, from the variables or else from the profile
//  4. the profile's keys or its credential_process
//  5. the container endpoint
//  6. the instance role, if the options allow it
//
// With a credentials file in the options, only the profiles in that file count.
//
// If the first source that is configured fails, the next one is not tried, because it would be a
// different identity.
//
// Thread: any but a loop. Only one thread at a time may call load().
#pragma once

#include "server/objects/credential_sources.h"

namespace andyx::server::objects {

class CredentialChain {
 public:
  // The arguments must outlive this object.
  CredentialChain(const ObjectStoreConfig& config, const S3Location& location,
                  net::HttpClient& http)
      : config_(config), location_(location), http_(http) {}

  // Reads the variables and files again.
  Result<Credentials> load() const;

 private:
  const ObjectStoreConfig& config_;
  const S3Location& location_;
  net::HttpClient& http_;
};

}  // namespace andyx::server::objects
