#include "server/base/jwt_keys.h"

#include <cjose/cjose.h>

#include <algorithm>
#include <chrono>
#include <fstream>
#include <nlohmann/json.hpp>
#include <sstream>
#include <utility>

#include "protocol/base/file_state.h"
#include "protocol/net/loop.h"
#include "server/base/fetch.h"
#include "server/base/log.h"
#include "server/core/metadata/identity.h"

namespace andyx::server {
namespace {

using Json = nlohmann::json;

constexpr TimeUs kLeewayUs = 60'000'000;  // of clocks that differ
constexpr std::size_t kMostBytes = 64 * 1'024;
constexpr std::size_t kMostRoles = 100;
constexpr std::chrono::minutes kFetchEvery{5};

struct Free {
  void operator()(cjose_jws_t* token) const { cjose_jws_release(token); }
};
using Signed = std::unique_ptr<cjose_jws_t, Free>;

std::unexpected<Error> refused(
    const std::string& why,
    std::string remedy =
        "Obtain a token from the identity provider that this server is configured for.") {
  return fail(ErrorCode::kUnauthorized, "the identity provider's token was rejected: " + why,
              std::move(remedy));
}

std::string text_in(const Json& object, const std::string& name) {
  const auto found = object.find(name);
  return found != object.end() && found->is_string() ? found->get<std::string>() : std::string();
}

TimeUs time_in(const Json& object, const std::string& name) {
  const auto found = object.find(name);
  constexpr double kMost = 1e11;  // seconds: beyond the year 5000
  if (found == object.end() || !found->is_number()) return 0;
  return static_cast<TimeUs>(std::clamp(found->get<double>(), 0.0, kMost) * 1e6);
}

// A text of words, as `scope` is, or a list.
std::vector<std::string> words_in(const Json& object, const std::string& name) {
  std::vector<std::string> words;
  const auto found = object.find(name);
  if (found == object.end()) return words;
  if (found->is_string()) {
    std::istringstream text(found->get<std::string>());
    for (std::string word; text >> word;) words.push_back(word);
  }
  if (found->is_array()) {
    for (const Json& one : *found)
      if (one.is_string()) words.push_back(one.get<std::string>());
  }
  return words;
}

std::unexpected<Error> not_there_yet(const std::string& url) {
  return fail(ErrorCode::kUnreachable,
              "the keys of the identity provider are still being fetched: " + url,
              "Try again in a moment. If the error persists, check that the server can "
              "reach that URL.");
}

Json claims_in(cjose_jws_t* token) {
  std::uint8_t* text = nullptr;
  std::size_t size = 0;
  cjose_err error{};
  if (!cjose_jws_get_plaintext(token, &text, &size, &error)) return {};
  return Json::parse(text, text + size, nullptr, false);
}

}  // namespace

struct JwtKeys::Keys {
  struct Release {
    void operator()(cjose_jwk_t* key) const { cjose_jwk_release(key); }
  };
  using Key = std::unique_ptr<cjose_jwk_t, Release>;
  struct One {
    std::string id;  // `kid`; empty: it has none
    Key key;
  };
  std::vector<One> all;
};

JwtKeys::JwtKeys(JwtOptions options) : options_(std::move(options)) {}
JwtKeys::~JwtKeys() = default;

Result<std::shared_ptr<JwtKeys>> JwtKeys::open(JwtOptions options) {
  std::shared_ptr<JwtKeys> made(new JwtKeys(std::move(options)));
  if (is_url(made->options_.keys_file)) {
    made->fetcher_ = std::jthread(
        [keys = made.get()](const std::stop_token& stop) { keys->keep_fetching(stop); });
    return made;
  }
  if (auto read = made->read_again(); !read) return std::unexpected(read.error());
  return made;
}

Result<bool> JwtKeys::read_again() {
  const std::string& path = options_.keys_file;
  if (fetcher_.joinable()) return false;
  std::string state = file_state(path);
  if (!state.empty() && state == seen_) return false;
  std::ifstream file(path);
  if (!file.is_open())
    return fail(ErrorCode::kBadArgument, path + ": the file cannot be read",
                "Check the path in --jwt-keys and the file's permissions.");
  if (auto taken = take({std::istreambuf_iterator<char>(file), {}}); !taken)
    return std::unexpected(taken.error());
  seen_ = std::move(state);
  return true;
}

void JwtKeys::keep_fetching(const std::stop_token& stop) {
  const std::chrono::milliseconds pause(options_.fetch_pause_ms);
  std::string last_error;
  while (!stop.stop_requested()) {
    const TimeUs now_us = net::wall_time_us();
    const auto text =
        fetch({.url = options_.keys_file, .authorities = options_.authorities, .gives_up = [&stop] {
                 return stop.stop_requested();
               }});
    const Status taken = text ? take(*text) : std::unexpected(text.error());
    const std::string error = taken ? "" : taken.error().message;
    if (std::exchange(last_error, error) != error && !taken && !stop.stop_requested())
      log::error("could not refresh the keys of the identity provider", {{"message", error}});
    std::unique_lock lock(mutex_);
    if (taken) keys_from_us_ = now_us;
    wanted_.wait_for(lock, stop, pause, [] { return false; });
    if (taken) wanted_.wait_for(lock, stop, kFetchEvery, [this] { return lacks_key_; });
    lacks_key_ = false;
  }
}

Status JwtKeys::take(const std::string& text) {
  const auto wrong = [&](const std::string& what) {
    return fail(ErrorCode::kBadArgument, options_.keys_file + ": " + what,
                "Specify the identity provider's key set (JWKS) with --jwt-keys.");
  };
  const Json set = Json::parse(text, nullptr, false);
  if (!set.is_object() || !set.contains("keys") || !set["keys"].is_array())
    return wrong("not a JSON Web Key Set: expected {\"keys\":[…]}");
  auto keys = std::make_unique<Keys>();
  for (const Json& one : set["keys"]) {
    // Others are for encryption, or of kinds that are not used here.
    const std::string kind = text_in(one, "kty");
    if ((kind != "RSA" && kind != "EC") || text_in(one, "use") == "enc") continue;
    const std::string key_text = one.dump();
    cjose_err error{};
    Keys::Key key(cjose_jwk_import(key_text.c_str(), key_text.size(), &error));
    if (key == nullptr) {  // of a kind that others use (RFC 7517, 5)
      log::warn("ignored an unusable key of the identity provider",
                {{"key", text_in(one, "kid")}, {"message", error.message}});
      continue;
    }
    keys->all.push_back({text_in(one, "kid"), std::move(key)});
  }
  if (keys->all.empty())
    return wrong("the key set contains no RSA or EC public key for signatures");
  const std::lock_guard lock(mutex_);
  keys_ = std::move(keys);
  return {};
}

Result<JwtClaims> JwtKeys::check(std::string_view token, TimeUs now_us) const {
  if (token.size() > kMostBytes) return refused("it is too long");
  const std::lock_guard lock(mutex_);
  if (keys_ == nullptr) return not_there_yet(options_.keys_file);
  cjose_err error{};
  const Signed parsed(cjose_jws_import(token.data(), token.size(), &error));
  if (parsed == nullptr) return refused("it is not a signed token (JWS)");
  cjose_header_t* const header = cjose_jws_get_protected(parsed.get());
  const auto said = [&](const char* name) {
    const char* value = cjose_header_get(header, name, &error);
    return std::string(value == nullptr ? "" : value);
  };
  const std::string algorithm = said("alg"), id = said("kid");
  if (algorithm != "RS256" && algorithm != "ES256")
    return refused("it is signed with " + algorithm + ", but only RS256 and ES256 are supported");
  // A token names its key where there are several.
  const bool verified = std::ranges::any_of(keys_->all, [&](const Keys::One& one) {
    const bool fits = cjose_jwk_get_kty(one.key.get(), &error) ==
                      (algorithm == "RS256" ? CJOSE_JWK_KTY_RSA : CJOSE_JWK_KTY_EC);
    return fits && (id.empty() || one.id.empty() || id == one.id) &&
           cjose_jws_verify(parsed.get(), one.key.get(), &error);
  });
  if (!verified) {
    lacks_key_ = true;
    wanted_.notify_one();
    if (fetcher_.joinable() && time_in(claims_in(parsed.get()), "iat") > keys_from_us_)
      return not_there_yet(options_.keys_file);
    return refused("its signature does not match any key in " + options_.keys_file);
  }

  const Json claims = claims_in(parsed.get());
  if (!claims.is_object()) return refused("it has no claims");
  if (text_in(claims, "iss") != options_.issuer)
    return refused("it has the wrong issuer, '" + text_in(claims, "iss") + "'");
  if (!options_.audience.empty() &&
      std::ranges::count(words_in(claims, "aud"), options_.audience) == 0)
    return refused("its audience does not include " + options_.audience);
  JwtClaims out{.user = text_in(claims, options_.user_claim),
                .roles = words_in(claims, options_.roles_claim),
                .expires_us = time_in(claims, "exp")};
  // Others name nobody here.
  std::erase_if(out.roles, [](const std::string& role) { return !check_identity_name(role); });
  if (out.roles.size() > kMostRoles) out.roles.resize(kMostRoles);
  if (out.user.empty()) return refused("it lacks the claim " + options_.user_claim);
  if (out.expires_us == 0) return refused("it has no expiry time");
  if (out.expires_us + kLeewayUs <= now_us)
    return refused("it has expired", "Obtain a new token from the identity provider.");
  if (time_in(claims, "nbf") > now_us + kLeewayUs)
    return refused("it is not valid yet",
                   "Check the clocks of the server and the identity provider.");
  return out;
}

}  // namespace andyx::server
