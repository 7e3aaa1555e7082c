#include "server/api/operate.h"

#include <utility>

#include "server/broker/follow.h"
#include "server/broker/session.h"

namespace andyx::server {

void propose(Session& session, Wish wish, StatusDone done) {
  session.loop().node().controller->propose(std::move(wish),
                                            when_all_know(session.loop(), std::move(done)));
}

}  // namespace andyx::server
