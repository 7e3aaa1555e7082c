// Users and tokens, and what they may do where. Blocking calls, thread-safe, as Admin's. Passwords
// and the secrets of tokens stay here: the server gets what it needs to check them.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "andyx/types.h"

namespace andyx::client {

class ClientImpl;

// A place is "*" (the cluster), "tenant" to "tenant/product/component/topic" with all below it, or
// the beginning of names with a `*` at its end. The nearest place decides.
struct Grant {
  std::string place;
  bool administer = false;  // and all the rest
  bool produce = false;
  bool consume = false;
  bool monitor = false;  // metrics and status only; with none of the four, nothing is allowed there
};

// "quota-bytes-in" and others, as a tenant's settings have them, and what it may use of each node.
// In a request, the key "kafka-namespace" sets UserInfo::kafka_namespace.
using Quotas = std::vector<std::pair<std::string, std::string>>;

struct UserInfo {
  std::string name;  // of a token its key
  bool token = false;
  bool has_secret = false;  // else it is known by its certificate
  std::vector<Grant> grants;
  std::string description;
  TimeUs created_us = 0;
  TimeUs expires_us = 0;                   // 0: never
  std::string producer{}, subscription{};  // the only ones that it may use; empty: any
  Quotas quotas{};                         // those that are set
  std::string kafka_namespace{};           // of its Kafka connections; empty: that of the listener
};
struct UserChange {
  UserInfo user;
  // Nodes that have not said yet that they know it: there the rights of before still count.
  std::vector<NodeId> unconfirmed;
};

struct NewUser {
  std::string name;
  std::string password{};  // empty: known by a certificate that names it
  std::vector<Grant> grants{};
  std::string description{};
  TimeUs expires_us = 0;
  Quotas quotas{};
};
struct NewToken {
  Grant grant;
  std::string description{};
  TimeUs expires_us = 0;
  std::string producer{}, subscription{};
  Quotas quotas{};
};
struct MadeToken {
  std::string token;  // KEY:SECRET, for Credentials::token; nobody can show it again
  UserChange change;
};
struct UserAlteration {
  std::string password{};             // empty: as it is
  std::vector<Grant> grants{};        // of these places; others stay
  std::vector<std::string> remove{};  // places that are not mentioned any more
  std::optional<TimeUs> expires_us{};
  Quotas quotas{};  // these; others stay. An empty value: no bound any more
};

class Users {
 public:
  Result<UserChange> create(const NewUser& user);  // kIdentityExists
  Result<MadeToken> create_token(const NewToken& token);
  // Of either, as all that follow. kUnknownIdentity.
  Result<UserChange> alter(const std::string& name, const UserAlteration& change);
  // What it has open ends.
  Result<UserChange> remove(const std::string& name);
  Result<std::vector<UserInfo>> list();
  Result<std::vector<UserInfo>> list_tokens();
  // Returns the user or token that this client has authenticated as, with its effective grants. The
  // name is empty if it is anonymous.
  Result<UserInfo> current();

 private:
  friend class Admin;
  explicit Users(std::shared_ptr<ClientImpl> impl) : impl_(std::move(impl)) {}
  std::shared_ptr<ClientImpl> impl_;
};

}  // namespace andyx::client
