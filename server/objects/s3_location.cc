#include "server/objects/s3_location.h"

#include <fmt/core.h>

#include <cstdlib>

#include "server/objects/store_support.h"

namespace andyx::server::objects {

std::string variable(const char* name, const std::string& fallback) {
  const char* value = std::getenv(name);
  return value != nullptr && *value != '\0' ? value : fallback;
}

std::string amazon_endpoint(std::string_view service, std::string_view region) {
  return fmt::format("https://{}.{}.amazonaws.com{}", service, region,
                     region.starts_with("cn-") ? ".cn" : "");
}

// The errors do not repeat the URLs, because a user may have put a secret into them.
Result<S3Location> locate_bucket(const ObjectStoreConfig& config) {
  std::string path = config.url.substr(std::string_view("s3://").size());
  if (!path.ends_with('/')) path += '/';
  const std::string bucket = path.substr(0, path.find('/'));
  if (bucket.empty() || bucket.starts_with('.') || !is_alphanumeric_or(bucket, "-._") ||
      !is_alphanumeric_or(path, "-._=/") || path.contains("//") || path.contains("/./") ||
      path.contains("/../"))
    return fail(
        ErrorCode::kBadArgument, "--object-store has an invalid bucket or prefix",
        "Specify s3://BUCKET/PREFIX with letters, digits and the characters - . _ = /. The server's address belongs in --object-store-endpoint.");

  const auto endpoint = config.endpoint.empty()
                            ? variable("AWS_ENDPOINT_URL_S3", variable("AWS_ENDPOINT_URL"))
                            : config.endpoint;
  const auto region = config.region.empty()
                          ? variable("AWS_REGION", variable("AWS_DEFAULT_REGION",
                                                            endpoint.empty() ? "" : "us-east-1"))
                          : config.region;
  if (region.empty() || !is_alphanumeric_or(region, "-_"))
    return fail(
        ErrorCode::kBadArgument, "the region of the object store is missing or invalid",
        "Specify --object-store-region, such as eu-west-1, or --object-store-endpoint for a store other than Amazon S3.");
  auto url = net::Url::parse(endpoint.empty() ? amazon_endpoint("s3", region) : endpoint);
  if (!url || endpoint.find_first_of("?#") != std::string::npos)
    return fail(
        ErrorCode::kBadArgument, "the endpoint of the object store is not a valid URL",
        "Specify --object-store-endpoint as https://HOST:PORT or http://HOST:PORT, without a user or a query.");
  if (url->path.ends_with('/')) url->path.pop_back();

  if (!config.addressing.empty() && config.addressing != "path" && config.addressing != "host")
    return fail(ErrorCode::kBadArgument, "unknown addressing style '" + config.addressing + "'",
                "Set --object-store-addressing to path or host.");
  // Amazon's certificates do not cover bucket names with dots.
  const bool in_host = config.addressing.empty()
                           ? endpoint.empty() && is_alphanumeric_or(bucket, "-")
                           : config.addressing == "host";
  if (in_host && (url->host.starts_with('[') ||
                  url->host.find_first_not_of("0123456789.") == std::string::npos))
    return fail(ErrorCode::kBadArgument, "host addressing needs an endpoint with a DNS name",
                "Set --object-store-addressing to path.");
  if (in_host)
    url->host.insert(0, bucket + ".");
  else
    url->path += "/" + bucket;
  return S3Location{*url, path.substr(bucket.size() + 1), region};
}

}  // namespace andyx::server::objects
