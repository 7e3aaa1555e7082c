// Lists, redrives and discards the dead letters of a topic. The work is done on the main of the
// dead-letter partition, and the subscription andyx.redrive there records which ones are handled.
//
// Called on the session's loop. `done` runs on any loop.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "server/api/admission.h"
#include "server/core/base/range_map.h"
#include "server/runtime/done.h"
#include "subscription_generated.h"

namespace andyx::server {

struct DeadLetterRequest {
  std::uint32_t partition = 0;  // of the dead-letter topic
  OffsetRange offsets;
  protocol::DeadLetterAction action{};
  std::string subscription{};  // only dead letters that failed there; empty: all
  bool only_failed_subscription = false;
  std::uint32_t limit = 0;  // 0: as many as one request may handle
  bool forwarded = false;
};

struct DeadLettersResolved {
  std::vector<OffsetRange> offsets;  // to which the action was applied
  std::optional<Offset> next{};      // where to continue, if the range is not finished
};

// The token names the source topic. The principal must also be permitted to consume from the
// dead-letter topic and, for a redrive, to produce to the source. If the topic has no dead-letter
// topic, the result is empty. Calls `done` when the outcome is durable.
void resolve_dead_letters(Admitted<Action::kDeadLetterResolve> admitted, DeadLetterRequest request,
                          Done<DeadLettersResolved> done);

}  // namespace andyx::server
