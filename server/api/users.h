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

// Returns up to `most` users or tokens that the session may see, by name, starting after `after`.
// The pointers are valid until control returns to the loop.
std::vector<const Identity*> list_users(Admitted<Action::kUserList> admitted, bool tokens,
                                        std::string_view after, std::size_t most);

}  // namespace andyx::server
