// The commands for backups in the object store. One thread.
#pragma once

#include <cstdint>
#include <string>

#include "tools/cli/session.h"

namespace andyx::cli {

struct BackupCreateOptions {
  bool take_over = false;
  Waiting waiting{.wait = true};
};

struct TopicRestoreOptions {
  std::string topic, new_name;
  std::uint64_t backup = 0;  // 0: the newest consistent one that has the topic
  bool allow_missing_chunks = false;
  Waiting waiting{.wait = true};
};

Outcome create_backup(Session& session, const BackupCreateOptions& options);
Outcome verify_backups(Session& session, const Waiting& waiting);
Outcome list_backups(Session& session);
Outcome show_backup_status(Session& session);
Outcome restore_topic(Session& session, const TopicRestoreOptions& options);

}  // namespace andyx::cli
