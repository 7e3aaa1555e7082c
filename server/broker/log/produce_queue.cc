#include "server/broker/log/produce_queue.h"

#include <algorithm>
#include <utility>

#include "protocol/base/count_text.h"
#include "protocol/base/try.h"
#include "protocol/batch/expiry_mark.h"
#include "server/broker/log/dedup_recover.h"
#include "server/broker/log/partition_log.h"
#include "server/broker/log/producer_fence.h"
#include "server/broker/loop/across_loops.h"
#include "server/broker/loop/dropped.h"
#include "server/core/base/output_producer.h"
#include "server/core/base/redrive_producer.h"
#include "server/core/batch/gaps_and_markers.h"
#include "server/core/metadata/apply_commands.h"
#include "server/core/metadata/protection.h"

namespace andyx::server {
namespace {

constexpr const char* kUnacknowledgedByReplicas =
    ": the replicas did not acknowledge the batch while this node was the main, so it may or may "
    "not have been stored";

// A refusal by storage, for whom it concerns.
std::string why_refused(ErrorCode error) {
  switch (error) {
    case ErrorCode::kStorageFailed:
      return ": the storage shard has stopped";
    case ErrorCode::kDiskFull:
      return ": the node's disk is nearly full";
    default:
      return ": storage rejected the batch";
  }
}

AppendDone status_only(StatusDone stored) {
  return [stored = std::move(stored)](const AppendAnswer& outcome) mutable {
    stored(outcome ? Status{} : std::unexpected(outcome.error().error));
  };
}

// Returns whether a read-only topic rejects the batch. If its sequence or one of its message ids
// has been stored, the producer must learn that instead, and PartitionCore::produce() appends
// nothing.
bool is_new_batch(PartitionCore& core, const batch::Header& header, ByteSpan batch, TimeUs now_us) {
  if (core.dedup().on()) {
    core.dedup().expire(std::max(now_us, core.last_append_time_us()));
    for (const RepeatedMessage& message : core.dedup().find(message_ids(batch, header)))
      if (message.offset != kNoOffset) return false;
  }
  const auto verdict = core.producers().check(header);
  if (verdict) return !verdict->duplicate;
  // These follow a batch that was rejected.
  const ErrorCode code = verdict.error().code;
  return code == ErrorCode::kOutOfSequence || code == ErrorCode::kUnknownProducer;
}

// Fails while the partition's log must not get this node's time.
Status check_clock(PartitionLog& partition) {
  Status status =
      partition.loop().node().clock.check_append(partition.replication().replicas.size());
  if (!status) status.error().message.insert(0, partition.describe() + ": ");
  return status;
}

// A rejection would deny that the original is stored.
bool is_duplicate(const PartitionCore& core, const batch::Header& header) {
  const auto verdict = core.producers().check(header);
  return verdict && verdict->duplicate;
}

// Returns why new outputs have to stay pending at their source.
Status check_takes_outputs(PartitionLog& partition) {
  ANDYX_TRY(check_writable(partition.loop().image(), partition.topic()));
  if (partition.is_key_index_behind())
    return fail(ErrorCode::kOverloaded, partition.describe() + ": the key index is catching up");
  return check_active(partition.topic());
}

}  // namespace

void ProduceQueue::produce(const batch::Header& header, SharedBytes batch, MainEpoch epoch,
                           protocol::Acks acks, AppendDone done, Acknowledged newest_ack,
                           MemoryCharge memory, bool may_overtake, bool must_be_repeat,
                           Awaited awaited) {
  acks = std::max(acks, static_cast<protocol::Acks>(partition_.topic().effective.min_acks));
  // A drained node can be shut down as soon as its replicas have moved, possibly before the new
  // main has copied the messages that only this node has.
  if (acks == protocol::Acks::main) {
    const PartitionRecord& record = partition_.topic().partitions()[partition_.index()];
    const bool leaves = record.moving_from == record.main ||
                        (record.is_reassigning() && !holds(record.assigned, record.main));
    if (leaves && record.in_sync.size() >= record.min_in_sync) acks = protocol::Acks::quorum;
  }
  Waiter waiter{std::move(done), acks, {}};
  if (!partition_.is_main()) return waiter.fail(partition_.not_main());
  if (acks == protocol::Acks::main && !header.is_kafka() && may_be_superseded())
    return waiter.fail(partition_.not_main());
  if (auto open = check_fence(partition_.topic().fences, header); !open)
    return waiter.fail({.code = open.error().code,
                        .message = partition_.describe() + ": " + open.error().message,
                        .specific_remedy = open.error().specific_remedy});
  if (auto held = partition_.discards().check(newest_ack); !held) {
    // A later batch can be acknowledged first, so this one may have survived. The next gets the
    // error.
    const auto verdict = core_.producers().check(header);
    const bool is_stored =
        verdict ? verdict->duplicate : verdict.error().code == ErrorCode::kDuplicateUnknown;
    if (!is_stored) {
      // Until this log is committed, a former main can return with an earlier attempt of the batch.
      AppendRefusal refusal{.error = held.error(), .may_be_stored = !log_.serving()};
      if (refusal.may_be_stored)
        refusal.error.message += ", unless the former main is elected again";
      return waiter.done(std::unexpected(std::move(refusal)));
    }
  }
  const Status timed = check_clock(partition_);
  if (!timed && !is_duplicate(core_, header)) {
    const Status may = log_.may_append(acks);  // A former main sends the client to the new one.
    const bool has_moved = !may && may.error().code == ErrorCode::kNotMain;
    return waiter.fail(has_moved ? partition_.not_main() : timed.error());
  }
  // With different times, a message id could expire between is_new_batch() and the append.
  const TimeUs clock_us = timed ? partition_.read_clock() : core_.last_append_time_us();
  const TimeUs now_us = batch::marked_append_time(header, clock_us, core_.last_append_time_us());
  if (const Topic& topic = partition_.topic();
      topic.effective.read_only && is_new_batch(core_, header, batch.span(), now_us))
    return waiter.fail(check_writable(partition_.loop().image(), topic).error());
  if (must_be_repeat && is_new_batch(core_, header, batch.span(), now_us))
    return waiter.fail(
        {ErrorCode::kOverloaded, partition_.describe() + ": a message id has just expired"});
  if (auto may = may_take(header, acks); !may) return waiter.fail(may.error());
  if (header.is_kafka() && awaits_earlier_batch(header)) {
    return waiter.fail({ErrorCode::kNotMain,
                        partition_.describe() +
                            ": the new main is waiting for an earlier batch of this producer"});
  }
  // The producer may have continued on a new main. A rejection by this node's outdated table would
  // be final, and is fatal for librdkafka.
  const bool begins_midway = may_overtake && core_.producers().begins_midway(header);
  if (header.producer_id != 0 && !log_.heard_controller() && log_.main() != nullptr &&
      (begins_midway || !core_.producers().check(header))) {
    return waiter.fail({ErrorCode::kNotMain,
                        partition_.describe() +
                            ": the batch does not follow the producer's last one here, and this "
                            "node cannot confirm that it is still the main"});
  }
  if (begins_midway) {
    return waiter.fail(
        {ErrorCode::kOutOfSequence,
         partition_.describe() + ": an earlier batch of this producer has not been stored"});
  }
  if (const Status skipped = timed ? skip_lost_versions() : Status{};
      !skipped && !is_duplicate(core_, header)) {
    if (skipped.error().code != ErrorCode::kDiskFull) return waiter.fail(skipped.error());
    return refuse(waiter.done, ErrorCode::kDiskFull, why_refused(ErrorCode::kDiskFull));
  }
  std::vector<std::uint64_t> ids;
  if (core_.dedup().on()) ids = message_ids(batch.span(), header);
  // The gaps can have raised the last append time, on which the marks of this one depend.
  auto produced = core_.produce(
      header, epoch, batch::marked_append_time(header, clock_us, core_.last_append_time_us()), ids);
  if (!produced) {
    const ErrorCode code = produced.error().code;
    const bool gap = code == ErrorCode::kOutOfSequence || code == ErrorCode::kUnknownProducer;
    // What follows a batch that a full disk refused is refused for the same reason.
    if (code == ErrorCode::kDiskFull || (gap && partition_.disks().is_full(partition_.id()))) {
      return refuse(waiter.done, ErrorCode::kDiskFull, why_refused(ErrorCode::kDiskFull));
    }
    return waiter.fail({.code = code,
                        .message = partition_.describe() + ": " + produced.error().message,
                        .specific_remedy = produced.error().specific_remedy});
  }
  waiter.produced = *produced;
  waiter.memory = std::move(memory);
  // An idempotent native producer can always retry safely, so it does not have to wait.
  waiter.survives_move =
      (header.is_kafka() || header.producer_id == 0) && produced->repeated.empty();
  const bool append_it = !produced->duplicate && produced->repeated.empty();
  if ((header.flags & batch::kFlagMessageIds) != 0 && append_it && !core_.dedup().on())
    report_ignored_ids(partition_.loop().node(), partition_.topic_id(), header.count);
  if (acks == protocol::Acks::main) partition_.discards().note_acks_main();
  const std::uint64_t token = wait_for(std::move(waiter), append_it);
  if (append_it) partition_.append(*produced, header, std::move(batch), acks, token, awaited);
}

bool ProduceQueue::is_new(const batch::Header& header, ByteSpan batch) {
  // An unconfirmed clock must not expire message ids.
  return is_new_batch(core_, header, batch, check_clock(partition_) ? partition_.read_clock() : 0);
}

// Returns whether a replica with a longer tail from an earlier epoch can still be elected. As the
// main, it could not tell a producer which acknowledgements of this epoch are lost, and it would
// bring back messages that this node has reported as lost. Below min-in-sync, the wait would have
// no end, and acks main promises to stay available there.
bool ProduceQueue::may_be_superseded() const {
  if (core_.epoch() <= 1 || partition_.serving() || log_.main() == nullptr || log_.serving())
    return false;
  const auto& record = partition_.replication();
  return record.in_sync.size() >= record.min_in_sync;
}

bool ProduceQueue::awaits_earlier_batch(const batch::Header& header) {
  const std::uint64_t now_ms = partition_.loop().net_loop().now_ms();
  if (std::exchange(retries_epoch_, core_.epoch()) != core_.epoch() && partition_.replicated())
    retries_ = std::make_unique<ReorderedRetries>(now_ms);
  if (retries_ && retries_->has_ended(now_ms)) retries_.reset();
  return retries_ && retries_->rejects(header, core_.producers());
}

// A duplicate is not refused here: its original may be stored, which a refusal would deny.
Status ProduceQueue::may_take(const batch::Header& header, protocol::Acks acks) const {
  auto may = log_.may_append(acks);
  if (may) return {};
  if (is_duplicate(core_, header) && log_.leads()) return {};
  return fail(may.error().code, partition_.describe() + ": " + may.error().message,
              may.error().specific_remedy);
}

// Answers at once, or when it is stored as durably as asked. The token of the answer to come, 0
// where there is no other copy.
std::uint64_t ProduceQueue::wait_for(Waiter waiter, bool append_it) {
  const protocol::Acks acks = waiter.acks;
  const Offset end = waiter.produced.end_offset;
  if (acks == protocol::Acks::none) waiter.produced.base_offset = kNoOffset;
  if (acks == protocol::Acks::none && append_it && log_.heard_controller()) {
    give(std::move(waiter));
    return 0;
  }
  if (log_.main() == nullptr) {
    if (!append_it && (acks == protocol::Acks::none || core_.committed_offset() >= end))
      give(std::move(waiter));
    else
      waiters_.push(end, std::move(waiter));
    return 0;
  }
  const std::uint64_t token = next_token_++;
  waiting_.emplace(token, std::move(waiter));
  if (!append_it) log_.duplicate(end, acks, token);
  return token;
}

void ProduceQueue::append_internal(SharedBytes batch, StatusDone stored) {
  if (!partition_.is_main()) return stored(std::unexpected(partition_.not_main()));
  auto header = batch::read_header(batch.span());
  if (!header) return stored(std::unexpected(header.error()));
  // A read-only topic still takes markers and dead letters, which consumers wait for.
  if (header->producer_id >= kRedriveProducers) {
    if (auto writable = check_writable(partition_.loop().image(), partition_.topic()); !writable)
      return stored(writable);
  }
  constexpr auto kAcks = protocol::Acks::quorum;
  if (auto may = may_take(*header, kAcks); !may) return stored(may);
  if (const Status timed = check_clock(partition_); !timed) return stored(timed);
  // A marker is not a version, and must not wait for the space that gaps need.
  if (const Status skipped = header->is_marker() ? Status{} : skip_lost_versions(); !skipped)
    return stored(skipped);
  TimeUs now_us = partition_.read_clock();
  if (is_output_producer(header->producer_id)) {
    now_us = batch::marked_append_time(*header, now_us, core_.last_append_time_us());
    if (auto takes = check_takes_outputs(partition_);
        !takes && is_new_batch(core_, *header, batch.span(), now_us))
      return stored(takes);
  }
  auto produced = core_.produce(*header, 0, now_us);
  // The original is somewhere in this log, but may not be committed yet.
  if (!produced && produced.error().code == ErrorCode::kDuplicateUnknown)
    produced = PartitionCore::Produced{
        .duplicate = true, .end_offset = core_.end_offset(), .repeated = {}};
  if (!produced) return stored(std::unexpected(produced.error()));
  const bool append_it = !produced->duplicate;
  const std::uint64_t token =
      wait_for({status_only(std::move(stored)), kAcks, *produced}, append_it);
  if (append_it)
    partition_.append(*produced, *header, std::move(batch), kAcks, token, Awaited::kYes);
}

void ProduceQueue::append_marker(const TransactionMarker& marker, StatusDone stored) {
  if (!partition_.is_main()) return stored(std::unexpected(partition_.not_main()));
  const Participant& transactions = core_.producers().transactions();
  if (const auto checked = transactions.check_marker(marker)) {
    // If all batches of the transaction were rejected, a marker would only move the end of a
    // read-only log. A former main or a corrupt replica cannot tell whether there are any.
    if (partition_.topic().effective.read_only && !transactions.is_open(marker.producer_id) &&
        !partition_.repairs().damaged(partition_.id()))
      return partition_.main_proofs().prove(partition_, std::move(stored));
    return append_internal(batch::make_marker({.producer_id = checked->producer_id,
                                               .producer_epoch = checked->epoch,
                                               .transaction_number = checked->number,
                                               .aborted = !checked->commit,
                                               .time_us = net::wall_time_us()}),
                           std::move(stored));
  }
  if (core_.failed())
    return stored(fail(ErrorCode::kStorageFailed,
                       partition_.describe() + why_refused(ErrorCode::kStorageFailed)));
  const auto& last = transactions.find(marker.producer_id)->marker;
  const PartitionCore::Produced original{
      .duplicate = true, .end_offset = last ? last->offset + 1 : 0, .repeated = {}};
  wait_for({status_only(std::move(stored)), protocol::Acks::quorum, original}, false);
}

// ---- What came of it ----

void ProduceQueue::committed() {
  waiters_.pop(core_.committed_offset(), [this](Waiter&& waiter) { give(std::move(waiter)); });
}

void ProduceQueue::answer(std::uint64_t token, ErrorCode error) {
  auto found = waiting_.extract(token);
  if (found.empty()) return;  // told before it was appended: acks none
  Waiter waiter = std::move(found.mapped());
  if (error == ErrorCode::kOk) return give(std::move(waiter));
  if (waiter.survives_move && error == ErrorCode::kTimedOut && log_.main() != nullptr &&
      log_.main()->resigned())
    return hand_over(std::move(waiter));
  refuse(waiter.done, error,
         error == ErrorCode::kDiskFull ? why_refused(error) : kUnacknowledgedByReplicas);
}

void ProduceQueue::hand_over(Waiter waiter) {
  const Offset end = waiter.produced.end_offset;
  const Appended appended = acknowledgement(waiter);
  partition_.loop_logs().replication.hand_overs.add(
      {partition_.topic_id(), partition_.index(), log_.copy().epochs.last_epoch()}, end,
      [waiter = std::move(waiter), appended,
       where = partition_.describe()](bool committed) mutable {
        if (committed) return waiter.done(appended);
        waiter.fail({ErrorCode::kTimedOut, where + kUnacknowledgedByReplicas});
      });
}

void ProduceQueue::refused(Offset from, ErrorCode error) {
  waiters_.fail_from(from,
                     [&](Waiter&& waiter) { refuse(waiter.done, error, why_refused(error)); });
  committed();  // a repeat behind what was refused, of what is stored
}

void ProduceQueue::storage_failed() {
  constexpr auto kError = ErrorCode::kStorageFailed;
  fail_all({kError, partition_.describe() + why_refused(kError)});
}

void ProduceQueue::fail_all(const Error& error) {
  waiters_.fail_from(0, [&](Waiter&& waiter) { waiter.fail(error); });
  for (auto& [token, waiter] : std::exchange(waiting_, {})) waiter.fail(error);
}

// Where another copy is in sync, it leads soon, and takes the same bytes. Else somebody has to make
// room: the client should say so, not try again.
void ProduceQueue::refuse(AppendDone& done, ErrorCode error, const std::string& why) const {
  const bool waits_for_somebody =
      error == ErrorCode::kDiskFull && partition_.replication().in_sync.size() < 2;
  done(std::unexpected(AppendRefusal{.error = {error, partition_.describe() + why},
                                     .may_retry = !waits_for_somebody}));
}

void ProduceQueue::give(Waiter waiter) {
  PartitionCore::Produced& produced = waiter.produced;
  // The originals are committed: whoever repeats them is told where they are.
  if (!produced.repeated.empty()) {
    Error error{ErrorCode::kDuplicateMessage,
                partition_.describe() + ": " + count_text(produced.repeated.size(), "message") +
                    " in the batch had a message id that was already stored"};
    const std::uint64_t history = partition_.history_at(produced.repeated.front().offset);
    return waiter.done(std::unexpected(AppendRefusal{
        .error = std::move(error), .repeated = std::move(produced.repeated), .history = history}));
  }
  if (!produced.duplicate) {
    const TimeUs took_us = net::wall_time_us() - produced.append_time_us;
    partition_.loop().counters().produced.add(
        static_cast<std::uint64_t>(std::max<TimeUs>(took_us, 0)));
    partition_.loop().topic_counters().of(partition_.topic_id()).published.add(took_us);
  }
  if (DiscardWatch& discards = partition_.discards(); discards.at_risk(waiter.acks))
    discards.acknowledged({produced.epoch, produced.end_offset});
  waiter.done(acknowledgement(waiter));
}

Appended ProduceQueue::acknowledgement(const Waiter& waiter) const {
  const PartitionCore::Produced& produced = waiter.produced;
  return {.base_offset = produced.base_offset,
          .append_time_us = produced.append_time_us,
          .epoch = produced.epoch,
          .duplicate = produced.duplicate,
          .copies = copies(waiter.acks),
          .start_offset = core_.start_offset(),
          .history = partition_.history_at(produced.base_offset)};
}

// On how many nodes that is which is answered now.
std::uint8_t ProduceQueue::copies(protocol::Acks acks) const {
  if (acks != protocol::Acks::quorum) return acks == protocol::Acks::main ? 1 : 0;
  return static_cast<std::uint8_t>(
      std::max<std::size_t>(partition_.replication().in_sync.size(), 1));
}

}  // namespace andyx::server
