#include "server/http/listener/credentials.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "protocol/text/encodings.h"
#include "server/api/password_check.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/session/authentication.h"
#include "server/broker/session/session.h"

namespace andyx::server::http {
namespace {

// What is behind "Basic " or "Bearer ", in whatever case the scheme is; empty: it is another one.
std::string_view after(std::string_view scheme, std::string_view authorization) {
  const std::string_view said = authorization.substr(0, scheme.size());
  const bool same = said.size() == scheme.size() &&
                    std::ranges::equal(said, scheme, [](char a, char b) { return (a | 32) == b; });
  if (!same || !authorization.substr(scheme.size()).starts_with(' ')) return {};
  const std::size_t start = authorization.find_first_not_of(' ', scheme.size());
  return authorization.substr(std::min(start, authorization.size()));
}

// Returns the positions of the colons that can end the user name in "NAME:PASSWORD", in ascending
// order. RFC 7617 splits at the first colon, but a user name can contain colons here, so a later
// colon also counts if the text before it is the name of a user.
std::vector<std::size_t> name_ends(const Image& image, std::string_view credentials) {
  std::vector<std::size_t> ends;
  const std::string_view head = credentials.substr(0, limits::kMaxNameBytes + 1);
  for (std::size_t end = head.find(':'); end != std::string_view::npos;
       end = head.find(':', end + 1)) {
    const auto identity = image.identities.find(head.substr(0, end));
    if (identity && identity->spec.verifier.iterations != 0) ends.push_back(end);
  }
  // An unknown user goes through the same steps as a wrong password.
  if (ends.empty()) ends.push_back(credentials.find(':'));
  return ends;
}

// Checks "NAME:PASSWORD" with the longest user name that has not been tried yet.
void sign_in_by_password(Session& session, PasswordHasher& hasher, const std::string& credentials,
                         std::vector<std::size_t> ends, StatusDone done) {
  const std::size_t end = ends.back();
  ends.pop_back();
  check_password(session, hasher, credentials.substr(0, end), credentials.substr(end + 1),
                 [&session, &hasher, credentials, ends = std::move(ends),
                  done = std::move(done)](const Result<Authentication::Answer>& answer) mutable {
                   if (answer) return done({});
                   if (!session.authentication().guessed() || ends.empty())
                     return done(std::unexpected(answer.error()));
                   sign_in_by_password(session, hasher, credentials, std::move(ends),
                                       std::move(done));
                 });
}

void sign_in_by_provider(Session& session, std::string_view token, StatusDone done) {
  authenticate(session, mechanism::kBearer, "n,,\1auth=Bearer " + std::string(token) + "\1\1",
               [done = std::move(done)](const Result<Authentication::Answer>& answer) mutable {
                 done(answer ? Status{} : std::unexpected(answer.error()));
               });
}

}  // namespace

std::string_view credentials_of(const Request& request) {
  constexpr std::string_view kColonInBase64 = "Og==";
  const std::string_view authorization = request.field("authorization");
  return after("basic", authorization) == kColonInBase64 ? std::string_view() : authorization;
}

void sign_in(Session& session, PasswordHasher& hasher, std::string_view authorization,
             StatusDone done) {
  if (!is_confidential(session)) {
    return done(
        fail(ErrorCode::kNotEncrypted,
             "passwords and tokens from other machines are accepted only over HTTPS",
             "Use an https:// URL; the server needs a TLS certificate for this. A proxy on another "
             "machine must also connect to the server over HTTPS. Consider replacing "
             "these credentials, because they were sent unencrypted."));
  }
  const std::string_view token = after("bearer", authorization);
  if (token.contains('.')) return sign_in_by_provider(session, token, std::move(done));
  const auto decoded = from_base64(after("basic", authorization));
  const std::string both = token.empty() ? decoded.value_or("") : std::string(token);
  if (!both.contains(':')) {
    return done(
        fail(ErrorCode::kUnauthorized, "the Authorization header is malformed",
             "Use Basic authentication with a user name and password, or send \"Authorization: "
             "Bearer KEY:SECRET\" for a token."));
  }
  sign_in_by_password(session, hasher, both, name_ends(session.image(), both), std::move(done));
}

}  // namespace andyx::server::http
