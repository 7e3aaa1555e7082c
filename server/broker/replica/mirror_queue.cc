#include "server/broker/replica/mirror_queue.h"

#include <fmt/format.h>

#include <algorithm>
#include <cassert>
#include <utility>

#include "protocol/base/try.h"
#include "protocol/batch/expiry_mark.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/replica/mirror_problems.h"
#include "server/broker/replica/partition.h"
#include "server/core/batch/gaps_and_markers.h"
#include "server/core/batch/mirrored_batches.h"
#include "server/core/metadata/effective.h"

namespace andyx::server {

void note_end_of_copy(Partition& partition) {
  CursorLog& notes = partition.cursor_log();
  const std::string& note = notes.note().bytes;
  if (partition.topic().effective.read_only || !note.starts_with(kMirrorNoteStart) ||
      !mirror_note_value(note, "promoted_end").empty() ||
      !mirror_note_value(note, kWritableEndKey).empty())
    return;
  notes.set_note({notes.note_version() + 1,
                  fmt::format("{}{}={}\n", note, kWritableEndKey, partition.core().end_offset())});
  notes.prove_main([](const Status&) {});  // If this fails, the next record carries the note.
}

MirrorQueue::Entry MirrorQueue::take_first(std::list<Entry>& entries) {
  Entry first = std::move(entries.front());
  entries.pop_front();
  return first;
}

void MirrorQueue::add(MirrorRequest request, MemoryCharge memory, Done<MirrorState> done) {
  if (!partition_.serving()) return done(std::unexpected(partition_.not_main()));
  if (request.inspect) return inspect(std::move(request.report), std::move(done));
  queued_.push_back({next_id_++, std::move(request), std::move(memory), std::move(done)});
  verify(queued_.back());
}

void MirrorQueue::inspect(std::optional<MirrorReport> report, Done<MirrorState> done) {
  if (report) {
    watch_.take(std::move(*report), partition_.loop().net_loop().now_ms());
    return done(MirrorState{true, core_.start_offset(), core_.committed_offset()});
  }
  respond(true, true, 0, [this, reply = std::move(done)](Result<MirrorState> state) mutable {
    if (state) {
      state->health = mirror_health(partition_);
      state->accepted_gaps = accepted_mirror_gaps(partition_);
    }
    reply(std::move(state));
  });
}

// Allows the delays that the topic would accept from a producer.
batch::DelayRules MirrorQueue::delay_rules() const {
  const Image& image = partition_.loop().image();
  const Topic& topic = partition_.topic();
  batch::DelayRules rules{.now_us = net::wall_time_us()};
  if (!topic.effective.compaction.enabled())
    rules.max_delay_us = static_cast<TimeUs>(limits::kMaxDeliverAheadMs) * 1'000;
  // The effective settings have no retention while the topic is read-only.
  const auto retention = find_retention(image, LevelPath::of(topic.name));
  if (retention && retention->policy.hard_ms != kNotSet)
    rules.retention_us = retention->policy.hard_ms * 1'000;
  return rules;
}

// A request can hold thousands of compressed batches, which would stall the loop.
void MirrorQueue::verify(Entry& entry) {
  const Offset from = entry.request.expected_end, to = entry.request.new_end;
  if (entry.request.batches.empty()) {
    entry.verified = batch::wrap_mirrored_batches({}, from, to);
    return advance();
  }
  CoreLoop& loop = partition_.loop();
  loop.off_loop([this, &loop, keep = partition_.shared_from_this(), id = entry.id, from, to,
                 delays = delay_rules(),
                 batches = std::exchange(entry.request.batches, {})]() mutable {
    auto verified = batch::wrap_mirrored_batches(batches.span(), from, to, delays);
    loop.net_loop().post(
        [this, keep = std::move(keep), id, verified = std::move(verified)]() mutable {
          const auto found = std::ranges::find(queued_, id, &Entry::id);
          if (found == queued_.end()) return;  // it has failed meanwhile
          found->verified = std::move(verified);
          advance();
        });
  });
}

void MirrorQueue::advance() {
  if (std::exchange(is_advancing_, true)) return;
  while (!awaits_note_ && !queued_.empty() && queued_.front().verified) advance_first();
  is_advancing_ = false;
}

// A request with a note passes here twice, so all checks are repeated in the step that appends.
void MirrorQueue::advance_first() {
  Entry& first = queued_.front();
  const Status may = *first.verified ? check_writable(first.request.note_only)
                                     : std::unexpected(first.verified->error());
  if (!may) return take_first(queued_).done(std::unexpected(may.error()));
  CursorLog& notes = partition_.cursor_log();
  MirrorRequest& request = first.request;
  first.accepted = (request.note_only || request.expected_end == core_.end_offset()) &&
                   request.expected_note_version == notes.note_version();
  if (first.accepted && request.note)
    notes.set_note({++request.expected_note_version, *std::exchange(request.note, std::nullopt)});
  // This also completes the note of a request that has failed.
  if (notes.committed_note().version != notes.note_version()) return commit_note();

  Entry entry = take_first(queued_);
  if (const Status stored = entry.accepted ? append_all(entry) : Status{}; !stored)
    return entry.done(std::unexpected(stored.error()));
  entry.verified.reset();
  const Offset end = entry.awaited_end = core_.end_offset();
  appended_.push_back(std::move(entry));
  ReplicatedLog& messages = partition_.replicated_log(false);
  // The log reports through the token if it can no longer commit.
  if (messages.main() != nullptr) messages.duplicate(end, protocol::Acks::quorum, kToken);
  committed();
}

Status MirrorQueue::check_writable(bool note_only) const {
  if (!partition_.serving()) return std::unexpected(partition_.not_main());
  if (!note_only && !partition_.topic().effective.read_only) {
    return fail(ErrorCode::kProducerFenced,
                partition_.describe() + ": a mirror can append only to a read-only topic",
                "If the topic has been promoted, stop mirroring it.");
  }
  if (!note_only)
    ANDYX_TRY(
        partition_.loop().node().clock.check_append(partition_.replication().replicas.size()));
  return partition_.replicated_log(false).may_append(protocol::Acks::quorum);
}

void MirrorQueue::commit_note() {
  awaits_note_ = true;
  partition_.cursor_log().prove_main([this](const Status& stored) {
    awaits_note_ = false;
    if (!stored && !queued_.empty()) take_first(queued_).done(std::unexpected(stored.error()));
    advance();
  });
}

// A gap has the time of the next batch, or else of the previous one. With the present time, it
// would make all later batches look new.
Status MirrorQueue::append_all(Entry& entry) {
  constexpr TimeUs kOldestUs = 1;  // 0 means that a log has no batch
  const TimeUs now_us = partition_.read_clock();
  entry.has_appended = entry.request.new_end > core_.end_offset();
  for (batch::WrappedBatch& one : **entry.verified) {
    // The stored header still has the expiry mark of wrap_kafka_batch().
    const TimeUs time_us = batch::marked_append_time(*batch::read_header(one.bytes.span()),
                                                     std::min(one.header.append_time_us, now_us),
                                                     core_.last_append_time_us());
    ANDYX_TRY(append_gaps(one.header.base_offset, time_us, entry.memory));
    entry.memory.resize(entry.memory.bytes() +
                        batch::kafka_times_bytes(one.header.flags, one.header.count));
    ANDYX_TRY(append_one(one.header, std::move(one.bytes), time_us));
    entry.undelayed_records += one.undelayed;
    partition_.loop().counters().ignored_delays += one.undelayed + one.malformed_delays;
  }
  return append_gaps(entry.request.new_end, kOldestUs, entry.memory);
}

Status MirrorQueue::append_gaps(Offset to, TimeUs time_us, MemoryCharge& memory) {
  constexpr std::size_t kGapInFlightBytes = 512;  // with its entries in the queues
  while (core_.end_offset() < to) {
    const Offset from = core_.end_offset();
    SharedBytes gap = batch::make_gap(from, std::min(to, from + batch::kMaxGapOffsets), 0, 0);
    const batch::Header header = *batch::read_header(gap.span());
    memory.resize(memory.bytes() + kGapInFlightBytes);
    ANDYX_TRY(append_one(header, std::move(gap), time_us));
  }
  return {};
}

Status MirrorQueue::append_one(const batch::Header& header, SharedBytes bytes, TimeUs time_us) {
  ANDYX_TRY(partition_.replicated_log(false).may_append(protocol::Acks::quorum));
  const auto produced = core_.produce(header, 0, time_us);
  ANDYX_TRY(produced);
  assert(produced->base_offset == header.base_offset);
  partition_.append(*produced, header, std::move(bytes), protocol::Acks::quorum, 0, Awaited::kYes);
  // Storage can reject a write immediately, which rolls the log back. A later batch would then
  // turn the offsets of this one into a gap.
  if (core_.end_offset() == header.end_offset()) return {};
  return std::unexpected(not_stored(ErrorCode::kDiskFull));
}

// ---- Responses ----

void MirrorQueue::committed() {
  while (!appended_.empty() && appended_.front().awaited_end <= core_.committed_offset()) {
    Entry entry = take_first(appended_);
    respond(entry.accepted, !entry.has_appended, entry.undelayed_records, std::move(entry.done));
  }
}

void MirrorQueue::respond(bool accepted, bool needs_proof, std::uint64_t undelayed_records,
                          Done<MirrorState> done) {
  auto report = [this, accepted, undelayed_records,
                 done = std::move(done)](const Status& proved) mutable {
    if (!proved) return done(fail(ErrorCode::kNotMain, proved.error().message));
    done(MirrorState{accepted, core_.start_offset(), core_.committed_offset(),
                     partition_.cursor_log().committed_note(), undelayed_records});
  };
  if (!needs_proof) return report({});
  partition_.main_proofs().prove(partition_, std::move(report));
}

Error MirrorQueue::not_stored(ErrorCode code) const {
  return {code, partition_.describe() + ": the batches may not all have been stored: " +
                    std::string(error_info(code).text)};
}

void MirrorQueue::fail_appended(ErrorCode code) {
  while (!appended_.empty()) take_first(appended_).done(std::unexpected(not_stored(code)));
}

void MirrorQueue::fail_all(const Error& error) {
  watch_ = {};
  appended_.splice(appended_.end(), queued_);
  while (!appended_.empty()) take_first(appended_).done(std::unexpected(error));
}

}  // namespace andyx::server
