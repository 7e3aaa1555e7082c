#include "protocol/auth/scram.h"

#include <doctest/doctest.h>

#include <string>

#include "protocol/auth/crypto.h"
#include "protocol/text/encodings.h"

namespace andyx::auth {
namespace {

// RFC 7677, section 3.
constexpr std::string_view kClientNonce = "rOprNGfwEbeRWgbNEkqO";
constexpr std::string_view kServerNonce = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";

Verifier pencil() {
  const std::string salt = *from_base64("W22ZaJ0SNY7soEsUEjb6gQ==");
  const std::string salted = pbkdf2_sha256("pencil", salt, 4'096);
  return {.salt = salt,
          .iterations = 4'096,
          .stored_key = sha256(hmac_sha256(salted, "Client Key")),
          .server_key = hmac_sha256(salted, "Server Key")};
}

TEST_CASE("the example of RFC 7677, on both sides") {
  ScramClient client("user", "pencil", {}, std::string(kClientNonce));
  CHECK(client.first() == "n,,n=user,r=rOprNGfwEbeRWgbNEkqO");
  auto server = ScramServer::begin(client.first());
  REQUIRE(server.has_value());
  CHECK(server->name() == "user");
  const std::string challenge = server->challenge(pencil(), kServerNonce);
  CHECK(challenge ==
        "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096");
  const auto answer = client.answer(challenge);
  REQUIRE(answer.has_value());
  CHECK(*answer ==
        "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,"
        "p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=");
  const auto last = server->finish(*answer);
  REQUIRE(last.has_value());
  CHECK(*last == "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=");
  CHECK(client.check(*last).has_value());
}

// The name that the server heard, and how it ended.
struct Ended {
  Status outcome;
  std::string name, acting_for;
};

Ended speak(const std::string& name, const std::string& told, const Verifier& kept,
            const std::string& acting_for = {}) {
  ScramClient client(name, told, acting_for);
  auto server = ScramServer::begin(client.first());
  if (!server) return {std::unexpected(server.error()), {}, {}};
  const auto answer = client.answer(server->challenge(kept));
  if (!answer) return {std::unexpected(answer.error()), server->name(), server->acting_for()};
  const auto last = server->finish(*answer);
  return {last ? client.check(*last) : std::unexpected(last.error()), server->name(),
          server->acting_for()};
}

TEST_CASE("names and secrets may hold anything") {
  const std::string odd = "a,b=c,r=x größe";
  const Ended ended = speak(odd, "pass,word=\"ö", make_verifier("pass,word=\"ö"), "=,=");
  CHECK(ended.outcome.has_value());
  CHECK(ended.name == odd);
  CHECK(ended.acting_for == "=,=");
}

TEST_CASE("a wrong secret, and somebody who does not exist, are refused alike") {
  const Ended wrong = speak("user", "pencils", make_verifier("pencil"));
  const Ended nobody = speak("user", "pencil", verifier_of_nobody("key", "user"));
  REQUIRE_FALSE(wrong.outcome.has_value());
  REQUIRE_FALSE(nobody.outcome.has_value());
  CHECK(wrong.outcome.error().code == ErrorCode::kUnauthorized);
  CHECK(wrong.outcome.error().message == nobody.outcome.error().message);
  CHECK(verifier_of_nobody("key", "user").salt == verifier_of_nobody("key", "user").salt);
  CHECK(verifier_of_nobody("key", "user").salt != verifier_of_nobody("key", "other").salt);
}

TEST_CASE("a server that does not know the secret is found out") {
  ScramClient client("user", "pencil");
  auto server = ScramServer::begin(client.first());
  REQUIRE(client.answer(server->challenge(make_verifier("pencil"))).has_value());
  CHECK_FALSE(client.check("v=" + to_base64(random_bytes(32))).has_value());
  CHECK_FALSE(client.check("v=").has_value());
  CHECK_FALSE(client.check("e=other-error").has_value());
}

TEST_CASE("what is no SCRAM is refused, whatever it is") {
  for (const char* first :
       {"", "n", "n,", "n,,", "n,,n=,r=x", "n,,n=user", "n,,r=x,n=", "x,,n=u,r=x",
        "p=tls-exporter,,n=u,r=x", "n,,n=a=b,r=x", "n,a=a=b,n=u,r=x", "n,,m=1,n=u,r=x"}) {
    INFO(first);
    CHECK_FALSE(ScramServer::begin(first).has_value());
  }
  ScramClient client("user", "pencil", {}, "abc");
  for (const char* challenge :
       {"", "r=abc,s=AAAA,i=4096", "r=abd1,s=AAAA,i=4096", "r=abcd,s=?,i=4096", "r=abcd,s=AAAA,i=1",
        "r=abcd,s=AAAA,i=1000000000", "r=abcd,s=AAAA,i=4096x", "r=abcd,s=AAAA"}) {
    INFO(challenge);
    CHECK_FALSE(client.answer(challenge).has_value());
  }
  auto server = ScramServer::begin(client.first());
  const auto answer = client.answer(server->challenge(make_verifier("pencil")));
  REQUIRE(answer.has_value());
  CHECK(server->finish(*answer).has_value());
  for (std::size_t size = 0; size < answer->size(); ++size)
    CHECK_FALSE(server->finish(answer->substr(0, size)).has_value());
}

TEST_CASE("random texts are long enough, and differ") {
  CHECK(random_text(40).size() == 40);
  CHECK(random_text(40) != random_text(40));
}

}  // namespace
}  // namespace andyx::auth
