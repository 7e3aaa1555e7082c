#include "server/objects/signature.h"

#include <fmt/core.h>
#include <openssl/err.h>
#include <openssl/evp.h>

#include <ctime>

#include "protocol/auth/crypto.h"
#include "protocol/text/encodings.h"

namespace andyx::server::objects {
namespace {

// Returns an empty string if the algorithm is disabled, as MD5 is in FIPS mode.
std::string digest(const EVP_MD* algorithm, std::span<const SharedBytes> parts) {
  const std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)> context(EVP_MD_CTX_new(),
                                                                        &EVP_MD_CTX_free);
  if (!context || EVP_DigestInit_ex(context.get(), algorithm, nullptr) != 1) {
    ERR_clear_error();
    return {};
  }
  for (const SharedBytes& part : parts) EVP_DigestUpdate(context.get(), part.data(), part.size());
  std::string bytes(EVP_MD_get_size(algorithm), '\0');
  EVP_DigestFinal_ex(context.get(), reinterpret_cast<unsigned char*>(bytes.data()), nullptr);
  return bytes;
}

}  // namespace

std::string encode_query(const net::HttpFields& parameters) {
  std::string query;
  for (const auto& [name, value] : parameters)
    query += fmt::format("{}{}={}", query.empty() ? "" : "&", name, uri_encode(value));
  return query;
}

net::HttpFields digest_headers(std::span<const SharedBytes> parts) {
  net::HttpFields headers{{"x-amz-content-sha256", to_hex(digest(EVP_sha256(), parts))}};
  if (parts.empty()) return headers;
  if (const auto md5 = digest(EVP_md5(), parts); !md5.empty())
    headers["content-md5"] = to_base64(md5);
  return headers;
}

net::HttpFields sign(const SignedRequest& request, net::HttpFields headers,
                     const Credentials& credentials) {
  std::tm utc{};
  char timestamp[32] = "";
  std::strftime(timestamp, sizeof timestamp, "%Y%m%dT%H%M%SZ", ::gmtime_r(&request.time_s, &utc));
  const std::string_view date(timestamp, 8);
  headers["x-amz-date"] = timestamp;
  if (!credentials.token.empty()) headers["x-amz-security-token"] = credentials.token;

  std::string names, lines;
  for (const auto& [name, value] : headers) {
    names += (names.empty() ? "" : ";") + name;
    lines += fmt::format("{}:{}\n", name, value);
  }
  const auto canonical =
      fmt::format("{}\n{}\n{}\n{}\n{}\n{}", request.method, request.path, request.query, lines,
                  names, headers.at("x-amz-content-sha256"));
  const auto scope = fmt::format("{}/{}/{}/aws4_request", date, request.region, request.service);
  const auto text = fmt::format("AWS4-HMAC-SHA256\n{}\n{}\n{}", timestamp, scope,
                                to_hex(auth::sha256(canonical)));
  std::string key = "AWS4" + credentials.secret;
  for (const auto step : std::initializer_list<std::string_view>{date, request.region,
                                                                 request.service, "aws4_request"})
    key = auth::hmac_sha256(key, step);
  headers["authorization"] =
      fmt::format("AWS4-HMAC-SHA256 Credential={}/{}, SignedHeaders={}, Signature={}",
                  credentials.key_id, scope, names, to_hex(auth::hmac_sha256(key, text)));
  return headers;
}

std::string signature_of(const net::HttpFields& headers) {
  const std::string& value = headers.at("authorization");
  return value.substr(value.rfind('=') + 1);
}

}  // namespace andyx::server::objects
