#include "server/api/password_check.h"

#include <charconv>
#include <memory>
#include <string>
#include <utility>

#include "protocol/auth/crypto.h"
#include "protocol/auth/scram.h"
#include "protocol/text/encodings.h"
#include "server/api/password_hasher.h"
#include "server/broker/assembly/broker_loop.h"
#include "server/broker/session/session.h"

namespace andyx::server {
namespace {

// Acts as the client in a SCRAM exchange (RFC 5802) with the session. It does not use ScramClient
// for the proof, which would hash the password on the calling thread. Its callbacks keep it alive.
class PasswordCheck : public std::enable_shared_from_this<PasswordCheck> {
 public:
  PasswordCheck(const Session& session, PasswordHasher& hasher, std::string_view name,
                std::string_view password, Done<Authentication::Answer> done)
      : loop_(session.loop()),
        session_id_(session.id()),
        host_(peer_host(session)),
        hasher_(hasher),
        name_(name),
        input_{.password = std::string(password), .salt = {}},
        done_(std::move(done)) {}

  void start(Session& session) {
    client_first_ = auth::ScramClient(name_, {}).first();
    authenticate(session, mechanism::kScram, client_first_,
                 [self = shared_from_this()](const Result<Authentication::Answer>& challenge) {
                   if (!challenge) return self->done_(challenge);
                   self->hash_password(challenge->data);
                 });
  }

 private:
  static constexpr std::string_view kGs2Header = "n,,";

  // `challenge` comes from this server, and has the form "r=NONCE,s=SALT,i=ITERATIONS".
  void hash_password(const std::string& challenge) {
    const Session* const session = loop_.find_session(session_id_);
    if (session == nullptr) return;
    challenge_ = challenge;
    const std::size_t salt = challenge.find(",s=") + 3, count = challenge.find(",i=");
    input_.salt = from_base64(challenge.substr(salt, count - salt)).value_or("");
    std::from_chars(challenge.data() + count + 3, challenge.data() + challenge.size(),
                    input_.iterations);
    hasher_.derive(host_, name_,
                   {.input = input_,
                    .loop = &loop_.net_loop(),
                    .connection = session->events(),
                    .done = [self = shared_from_this()](const Result<std::string>& client_key) {
                      self->send_proof(client_key);
                    }});
  }

  void send_proof(const Result<std::string>& client_key) {
    Session* const session = loop_.find_session(session_id_);
    if (session == nullptr || !client_key) {
      // A client that did not get an immediate response has learned that its password is not in
      // the cache. This is a guess, and is throttled like one.
      broker_of(loop_).loop_sessions().failed_attempts.failed(host_ + ' ' + name_,
                                                              loop_.net_loop().now_ms());
      if (session != nullptr) done_(std::unexpected(client_key.error()));
      return;
    }
    authenticate(
        *session, {}, client_final(*client_key),
        [self = shared_from_this(), key = *client_key](
            const Result<Authentication::Answer>& outcome) { self->finish(outcome, key); });
  }

  std::string client_final(const std::string& client_key) const {
    const std::string without_proof =
        "c=" + to_base64(kGs2Header) + ',' + challenge_.substr(0, challenge_.find(','));
    std::string proof =
        auth::hmac_sha256(auth::sha256(client_key), client_first_.substr(kGs2Header.size()) + ',' +
                                                        challenge_ + ',' + without_proof);
    for (std::size_t i = 0; i < proof.size(); ++i)
      proof[i] = static_cast<char>(proof[i] ^ client_key[i]);
    return without_proof + ",p=" + to_base64(proof);
  }

  void finish(Result<Authentication::Answer> outcome, const std::string& client_key) {
    if (outcome) {
      hasher_.remember(input_, client_key);
      outcome->data.clear();  // the server's SCRAM signature, which the client does not expect
    }
    done_(std::move(outcome));
  }

  CoreLoop& loop_;
  const std::uint64_t session_id_;
  const std::string host_;
  PasswordHasher& hasher_;
  const std::string name_;
  SaltedPassword input_;
  Done<Authentication::Answer> done_;
  std::string client_first_, challenge_;
};

}  // namespace

void check_password(Session& session, PasswordHasher& hasher, std::string_view name,
                    std::string_view password, Done<Authentication::Answer> done) {
  std::make_shared<PasswordCheck>(session, hasher, name, password, std::move(done))->start(session);
}

}  // namespace andyx::server
