// Compaction: starting a pass and reporting its state, for clients and for other nodes.
#include "server/api/compaction.h"
#include "server/api/released_calls.h"
#include "server/encoding/descriptions.h"
#include "server/native/handlers.h"

namespace andyx::server {
namespace {

Done<TopicCompactionState> then_report_compaction(Reply reply) {
  return then<TopicCompactionState>(
      std::move(reply), [](const TopicCompactionState& state, Reply owed) {
        owed.body(protocol::Body::CompactionReply, [&](flatbuffers::FlatBufferBuilder& builder) {
          return make_info(builder, state);
        });
      });
}

}  // namespace

void handle(Admitted<Action::kTopicCompact> admitted, const protocol::TopicCompact& body,
            Reply reply) {
  compact_topic(std::move(admitted), body.partition(), then_report_compaction(std::move(reply)));
}

void handle(Admitted<Action::kCompactionStatus> admitted, const protocol::CompactionStatus& body,
            Reply reply) {
  describe_compaction(std::move(admitted), body.partition(),
                      then_report_compaction(std::move(reply)));
}

void handle(FromNode admitted, const protocol::ReplicaCompaction& body, Reply reply) {
  compaction_here(admitted.loop(),
                  {.topic = body.topic_id(),
                   .partition = body.partition(),
                   .start = body.start(),
                   .version = body.version()},
                  then_report_compaction(std::move(reply)));
}

}  // namespace andyx::server
