// The released calls that server/broker sends. The folder `assembly` defines and serves them.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "server/broker/calls/call_type.h"
#include "server/core/group/group_view.h"
#include "server/core/metadata/image.h"
#include "server/core/transaction/transaction_frames.h"

namespace andyx::server {

// Exceeds the time for which a main waits for metadata, and in which a link finds it silent.
inline constexpr std::uint32_t kMainCallMs = 5'000;

// Waits until every loop of the node has applied the metadata up to `version`.
struct AwaitRequest {
  Position version = 0;
};
extern const CallType<AwaitRequest, void> kAwaitCall;

// Waits until the start of a subscription (0: of all) is fixed on partitions of one main.
struct ReadyRequest {
  TopicId topic = 0;
  SubscriptionId subscription = 0;
  std::vector<std::uint32_t> partitions{};
  Position version = 0;
};
extern const CallType<ReadyRequest, void> kReadyCall;

// Takes partitions of one main back from the streams up to these epochs, and waits until they are
// drained. The caller sets the timeout.
struct RevokeRequest {
  TopicId topic = 0;
  SubscriptionId subscription = 0;
  std::vector<std::uint32_t> partitions{};
  std::vector<std::uint64_t> epochs{};  // one for each partition
};
extern const CallType<RevokeRequest, void> kRevokeCall;

// Appends dead letters or redriven messages at acks quorum.
struct InternalBatch {
  TopicId topic = 0;
  std::uint32_t partition = 0;
  MainEpoch epoch = 0;
  SharedBytes batch;
};
extern const CallType<InternalBatch, void> kAppendCall;

// Returns the groups after `after` in one partition of the group topic.
struct GroupPageRequest {
  std::uint32_t partition = 0;
  GroupQuery query{};
  GroupKey after{};
};
extern const CallType<GroupPageRequest, GroupPage> kGroupPageCall;

// These convert a cursor to and from a field of a frame, which may be absent.
using GroupCursorField = flatbuffers::Vector<std::uint64_t>;
flatbuffers::Offset<GroupCursorField> write_group_cursor(flatbuffers::FlatBufferBuilder& builder,
                                                         const std::optional<GroupCursor>& cursor);
std::optional<GroupCursor> read_group_cursor(const GroupCursorField* field);

extern const CallType<TransactionRequest, TransactionGrant> kTransactionCall;
extern const CallType<TransactionPageRequest, TransactionPage> kTransactionPageCall;
extern const CallType<MarkerRequest, MarkerResult> kMarkerCall;

}  // namespace andyx::server
