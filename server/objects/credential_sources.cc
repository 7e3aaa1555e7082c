#include "server/objects/credential_sources.h"

#include <fmt/core.h>

#include <ctime>
#include <fstream>
#include <nlohmann/json.hpp>
#include <sstream>

#include "protocol/base/escaped_text.h"
#include "protocol/base/try.h"
#include "protocol/text/encodings.h"
#include "server/objects/s3_location.h"
#include "server/objects/signature.h"
#include "server/objects/store_support.h"
#include "server/objects/xml.h"

namespace andyx::server::objects {
namespace {

constexpr std::streamsize kMaxFileBytes = 256 << 10;
constexpr std::uint64_t kSourceStallMs = 5'000;

std::string trim(const std::string& text) {
  const auto first = text.find_first_not_of(" \t\r\n");
  return first == std::string::npos
             ? ""
             : text.substr(first, text.find_last_not_of(" \t\r\n") - first + 1);
}

Result<std::string> read_text(const std::string& path) {
  std::string text(kMaxFileBytes, '\0');
  std::ifstream file(path);
  if (file.read(text.data(), kMaxFileBytes)) return unavailable(path + " is too large");
  if (!file.eof())
    return unavailable(
        fmt::format("cannot read {}: {}", path, std::generic_category().message(errno)));
  text.resize(file.gcount());
  return trim(text);
}

Result<Credentials> from_profile(const std::string& path) {
  const auto text = read_text(path);
  ANDYX_TRY(text);
  const std::string profile = variable("AWS_PROFILE", "default");
  std::istringstream lines(*text);
  net::HttpFields values;
  std::string section;
  for (std::string line; std::getline(lines, line);) {
    line = trim(line);
    if (line.starts_with('['))
      section = trim(line.substr(1, line.find(']') - 1));
    else if (const auto equals = line.find('=');
             equals != std::string::npos && (section == profile || section == "profile " + profile))
      values[trim(line.substr(0, equals))] = trim(line.substr(equals + 1));
  }
  if (!values.contains("aws_access_key_id"))
    return unavailable(fmt::format("the section [{}] has no aws_access_key_id", profile));
  return Credentials{values["aws_access_key_id"], values["aws_secret_access_key"],
                     values["aws_session_token"]};
}

Result<std::string> request_text(net::HttpClient& http, net::HttpRequest request) {
  request.stall_ms = kSourceStallMs;
  if (const auto url = net::Url::parse(request.url); url && url->is_loopback())
    request.bypass_proxy = true;
  const auto response = http.send(request);
  if (!response) return unavailable(response.error().message);
  if (response->succeeded()) return trim(std::string(response->text()));
  const auto code = parse_xml(response->text()).get("ErrorResponse.Error.Code", "").substr(0, 64);
  return unavailable(trim(fmt::format("HTTP {} {}", response->status, escape_field(code))));
}

// `field` returns a value of the response by its name.
Result<Credentials> temporary_credentials(const auto& field, const char* token_name) {
  Credentials credentials{field("AccessKeyId"), field("SecretAccessKey"), field(token_name)};
  if (const std::string expiry = field("Expiration"); !expiry.empty()) {
    std::tm time{}, zone{};
    const char* rest = ::strptime(expiry.c_str(), "%Y-%m-%dT%H:%M:%S", &time);
    if (rest == nullptr) return unavailable("the response has an invalid expiration time");
    ::strptime(rest + std::strspn(rest, ".0123456789"), "%z", &zone);
    credentials.expiry_s = ::timegm(&time) - zone.tm_gmtoff;
  }
  return credentials;
}

Result<Credentials> from_json(const Result<std::string>& text) {
  ANDYX_TRY(text);
  const auto json = nlohmann::json::parse(*text, nullptr, false);
  const auto field = [&](const char* name) {
    return json.contains(name) && json[name].is_string() ? json[name].get<std::string>() : "";
  };
  return temporary_credentials(field, "Token");
}

Result<Credentials> from_web_identity(const ObjectStoreConfig& config, const std::string& region,
                                      net::HttpClient& http) {
  const auto token = read_text(variable("AWS_WEB_IDENTITY_TOKEN_FILE"));
  ANDYX_TRY(token);
  net::HttpFields form{{"Action", "AssumeRoleWithWebIdentity"},
                       {"RoleSessionName", variable("AWS_ROLE_SESSION_NAME", "andyx")},
                       {"Version", "2011-06-15"},
                       {"WebIdentityToken", *token}};
  if (const auto role = variable("AWS_ROLE_ARN"); !role.empty()) form["RoleArn"] = role;
  const std::string encoded = encode_query(form);
  const auto body =
      SharedBytes::copy_of({reinterpret_cast<const std::uint8_t*>(encoded.data()), encoded.size()});
  net::HttpRequest request{"POST", variable("AWS_ENDPOINT_URL_STS", variable("AWS_ENDPOINT_URL"))};
  request.headers["content-type"] = "application/x-www-form-urlencoded";
  request.body = {&body, 1};
  if (request.url.empty())
    request.url = amazon_endpoint("sts", region);
  else
    request.ca_file = config.ca_file;
  const auto text = request_text(http, request);
  ANDYX_TRY(text);
  const Xml xml = parse_xml(*text);
  const std::string path =
      "AssumeRoleWithWebIdentityResponse.AssumeRoleWithWebIdentityResult.Credentials.";
  return temporary_credentials([&](const char* name) { return trim(xml.get(path + name, "")); },
                               "SessionToken");
}

Result<Credentials> from_container(const std::string& address, net::HttpClient& http) {
  const auto url = net::Url::parse(address);
  if (!url || !(url->scheme == "https" || url->is_loopback() || url->host == "169.254.170.2" ||
                url->host == "169.254.170.23" || url->host == "[fd00:ec2::23]"))
    return unavailable("its URL must use HTTPS, loopback or the address of the ECS or EKS agent");
  const auto file = variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
  const auto token = file.empty() ? variable("AWS_CONTAINER_AUTHORIZATION_TOKEN") : read_text(file);
  ANDYX_TRY(token);
  net::HttpRequest request{.url = address, .bypass_proxy = true};
  if (!token->empty()) request.headers["authorization"] = *token;
  return from_json(request_text(http, request));
}

Result<Credentials> from_instance(net::HttpClient& http) {
  if (variable("AWS_EC2_METADATA_DISABLED") == "true")
    return unavailable("AWS_EC2_METADATA_DISABLED is set");
  const bool ipv6 = variable("AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE") == "IPv6";
  auto base = variable("AWS_EC2_METADATA_SERVICE_ENDPOINT",
                       ipv6 ? "http://[fd00:ec2::254]" : "http://169.254.169.254");
  if (base.ends_with('/')) base.pop_back();
  net::HttpRequest request{
      .method = "PUT", .url = base + "/latest/api/token", .bypass_proxy = true};
  request.headers["x-aws-ec2-metadata-token-ttl-seconds"] = "60";
  const auto token = request_text(http, request);
  ANDYX_TRY(token);
  request.method = "GET";
  request.url = base + "/latest/meta-data/iam/security-credentials/";
  request.headers = {{"x-aws-ec2-metadata-token", *token}};
  const auto role = request_text(http, request);
  ANDYX_TRY(role);
  request.url += uri_encode(*role, "+=,@");
  return from_json(request_text(http, request));
}

Result<Credentials> with_source(Result<Credentials> loaded, const std::string& source,
                                const char* remedy) {
  if (loaded && (loaded->key_id.empty() || loaded->secret.empty()))
    loaded = unavailable("the access key or the secret key is missing");
  if (!loaded)
    return refusal(fmt::format("cannot get the object store's credentials from {}: {}", source,
                               loaded.error().message),
                   remedy);
  loaded->source = source;
  return loaded;
}

}  // namespace

Result<Credentials> load_credentials(const ObjectStoreConfig& config, const std::string& region,
                                     net::HttpClient& http) {
  constexpr const char* kFileRemedy =
      "Set --object-store-credentials-file to a readable file with aws_access_key_id and aws_secret_access_key in the section [default], or in that of AWS_PROFILE.";
  if (!config.credentials_file.empty())
    return with_source(from_profile(config.credentials_file), config.credentials_file, kFileRemedy);
  if (const auto id = trim(variable("AWS_ACCESS_KEY_ID")); !id.empty())
    return with_source(Credentials{id, trim(variable("AWS_SECRET_ACCESS_KEY")),
                                   trim(variable("AWS_SESSION_TOKEN"))},
                       "the AWS_* variables",
                       "Set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.");
  const std::string folder = variable("HOME") + "/.aws/";
  for (const auto& path : {variable("AWS_SHARED_CREDENTIALS_FILE", folder + "credentials"),
                           variable("AWS_CONFIG_FILE", folder + "config")})
    if (const auto profile = from_profile(path)) return with_source(profile, path, kFileRemedy);
  if (const auto profile = variable("AWS_PROFILE"); !profile.empty())
    return with_source(Credentials{}, "the profile " + profile, kFileRemedy);
  if (!variable("AWS_WEB_IDENTITY_TOKEN_FILE").empty())
    return with_source(
        from_web_identity(config, region, http), "web identity",
        "Check AWS_WEB_IDENTITY_TOKEN_FILE, AWS_ROLE_ARN and the role's trust policy. A store other than Amazon S3 also needs AWS_ENDPOINT_URL_STS.");
  const auto relative = variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
  const auto container = relative.empty() ? variable("AWS_CONTAINER_CREDENTIALS_FULL_URI")
                                          : "http://169.254.170.2" + relative;
  if (!container.empty())
    return with_source(from_container(container, http), "the container endpoint",
                       "Check the AWS_CONTAINER_* variables and the role of the task or pod.");
  if (config.instance_role)
    return with_source(
        from_instance(http), "the instance role",
        "--object-store-instance-role needs an instance with a role and IMDSv2. In a container, the metadata hop limit must be at least 2.");
  return refusal(
      "there are no credentials for the object store",
      "Specify --object-store-credentials-file, set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or use --object-store-instance-role on EC2.");
}

}  // namespace andyx::server::objects
