#include "clients/text/show_backup.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "clients/text/progress.h"
#include "clients/text/show_text.h"
#include "clients/text/table.h"
#include "clients/text/time_text.h"

namespace andyx::cli {
namespace {

std::uint64_t backup_age_ms(const client::BackupStatus& status, TimeUs time_us) {
  return static_cast<std::uint64_t>(std::max<TimeUs>(status.now_us - time_us, 0)) / 1'000;
}

std::string check_age_text(const client::BackupStatus& status, TimeUs time_us) {
  return time_us == 0 ? "-" : tools::short_duration_ms(backup_age_ms(status, time_us)) + " ago";
}

Json check_age_json(const client::BackupStatus& status, TimeUs time_us) {
  return time_us == 0 ? Json() : Json(backup_age_ms(status, time_us));
}

}  // namespace

std::string backup_table(const client::BackupInfo& backup) { return backups_table({backup}); }

Json backup_json(const client::BackupInfo& backup) {
  return {{"backup", backup.backup},
          {"time", tools::format_time(backup.time_us)},
          {"consistent", backup.consistent}};
}

std::string backups_table(const std::vector<client::BackupInfo>& backups) {
  tools::Table table({">BACKUP", "TIME", "CONSISTENT"});
  for (const client::BackupInfo& one : backups)
    table.add(
        {number(one.backup), tools::format_time_s(one.time_us), one.consistent ? "yes" : "no"});
  return table.text();
}

Json backups_json(const std::vector<client::BackupInfo>& backups) {
  Json list = Json::array();
  for (const client::BackupInfo& one : backups) list.push_back(backup_json(one));
  return {{"backups", std::move(list)}};
}

std::string backup_status_table(const client::BackupStatus& status) {
  const bool has_backup = status.last_backup != 0;
  tools::Table table({">LAST-BACKUP", ">AGE", ">PENDING", ">SIZES-CHECKED", ">VERIFIED"});
  table.add(
      {has_backup ? number(status.last_backup) : "-",
       has_backup ? tools::short_duration_ms(backup_age_ms(status, status.backed_up_us)) : "-",
       tools::short_bytes(static_cast<double>(status.pending_bytes)),
       check_age_text(status, status.checked_us), check_age_text(status, status.verified_us)});
  if (!status.problem) return table.text();
  const Error& problem = *status.problem;
  return table.text() + "problem: " + std::string(problem.name()) + ": " + problem.message +
         "\nremedy: " + std::string(problem.borrowed_remedy()) + '\n';
}

Json backup_status_json(const client::BackupStatus& status) {
  const bool has_backup = status.last_backup != 0;
  Json problem;
  if (status.problem) {
    problem = {{"code", std::string(status.problem->name())},
               {"message", status.problem->message},
               {"remedy", std::string(status.problem->borrowed_remedy())}};
  }
  return {{"last_backup", has_backup ? Json(status.last_backup) : Json()},
          {"age_ms", has_backup ? Json(backup_age_ms(status, status.backed_up_us)) : Json()},
          {"pending_bytes", status.pending_bytes},
          {"problem", std::move(problem)},
          {"checked_age_ms", check_age_json(status, status.checked_us)},
          {"verified_age_ms", check_age_json(status, status.verified_us)}};
}

std::string verification_table(const client::BackupVerification& verification) {
  tools::Table table({">CHECKED", ">READ", ">REPAIRED", ">REPLACED", ">DAMAGED"});
  table.add({number(verification.objects),
             tools::short_bytes(static_cast<double>(verification.bytes)),
             number(verification.repaired), number(verification.replaced.size()),
             number(verification.damaged.size())});
  std::string text = table.text();
  for (const std::string& key : verification.replaced)
    text += "replaced: only older backups still need the damaged object " + key + '\n';
  for (const std::string& line : verification.damaged) text += "damaged: " + line + '\n';
  return text;
}

Json verification_json(const client::BackupVerification& verification) {
  return {{"requested", tools::format_time(verification.requested_us)},
          {"running", verification.running},
          {"failure", verification.failure.empty() ? Json() : Json(verification.failure)},
          {"objects", verification.objects},
          {"bytes", verification.bytes},
          {"repaired", verification.repaired},
          {"replaced", verification.replaced},
          {"damaged", verification.damaged}};
}

Json restored_topic_json(const std::string& topic, const client::BackupInfo& source) {
  Json json{{"topic", topic_url(topic)}};
  json.update(backup_json(source));
  return json;
}

}  // namespace andyx::cli
