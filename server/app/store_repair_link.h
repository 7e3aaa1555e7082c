// Gives the repair of a metadata store access to this node's disk and to the other nodes.
//
// Thread: any. The store's thread can outlive the node, so close() ends the access.
#pragma once

#include <memory>
#include <mutex>
#include <optional>

#include "protocol/net/threads.h"
#include "server/stores/repairing_store.h"

namespace andyx::server {

struct Node;

class StoreRepairLink : public std::enable_shared_from_this<StoreRepairLink> {
 public:
  explicit StoreRepairLink(Node& node) : node_(&node) {}

  StoreRepairOptions options(const Uuid& cluster_id, Position known);
  void close();

 private:
  Status check_disk();
  Result<std::optional<std::string>> read(const std::string& key);
  Status write(std::vector<storage::StatePut> puts);
  StoreReports ask_others(const Image& image);

  std::mutex mutex_;
  Node* node_;                                      // null after close()
  std::optional<net::Promise<ErrorCode>> overdue_;  // a write that has timed out
};

}  // namespace andyx::server
