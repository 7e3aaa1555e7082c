#include "server/api/long_poll.h"

#include <algorithm>
#include <cassert>
#include <iterator>
#include <utility>

#include "server/api/loop_reader.h"
#include "server/broker/assembly/routing.h"
#include "server/broker/memory/memory_governor.h"

namespace andyx::server {
namespace {

constexpr std::uint32_t kMaxPollWaitMs = 60'000;
constexpr std::size_t kMaxPollBytes = 8 * limits::kMiB;
constexpr std::size_t kShortOfMemoryPollBytes = 128 * limits::kKiB;
// A poll that has batches waits this long for its other reads from storage. They may be waiting for
// a repair, or for the memory that the poll itself holds.
constexpr std::uint64_t kStorageGraceMs = 1'000;

}  // namespace

LongPoll::LongPoll(CoreLoop& home, Isolation isolation)
    : home_(home), isolation_(isolation), readers_(home.node().loops.size()) {}

void LongPoll::add([[maybe_unused]] const Admitted<Action::kFetch>& admitted, const Topic& topic,
                   const Wanted& wanted) {
  assert(admitted.resource().topic == topic.id);
  const auto slot = static_cast<std::uint32_t>(result_.partitions.size());
  Status& status = result_.partitions.emplace_back().status;
  const PartitionRecord& record = topic.partitions()[wanted.partition];
  const NodeId self = home_.node().config.node_id;
  if (record.main != self && wanted.follower != self)
    status = std::unexpected(find_main_record(home_, topic.id, wanted.partition).error());
  else if (!topic.effective.tenant_active)
    status = check_active(topic);
  if (!status) {
    wait_over_ = true;
    return;
  }
  CoreLoop& owner = home_.node().loop_of(record.partition_id);
  std::shared_ptr<LoopReader>& reader = readers_[owner.index()];
  if (!reader) {
    reader = std::make_shared<LoopReader>(owner, *this);
    ++silent_readers_;
  }
  reader->add({.slot = slot,
               .id = record.partition_id,
               .epoch = wanted.epoch,
               .offset = wanted.offset,
               .max_bytes = wanted.max_bytes,
               .room = wanted.max_bytes,
               .follower = wanted.follower,
               .watcher = wanted.watcher});
}

// Each loop has its own part of the budget. If they shared it, the loop that starts first could
// starve the partitions of the others.
void LongPoll::start(const Limits& limits, Finished finished) {
  const auto keep = shared_from_this();
  MemoryGovernor& governor = *home_.node().governor;
  const std::size_t guaranteed = silent_readers_ * kMinLoopBytes;
  const std::size_t budget = std::min(limits.max_bytes, governor.limits_read_ahead()
                                                            ? kShortOfMemoryPollBytes
                                                            : std::max(kMaxPollBytes, guaranteed));
  result_.max_bytes = budget;
  result_.memory = governor.gate(Share::kSend).charge(0);
  finished_ = std::move(finished);
  min_bytes_ = limits.min_bytes;
  rotates_ = limits.rotates;
  is_partial_ = limits.is_partial;
  wait_over_ = wait_over_ || limits.max_wait_ms == 0 || is_partial_;
  may_wait_ = is_partial_ || (limits.max_wait_ms > 0 && min_bytes_ > 0);
  start_added();
  if (finished_ && !wait_over_ && !awaits_storage_)
    set_timer(std::min(limits.max_wait_ms, kMaxPollWaitMs), &LongPoll::wait_over_);
}

void LongPoll::start_added() {
  const auto keep = shared_from_this();
  // A local list, because the poll may finish within this call.
  const auto readers = std::exchange(readers_, decltype(readers_)(readers_.size()));
  std::ranges::remove_copy(readers, std::back_inserter(started_), std::shared_ptr<LoopReader>());
  const std::size_t partitions =
      result_.partitions.size() - std::exchange(started_partitions_, result_.partitions.size());
  const std::size_t budget = result_.max_bytes - std::min(result_.max_bytes, bytes_);
  const std::size_t wanted_bytes = wait_over_ ? 0 : min_bytes_;
  const std::size_t divided = budget - std::min(budget, silent_readers_ * kMinLoopBytes);
  const bool is_exclusive = silent_readers_ == 1 || budget >= silent_readers_ * kMinLoopBytes;
  const auto start_reader = [&](LoopReader& reader) {
    reader.start(*this,
                 {.room = std::min(budget, kMinLoopBytes) + divided * reader.size() / partitions,
                  .wanted_bytes = wanted_bytes,
                  .is_exclusive = is_exclusive});
  };
  // The other loops get their tasks first, so that they read while this one does.
  std::shared_ptr<LoopReader> local;
  for (std::size_t index = 0; index < readers.size(); ++index) {
    if (index == home_.index())
      local = readers[index];
    else if (readers[index])
      start_reader(*readers[index]);
  }
  if (local) start_reader(*local);
  finish_if_ready();
}

void LongPoll::merge(Update update) {
  if (!finished_) return;
  if (update.is_first) --silent_readers_;
  if (update.has_more) wait_over_ = true;
  if (update.reading_ahead) reading_ahead_.push_back(std::move(update.reading_ahead));
  for (Report& report : update.reports) {
    if (report.storage_read_began) ++storage_reads_;
    if (report.storage_read_ended) --storage_reads_;
    if (report.download_began) ++downloads_;
    if (report.download_ended) --downloads_;
    if (report.has_more || !report.polled.status) wait_over_ = true;
    bytes_ += report.polled.batches.stored_bytes();
    PolledPartition& polled = result_.partitions[report.slot];
    if (report.polled.status && !polled.batches.empty()) {
      polled.batches.append(std::move(report.polled.batches));
      report.polled.batches = std::move(polled.batches);
      std::ranges::copy(polled.aborted, std::back_inserter(report.polled.aborted));
    }
    polled = std::move(report.polled);
  }
  result_.memory.resize(bytes_);
  finish_if_ready();
}

void LongPoll::finish_if_ready() {
  if (bytes_ >= result_.max_bytes && bytes_ > 0) wait_over_ = true;
  if (!finished_ || silent_readers_ > 0 || (!wait_over_ && bytes_ < min_bytes_)) return;
  // A client that does not wait, and asks only for tiered batches, would otherwise spin.
  if (!may_wait_ && bytes_ == 0 && downloads_ > 0 && downloads_ == result_.partitions.size())
    return;
  if (storage_reads_ > 0 && (!storage_overdue_ || bytes_ == 0)) {
    if (!std::exchange(awaits_storage_, true))
      set_timer(kStorageGraceMs, &LongPoll::storage_overdue_);
    return;
  }
  Finished finished = std::move(finished_);
  const auto reading_ahead = std::exchange(reading_ahead_, {});
  cancel();
  finished(std::move(result_));
  // The threads of the read pool would have taken the processor from the response.
  for (const auto& reader : reading_ahead) reader->start_reading_ahead();
}

void LongPoll::cancel() {
  timer_.reset();
  readers_.clear();
  started_.clear();
  reading_ahead_.clear();
  finished_ = nullptr;
}

void LongPoll::set_timer(std::uint64_t after_ms, bool LongPoll::* flag) {
  if (!timer_) timer_ = home_.net_loop().timer();
  timer_->start(after_ms, 0, [this, flag] {
    const auto keep = shared_from_this();
    this->*flag = true;
    finish_if_ready();
  });
}

}  // namespace andyx::server
