#include "server/objects/credential_chain.h"

#include <fmt/core.h>

#include <functional>

#include "protocol/base/try.h"
#include "server/objects/aws_profiles.h"
#include "server/objects/patient_store.h"
#include "server/objects/store_support.h"

namespace andyx::server::objects {
namespace {

constexpr int kMaxChainedRoles = 8;
constexpr const char* kFileRemedy =
    "Set --object-store-credentials-file to a readable file with aws_access_key_id and aws_secret_access_key in the section [default], or in that of AWS_PROFILE.";

struct Source {
  std::string name;
  const char* remedy = "";
  std::function<Result<Credentials>()> request;
  bool needs_sts = false;

  // Puts the source into the credentials or into the error.
  Result<Credentials> load() const {
    Result<Credentials> loaded = request();
    if (loaded && (loaded->key_id.empty() || loaded->secret.empty()))
      loaded = refusal("the access key or the secret key is missing");
    if (loaded) {
      loaded->source = name;
      return loaded;
    }
    Error& error = loaded.error();
    error.message = fmt::format("{}: {}", name, error.message);
    if (error.specific_remedy.empty()) error.specific_remedy = remedy;
    return loaded;
  }
};
using OptionalSource = std::optional<Source>;

Source unusable_source(std::string name, std::string problem, const char* remedy) {
  return {std::move(name), remedy,
          [problem = std::move(problem)]() -> Result<Credentials> { return refusal(problem); }};
}

// Finds the sources that are configured, without using them. It must outlive them.
class SourceFinder {
 public:
  SourceFinder(const ObjectStoreConfig& config, const S3Location& location, net::HttpClient& http)
      : config_(config), location_(location), http_(http) {}

  Result<Profile> profile_named(const std::string& name) const {
    if (has_own_file()) return read_profile(config_.credentials_file, name);
    return read_shared_profile(name);
  }

  OptionalSource first(const Profile& profile) const {
    if (!has_own_file()) {
      if (auto source = variables()) return source;
      if (!profile.values.contains("role_arn") ||
          profile.values.contains("web_identity_token_file"))
        if (auto source = web_identity(profile)) return source;
    }
    if (auto source = of_profile(profile, 0)) return source;
    if (has_own_file())
      return unusable_source(config_.credentials_file,
                             fmt::format("the section [{}] has no aws_access_key_id", profile.name),
                             kFileRemedy);
    if (!profile.exists() && !variable("AWS_PROFILE").empty())
      return unusable_source("the profile " + profile.name, "it does not exist", kFileRemedy);
    return of_machine();
  }

 private:
  bool has_own_file() const { return !config_.credentials_file.empty(); }

  static OptionalSource variables() {
    const Credentials given{trim(variable("AWS_ACCESS_KEY_ID")),
                            trim(variable("AWS_SECRET_ACCESS_KEY")),
                            trim(variable("AWS_SESSION_TOKEN"))};
    if (given.key_id.empty()) return std::nullopt;
    return Source{"the AWS_* variables", "Set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.",
                  [given]() -> Result<Credentials> { return given; }};
  }

  static OptionalSource keys(const Profile& profile) {
    const Credentials given{profile.get("aws_access_key_id"), profile.get("aws_secret_access_key"),
                            profile.get("aws_session_token")};
    if (given.key_id.empty()) return std::nullopt;
    return Source{profile.file, kFileRemedy, [given]() -> Result<Credentials> { return given; }};
  }

  OptionalSource web_identity(const Profile& profile) const {
    if (variable("AWS_WEB_IDENTITY_TOKEN_FILE").empty()) return std::nullopt;
    const Role role{profile.setting("AWS_ROLE_ARN", "role_arn"),
                    profile.setting("AWS_ROLE_SESSION_NAME", "role_session_name")};
    return Source{
        "web identity",
        "Check AWS_WEB_IDENTITY_TOKEN_FILE, AWS_ROLE_ARN and the role's trust policy. A store other than Amazon S3 also needs AWS_ENDPOINT_URL_STS.",
        [this, role] {
          return from_web_identity(variable("AWS_WEB_IDENTITY_TOKEN_FILE"), role, location_, http_);
        },
        true};
  }

  OptionalSource container() const {
    if (container_endpoint().empty()) return std::nullopt;
    return Source{"the container endpoint",
                  "Check the AWS_CONTAINER_* variables and the role of the task or pod.",
                  [this] { return from_container(http_); }};
  }

  OptionalSource instance() const {
    if (!config_.instance_role) return std::nullopt;
    return Source{
        "the instance role",
        "--object-store-instance-role needs an instance with a role and IMDSv2. In a container, the metadata hop limit must be at least 2.",
        [this] { return from_instance(http_); }};
  }

  OptionalSource of_machine() const {
    if (auto source = container()) return source;
    return instance();
  }

  // `depth` is the number of roles that wait for these credentials. The keys of such a profile come
  // before its role, so that a profile can be its own source_profile.
  OptionalSource of_profile(const Profile& profile, int depth) const {
    const auto has = [&](const char* key) { return profile.values.contains(key); };
    if (has("role_arn") && (depth == 0 || !has("aws_access_key_id")))
      return Source{
          "the role of the profile " + profile.name,
          "Check the profile's role_arn and the role's trust policy. A store other than Amazon S3 also needs AWS_ENDPOINT_URL_STS.",
          [this, profile, depth] { return assume_role(profile, depth); }, true};
    for (const char* key : {"sso_session", "sso_start_url", "login_session"})
      if (has(key))
        return unusable_source(
            "the profile " + profile.name, fmt::format("{} is not supported", key),
            "Use a profile with keys, role_arn or credential_process. The latter can run aws configure export-credentials for another profile.");
    if (auto source = keys(profile)) return source;
    if (!has("credential_process")) return std::nullopt;
    return Source{"the credential_process of the profile " + profile.name,
                  "Run the command as the server's user, and check that it prints credentials.",
                  [this, command = profile.get("credential_process")] {
                    return from_process(command, http_);
                  }};
  }

  Result<Credentials> assume_role(const Profile& profile, int depth) const {
    const Role role{profile.get("role_arn"), profile.get("role_session_name"),
                    profile.get("external_id"), profile.get("duration_seconds")};
    if (const auto token_file = profile.get("web_identity_token_file"); !token_file.empty())
      return from_web_identity(token_file, role, location_, http_);
    if (profile.values.contains("mfa_serial"))
      return refusal("mfa_serial is not supported", "Use a role that requires no MFA code.");
    const auto source = caller_of_role(profile, depth);
    ANDYX_TRY(source);
    const auto caller = source->load();
    ANDYX_TRY(caller);
    return from_assumed_role(*caller, role, location_, http_);
  }

  Result<Source> caller_of_role(const Profile& profile, int depth) const {
    const std::string name = profile.get("source_profile"), kind = profile.get("credential_source");
    if (name.empty() == kind.empty())
      return refusal("role_arn needs either source_profile or credential_source",
                     "Add one of them to the profile, or remove role_arn.");
    if (!kind.empty()) {
      OptionalSource source;
      if (kind == "Environment") source = variables();
      if (kind == "EcsContainer") source = container();
      if (kind == "Ec2InstanceMetadata") source = instance();
      if (source) return *source;
      return refusal(
          fmt::format("the credential_source {} is unknown or not configured", kind),
          "Specify Environment or EcsContainer with their AWS_* variables, or Ec2InstanceMetadata with --object-store-instance-role.");
    }
    if (depth == kMaxChainedRoles)
      return refusal("the chain of profiles is a loop, or too long", "Correct source_profile.");
    const auto other = profile_named(name);
    ANDYX_TRY(other);
    if (auto source = of_profile(*other, depth + 1)) return *source;
    return refusal(fmt::format("the source_profile {} has no credentials", name),
                   "Correct source_profile.");
  }

  const ObjectStoreConfig& config_;
  const S3Location& location_;
  net::HttpClient& http_;
};

Result<Credentials> explained(Result<Credentials> loaded) {
  if (!loaded) loaded.error().message.insert(0, "cannot get the object store's credentials from ");
  return loaded;
}

}  // namespace

Result<Credentials> CredentialChain::load() const {
  const SourceFinder finder(config_, location_, http_);
  const auto profile = finder.profile_named(selected_profile());
  if (!profile)
    return explained(
        unusable_source(config_.credentials_file, profile.error().message, kFileRemedy).load());
  const OptionalSource first = finder.first(*profile);
  if (!first)
    return refusal(
        "there are no credentials for the object store",
        "Specify --object-store-credentials-file, set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or use --object-store-instance-role on EC2.");
  // Another store cannot verify Amazon's credentials, and must not receive its session tokens.
  if (first->needs_sts && !location_.is_amazon && !location_.has_own_sts)
    return explained(
        unusable_source(
            first->name, "a store other than Amazon S3 needs AWS_ENDPOINT_URL_STS",
            "Set AWS_ENDPOINT_URL_STS to the store's STS endpoint, or specify its keys with --object-store-credentials-file.")
            .load());
  return explained(first->load());
}

}  // namespace andyx::server::objects
