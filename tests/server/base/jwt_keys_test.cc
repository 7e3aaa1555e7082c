#include "server/base/jwt_keys.h"

#include <doctest/doctest.h>

#include <cstdio>
#include <fstream>

#include "protocol/base/limits.h"
#include "server/base/fetch.h"
#include "tests/integration/support/wait_until.h"
#include "tests/server/base/identity_provider.h"
#include "tests/server/base/web_server.h"

namespace andyx::server::test {
namespace {

using Json = nlohmann::json;
using Strings = std::vector<std::string>;

constexpr TimeUs kNowUs = 1'700'000'000'000'000;

struct KeysFile {
  explicit KeysFile(const std::string& text) { write(text); }
  ~KeysFile() { std::remove(path.c_str()); }
  void write(const std::string& text) const { std::ofstream(path) << text; }
  std::string path = "/tmp/andyx-jwks-" + std::to_string(::getpid());
};

Json claims() {
  return {{"iss", "https://id.example.org"},
          {"sub", "alice"},
          {"aud", {"andyx", "others"}},
          {"exp", 1'700'000'600},
          {"roles", {"shop", "lab"}}};
}
Json with(Json claims, const std::string& name, const Json& value) {
  claims[name] = value;
  return claims;
}

JwtOptions options(const KeysFile& file) {
  return {.keys_file = file.path, .issuer = "https://id.example.org", .audience = "andyx"};
}

TEST_CASE("tokens that RSA and EC keys have signed say who it is") {
  for (const auto kind : {IdentityProvider::Kind::kRsa, IdentityProvider::Kind::kEc}) {
    const IdentityProvider provider(kind);
    const KeysFile file(provider.keys());
    const auto keys = JwtKeys::open(options(file));
    REQUIRE(keys.has_value());
    const auto said = (*keys)->check(provider.sign(claims()), kNowUs);
    REQUIRE(said.has_value());
    CHECK(said->user == "alice");
    CHECK(said->roles == Strings{"shop", "lab"});
    CHECK(said->expires_us == 1'700'000'600'000'000);
    const auto words = (*keys)->check(provider.sign(with(claims(), "roles", "a b")), kNowUs);
    CHECK(words->roles == Strings{"a", "b"});
    const Json odd{"shop", "x\nlab", "", 7};
    CHECK((*keys)->check(provider.sign(with(claims(), "roles", odd)), kNowUs)->roles ==
          Strings{"shop"});
  }
}

TEST_CASE("keys of a URL are fetched, and again when a token has another one") {
  const IdentityProvider first, second(IdentityProvider::Kind::kEc, "two");
  WebServer web("not there yet");
  const auto keys = JwtKeys::open(
      {.keys_file = web.url, .fetch_pause_ms = 1, .issuer = "https://id.example.org"});
  REQUIRE(keys.has_value());
  const auto takes = [&](const IdentityProvider& provider) {
    return (*keys)->check(provider.sign(claims()), kNowUs).has_value();
  };
  CHECK_FALSE(takes(first));
  web.serve_now(first.keys());
  CHECK(andyx::test::wait_until([&] { return takes(first); }));
  CHECK_FALSE(takes(second));
  web.serve_now(second.keys());
  CHECK(andyx::test::wait_until([&] { return takes(second); }));
}

TEST_CASE("a token that is younger than the keys is to come again; an older one is refused") {
  const IdentityProvider known, other(IdentityProvider::Kind::kEc, "two");
  WebServer web(known.keys());
  const auto keys = JwtKeys::open({.keys_file = web.url, .issuer = "https://id.example.org"});
  REQUIRE(keys.has_value());
  const auto code = [&](const IdentityProvider& provider, std::int64_t issued_s) {
    const auto said = (*keys)->check(provider.sign(with(claims(), "iat", issued_s)), kNowUs);
    return said ? ErrorCode::kOk : said.error().code;
  };
  CHECK(andyx::test::wait_until([&] { return code(known, 1) == ErrorCode::kOk; }));
  CHECK(andyx::test::wait_until([&] { return code(other, 1) == ErrorCode::kUnauthorized; }));
  const std::int64_t later_s = net::wall_time_us() / 1'000'000 + 60;
  CHECK(code(other, later_s) == ErrorCode::kUnreachable);
  CHECK(code(known, later_s) == ErrorCode::kOk);
}

TEST_CASE("only https is fetched from other machines, and nothing that is too long") {
  CHECK(fetch({.url = "http://id.example.org/keys"}).error().code == ErrorCode::kBadArgument);
  CHECK(fetch({.url = "https://"}).error().code == ErrorCode::kBadArgument);
  const WebServer web(std::string(limits::kMiB + 1, 'x'));
  CHECK(fetch({.url = web.url}).error().message.find("larger than") != std::string::npos);
}

TEST_CASE("tokens that are not right are refused, each with its reason") {
  const IdentityProvider provider, stranger;
  const KeysFile file(provider.keys());
  const auto keys = JwtKeys::open(options(file)).value();
  const auto refused = [&](const std::string& token, const std::string& why) {
    const auto said = keys->check(token, kNowUs);
    REQUIRE_FALSE(said.has_value());
    CHECK(said.error().code == ErrorCode::kUnauthorized);
    INFO(said.error().message);
    CHECK(said.error().message.find(why) != std::string::npos);
  };
  refused(stranger.sign(claims()), "does not match any key");
  refused(provider.sign(with(claims(), "iss", "https://else")), "issuer, 'https://else'");
  refused(provider.sign(with(claims(), "aud", "others")), "audience");
  refused(provider.sign(with(claims(), "exp", 1'699'999'000)), "has expired");
  refused(provider.sign(with(claims(), "exp", nullptr)), "no expiry time");
  refused(provider.sign(with(claims(), "nbf", 1'700'000'300)), "not valid yet");
  refused(provider.sign(with(claims(), "sub", "")), "lacks the claim sub");
  refused("", "not a signed token");
  refused("a.b.c", "not a signed token");
  // {"alg":"none"}, and the same claims.
  const std::string good = provider.sign(claims());
  const std::size_t body = good.find('.');
  refused("eyJhbGciOiJub25lIn0" + good.substr(body, good.rfind('.') + 1 - body), "");
  refused(good.substr(0, good.size() - 4) + "AAAA", "does not match any key");
}

TEST_CASE("keys of kinds that are not known here do not keep out the others") {
  const IdentityProvider provider;
  const Json odd{{"kty", "EC"}, {"crv", "secp256k1"}, {"x", "AQ"}, {"y", "AQ"}};
  const KeysFile file(Json{{"keys", {odd, provider.public_key()}}}.dump());
  const auto keys = JwtKeys::open(options(file));
  REQUIRE(keys.has_value());
  CHECK((*keys)->check(provider.sign(claims()), kNowUs).has_value());
}

TEST_CASE("the file is read again when it changes, and damaged ones change nothing") {
  const IdentityProvider before(IdentityProvider::Kind::kEc, "before"), after;
  const KeysFile file(before.keys());
  const auto keys = JwtKeys::open(options(file)).value();
  CHECK(keys->read_again() == false);
  for (const char* damaged :
       {"", "{", "[]", "{\"keys\":1}", "{\"keys\":[]}", "{\"keys\":[{\"kty\":\"RSA\"}]}"}) {
    file.write(damaged);
    INFO(damaged);
    CHECK_FALSE(keys->read_again().has_value());
    CHECK(keys->check(before.sign(claims()), kNowUs).has_value());
  }
  file.write(Json{{"keys", {before.public_key(), after.public_key()}}}.dump());
  CHECK(keys->read_again() == true);
  CHECK(keys->check(before.sign(claims()), kNowUs).has_value());
  CHECK(keys->check(after.sign(claims()), kNowUs).has_value());
  std::remove(file.path.c_str());
  CHECK_FALSE(keys->read_again().has_value());
}

}  // namespace
}  // namespace andyx::server::test
