#include "server/broker/replication/sole_copy.h"

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "protocol/base/try.h"
#include "protocol/text/numbers.h"
#include "server/broker/replication/loop_replication.h"
#include "server/core/partition/state_keys.h"

namespace andyx::server {

Status SoleCopy::recover() {
  const auto row = shared_.loop.node().shard->get(storage::Table::kCursor, sole_copy_key(id_));
  if (!row) return std::unexpected(row.error());
  noted_ = row->has_value();
  return {};
}

// The row has that offset plus one, because versions before 0.6.0 always write 1.
Result<Offset> SoleCopy::read_shared_loss_end(const storage::StorageShard& shard, PartitionId id) {
  const auto row = shard.get(storage::Table::kCursor, sole_copy_key(id));
  ANDYX_TRY(row);
  const auto number = parse_number<Offset>(row->value_or(""));
  return number ? *number - 1 : kNoOffset;
}

// Noted is what may be on the disk: from the first write on, until it is known to be gone.
void SoleCopy::update(bool alone, Offset loss_end, std::shared_ptr<void> keep) {
  if (writing_ || alone == noted_) return;
  writing_ = true;
  noted_ = true;
  std::vector<storage::StatePut> puts;
  puts.push_back({storage::Table::kCursor, sole_copy_key(id_),
                  alone ? std::optional(std::to_string(loss_end + 1)) : std::nullopt});
  shared_.disks.cursor_writes(id_).add(
      {}, std::move(puts),
      [this, alone, keep = std::move(keep)](ErrorCode error) {
        writing_ = false;
        if (error == ErrorCode::kOk) noted_ = alone;
      },
      Awaited::kNo);
}

}  // namespace andyx::server
