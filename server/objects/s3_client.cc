#include "server/objects/s3_client.h"

#include <fmt/core.h>

#include "protocol/base/backoff.h"
#include "protocol/base/try.h"
#include "protocol/text/encodings.h"
#include "server/objects/s3_errors.h"
#include "server/objects/signature.h"
#include "server/objects/store_support.h"

namespace andyx::server::objects {
namespace {

// A hanging store gets two attempts. One that fails immediately gets all, within 750 ms.
constexpr std::uint32_t kMaxAttempts = 5;
constexpr std::uint64_t kStallMs = 9'000, kMinBackoffMs = 50, kMaxBackoffMs = 400;
constexpr std::chrono::seconds kRetryPeriod{11};

// Amazon redirects requests for a new bucket until DNS is updated. Data and session tokens are
// never sent to another party, or with another scheme.
std::optional<net::Url> redirect_target(const net::HttpResponse& response, const net::Url& from) {
  auto to = net::Url::parse(response.header("location"));
  if (response.status != 307 || !to || to->scheme != from.scheme) return std::nullopt;
  const auto both_in = [&](const char* domain) {
    return from.host.ends_with(domain) && to->host.ends_with(domain);
  };
  if (to->host == from.host || both_in(".amazonaws.com") || both_in(".amazonaws.com.cn")) return to;
  return std::nullopt;
}

}  // namespace

S3Client::S3Client(ObjectStoreConfig config, S3Location location)
    : config_(std::move(config)),
      location_(std::move(location)),
      credentials_([this] { return load_credentials(config_, location_.region, http_); }) {}

Result<S3Response> S3Client::send(S3Request request,
                                  const std::function<bool(const S3Response&)>& is_expected) {
  if (http_.is_canceled()) return canceled();
  request.headers.merge(digest_headers(request.body));
  net::Url url = location_.bucket;
  if (!request.key.empty()) url.path += "/" + uri_encode(prefix() + request.key, "/");
  if (url.path.empty()) url.path = "/";
  const auto retry_until = net::steady_now() + kRetryPeriod;
  bool renewed = false;
  for (std::uint32_t attempt = 1;; ++attempt) {
    const auto credentials = credentials_.get();
    ANDYX_TRY(credentials);
    auto response = send_once(request, url, *credentials);
    if (response && is_expected(*response)) return std::move(*response);
    if (http_.is_canceled()) return canceled();

    const Diagnosis diagnosis =
        response ? diagnose(*response, response->xml, location_.region, credentials->source)
                 : diagnose(response.error());
    const auto target = response ? redirect_target(*response, url) : std::nullopt;
    const bool renew =
        diagnosis.retry == Retry::kWithNewCredentials && !std::exchange(renewed, true);
    if (renew) credentials_.reject(*credentials);
    const bool retriable = target || renew || diagnosis.retry == Retry::kAfterBackoff;
    if (!retriable || attempt == kMaxAttempts || net::steady_now() > retry_until)
      return (diagnosis.retry == Retry::kAfterBackoff ? unavailable : refusal)(
          fmt::format("{} {}{} failed: {}", request.method, url.origin(), url.path,
                      diagnosis.cause),
          diagnosis.remedy);
    if (target) url = *target;
    std::uint64_t seed = net::environment().random();
    net::sleep_for(
        std::chrono::milliseconds(backoff_ms(attempt, kMinBackoffMs, kMaxBackoffMs, seed)));
  }
}

std::expected<S3Response, net::HttpFailure> S3Client::send_once(const S3Request& request,
                                                                const net::Url& url,
                                                                const Credentials& credentials) {
  const bool reads_object = request.method == "GET" && !request.key.empty();
  const std::string query = encode_query(request.query);
  net::HttpFields headers = request.headers;
  headers["host"] = url.authority();
  const SignedRequest target{request.method, url.path, query, location_.region,
                             net::wall_time_us() / 1'000'000};
  std::optional<net::HttpRange> range;
  if (request.range) range = {request.range->position, request.range->bytes};
  auto received = http_.send({.method = request.method,
                              .url = url.origin() + url.path + (query.empty() ? "" : "?") + query,
                              .headers = sign(target, std::move(headers), credentials),
                              .body = request.body,
                              .range = range,
                              .max_bytes = reads_object ? kMaxObjectBytes : net::kMaxDocumentBytes,
                              .stall_ms = kStallMs,
                              .ca_file = config_.ca_file,
                              .bypass_proxy = url.is_loopback()});
  ANDYX_TRY(received);
  S3Response response{std::move(*received)};
  if (!reads_object || !response.succeeded()) response.xml = parse_xml(response.text());
  return response;
}

}  // namespace andyx::server::objects
