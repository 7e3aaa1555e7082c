#include "protocol/http/url.h"

#include <curl/curl.h>

#include <memory>

#include "protocol/net/tcp.h"

namespace andyx::net {
namespace {

using UrlHandle = std::unique_ptr<CURLU, decltype(&curl_url_cleanup)>;

// Returns null if `text` is invalid.
UrlHandle parse_url(const std::string& text, unsigned flags = 0) {
  UrlHandle url(curl_url(), &curl_url_cleanup);
  if (curl_url_set(url.get(), CURLUPART_URL, text.c_str(), flags) != CURLUE_OK) url.reset();
  return url;
}

// Returns an empty string if the part is missing.
std::string part_of(const UrlHandle& url, CURLUPart part, unsigned flags = 0) {
  char* value = nullptr;
  std::string copy = curl_url_get(url.get(), part, &value, flags) == CURLUE_OK ? value : "";
  curl_free(value);
  return copy;
}

}  // namespace

std::optional<Url> Url::parse(const std::string& text) {
  const UrlHandle url = parse_url(text, CURLU_DISALLOW_USER);
  if (!url || (!text.starts_with("http://") && !text.starts_with("https://"))) return std::nullopt;
  return Url{part_of(url, CURLUPART_SCHEME), part_of(url, CURLUPART_HOST),
             part_of(url, CURLUPART_PORT, CURLU_NO_DEFAULT_PORT), part_of(url, CURLUPART_PATH)};
}

bool Url::is_loopback() const { return host == "[::1]" || net::is_loopback({host, 0}); }

std::optional<UrlWithLogin> UrlWithLogin::parse(const std::string& text) {
  const UrlHandle url = parse_url(text);
  if (!url) return std::nullopt;
  UrlWithLogin parts{part_of(url, CURLUPART_SCHEME), part_of(url, CURLUPART_HOST),
                     part_of(url, CURLUPART_USER, CURLU_URLDECODE),
                     part_of(url, CURLUPART_PASSWORD, CURLU_URLDECODE)};
  curl_url_set(url.get(), CURLUPART_USER, nullptr, 0);
  curl_url_set(url.get(), CURLUPART_PASSWORD, nullptr, 0);
  parts.without_login = part_of(url, CURLUPART_URL);
  return parts;
}

bool same_origin(const std::string& url, const std::string& other) {
  const UrlHandle first = parse_url(url), second = parse_url(other);
  const auto same = [&](CURLUPart part) {
    const std::string value = part_of(first, part, CURLU_DEFAULT_PORT);
    return !value.empty() &&
           curl_strequal(value.c_str(), part_of(second, part, CURLU_DEFAULT_PORT).c_str()) != 0;
  };
  return first && second && same(CURLUPART_SCHEME) && same(CURLUPART_HOST) && same(CURLUPART_PORT);
}

}  // namespace andyx::net
