// Users and tokens: what their grants come to, and their way through log and snapshot.
#include <doctest/doctest.h>

#include "protocol/base/limits.h"
#include "server/metadata/snapshot.h"
#include "tests/server/core/metadata/metadata_commands.h"

namespace andyx::server::test {
namespace {

using namespace role;

std::shared_ptr<const Identity> found(const History& history, std::string_view name) {
  return history.image().identities.find(name);
}
// What a command is decided on.
std::uint64_t seen(const History& history, std::string_view name) {
  const auto identity = found(history, name);
  return identity ? hash_content(*identity) : 0;
}

TEST_CASE("the nearest grant decides, and nothing is allowed without one") {
  const Grants grants{{"shop", kConsume},
                      {"shop/orders", kProduce},
                      {"shop/orders/eu/inv*", kAdmin},
                      {"shop/orders/eu/invoices", 0},
                      {"lab*", kConsume}};
  CHECK(roles_at(grants, "shop") == kConsume);
  CHECK(roles_at(grants, "shop/stock/eu/x") == kConsume);
  CHECK(roles_at(grants, "shop/orders") == kProduce);
  CHECK(roles_at(grants, "shop/orders/eu/in") == kProduce);
  CHECK(roles_at(grants, "shop/orders/eu/inventory") == kAll);
  CHECK(roles_at(grants, "shop/orders/eu/invoices") == 0);
  CHECK(roles_at(grants, "shop/orders2") == kConsume);
  CHECK(roles_at(grants, "shops") == 0);
  CHECK(roles_at(grants, "lab") == kConsume);
  CHECK(roles_at(grants, "labs/a/b/c") == kConsume);
  CHECK(roles_at(grants, "") == 0);
  CHECK(roles_at({{"*", kConsume}}, "") == kConsume);
  CHECK(roles_at({{"shop/*", kConsume}}, "shop") == 0);
  CHECK(roles_at({{"shop/*", kConsume}}, "shop/orders") == kConsume);
  CHECK(roles_at({}, "shop") == 0);
}

TEST_CASE("who administers a place administers all of it") {
  const Grants grants{{"shop", kAdmin}, {"shop/payroll", kConsume}, {"shop/lab*", 0}};
  CHECK(administers(grants, "shop/orders"));
  CHECK_FALSE(administers(grants, "shop"));
  CHECK_FALSE(administers(grants, "shop/payroll"));
  CHECK_FALSE(administers(grants, "shop/*"));
  CHECK_FALSE(administers(grants, "shop/lab"));
  CHECK(administers(grants, "shop/or*"));
  CHECK_FALSE(administers(grants, "sh*"));
  CHECK_FALSE(administers(grants, "*"));
  CHECK_FALSE(administers(grants, ""));
  CHECK(administers({{"*", kAdmin}}, "*"));
  CHECK(administers({{"*", kAdmin}}, ""));
  CHECK_FALSE(administers({{"*", kAdmin}, {"shop", kConsume}}, "*"));
  CHECK_FALSE(administers({{"sh*", kAdmin}}, "s*"));
}

TEST_CASE("levels are seen on the way to what is allowed") {
  const Grants grants{{"shop/orders/eu/invoices", kConsume}, {"lab", 0}};
  for (const char* place : {"", "shop", "shop/orders", "shop/orders/eu", "shop/orders/eu/invoices"})
    CHECK(sees(grants, place));
  for (const char* place : {"shops", "shop/stock", "shop/orders/eu/x", "lab"})
    CHECK_FALSE(sees(grants, place));
  CHECK_FALSE(sees({}, ""));
}

TEST_CASE("places are levels, topics, and beginnings of their names") {
  for (const char* good :
       {"*", "t", "t*", "t/*", "t/p", "t/p/c", "t/p/c/x", "t/p/c/x*", "t/p/c/*"}) {
    CAPTURE(good);
    CHECK(check_place(good).has_value());
  }
  for (const char* bad :
       {"", "/", "/*", "t/", "**", "t*/p", "a*b", "andyx://t", "t/p/c/x/*", "t p"}) {
    CAPTURE(bad);
    CHECK_FALSE(check_place(bad).has_value());
  }
}

TEST_CASE("users are made, altered and deleted; a snapshot holds them") {
  History history = History::with_node();
  const std::uint64_t empty_hash =
      decode_snapshot(encode_snapshot(history.image())).value()->hash();
  CHECK(empty_hash == history.image().hash());
  const auth::Verifier secret = auth::make_verifier("pencil");
  const IdentitySpec alice{.name = "alice@example.org",
                           .verifier = secret,
                           .grants = {{"shop", kConsume}, {"shop", kProduce}},
                           .description = "größer",
                           .expires_us = 77'000'000,
                           .subscription = "billing",
                           .quotas = {.bytes_in = 7, .requests = 9}};
  CHECK(code_of(history.apply(CreateIdentityCommand{alice})) == ErrorCode::kOk);
  CHECK(code_of(history.apply(CreateIdentityCommand{alice})) == ErrorCode::kIdentityExists);
  REQUIRE(found(history, alice.name));
  CHECK(found(history, alice.name)->spec.grants == Grants{{"shop", kProduce}});

  const auto alter = [&](Grants grants, TimeUs expires_us = -1,
                         const auth::Verifier& verifier = {}) {
    return code_of(history.apply(AlterIdentityCommand{alice.name, verifier, std::move(grants),
                                                      expires_us, seen(history, alice.name)}));
  };
  CHECK(alter({{"lab", kAdmin}}) == ErrorCode::kOk);
  CHECK(found(history, alice.name)->spec.grants == Grants{{"shop", kProduce}, {"lab", kAdmin}});
  CHECK(found(history, alice.name)->spec.verifier == secret);
  CHECK(found(history, alice.name)->spec.expires_us == 77'000'000);
  CHECK(alter({{"shop", kRemoved}}, 0, auth::make_verifier("pen")) == ErrorCode::kOk);
  CHECK(found(history, alice.name)->spec.grants == Grants{{"lab", kAdmin}});
  CHECK(found(history, alice.name)->spec.verifier != secret);
  CHECK(found(history, alice.name)->spec.expires_us == 0);
  const auto set = [&](const std::string& key, const std::string& value) {
    return code_of(history.apply(AlterIdentityCommand{
        .name = alice.name, .seen = seen(history, alice.name), .quotas = {{key, value}}}));
  };
  CHECK(set("quota-bytes-out", "8000000000") == ErrorCode::kOk);
  CHECK(set("quota-requests", "") == ErrorCode::kOk);
  CHECK(set("quota-requests", "many") == ErrorCode::kBadArgument);
  CHECK(set("max-message-bytes", "9") == ErrorCode::kBadArgument);
  CHECK(found(history, alice.name)->spec.quotas == Quotas{7, 8'000'000'000, 0, 0});

  const auto copy = decode_snapshot(encode_snapshot(history.image()));
  REQUIRE(copy.has_value());
  CHECK((*copy)->hash() == history.image().hash());
  CHECK((*copy)->identities.find(std::string_view(alice.name))->spec ==
        found(history, alice.name)->spec);

  // Somebody else was quicker.
  CHECK(code_of(history.apply(DeleteIdentityCommand{alice.name, 1})) == ErrorCode::kOverloaded);
  CHECK(code_of(history.apply(AlterIdentityCommand{alice.name})) == ErrorCode::kOverloaded);
  CHECK(code_of(history.apply(DeleteIdentityCommand{alice.name, seen(history, alice.name)})) ==
        ErrorCode::kOk);
  CHECK(code_of(history.apply(DeleteIdentityCommand{alice.name})) == ErrorCode::kUnknownIdentity);
  CHECK(alter({}) == ErrorCode::kUnknownIdentity);
}

void raise_feature_level(History& history) {
  const auto command = RaiseFeatureLevelCommand::for_all_nodes(history.image(), kOldestServedLevel);
  REQUIRE(code_of(history.apply(command)) == ErrorCode::kOk);
}

TEST_CASE("the monitor permission can be granted to a new and to an existing user") {
  History history = History::with_node();
  const Grants monitor{{"*", kMonitor}};
  REQUIRE(code_of(history.apply(CreateIdentityCommand{{.name = "old"}})) == ErrorCode::kOk);
  const CreateIdentityCommand create{{.name = "new", .grants = monitor}};
  const AlterIdentityCommand alter{.name = "old", .grants = monitor, .seen = seen(history, "old")};
  raise_feature_level(history);
  REQUIRE(code_of(history.apply(create)) == ErrorCode::kOk);
  REQUIRE(code_of(history.apply(alter)) == ErrorCode::kOk);
  CHECK(found(history, "new")->spec.grants == monitor);
  CHECK(found(history, "old")->spec.grants == monitor);
}

TEST_CASE(
    "a SCRAM-SHA-512 verifier is stored from feature level 1 on, and never outlives its password") {
  History history = History::with_node();
  const auth::Verifier none{}, sha256 = auth::make_verifier("pencil");
  const auth::Verifier sha512{"some salt", auth::kIterations, std::string(64, 'a'),
                              std::string(64, 'b')};
  const auto create = [&](const std::string& name, const auth::Verifier& second) {
    return code_of(history.apply(
        CreateIdentityCommand{{.name = name, .verifier = sha256, .verifier_sha512 = second}}));
  };
  const auto alter = [&](const auth::Verifier& first, const auth::Verifier& second) {
    return code_of(history.apply(AlterIdentityCommand{
        .name = "a", .verifier = first, .seen = seen(history, "a"), .verifier_sha512 = second}));
  };
  const auto stored = [&](std::string_view name) {
    return found(history, name)->spec.verifier_sha512;
  };

  // An older node does not see the second verifier, so not even an invalid one may have an effect.
  REQUIRE(create("a", sha512) == ErrorCode::kOk);
  CHECK(stored("a") == none);
  CHECK(alter(sha256, sha256) == ErrorCode::kOk);
  CHECK(stored("a") == none);

  raise_feature_level(history);
  CHECK(create("b", sha256) == ErrorCode::kBadArgument);
  REQUIRE(create("b", sha512) == ErrorCode::kOk);
  CHECK(stored("b") == sha512);
  CHECK(alter(sha256, sha256) == ErrorCode::kBadArgument);
  CHECK(alter(none, sha512) == ErrorCode::kBadArgument);
  CHECK(alter(sha256, sha512) == ErrorCode::kOk);
  CHECK(alter(none, none) == ErrorCode::kOk);
  CHECK(stored("a") == sha512);
  const auto copy = decode_snapshot(encode_snapshot(history.image()));
  REQUIRE(copy.has_value());
  CHECK((*copy)->identities.find(std::string_view("a"))->spec.verifier_sha512 == sha512);
  CHECK(alter(auth::make_verifier("pen"), none) == ErrorCode::kOk);
  CHECK(stored("a") == none);
}

TEST_CASE("names from certificates and providers cannot have a password") {
  History history = History::with_node();
  const auto create = [&](const IdentitySpec& spec) {
    return code_of(history.apply(CreateIdentityCommand{spec}));
  };
  const std::string name = "spiffe://example.org/web";
  raise_feature_level(history);
  const auth::Verifier secret = auth::make_verifier("pencil");
  CHECK(create({.name = name, .verifier = secret}) == ErrorCode::kBadArgument);
  CHECK(create({.name = name, .token = true}) == ErrorCode::kBadArgument);
  CHECK(create({.name = "$local"}) == ErrorCode::kBadArgument);
  CHECK(create({.name = name}) == ErrorCode::kOk);
  CHECK(code_of(history.apply(
            AlterIdentityCommand{.name = name, .verifier = secret, .seen = seen(history, name)})) ==
        ErrorCode::kBadArgument);
}

TEST_CASE("what is wrong with a user is said, and changes nothing") {
  History history = History::with_node();
  const auto create = [&](const IdentitySpec& spec) {
    return code_of(history.apply(CreateIdentityCommand{spec}));
  };
  CHECK(create({.name = ""}) == ErrorCode::kBadArgument);
  CHECK(create({.name = "a b", .token = true}) == ErrorCode::kBadArgument);
  CHECK(create({.name = "a", .expires_us = 1}) == ErrorCode::kBadArgument);
  CHECK(create({.name = std::string(limits::kMaxNameBytes + 1, 'a'), .token = true}) ==
        ErrorCode::kBadArgument);
  CHECK(create({.name = "a", .grants = {{"x/", 1}}}) == ErrorCode::kBadName);
  CHECK(create({.name = "a", .grants = {{"x", 16}}}) == ErrorCode::kBadArgument);
  CHECK(create({.name = "a", .grants = Grants(limits::kMaxGrants + 1, {"x", 1})}) ==
        ErrorCode::kLimitReached);
  auth::Verifier weak = auth::make_verifier("x");
  weak.iterations = 1;
  CHECK(create({.name = "a", .verifier = weak}) == ErrorCode::kBadArgument);
  CHECK(create({.name = "a", .description = std::string(2'000, 'x')}) == ErrorCode::kBadArgument);
  CHECK(history.image().identities.empty());
}

TEST_CASE("with a deleted level goes what was allowed there, and its tokens") {
  History history = History::with_node();
  REQUIRE(history.apply(CreateScopeCommand{"shop", {}}).status);
  REQUIRE(
      history.apply(CreateIdentityCommand{{.name = "t", .token = true, .grants = {{"shop", 1}}}})
          .status);
  REQUIRE(history
              .apply(CreateIdentityCommand{
                  {.name = "u", .grants = {{"shop/a", 1}, {"shop/b", 0}, {"shops", 1}}}})
              .status);
  REQUIRE(history.apply(DeleteScopeCommand{"shop"}).status);
  CHECK_FALSE(found(history, "t"));
  REQUIRE(found(history, "u"));
  CHECK(found(history, "u")->spec.grants == Grants{{"shop/b", 0}, {"shops", 1}});
}

TEST_CASE("a user stays in its tenant if its only scope is deleted, but not in an older log") {
  for (const FeatureLevel level : {FeatureLevel{1}, kOldestServedLevel}) {
    History history = History::with_node();
    REQUIRE(history.apply(RaiseFeatureLevelCommand{level, {{1, 1}}}).status);
    REQUIRE(history.apply(CreateScopeCommand{"shop", {}}).status);
    REQUIRE(history.apply(CreateScopeCommand{"shop/a", {}}).status);
    REQUIRE(history.apply(CreateIdentityCommand{{.name = "u", .grants = {{"shop/a", 1}}}}).status);
    REQUIRE(history.apply(DeleteScopeCommand{"shop/a"}).status);
    Grants expected;
    if (level == kOldestServedLevel) expected = Grants{{"shop", role::kPlaceholder}};
    CHECK(found(history, "u")->spec.grants == expected);
  }
}

}  // namespace
}  // namespace andyx::server::test
