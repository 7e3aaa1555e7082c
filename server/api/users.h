// Users and tokens: made, changed and deleted, by those who may. Called on the session's loop,
// which is also where `done` runs unless the controller refuses.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "server/api/admission.h"
#include "server/api/levels.h"
#include "server/core/metadata/command.h"
#include "server/runtime/done.h"

namespace andyx::server {

struct UserChange {
  std::shared_ptr<const Identity> identity;  // null: it was deleted
  // Nodes that have not said within a second that they know it: there the rights of before count
  // until they hear of it, or have heard nothing for auth-grace-ms.
  std::vector<NodeId> unconfirmed;
};

void create_user(Admitted<Action::kUserCreate> admitted, IdentitySpec spec, const Settings& quotas,
                 Done<UserChange> done);
void alter_user(Admitted<Action::kUserAlter> admitted, AlterIdentityCommand change,
                Done<UserChange> done);
void delete_user(Admitted<Action::kUserDelete> admitted, Done<UserChange> done);

// Return the error with which create_user() or alter_user() would reject the change once it has a
// secret, and change nothing. A frontend that receives a password asks before it hashes it.
Status check_new_user(Admitted<Action::kUserCreate> admitted, IdentitySpec spec,
                      const Settings& quotas);
Status check_new_secret(Admitted<Action::kUserAlter> admitted, AlterIdentityCommand change);

// Returns whether the session may change or delete a user whose owning_resources() are `grants`. It
// logs nothing.
bool may_manage_users(Session& session, const Grants& grants);

// Returns kUnknownIdentity unless the user or token `name` exists and the session may see it.
Result<const Identity*> find_user(Admitted<Action::kUserList> admitted, std::string_view name);

// Returns the session's own principal with its default namespace. The name is empty if the session
// is anonymous.
Identity current_user(const Session& session);

// Returns up to `most` users or tokens that the session may see, by name, starting after `after`.
// The pointers are valid until control returns to the loop.
std::vector<const Identity*> list_users(Admitted<Action::kUserList> admitted, bool tokens,
                                        std::string_view after, std::size_t most);

}  // namespace andyx::server
