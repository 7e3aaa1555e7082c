// The configurations of brokers. Clients can change the cluster's defaults for topics, and the
// replication throttles. The rest describes the server's options. Only on the connection's loop.
#pragma once

#include <string_view>
#include <vector>

#include "server/kafka/admin/group_configs.h"

namespace andyx::server::kafka {

// `broker` is a node id, or empty for the cluster's defaults.
AdminResult<std::vector<ConfigEntry>> broker_configs(Exchange& exchange, std::string_view broker);

// Calls `done` unless it returns an error.
AdminResult<> alter_broker_configs(Exchange& exchange, std::string_view broker, ConfigEdits request,
                                   StatusDone done);

}  // namespace andyx::server::kafka
