// The requests about backups.
#include "server/api/backups.h"
#include <string>
#include <utility>
#include "server/encoding/descriptions.h"
#include "server/native/handlers.h"

namespace andyx::server {
namespace {

Done<BackupState> then_send_backups(Reply reply) {
  return then<BackupState>(std::move(reply), [](const BackupState& state, Reply to) {
    to.body(protocol::Body::BackupReply,
            [&](flatbuffers::FlatBufferBuilder& builder) { return make_info(builder, state); });
  });
}

}  // namespace

void handle(Admitted<Action::kBackupCreate> admitted, const protocol::BackupCreate& body,
            Reply reply) {
  request_backup(std::move(admitted), body.take_over(), body.verify(),
                 then_send_backups(std::move(reply)));
}

void handle(Admitted<Action::kBackupList> admitted, const protocol::BackupList& /*body*/,
            Reply reply) {
  list_stored_backups(std::move(admitted), then_send_backups(std::move(reply)));
}

void handle(Admitted<Action::kBackupStatus> admitted, const protocol::BackupStatus& /*body*/,
            Reply reply) {
  describe_backups(std::move(admitted), then_send_backups(std::move(reply)));
}

void handle(Admitted<Action::kBackupRestoreTopic> admitted,
            const protocol::BackupRestoreTopic& body, Reply reply) {
  restore_topic(std::move(admitted), std::string(field_text(body.topic())),
                std::string(field_text(body.new_name())), body.backup(),
                body.allow_missing_chunks(), then_send_backups(std::move(reply)));
}

}  // namespace andyx::server
