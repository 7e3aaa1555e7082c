// Backups as tables and as JSON. Any thread.
#pragma once

#include <string>
#include <vector>

#include "andyx/cluster.h"
#include "clients/text/show_text.h"

namespace andyx::cli {

std::string backup_table(const client::BackupInfo& backup);
Json backup_json(const client::BackupInfo& backup);
std::string backups_table(const std::vector<client::BackupInfo>& backups);
Json backups_json(const std::vector<client::BackupInfo>& backups);
std::string backup_status_table(const client::BackupStatus& status);
Json backup_status_json(const client::BackupStatus& status);
std::string verification_table(const client::BackupVerification& verification);
Json verification_json(const client::BackupVerification& verification);
Json restored_topic_json(const std::string& topic, const client::BackupInfo& source);

}  // namespace andyx::cli
