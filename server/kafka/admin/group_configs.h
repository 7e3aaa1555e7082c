// The configurations of the resource type GROUP. Thread: the connection's loop.
#pragma once

#include <span>
#include <string_view>
#include <vector>

#include "server/api/admission.h"
#include "server/kafka/admin/topic_configs.h"
#include "server/runtime/done.h"

namespace andyx::server::kafka {

// Returns every configuration of the group, which need not exist, in the order of their names.
AdminResult<std::vector<ConfigEntry>> group_configs(Exchange& exchange, std::string_view group);

struct ConfigEdits {
  std::span<const ConfigEdit> edits;
  bool replaces_all = false;
  bool validate_only = false;
  Settings audited;
};

// Starts the change and calls `done` later on any thread, or returns an error without calling it.
AdminResult<> alter_group_configs(Exchange& exchange, std::string_view group, ConfigEdits request,
                                  StatusDone done);

}  // namespace andyx::server::kafka
