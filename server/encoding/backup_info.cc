// The state of backups as a FlatBuffers table.
#include <cstdint>
#include <string>
#include <vector>
#include "server/encoding/descriptions.h"

namespace andyx::server {

Made<protocol::BackupReply> make_info(flatbuffers::FlatBufferBuilder& builder,
                                      const BackupState& state) {
  std::vector<Made<protocol::BackupInfo>> backups;
  backups.reserve(state.backups.size());
  for (const BackupName& name : state.backups)
    backups.push_back(
        protocol::CreateBackupInfo(builder, name.id.backup, name.time_us, name.consistent));
  const VerificationReport& report = state.verification;
  const auto make_lines = [&](const std::vector<std::string>& lines) {
    std::vector<Made<flatbuffers::String>> made;
    made.reserve(lines.size());
    for (const std::string& line : lines) made.push_back(builder.CreateString(line));
    return made;
  };
  const auto replaced = make_lines(report.replaced), damaged = make_lines(report.damaged);
  return protocol::CreateBackupReplyDirect(
      builder, state.last_backup, state.now_us, state.backed_up_us, state.attempted_us,
      state.pending_bytes, static_cast<std::uint16_t>(state.problem_code), state.problem.c_str(),
      state.remedy.c_str(), &backups, state.checked_us, state.verified_us, report.requested_us,
      report.is_running, report.failure.c_str(), report.objects, report.bytes, report.repaired,
      &replaced, &damaged);
}

}  // namespace andyx::server
