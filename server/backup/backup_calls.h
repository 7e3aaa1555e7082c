// Sends the requests about backups to this node or another one.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <vector>
#include "server/broker/calls/call_type.h"
#include "server/core/backup/backup_messages.h"
#include "server/core/metadata/image.h"

namespace andyx::server {

struct Node;

// Returns the call for every BackupStep, with the timeout that the step needs.
CallType<BackupRequest, BackupResponse> backup_call(
    std::uint32_t timeout_ms = limits::kNodeGatherMs);

// Sends the requests concurrently, and waits for the responses while `is_wanted`. Not on a loop.
using BackupResponses = std::map<NodeId, Result<BackupResponse>>;
BackupResponses call_nodes(Node& node, std::map<NodeId, BackupRequest> requests,
                           std::uint32_t timeout_ms, const std::function<bool()>& is_wanted);

// Returns the brokers that are online.
std::vector<NodeId> online_brokers(const Image& image);

}  // namespace andyx::server
