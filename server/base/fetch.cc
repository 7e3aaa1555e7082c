#include "server/base/fetch.h"

#include "protocol/base/limits.h"
#include "protocol/base/secret_text.h"
#include "protocol/base/try.h"
#include "protocol/http/http_client.h"
#include "protocol/http/url.h"
#include "protocol/net/tcp.h"

namespace andyx::server {
namespace {

constexpr std::uint64_t kTimeoutMs = 15'000, kConnectTimeoutMs = 5'000;
constexpr int kRedirects = 3;
constexpr std::size_t kMostDocumentBytes = limits::kMiB;

// Empty: it is no address.
std::string host_of(const std::string& url) {
  std::string text = net::UrlWithLogin::parse(url).value_or(net::UrlWithLogin{}).host;
  if (text.starts_with('[')) text = text.substr(1, text.size() - 2);
  return text;
}

}  // namespace

Status check_url(const std::string& url) {
  const std::string host = is_url(url) ? host_of(url) : "";
  if (host.empty())
    return fail(ErrorCode::kBadArgument, "'" + mask_secrets(url) + "' is not a valid https:// URL",
                "Specify a URL such as https://HOST/PATH.");
  if (!url.starts_with("https://") && !net::is_loopback({host, 0}))
    return fail(ErrorCode::kBadArgument,
                mask_secrets(url) + ": plain HTTP is allowed only for loopback addresses",
                "Specify an https:// URL.");
  return {};
}

Result<std::string> fetch(const FetchOptions& options) {
  ANDYX_TRY(check_url(options.url));
  const auto response =
      net::HttpClient().send({.url = options.url,
                              .max_bytes = kMostDocumentBytes,
                              .max_error_bytes = kMostDocumentBytes,
                              .timeout_ms = kTimeoutMs,
                              .connect_timeout_ms = kConnectTimeoutMs,
                              .gives_up = options.gives_up,
                              .ca_file = options.authorities,
                              .bypass_proxy = net::is_loopback({host_of(options.url), 0}),
                              .max_redirects = kRedirects,
                              .bearer_token = options.bearer_token,
                              .allows_http2 = true,
                              .fails_on_error_status = true});
  if (response) return std::string(response->text());
  if (response.error().cause == net::HttpFailure::Cause::kTooLarge)
    return fail(ErrorCode::kBadArgument,
                mask_secrets(options.url) + ": the response is larger than 1 MiB",
                "Specify the URL of the identity provider's key set (JWKS).");
  return fail(ErrorCode::kUnreachable, mask_secrets(options.url) + ": " + response.error().message);
}

bool is_listening(const net::Address& address) {
  const net::HttpRequest request{.url = "http://" + address.text(),
                                 .connect_timeout_ms = 500,
                                 .bypass_proxy = true,
                                 .connects_only = true};
  return net::HttpClient().send(request).has_value();
}

}  // namespace andyx::server
