// A node's part of each backup: it records and uploads the partitions whose main it is, as the
// controller requests. A new cut cancels the previous one.
//
// Thread: any core loop, where `done` is called too. The upload has its own threads.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include "server/backup/log_upload.h"
#include "server/backup/upload_failures.h"
#include "server/core/backup/backup_messages.h"

namespace andyx::server {

class CoreLoop;
struct Node;

// How long an upload works on a backlog before it reports its progress.
inline constexpr std::chrono::minutes kUploadTime{2};

class BackupAgent {
 public:
  explicit BackupAgent(Node& node);
  void stop();  // blocks; not on a loop

  void handle(CoreLoop& here, BackupRequest request, Done<BackupResponse> done);

 private:
  struct Cut;
  struct Gathering;

  Result<std::shared_ptr<Cut>> cut_for(CoreLoop& here, const BackupRequest& request);
  void cancel(Cut& cut);
  static void run_step(CoreLoop& loop, BackupStep step, Cut* cut,
                       const std::shared_ptr<Gathering>& gathering);
  static void visit_main(Partition& main, BackupStep step, Cut* cut, BackupResponse& response);
  Result<BackupResponse> upload(Cut& cut, const BackupRequest& request);
  std::vector<const LogBackup*> upload_order(const BackupRequest& request) const;
  std::function<Status(std::size_t)> pace_for(Cut& cut, bool is_urgent);

  Node& node_;
  std::mutex mutex_;
  net::Condition cancelled_;
  std::shared_ptr<Cut> cut_;
  UploadFailures failures_;  // of the uploader
  ReadPool writers_, uploader_{1, 16, "andyx-upload"};
};

}  // namespace andyx::server
