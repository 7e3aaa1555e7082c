// What is proposed to the metadata and has no more to say than whether it was taken. Wish has all
// that there is (server/core/metadata/command.h).
#pragma once

#include "server/metadata/controller.h"
#include "server/runtime/done.h"

namespace andyx::server {

class Session;

// `done` on the session's loop when the change is known as when_all_know() says; on the control
// loop where the controller refuses it.
void propose(Session& session, Wish wish, StatusDone done);

}  // namespace andyx::server
