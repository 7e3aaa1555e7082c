#include "server/broker/log/partition_log.h"

#include <fmt/format.h>
#include <utility>

#include "server/broker/log/key_history.h"
#include "server/broker/loop/across_loops.h"
#include "server/broker/loop/replication_control.h"
#include "server/core/keys/index_validity.h"

namespace andyx::server {

PartitionLog::PartitionLog(LoopLogs& shared, std::shared_ptr<const Topic> topic,
                           const PartitionRecord& record, PartitionCore core)
    : loop_logs_(shared),
      loop_(shared.replication.loop),
      id_(record.partition_id),
      topic_id_(topic->id),
      index_(record.index),
      topic_name_(topic->name.path()),
      internal_(topic->internal()),
      topic_(std::move(topic)),
      core_(std::move(core)),
      log_(shared.replication, *this, id_, false, {}),
      discards_(*this, log_.copy()),
      cache_(loop_.cache_budget()),
      produce_queue_(*this, core_, log_),
      transactions_(*this, core_),
      aborts_(loop_, *this),
      reader_(loop_, *this, core_, cache_, traffic_) {}

std::string PartitionLog::describe() const {
  return topic_name_ + " partition " + std::to_string(index_);
}

std::uint64_t PartitionLog::stored_bytes() const {
  auto state = loop_.node().shard->log_state(data_log(id_));
  return state ? state->bytes : 0;
}

void PartitionLog::produce_unchecked(AppendRequest request, MemoryCharge memory, AppendDone done) {
  if (request.header.is_transactional())
    return transactions_.produce(std::move(request), std::move(done), std::move(memory));
  produce_queue_.produce(request.header, std::move(request.batch), request.epoch, request.acks,
                         std::move(done), request.newest_ack, std::move(memory),
                         request.may_overtake, request.conditions.has_value(),
                         request.is_streamed ? Awaited::kByStream : Awaited::kYes);
}

TimeUs PartitionLog::read_clock() {
  const TimeUs now_us = net::wall_time_us();
  if (now_us < core_.last_append_time_us() && loop_.node().clock.is_trusted)
    core_.follow_clock(now_us);
  return now_us;
}

SharedBytes PartitionLog::remembered(Offset offset) {
  const CachedBatch* found = cache_.find(offset);
  return found != nullptr && found->base_offset == offset ? found->bytes : SharedBytes{};
}

void PartitionLog::read_ahead(Offset from, std::size_t max_bytes, Done<batch::Runs> done) {
  if (!reader_.is_only_on_disk(from, LogView::kReplicated)) return done({});
  reader_.read_ahead().read(from, max_bytes, LogView::kReplicated, {},
                            [done = std::move(done)](Result<LogRun> run) mutable {
                              done(run ? std::move(run->batches) : batch::Runs());
                            });
}

void PartitionLog::watch() {
  if (!std::exchange(watched_, true)) loop_logs_.watched.push_back(id_);
}

Error PartitionLog::not_main() const {
  const NodeId self = loop_.node().config.node_id;
  if (is_main() && record_.in_sync.size() < record_.min_in_sync) {
    return {
        .code = ErrorCode::kNotMain,
        .message =
            describe() +
            " is unavailable: its main has changed, and fewer than min-in-sync replicas are in sync",
        .node = self,
        .specific_remedy = "Start the nodes that hold the partition's other replicas."};
  }
  if (is_main())
    return {ErrorCode::kNotMain, describe() + ": this node is still taking over as its main", self};
  if (record_.main == self && log_.main() != nullptr && log_.copy().is_unconfirmed) {
    return {
        .code = ErrorCode::kNotMain,
        .message = describe() +
                   ": its main has restarted, and waits for another replica to compare their logs",
        .specific_remedy = "If this lasts, run andyx-cli problems, which names the awaited node."};
  }
  if (record_.main == 0) return {ErrorCode::kNotMain, describe() + " currently has no main"};
  return {ErrorCode::kNotMain, describe() + ": its main is node " + std::to_string(record_.main),
          record_.main == self ? 0 : record_.main};
}

bool PartitionLog::serves_as_follower() const {
  const ReplicaCore* const replica = log_.replica();
  return replica != nullptr && replica->epoch() == record_.main_epoch && replica->matched() &&
         !replica->in_doubt() && !log_.copy().is_unconfirmed && log_.settled() && !core_.failed() &&
         record_.is_in_sync(loop_.node().config.node_id) && !repairs().damaged(id_) &&
         holds_lease(loop_);
}

void PartitionLog::prefetch_for_fetch() const {
  for (const void* const field :
       std::initializer_list<const void*>{&core_, &core_.producers().transactions(), &role_,
                                          &serving_, &cache_, &reader_, &remote_, &location_})
    __builtin_prefetch(field);
}

Status PartitionLog::check_not_isolated() const {
  const ReplicationControl* const control = loop_.node().replication;
  if (control == nullptr || !control->is_isolated_from(record_)) return {};
  // Without another node to try, a client that gets its metadata from this one would stay here.
  NodeId other = record_.eligible.empty() ? 0 : record_.eligible.front();
  for (const NodeId node : record_.in_sync) {
    if (node != record_.main) other = node;
  }
  return std::unexpected(Error{ErrorCode::kNotMain,
                               describe() + ": this node is cut off, and may no longer be the main",
                               other});
}

Status check_serving(const PartitionLog& partition, MainEpoch epoch) {
  if (!partition.serving()) return std::unexpected(partition.not_main());
  if (epoch == 0 || epoch == partition.core().epoch()) return {};
  return fail(ErrorCode::kNotMain,
              fmt::format("{}: the main epoch is {}, but the request is for epoch {}",
                          partition.describe(), partition.core().epoch(), epoch));
}

std::uint64_t PartitionLog::history_in(MainEpoch epoch) const {
  return history_of_version(loop_.image().cluster_id, topic_id_, epoch);
}

std::uint64_t PartitionLog::history_at(Offset offset) const {
  if (!topic_->effective.key_index || offset >= core_.end_offset()) return 0;
  const MainEpoch epoch = epoch_before(log_.copy().epochs, offset + 1);
  return epoch == 0 ? 0 : history_in(epoch);
}

}  // namespace andyx::server
