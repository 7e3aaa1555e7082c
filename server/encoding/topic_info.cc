#include "server/encoding/topic_info.h"

#include "server/api/topics.h"
#include "server/encoding/descriptions.h"

namespace andyx::server {

Made<protocol::TopicInfo> make_info(flatbuffers::FlatBufferBuilder& builder,
                                    const TopicDescription& topic,
                                    const std::vector<std::uint32_t>* only) {
  std::vector<flatbuffers::Offset<flatbuffers::String>> notes, readers, mirrors;
  std::vector<std::vector<Offset>> offsets;
  std::vector<flatbuffers::Offset<flatbuffers::Vector<const protocol::OffsetRange*>>> lost;
  std::vector<flatbuffers::Offset<flatbuffers::Vector<NodeId>>> damaged;
  std::vector<flatbuffers::Offset<flatbuffers::Vector<flatbuffers::Offset<flatbuffers::String>>>>
      holds;
  for (const PartitionDescription& one : topic.partitions) {
    std::vector<flatbuffers::Offset<flatbuffers::String>> clauses;
    clauses.reserve(one.holds.size());
    for (const std::string& hold : one.holds) clauses.push_back(builder.CreateSharedString(hold));
    holds.push_back(clauses.empty() ? 0 : builder.CreateVector(clauses));
    notes.push_back(one.note.empty() ? 0 : builder.CreateSharedString(one.note));
    readers.push_back(one.held_back_by.empty() ? 0 : builder.CreateSharedString(one.held_back_by));
    mirrors.push_back(one.mirror.empty() ? 0 : builder.CreateSharedString(one.mirror));
    offsets.push_back(one.replica_offsets);
    std::vector<protocol::OffsetRange> ranges;
    for (const OffsetRange& range : one.lost_ranges) ranges.emplace_back(range.first, range.last);
    lost.push_back(ranges.empty() ? 0 : builder.CreateVectorOfStructs(ranges));
    damaged.push_back(one.damaged.empty() ? 0 : builder.CreateVector(one.damaged));
  }
  return make_topic_info(
      builder, *topic.topic,
      [&](std::uint32_t index, protocol::PartitionInfoBuilder& partition) {
        const PartitionDescription& one = topic.partitions[index];
        partition.add_start_offset(one.start);
        partition.add_committed_offset(one.committed);
        partition.add_bytes(one.bytes);
        if (!notes[index].IsNull()) partition.add_note(notes[index]);
        if (!readers[index].IsNull()) partition.add_held_back_by(readers[index]);
        partition.add_holds(holds[index]);
        partition.add_mirror(mirrors[index]);
        partition.add_lost(one.lost);
        partition.add_skipped_offsets(one.skipped_offsets);
        partition.add_remote_offsets(one.remote_offsets);
        partition.add_uploaded_offset(one.uploaded_offset);
        partition.add_remote_bytes(one.remote_bytes);
        partition.add_indexed_offset(one.indexed_offset);
        partition.add_expired_dead_letters(one.expired_dead_letters);
        if (!lost[index].IsNull()) partition.add_lost_ranges(lost[index]);
        if (!damaged[index].IsNull()) partition.add_damaged(damaged[index]);
      },
      only, offsets);
}

Made<protocol::TopicInfo> make_info(flatbuffers::FlatBufferBuilder& builder, const Topic& topic) {
  return make_topic_info(builder, topic, [](std::uint32_t, protocol::PartitionInfoBuilder&) {});
}

}  // namespace andyx::server
