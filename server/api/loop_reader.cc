#include "server/api/loop_reader.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>
#include <span>
#include <utility>

#include "server/broker/assembly/routing.h"
#include "server/core/batch/views.h"

namespace andyx::server {
namespace {

bool is_filler_batch(const SharedBytes& stored) {
  return batch::read_header(stored.span())->is_filler();
}

}  // namespace

void LongPoll::LoopReader::start(const LongPoll& poll, const Budget& budget) {
  budget_ = budget;
  room_ = budget.room;
  rotates_ = poll.rotates_;
  is_partial_ = poll.is_partial_;
  if (&loop_ == &home_) return read_all();
  if (loop_.net_loop().try_post([self = shared_from_this()] { self->read_all(); })) return;
  for (const Target& target : targets_) {
    report_on(target).polled.status =
        fail(ErrorCode::kOverloaded, "the request queue of the partition's event loop is full");
  }
  send_reports();
}

void LongPoll::LoopReader::partition_changed(std::uint32_t index) {
  changed_.push_back(index);
  report_soon();
}

void LongPoll::LoopReader::start_reading_ahead() {
  loop_.net_loop().try_post([self = shared_from_this()] { self->read_ahead(); });
}

// Partitions that are committed or read in the same turn of the loop are reported together.
void LongPoll::LoopReader::report_soon() {
  if (std::exchange(will_report_, true)) return;
  loop_.net_loop().at_end_of_turn([weak = weak_from_this()] {
    const auto self = weak.lock();
    if (!self) return;
    self->will_report_ = false;
    for (const std::uint32_t changed : std::exchange(self->changed_, {})) self->read(changed);
    self->send_reports();
  });
}

LongPoll::Report& LongPoll::LoopReader::report_on(const Target& target) {
  reports_.push_back({.slot = target.slot});
  return reports_.back();
}

void LongPoll::LoopReader::read_all() {
  reports_.reserve(targets_.size());
  // The last response has displaced the partitions from the CPU's cache. Their misses overlap if
  // several are looked up before any is used.
  constexpr std::size_t kPrefetchedPartitions = 16;
  for (std::uint32_t index = 0; index < targets_.size(); ++index) {
    const bool starts_group = index % kPrefetchedPartitions == 0;
    for (const Target& later : std::span(targets_).subspan(index) |
                                   std::views::take(starts_group ? kPrefetchedPartitions : 0)) {
      if (const Partition* const partition = broker_of(loop_).find_copy(later.id))
        partition->prefetch_for_fetch();
    }
    read(index);
  }
  send_reports();
}

// Returns the partition if the target's offset can be read. Otherwise, it reports the error.
Partition* LongPoll::LoopReader::open(const Target& target, PolledPartition& polled) {
  if (target.follower == loop_.node().config.node_id) return open_follower(target, polled);
  const auto found = find_main_here(loop_, target.id, known_at_);
  polled.status = found ? check_serving(**found, target.epoch) : std::unexpected(found.error());
  if (!polled.status) return nullptr;
  const PartitionCore& core = (*found)->core();
  report_offsets(core, polled);
  if (target.offset >= readable_end(polled)) polled.status = (*found)->check_not_isolated();
  if (!polled.status) return nullptr;
  if (target.offset >= core.start_offset() && target.offset <= core.end_offset()) return *found;
  // If another node has become the main, the offset may be valid there. A consumer that is told
  // that it is out of range resets its position, and so skips or repeats messages.
  if (needs_proof(target, **found)) {
    polled.status =
        fail(ErrorCode::kNotMain, (*found)->describe() + ": this node may no longer be the main");
    return nullptr;
  }
  polled.status = fail(
      ErrorCode::kOffsetOutOfRange,
      fmt::format("{}: offset {} is out of range; the log has the offsets from {} to {}",
                  (*found)->describe(), target.offset, core.start_offset(), core.end_offset()));
  return nullptr;
}

bool LongPoll::LoopReader::needs_proof(const Target& target, const Partition& main) {
  return target.offset > main.core().end_offset() && !target.is_main_proved &&
         MainProofs::is_needed(main);
}

// Reads the target again after a proof, if open() has failed for the lack of one. The poll waits
// for it as for a read from storage.
void LongPoll::LoopReader::prove_main(std::uint32_t index, Report& report) {
  Partition* const main = broker_of(loop_).find_partition(targets_[index].id);
  if (main == nullptr || !check_serving(*main, targets_[index].epoch) ||
      !needs_proof(targets_[index], *main) ||
      std::exchange(targets_[index].has_asked_for_proof, true))
    return;
  report.storage_read_began = true;
  main->main_proofs().prove(*main, [weak = weak_from_this(), index](const Status& proved) {
    const auto self = weak.lock();
    if (!self) return;
    self->targets_[index].is_main_proved = proved.has_value();
    self->report_on(self->targets_[index]).storage_read_ended = true;
    self->read(index);
    self->send_reports();
  });
}

// Only the main may tell a consumer that its offset is out of range.
Partition* LongPoll::LoopReader::open_follower(const Target& target, PolledPartition& polled) {
  Partition* const replica = broker_of(loop_).find_copy(target.id);
  if (replica == nullptr || !replica->serves_as_follower() ||
      target.offset < replica->core().start_offset() ||
      target.offset > replica->core().end_offset()) {
    polled.status = fail(ErrorCode::kNotMain, "this follower cannot serve the offset");
    return nullptr;
  }
  report_offsets(replica->core(), polled);
  return replica;
}

void LongPoll::LoopReader::report_offsets(const PartitionCore& core, PolledPartition& polled) {
  polled.start_offset = core.start_offset();
  polled.committed_offset = core.committed_offset();
  polled.stable_offset = core.stable_offset();
}

bool LongPoll::LoopReader::should_redirect(const Target& target, Partition& partition) const {
  return target.follower != 0 && partition.is_main() &&
         target.offset <= partition.core().committed_offset() &&
         partition.replicated_log(false).heard_controller() &&
         !holds(broker_of(loop_).healing().damaged_copies(target.id), target.follower);
}

Offset LongPoll::LoopReader::readable_end(const PolledPartition& polled) const {
  return isolation_ == Isolation::kReadCommitted ? polled.stable_offset : polled.committed_offset;
}

// Only the first batch of a response may exceed the limit of its partition.
bool LongPoll::LoopReader::cannot_fit(const Target& target, Partition& partition) const {
  const PartitionReader::LargeBatch& large = partition.reader().large_batch();
  return (bytes_ > 0 || storage_reads_ > 0) && large.offset == target.offset &&
         large.bytes > target.max_bytes;
}

void LongPoll::LoopReader::read(std::uint32_t index) {
  ++loop_.counters().polled_partitions;
  Target& target = targets_[index];
  Report& report = report_on(target);
  Partition* const partition = open(target, report.polled);
  if (partition == nullptr) return prove_main(index, report);
  if (!has_reported_ && should_redirect(target, *partition)) {
    report.polled.redirect_to = target.follower;
    partition->note_redirect(target.follower);
    report.has_more = true;
    return;
  }
  if (!target.watcher.expired()) partition->reader().watch(std::exchange(target.watcher, {}), 0);
  const Offset end = target.end = readable_end(report.polled);
  const std::size_t room = std::min(target.room, room_);
  if (const RemoteRange& remote = partition->location().remote();
      target.offset <= remote.end() && !remote.empty()) {
    partition->reader().tiered().pass(target.offset);
    if (target.offset < std::min(end, remote.end())) return read_tiered(index, *partition, report);
  }
  if (target.offset < end && cannot_fit(target, *partition)) {
    if (!first_too_large_) first_too_large_ = index;
  } else if (target.offset < end) {
    LogRun run;
    if (room > 0 || !has_read_)
      run =
          partition->reader().cached_stored(target.offset, room, isolation_, batch::Form::kPacked);
    if (!run.batches.empty()) {
      has_read_ = true;
      ++loop_.counters().cached_reads;
      take(target, *partition, std::move(run), report);
    } else if (must_postpone()) {
      return postponed_.push_back(index);
    } else if (!has_read_ || (room > 0 && !is_full())) {
      return read_storage(index, *partition, report);
    }
  }
  report.has_more = target.offset < end;
  if (!report.has_more && bytes_ < budget_.wanted_bytes)
    partition->reader().watch(weak_from_this(), index);
}

void LongPoll::LoopReader::use_run(std::uint32_t index, Partition& partition, Offset end,
                                   Result<LogRun> run, Report& report) {
  Target& target = targets_[index];
  // An error would replace the intact batches before it, so the next poll reports it.
  if (!run && target.is_served) {
    report.has_more = true;
    return;
  }
  if (!run) {
    report.polled.status = std::unexpected(std::move(run.error()));
    return;
  }
  // Some clients fail if several responses in a row have no records.
  if (!run->batches.empty() && run->batches.records() == 0 &&
      std::ranges::all_of(run->batches, is_filler_batch)) {
    const Offset next = run->batches.end_offset();
    if (next < end) {
      if (target.is_tiered && open_blocks_ > 0) --open_blocks_;  // The response keeps none of it.
      target.offset = next;
      has_read_ = bytes_ > 0;
      return read(index);
    }
  }
  for (const batch::Run& each : run->batches.runs())
    largest_batch_bytes_ = std::max<std::size_t>(largest_batch_bytes_, each.largest_bytes);
  if (!run->batches.empty()) take(target, partition, std::move(*run), report);
  report.has_more = target.offset < end;
  if (!report.has_more && bytes_ < budget_.wanted_bytes) read(index);
}

void LongPoll::LoopReader::take(Target& target, Partition& partition, LogRun run, Report& report) {
  const std::size_t bytes = run.batches.stored_bytes();
  if (bytes > target.max_bytes) {
    const batch::Run first = run.batches.runs().front().part(0, kNoOffset, 0);
    partition.reader().large_batch() = {
        target.offset, first.is_packed
                           ? first.bytes.size()
                           : batch::kafka_view_bytes(*batch::read_header(first.bytes.span()))};
  }
  target.offset = run.batches.end_offset();
  target.room -= std::min(target.room, bytes);
  room_ -= std::min(room_, bytes);
  bytes_ += bytes;
  target.is_served = true;
  partition.traffic().add_out(bytes);
  report.polled.batches = std::move(run.batches);
  report.polled.aborted = std::move(run.aborted);
}

void LongPoll::LoopReader::send_reports() {
  read_postponed();
  if (first_too_large_ && bytes_ == 0 && storage_reads_ == 0) {  // The reads before it have failed.
    has_read_ = false;
    read(*std::exchange(first_too_large_, std::nullopt));
  }
  start_group();
  start_downloads();
  prefetch();
  Update update{.reports = std::exchange(reports_, {}),
                .is_first = !std::exchange(has_reported_, true),
                .has_more = has_unread_};
  if (reads_ahead_ && !std::exchange(has_announced_read_ahead_, true))
    update.reading_ahead = shared_from_this();
  home_.run_or_post([weak = poll_, update = std::move(update)]() mutable {
    if (const auto poll = weak.lock()) poll->merge(std::move(update));
  });
}

}  // namespace andyx::server
