#include "server/broker/keys/key_indexer.h"

#include <fmt/format.h>
#include <algorithm>
#include <utility>

#include "protocol/net/environment.h"
#include "server/base/log.h"
#include "server/broker/keys/index_steps.h"
#include "server/broker/keys/partition_keys.h"
#include "server/broker/log/partition_log.h"
#include "server/core/cluster/problem_kinds.h"
#include "server/core/metadata/key_versions.h"
#include "storage/background_budget.h"

namespace andyx::server {

KeyIndexer::KeyIndexer(PartitionLog& partition, PartitionKeys& owner)
    : partition_(partition),
      owner_(owner),
      tail_memory_(partition.loop().node().memory.charge(MemoryKind::kKeys)),
      redriven_until_us_(redriven_keys_until_us(partition.loop().image())) {}

bool KeyIndexer::is_enabled() const { return partition_.topic().effective.key_index; }

KeyPlacement KeyIndexer::placement() const {
  const Topic& topic = partition_.topic();
  const auto partitions = static_cast<std::uint32_t>(topic.partitions().size());
  if (partitions == 1) return {.redriven_until_us = redriven_until_us_};
  return {partition_.index(), partitions, batch::Partitioner{topic.effective.partitioner},
          core_.head().misfits, redriven_until_us_};
}

IndexedLog KeyIndexer::log() const {
  const Offset stored_start = partition_.location().source().state().start_offset;
  const KeyPlacement place = placement();
  return {.topic = partition_.topic_id(),
          .keeps_history = !partition_.topic().effective.compaction.enabled(),
          .start = std::max(partition_.core().start_offset(), stored_start),
          .end = partition_.core().end_offset(),
          .local_start = partition_.location().local_start(),
          .copy = &partition_.messages().copy(),
          .partitions = place.partitions,
          .partitioner = std::to_underlying(place.partitioner),
          .stored_start = stored_start};
}

IndexProgress KeyIndexer::progress() const {
  constexpr std::size_t kTailMemoryDivisor = 8;
  const PartitionCore& offsets = partition_.core();
  const MemoryBudget& memory = partition_.loop().node().memory;
  return {.stable = offsets.stable_offset(),
          .committed = offsets.committed_offset(),
          .durable = offsets.durable_offset(),
          .end = offsets.end_offset(),
          .used_bytes = memory.used_bytes(MemoryKind::kKeys),
          .max_bytes = memory.capacity_bytes() / kTailMemoryDivisor};
}

std::string KeyIndexer::error() const {
  if (!core_.error().empty() || !core_.has_unread()) return core_.error();
  return fmt::format("the object store does not return the messages at offsets {} to {}",
                     core_.head().last_unread, core_.head().unread_to - 1);
}

// If nothing can be committed or stored, the tail does not shrink, and producers must get their
// error.
bool KeyIndexer::holds_back_producers() const {
  const ReplicationRecord& record = partition_.replication();
  const IndexProgress now = progress();
  return core_.is_tail_full(now) && core_.will_tail_shrink(now) && !is_probing_ &&
         record.in_sync.size() >= record.min_in_sync && !partition_.loop().draining() &&
         !partition_.core().failed() && partition_.check_not_isolated();
}

// ---- Events ----

void KeyIndexer::appended(const KeyBatch& keys) {
  const IndexProgress now = progress();
  core_.appended(keys, now, core_.is_tail_full(now) && holds_back_producers());
  tail_memory_.resize(core_.tail().memory_bytes());
  if (core_.is_tail_full(now)) work();
}

void KeyIndexer::log_replaced() {
  core_.restart_tail(partition_.core().end_offset());
  check_validity();
}

// The next step would notice this too, but lookups must not use the index until then.
void KeyIndexer::check_validity() {
  const std::string_view why =
      is_enabled() ? why_invalid(core_.head(), log()) : "the index was turned off";
  if (!why.empty()) core_.invalidate(why, partition_.core().end_offset());
  tail_memory_.resize(core_.tail().memory_bytes());
  work();
}

void KeyIndexer::rebuild(std::string_view why) {
  core_.invalidate(why, partition_.core().end_offset());
  work();
}

void KeyIndexer::reload() {
  core_.reload(partition_.core().end_offset());
  work();
}

// ---- Steps ----

bool KeyIndexer::has_work() const {
  return core_.has_work(is_enabled(), partition_.core().start_offset(),
                        partition_.core().end_offset());
}

bool KeyIndexer::work(bool is_timer) {
  CoreLoop& loop = partition_.loop();
  if (pause_ && holds_back_producers()) pause_.reset();
  if (is_stepping_ || pause_ || (!is_enabled() && !has_work())) return false;
  const IndexProgress now = progress();
  if (!is_timer && !core_.is_urgent(now)) return false;
  if (loop.draining() || !partition_.is_open() || partition_.core().failed() ||
      partition_.messages().cutting())
    return false;
  const IndexedLog present = log();
  auto step =
      core_.plan(present, now,
                 {is_enabled(), is_timer, loop.net_loop().now_ms(), net::environment().random()});
  if (!step) return false;
  if (is_enabled() && step->write.head.seed != step->write.expected.seed &&
      present.end != present.start && build_started_ms_ == 0) {
    build_started_ms_ = loop.net_loop().now_ms();
    log::info("building the key index of a partition",
              {{"partition", partition_.describe()}, {"reason", core_.why_rebuilt()}});
  }
  start(std::make_unique<IndexStep>(std::move(*step)));
  return true;
}

void KeyIndexer::start(std::unique_ptr<IndexStep> step) {
  CoreLoop& loop = partition_.loop();
  is_probing_ = step->kind == IndexStep::Kind::kProbe;
  is_stepping_ = true;
  watched_.begin(partition_.loop(), {&problems::kKeyIndexStalled, "update the key index of",
                                     partition_.topic_id(), partition_.index()});
  const bool reads_log = step->kind >= IndexStep::Kind::kReadLog;
  const storage::KeyIndexHead& head = step->write.head;
  const Offset reads_at =
      std::max(head.start_offset,
               step->kind == IndexStep::Kind::kProbe ? head.last_unread : head.indexed_offset);
  const IndexedReplica replica{loop.node().shard.get(), partition_.id(),
                               partition_.location().source(), placement()};
  // Key requests fail during a build, so its share of the time is larger than that of other jobs.
  constexpr std::chrono::minutes kBuildPatience(10);
  const std::chrono::milliseconds age(loop.net_loop().now_ms() - build_started_ms_);
  const double share = build_started_ms_ == 0 || holds_back_producers()
                           ? 1
                           : std::max(0.5, storage::share_for_age(age, kBuildPatience));
  loop.off_loop(
      [this, &loop, keep = partition_.shared_from_this(), replica, step = std::move(step),
       share]() mutable {
        storage::BackgroundBudget* const budget = loop.node().read_pool->budget();
        const std::uint64_t began_ns = net::monotonic_ns();
        step->stored = run_index_step(replica, *step);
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
      reads_log ? partition_.location().pool_for(reads_at) : nullptr, true);
}

void KeyIndexer::finished(IndexStep& step) {
  is_stepping_ = is_probing_ = false;
  const std::string earlier = error();
  core_.finished(step, log(), progress(), is_enabled());
  tail_memory_.resize(core_.tail().memory_bytes());
  const std::string failure = error();
  const ErrorCode code =
      step.stored ? ErrorCode::kObjectStoreUnavailable : step.stored.error().code;
  watched_.end(failure.empty() ? Status() : fail(code, failure));
  // A reader can lose a race against retention, tiering or a truncation.
  if (!failure.empty() && failure != earlier && code != ErrorCode::kOffsetOutOfRange &&
      code != ErrorCode::kShuttingDown)
    log::warn("cannot update the key index of a partition; this will be retried",
              {{"partition", partition_.describe()}, {"error", failure}});
  if (!core_.is_ready() || build_started_ms_ == 0) return;
  log::info("built the key index of a partition",
            {{"partition", partition_.describe()},
             {"duration_ms",
              partition_.loop().net_loop().now_ms() - std::exchange(build_started_ms_, 0)}});
}

}  // namespace andyx::server
