// Resets and deletes Kafka groups from any node. The token's resource names the group: `path` is
// its namespace, and `name` its id. The permissions are those of the corresponding Kafka requests.
//
// Called on the session's loop. `done` is called on any loop. The error is kNotEmpty if the
// group has members, and kUnknownSubscription if it does not exist.
#pragma once

#include <string>
#include <vector>

#include "group_generated.h"
#include "server/api/admission.h"
#include "server/core/group/group_view.h"
#include "server/runtime/done.h"

namespace andyx::server {

struct GroupReset {
  std::string topic;
  protocol::Start to;
  std::int32_t partition = -1;  // -1: all
  bool dry_run = false;
};
struct GroupOffsets {
  TopicId topic = 0;
  std::vector<std::uint32_t> partitions{};
  std::vector<Offset> offsets{};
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
};

}  // namespace andyx::server
