#include "server/objects/s3_errors.h"

#include <fmt/core.h>

#include "protocol/base/escaped_text.h"

namespace andyx::server::objects {

Diagnosis diagnose(const net::HttpFailure& failure) {
  using enum net::HttpFailure::Cause;
  if (failure.cause == kCertificate)
    return {
        failure.message,
        "Set --object-store-ca to a PEM file with the store's CA. If the name does not match, check --object-store-endpoint and --object-store-addressing."};
  if (failure.cause == kName)
    return {
        failure.message,
        "Check DNS, --object-store-endpoint, --object-store-region and --object-store-addressing.",
        Retry::kAfterBackoff};
  return {
      failure.message,
      "Check that the store is running and reachable, and the scheme, host and port of --object-store-endpoint.",
      failure.cause == kNetwork ? Retry::kAfterBackoff : Retry::kNever};
}

Diagnosis diagnose(const net::HttpResponse& response, const Xml& body, const std::string& region,
                   const std::string& credential_source) {
  const auto printable = [](const std::string& text) { return escape_field(text.substr(0, 64)); };
  const std::string code = printable(body.get("Error.Code", ""));
  const long status = response.status;
  const auto because = [&](const std::string& cause, std::string remedy,
                           Retry retry = Retry::kNever) {
    return Diagnosis{fmt::format("{} (HTTP {}{}{})", cause, status, code.empty() ? "" : " ", code),
                     std::move(remedy), retry};
  };
  const auto rejected = [&](const char* what) {
    return because(
        fmt::format("the store rejects the {} from {}", what, credential_source),
        "Correct these credentials, or specify others with --object-store-credentials-file.",
        Retry::kWithNewCredentials);
  };
  if (code == "NoSuchBucket" || code == "InvalidBucketName")
    return because(
        "the bucket does not exist",
        "Create the bucket, or correct --object-store. Also check --object-store-endpoint and --object-store-addressing.");
  if (code == "InvalidAccessKeyId") return rejected("access key");
  if (code == "SignatureDoesNotMatch") return rejected("secret key");
  if (code == "ExpiredToken" || code == "TokenRefreshRequired" || code.starts_with("InvalidToken"))
    return rejected("session token");
  if (code == "RequestTimeTooSkewed" || body.get("Error.Message", "").contains("not valid yet"))
    return because(fmt::format("this node's clock differs from the store's, which shows '{}'",
                               printable(response.header("date"))),
                   "Synchronize both clocks, for example with NTP.");
  const auto actual = printable(body.get("Error.Region", response.header("x-amz-bucket-region")));
  if ((status / 100 == 3 || status == 400) && !actual.empty() && actual != region)
    return because(fmt::format("the bucket is in the region {}, not in {}", actual, region),
                   fmt::format("Specify --object-store-region {}.", actual));
  if (status / 100 == 3 || code == "AuthorizationHeaderMalformed" || code == "InvalidRegion" ||
      code == "IllegalLocationConstraintException")
    return because(
        "the bucket has another region or endpoint",
        "Check --object-store-region, --object-store-endpoint and --object-store-addressing.");
  if (code == "InvalidObjectState")
    return because("the object is archived",
                   "Restore it, and remove the bucket's lifecycle rule that archives objects.");
  if (status == 401 || status == 403)
    return because(
        "access is denied to the credentials from " + credential_source,
        "Allow s3:ListBucket, s3:GetObject, s3:PutObject and s3:DeleteObject, or specify other credentials with --object-store-credentials-file.",
        Retry::kWithNewCredentials);
  if (status == 501)
    return because("the store does not support this request",
                   "Use a store that supports ListObjectsV2 and PUT with If-None-Match.");
  if (status == 507 || code.contains("QuotaExceeded"))
    return because("the store is full", "Free space in the store, or raise the bucket's quota.");
  if (status >= 500 || status == 408 || status == 409 || status == 429 ||
      code == "RequestTimeout" || code == "BadDigest" || code == "IncompleteBody" ||
      (response.succeeded() && !code.empty()))
    return because("the store is overloaded or failing",
                   "If this continues, check the store's status and request limits.",
                   Retry::kAfterBackoff);
  // Amazon documents that a listing with the status 200 can contain invalid XML.
  return because(
      code.empty() ? "the response is not a valid S3 response" : "the store rejects the request",
      "Check that --object-store-endpoint is the store's S3 API, and check --object-store-addressing.",
      response.succeeded() ? Retry::kAfterBackoff : Retry::kNever);
}

}  // namespace andyx::server::objects
