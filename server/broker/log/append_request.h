// A request to append a batch to a partition, and its response. Values.
#pragma once

#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "common_generated.h"
#include "protocol/base/shared_bytes.h"
#include "protocol/batch/batch_reader.h"
#include "server/core/keys/key_conditions.h"
#include "server/core/partition/dedup_window.h"
#include "server/runtime/done.h"

namespace andyx::server {

struct TransactionJoin;

struct Appended {
  Offset base_offset = 0;  // kNoOffset where acks are none
  TimeUs append_time_us = 0;
  MainEpoch epoch = 0;
  bool duplicate = false;     // it was stored before, with these offsets
  std::uint8_t copies = 0;    // nodes that have it durably
  Offset start_offset = 0;    // of the partition
  std::uint64_t history = 0;  // see PartitionLog::history_at()
};

struct AppendRefusal {
  Error error;
  bool may_retry = true;  // false: somebody has to do something first, whatever the code says
  std::uint64_t limit_bytes = 0;               // of kMessageTooLarge: what a message may have
  std::vector<RepeatedMessage> repeated = {};  // of kDuplicateMessage
  bool may_be_stored = false;                // even if the error code normally means that it is not
  std::optional<std::uint32_t> record = {};  // the index of the message that caused the error
  std::optional<FailedCondition> condition = {};  // of kConditionFailed
  std::uint64_t history = 0;                      // of the first of `repeated`
  bool is_not_stored = false;               // even if the error code normally means that it may be
  std::vector<std::uint32_t> invalid = {};  // of kBadArgument: the indexes of the messages at fault
};

using AppendAnswer = std::expected<Appended, AppendRefusal>;
using AppendDone = std::move_only_function<void(AppendAnswer)>;

// The acknowledgement of a batch: the main's epoch, and the offset after the batch.
struct Acknowledged {
  MainEpoch epoch = 0;  // 0: there is none
  Offset end = 0;
  Offset span = 0;  // This many offsets before `end` are known to have been written in `epoch`.
};

struct AppendRequest {
  std::uint32_t partition = 0;
  MainEpoch epoch = 0;  // as the client knows it; 0: any
  protocol::Acks acks = protocol::Acks::quorum;
  batch::Header header;          // as batch::verify_batch gave it
  SharedBytes batch;             // this is the only use of these bytes: they are patched in place
  Acknowledged newest_ack = {};  // that this producer has received for this partition
  // An earlier Kafka batch of this producer for this partition is in flight or was rejected.
  bool may_overtake = false;
  // Set for a transactional batch. Its participants are partitions of the same request.
  std::shared_ptr<const TransactionJoin> transaction = {};
  std::optional<WriteConditions> conditions = {};
  bool is_streamed = false;  // its producer does not wait for it, as SendPattern describes
};

}  // namespace andyx::server
