#include "server/objects/s3_errors.h"

#include <fmt/core.h>

#include <algorithm>

#include "protocol/base/escaped_text.h"
#include "protocol/text/encodings.h"
#include "server/objects/store_support.h"

namespace andyx::server::objects {
namespace {

constexpr std::size_t kMaxQuotedBytes = 600, kMaxNameBytes = 128;
// A store can shorten or wrap what it repeats, so any piece of a secret of this length is removed.
constexpr std::size_t kSecretPieceBytes = 12;

std::string quotable(std::string_view text, std::size_t max_bytes,
                     std::span<const std::string> secrets) {
  const std::size_t size = std::min(text.size(), max_bytes);
  std::string hidden(size + kSecretPieceBytes, 0);
  const auto hide = [&](const std::string& secret) {
    const std::size_t piece = std::min(secret.size(), kSecretPieceBytes);
    for (std::size_t at = 0; piece > 0 && at < size && at + piece <= text.size(); ++at)
      if (secret.contains(text.substr(at, piece))) hidden.replace(at, piece, piece, 1);
  };
  for (const std::string& secret : secrets) {
    hide(secret);
    hide(uri_encode(secret));
  }
  std::string shown;
  for (std::size_t at = 0; at < size; ++at) {
    if (hidden[at] == 0)
      shown += text[at];
    else if (at == 0 || hidden[at - 1] == 0)
      shown += "[secret]";
  }
  return escape_field(shown) + (size < text.size() ? "..." : "");
}

const char* denial_remedy(const std::string& message) {
  if (message.contains("kms:"))
    return "Allow kms:GenerateDataKey and kms:Decrypt on the bucket's KMS key, in the role's policy and in the key policy.";
  if (message.contains("explicit deny"))
    return "Check the policy that denies the request. If it requires encryption headers, specify --object-store-encryption or --object-store-kms-key.";
  return "Allow s3:ListBucket, s3:GetObject, s3:PutObject and s3:DeleteObject, or specify other credentials with --object-store-credentials-file. If the bucket policy requires encryption headers, specify --object-store-encryption.";
}

}  // namespace

bool is_throttling(std::string_view code) {
  static constexpr std::string_view kCodes[] = {"BandwidthLimitExceeded",
                                                "EC2ThrottledException",
                                                "LimitExceededException",
                                                "PriorRequestNotComplete",
                                                "ProvisionedThroughputExceededException",
                                                "RequestLimitExceeded",
                                                "RequestThrottled",
                                                "RequestThrottledException",
                                                "SlowDown",
                                                "ThrottledException",
                                                "Throttling",
                                                "ThrottlingException",
                                                "TooManyRequestsException",
                                                "TransactionInProgressException"};
  if (code.starts_with("KMS.")) code.remove_prefix(4);  // S3 passes on the errors of KMS.
  return std::ranges::find(kCodes, code) != std::end(kCodes);
}

std::string describe_response(const net::HttpResponse& response, const Xml& error,
                              std::span<const std::string> secrets) {
  std::string text = fmt::format("HTTP {}", response.status);
  const auto append = [&](const char* before, const std::string& value, std::size_t max_bytes) {
    if (!value.empty()) text += before + quotable(value, max_bytes, secrets);
  };
  append(" ", error.get("Code", ""), kMaxNameBytes);
  append(": ", error.get("Message", ""), kMaxQuotedBytes);
  std::string id = error.get("RequestId", response.header("x-amz-request-id"));
  if (id.empty()) id = response.header("x-amzn-requestid");
  append("; request id ", id, kMaxNameBytes);
  append("; host id ", error.get("HostId", response.header("x-amz-id-2")), kMaxNameBytes);
  return text;
}

Diagnosis diagnose(const net::HttpFailure& failure) {
  using enum net::HttpFailure::Cause;
  if (failure.cause == kCertificate)
    return {
        failure.message,
        "Set --object-store-ca, which overrides AWS_CA_BUNDLE, to a PEM file with the store's CA. If the name does not match, check --object-store-endpoint and --object-store-addressing."};
  if (failure.cause == kName)
    return {
        failure.message,
        "Check DNS, --object-store-endpoint, --object-store-region and --object-store-addressing.",
        Retry::kAfterBackoff};
  if (failure.message.contains("timed out"))
    return {
        failure.message,
        "Check that the store at --object-store-endpoint is running and reachable. If it is only slow, raise --object-store-timeout-ms for writes, or --object-store-read-timeout-ms.",
        Retry::kAfterBackoff};
  return {
      failure.message,
      "Check that the store is running and reachable, and the scheme, host and port of --object-store-endpoint.",
      failure.cause == kNetwork ? Retry::kAfterBackoff : Retry::kNever};
}

Diagnosis diagnose(const net::HttpResponse& response, const Xml& body,
                   const FailedRequest& request) {
  const auto printable = [&](const std::string& text) {
    return quotable(text, kMaxNameBytes, request.secrets);
  };
  const Xml none;
  const Xml& error = body.get_child("Error", none);
  const std::string code = error.get("Code", ""), message = error.get("Message", "");
  const std::string& region = request.region;
  const long status = response.status;
  const auto because = [&](const std::string& cause, std::string remedy,
                           Retry retry = Retry::kNever, ErrorCause error_cause = {}) {
    return Diagnosis{
        fmt::format("{} ({})", cause, describe_response(response, error, request.secrets)),
        std::move(remedy), retry, error_cause};
  };
  const auto rejected = [&](const char* what) {
    return because(
        fmt::format("the store rejects the {} from {}", what, request.credential_source),
        "Correct these credentials, or specify others with --object-store-credentials-file.",
        Retry::kWithNewCredentials);
  };
  if (status == 429 || is_throttling(code))
    return because("the store is throttling requests",
                   "If this continues, check the request limits of the store and of its KMS key.",
                   Retry::kAfterLongBackoff, ErrorCause::kObjectWithheld);
  if (code == "NoSuchBucket" || code == "InvalidBucketName")
    return because(
        "the bucket does not exist",
        "Create the bucket, or correct --object-store. Also check --object-store-endpoint and --object-store-addressing.");
  if (code == "InvalidAccessKeyId") return rejected("access key");
  if (code == "SignatureDoesNotMatch") return rejected("secret key");
  if (code.starts_with("InvalidToken")) return rejected("session token");
  if (code == "ExpiredToken" || code == "TokenRefreshRequired") return rejected("session token");
  if (code == "RequestTimeTooSkewed" || message.contains("not valid yet"))
    return because(fmt::format("this node's clock differs from the store's, which shows '{}'",
                               printable(response.header("date"))),
                   "Synchronize both clocks, for example with NTP.");
  const auto actual = error.get("Region", response.header("x-amz-bucket-region"));
  if ((status / 100 == 3 || status == 400) && !actual.empty() && actual != region)
    return because(
        fmt::format("the bucket is in the region {}, not in {}", printable(actual), region),
        fmt::format("Specify --object-store-region {}.", printable(actual)));
  if (status / 100 == 3 || code == "AuthorizationHeaderMalformed" || code == "InvalidRegion" ||
      code == "IllegalLocationConstraintException")
    return because(
        "the bucket has another region or endpoint",
        "Check --object-store-region, --object-store-endpoint and --object-store-addressing.");
  if (code == "InvalidObjectState")
    return because("the object is archived",
                   "Restore it, and remove the bucket's lifecycle rule that archives objects.",
                   Retry::kNever, ErrorCause::kObjectWithheld);
  if (status == 401 || status == 403)
    return because("access is denied to the credentials from " + request.credential_source,
                   denial_remedy(message), Retry::kWithNewCredentials);
  if (code == "InvalidStorageClass")
    return because("the store rejects the storage class", "Correct --object-store-storage-class.");
  if ((status == 400 || status == 501) &&
      (code.starts_with("KMS.") || code.contains("Encryption") || message.contains("ncryption")))
    return because(
        "the store cannot encrypt or decrypt the object",
        "Check --object-store-encryption and --object-store-kms-key, and that the key is enabled and in the bucket's region.");
  if (status == 501)
    return because("the store does not support this request",
                   "Use a store that supports ListObjectsV2 and PUT with If-None-Match.");
  if (status == 507 || code.contains("QuotaExceeded"))
    return because("the store is full", "Free space in the store, or raise the bucket's quota.");
  if (status >= 500 || status == 408 || status == 409 || code.starts_with("RequestTimeout") ||
      code == "BadDigest" || code == "IncompleteBody" || (response.succeeded() && !code.empty()))
    return because("the store is overloaded or failing",
                   "If this continues, check the store's status and request limits.",
                   status == 503 ? Retry::kAfterLongBackoff : Retry::kAfterBackoff);
  // Amazon documents that a listing with the status 200 can contain invalid XML.
  return because(
      code.empty() ? "the response is not a valid S3 response" : "the store rejects the request",
      "Check that --object-store-endpoint is the store's S3 API, and check --object-store-addressing.",
      response.succeeded() ? Retry::kAfterBackoff : Retry::kNever);
}

}  // namespace andyx::server::objects
