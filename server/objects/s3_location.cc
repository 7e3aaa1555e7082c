#include "server/objects/s3_location.h"

#include <fmt/core.h>

#include <charconv>
#include <fstream>
#include <sstream>
#include "protocol/base/system_ca.h"

#include "protocol/base/try.h"
#include "server/base/log.h"
#include "server/objects/aws_profiles.h"
#include "server/objects/store_support.h"

namespace andyx::server::objects {
namespace {

constexpr std::uint32_t kMaxConfiguredAttempts = 100;

// The variant of Amazon's endpoints that the user has selected.
// The SDKs trust only the bundle. But 0.4.0 ignored it, so it may be meant for another program.
std::string with_system_cas(const std::string& bundle) {
  if (bundle.empty()) return {};
  std::ostringstream text;
  for (const std::string& path : {system_ca_file(), bundle}) {
    if (std::ifstream file(path); file.peek() != EOF) text << file.rdbuf() << '\n';
  }
  return text.str();
}

struct AmazonEndpoints {
  std::string region;
  bool fips = false, dual_stack = false;

  bool in_china() const { return region.starts_with("cn-"); }
  const char* domain() const { return in_china() ? "amazonaws.com.cn" : "amazonaws.com"; }
  std::string s3() const {
    return fmt::format("https://s3{}{}.{}.{}", fips ? "-fips" : "", dual_stack ? ".dualstack" : "",
                       region, domain());
  }
  std::string sts() const {
    // In GovCloud, the ordinary endpoint is the one for FIPS.
    const bool has_suffix = fips && (dual_stack || !region.starts_with("us-gov-"));
    const char* dual_stack_domain = in_china() ? "api.amazonwebservices.com.cn" : "api.aws";
    return fmt::format("https://sts{}.{}.{}", has_suffix ? "-fips" : "", region,
                       dual_stack ? dual_stack_domain : domain());
  }
};

// Version 0.4.0 did not read profiles here. So that its configurations keep their meaning, the
// profile only supplies a region that would otherwise be missing.
Result<std::string> find_region(const ObjectStoreConfig& config, const Profile& profile,
                                bool has_endpoint) {
  std::string region = config.region;
  if (region.empty())
    region =
        variable("AWS_REGION", variable("AWS_DEFAULT_REGION", has_endpoint ? "us-east-1" : ""));
  if (!has_endpoint && profile.values.contains("endpoint_url")) {
    if (region.empty())
      return fail(ErrorCode::kBadArgument, "endpoint_url in an AWS profile is not supported",
                  "Specify --object-store-endpoint, or --object-store-region for Amazon S3.");
    log::warn("ignoring endpoint_url in the AWS profile; use --object-store-endpoint instead");
  }
  if (region.empty()) region = profile.get("region");
  if (region.empty() || !is_alphanumeric_or(region, "-_"))
    return fail(
        ErrorCode::kBadArgument, "the region of the object store is missing or invalid",
        "Specify --object-store-region, such as eu-west-1, or --object-store-endpoint for a store other than Amazon S3.");
  return region;
}

std::optional<std::uint32_t> find_max_attempts(const Profile& profile) {
  const std::string text = profile.setting("AWS_MAX_ATTEMPTS", "max_attempts");
  if (text.empty()) return std::nullopt;
  std::uint32_t attempts = 0;
  const char* end = text.data() + text.size();
  if (std::from_chars(text.data(), end, attempts).ptr == end && attempts > 0)
    return std::min(attempts, kMaxConfiguredAttempts);
  log::warn("ignoring AWS_MAX_ATTEMPTS or max_attempts, because it is not a positive number");
  return std::nullopt;
}

}  // namespace

bool is_amazon_host(std::string_view host) {
  return host.ends_with(".amazonaws.com") || host.ends_with(".amazonaws.com.cn");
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
  const Profile profile = read_shared_profile(selected_profile());
  const auto region = find_region(config, profile, !endpoint.empty());
  ANDYX_TRY(region);
  const AmazonEndpoints amazon{
      *region, is_true(profile.setting("AWS_USE_FIPS_ENDPOINT", "use_fips_endpoint")),
      is_true(profile.setting("AWS_USE_DUALSTACK_ENDPOINT", "use_dualstack_endpoint"))};
  if (endpoint.empty() && amazon.fips && amazon.in_china())
    return fail(ErrorCode::kBadArgument, "the region " + *region + " has no FIPS endpoint",
                "Unset AWS_USE_FIPS_ENDPOINT, and use_fips_endpoint in the profile.");
  if (!endpoint.empty() && (amazon.fips || amazon.dual_stack))
    log::warn("the FIPS and dual-stack settings of AWS do not change the object store's endpoint");
  auto url = net::Url::parse(endpoint.empty() ? amazon.s3() : endpoint);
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

  const std::string sts = variable("AWS_ENDPOINT_URL_STS", variable("AWS_ENDPOINT_URL"));
  return S3Location{.bucket = *url,
                    .prefix = path.substr(bucket.size() + 1),
                    .region = *region,
                    .is_amazon = is_amazon_host(url->host),
                    .ca_file = config.ca_file,
                    .ca_text = with_system_cas(profile.setting("AWS_CA_BUNDLE", "ca_bundle")),
                    .sts_endpoint = sts.empty() ? amazon.sts() : sts,
                    .sts_ca_file = sts.empty() ? "" : config.ca_file,
                    .has_own_sts = !sts.empty(),
                    .max_attempts = find_max_attempts(profile)};
}

}  // namespace andyx::server::objects
