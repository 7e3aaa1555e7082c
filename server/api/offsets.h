// Operations on the log of one partition whose main is this node: describing its offsets, epochs
// and producers, searching it by timestamp, and deleting its oldest messages. They are never passed
// on to another node, but fail with kNotMain.
//
// Called on the session's loop. `done` is called on any loop. The token names the topic by its id,
// and may be used for several partitions.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "server/api/admission.h"
#include "server/broker/log/read_request.h"
#include "server/core/batch/views.h"
#include "server/core/partition/producer_table.h"
#include "server/core/replication/epoch_table.h"
#include "server/runtime/done.h"

namespace andyx::server {

class Partition;

struct PartitionAtEpoch {
  std::uint32_t index = 0;
  MainEpoch epoch = 0;           // as the client knows it; 0: any
  bool must_be_current = false;  // fails with kNotMain if another node may have become the main
};

struct LogOffsets {
  Offset start = 0, stable = 0, committed = 0, end = 0;
  MainEpoch epoch = 0;  // the current one, which need not have any messages
  EpochTable epochs;
  Offset local_start = 0;
  std::optional<Offset> uploaded{};  // only if the topic is tiered
};
void describe_offsets(const Admitted<Action::kOffsetList>& admitted, PartitionAtEpoch partition,
                      Done<LogOffsets> done);

// Finds the first committed message whose producer timestamp is at least `timestamp_ms`, or,
// without that argument, the first one with the largest timestamp.
void look_up_timestamp(const Admitted<Action::kOffsetList>& admitted, PartitionAtEpoch partition,
                       std::optional<std::int64_t> timestamp_ms, Isolation isolation,
                       Done<std::optional<batch::TimestampedOffset>> done);

// This also works on a follower.
void list_kafka_producers(const Admitted<Action::kProducerList>& admitted, std::uint32_t partition,
                          Done<std::vector<KafkaProducerState>> done);

// Deletes the messages below `before`, or all committed ones without that argument. Returns the new
// start offset once the deletion is durable on the in-sync set. After kTimedOut, the deletion may
// have taken effect. Waits up to `max_wait_ms`, but at most a few seconds, for open transactions in
// the range to end. If one is still open, a deletion without `before` stops at the stable offset.
// Returns kOffsetOutOfRange if `before` is above the stable offset after that wait, or above the
// committed offset.
void delete_messages(const Admitted<Action::kTopicPurge>& admitted, std::uint32_t partition,
                     std::optional<Offset> before, std::uint64_t max_wait_ms, Done<Offset> done);

// Deletes the messages below `before` with the same guarantees, but without waiting for open
// transactions. Both delete_messages() and a purge end here. Call it on the partition's loop.
void delete_below(Partition& partition, Offset before, Done<Offset> done);

// Returns the bytes that this node stores for a partition, as its main or as a follower, or nothing
// if the partition has no replica here.
std::optional<std::uint64_t> replica_bytes(const Admitted<Action::kTopicList>& admitted,
                                           TopicId topic, std::uint32_t partition);

}  // namespace andyx::server
