#include "server/http/credentials.h"

#include <memory>
#include <string>
#include <utility>

#include "protocol/auth/crypto.h"
#include "protocol/auth/scram.h"
#include "server/broker/authentication.h"
#include "server/broker/core_loop.h"
#include "server/broker/session.h"

namespace andyx::server::http {
namespace {

// What is behind "Basic " or "Bearer ", in whatever case the scheme is; empty: it is another one.
std::string_view after(std::string_view scheme, std::string_view authorization) {
  const std::string_view said = authorization.substr(0, scheme.size());
  const bool same = said.size() == scheme.size() &&
                    std::ranges::equal(said, scheme, [](char a, char b) { return (a | 32) == b; });
  if (!same || !authorization.substr(scheme.size()).starts_with(' ')) return {};
  return authorization.substr(scheme.size() + 1);
}

// Both ends of the exchange by which others prove that they know their secret are here.
void prove(Session& session, std::string_view name, std::string_view secret, StatusDone done) {
  auto client = std::make_shared<auth::ScramClient>(name, std::string(secret));
  const auto owed = std::make_shared<StatusDone>(std::move(done));
  authenticate(session, mechanism::kScram, client->first(),
               [client, owed, &loop = session.loop(),
                id = session.id()](const Result<Authentication::Answer>& challenge) {
                 if (!challenge) return (*owed)(std::unexpected(challenge.error()));
                 Session* const still = loop.find_session(id);
                 if (still == nullptr) return;
                 const auto proof = client->answer(challenge->data);
                 if (!proof) return (*owed)(std::unexpected(proof.error()));
                 authenticate(*still, {}, *proof,
                              [owed](const Result<Authentication::Answer>& last) {
                                (*owed)(last ? Status{} : std::unexpected(last.error()));
                              });
               });
}

void sign_in_by_provider(Session& session, std::string_view token, StatusDone done) {
  authenticate(session, mechanism::kBearer, "n,,\1auth=Bearer " + std::string(token) + "\1\1",
               [done = std::move(done)](const Result<Authentication::Answer>& answer) mutable {
                 done(answer ? Status{} : std::unexpected(answer.error()));
               });
}

bool may_be_read(const Session& session) {
  const std::string& peer = session.peer();
  return !session.encrypted() && !net::is_loopback({.host = peer.substr(0, peer.rfind(':'))});
}

}  // namespace

void sign_in(Session& session, std::string_view authorization, StatusDone done) {
  if (may_be_read(session)) {
    return done(
        fail(ErrorCode::kNotEncrypted,
             "passwords and tokens from other machines are accepted only over HTTPS",
             "Use an https:// URL; the server needs a TLS certificate for this. Consider replacing "
             "these credentials, because they were sent unencrypted."));
  }
  const std::string_view token = after("bearer", authorization);
  if (token.contains('.')) return sign_in_by_provider(session, token, std::move(done));
  const auto decoded = auth::from_base64(after("basic", authorization));
  const std::string both = token.empty() ? decoded.value_or("") : std::string(token);
  const std::size_t colon = both.find(':');
  if (colon == std::string::npos) {
    return done(
        fail(ErrorCode::kUnauthorized, "the Authorization header is malformed",
             "Use Basic authentication with a user name and password, or send \"Authorization: "
             "Bearer KEY:SECRET\" for a token."));
  }
  prove(session, std::string_view(both).substr(0, colon), std::string_view(both).substr(colon + 1),
        std::move(done));
}

}  // namespace andyx::server::http
