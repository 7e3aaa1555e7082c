// Users and tokens.
#include <algorithm>

#include "protocol/base/limits.h"
#include "server/core/metadata/apply_commands.h"
#include "server/core/metadata/client_quotas.h"
#include "server/core/metadata/external_name.h"
#include "server/core/metadata/replay_rules.h"

namespace andyx::server {
namespace {

Status check_bytes(std::string_view what, std::string_view text, std::size_t most) {
  if (text.size() <= most) return {};
  return fail(ErrorCode::kBadArgument,
              std::string(what) + " must be at most " + std::to_string(most) +
                  " bytes long, but has " + std::to_string(text.size()),
              "Specify a shorter value.");
}

struct Mechanism {
  std::string_view name;
  std::size_t key_bytes;
};
constexpr Mechanism kScramSha256{"SCRAM-SHA-256", 32}, kScramSha512{"SCRAM-SHA-512", 64};

Status check_verifier(const auth::Verifier& verifier, const Mechanism& mechanism) {
  if (verifier == auth::Verifier{}) return {};
  if (verifier.iterations >= auth::kIterations && verifier.iterations <= auth::kMostIterations &&
      verifier.salt.size() >= 8 && verifier.salt.size() <= 64 &&
      verifier.stored_key.size() == mechanism.key_bytes &&
      verifier.server_key.size() == mechanism.key_bytes)
    return {};
  return fail(ErrorCode::kBadArgument,
              "the credential is not a valid " + std::string(mechanism.name) + " verifier",
              "Specify a salt of 8 to 64 bytes, " + std::to_string(auth::kIterations) + " to " +
                  std::to_string(auth::kMostIterations) + " iterations and two keys of " +
                  std::to_string(mechanism.key_bytes) + " bytes each.");
}

Status check_verifiers(const auth::Verifier& sha256, const auth::Verifier& sha512) {
  if (sha256 == auth::Verifier{} && sha512 != auth::Verifier{})
    return fail(ErrorCode::kBadArgument,
                "a SCRAM-SHA-512 verifier was specified without a SCRAM-SHA-256 verifier",
                "Specify both verifiers of the password.");
  if (auto good = check_verifier(sha256, kScramSha256); !good) return good;
  return check_verifier(sha512, kScramSha512);
}

auth::Verifier if_supported(const Image& image, const auth::Verifier& sha512) {
  return follows_rule(image, ReplayRule::kUsersHaveSha512Verifiers) ? sha512 : auth::Verifier{};
}

// Checks the name of a user or token. Only a user without a password can have any name that a
// certificate or an identity provider chooses.
Status check_name_of(const IdentitySpec& spec) {
  Status simple = check_identity_name(spec.name);
  if (simple || spec.token || spec.verifier.iterations != 0) return simple;
  return check_external_name(spec.name);
}

Status check_namespace_of(const IdentitySpec& spec) {
  if (spec.kafka_namespace.empty()) return {};
  return check_namespace(spec.kafka_namespace);
}

Status check_grants(const Grants& grants) {
  if (auto good = check_grant_count(grants); !good) return good;
  for (const Grant& grant : grants) {
    if (auto good = check_place(grant.place); !good) return good;
    if (grant.roles == role::kPlaceholder) continue;
    if ((grant.roles & ~(role::kAll | role::kMonitor | role::kRemoved)) != 0)
      return fail(ErrorCode::kBadArgument, "a grant contains an unknown role",
                  "Specify a sum of 1 (admin), 2 (produce), 4 (consume) and 8 (monitor).");
  }
  return {};
}

Outcome unknown_identity(std::string_view name) {
  return refused(
      ErrorCode::kUnknownIdentity,
      "there is no user or token named " + std::string(name.substr(0, kMaxExternalNameBytes)));
}

// Whoever decided on it has looked at its rights.
Outcome changed_meanwhile(std::string_view name) {
  return refused(ErrorCode::kOverloaded,
                 std::string(name) + " was modified concurrently by another request", "Try again.");
}

void put_identity(Image& image, TimeUs created_us, IdentitySpec spec) {
  image.identities.put(std::make_shared<const Identity>(Identity{created_us, std::move(spec)}));
}

}  // namespace

Outcome CreateIdentityCommand::apply(Image& image, TimeUs time_us) const {
  const auth::Verifier sha512 = if_supported(image, spec.verifier_sha512);
  for (const Status& good :
       {check_name_of(spec), check_verifiers(spec.verifier, sha512), check_grants(spec.grants),
        check_namespace_of(spec),
        check_bytes("the description", spec.description, limits::kMaxDescriptionBytes),
        check_bytes("the producer name", spec.producer, limits::kMaxNameBytes),
        check_bytes("the subscription name", spec.subscription, limits::kMaxNameBytes)}) {
    if (!good) return {.status = good};
  }
  if (spec.expires_us != 0 && spec.expires_us <= time_us)
    return refused(ErrorCode::kBadArgument,
                   spec.name + " cannot be created with an expiry time in the past",
                   "Specify an expiry time in the future, or none.");
  if (image.identities.find(std::string_view(spec.name)))
    return refused(ErrorCode::kIdentityExists,
                   "a user or token named " + spec.name + " already exists");
  if (image.identities.size() >= limits::kMaxIdentities)
    return refused(ErrorCode::kLimitReached,
                   "the cluster has reached its limit of " +
                       std::to_string(image.identities.size()) + " users and tokens",
                   "Delete users or tokens that are no longer needed.");
  IdentitySpec made = spec;
  made.verifier_sha512 = sha512;
  made.grants = changed_grants({}, spec.grants);
  adopt_client_quotas(image, made);
  put_identity(image, time_us, std::move(made));
  return {};
}

Outcome AlterIdentityCommand::apply(Image& image, TimeUs) const {
  const auto found = image.identities.find(std::string_view(name));
  if (!found) return unknown_identity(name);
  if (hash_content(*found) != seen) return changed_meanwhile(name);
  const auth::Verifier sha512 = if_supported(image, verifier_sha512);
  for (const Status& good : {check_verifiers(verifier, sha512), check_grants(grants)}) {
    if (!good) return {.status = good};
  }
  IdentitySpec spec = found->spec;
  if (verifier.iterations != 0) {
    spec.verifier = verifier;
    spec.verifier_sha512 = sha512;  // the old one would still accept the old password
  }
  if (auto good = check_name_of(spec); !good) return {.status = good};
  if (expires_us >= 0) spec.expires_us = expires_us;
  spec.grants = changed_grants(std::move(spec.grants), grants);
  if (auto good = check_grants(spec.grants); !good) return {.status = good};
  if (auto good = change_user_settings(spec, quotas); !good) return {.status = good};
  put_identity(image, found->created_us, std::move(spec));
  return {};
}

Outcome DeleteIdentityCommand::apply(Image& image, TimeUs) const {
  const auto found = image.identities.find(std::string_view(name));
  if (!found) return unknown_identity(name);
  if (hash_content(*found) != seen) return changed_meanwhile(name);
  image.identities.erase(std::string_view(name));
  return {};
}

// Whoever makes a level of the same name later is somebody else.
void forget_grants(Image& image, const LevelPath& gone) {
  const auto is_in = [&](const Grant& grant) {
    const bool allows = grant.roles != 0;  // what forbids something stays
    return allows && (grant.place == gone.path || grant.place.starts_with(gone.path + '/'));
  };
  const std::string owner =
      gone.path.contains('/') ? gone.path.substr(0, gone.path.find('/')) : "*";
  std::vector<std::shared_ptr<const Identity>> touched;
  for (auto it = image.identities.begin(); it != image.identities.end(); ++it) {
    if (std::ranges::any_of(it->spec.grants, is_in)) touched.push_back(it.item());
  }
  for (const auto& identity : touched) {
    IdentitySpec spec = identity->spec;
    std::erase_if(spec.grants, is_in);
    const bool allows =
        std::ranges::any_of(spec.grants, [](const Grant& grant) { return grant.roles != 0; });
    // The user stays in its tenant. Otherwise, it would gain what the listeners' namespaces allow
    // users of no tenant.
    if (spec.grants.empty() && spec.kafka_namespace.empty() &&
        follows_rule(image, ReplayRule::kUserWithoutGrantsKeepsTenant))
      spec.grants.push_back({owner, role::kPlaceholder});
    if (spec.token && !allows)
      image.identities.erase(std::string_view(spec.name));
    else
      put_identity(image, identity->created_us, std::move(spec));
  }
}

}  // namespace andyx::server
