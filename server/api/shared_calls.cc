#include "server/api/shared_calls.h"

#include <fmt/format.h>

#include <utility>

#include "server/api/busy_groups.h"
#include "server/api/cancel.h"
#include "server/api/disks.h"
#include "server/api/pending_outputs.h"
#include "server/api/settings_barrier.h"
#include "server/broker/calls/shared_call.h"
#include "server/broker/keys/misplaced_keys.h"
#include "server/broker/subscription/rate_limits.h"

namespace andyx::server {

void serve_shared_call(FromNode admitted, std::uint16_t id, ByteSpan request,
                       Done<std::string> done) {
  CoreLoop& here = admitted.loop();
  switch (static_cast<CallId>(id)) {
    case CallId::kBusyGroup:
      return serve_encoded(here, kBusyGroupCall, request, std::move(done));
    case CallId::kCancel:
      return serve_encoded(here, kCancelCall, request, std::move(done));
    case CallId::kDiskCommand:
      return serve_encoded(here, kDiskCall, request, std::move(done));
    case CallId::kPendingOutputs:
      return serve_encoded(here, kPendingOutputsCall, request, std::move(done));
    case CallId::kPlacement:
      return serve_encoded(here, kPlacementCall, request, std::move(done));
    case CallId::kRate:
      return serve_encoded(here, kRateCall, request, std::move(done));
    case CallId::kSettingsBarrier:
      return serve_encoded(here, kSettingsBarrierCall, request, std::move(done));
  }
  done(fail(ErrorCode::kUnsupportedVersion, fmt::format("this node does not know call {}", id),
            "Upgrade all nodes of the cluster, then try again."));
}

}  // namespace andyx::server
