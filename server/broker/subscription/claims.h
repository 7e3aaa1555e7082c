// The jobs that a consumer claims when it opens a stream. Their messages are read first, to learn
// their keys and to check that the log still has the same messages at these offsets.
//
// Thread: one at a time. read_claims() runs on the partition's loop.
#pragma once

#include <memory>
#include <vector>

#include "server/core/subscription/subscription_core.h"
#include "server/runtime/done.h"

namespace andyx::server {

class SubscribedLog;

struct Claims {
  struct Requested {
    Offset offset = 0;
    TimeUs append_time_us = 0;  // 0: it is not compared
  };
  std::vector<Requested> requested;  // ascending; at most limits::kMaxClaims
  // read_claims() moves each of them into one of these.
  std::vector<SubscriptionCore::Claim> jobs;
  std::vector<OffsetRange> invalid, unreadable;
};

// Calls `done` on the partition's loop, possibly immediately. Fails if the subscription is no
// longer served here.
void read_claims(SubscribedLog& partition, SubscriptionId subscription,
                 std::shared_ptr<Claims> claims, StatusDone done);

}  // namespace andyx::server
