// The address of a bucket, from the options and the AWS_* variables. Thread: any.
#pragma once

#include "protocol/http/url.h"
#include "server/objects/object_store.h"

namespace andyx::server::objects {

struct S3Location {
  net::Url bucket;     // Its path does not end with a slash.
  std::string prefix;  // is empty, or ends with a slash
  std::string region;
};

// Fails with kBadArgument.
Result<S3Location> locate_bucket(const ObjectStoreConfig& config);

std::string amazon_endpoint(std::string_view service, std::string_view region);

// Returns the environment variable, or `fallback` if it is unset or empty.
std::string variable(const char* name, const std::string& fallback = {});

}  // namespace andyx::server::objects
