// Takes the cluster's backups, and has them verified and swept, while this node is the controller.
//
// Thread-safe. It has a thread for backups.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>
#include "server/backup/backup_monitor.h"
#include "server/backup/backup_sweeper.h"
#include "server/backup/backup_verifier.h"
#include "server/backup/store_ownership.h"
#include "server/core/backup/backup_messages.h"
#include "server/core/metadata/command.h"

namespace andyx::server {

struct Node;

class BackupController {
 public:
  explicit BackupController(Node& node);
  void start();
  void stop();  // blocks

  // Serves the requests of clients. Does not block, and calls `done` on any thread.
  void handle(const BackupRequest& request, Done<BackupResponse> done);
  std::optional<BackupHealth> health() const { return monitor_.health(); }
  Problems kept_backup_problems() const { return sweeper_.problems(); }

 private:
  // What is known while this node is the controller and the store works.
  struct Term {
    StoreOwner owner;
    std::shared_ptr<const StoredBackup> newest;
    Position unchanged_at = 0;  // the version at which the metadata still equals the manifest's
  };

  void run();
  void end_term();
  // Returns when the next attempt is due.
  net::Instant attempt(bool is_urgent, bool takes_over);
  bool is_leading() const;
  // Returns the id of the consistent backup.
  Result<BackupId> back_up(bool is_urgent, bool takes_over);
  Status load(ObjectStore& store, bool takes_over);
  void resume_upkeep(StoreUpkeep upkeep, std::uint64_t owner);
  bool has_unsaved_upkeep(const StoreUpkeep& upkeep) const;
  Status check_unchanged(ObjectStore& store) const;
  Status write_backup(const Image& image, StoredBackup backup);
  Status decide(Wish wish);
  void start_sweep();
  Result<BackupResponse> restore_topic(const BackupRequest& request);

  Node& node_;
  ObjectStore& store_;
  std::atomic<ControllerEpoch> epoch_ = 0;
  std::optional<Term> term_;
  std::uint64_t upkeep_owner_ = 0;  // for which the verifier and the sweeper work
  OwnerGuard guard_;
  std::mutex mutex_;
  net::Condition wake_;
  bool is_stopping_ = false, is_requested_ = false, takes_over_ = false, has_new_damage_ = false;
  BackupVerifier verifier_;
  BackupSweeper sweeper_;
  BackupMonitor monitor_;
  net::Thread thread_;
};

}  // namespace andyx::server
