// Compacted topics: which messages they accept, and starting and watching passes. Each replica
// compacts its own log, so a request goes to every node that has a replica of the topic.
//
// The operations are called on the session's loop, where `done` is called too.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "protocol/batch/batch_reader.h"
#include "server/api/admission.h"
#include "server/core/metadata/image.h"
#include "server/runtime/done.h"

namespace andyx::server {

class Partition;

// Returns kBadArgument if the topic is compacted and the message has no key or is delayed. Any
// thread.
Status check_compactable_message(const Topic& topic, bool has_key, TimeUs deliver_at_us);

// The fields are those of CompactionInfo in protocol/schema/topic.fbs.
struct ReplicaCompactionState {
  std::string note{};
  bool pending = false, running = false;
  Offset clean_offset = 0, target_offset = 0;
  std::uint64_t done_bytes = 0, total_bytes = 0, dirty_bytes = 0, stored_bytes = 0;
  std::uint64_t lag_ms = 0;
  std::string error{};
};

struct TopicCompactionState {
  struct Replica {
    std::uint32_t partition = 0;
    NodeId node = 0;
    ReplicaCompactionState state;
  };
  std::shared_ptr<const Topic> topic;
  std::vector<Replica> replicas;  // by partition, then by node
};

// Returns the state of a replica on this node. Only on the partition's loop.
ReplicaCompactionState compaction_state(Partition& replica);

// Returns the state of every replica of one partition, or of all partitions (-1). A replica that
// cannot be reached has a note. If the topic is not compacted, no replicas are listed.
void describe_compaction(Admitted<Action::kCompactionStatus> admitted, std::int32_t partition,
                         Done<TopicCompactionState> done);
// Starts a pass on each of these replicas first. Fails with kBadArgument unless the topic is
// compacted.
void compact_topic(Admitted<Action::kTopicCompact> admitted, std::int32_t partition,
                   Done<TopicCompactionState> done);

}  // namespace andyx::server
