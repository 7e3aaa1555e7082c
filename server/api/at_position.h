// Work on partitions of a topic from a position on, which each main finds for itself: on all of
// them, wherever their mains are.
//
// Thread: a core loop's (`here`), which is also where every callback runs.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "common_generated.h"
#include "server/broker/over_mains.h"

namespace andyx::server {

struct AtPosition {
  std::shared_ptr<const Topic> topic;
  protocol::Start position;
  std::vector<std::uint32_t> partitions;  // indexes, ascending; not empty
  // On the partition's loop; `done` there, or not at all when the partition has gone.
  std::function<void(Partition&, Offset, std::function<void(const Status&)> done)> work;
};

Status check_position(const protocol::Start& position);

// What a request means by `partition`, -1: all. kUnknownPartition; kBadArgument of the position.
Result<std::vector<std::uint32_t>> named_partitions(const Topic& topic, std::int32_t partition,
                                                    const protocol::Start& position);

// Where this node is main of all: kNotMain otherwise.
void at_position_here(CoreLoop& here, const AtPosition& what, StatusDone done);

// At every main; `remote` is the request for another node. A main that may have done it and whose
// answer was lost is asked again.
void at_position_on_mains(
    CoreLoop& here, const AtPosition& what,
    std::function<frame::Body(flatbuffers::FlatBufferBuilder&, const MainShare&, Position)> remote,
    StatusDone done);

}  // namespace andyx::server
