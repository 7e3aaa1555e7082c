// What nodes tell each other about backups, in a BackupCall. Pure values (struct_table.h).
#pragma once

#include <cstdint>
#include <string>
#include <vector>
#include "protocol/base/error.h"
#include "server/core/backup/manifest.h"

namespace andyx::server {

enum class BackupStep : std::uint8_t {
  // From the controller to every node, in this order.
  kPauseCommits,
  kRecordPositions,
  kRecordEnds,
  kResumeCommits,
  kUpload,
  kAdopt,
  // From the node that serves a client: to every node, and the others to the controller.
  kPendingBytes,
  kStatus,
  kList,
  kCreate,
  kTakeOver,
  kRestoreTopic,
};

struct BackupRequest {
  BackupStep step{};
  std::uint64_t controller_epoch = 0, cut = 0;
  std::uint64_t version = 0;  // of the metadata, which the node must have applied
  BackupId backup = 0;
  std::uint64_t owner = 0;
  TimeUs time_us = 0;
  bool is_urgent = false;         // the upload is not spread over time
  std::vector<LogBackup> logs{};  // of the previous backup
  std::string topic{}, new_name{};
  bool allows_missing_chunks = false;
};

struct RecordedMain {
  PartitionId partition = 0;
  MainEpoch epoch = 0;
};

// The fields are those of BackupReply in protocol/schema/cluster.fbs.
struct BackupState {
  BackupId last_backup = 0;
  TimeUs now_us = 0, backed_up_us = 0, attempted_us = 0;
  std::uint64_t pending_bytes = 0;
  ErrorCode problem_code = ErrorCode::kOk;
  std::string problem{}, remedy{};
  std::vector<BackupName> backups{};

  void set_problem(const Error& error) {
    problem_code = error.code;
    problem = error.message;
    remedy = error.remedy();
  }
};

struct BackupResponse {
  std::uint64_t version = 0;       // the newest metadata that the node has
  std::uint32_t coordinators = 0;  // those that have committed nothing since their pause
  std::vector<RecordedMain> mains{};
  std::vector<PartitionId> restoring{};  // the replicas that are still being filled
  std::vector<LogBackup> logs{};         // without those that have failed
  std::vector<ObjectId> bundles{};
  bool is_root = false;
  BackupState state{};  // after an upload, its problem is why a log is missing or incomplete
};

}  // namespace andyx::server
