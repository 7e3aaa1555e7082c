// The operations on backups. They are called on the session's loop, where `done` is called too.
#pragma once

#include <cstdint>
#include <string>
#include "server/api/admission.h"
#include "server/core/backup/backup_messages.h"
#include "server/runtime/done.h"

namespace andyx::server {

// Requests a backup, and returns the state from before it. With `verify`, it requests a
// verification instead.
void request_backup(Admitted<Action::kBackupCreate> admitted, bool take_over, bool verify,
                    Done<BackupState> done);
void list_stored_backups(Admitted<Action::kBackupList> admitted, Done<BackupState> done);
void describe_backups(Admitted<Action::kBackupStatus> admitted, Done<BackupState> done);
// Returns once the topic exists. Its partitions become available as they are filled.
void restore_topic(Admitted<Action::kBackupRestoreTopic> admitted, std::string topic,
                   std::string new_name, BackupId backup, bool allows_missing_chunks,
                   Done<BackupState> done);

}  // namespace andyx::server
