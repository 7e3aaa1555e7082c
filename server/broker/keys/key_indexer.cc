#include "server/broker/keys/key_indexer.h"

#include <algorithm>
#include <cassert>
#include <utility>

#include "protocol/net/environment.h"
#include "server/base/log.h"
#include "server/broker/keys/partition_keys.h"
#include "server/broker/log/partition_log.h"
#include "server/core/cluster/problem_kinds.h"
#include "storage/background_budget.h"

namespace andyx::server {
namespace {

// A step is due after this many offsets, and otherwise once per second.
constexpr Offset kOffsetsPerIndexStep = 32'768;
constexpr std::size_t kMaxRowsPerIndexStep = 131'072, kMaxTailRows = 524'288;
// A tail of this size is never full, so that other partitions cannot stall this one.
constexpr std::size_t kGuaranteedTailRows = 1'024;
// All tails of a node share this fraction of its memory.
constexpr std::size_t kTailMemoryDivisor = 8, kBytesPerTailRow = 64;

}  // namespace

KeyIndexer::KeyIndexer(PartitionLog& partition, PartitionKeys& owner)
    : partition_(partition),
      owner_(owner),
      tail_memory_(partition.loop().node().memory.charge(MemoryKind::kKeys)) {}

bool KeyIndexer::is_enabled() const { return partition_.topic().effective.key_index; }

IndexedLog KeyIndexer::log() const {
  const PartitionCore& core = partition_.core();
  return {
      .topic = partition_.topic_id(),
      .keeps_history = !partition_.topic().effective.compaction.enabled(),
      .start = std::max(core.start_offset(), partition_.location().source().state().start_offset),
      .end = core.end_offset(),
      .local_start = partition_.location().local_start(),
      .copy = &partition_.messages().copy()};
}

// ---- The tail ----

std::size_t KeyIndexer::max_tail_rows() const {
  const std::size_t bytes = partition_.loop().node().memory.capacity_bytes() / kTailMemoryDivisor;
  return std::clamp(bytes / 2 / kBytesPerTailRow, kGuaranteedTailRows, kMaxTailRows);
}

bool KeyIndexer::is_tail_full(std::size_t factor) const {
  if (tail_.size() < factor * kGuaranteedTailRows) return false;
  const MemoryBudget& memory = partition_.loop().node().memory;
  return tail_.size() >= factor * max_tail_rows() ||
         memory.used_bytes(MemoryKind::kKeys) / factor >=
             memory.capacity_bytes() / kTailMemoryDivisor;
}

bool KeyIndexer::is_blocked_by_transaction() const {
  const PartitionCore& core = partition_.core();
  return head_.indexed_offset >= core.stable_offset() &&
         core.stable_offset() < core.committed_offset();
}

// If nothing can be committed or stored, the tail does not shrink, and producers must get their
// error.
bool KeyIndexer::holds_back_producers() const {
  const ReplicationRecord& record = partition_.replication();
  return is_tail_full() && error_.empty() && !is_blocked_by_transaction() &&
         record.in_sync.size() >= record.min_in_sync && !partition_.loop().draining() &&
         !partition_.core().failed() && partition_.check_not_isolated();
}

void KeyIndexer::restart_tail() {
  tail_ = KeyTail(partition_.core().end_offset());
  tail_memory_.resize(0);
  indexed_at_tail_start_ = head_.indexed_offset;
  may_read_tail_ = true;
  ++revision_;
}

void KeyIndexer::appended(const KeyBatch& keys) {
  assert(has_index());
  // Followers and internal producers never wait, and no producer waits for an open transaction.
  if (is_tail_full(2) && !holds_back_producers()) return restart_tail();
  if (is_tail_full(4)) return restart_tail();
  tail_.add(keys);
  tail_memory_.resize(tail_.memory_bytes());
  if (is_tail_full()) work();
}

void KeyIndexer::rolled_back(Offset from) {
  tail_.roll_back(from);
  ++revision_;
}

void KeyIndexer::log_replaced() {
  // The next step would notice this too, but lookups must not use the index until then.
  if (const std::string_view why = why_invalid(head_, log()); !why.empty()) rebuild(why);
  restart_tail();
  work();
}

void KeyIndexer::rebuild(std::string_view why) {
  if (!std::exchange(is_valid_, false)) return;
  why_invalid_ = why;
  restart_tail();
  work();
}

// ---- Steps ----

bool KeyIndexer::has_work() const {
  if (!is_enabled()) return !is_loaded_ || head_.seed != 0;
  return !is_valid_ || head_.indexed_offset < partition_.core().end_offset() ||
         head_.start_offset < partition_.core().start_offset();
}

bool KeyIndexer::work(bool is_timer) {
  CoreLoop& loop = partition_.loop();
  const PartitionCore& core = partition_.core();
  if (is_valid_ && !is_enabled()) {
    is_valid_ = false;
    restart_tail();
  }
  if (holds_back_producers()) pause_.reset();
  if (is_stepping_ || pause_ || (!error_.empty() && !is_timer)) return false;
  if (is_ready() && !is_timer && !is_tail_full() &&
      core.stable_offset() < head_.indexed_offset + kOffsetsPerIndexStep)
    return false;
  if (loop.draining() || !partition_.is_open() || core.failed() || partition_.messages().cutting())
    return false;
  auto step = std::make_unique<IndexStep>(IndexStep{.partition = partition_.id(),
                                                    .source = partition_.location().source(),
                                                    .write = {.expected = head_, .head = head_}});
  if (!plan(*step, is_timer)) return false;
  is_stepping_ = true;
  watched_.begin(partition_.loop(), {&problems::kKeyIndexStalled, "update the key index of",
                                     partition_.topic_id(), partition_.index()});
  const bool reads_log = step->kind >= IndexStep::Kind::kReadLog;
  // Key requests fail during a build, so its share of the time is larger than that of other jobs.
  constexpr std::chrono::minutes kBuildPatience(10);
  const std::chrono::milliseconds age(loop.net_loop().now_ms() - build_started_ms_);
  const double share = build_started_ms_ == 0 || holds_back_producers()
                           ? 1
                           : std::max(0.5, storage::share_for_age(age, kBuildPatience));
  loop.off_loop(
      [this, &loop, keep = partition_.shared_from_this(), step = std::move(step), share]() mutable {
        storage::BackgroundBudget* const budget = loop.node().read_pool->budget();
        const std::uint64_t began_ns = net::monotonic_ns();
        step->run(*loop.node().shard);
        const std::chrono::microseconds worked((net::monotonic_ns() - began_ns) / 1'000);
        const std::uint64_t pause_ms =
            budget != nullptr && share < 1 ? budget->charge(worked, share).count() / 1'000 : 0;
        loop.net_loop().post(
            [this, &loop, keep = std::move(keep), step = std::move(step), pause_ms] {
              if (pause_ms > 0) {
                pause_ = std::make_shared<bool>();
                loop.deadlines().add(loop.net_loop().now_ms() + pause_ms, pause_, [this] {
                  pause_.reset();
                  work();
                });
              }
              finished(*step);
              work();
              owner_.index_changed();
            });
      },
      reads_log ? partition_.location().pool_for(head_.indexed_offset) : nullptr, true);
  return true;
}

bool KeyIndexer::plan(IndexStep& step, bool is_timer) {
  if (!is_loaded_) return true;
  if (is_valid_) why_invalid_ = why_invalid(head_, log());
  if (!is_valid_ || !why_invalid_.empty()) {
    if (!is_enabled() && head_.seed == 0) return false;
    plan_restart(step);
    return true;
  }
  const PartitionCore& core = partition_.core();
  const Offset stable = core.stable_offset(), indexed = head_.indexed_offset;
  storage::KeyIndexHead& head = step.write.head;
  step.kind = IndexStep::Kind::kWrite;
  step.max_rows = kMaxRowsPerIndexStep;
  head.start_offset = std::max(head.start_offset, step.source.state().start_offset);
  // The keys of an open transaction must wait, but the other ones need not. Nor do any keys need to
  // wait for a disk that cannot store their rows, if these fit into the tail.
  const bool cannot_store = !error_.empty() && tail_.from() <= indexed + max_tail_rows();
  if (!is_ready() && partition_.serving() && (cannot_store || is_blocked_by_transaction()) &&
      core.durable_offset() >= tail_.from() && std::exchange(may_read_tail_, false)) {
    step.kind = IndexStep::Kind::kReadTail;
    step.max_rows = max_tail_rows();
    head.indexed_offset = tail_.from();
    return true;
  }
  if (stable > indexed) {
    head.committed_offset = std::max(head.committed_offset, core.committed_offset());
    head.committed_epoch = epoch_before(log().copy->epochs, head.committed_offset);
    if (!is_ready()) step.kind = IndexStep::Kind::kReadLog;
    head.indexed_offset = is_ready() ? tail_.copy_rows(stable, step.max_rows, step.write.rows)
                                     : std::min(stable, tail_.from());
    return true;
  }
  return is_timer && (head != head_ || !error_.empty());
}

void KeyIndexer::plan_restart(IndexStep& step) {
  const IndexedLog present = log();
  is_valid_ = false;
  restart_tail();
  step.kind = IndexStep::Kind::kWrite;
  step.write.head = {};
  if (!is_enabled()) return;
  const Offset start = step.source.state().start_offset;
  step.write.head = {
      .seed = net::environment().random() | 1U,
      .topic = present.topic,
      .keeps_history = present.keeps_history,
      .start_offset = start,
      .indexed_offset = std::min(start, present.end),
      .clean_offset = std::max(present.copy->marks.clean, present.copy->marks.horizon)};
  if (present.end == present.start || build_started_ms_ != 0) return;
  build_started_ms_ = partition_.loop().net_loop().now_ms();
  log::info("building the key index of a partition",
            {{"partition", partition_.describe()}, {"reason", why_invalid_}});
}

void KeyIndexer::finished(IndexStep& step) {
  is_stepping_ = false;
  if (!step.stored) {
    watched_.end(std::unexpected(step.stored.error()));
    if (step.kind == IndexStep::Kind::kReadTail) may_read_tail_ = true;
    // A reader can lose a race against retention, tiering or a truncation.
    const ErrorCode code = step.stored.error().code;
    if (std::exchange(error_, step.stored.error().message) != error_ &&
        code != ErrorCode::kOffsetOutOfRange && code != ErrorCode::kShuttingDown)
      log::warn("cannot update the key index of a partition; retrying every second",
                {{"partition", partition_.describe()}, {"error", error_}});
    return;
  }
  watched_.end();
  error_.clear();
  const bool is_continued = step.write.head.seed == step.write.expected.seed;
  head_ = *step.stored;
  // A lookup has found the index to be wrong during this step.
  if (std::exchange(is_loaded_, true) && !is_valid_ && is_continued) return;
  why_invalid_ = why_invalid(head_, log());
  const bool is_expected = head_ == step.write.head || step.kind == IndexStep::Kind::kReadTail;
  const bool was_valid = std::exchange(is_valid_, is_enabled() && why_invalid_.empty());
  if (!was_valid || !is_valid_ || !is_expected) return restart_tail();

  // If the tail was restarted during the step, the log may have other messages at these offsets.
  if (step.tail && !may_read_tail_ && step.tail->end() == tail_.from() &&
      step.tail->from() == head_.indexed_offset) {
    step.tail->extend(tail_);
    tail_ = std::move(*step.tail);
  }
  tail_.trim(head_.indexed_offset);
  // While the index is far behind, producers may add one offset for every two that it gains.
  const Offset span = tail_.end() - tail_.from();
  if (is_tail_full() && tail_.from() > head_.indexed_offset + span &&
      head_.indexed_offset >= indexed_at_tail_start_ + (2 * span))
    restart_tail();
  tail_memory_.resize(tail_.memory_bytes());
  if (!is_ready() || build_started_ms_ == 0) return;
  log::info("built the key index of a partition",
            {{"partition", partition_.describe()},
             {"duration_ms",
              partition_.loop().net_loop().now_ms() - std::exchange(build_started_ms_, 0)}});
}

}  // namespace andyx::server
