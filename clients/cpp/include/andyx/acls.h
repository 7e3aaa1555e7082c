// Administration of Kafka ACLs, which belong to a namespace: the path of a component. Blocking
// calls, thread-safe.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "andyx/types.h"

namespace andyx::client {

class ClientImpl;

struct Acl {
  std::string principal;                 // User:NAME or User:*
  std::string permission = "allow";      // or deny
  std::string operation;                 // such as read, write, describe or all
  std::string resource_type;             // topic, group, cluster or transactional_id
  std::string pattern_type = "literal";  // or prefixed
  std::string resource_name{};
  std::string host = "*";
  std::string name_space{};  // ignored in a request
};

struct AclChange {
  std::vector<Acl> acls;     // those that needed the change
  bool is_enforced = false;  // permissions are checked in the namespace
};

class Acls {
 public:
  // These accept up to 500 ACLs.
  Result<AclChange> create(const std::string& name_space, const std::vector<Acl>& acls);
  Result<AclChange> remove(const std::string& name_space, const std::vector<Acl>& acls);
  Result<std::vector<Acl>> list(const std::string& name_space);
  // Returns up to 1,000 ACLs that apply to this client's user.
  Result<std::vector<Acl>> own();

 private:
  friend class Client;
  explicit Acls(std::shared_ptr<ClientImpl> impl) : impl_(std::move(impl)) {}
  std::shared_ptr<ClientImpl> impl_;
};

}  // namespace andyx::client
