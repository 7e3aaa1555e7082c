#include "server/broker/log/discard_watch.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <utility>

#include "server/base/log.h"
#include "server/broker/log/partition_log.h"
#include "server/broker/loop/replication_control.h"
#include "server/core/cluster/problem_kinds.h"
#include "server/core/metadata/acks_main.h"
#include "server/core/partition/state_keys.h"

namespace andyx::server {
namespace {

constexpr std::uint64_t kReportAgainMs = 1'000;
constexpr const char* kUseQuorum = "produce with acks quorum, or set min-acks=quorum on the topic";

using AckRow = std::array<std::uint64_t, 2>;  // epoch and end, little-endian

std::string offsets_of(const DiscardedRange& range) {
  return std::to_string(range.from) + " to " + std::to_string(range.to - 1);
}

}  // namespace

std::string DiscardWatch::row_key(PartitionId id) { return state_key('w', id); }

Status DiscardWatch::recover() {
  const auto value =
      partition_.loop().node().shard->get(storage::Table::kCursor, row_key(partition_.id()));
  if (!value) return std::unexpected(value.error());
  const std::string bytes = value->value_or("");
  AckRow row{};
  if (bytes.size() == sizeof row) std::memcpy(row.data(), bytes.data(), sizeof row);
  newest_ = {static_cast<MainEpoch>(row[0]), row[1]};
  return {};
}

bool DiscardWatch::at_risk(protocol::Acks acks) const {
  if (!partition_.replicated() || acks == protocol::Acks::none) return false;
  const ReplicationRecord& record = partition_.replication();
  return acks == protocol::Acks::main || record.in_sync.size() == 1 ||
         (partition_.topic().effective.unclean_election &&
          record.in_sync.size() < record.replicas.size());
}

storage::StatePut DiscardWatch::will_acknowledge(Acknowledged ack) {
  row_ahead_ = true;
  return row_for(ack);
}

void DiscardWatch::acknowledged(Acknowledged ack) {
  if (std::pair(ack.epoch, ack.end) > std::pair(newest_.epoch, newest_.end)) newest_ = ack;
}

bool DiscardWatch::has_uncommitted_acks() const {
  return copy_.committed <
         std::min(newest_.end, copy_.epochs.end_through(newest_.epoch, copy_.end));
}

void DiscardWatch::stepped_down() {
  if (!std::exchange(row_ahead_, false)) return;
  // If this write fails, the row remains an upper bound.
  partition_.writes().add({}, {row_for(newest_)}, [](ErrorCode) {}, Awaited::kNo);
}

storage::StatePut DiscardWatch::row_for(Acknowledged ack) const {
  const AckRow row{ack.epoch, ack.end};
  std::string bytes(sizeof row, '\0');
  std::memcpy(bytes.data(), row.data(), sizeof row);
  return {storage::Table::kCursor, row_key(partition_.id()), std::move(bytes)};
}

void DiscardWatch::truncating(const CutLog& cut) {
  const auto [epoch, end, span] = newest_;
  // Messages below the start of the main's log were removed by retention, not by the failover.
  const Offset from = std::max(cut.from, cut.restart_at.value_or(0));
  // After an earlier truncation, the same offsets may hold messages of later epochs.
  const Offset to = std::min(end, copy_.epochs.end_through(epoch, copy_.end));
  if (from < to) report({epoch, from, to}, kUseQuorum);
}

void DiscardWatch::was_outdated(const RecordsDiscarded& records) {
  report({records.epoch, records.from, records.to},
         "the replica that has returned saves them in its folder cut");
}

// If this log has no batch of the epoch, a longer tail of an earlier one can occupy its offsets.
// Only the producer and the main of that epoch then know where it started.
Offset DiscardWatch::first_discarded(Acknowledged ack) const {
  Offset first = copy_.epochs.end_through(ack.epoch, copy_.end);
  const auto known = copy_.epochs.end_of(ack.epoch, copy_.end);
  if (!known || known->epoch == ack.epoch) return first;
  if (ack.span != 0) return std::min(first, ack.end - std::min(ack.span, ack.end));
  const PartitionRecord& record = partition_.topic().partitions()[partition_.index()];
  for (const DiscardedRange& range : record.discarded.ranges()) {
    if (range.epoch == ack.epoch) first = std::min(first, range.from);
  }
  return first;
}

Status DiscardWatch::check(Acknowledged ack) {
  if (ack.epoch == 0 || ack.epoch >= partition_.core().epoch()) return {};
  const DiscardedRange range{ack.epoch, first_discarded(ack), ack.end};
  if (range.from >= range.to) return {};
  report(range, kUseQuorum);
  return fail(
      ErrorCode::kAcknowledgedLost,
      partition_.describe() + ": a failover discarded offsets " + offsets_of(range) +
          "; the messages that were acknowledged to this producer with these offsets are lost, and this batch was not stored");
}

void DiscardWatch::note_acks_main() {
  constexpr std::uint64_t kCheckEveryMs = 10'000;
  CoreLoop& loop = partition_.loop();
  const std::uint64_t now_ms = loop.net_loop().now_ms();
  if (now_ms < next_note_ms_ || !partition_.replicated()) return;
  next_note_ms_ = now_ms + kCheckEveryMs;
  // The partition's own copy of its topic is not replaced when only that record changes.
  const auto topic = loop.image().find_topic(partition_.topic_id());
  if (topic && loop.node().replication != nullptr &&
      is_acks_main_note_due(*topic, net::wall_time_us()))
    loop.node().replication->report_acks_main(partition_.topic_id());
}

void DiscardWatch::follow_main(NodeId main) {
  if (main == 0) return;
  const NodeId former = std::exchange(last_main_, main);
  Node& node = partition_.loop().node();
  if (main == former || main != node.config.node_id) return;
  // A node that is online lets its successor copy the end of its log, or reports the loss itself.
  const auto failed = partition_.loop().image().find_node(former);
  const auto topic = partition_.loop().image().find_topic(partition_.topic_id());
  if (!failed || failed->alive || !topic || !has_recent_acks_main(*topic, net::wall_time_us()) ||
      static_cast<protocol::Acks>(topic->effective.min_acks) == protocol::Acks::quorum)
    return;
  node.incidents.add({.code = problems::kMessagesAtRisk.code,
                      .topic = topic->id,
                      .cause = former,
                      .shown_for_ms = Incident::kDayMs,
                      .partition = partition_.index(),
                      .number = partition_.loop().image().position,
                      .text = failed->disk_id.text()});
}

void DiscardWatch::report(DiscardedRange range, const char* remedy) {
  const PartitionRecord& record = partition_.topic().partitions()[partition_.index()];
  if (record.discarded.covers(range) || unrecorded_.covers(range)) return;
  log::error("a failover discarded acknowledged messages", {{"topic", partition_.topic_name()},
                                                            {"partition", partition_.index()},
                                                            {"offsets", offsets_of(range)},
                                                            {"epoch", range.epoch},
                                                            {"remedy", remedy}});
  unrecorded_.add(range);
  if (!retrying_) send_reports();
}

void DiscardWatch::send_reports() {
  CoreLoop& loop = partition_.loop();
  ReplicationControl* const control = loop.node().replication;
  const Image& image = loop.image();
  const PartitionRecord* record = image.find_partition(partition_.topic_id(), partition_.index());
  const DiscardedRanges waiting = std::exchange(unrecorded_, {});
  retrying_.reset();
  if (control == nullptr || record == nullptr) return;
  for (const DiscardedRange& range : waiting.ranges()) {
    if (range.epoch == 0 || record->discarded.covers(range)) continue;
    unrecorded_.add(range);
    control->report_discarded(partition_.topic_id(), partition_.index(), range);
  }
  if (unrecorded_.ranges().empty()) return;
  retrying_ = std::make_shared<bool>();
  loop.deadlines().add(loop.net_loop().now_ms() + kReportAgainMs, retrying_,
                       [this] { send_reports(); });
}

}  // namespace andyx::server
