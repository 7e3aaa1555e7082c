#include "tools/cli/schema/remote_registry.h"

#include <fmt/format.h>

#include <chrono>
#include <cstdlib>
#include <memory>
#include <thread>

#include "protocol/auth/secret_file.h"
#include "protocol/base/try.h"
#include "protocol/http/http_client.h"
#include "protocol/http/url.h"
#include "tools/common/credentials.h"

namespace andyx::cli {
namespace remote {
namespace {

constexpr std::size_t kMaxResponseBytes = std::size_t{32} << 20U;
constexpr int kMaxAttempts = 5;
constexpr std::chrono::milliseconds kFirstRetryDelay{200};

Result<net::UrlWithLogin> parse_address(const std::string& text) {
  auto address = net::UrlWithLogin::parse(text);
  // A remaining @ can follow a password that contains a slash.
  if (!address || (address->scheme != "http" && address->scheme != "https") ||
      address->without_login.find_first_of("@?#") != std::string::npos) {
    return fail(
        ErrorCode::kIo, "--from is not the URL of a registry",
        "Use http://HOST:PORT or https://HOST:PORT, with an optional path. Pass credentials with --from-user and --from-password-file.");
  }
  while (address->without_login.ends_with('/')) address->without_login.pop_back();
  return std::move(*address);
}

Status complete_login(net::UrlWithLogin& address, const RemoteOptions& options) {
  const auto inherit = [](std::string& value, const char* name) {
    if (const char* found = std::getenv(name); found != nullptr && value.empty()) value = found;
  };
  if (!options.user.empty()) address.user = options.user;
  inherit(address.user, "SCHEMA_REGISTRY_USER");
  inherit(address.password, "SCHEMA_REGISTRY_PASSWORD");
  if (address.user.empty()) {
    if (options.password_file.empty()) return {};
    return fail(ErrorCode::kIo, "--from-password-file requires a user", "Pass --from-user.");
  }
  if (options.password_file.empty() && !address.password.empty()) return {};
  const auto password = options.password_file.empty()
                            ? tools::ask_secret("Password for the source registry")
                            : auth::read_secret_file(options.password_file);
  // The error could quote a password that was passed instead of a file name.
  if (!password)
    return fail(ErrorCode::kIo, "cannot read a password for the source registry",
                "Pass a readable file with --from-password-file, or set SCHEMA_REGISTRY_PASSWORD.");
  address.password = *password;
  return {};
}

Result<client::RegistryResponse> fetch(net::HttpClient& http, const net::HttpRequest& request) {
  long status = 0;
  for (int attempt = 0; attempt < kMaxAttempts; ++attempt) {
    if (attempt > 0) std::this_thread::sleep_for(kFirstRetryDelay * (1 << (attempt - 1)));
    const auto response = http.send(request);
    if (!response) {
      return fail(ErrorCode::kIo,
                  fmt::format("cannot read {}: {}", request.url, response.error().summary),
                  "Check --from, --from-ca and --timeout, and repeat the import.");
    }
    status = response->status;
    if (status == 200) return client::RegistryResponse{200, std::string(response->text())};
    if (status != 429 && status < 502) break;
  }
  // The body of an error is not shown, because a proxy could repeat the credentials in it.
  const std::string message = fmt::format("{} responded with status {}", request.url, status);
  if (status == 401 || status == 403)
    return fail(
        ErrorCode::kUnauthorized, message,
        "Pass credentials that may read the source with --from-user and --from-password-file.",
        ErrorCause::kExternalSystem);
  if (status < 400)
    return fail(ErrorCode::kIo, message, "Redirects are not followed, so pass the final URL.");
  if (status == 429 || status >= 502)
    return fail(ErrorCode::kIo, message, "Repeat the import when the source is available.");
  return fail(status == 404 ? ErrorCode::kUnknownSchema : ErrorCode::kBadArgument, message,
              "Check that --from is the URL of a schema registry.");
}

}  // namespace
}  // namespace remote

Result<Registry> open_remote_registry(const RemoteOptions& options, std::uint32_t timeout_ms) {
  auto address = remote::parse_address(options.url);
  ANDYX_TRY(address);
  ANDYX_TRY(remote::complete_login(*address, options));
  const std::string& host = address->host;
  const net::HttpRequest base{
      .url = address->without_login,
      .max_bytes = remote::kMaxResponseBytes,
      .max_error_bytes = remote::kMaxResponseBytes,
      .timeout_ms = timeout_ms,
      .ca_file = options.ca_file,
      .bypass_proxy = host == "localhost" || host == "127.0.0.1" || host == "[::1]",
      .user = address->user,
      .password = address->password,
      .user_agent = "andyx-cli",
      .allows_http2 = true,
      .keeps_dot_segments = true};  // A subject can be called "..".
  return Registry([http = std::make_shared<net::HttpClient>(), base](
                      const std::string&, const std::string& target, const std::string&) {
    net::HttpRequest request = base;
    request.url += target;
    return remote::fetch(*http, request);
  });
}

}  // namespace andyx::cli
