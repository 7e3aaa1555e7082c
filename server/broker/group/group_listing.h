// Collects the Kafka groups of the whole cluster from their coordinators, without a session.
//
// Thread: any core loop (`here`), where `done` is called too, possibly before the call returns.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <vector>

#include "server/broker/group/group_index.h"
#include "server/core/group/group_view.h"
#include "server/runtime/done.h"

namespace andyx::server {

class CoreLoop;

// Passes the committed changes of all coordinators since their `cursors` to `visit`, page by page.
// A coordinator that is loading or failing over is retried for about two seconds, and then the call
// fails with that coordinator's error. One that has no main is skipped. It writes nothing.
using VisitGroupPage = std::function<void(std::uint32_t partition, GroupPage& page)>;
void read_group_changes(CoreLoop& here, std::span<const GroupCursor> cursors, VisitGroupPage visit,
                        StatusDone done);

// Returns the groups after `after` in one partition of the group topic, from its main.
void fetch_group_page(CoreLoop& here, std::uint32_t partition, const GroupQuery& query,
                      const GroupKey& after, Done<GroupPage> done);

// Returns the consumer group or share group that has this name on the topic, or null if there is
// none. It needs only that group's coordinator, and includes every commit that was confirmed.
void fetch_group_on_topic(CoreLoop& here, const Topic& topic, const std::string& name,
                          Done<GroupsByTopic::Group> done);

// Returns the matching groups of the coordinators on this node, in the order of their keys.
void collect_local_groups(CoreLoop& here, const GroupQuery& query,
                          Done<std::vector<GroupView>> done);

}  // namespace andyx::server
