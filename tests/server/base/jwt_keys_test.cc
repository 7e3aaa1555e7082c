#include "server/base/jwt_keys.h"

#include <doctest/doctest.h>

#include <cstdio>
#include <fstream>

#include "protocol/base/limits.h"
#include "protocol/http/url.h"
#include "server/base/fetch.h"
#include "server/core/metadata/external_name.h"
#include "tests/integration/support/wait_until.h"
#include "tests/server/base/identity_provider.h"
#include "tests/server/base/web_server.h"

namespace andyx::server::jwt_test {
namespace {

using namespace server::test;

using Json = nlohmann::json;
using Strings = std::vector<std::string>;
using Kind = IdentityProvider::Kind;
using andyx::test::wait_until;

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

JwtOptions url_options(const std::string& url) {
  return {.keys_file = url,
          .fetch_pause_ms = 1,
          .issuer = "https://id.example.org",
          .audience = "andyx"};
}

ErrorCode code_of(const auto& result) { return result ? ErrorCode::kOk : result.error().code; }

// Returns whether the token cannot be checked because of a failed fetch that mentions `reason`.
bool reports(const JwtKeys& keys, const std::string& token, const std::string& reason) {
  const auto checked = keys.check(token, kNowUs);
  return code_of(checked) == ErrorCode::kUnreachable && checked.error().message.contains(reason);
}

Result<JwtClaims> checked(const Json& claims, JwtOptions options) {
  options.issuer = "https://id.example.org";
  return check_claims(claims.dump(), options, kNowUs);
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
    CHECK(words->roles == Strings{"a b"});
    const Json odd{"shop", "x\nlab", "", 7};
    CHECK((*keys)->check(provider.sign(with(claims(), "roles", odd)), kNowUs)->roles ==
          Strings{"shop"});
  }
}

TEST_CASE("keys of a URL are fetched, and again when a token has another one") {
  const IdentityProvider first, second(IdentityProvider::Kind::kEc, "two");
  WebServer web("not there yet");
  const auto keys = JwtKeys::open(url_options(web.url));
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

TEST_CASE("the first token of a new key is never rejected, whatever its iat") {
  const IdentityProvider former;
  WebServer web(former.keys());
  const auto keys = JwtKeys::open(url_options(web.url)).value();
  REQUIRE(wait_until([&] { return keys->check(former.sign(claims()), kNowUs).has_value(); }));
  std::string id = "two";
  Json token = claims(), header = Json::object();
  SUBCASE("no iat") { token.erase("iat"); }
  SUBCASE("a backdated iat") { token["iat"] = 1; }
  SUBCASE("no key id") { header["kid"] = nullptr; }
  SUBCASE("a reused key id") {
    id = "one";
    token["iat"] = 1e10;
  }
  const IdentityProvider next(Kind::kEc, id);
  const std::string text = next.sign(token, header);
  web.serve_now(next.keys());
  ErrorCode code = ErrorCode::kUnreachable;
  CHECK(wait_until([&] {
    code = code_of(keys->check(text, kNowUs));
    return code != ErrorCode::kUnreachable;
  }));
  CHECK(code == ErrorCode::kOk);
}

TEST_CASE("the retries of a token whose key is never published end") {
  const IdentityProvider known, unknown(Kind::kEc, "two"), impostor;
  const WebServer web(known.keys());
  const auto keys = JwtKeys::open(url_options(web.url)).value();
  const auto code = [&](const std::string& token) { return code_of(keys->check(token, kNowUs)); };
  REQUIRE(wait_until([&] { return code(known.sign(claims())) == ErrorCode::kOk; }));
  CHECK(code(impostor.sign(claims())) == ErrorCode::kUnauthorized);
  const Json future = with(claims(), "iat", 1e10);
  // Each attempt has a new signature.
  CHECK(wait_until([&] { return code(unknown.sign(future)) == ErrorCode::kUnauthorized; }));
  for (const std::string& token : {impostor.sign(future), unknown.sign(future, {{"kid", nullptr}})})
    CHECK(wait_until([&] { return code(token) == ErrorCode::kUnauthorized; }));
}

TEST_CASE("unknown keys cause no fetch during the pause") {
  const IdentityProvider known, next(Kind::kEc, "next");
  WebServer web(known.keys());
  JwtOptions pausing = url_options(web.url);
  pausing.fetch_pause_ms = 3'600'000;
  const auto keys = JwtKeys::open(pausing).value();
  REQUIRE(wait_until([&] { return keys->check(known.sign(claims()), kNowUs).has_value(); }));
  web.serve_now(next.keys());
  for (int i = 0; i < 1'100; ++i) {  // more than the server remembers
    const std::string token = next.sign(claims(), {{"kid", std::to_string(i)}});
    REQUIRE(code_of(keys->check(token, kNowUs)) == ErrorCode::kUnreachable);
  }
  CHECK(keys->check(known.sign(claims()), kNowUs).has_value());
}

TEST_CASE("a token waits until a changed key file has been read") {
  const IdentityProvider former, next(Kind::kEd25519, "next");
  const KeysFile file(former.keys());
  const auto keys = JwtKeys::open(options(file)).value();
  const auto code = [&] { return code_of(keys->check(next.sign(claims()), kNowUs)); };
  file.write("damaged");
  CHECK_FALSE(keys->read_again().has_value());
  CHECK(code() == ErrorCode::kUnauthorized);
  file.write(next.keys());
  CHECK(code() == ErrorCode::kUnreachable);
  CHECK(keys->read_again() == true);
  CHECK(code() == ErrorCode::kOk);
}

TEST_CASE("only https is fetched from other machines, and nothing that is too long") {
  // check_url() only parses its argument, so these hosts are never contacted.
  for (const char* url :
       {"http://idp.invalid/keys", "http://127.0.0.1@idp.invalid/", "https://", "idp"})
    CHECK(code_of(check_url(url)) == ErrorCode::kBadArgument);
  for (const char* url : {"https://idp.invalid/keys", "http://localhost/", "http://[::1]:1/"})
    CHECK(code_of(check_url(url)) == ErrorCode::kOk);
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
  refused(provider.sign(with(claims(), "nbf", "9999999999")), "nbf");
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
  for (const char* damaged : {"", "{", "[]", "{\"keys\":1}"}) {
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

TEST_CASE("each algorithm is verified, by the right key of several") {
  const std::pair<Kind, Strings> cases[] = {
      {Kind::kRsa, {"RS256", "RS384", "RS512", "PS256", "PS384", "PS512"}},
      {Kind::kEc, {"ES256"}},
      {Kind::kEc384, {"ES384"}},
      {Kind::kEc521, {"ES512"}},
      {Kind::kEd25519, {"EdDSA", "Ed25519"}}};
  for (const auto& [kind, algorithms] : cases) {
    const IdentityProvider other(kind, "other"), provider(kind), stranger(kind);
    const KeysFile file(Json{{"keys", {other.public_key(), provider.public_key()}}}.dump());
    const auto keys = JwtKeys::open(options(file)).value();
    for (const std::string& algorithm : algorithms) {
      INFO(algorithm);
      const Json header{{"alg", algorithm}};
      const std::string token = provider.sign(claims(), header);
      CHECK(keys->check(token, kNowUs).has_value());
      CHECK(keys->check(provider.sign(claims(), with(header, "kid", nullptr)), kNowUs).has_value());
      CHECK(code_of(keys->check(stranger.sign(claims(), header), kNowUs)) ==
            ErrorCode::kUnauthorized);
      const std::string altered = token.substr(0, token.find('.') + 1) +
                                  to_base64url(with(claims(), "sub", "bob").dump()) +
                                  token.substr(token.rfind('.'));
      CHECK(code_of(keys->check(altered, kNowUs)) == ErrorCode::kUnauthorized);
    }
  }
}

TEST_CASE("a key verifies only what it is meant for, and unknown extensions are rejected") {
  const IdentityProvider ec, rsa(Kind::kRsa, "rsa"), weak(Kind::kShortRsa, "weak"),
      encrypting(Kind::kEc, "enc");
  const KeysFile file(Json{{"keys",
                            {ec.public_key(), with(rsa.public_key(), "alg", "RS256"),
                             weak.public_key(), with(encrypting.public_key(), "use", "enc")}}}
                          .dump());
  const auto keys = JwtKeys::open(options(file)).value();
  CHECK(keys->check(ec.sign(claims()), kNowUs).has_value());
  CHECK(keys->check(rsa.sign(claims()), kNowUs).has_value());
  for (const std::string& token :
       {weak.sign(claims()), encrypting.sign(claims()), ec.sign(claims(), {{"alg", "ES384"}}),
        rsa.sign(claims(), {{"alg", "PS256"}}), rsa.sign(claims(), {{"alg", "HS256"}}),
        ec.sign(claims(), {{"crit", {"must-know"}}, {"must-know", 1}}),
        ec.sign(with(claims(), "cnf", {{"jkt", "thumbprint"}})), std::string(".."),
        std::string("e30..")}) {
    INFO(token);
    CHECK(code_of(keys->check(token, kNowUs)) == ErrorCode::kUnauthorized);
  }
}

TEST_CASE("key_ops and alg exclude keys that are not for signatures") {
  const IdentityProvider other(Kind::kEc, "other"), provider(Kind::kRsa);
  const auto accepts = [&](const std::string& member, const Json& value) {
    const KeysFile file(
        Json{{"keys", {other.public_key(), with(provider.public_key(), member, value)}}}.dump());
    return JwtKeys::open(options(file)).value()->check(provider.sign(claims()), kNowUs).has_value();
  };
  CHECK(accepts("key_ops", Json::array({"sign", "verify"})));
  CHECK_FALSE(accepts("key_ops", Json::array({"encrypt"})));
  CHECK(accepts("alg", "RS256"));
  CHECK_FALSE(accepts("alg", "RSA-OAEP"));
}

TEST_CASE("client_id stands in for the audience only if the token has none") {
  Json token = with(claims(), "client_id", "shop");
  CHECK_FALSE(checked(token, {.audience = "shop"}).has_value());
  token.erase("aud");
  CHECK(checked(token, {.audience = "shop"}).has_value());
  CHECK(code_of(checked(token, {.audience = "other"})) == ErrorCode::kUnauthorized);
  CHECK(checked(token, {}).has_value());
}

TEST_CASE("the keys of an object are roles if their values are objects") {
  const Json roles = Json::parse(R"({"team": {"2867": "example.org"}, "admin": false, "id": "x"})");
  for (const Json& claim : {roles, Json::array({roles})})
    CHECK(checked(with(claims(), "roles", claim), {.audience = "andyx"}).value().roles ==
          Strings{"team"});
}

TEST_CASE("a token with an audience needs a matching setting, or an explicit *") {
  const auto accepts = [](const std::string& setting, const Json& audience) {
    Json token = claims();
    token.merge_patch({{"aud", audience}});  // null removes it
    return checked(token, {.audience = setting}).has_value();
  };
  CHECK(accepts("", nullptr));
  CHECK_FALSE(accepts("", "other"));
  CHECK_FALSE(accepts("", {"a", "b"}));
  CHECK_FALSE(accepts("", ""));
  CHECK(accepts("*", "other"));
  CHECK(accepts("*", nullptr));
  CHECK(accepts("andyx", {"other", "andyx"}));
  CHECK(accepts("Andy X", "Andy X"));
  CHECK_FALSE(accepts("andyx", "not andyx"));
  CHECK_FALSE(accepts("andyx", "*"));
  CHECK_FALSE(accepts("andyx", nullptr));
}

TEST_CASE("claims are found by name or by path, and only scopes are split at spaces") {
  Json token = claims();
  token.merge_patch(Json::parse(R"({
    "realm_access": {"roles": ["/team", "Domain Admins"]},
    "resource_access": {"shop.api": {"roles": ["client"]}},
    "https://example.org/roles": ["namespaced"],
    "a.b": "literal", "a": {"b": "nested"},
    "kubernetes.io": {"namespace": "shop", "serviceaccount": {"name": "web"}},
    "scope": "read  write", "scp": "one two", "group": "former team"})"));
  const auto roles = [&](const std::string& claim) {
    return checked(token, {.audience = "andyx", .roles_claim = claim}).value().roles;
  };
  CHECK(roles("realm_access.roles") == Strings{"/team", "Domain Admins"});
  CHECK(roles("resource_access.shop.api.roles") == Strings{"client"});
  CHECK(roles("https://example.org/roles") == Strings{"namespaced"});
  CHECK(roles("a.b") == Strings{"literal"});
  CHECK(roles("kubernetes.io.namespace") == Strings{"shop"});
  CHECK(roles("scope") == Strings{"read", "write"});
  CHECK(roles("scp") == Strings{"one", "two"});
  CHECK(roles("group") == Strings{"former team"});
  for (const char* missing : {"realm_access", "realm_access.groups", "sub.x", "a.", "."})
    CHECK(roles(missing).empty());
  CHECK(checked(token, {.audience = "andyx", .user_claim = "kubernetes.io.serviceaccount.name"})
            .value()
            .user == "web");
}

TEST_CASE("roles beyond the limit are counted") {
  Strings many;
  for (std::size_t i = 0; i < kMaxJwtRoles + 3; ++i) many.push_back("role" + std::to_string(i));
  const JwtClaims result = checked(with(claims(), "roles", many), {.audience = "andyx"}).value();
  many.resize(kMaxJwtRoles);
  CHECK(result.roles == many);
  CHECK(result.ignored_roles == 3);
}

TEST_CASE("a provider's name is any printable text that is not reserved") {
  for (const std::string& name :
       Strings{"auth0|6553", "repo:acme/shop:ref:refs/heads/main", "CN=a,O=b", "Zoë 李 🙂",
               std::string(kMaxExternalNameBytes, 'a')}) {
    INFO(name);
    CHECK(check_external_name(name).has_value());
  }
  for (const std::string& name :
       Strings{"", "$local", " a", "a ", "a\nb", "a\x1b[0m", "a\x7f", std::string("a\0b", 3),
               "a\xc2\x85", "a\xe2\x80\xa8", "\xff", "\x80", "a\xc3", "\xc3(", "\xc0\xaf",
               "\xed\xa0\x80", "\xf4\x90\x80\x80", std::string(kMaxExternalNameBytes + 1, 'a')}) {
    INFO(name);
    CHECK(code_of(check_external_name(name)) == ErrorCode::kBadArgument);
  }
}

TEST_CASE("a well-formed key set without a usable key withdraws the previous keys") {
  const IdentityProvider provider, unknown(Kind::kEc, "unknown");
  const std::string token = provider.sign(claims());
  for (const char* none : {R"({"keys":[]})", R"({"keys":[{"kty":"OKP","crv":"Ed448"},7]})"}) {
    INFO(none);
    const KeysFile file(provider.keys());
    const auto from_file = JwtKeys::open(options(file)).value();
    file.write(none);
    CHECK(from_file->read_again() == true);
    CHECK(code_of(from_file->check(token, kNowUs)) == ErrorCode::kUnauthorized);
    CHECK(code_of(JwtKeys::open(options(file))) == ErrorCode::kBadArgument);

    WebServer web(provider.keys());
    const auto from_url = JwtKeys::open(url_options(web.url)).value();
    REQUIRE(wait_until([&] { return from_url->check(token, kNowUs).has_value(); }));
    web.serve_now(none);
    CHECK(wait_until([&] {
      (void)from_url->check(unknown.sign(claims()), kNowUs);  // triggers a fetch
      return code_of(from_url->check(token, kNowUs)) == ErrorCode::kUnauthorized;
    }));
  }
}

TEST_CASE("keys of a URL outlast an outage, but not their maximum age") {
  const IdentityProvider provider;
  const std::string token = provider.sign(with(claims(), "exp", 1e10));
  WebServer web(provider.keys());
  const auto keys = JwtKeys::open(url_options(web.url)).value();
  REQUIRE(wait_until([&] { return keys->check(token, kNowUs).has_value(); }));
  web.require_token("unknown to the server");
  const TimeUs too_late_us = net::wall_time_us() + kMaxJwtKeyAgeUs;
  CHECK(wait_until([&] {
    const auto late = keys->check(token, too_late_us);
    return code_of(late) == ErrorCode::kUnreachable && late.error().message.contains("401");
  }));
  CHECK(keys->check(token, too_late_us - (kMaxJwtKeyAgeUs / 2)).has_value());

  const KeysFile file(provider.keys());
  CHECK(JwtKeys::open(options(file)).value()->check(token, too_late_us).has_value());
}

TEST_CASE("clients are not told the password in the URL of the keys") {
  const IdentityProvider provider, stranger;
  std::string token = stranger.sign(claims());
  WebServer web("not a key set");
  std::string url = web.url;
  url.insert(url.find("127.0.0.1"), "me:hunter2@");
  const auto keys = JwtKeys::open(url_options(url)).value();
  const auto eventually_reports = [&](const std::string& reason) {
    return wait_until([&] {
      const std::string message = keys->check(token, kNowUs).error().message;
      REQUIRE_FALSE(message.contains("hunter2"));
      return message.contains(reason);
    });
  };
  CHECK(eventually_reports("Key Set"));
  web.serve_now(provider.keys());
  CHECK(eventually_reports("signature"));
  web.require_token("another");
  token = stranger.sign(with(claims(), "iat", 1e10));
  CHECK(eventually_reports("error: 401"));
}

TEST_CASE("discovery uses only the issuer's own document, and only a web URL in it") {
  const IdentityProvider provider;
  const KeysFile file(provider.keys());
  WebServer web(provider.keys());
  const std::string issuer = web.origin + "/tenant/";
  const std::string token = provider.sign(with(claims(), "iss", issuer));
  for (const std::string& url : {std::string(), issuer + ".well-known/openid-configuration"}) {
    INFO(url);
    web.serve_discovery("/tenant", web.origin + "/other", web.url);
    JwtOptions discovering = url_options(url);
    discovering.issuer = issuer;
    const auto keys = JwtKeys::open(discovering).value();
    CHECK(wait_until([&] { return reports(*keys, token, web.origin + "/other"); }));
    web.serve_discovery("/tenant", issuer, "file://" + file.path);
    CHECK(wait_until([&] { return reports(*keys, token, file.path); }));
    web.serve_discovery("/tenant", issuer, web.url);
    CHECK(wait_until([&] { return keys->check(token, kNowUs).has_value(); }));
  }
  CHECK(code_of(JwtKeys::open({.issuer = "not a URL"})) == ErrorCode::kBadArgument);
}

TEST_CASE("the token for fetching keys goes to another origin only with a dedicated CA") {
  const IdentityProvider provider;
  WebServer discovery(""), elsewhere(provider.keys());
  discovery.serve_discovery("", discovery.origin, elsewhere.url);
  discovery.require_token("secret");
  elsewhere.require_token("secret");
  const KeysFile token_file("secret\n");
  JwtOptions discovering = url_options("");
  discovering.issuer = discovery.origin;
  discovering.token_file = token_file.path;
  const std::string token = provider.sign(with(claims(), "iss", discovery.origin));
  const auto without_ca = JwtKeys::open(discovering).value();
  CHECK(wait_until([&] { return reports(*without_ca, token, elsewhere.url); }));
  discovering.authorities = "unused-without-https.pem";
  const auto with_ca = JwtKeys::open(discovering).value();
  CHECK(wait_until([&] { return with_ca->check(token, kNowUs).has_value(); }));

  // same_origin() only parses its arguments, so these hosts are never contacted.
  CHECK(net::same_origin("https://idp.invalid/a", "https://IDP.invalid:443/b"));
  CHECK_FALSE(net::same_origin("https://idp.invalid/", "https://idp.invalid@other.invalid/"));
  CHECK_FALSE(net::same_origin("https://idp.invalid/", "http://idp.invalid:443/"));
}

}  // namespace
}  // namespace andyx::server::jwt_test
