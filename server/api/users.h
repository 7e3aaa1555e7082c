// Users and tokens: made, changed and deleted, by those who may. Called on the session's loop,
// which is also where `done` runs unless the controller refuses.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "server/api/levels.h"
#include "server/core/metadata/command.h"
#include "server/runtime/done.h"

namespace andyx::server {

class Session;

struct UserChange {
  std::shared_ptr<const Identity> identity;  // null: it was deleted
  // Nodes that have not said within a second that they know it: there the rights of before count
  // until they hear of it, or have heard nothing for auth-grace-ms.
  std::vector<NodeId> unconfirmed;
};

void create_user(Session& session, IdentitySpec spec, const Settings& quotas,
                 Done<UserChange> done);
void alter_user(Session& session, AlterIdentityCommand change, Done<UserChange> done);
void delete_user(Session& session, const std::string& name, Done<UserChange> done);

}  // namespace andyx::server
