#include "server/api/erasure.h"
#include "server/encoding/descriptions.h"

namespace andyx::server {

Made<protocol::ErasureReply> make_info(flatbuffers::FlatBufferBuilder& builder,
                                       const ClusterErasureState& state) {
  std::vector<Made<protocol::ErasureInfo>> nodes;
  nodes.reserve(state.nodes.size());
  for (const auto& [node, one] : state.nodes) {
    const storage::ErasureStatus& status = one.status;
    nodes.push_back(protocol::CreateErasureInfoDirect(
        builder, node, one.note.c_str(), one.incarnation, one.requested_pass, status.started_passes,
        status.ended_passes, status.done_generations, status.total_generations, status.freed_bytes,
        status.written_bytes, status.erased_until_us, status.error.c_str()));
  }
  return protocol::CreateErasureReplyDirect(builder, &nodes);
}

}  // namespace andyx::server
