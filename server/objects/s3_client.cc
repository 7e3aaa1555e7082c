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

// Readers wait for these attempts, so the delays add up to at most 750 ms, or 3 s if the store is
// throttling. Callers with more time use a PatientStore.
constexpr std::uint32_t kDefaultAttempts = 5, kMaxRedirects = 4;
constexpr std::uint64_t kMinBackoffMs = 50, kMinLongBackoffMs = 200, kMaxBackoffMs = 20'000;
// Attempts begin for this much longer than one timeout, so a hanging store gets two.
constexpr std::uint64_t kRetryMarginMs = 3'500;
// Amazon recommends this for small reads, which normally take tens of milliseconds.
constexpr std::uint64_t kRepeatReadAfterMs = 2'000;
// A larger body takes several writes to the socket, so a store can reject it while it is sent.
constexpr std::uint64_t kMaxSmallBodyBytes = 128 << 10;

TrafficCounter::Operation operation_of(const S3Request& request) {
  if (request.method == "PUT") return &StoreTraffic::put;
  if (request.method == "DELETE") return &StoreTraffic::remove;
  return request.key.empty() ? &StoreTraffic::list : &StoreTraffic::get;
}

void back_off(std::uint32_t failures, Retry retry, const net::HttpClient& http) {
  constexpr std::chrono::milliseconds kStep{100};
  std::uint64_t seed = net::environment().random();
  const std::uint64_t min_ms = retry == Retry::kAfterBackoff ? kMinBackoffMs : kMinLongBackoffMs;
  for (std::chrono::milliseconds left(backoff_ms(failures, min_ms, kMaxBackoffMs, seed));
       left.count() > 0 && !http.is_canceled(); left -= kStep)
    net::sleep_for(std::min(left, kStep));
}

// Amazon redirects requests for a new bucket until DNS is updated. Data and session tokens are
// never sent to another party, or with another scheme.
std::optional<net::Url> redirect_target(const net::HttpResponse& response, const net::Url& from) {
  auto to = net::Url::parse(response.header("location"));
  if (response.status != 307 || !to || to->scheme != from.scheme) return std::nullopt;
  const std::string_view domain = amazon_domain_of(from.host);
  if (to->host == from.host || (!domain.empty() && domain == amazon_domain_of(to->host))) return to;
  return std::nullopt;
}

}  // namespace

S3Client::S3Client(ObjectStoreConfig config, S3Location location)
    : config_(std::move(config)), location_(std::move(location)) {}

std::uint64_t S3Client::stall_ms(const S3Request& request) const {
  return request.method == "GET" ? config_.read_timeout_ms : config_.timeout_ms;
}

Result<S3Response> S3Client::send(S3Request request,
                                  const std::function<bool(const S3Response&)>& is_expected) {
  if (http_.is_canceled()) return canceled();
  request.headers.merge(digest_headers(request.body));
  net::Url url = location_.bucket;
  if (!request.key.empty()) url.path += "/" + uri_encode(prefix() + request.key, "/");
  if (url.path.empty()) url.path = "/";
  const auto operation = operation_of(request);
  const auto retry_until =
      net::steady_now() + std::chrono::milliseconds(stall_ms(request) + kRetryMarginMs);
  const std::uint32_t max_attempts = location_.max_attempts.value_or(kDefaultAttempts);
  std::uint32_t failures = 0, redirects = 0;
  for (bool renewed = false;;) {
    const auto credentials = credentials_.get();
    if (!credentials) traffic_.add(operation, {.requests = 1, .errors = 1});
    ANDYX_TRY(credentials);
    auto response = send_once(request, url, *credentials);
    if (response && is_expected(*response)) {
      const std::uint64_t bytes = total_bytes(request.body) + response->body.size();
      traffic_.add(operation, {.requests = 1, .bytes = response->succeeded() ? bytes : 0});
      return std::move(*response);
    }
    if (http_.is_canceled()) return canceled();
    const auto target = response ? redirect_target(*response, url) : std::nullopt;
    if (target && ++redirects <= kMaxRedirects) {
      traffic_.add(operation, {.requests = 1});
      url = *target;
      continue;
    }
    traffic_.add(operation, {.requests = 1, .errors = 1});

    // MinIO notices a missing bucket only after it has asked for the body. It then resets the
    // connection, which often discards its response. A read cannot lose that response.
    if (!response && total_bytes(request.body) > kMaxSmallBodyBytes &&
        failures + 1 >= max_attempts && net::steady_now() <= retry_until) {
      const S3Request read{.method = "GET",
                           .key = request.key,
                           .headers = digest_headers({}),
                           .range = ByteRange{0, 1}};
      auto reason = send_once(read, url, *credentials);
      const bool has_no_bucket = reason && reason->xml.get("Error.Code", "") == "NoSuchBucket";
      traffic_.add(&StoreTraffic::get,
                   {.requests = 1, .errors = !reason || has_no_bucket ? 1U : 0U});
      if (has_no_bucket) response = std::move(reason);
    }

    const auto [cause, remedy, retry, error_cause] =
        response ? diagnose(*response, response->xml,
                            {location_.region,
                             credentials->source,
                             {credentials->secret, credentials->token, response->signature}})
                 : diagnose(response.error());
    if (retry == Retry::kWithNewCredentials && !std::exchange(renewed, true)) {
      credentials_.reject(*credentials);
      continue;
    }
    const bool can_pass = retry == Retry::kAfterBackoff || retry == Retry::kAfterLongBackoff;
    if (!can_pass || ++failures >= max_attempts ||
        (!location_.max_attempts && net::steady_now() > retry_until)) {
      auto failure = (can_pass ? unavailable : refusal)(
          fmt::format("{} {}{} failed: {}", request.method, url.origin(), url.path, cause), remedy);
      failure.error().cause = error_cause;
      return failure;
    }
    back_off(failures, retry, http_);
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
  headers = sign(target, std::move(headers), credentials);
  auto received =
      http_.send({.method = request.method,
                  .url = url.origin() + url.path + (query.empty() ? "" : "?") + query,
                  .headers = headers,
                  .body = request.body,
                  .range = range,
                  .max_bytes = reads_object ? kMaxObjectBytes : net::kMaxDocumentBytes,
                  .connect_timeout_ms = config_.read_timeout_ms,
                  .stall_ms = stall_ms(request),
                  .repeat_after_ms = reads_object ? kRepeatReadAfterMs : 0,
                  .on_repeat = [this] { traffic_.add(&StoreTraffic::get, {.requests = 1}); },
                  .ca_file = location_.ca_file,
                  .ca_text = location_.ca_text,
                  .bypass_proxy = url.is_loopback()});
  ANDYX_TRY(received);
  S3Response response{std::move(*received), {}, signature_of(headers)};
  if (!reads_object || !response.succeeded()) response.xml = parse_xml(response.text());
  return response;
}

}  // namespace andyx::server::objects
