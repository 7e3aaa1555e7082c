// The calls of Admin for backups in the object store.
#include "andyx/admin.h"
#include "clients/cpp/src/ask.h"
#include "protocol/base/try.h"

namespace andyx::client {
namespace {

template <typename T>
Result<T> ask_about_backups(ClientImpl& client, Fill fill, Repeat repeat,
                            T (*decode)(const protocol::BackupReply&), std::uint32_t extra_ms = 0) {
  const auto convert = [decode](const ReplyFrame& reply) -> Result<T> {
    const auto* in = reply.frame->body_as_BackupReply();
    if (in == nullptr) return unexpected_response("a backup request");
    return decode(*in);
  };
  return ask<T>(client, 0, std::move(fill), repeat, convert, extra_ms);
}

}  // namespace

Result<BackupStatus> Admin::request_backup(bool take_over) {
  return ask_about_backups(*impl_, request(protocol::CreateBackupCreate, take_over),
                           take_over ? Repeat::kNo : Repeat::kYes, backup_status_of);
}

Result<BackupVerification> Admin::request_backup_verification() {
  const auto status = ask_about_backups(*impl_, request(protocol::CreateBackupCreate, false, true),
                                        Repeat::kYes, backup_status_of);
  ANDYX_TRY(status);
  if (status->verification) return *status->verification;
  return invalid_response("does not describe the verification");
}

Result<BackupStatus> Admin::backup_status() {
  return ask_about_backups(*impl_, request(protocol::CreateBackupStatus), Repeat::kYes,
                           backup_status_of);
}

Result<std::vector<BackupInfo>> Admin::list_backups() {
  return ask_about_backups(*impl_, request(protocol::CreateBackupList), Repeat::kYes, backups_of);
}

Result<BackupInfo> Admin::restore_topic(const std::string& topic, const std::string& new_name,
                                        std::uint64_t backup) {
  return restore_topic(topic, new_name, backup, false);
}

Result<BackupInfo> Admin::restore_topic(const std::string& topic, const std::string& new_name,
                                        std::uint64_t backup, bool allow_missing_chunks) {
  constexpr std::uint32_t kBackupSearchMs = 120'000;
  const auto used = ask_about_backups(
      *impl_,
      request(protocol::CreateBackupRestoreTopic, topic, new_name, backup, allow_missing_chunks),
      Repeat::kNo, backups_of, kBackupSearchMs);
  ANDYX_TRY(used);
  if (used->size() != 1) return invalid_response("does not contain exactly one backup");
  return used->front();
}

}  // namespace andyx::client
