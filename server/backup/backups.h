// The parts of a node that take and restore backups. Owned by Node, if it has an object store.
#pragma once

#include "server/backup/backup_agent.h"
#include "server/backup/backup_controller.h"
#include "server/backup/topic_restore.h"
#include "server/broker/loop/node.h"

namespace andyx::server {

class Backups {
 public:
  explicit Backups(Node& node)
      : remote_(*node.remote), agent_(node), controller_(node), restorer_(remote_, *node.shard) {
    remote_.restore_replica = std::bind_front(&TopicRestorer::add, &restorer_);
  }

  BackupAgent& agent() { return agent_; }
  BackupController& controller() { return controller_; }

  // Call it after the loops have stopped, and before the controller is destroyed.
  void stop() {
    remote_.store->cancel();
    controller_.stop();
    agent_.stop();
    restorer_.stop();
  }

 private:
  RemoteStorage& remote_;
  BackupAgent agent_;
  BackupController controller_;
  TopicRestorer restorer_;
};

// Returns nothing unless this node is the controller and has an object store.
inline std::optional<BackupHealth> backup_health(const Node& node) {
  return node.backups ? node.backups->controller().health() : std::nullopt;
}

}  // namespace andyx::server
