#include "server/base/fetch.h"

#include <curl/curl.h>

#include <algorithm>
#include <array>
#include <memory>

#include "protocol/base/limits.h"
#include "protocol/base/secret_text.h"
#include "protocol/base/system_ca.h"
#include "protocol/net/tcp.h"

namespace andyx::server {
namespace {

constexpr long kTimeoutMs = 15'000, kConnectTimeoutMs = 5'000, kRedirects = 3;
constexpr std::size_t kMostDocumentBytes = limits::kMiB;

std::size_t take(const char* bytes, std::size_t, std::size_t size, void* into) {
  auto& text = *static_cast<std::string*>(into);
  if (text.size() + size > kMostDocumentBytes) return 0;  // ends it
  text.append(bytes, size);
  return size;
}

int ask_whether_to_end(void* options, curl_off_t, curl_off_t, curl_off_t, curl_off_t) {
  const auto& gives_up = static_cast<const FetchOptions*>(options)->gives_up;
  return gives_up && gives_up() ? 1 : 0;
}

// Returns an empty string if `url` is invalid.
std::string part_of(const std::string& url, CURLUPart part) {
  const std::unique_ptr<CURLU, decltype(&curl_url_cleanup)> parsed(curl_url(), &curl_url_cleanup);
  char* value = nullptr;
  if (curl_url_set(parsed.get(), CURLUPART_URL, url.c_str(), 0) != CURLUE_OK ||
      curl_url_get(parsed.get(), part, &value, CURLU_DEFAULT_PORT) != CURLUE_OK)
    return {};
  std::string text = value;
  curl_free(value);
  return text;
}

// Empty: it is no address.
std::string host_of(const std::string& url) {
  std::string text = part_of(url, CURLUPART_HOST);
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

bool same_origin(const std::string& url, const std::string& other) {
  constexpr std::array kParts{CURLUPART_SCHEME, CURLUPART_HOST, CURLUPART_PORT};
  return std::ranges::all_of(kParts, [&](CURLUPart part) {
    const std::string value = part_of(url, part);
    return !value.empty() && curl_strequal(value.c_str(), part_of(other, part).c_str()) != 0;
  });
}

Result<std::string> fetch(const FetchOptions& options) {
  static const CURLcode started = curl_global_init(CURL_GLOBAL_DEFAULT);
  const std::unique_ptr<CURL, decltype(&curl_easy_cleanup)> curl(curl_easy_init(),
                                                                 &curl_easy_cleanup);
  if (started != CURLE_OK || curl == nullptr)
    return fail(ErrorCode::kUnreachable, mask_secrets(options.url) + ": cannot initialize libcurl");
  if (auto usable = check_url(options.url); !usable) return std::unexpected(usable.error());
  const bool here = net::is_loopback({host_of(options.url), 0});
  std::string text;
  char why[CURL_ERROR_SIZE] = "";
  const auto set = [&](CURLoption option, auto value) {
    curl_easy_setopt(curl.get(), option, value);
  };
  set(CURLOPT_URL, options.url.c_str());
  set(CURLOPT_PROTOCOLS_STR, here ? "http,https" : "https");
  set(CURLOPT_REDIR_PROTOCOLS_STR, "https");
  set(CURLOPT_FOLLOWLOCATION, 1L);
  set(CURLOPT_MAXREDIRS, kRedirects);
  set(CURLOPT_FAILONERROR, 1L);
  set(CURLOPT_NOSIGNAL, 1L);
  set(CURLOPT_TIMEOUT_MS, kTimeoutMs);
  set(CURLOPT_CONNECTTIMEOUT_MS, kConnectTimeoutMs);
  set(CURLOPT_USERAGENT, "andyx-server");
  set(CURLOPT_WRITEFUNCTION, &take);
  set(CURLOPT_WRITEDATA, &text);
  set(CURLOPT_NOPROGRESS, 0L);
  set(CURLOPT_XFERINFOFUNCTION, &ask_whether_to_end);
  set(CURLOPT_XFERINFODATA, &options);
  set(CURLOPT_ERRORBUFFER, why);
  set(CURLOPT_QUICK_EXIT, 1L);  // does not wait for name servers
  if (here) set(CURLOPT_NOPROXY, "*");
  if (!options.bearer_token.empty()) {
    set(CURLOPT_HTTPAUTH, CURLAUTH_BEARER);
    set(CURLOPT_XOAUTH2_BEARER, options.bearer_token.c_str());
  }
  if (!options.authorities.empty()) {
    set(CURLOPT_CAINFO, options.authorities.c_str());
    set(CURLOPT_CAPATH, static_cast<const char*>(nullptr));  // these alone
  } else if (const std::string file = system_ca_file(); !file.empty()) {
    set(CURLOPT_CAINFO, file.c_str());
  }
  const CURLcode result = curl_easy_perform(curl.get());
  if (result == CURLE_OK) return text;
  if (result == CURLE_WRITE_ERROR)
    return fail(ErrorCode::kBadArgument,
                mask_secrets(options.url) + ": the response is larger than 1 MiB",
                "Specify the URL of the identity provider's key set (JWKS).");
  return fail(ErrorCode::kUnreachable,
              mask_secrets(options.url) + ": " + (*why != '\0' ? why : curl_easy_strerror(result)));
}

bool is_listening(const net::Address& address) {
  const std::unique_ptr<CURL, decltype(&curl_easy_cleanup)> curl(curl_easy_init(),
                                                                 &curl_easy_cleanup);
  if (curl == nullptr) return false;
  const std::string url = "http://" + address.text();
  curl_easy_setopt(curl.get(), CURLOPT_URL, url.c_str());
  curl_easy_setopt(curl.get(), CURLOPT_CONNECT_ONLY, 1L);
  curl_easy_setopt(curl.get(), CURLOPT_NOSIGNAL, 1L);
  curl_easy_setopt(curl.get(), CURLOPT_NOPROXY, "*");
  curl_easy_setopt(curl.get(), CURLOPT_CONNECTTIMEOUT_MS, 500L);
  return curl_easy_perform(curl.get()) == CURLE_OK;
}

}  // namespace andyx::server
