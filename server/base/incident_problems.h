// The problem that each kind of incident stands for. Pure; any thread.
#pragma once

#include <optional>

#include "protocol/batch/partitioner.h"
#include "server/base/incidents.h"

namespace andyx::server {

// Returns whether the incident can never be a problem again, as after the deletion of its topic.
bool is_resolved(const Incident& incident, const Image& image);
// Returns nothing if the incident does not apply to its topic as that is now.
std::optional<Problem> describe_incident(const Incident& incident, const Image& image);

Problem describe_partitioner_mismatch(const Topic& topic, batch::Partitioner used);

}  // namespace andyx::server
