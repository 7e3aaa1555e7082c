// What a main records of its partition for one backup. The functions run on the partition's loop.
#pragma once

#include <memory>
#include <string>
#include "server/broker/tiering/partition_tier.h"
#include "server/core/base/settings.h"
#include "server/core/replication/epoch_table.h"
#include "server/core/subscription/cursor_record.h"

namespace andyx::server {

class Partition;

struct LogCut {
  PartitionId partition = 0;
  std::string name;
  MainEpoch main_epoch = 0;
  EffectiveSettings settings;
  std::shared_ptr<LogPin> pin;  // null if the messages are not uploaded
  Offset start = 0, stable = 0, end = 0;
  bool has_end = false;
  Offset local_from = 0;  // see LogBackup
  EpochTable epochs;
  RemoteRange remote;
  ChunkSpan adopted;  // known to continue `remote`
  CursorRecord positions;

  // Returns the epoch of the record before `offset`, or 0 if it is not known.
  MainEpoch epoch_before(Offset offset) const;
};

// Records the positions of the subscriptions, and keeps the messages that they still need.
LogCut record_positions(Partition& partition);
void record_end(Partition& partition, LogCut& cut);

}  // namespace andyx::server
