// One backup of the cluster, from its cut to its manifest. See docs/internals/backups.md.
//
// Thread: that of BackupController. The calls block while `is_wanted`.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <utility>
#include <vector>
#include "server/backup/backup_calls.h"

namespace andyx::server {

class BackupRound {
 public:
  // `request` has the fields that are the same in all steps.
  BackupRound(Node& node, BackupRequest request, std::function<bool()> is_wanted)
      : node_(node), request_(std::move(request)), is_wanted_(std::move(is_wanted)) {}

  // Tries three times to get a consistent cut, and otherwise keeps the last one.
  void take_cut();
  // Returns the new manifest, which still has the previous image. The logs in `restarted` are
  // uploaded from their start.
  Manifest upload(const Manifest& previous, const std::set<PartitionId>& restarted);
  // Tells the nodes that the manifest is stored.
  void adopt();

  const Image& image() const { return *image_; }
  const Status& consistency() const { return consistency_; }
  bool is_root() const { return is_root_; }
  // Returns how many messages of the previous manifest each topic has lost.
  std::map<TopicId, std::uint64_t> lost_messages() const;

 private:
  Status try_cut();
  BackupResponses run_step(BackupStep step);
  Status check_mains(const Image& at_positions);
  void add_responses(const BackupResponses& responses, std::map<PartitionId, LogBackup>& logs,
                     std::vector<ObjectId>& bundles);

  Node& node_;
  BackupRequest request_;
  std::function<bool()> is_wanted_;
  std::vector<NodeId> nodes_;  // those that have not failed
  std::map<NodeId, Error> failures_;
  std::shared_ptr<const Image> image_;
  std::map<PartitionId, std::pair<MainEpoch, NodeId>> mains_;
  std::set<std::pair<PartitionId, NodeId>> restoring_;
  std::map<PartitionId, std::uint64_t> lost_messages_;
  Status consistency_;
  bool is_root_ = false;
};

}  // namespace andyx::server
