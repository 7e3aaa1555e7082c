// Reading a partition by offset, without a subscription.
#pragma once

#include <cstdint>

#include "server/api/admission.h"
#include "server/broker/keys/key_read.h"
#include "server/broker/log/read_request.h"

namespace andyx::server {

// kNotMain, kOffsetOutOfRange, kCorrupt (with the offset to go on at). On the partition's loop as a
// rule.
void read(Admitted<Action::kRead> admitted, const ReadRequest& request, Done<BatchesRead> done);

// Looks up a key on the main of its partition, as PartitionKeys::read() describes.
void read_key(Admitted<Action::kKeyRead> admitted, std::uint32_t partition, KeyReadRequest request,
              Done<KeyMessages> done);

struct FoundOffset {
  Offset offset = 0;
  Offset start_offset = 0;
  Offset committed_offset = 0;       // after the last message that a native client can read
  ProducerId blocking_producer = 0;  // of the oldest open transaction; 0: there is none
};

// As the value of the position `latest`, this requests the partition's committed offset, even if
// the offsets before it have no messages.
inline constexpr std::int64_t kIncludeHiddenOffsets = INT64_MIN;

// The offset that a position means now. Asks the partition's main where that is another node.
void look_up_offset(Admitted<Action::kOffsetLookup> admitted, std::uint32_t partition,
                    const protocol::Start& at, Done<FoundOffset> done);

// The same, as a later step of a request that has been admitted.
void look_up_on_main(CoreLoop& here, TopicId topic, std::uint32_t partition,
                     const protocol::Start& at, Done<FoundOffset> done);

}  // namespace andyx::server
