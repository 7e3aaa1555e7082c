// The part of LoopReader that divides its budget among reads from the disks, and reads ahead.
#include <algorithm>
#include <utility>

#include "server/api/loop_reader.h"
#include "server/broker/assembly/broker_loop.h"

namespace andyx::server {
namespace {

// A task of the read pool returns at least one batch, however little room it has reserved. This
// limit on each loop's tasks therefore bounds how far a poll can exceed its budget.
constexpr std::size_t kMaxStorageReads = 32;
// A loop divides its budget among the partitions that it reads from storage, but not into smaller
// parts than this.
constexpr std::size_t kMinStorageReadBytes = 128 * limits::kKiB;
// If the partitions are too many for that, they take turns, and each gets this much.
constexpr std::size_t kTurnBytes = 512 * limits::kKiB;
// Reads of up to this size share a task, because changing threads would cost more than they do. A
// group is small, so that a disk still gets several requests concurrently.
constexpr std::size_t kMaxShortReadBytes = 64 * limits::kKiB;
constexpr std::size_t kMaxGroupReads = 16;
// Until a loop has read a batch, it expects the largest that Kafka producers send by default.
constexpr std::size_t kExpectedBatchBytes = limits::kMiB;

}  // namespace

// Returns whether the reads in progress may fill the response, so that another would be wasted.
bool LongPoll::LoopReader::must_postpone() const {
  if (storage_reads_ == 0 || (!group_.empty() && room_ > largest_batch_bytes_)) return false;
  const std::size_t batch_bytes =
      largest_batch_bytes_ > 0 ? largest_batch_bytes_ : kExpectedBatchBytes;
  return storage_reads_ >= kMaxStorageReads ||
         room_ < std::max(kMinStorageReadBytes, largest_batch_bytes_) ||
         (storage_reads_ + 1) * batch_bytes > room_ + reserved_bytes_;
}

// Returns whether the remaining room is not worth another read from storage.
bool LongPoll::LoopReader::is_full() const {
  return has_read_ && (room_ == 0 || room_ < largest_batch_bytes_ ||
                       room_ < std::min(kMinStorageReadBytes, bytes_ / 8));
}

// The targets before `first` have needed no read from storage.
LongPoll::LoopReader::Backlog LongPoll::LoopReader::measure_backlog(std::uint32_t first) {
  const std::size_t most = std::max<std::size_t>(room_ / kMinStorageReadBytes, 1);
  std::size_t partitions = 0;
  double offsets = 0;
  for (std::size_t index = first; index < targets_.size() && partitions <= most; ++index) {
    ++loop_.counters().polled_partitions;
    const Target& target = targets_[index];
    PolledPartition polled;
    Partition* const partition = open(target, polled);
    if (partition == nullptr || target.offset >= readable_end(polled) ||
        partition->reader().tiered().holds(target.offset) ||
        partition->reader().cached(target.offset) != nullptr)
      continue;
    ++partitions;
    offsets += static_cast<double>(readable_end(polled) - target.offset);
  }
  const bool fits = partitions <= most && !is_partial_;
  return {.partitions = std::max<std::size_t>(partitions, 1),
          .room_per_offset = fits ? static_cast<double>(room_) / std::max(offsets, 1.0) : 0,
          .fits = fits,
          .takes_turns = !fits && budget_.is_exclusive};
}

// Partitions that fit get room in proportion to their lag, so that they are read concurrently. A
// read ends near the first cached batch, because storage would return the cached ones as well.
LongPoll::LoopReader::StorageRead LongPoll::LoopReader::plan_read(std::uint32_t index,
                                                                  Partition& partition,
                                                                  std::size_t room) const {
  const Target& target = targets_[index];
  const double share = std::max<double>(
      backlog_.room_per_offset * static_cast<double>(target.end - target.offset),
      static_cast<double>(backlog_.takes_turns ? kTurnBytes : kMinStorageReadBytes));
  const double limit = std::min(share, static_cast<double>(room));
  const std::size_t uncached =
      partition.reader().estimate_uncached_bytes(target.offset, target.end);
  // The estimate of a few batches is less accurate than that of many.
  const std::size_t spare = std::min(uncached / 2, 2 * limits::kKiB) + batch::kHeaderBytes;
  const double estimate = target.margin * static_cast<double>(uncached + spare);
  return {.index = index,
          .room = static_cast<std::size_t>(std::min(limit, estimate)),
          .end = target.end,
          .is_estimate = estimate < limit};
}

void LongPoll::LoopReader::read_storage(std::uint32_t index, Partition& partition, Report& report) {
  if (backlog_.partitions == 0) backlog_ = measure_backlog(index);
  Target& target = targets_[index];
  const StorageRead planned = plan_read(index, partition, std::min(target.room, room_));
  report.storage_read_began = true;
  has_read_ = true;
  ++loop_.counters().stored_reads;
  room_ -= planned.room;
  reserved_bytes_ += planned.room;
  PartitionReader& reader = partition.reader();
  const std::size_t max_bytes = std::max<std::size_t>(planned.room, 1);
  if (target.may_share_task && max_bytes <= kMaxShortReadBytes &&
      (planned.is_estimate || backlog_.takes_turns) &&
      !reader.read_ahead().holds(target.offset, stored_view(isolation_))) {
    if (group_.empty()) ++storage_reads_;
    group_.push_back(planned);
    group_reads_.push_back({.reader = &reader, .offset = target.offset, .max_bytes = max_bytes});
    if (group_.size() == kMaxGroupReads) start_group();
    return;
  }
  start_group();
  ++storage_reads_;
  target.has_window = !backlog_.takes_turns;
  reads_ahead_ = true;
  // If the partitions do not fit, the client may not return to this one soon, so reading ahead
  // waits until it has.
  const ReadAheadOptions ahead{
      .ahead_bytes = backlog_.fits ? kMaxAheadBytes / backlog_.partitions : 0,
      .eager = backlog_.fits,
      .may_repeat = true,
      .once = backlog_.takes_turns,
      .defers = true};
  reader.read_stored(target.offset, max_bytes, isolation_, ahead,
                     [weak = weak_from_this(), planned](Result<LogRun> run) {
                       const auto self = weak.lock();
                       if (!self) return;
                       --self->storage_reads_;
                       self->storage_read_ended(planned, std::move(run));
                       self->send_reports_soon();
                     });
}

// Must be called before the current task of the loop ends, because the group points to
// partitions.
void LongPoll::LoopReader::start_group() {
  if (group_.empty()) return;
  PartitionReader::read_together(
      group_reads_, isolation_,
      [weak = weak_from_this(), group = std::exchange(group_, {})](std::vector<LogRun> runs) {
        if (const auto self = weak.lock()) self->group_ended(group, std::move(runs));
      });
  group_reads_.clear();
}

void LongPoll::LoopReader::group_ended(const std::vector<StorageRead>& group,
                                       std::vector<LogRun> runs) {
  --storage_reads_;
  for (std::size_t i = 0; i < group.size(); ++i) {
    if (!runs[i].batches.empty()) {
      storage_read_ended(group[i], std::move(runs[i]));
      continue;
    }
    end_reservation(group[i]);
    targets_[group[i].index].may_share_task = false;
    has_read_ = bytes_ > 0;
    read(group[i].index);
  }
  send_reports_soon();
}

void LongPoll::LoopReader::send_reports_soon() {
  start_group();
  report_soon();
}

// The poll waits for the postponed partitions, because one of its reads is in progress until all
// of them have had their turn.
void LongPoll::LoopReader::read_postponed() {
  while (next_postponed_ < postponed_.size() && !must_postpone()) {
    if (is_full()) {
      next_postponed_ = postponed_.size();
      has_unread_ = true;
      return;
    }
    read(postponed_[next_postponed_++]);
  }
}

LongPoll::Report& LongPoll::LoopReader::end_reservation(const StorageRead& ended) {
  room_ += ended.room;
  reserved_bytes_ -= ended.room;
  Report& report = report_on(targets_[ended.index]);
  report.storage_read_ended = true;
  return report;
}

void LongPoll::LoopReader::storage_read_ended(const StorageRead& ended, Result<LogRun> run) {
  Report& report = end_reservation(ended);
  Target& target = targets_[ended.index];
  Partition* const partition = open(target, report.polled);
  if (partition == nullptr) return;
  const Offset from = target.offset;
  const std::size_t reports = reports_.size();
  use_run(ended.index, *partition, ended.end, std::move(run), report);
  // The rest follows from the cache, or from a larger read if the estimate was too low.
  if (reports_.size() > reports || !report.has_more || target.offset == from || is_full() ||
      target.room < largest_batch_bytes_)
    return;
  if (partition->reader().cached(target.offset) == nullptr) {
    if (!ended.is_estimate) return;
    target.margin *= 4;
  }
  report.has_more = false;
  read(ended.index);
}

// Partitions that take turns are read ahead in the order in which the next poll is expected to
// want them, and only as far as one response reaches.
void LongPoll::LoopReader::read_ahead() {
  std::size_t room = backlog_.takes_turns ? budget_.room : 0;
  for (std::uint32_t index = 0; index < targets_.size(); ++index) {
    const Target& target = targets_[index];
    const bool is_next = room >= kMinStorageReadBytes && target.offset < target.end &&
                         !target.is_tiered && !(rotates_ && target.is_served);
    Partition* const partition =
        is_next || target.has_window ? broker_of(loop_).find_copy(target.id) : nullptr;
    if (partition == nullptr) continue;
    PartitionReader& reader = partition->reader();
    if (target.has_window) reader.read_ahead().resume();
    if (!is_next) continue;
    const std::size_t bytes = plan_read(index, *partition, target.max_bytes).room;
    const std::size_t expected = reader.estimate_uncached_bytes(target.offset, target.end);
    room -= std::min(room, std::max(std::min(bytes, expected), largest_batch_bytes_));
    if (bytes > kMaxShortReadBytes && !reader.tiered().holds(target.offset) &&
        reader.is_only_on_disk(target.offset, stored_view(isolation_)))
      reader.read_ahead().prefetch(target.offset, bytes, stored_view(isolation_));
  }
}

}  // namespace andyx::server
