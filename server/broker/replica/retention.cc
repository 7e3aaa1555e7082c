#include "server/broker/replica/retention.h"

#include <algorithm>
#include <utility>

#include "protocol/auth/dead_letter_topic.h"
#include "protocol/base/try.h"
#include "server/base/log.h"
#include "server/broker/group/group_lag.h"
#include "server/broker/group/group_positions.h"
#include "server/broker/keys/partition_keys.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/loop/log_ids.h"
#include "server/broker/replica/partition.h"
#include "server/broker/source/log_source.h"
#include "server/core/cluster/problem_kinds.h"
#include "server/core/subscription/offset_set.h"

namespace andyx::server {
namespace {

constexpr std::uint64_t kLogDeadLettersEveryMs = 60'000;

// On the read pool.
Result<RetentionCore::TimeFound> find_time(const LogSource& source, TimeUs time_us) {
  auto offset = source.find_time(time_us);
  if (!offset) return std::unexpected(offset.error());
  RetentionCore::TimeFound found{.offset = *offset, .append_time_us = std::nullopt};
  if (*offset >= source.state().end_offset) return found;
  // The time only schedules the next check, so a lower bound deletes nothing early or late.
  const auto bound_us = source.append_time_bound(*offset, time_us);
  ANDYX_TRY(bound_us);
  found.append_time_us = *bound_us;
  return found;
}

// Returns where the log must start to keep at least `bytes`, which is one batch before `sized`.
Offset floor_start(const LogSource& source, const storage::StorageShard::Sized& sized,
                   std::uint64_t bytes) {
  if (sized.bytes >= bytes || sized.from <= source.state().start_offset) return sized.from;
  const auto before = source.read(sized.from - 1, 1);
  return before && !before->empty() ? batch::read_header(before->front().span())->base_offset : 0;
}

Result<RetentionCore::Found> find_all(const LogSource& source, const RetentionCore::Look& look,
                                      bool size_is_floor) {
  RetentionCore::Found found;
  for (auto [before_us, answer] :
       {std::pair(look.soft_before_us, &found.soft), std::pair(look.hard_before_us, &found.hard)}) {
    if (!before_us) continue;
    auto at = find_time(source, *before_us);
    // During an outage of the object store, the size limit must still protect the disk.
    if (!at && look.max_bytes) continue;
    if (!at) return std::unexpected(at.error());
    *answer = *at;
  }
  if (look.max_bytes) {
    auto sized = source.find_size(*look.max_bytes);
    if (!sized) return std::unexpected(sized.error());
    found.size = {
        .offset = size_is_floor ? floor_start(source, *sized, *look.max_bytes) : sized->from,
        .bytes = sized->bytes};
    if (look.start_us > 0 && sized->from > source.state().start_offset) {
      const auto first_later = source.find_time(look.start_us);
      if (first_later && sized->from <= *first_later) found.size->offset = 0;
    }
  }
  return found;
}

// Counts the messages that are not due yet, before those below `to` are deleted. It reads only one
// chunk of the index, so the count can be too low. Subscriptions count such messages themselves.
void count_unsubscribed_delays(Partition& partition, Offset to) {
  DueIndex& index = partition.due_index();
  const Offset from = std::max(index.oldest_pending(), partition.core().start_offset());
  if (from >= to) return;
  index.scan({net::wall_time_us(), kNoOffset}, std::nullopt,
             [&partition, from, to,
              cancelled = partition.subscriptions().cancellations().core().cancelled()](
                 const Result<DueIndex::Chunk>& chunk) {
               if (!chunk) return;
               const auto lost = std::ranges::count_if(chunk->rows, [&](const DueKey& row) {
                 return row.offset >= from && row.offset < to && !cancelled.contains(row.offset);
               });
               if (lost > 0)
                 partition.cursor_log().add_retention_loss(static_cast<std::uint64_t>(lost));
             });
}

}  // namespace

Retention::Retention(CoreLoop& loop, Partition& partition, Offset end)
    : loop_(loop),
      partition_(partition),
      core_(end),
      group_losses_(partition, [&partition](std::uint64_t messages, const std::string& group) {
        partition.cursor_log().add_retention_loss(messages, group);
      }) {}

void Retention::every_second(TimeUs now_us, std::size_t& reads_left) {
  if (!core_.active()) return;
  if (!loop_.node().clock.is_trusted) now_us = 0;  // only the size limit applies
  core_.set_start(partition_.topic().effective.retention_start_ms * 1'000);
  core_.clock(now_us);
  advance();  // as far as answers have come
  if (looking_ || reads_left == 0 || loop_.draining()) return;
  const auto look = core_.look(now_us);
  if (!look) return;
  --reads_left;
  look_up(look);
}

void Retention::look_up(const RetentionCore::Look& look) {
  looking_ = true;
  watched_.begin(partition_.loop(), {&problems::kRetentionStalled, "apply the retention policy of",
                                     partition_.topic_id(), partition_.index()});
  const bool size_is_floor = partition_.topic().effective.size_is_floor;
  partition_.location().query<RetentionCore::Found>(
      true,
      [look, size_is_floor](const LogSource& log) {
        return find_all(log.coarse(), look, size_is_floor);
      },
      [this, look, life = life_](const Result<RetentionCore::Found>& found) {
        if (life != life_) return;
        looking_ = false;
        if (!found) return watched_.end(std::unexpected(found.error()));  // retried in a second
        const bool lacks_time =
            (look.soft_before_us && !found->soft) || (look.hard_before_us && !found->hard);
        watched_.end(
            lacks_time
                ? fail(ErrorCode::kObjectStoreUnavailable,
                       "the ages of its messages cannot be read, so only the size limit applies")
                : Status{});
        core_.found(look, *found);
        advance();
      });
}

// Returns the first offset that soft retention may not delete now.
Offset Retention::soft_limit() {
  const Offset start = partition_.core().start_offset();
  Offset deletable = std::min(core_.soft_start(), partition_.core().stable_offset());
  if (deletable > start)
    deletable = std::min({deletable, lowest_needed(), partition_.due_index().oldest_pending()});
  if (deletable > start && is_dead_letter_topic(partition_.topic_name()))
    deletable = std::min(deletable, handled_dead_letters(partition_).floor());
  const auto groups = deletable > start ? read_groups() : std::nullopt;
  return candidate_.decide(start, deletable, groups, net::boottime_ns());
}

void Retention::advance() {
  const Offset needed = soft_limit(), before = partition_.core().start_offset();
  const bool has_markers = partition_.reader().has_transactions();
  if (partition_.subscriptions().empty())
    count_unsubscribed_delays(partition_,
                              std::min(core_.start(needed), partition_.core().stable_offset()));
  if (is_dead_letter_topic(partition_.topic_name()))
    advance_dead_letter_topic(needed);
  else
    partition_.advance_start(core_.start(needed));
  if (const Offset after = partition_.core().start_offset(); after > needed)
    group_losses_.add({before, after, has_markers});
  group_losses_.count_if_due();
  // Locks expire on time, even if a transaction or a subscription keeps their messages in the log.
  const EffectiveSettings& settings = partition_.topic().effective;
  if (settings.key_index && settings.compaction.enabled() && partition_.serving())
    partition_.keys().expire_below(
        std::min(core_.start(kNoOffset), partition_.core().committed_offset()));
}

void Retention::advance_dead_letter_topic(Offset needed) {
  const Offset start = partition_.core().start_offset();
  if (core_.start(needed) > start) {
    // Both are taken first, because moving the start of the log raises every ack floor.
    OffsetSet handled = handled_dead_letters(partition_);
    const Offset lowest_ack_floor = lowest_needed();
    partition_.advance_start(core_.start(needed));

    // After a failover, the new main may delete letters that the previous one has counted.
    const ExpiredDeadLetters before = partition_.cursor_log().expired_dead_letters();
    const Offset from = std::max(start, before.end), to = partition_.core().start_offset();
    const auto count_below = [&](Offset end) {
      return from < end ? handled.add(from, end - 1) : 0;
    };
    // From its ack floor on, a subscription reports the loss to the cluster status itself.
    const std::uint64_t unreported = count_below(std::min(to, lowest_ack_floor));
    const std::uint64_t expired = unreported + count_below(to);
    if (unreported > 0) partition_.cursor_log().add_retention_loss(unreported);
    if (expired > 0) partition_.cursor_log().set_expired_dead_letters({before.count + expired, to});
    loop_.topic_counters().of(partition_.topic_id()).expired_dead_letters += expired;
    unlogged_dead_letters_ += expired;
  }
  log_expired_dead_letters();
}

// The ack floor alone does not show this: a subscription never saw what is below the offset at
// which it was created or to which it was reset.
OffsetSet handled_dead_letters(Partition& partition) {
  OffsetSet handled(partition.core().start_offset());
  for (const auto& [id, subscription] : partition.subscriptions()) {
    if (!subscription->started()) continue;
    const CursorChange state = subscription->core().state();
    if (state.start < state.floor) handled.add(state.start, state.floor - 1);
    for (const OffsetRange& range : state.answered) handled.add(range.first, range.last);
  }
  return handled;
}

void Retention::log_expired_dead_letters() {
  const std::uint64_t now_ms = loop_.net_loop().now_ms();
  if (unlogged_dead_letters_ == 0 || now_ms < next_log_ms_) return;
  next_log_ms_ = now_ms + kLogDeadLettersEveryMs;
  log::warn(
      "hard or size retention deleted unhandled dead letters",
      {{"partition", partition_.describe()},
       {"expired_dead_letters", std::exchange(unlogged_dead_letters_, 0)},
       {"remedy",
        "Redrive dead letters sooner, or give the dead-letter topic its own retention policy."}});
}

// The lowest offset that a subscription has not answered. One that has no start yet needs all.
Offset Retention::lowest_needed() const {
  Offset lowest = kNoOffset;
  for (const auto& [id, subscription] : partition_.subscriptions()) {
    if (!subscription->started()) return partition_.core().start_offset();
    lowest = std::min(lowest, subscription->core().oldest_unanswered());
  }
  return lowest;
}

std::optional<DeletionCandidate::Groups> Retention::read_groups() {
  const KnownGroups groups = loop_.node().group_positions->if_known(loop_);
  if (!groups) return std::nullopt;
  // A group that has not committed here may still read from the start.
  const Offset start = partition_.core().start_offset();
  const auto needed_by = [&](const GroupOnTopic& group) {
    return group_position(partition_, group).value_or(start);
  };
  // An abandoned group blocks for days, and the other groups need no visit meanwhile.
  if (const GroupOnTopic* blocking = groups->find(partition_.topic_id(), blocking_group_);
      blocking != nullptr && needed_by(*blocking) == start)
    return DeletionCandidate::Groups{start, groups->queried_ns};
  blocking_group_.clear();
  Offset lowest = kNoOffset;
  for (const auto& group : groups->of(partition_.topic_id())) {
    lowest = std::min(lowest, needed_by(*group));
    if (lowest > start) continue;
    blocking_group_ = group->name;
    break;
  }
  return DeletionCandidate::Groups{lowest, groups->queried_ns};
}

std::string Retention::held_back_by() const {
  const Offset start = partition_.core().start_offset();
  if (core_.soft_start() <= start) return {};
  for (const auto& [id, subscription] : partition_.subscriptions()) {
    if (!subscription->started() || subscription->core().oldest_unanswered() <= start)
      return subscription->record().name;
  }
  return blocking_group_;
}

}  // namespace andyx::server
