// What ACLs allow and deny, and the commands that store them.
#include "server/core/metadata/acl.h"

#include "protocol/base/limits.h"
#include "tests/server/core/metadata/metadata_commands.h"

namespace andyx::server::test::acl_test {
namespace {

using enum AclOperation;
constexpr AclVerdict kSilent = AclVerdict::kNone, kAllowed = AclVerdict::kAllow,
                     kDenied = AclVerdict::kDeny;
const std::string kNamespace = "shop/orders/eu";

// A name that ends in '+' is a prefix.
Acl allow(const std::string& user, AclOperation operation, std::string name,
          std::string host = "*") {
  const bool prefixed = name.ends_with('+');
  if (prefixed) name.pop_back();
  return {kNamespace,          "User:" + user,
          AclResource::kTopic, prefixed ? AclPattern::kPrefixed : AclPattern::kLiteral,
          std::move(name),     std::move(host),
          operation,           AclPermission::kAllow};
}

Acl deny(const std::string& user, AclOperation operation, std::string name,
         std::string host = "*") {
  Acl acl = allow(user, operation, std::move(name), std::move(host));
  acl.permission = AclPermission::kDeny;
  return acl;
}

struct Stored : History {
  Stored() : History(History::with_node()) {
    REQUIRE(apply(RaiseFeatureLevelCommand{kOldestServedLevel, {{1, 1}}}).status);
  }
  void add(std::vector<Acl> acls) { REQUIRE(apply(CreateAclsCommand{std::move(acls)}).status); }
  AclVerdict verdict(const std::string& user, AclOperation operation, std::string_view topic,
                     std::string_view host = "10.0.0.1") const {
    return acl_verdict(image().acls, kNamespace, {{&user, 1}, host}, AclResource::kTopic, topic,
                       operation);
  }
  bool covers(const std::string& user, const Acl& acl) const {
    return acls_cover(image().acls, {{&user, 1}, "10.0.0.1"}, acl);
  }
};

TEST_CASE_FIXTURE(Stored, "an ACL matches a literal name, a prefix or every name") {
  add({allow("ann", kRead, "orders"), allow("ann", kWrite, "o+"), allow("ann", kWrite, "pay+"),
       allow("ann", kWrite, "paa+"), allow("bob", kRead, "*"), allow("*", kDelete, "scratch")});
  CHECK(verdict("ann", kRead, "orders") == kAllowed);
  CHECK(verdict("ann", kRead, "orders2") == kSilent);
  CHECK(verdict("ann", kWrite, "orders") == kAllowed);
  CHECK(verdict("ann", kWrite, "pay") == kAllowed);
  CHECK(verdict("ann", kWrite, "payments") == kAllowed);
  CHECK(verdict("ann", kWrite, "pax") == kSilent);
  CHECK(verdict("an", kRead, "orders") == kSilent);
  CHECK(verdict("bob", kRead, "anything") == kAllowed);
  CHECK(verdict("eve", kDelete, "scratch") == kAllowed);
}

TEST_CASE_FIXTURE(Stored, "an ACL does not apply to another namespace or type of resource") {
  Acl elsewhere = allow("ann", kAll, "*"), group = elsewhere;
  elsewhere.name_space += "2";
  group.resource = AclResource::kGroup;
  add({elsewhere, group});
  CHECK(verdict("ann", kRead, "orders") == kSilent);
}

TEST_CASE_FIXTURE(Stored, "only denies apply to an outsider and to an unverified name") {
  add({allow("*", kRead, "t"), allow("ann", kRead, "t"), deny("*", kWrite, "t"),
       deny("ann", kDelete, "t")});
  const std::string name = "ann";
  const AclSubject subject{
      .users = {}, .host = {}, .is_in_namespace = false, .unverified_users = {&name, 1}};
  for (const AclOperation operation : {kRead, kWrite, kDelete}) {
    CHECK(acl_verdict(image().acls, kNamespace, subject, AclResource::kTopic, "t", operation) ==
          (operation == kRead ? kSilent : kDenied));
  }
}

TEST_CASE_FIXTURE(Stored, "a deny wins over a more specific allow, but only for its operation") {
  add({allow("ann", kAll, "secret"), deny("*", kRead, "s+")});
  CHECK(verdict("ann", kRead, "secret") == kDenied);
  CHECK(verdict("ann", kDescribe, "secret") == kAllowed);
  add({deny("ann", kAll, "*")});
  CHECK(verdict("ann", kWrite, "secret") == kDenied);
}

TEST_CASE_FIXTURE(Stored, "an allow implies only the operations that Kafka specifies") {
  add({allow("ann", kRead, "t"), allow("bob", kAlterConfigs, "t")});
  CHECK(verdict("ann", kDescribe, "t") == kAllowed);
  CHECK(verdict("ann", kDescribeConfigs, "t") == kSilent);
  CHECK(verdict("ann", kAll, "t") == kSilent);
  CHECK(verdict("bob", kDescribeConfigs, "t") == kAllowed);
  CHECK(verdict("bob", kDescribe, "t") == kSilent);
}

TEST_CASE_FIXTURE(Stored, "hosts are compared as addresses, and an unknown one fails closed") {
  add({allow("ann", kRead, "t", "10.0.0.1"), allow("ann", kWrite, "t"),
       deny("ann", kWrite, "t", "0:0:0:0:0:0:0:1")});
  CHECK(verdict("ann", kRead, "t", "::ffff:10.0.0.1") == kAllowed);
  CHECK(verdict("ann", kRead, "t", "10.0.0.2") == kSilent);
  CHECK(verdict("ann", kRead, "t", "") == kSilent);
  CHECK(verdict("ann", kWrite, "t", "10.0.0.1") == kAllowed);
  CHECK(verdict("ann", kWrite, "t", "::1") == kDenied);
  CHECK(verdict("ann", kWrite, "t", "") == kDenied);
}

TEST_CASE_FIXTURE(Stored, "a user's ACLs cover only what they include completely") {
  add({allow("ann", kRead, "pay+"), allow("ann", kWrite, "orders"),
       allow("ann", kDelete, "*", "10.0.0.1")});
  CHECK(covers("ann", allow("bob", kRead, "payments+")));
  CHECK(covers("ann", deny("bob", kDescribe, "orders")));
  CHECK_FALSE(covers("ann", allow("bob", kRead, "pa+")));
  CHECK_FALSE(covers("ann", allow("bob", kRead, "*")));
  CHECK_FALSE(covers("ann", allow("bob", kAll, "payments")));
  CHECK_FALSE(covers("ann", allow("bob", kWrite, "orders+")));
  CHECK_FALSE(covers("ann", allow("ann", kDelete, "*")));
  add({deny("*", kRead, "payroll")});
  CHECK_FALSE(covers("ann", allow("bob", kRead, "pay+")));
}

TEST_CASE_FIXTURE(Stored, "one invalid ACL rejects the whole command") {
  Acl bad = allow("ann", kRead, "t");
  SUBCASE("no user") { bad.principal = "Group:ann"; }
  SUBCASE("a path") { bad.name = "other/p/c/t"; }
  SUBCASE("no name") { bad.name = ""; }
  SUBCASE("a long name") { bad.name.assign(limits::kMaxAclTextBytes + 1, 'x'); }
  SUBCASE("a network") { bad.host = "10.0.0.0/8"; }
  SUBCASE("any operation") { bad.operation = static_cast<AclOperation>(1); }
  SUBCASE("another cluster") { bad.resource = AclResource::kCluster; }
  CHECK(code_of(apply(CreateAclsCommand{{allow("bob", kRead, "t"), bad}})) ==
        ErrorCode::kBadArgument);
  CHECK(image().acls.empty());
}

TEST_CASE_FIXTURE(Stored, "a full namespace accepts only ACLs that it has already") {
  std::vector<Acl> acls;
  acls.reserve(limits::kMaxAclsPerNamespace);
  for (std::size_t i = 0; i < limits::kMaxAclsPerNamespace; ++i)
    acls.push_back(allow("ann", kRead, std::to_string(i)));
  add(acls);
  add({acls.front()});
  Acl more = allow("bob", kRead, "t");
  CHECK(code_of(apply(CreateAclsCommand{{more}})) == ErrorCode::kLimitReached);
  REQUIRE(apply(DeleteAclsCommand{{acls.front(), more}}).status);
  add({more});
  more.name_space += "2";
  add({more});
}

TEST_CASE_FIXTURE(Stored, "deleting a tenant deletes its allows, and keeps its denies") {
  Acl neighbor = allow("ann", kRead, "t");
  neighbor.name_space = "shop2/orders/eu";
  add({allow("ann", kRead, "t"), deny("ann", kWrite, "t"), neighbor});
  REQUIRE(apply(CreateScopeCommand{"shop", {}}).status);
  REQUIRE(apply(DeleteScopeCommand{"shop"}).status);
  CHECK(verdict("ann", kRead, "t") == kSilent);
  CHECK(verdict("ann", kWrite, "t") == kDenied);
  CHECK(image().acls.find(neighbor));
}

}  // namespace
}  // namespace andyx::server::test::acl_test
