// DescribeUserScramCredentials and AlterUserScramCredentials.
#include <map>

#include "protocol/auth/crypto.h"
#include "protocol/base/try.h"
#include "server/api/users.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/session/session.h"
#include "server/kafka/admin/handlers.h"
#include "server/kafka/admin/outcome.h"

namespace andyx::server::kafka {
namespace {

constexpr std::int8_t kScramMechanism256 = 1, kScramMechanism512 = 2;
constexpr std::int32_t kMaxKafkaIterations = 16'384;
constexpr int kMaxCredentialAttempts = 3;

// The server tells by the SCRAM-SHA-256 verifier whether a user has a secret, and whether that has
// changed. A user without this mechanism therefore has a verifier that no password matches.
auth::Verifier locked_verifier() {
  return {auth::random_bytes(16), auth::kIterations, std::string(32, '\0'), auth::random_bytes(32)};
}

// By mechanism, without a locked verifier.
using ScramCredentials = std::map<std::int8_t, auth::Verifier>;

ScramCredentials credentials_of(const IdentitySpec& user) {
  ScramCredentials all{{kScramMechanism256, user.verifier},
                       {kScramMechanism512, user.verifier_sha512}};
  std::erase_if(all, [](const auto& each) {
    return each.second.stored_key.find_first_not_of('\0') == std::string::npos;
  });
  return all;
}

AdminResult<auth::Verifier> upserted_verifier(
    const wire::AlterUserScramCredentialsRequest::ScramCredentialUpsertion& change) {
  const bool is_256 = change.mechanism == kScramMechanism256;
  if (std::cmp_less(change.iterations, auth::kIterations) ||
      change.iterations > kMaxKafkaIterations ||
      change.salted_password.size() != (is_256 ? 32U : 64U))
    return admin_error(
        wire::ErrorCode::kUnacceptableCredential,
        "a credential needs 4096 to 16384 iterations, and a salted password of the size of its hash");
  const auto hmac = is_256 ? auth::hmac_sha256 : auth::hmac_sha512;
  const auto hash = is_256 ? auth::sha256 : auth::sha512;
  return auth::Verifier{std::string(change.salt), static_cast<std::uint32_t>(change.iterations),
                        hash(hmac(change.salted_password, "Client Key")),
                        hmac(change.salted_password, "Server Key")};
}

// All changes of one user, which succeed or fail together.
struct CredentialChange : std::enable_shared_from_this<CredentialChange> {
  void add(std::int8_t mechanism, const AdminResult<auth::Verifier>& verifier) {
    if (mechanism != kScramMechanism256 && mechanism != kScramMechanism512)
      valid =
          admin_error(wire::ErrorCode::kUnsupportedSaslMechanism, "the SCRAM mechanism is unknown");
    else if (!verifier)
      valid = std::unexpected(verifier.error());
    else if (!changes.emplace(mechanism, *verifier).second)
      valid = admin_error(wire::ErrorCode::kDuplicateResource,
                          "the request changes a credential twice");
  }

  void attempt() {
    if (exchange->session() == nullptr) return;
    if (const AdminResult<> started = valid ? start(*exchange->session()) : valid; !started)
      report_outcome(*result, started);
  }

  AdminResult<> start(Session& session) {
    const auto user = session.image().identities.find(std::string_view(result->user));
    if (user) {
      auto admitted = admit<Action::kUserAlter>(session, {.path = result->user});
      ANDYX_TRY(cluster_outcome(admitted));
      ANDYX_TRY(cluster_outcome(check_new_secret(std::move(*admitted), {})));
      if (user->spec.token)
        return admin_error(wire::ErrorCode::kUnacceptableCredential, "this is the name of a token");
    }
    const ScramCredentials before = user ? credentials_of(user->spec) : ScramCredentials{};
    ScramCredentials after = before;
    for (const auto& [mechanism, verifier] : changes) {
      if (verifier.iterations != 0)
        after[mechanism] = verifier;
      else if (after.erase(mechanism) == 0)
        return admin_error(wire::ErrorCode::kResourceNotFound, "the user has no such credential");
    }
    if (after != before) return cluster_outcome(store(session, user.get(), std::move(after)));
    result->error_code = wire::ErrorCode::kNone;
    return {};
  }

  // A user that has nothing but its credentials is deleted with the last one.
  Status store(Session& session, const Identity* user, ScramCredentials credentials) {
    Done<UserChange> done = [self = shared_from_this(), position = session.image().position](
                                const Result<UserChange>& changed) {
      self->finish(changed, position);
    };
    const Resource resource{.path = result->user};
    if (user != nullptr && credentials.empty() && user->spec.grants.empty() &&
        user->spec.quotas == Quotas{}) {
      auto admitted = admit<Action::kUserDelete>(session, resource);
      ANDYX_TRY(admitted);
      delete_user(std::move(*admitted), std::move(done));
      return {};
    }
    credentials.try_emplace(kScramMechanism256, locked_verifier());
    if (user != nullptr) {
      auto admitted = admit<Action::kUserAlter>(session, resource);
      ANDYX_TRY(admitted);
      alter_user(std::move(*admitted),
                 {.verifier = credentials[kScramMechanism256],
                  .verifier_sha512 = credentials[kScramMechanism512]},
                 std::move(done));
      return {};
    }
    auto admitted = admit<Action::kUserCreate>(session, resource);
    ANDYX_TRY(admitted);
    create_user(std::move(*admitted),
                {.verifier = credentials[kScramMechanism256],
                 .verifier_sha512 = credentials[kScramMechanism512],
                 .kafka_namespace = exchange->name_space()},
                {}, std::move(done));
    return {};
  }

  // Tools change the credentials and quotas of a user concurrently, and do not retry. Any thread.
  void finish(const Result<UserChange>& changed, Position position) {
    report_outcome(*result, cluster_outcome(changed));
    const ErrorCode code = changed ? ErrorCode::kOk : changed.error().code;
    if (code == ErrorCode::kBadName || code == ErrorCode::kBadArgument)
      result->error_code = wire::ErrorCode::kUnacceptableCredential;
    const bool conflicts = code == ErrorCode::kIdentityExists ||
                           code == ErrorCode::kUnknownIdentity || code == ErrorCode::kOverloaded;
    if (!conflicts || ++attempts == kMaxCredentialAttempts) return;
    CoreLoop& loop = exchange->loop();
    loop.net_loop().post([&loop, position, self = shared_from_this()] {
      loop.when_image(position + 1, loop.net_loop().now_ms() + limits::kNodeGatherMs,
                      [self](bool) { self->attempt(); });
    });
  }

  ExchangePtr exchange;
  std::shared_ptr<wire::AlterUserScramCredentialsResponse::AlterUserScramCredentialsResult> result;
  ScramCredentials changes;  // an empty verifier deletes one
  AdminResult<> valid;
  int attempts = 0;
};

}  // namespace

void describe_user_scram_credentials(const ExchangePtr& exchange,
                                     const wire::DescribeUserScramCredentialsRequest& request) {
  Session& session = *exchange->session();
  wire::DescribeUserScramCredentialsResponse response;
  auto admitted = admit<Action::kUserList>(session);
  report_outcome(response, cluster_outcome(admitted));
  if (!admitted) return exchange->respond(response);
  std::map<std::string_view, int> counts;
  if (request.users && !request.users->empty()) {
    for (const auto& user : *request.users) ++counts[user.name];
  } else {
    for (const Identity* user : list_users(std::move(*admitted), false, {}, SIZE_MAX)) {
      if (!credentials_of(user->spec).empty()) ++counts[user->spec.name];
    }
  }
  for (const auto& [name, count] : counts) {
    auto& result = response.results.emplace_back();
    result.user = name;
    const auto user = session.image().identities.find(name);
    if (count == 1 && user && !user->spec.token && session.access().shows(session, *user)) {
      for (const auto& [mechanism, verifier] : credentials_of(user->spec))
        result.credential_infos.push_back(
            {mechanism, static_cast<std::int32_t>(verifier.iterations)});
    }
    if (!result.credential_infos.empty()) continue;
    result.error_code =
        count == 1 ? wire::ErrorCode::kResourceNotFound : wire::ErrorCode::kDuplicateResource;
    result.error_message =
        count == 1 ? "the user has no credentials" : "the request lists the user twice";
  }
  exchange->respond(response);
}

void alter_user_scram_credentials(const ExchangePtr& exchange,
                                  const wire::AlterUserScramCredentialsRequest& request) {
  std::map<std::string_view, CredentialChange> users;
  for (const auto& deletion : request.deletions) users[deletion.name].add(deletion.mechanism, {});
  for (const auto& upsertion : request.upsertions)
    users[upsertion.name].add(upsertion.mechanism, upserted_verifier(upsertion));
  const auto response = respond_when_released<wire::AlterUserScramCredentialsResponse>(exchange);
  response->results.reserve(users.size());
  for (auto& [name, change] : users) {
    constexpr std::size_t kMaxChangedUsers = 1'000;
    if (users.size() > kMaxChangedUsers)
      change.valid =
          admin_error(wire::ErrorCode::kPolicyViolation, "a request can change at most 1000 users");
    response->results.push_back(
        {.user = std::string(name), .error_code = wire::ErrorCode::kRequestTimedOut});
    change.exchange = exchange;
    change.result = {response, &response->results.back()};
    std::make_shared<CredentialChange>(std::move(change))->attempt();
  }
}

}  // namespace andyx::server::kafka
