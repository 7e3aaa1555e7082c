// Appending a batch of messages to a partition.
#pragma once

#include <algorithm>
#include <cstdint>

#include "server/api/admission.h"
#include "server/broker/log/append_request.h"
#include "server/broker/replica/mirror_queue.h"
#include "server/core/metadata/image.h"

namespace andyx::server {

// Returns kBadArgument if a message is due too far ahead, or after hard retention would delete it.
// A time that has passed is valid. `topic` is null if it does not exist.
Status check_delivery_time(TimeUs at_us, TimeUs now_us, const Topic* topic);

// Applies the checks of append() that need neither the partition nor schemas.
Status check_append(CoreLoop& here, const std::shared_ptr<const Topic>& topic,
                    const AppendRequest& request);

// `done` when it is as durable as asked, on the partition's loop as a rule.
void append(Admitted<Action::kProduce> admitted, AppendRequest request, AppendDone done);

// Appends the batches of a mirror as MirrorQueue::add() describes. The settings that restrict or
// change the batches of producers do not apply, because the source has already accepted these.
void append_mirrored(Admitted<Action::kMirrorAppend> admitted, std::uint32_t partition,
                     MirrorRequest request, Done<MirrorState> done);

// Returns a new id for an idempotent producer that may write to any topic. `done` is called on any
// thread.
void create_producer_id(Admitted<Action::kProducerIdCreate> admitted, Done<ProducerId> done);

// A batch that the server itself has made, on another node: a dead letter. `done` when it is
// committed, also when it was stored before.
void append_from_node(FromNode admitted, TopicId topic, std::uint32_t partition, SharedBytes batch,
                      StatusDone done);

// What a message of the topic may have, on a node with this limit of its own.
inline std::uint64_t max_message_bytes(const Topic& topic, std::uint64_t of_node) {
  const std::uint64_t own = topic.effective.max_message_bytes;
  return own == 0 ? of_node : std::min(own, of_node);
}

}  // namespace andyx::server
