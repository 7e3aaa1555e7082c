#include "server/broker/replication/hand_overs.h"

#include <algorithm>
#include <utility>

#include "frame_generated.h"
#include "server/broker/calls/over_mains.h"
#include "server/broker/replication/replicated_log.h"
#include "server/core/metadata/partition_replication.h"

namespace andyx::server {
namespace {

// This covers a new main that must first remove an unresponsive replica from the in-sync set.
constexpr std::uint64_t kMaxHandOverMs = 10'000;
constexpr std::uint32_t kEpochEndTimeoutMs = 2'000;

Result<Offset> epoch_end_of(const Result<NodeFrame>& response) {
  if (!response) return std::unexpected(response.error());
  const auto* body = response->frame->body_as_ReplicaReadReply();
  return body == nullptr ? 0 : body->epoch_end();
}

}  // namespace

Result<Offset> committed_end_of_epoch(ReplicatedLogs& logs, PartitionId partition,
                                      MainEpoch epoch) {
  const ReplicatedLog* const log = logs.find_log(partition, false);
  if (log == nullptr || !log->serving() || log->epoch() <= epoch)
    return fail(ErrorCode::kNotMain, "this node has not taken over as the partition's main");
  const LocalCopy& copy = log->copy();
  const auto found = copy.epochs.end_of(epoch, copy.end);
  return found && found->epoch == epoch ? std::min(found->end, copy.committed) : 0;
}

void HandOvers::add(const Log& log, Offset end, Finished finished) {
  const auto [entry, is_new] = waiting_.try_emplace(log);
  entry->second.batches.push_back({end, std::move(finished)});
  if (!is_new) return;
  entry->second.since_ms = loop_.net_loop().now_ms();
  ask_later(log);
}

// Below min-in-sync, the new main copies the log but cannot confirm that.
void HandOvers::keep_until_taken_over(const Log& log, Offset end, std::function<void()> release) {
  const std::uint64_t until_ms = loop_.net_loop().now_ms() + kMaxHandOverMs;
  add(log, end, [this, until_ms, done = std::move(release)](bool committed) {
    if (committed) return done();
    loop_.deadlines().add(until_ms, alive_, done);
  });
}

// The pause grows with the wait, because thousands of partitions can move together.
void HandOvers::ask_later(const Log& log) {
  const std::uint64_t now_ms = loop_.net_loop().now_ms();
  const std::uint64_t pause_ms = 1 + (now_ms - waiting_.at(log).since_ms) / 4;
  loop_.deadlines().add(now_ms + pause_ms, alive_, [this, log] { ask(log); });
}

void HandOvers::ask(const Log& log) {
  const PartitionRecord* record = loop_.image().find_partition(log.topic, log.partition);
  if (record == nullptr || record->main == 0 || record->main_epoch <= log.last_epoch)
    return received(log, Offset{0});
  if (record->main == loop_.node().config.node_id)
    return received(log, committed_end_of_epoch(logs_, record->partition_id, log.last_epoch));
  const auto fill = [&](flatbuffers::FlatBufferBuilder& builder) {
    protocol::ReplicaReadBuilder request(builder);
    request.add_partition_id(record->partition_id);
    request.add_end_of_epoch(log.last_epoch);
    return node_body(protocol::Body::ReplicaRead, request.Finish());
  };
  call_node(loop_, record->main, fill, kEpochEndTimeoutMs,
            [this, log, alive = std::weak_ptr(alive_)](const Result<NodeFrame>& response) {
              if (!alive.expired()) received(log, epoch_end_of(response));
            });
}

void HandOvers::received(const Log& log, const Result<Offset>& committed_end) {
  const std::uint64_t waited_ms = loop_.net_loop().now_ms() - waiting_.at(log).since_ms;
  if (!committed_end && waited_ms < kMaxHandOverMs && can_commit(log)) return ask_later(log);
  auto entry = waiting_.extract(log);
  for (Batch& each : entry.mapped().batches) each.finished(each.end <= committed_end.value_or(0));
}

bool HandOvers::can_commit(const Log& log) const {
  const PartitionRecord* record = loop_.image().find_partition(log.topic, log.partition);
  return record != nullptr &&
         record->in_sync.size() >= replication_record(loop_.image(), *record).min_in_sync;
}

}  // namespace andyx::server
