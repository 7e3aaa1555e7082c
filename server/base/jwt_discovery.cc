#include "server/base/jwt_discovery.h"

#include <utility>

#include "protocol/auth/secret_file.h"
#include "protocol/base/secret_text.h"
#include "protocol/http/url.h"
#include "server/base/config.h"
#include "server/base/fetch.h"
#include "server/base/jwt_json.h"

namespace andyx::server {

std::string discovery_url(std::string issuer) {
  if (issuer.ends_with('/')) issuer.pop_back();
  return issuer + "/.well-known/openid-configuration";
}

Result<std::string> fetch_key_set(const std::string& url, const JwtOptions& options,
                                  const std::function<bool()>& gives_up) {
  FetchOptions request{.url = url, .authorities = options.authorities, .gives_up = gives_up};
  if (!options.token_file.empty()) {
    auto token = auth::read_secret_file(options.token_file);
    if (!token) return token;
    request.bearer_token = std::move(*token);
  }
  auto text = fetch(request);
  if (!text) return text;
  const auto document = nlohmann::json::parse(*text, nullptr, false);
  if (document.contains("keys") || !document.contains("jwks_uri")) return text;

  // Section 4.3: the document of another issuer must not be used.
  if (const std::string issuer = string_member(document, "issuer"); issuer != options.issuer)
    return fail(ErrorCode::kBadArgument,
                mask_secrets(url) + ": the discovery document is for the issuer '" + issuer +
                    "', but --jwt-issuer is '" + options.issuer + "'");
  request.url = string_member(document, "jwks_uri");
  if (url.starts_with("https://") && !request.url.starts_with("https://"))
    return fail(ErrorCode::kBadArgument, mask_secrets(url) + ": its jwks_uri, '" +
                                             mask_secrets(request.url) +
                                             "', is not an https:// URL");
  // Kubernetes reports itself under another host name. With --jwt-ca, only servers that this CA has
  // certified can receive the token.
  if (request.bearer_token.empty() || !options.authorities.empty() ||
      net::same_origin(url, request.url))
    return fetch(request);
  request.bearer_token.clear();
  auto keys = fetch(request);
  if (!keys)
    keys.error().message +=
        " (the token in --jwt-keys-token-file is sent to another host or port only if --jwt-ca is set)";
  return keys;
}

}  // namespace andyx::server
