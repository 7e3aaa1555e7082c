// AWS Signature Version 4 for S3 and STS. Pure; any thread.
#pragma once

#include "protocol/http/http_client.h"
#include "server/objects/credential_sources.h"

namespace andyx::server::objects {

std::string encode_query(const net::HttpFields& parameters);

// Returns the headers x-amz-content-sha256 and, unless there are no parts, content-md5.
net::HttpFields digest_headers(std::span<const SharedBytes> parts);

struct SignedRequest {
  std::string_view method, path, query, region;  // The path and the query are encoded.
  std::int64_t time_s = 0;
  std::string_view service = "s3";
};

// Adds the time, the session token and the signature to `headers`, which must contain host and
// x-amz-content-sha256.
net::HttpFields sign(const SignedRequest& request, net::HttpFields headers,
                     const Credentials& credentials);

// Returns the signature in headers that sign() has returned.
std::string signature_of(const net::HttpFields& headers);

}  // namespace andyx::server::objects
