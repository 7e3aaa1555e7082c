// Responds to an ActivityQuery for this node: from its history, or from the partitions whose main
// it is.
//
// Thread: any core loop (`here`), where `done` is called too, possibly before the call returns.
#pragma once

#include <functional>

#include "server/broker/activity/activity_report.h"

namespace andyx::server {

class CoreLoop;

// A topic or a reader can have several states in the report, which the caller adds up.
void survey_node(CoreLoop& here, const ActivityQuery& query,
                 std::move_only_function<void(ActivityReport)> done);

}  // namespace andyx::server
