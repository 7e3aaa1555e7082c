#include "server/backup/log_cut.h"

#include <algorithm>
#include "server/base/expired_messages.h"
#include "server/broker/replica/partition.h"

namespace andyx::server {

MainEpoch LogCut::epoch_before(Offset offset) const {
  const auto later =
      std::ranges::lower_bound(epochs.entries(), offset, {}, &EpochTable::Entry::start);
  return later == epochs.entries().begin() ? 0 : std::prev(later)->epoch;
}

LogCut record_positions(Partition& partition) {
  PartitionTier& tier = partition.tier();
  const Topic& topic = partition.topic();
  LogCut cut{.partition = partition.id(),
             .name = partition.describe(),
             .main_epoch = partition.core().epoch(),
             .settings = topic.effective,
             .pin = tier.is_uploaded() ? tier.pin() : nullptr,
             .start = partition.core().start_offset()};
  if (!topic.internal() && !topic.effective.compaction.enabled())
    cut.local_from =
        std::min(partition.core().committed_offset(), partition.due_index().oldest_pending());
  cut.remote = partition.location().remote();
  if (tier.backed_up()) cut.adopted = tier.backed_up()->chunks;
  cut.positions = {.due_removed = partition.due_index().removed_to(),
                   .changes = partition.cursor_log().states(),
                   .expired_dead_letters = partition.cursor_log().expired_dead_letters()};
  if (!partition.reader().skipped().empty()) cut.positions.skipped = partition.reader().skipped();
  // A topic that is restored under another name would report an accepted loss again.
  if (const RetentionLoss& loss = partition.cursor_log().retention_loss();
      loss.is_recent(net::wall_time_us()) &&
      !is_retention_loss_accepted(partition.loop().image(), topic, loss))
    cut.positions.retention_loss = loss;
  // The messages of the group topic are positions too.
  if (topic.internal()) record_end(partition, cut);
  return cut;
}

void record_end(Partition& partition, LogCut& cut) {
  if (cut.has_end || partition.core().epoch() != cut.main_epoch) return;
  cut.has_end = true;
  cut.stable = partition.core().stable_offset();
  cut.end = partition.core().committed_offset();
  cut.positions.note = partition.cursor_log().committed_note();  // as new as the batches
  cut.epochs = partition.replicated_log(false).copy().epochs;
}

}  // namespace andyx::server
