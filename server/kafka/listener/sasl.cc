#include "server/kafka/listener/sasl.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "server/api/password_check.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/session/authentication.h"
#include "server/broker/session/session.h"

namespace andyx::server::kafka {
namespace {

constexpr std::string_view kPlainMechanism = "PLAIN";
constexpr std::size_t kMaxTokenBytes = 64 * limits::kKiB;

using Stage = SaslState::Stage;
using SaslDone = Done<Authentication::Answer>;

// A mechanism that sends the secret itself is not offered if others could read it, so that the
// client stops before it has sent it.
std::vector<std::string> offered_mechanisms(const Session& session) {
  std::vector<std::string> offered{std::string(mechanism::kScram),
                                   std::string(mechanism::kScramSha512)};
  if (is_confidential(session)) {
    offered.emplace_back(kPlainMechanism);
    offered.emplace_back(mechanism::kBearer);
  }
  return offered;
}

Error handshake_out_of_order() {
  return {.code = ErrorCode::kUnauthorized,
          .message = "a SASL request arrived out of order",
          .specific_remedy =
              "Send SaslHandshake before any request other than ApiVersions, and then "
              "SaslAuthenticate."};
}

// The token is "[AUTHORIZATION-ID] NUL NAME NUL PASSWORD" (RFC 4616).
void take_plain(Session& session, PasswordHasher& hasher, std::string_view token, SaslDone done) {
  const std::size_t first = token.find('\0');
  const std::size_t second = first == std::string_view::npos ? first : token.find('\0', first + 1);
  if (second == std::string_view::npos || second == first + 1) {
    return done(fail(ErrorCode::kUnauthorized,
                     "authentication failed: the PLAIN message has no user name and password",
                     "Configure the client with a user name and a password."));
  }
  const std::string_view name = token.substr(first + 1, second - first - 1);
  if (first > 0 && token.substr(0, first) != name) {
    return done(fail(ErrorCode::kUnauthorized,
                     "authentication failed: a user cannot act on behalf of another user",
                     "Leave the authorization identity empty."));
  }
  check_password(session, hasher, name, token.substr(second + 1), std::move(done));
}

// An Andy X token has the form KEY:SECRET, and a JSON Web Token never contains a colon.
void take_bearer(Session& session, PasswordHasher& hasher, std::string_view token, SaslDone done) {
  const std::string_view bearer = bearer_token_of(token).value_or("");
  const std::size_t colon = bearer.find(':');
  if (colon == std::string_view::npos)
    return authenticate(session, mechanism::kBearer, token, std::move(done));
  check_password(session, hasher, bearer.substr(0, colon), bearer.substr(colon + 1),
                 std::move(done));
}

// Returns a name that distinguishes the users of an identity provider from local ones.
std::string principal_of(const Session& session) {
  return (session.speaker().in_metadata ? "local " : "external ") + session.identity()->spec.name;
}

// Group memberships and producers of a connection must not pass to another user.
Status complete_exchange(SaslState& sasl, const Session& session) {
  std::string user = principal_of(session);
  if (!sasl.user.empty() && sasl.user != user) {
    return fail(ErrorCode::kUnauthorized,
                "authentication failed: the connection belongs to a different user",
                "Open a new connection for each user.");
  }
  sasl.user = std::move(user);
  sasl.stage = Stage::kComplete;
  return {};
}

// `done` is not called if the connection has ended.
void take_token(const PendingRequestPtr& pending, std::string_view token, SaslDone done) {
  if (token.size() > kMaxTokenBytes) {
    return done(fail(ErrorCode::kUnauthorized,
                     fmt::format("the authentication data exceeds {} bytes", kMaxTokenBytes),
                     "Check that the credentials contain only the user name and password, or the "
                     "token."));
  }
  SaslDone next = [pending, done = std::move(done)](Result<Authentication::Answer> answer) mutable {
    const Session* session = pending->session();
    if (session == nullptr) return;
    if (answer && answer->done) {
      if (auto complete = complete_exchange(pending->link().sasl, *session); !complete)
        return done(std::unexpected(complete.error()));
    }
    done(std::move(answer));
  };
  Session& session = *pending->session();
  ClientLink& link = pending->link();
  const std::string_view named = link.sasl.mechanism;
  if (named == kPlainMechanism) return take_plain(session, link.hasher, token, std::move(next));
  if (named == mechanism::kBearer) return take_bearer(session, link.hasher, token, std::move(next));
  const bool continues = std::exchange(link.sasl.continues, true);
  authenticate(session, continues ? std::string_view{} : named, token, std::move(next));
}

// Clients authenticate again shortly before this time has passed. 0 means that there is no limit.
std::int64_t session_lifetime_ms(const Authentication::Answer& answer) {
  if (answer.expires_us == 0) return 0;
  constexpr std::int64_t kCenturyMs = 3'155'760'000'000;  // Java converts it to nanoseconds
  return std::clamp<std::int64_t>((answer.expires_us - net::wall_time_us()) / 1'000, 1, kCenturyMs);
}

void reject_token(PendingRequest& pending, wire::ErrorCode code, const Error& reason) {
  const wire::SaslAuthenticateResponse response{
      .error_code = code, .error_message = fmt::format("{}. {}", reason.message, reason.remedy())};
  pending.send(encode(response, pending.version()), reason);
}

}  // namespace

void sasl_handshake(const PendingRequestPtr& pending, const wire::SaslHandshakeRequest& request) {
  SaslState& sasl = pending->link().sasl;
  wire::SaslHandshakeResponse response{.mechanisms = offered_mechanisms(*pending->session())};
  if (sasl.stage != Stage::kUnused && sasl.stage != Stage::kComplete) {
    response.error_code = wire::ErrorCode::kIllegalSaslState;
    return pending->send(encode(response, pending->version()), handshake_out_of_order());
  }
  if (std::ranges::find(response.mechanisms, request.mechanism) == response.mechanisms.end()) {
    response.error_code = wire::ErrorCode::kUnsupportedSaslMechanism;
    return pending->send(
        encode(response, pending->version()),
        Error{.code = ErrorCode::kUnauthorized,
              .message = fmt::format("the SASL mechanism '{}' is not offered on this connection",
                                     request.mechanism.substr(0, limits::kMaxNameBytes)),
              .specific_remedy =
                  "Use SCRAM-SHA-256 or SCRAM-SHA-512. PLAIN and OAUTHBEARER are offered only over "
                  "TLS and on loopback."});
  }
  sasl.stage = pending->version() == 0 ? Stage::kRawTokens : Stage::kAuthenticate;
  sasl.mechanism = request.mechanism;
  sasl.continues = false;
  pending->respond(response);
}

void sasl_authenticate(const PendingRequestPtr& pending,
                       const wire::SaslAuthenticateRequest& request) {
  if (pending->link().sasl.stage != Stage::kAuthenticate)
    return reject_token(*pending, wire::ErrorCode::kIllegalSaslState, handshake_out_of_order());
  take_token(pending, request.auth_bytes, [pending](Result<Authentication::Answer> answer) {
    if (answer) {
      return pending->respond(wire::SaslAuthenticateResponse{
          .auth_bytes = answer->data, .session_lifetime_ms = session_lifetime_ms(*answer)});
    }
    // Clients give up after SASL_AUTHENTICATION_FAILED, but retry after a lost connection.
    if (answer.error().code != ErrorCode::kUnauthorized) return pending->close(answer.error());
    reject_token(*pending, wire::ErrorCode::kSaslAuthenticationFailed, answer.error());
  });
}

void sasl_raw_token(const PendingRequestPtr& pending, std::string_view token) {
  take_token(pending, token, [pending](Result<Authentication::Answer> answer) {
    if (!answer) return pending->close(answer.error());
    pending->send_raw(answer->data);
  });
}

}  // namespace andyx::server::kafka
