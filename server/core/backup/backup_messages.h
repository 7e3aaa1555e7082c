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
  // From the controller to a main. `logs` names the chunk.
  kRebuildChunk,
  kVerify,  // to the controller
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

enum class ChunkRebuild : std::uint8_t {
  kWritten,
  kDifferent,  // the disk has the partition's messages, but no longer the same batches
  kTiered,     // the messages have left the disk
};

// An object that the readers of a node cannot get.
struct ReaderFailure {
  std::string key{};
  PartitionId partition = 0;
  Offset from = 0, to = 0;
  std::string error{};
};

// A partition that no longer has messages that the previous backup has.
struct DivergedLog {
  PartitionId partition = 0;
  std::uint64_t lost_messages = 0;
};

// The fields of BackupReply whose names begin with `verify_`.
struct VerificationReport {
  TimeUs requested_us = 0;
  bool is_running = false;
  std::string failure{};
  std::uint64_t objects = 0, bytes = 0, repaired = 0;
  std::vector<std::string> replaced{}, damaged{};
};

// The fields up to `verified_us` are those of BackupReply in protocol/schema/cluster.fbs. The
// others are here because BackupResponse can grow only at its end.
struct BackupState {
  BackupId last_backup = 0;
  TimeUs now_us = 0, backed_up_us = 0, attempted_us = 0;
  std::uint64_t pending_bytes = 0;
  ErrorCode problem_code = ErrorCode::kOk;
  std::string problem{}, remedy{};
  std::vector<BackupName> backups{};
  TimeUs checked_us = 0, verified_us = 0;
  std::vector<ReaderFailure> reader_failures{};  // for kPendingBytes
  ChunkRebuild rebuild{};
  VerificationReport verification{};
  std::vector<DivergedLog> diverged{};  // for kUpload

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
