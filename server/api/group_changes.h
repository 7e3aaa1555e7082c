// Resets and deletes Kafka groups from any node. The token's resource names the group: `path` is
// its namespace, and `name` its id. The permissions are those of the corresponding Kafka requests.
//
// Called on the session's loop. `done` is called on any loop. The error is kNotEmpty if the
// group has members, and kUnknownSubscription if it does not exist.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "group_generated.h"
#include "server/api/admission.h"
#include "server/core/group/group_view.h"
#include "server/runtime/done.h"

namespace andyx::server {

struct GroupOffsets {
  TopicId topic = 0;
  std::vector<std::uint32_t> partitions{};
  std::vector<Offset> offsets{};
  std::vector<std::string> metadata{};  // of each offset, or empty
  bool ahead = false;  // in a result: nothing was changed, because of `forward_only`
};
struct GroupReset {
  std::string topic;
  protocol::Start to;
  std::int32_t partition = -1;  // -1: all
  bool dry_run = false;
  // The following members require a consumer group.
  // These apply instead of `to` and `partition`. An offset is lowered to its partition's end.
  std::optional<GroupOffsets> positions{};
  bool forward_only = false;  // changes nothing if an offset would move back
};
// Returns the new offsets. A group that does not exist becomes a consumer group, unless it has
// configurations of a share group.
void reset_group(Admitted<Action::kGroupConsume> admitted, GroupReset reset,
                 Done<GroupOffsets> done);

// Deletes the group with its offsets, or with its subscriptions if it is a share group.
void remove_group(Admitted<Action::kGroupDelete> admitted, StatusDone done);
// Deletes the offsets of a consumer group on one topic.
void remove_group_offsets(Admitted<Action::kGroupDelete> admitted, const Topic& topic,
                          StatusDone done);

struct GroupEdit {
  GroupKey group;
  protocol::GroupEditKind kind{};
  GroupOffsets offsets{};
  bool forward_only = false;  // the error is kOffsetOutOfRange if an offset would move back
};

}  // namespace andyx::server
