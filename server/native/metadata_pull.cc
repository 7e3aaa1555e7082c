// The metadata log of this node, for nodes that run no Raft peer; and its image, for a backup.
#include <algorithm>

#include "protocol/base/limits.h"
#include "server/api/metadata_source.h"
#include "server/native/handlers.h"

namespace andyx::server {
namespace {

void send_entries(Position from, const MetadataPulls::Entries& pulled, Reply reply) {
  // A frame with more tables would not pass its verification.
  const std::size_t count = std::min<std::size_t>(pulled.entries.size(), limits::kMaxTablesOfList);
  reply.body(protocol::Body::MetadataPullReply, [&](flatbuffers::FlatBufferBuilder& builder) {
    std::vector<flatbuffers::Offset<protocol::MetadataEntry>> entries;
    entries.reserve(count);
    for (std::size_t i = 0; i < count; ++i) {
      const auto bytes = builder.CreateVector(pulled.entries[i].bytes);
      entries.push_back(protocol::CreateMetadataEntry(builder, bytes));
    }
    const auto list = builder.CreateVector(entries);
    return protocol::CreateMetadataPullReply(builder, from, list, pulled.tail,
                                             pulled.snapshot_version);
  });
}

void send_part(const MetadataPulls::Part& part, Reply reply) {
  reply.body(protocol::Body::MetadataSnapshotPart, [&](flatbuffers::FlatBufferBuilder& builder) {
    if (part.bytes == nullptr) return protocol::CreateMetadataSnapshotPart(builder);
    const auto bytes = builder.CreateVector(part.bytes->data() + part.offset, part.size);
    return protocol::CreateMetadataSnapshotPart(builder, part.version, part.offset,
                                                part.bytes->size(), bytes);
  });
}

}  // namespace

void handle(Admitted<Action::kMetadataBackup> admitted, const protocol::MetadataBackup& body,
            Reply reply) {
  read_backup(std::move(admitted), body.version(), body.offset(), body.at_least(),
              then<MetadataPulls::Part>(std::move(reply), send_part));
}

void handle(FromNode admitted, const protocol::MetadataPull& body, Reply reply) {
  pull_metadata(
      std::move(admitted), body.from(), body.max_bytes(), body.max_wait_ms(),
      then<MetadataPulls::Entries>(
          std::move(reply), [from = body.from()](const MetadataPulls::Entries& pulled, Reply owed) {
            send_entries(from, pulled, std::move(owed));
          }));
}

void handle(FromNode admitted, const protocol::MetadataSnapshotPull& body, Reply reply) {
  pull_snapshot(std::move(admitted), body.version(), body.offset(), body.max_bytes(),
                then<MetadataPulls::Part>(std::move(reply), send_part));
}

}  // namespace andyx::server
