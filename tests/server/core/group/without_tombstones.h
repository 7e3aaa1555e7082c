// For comparing two group tables. Replaying both a deletion and a later snapshot lists a tombstone
// twice, which a reader of the offsets topic does not notice.
#pragma once

#include <vector>

#include "server/core/group/group_record.h"

namespace andyx::server {

inline std::vector<GroupChange> without_tombstones(std::vector<GroupChange> snapshot) {
  std::erase_if(snapshot, [](const GroupChange& change) {
    return change.kind == GroupChange::Kind::kGroupTombstone ||
           change.kind == GroupChange::Kind::kOffsetsTombstone;
  });
  return snapshot;
}

}  // namespace andyx::server
