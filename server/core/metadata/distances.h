// The fastest ping that was ever measured between two zones. A node without a zone is its own zone.
// The distances are settings that no client can set or list. Pure; any thread.
#pragma once

#include <cstdint>
#include <optional>

#include "server/core/metadata/image.h"

namespace andyx::server {

// Returns the distance between the zones of two nodes, if one is stored.
std::optional<std::uint32_t> distance_ms(const Image& image, NodeId from, NodeId to);

// Returns whether RecordDistancesCommand would store a ping of this duration.
bool is_new_distance(const Image& image, NodeId from, NodeId to, std::uint32_t ping_ms);

// Deletes the distances of the zones that have no node.
void forget_unused_distances(Image& image);

}  // namespace andyx::server
