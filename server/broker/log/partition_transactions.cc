#include "server/broker/log/partition_transactions.h"

#include <fmt/format.h>

#include <algorithm>
#include <cassert>
#include <optional>
#include <utility>
#include <vector>

#include "server/base/log.h"
#include "server/broker/calls/transaction_calls.h"
#include "server/broker/log/partition_log.h"
#include "server/broker/loop/log_ids.h"
#include "server/core/batch/kafka_batch.h"

namespace andyx::server {
namespace {

// A new main checks its inherited transactions after kFirstOrphanCheckMs, and the pause then
// doubles up to the maximum. Other transactions are checked once they are older than that maximum.
constexpr std::uint64_t kFirstOrphanCheckMs = 2'000, kMaxOrphanCheckPauseMs = 60'000;
constexpr std::size_t kMaxOrphansPerCheck = 64;

bool is_same_transaction(const StoredTransaction& stored, const TransactionRef& transaction) {
  return stored.owner.id == transaction.producer_id &&
         static_cast<std::uint32_t>(stored.number) == transaction.number;
}

// Returns true if the coordinator has yet to send, or to confirm, this transaction's marker.
bool awaits_marker(const std::vector<StoredTransaction>& known, const TransactionRef& transaction,
                   ParticipantId participant) {
  return std::ranges::any_of(known, [&](const StoredTransaction& stored) {
    return is_same_transaction(stored, transaction) && is_open(stored.state) &&
           std::ranges::binary_search(stored.participants, participant);
  });
}

bool was_committed(const std::vector<StoredTransaction>& known, const TransactionRef& transaction) {
  return std::ranges::any_of(known, [&](const StoredTransaction& stored) {
    return is_same_transaction(stored, transaction) && stored.owner.epoch == transaction.epoch &&
           stored.state == TransactionState::kCompleteCommit;
  });
}

void log_lost_marker(const PartitionLog& partition, const OpenTransaction& open, bool commit) {
  log::warn("ending a transaction whose marker was lost",
            {{"partition", partition.describe()},
             {"producer_id", open.transaction.producer_id},
             {"first_offset", open.first_offset},
             {"outcome", commit ? "commit" : "abort"}});
}

Error previous_is_open(const PartitionLog& partition, ProducerId producer_id) {
  return {ErrorCode::kTransactionBusy,
          fmt::format("{}: the previous transaction of producer {} cannot be ended yet",
                      partition.describe(), producer_id)};
}

}  // namespace

// ---- Writes ----

void PartitionTransactions::produce(AppendRequest request, AppendDone done, MemoryCharge memory) {
  assert(request.transaction);
  submit({std::move(request), std::move(done), std::move(memory)});
}

void PartitionTransactions::submit(Write write) {
  const batch::Header& header = write.request.header;
  if (!partition_.is_main()) return write.fail(partition_.not_main());
  if (const auto queue = waiting_.find(header.producer_id); queue != waiting_.end())
    return queue->second.push_back(std::move(write));
  // The produce queue does not append rejected or duplicate batches, so they need no transaction.
  const auto verdict = core_.producers().check(header);
  if (!verdict || verdict->duplicate || partition_.topic().effective.read_only)
    return append(std::move(write), 0);
  const auto number =
      core_.producers().transactions().check_write(header.producer_id, header.producer_epoch);
  if (!number) return write.fail(error_of(number.error(), header.producer_id));
  if (*number) return append(std::move(write), **number);
  join(std::move(write));
}

void PartitionTransactions::join(Write write) {
  const ProducerId producer_id = write.request.header.producer_id;
  const ParticipantId self{.topic = partition_.topic_id(), .partition = partition_.index()};
  TransactionJoin request = *write.request.transaction;
  request.producer = {.id = producer_id, .epoch = write.request.header.producer_epoch};
  std::erase(request.participants, self);
  request.participants.insert(request.participants.begin(), self);
  waiting_[producer_id].push_back(std::move(write));
  join_transaction(partition_.loop(), std::move(request),
                   [this, keep = partition_.shared_from_this(), term = term_,
                    producer_id](const Result<TransactionNumber>& number) {
                     if (term == term_) joined(producer_id, number);
                   });
}

void PartitionTransactions::joined(ProducerId producer_id,
                                   const Result<TransactionNumber>& number) {
  std::deque<Write> writes = std::move(waiting_.extract(producer_id).mapped());
  const TransactionRef transaction{.producer_id = producer_id,
                                   .epoch = writes.front().request.header.producer_epoch,
                                   .number = static_cast<std::uint32_t>(number.value_or(0))};
  const Status usable = number ? make_way_for(transaction) : std::unexpected(number.error());
  if (usable) {
    append(std::move(writes.front()), transaction.number);
    writes.pop_front();
  }
  for (Write& write : writes) {
    if (!usable && write.request.header.producer_epoch == transaction.epoch)
      write.fail(usable.error());
    else
      submit(std::move(write));
  }
}

// Succeeds if the next batch of the producer may be appended as part of this transaction.
Status PartitionTransactions::make_way_for(const TransactionRef& transaction) {
  const Participant& participant = core_.producers().transactions();
  auto checked = participant.check_join(transaction);
  // A corrupt range may hold a commit marker, which a repair then restores.
  if (checked && *checked && !log_has_corrupt_range()) {
    log_lost_marker(partition_, *participant.find(transaction.producer_id)->open, false);
    write_marker(**checked, [](const Status&) {});  // if it fails later, so does the batch
    checked = participant.check_join(transaction);
  }
  if (!checked) return std::unexpected(error_of(checked.error(), transaction.producer_id));
  if (!*checked) return {};
  return std::unexpected(previous_is_open(partition_, transaction.producer_id));
}

// Without acks quorum, a failover could lose a batch of a transaction that then commits.
void PartitionTransactions::append(Write write, std::uint32_t number) {
  AppendRequest& request = write.request;
  batch::stamp_transaction(request.batch, request.header, number);
  partition_.produce_queue().produce(
      request.header, std::move(request.batch), request.epoch, protocol::Acks::quorum,
      std::move(write.done), request.newest_ack, std::move(write.memory), request.may_overtake);
}

Error PartitionTransactions::error_of(WriteRejection rejection, ProducerId producer_id) const {
  const std::string where = partition_.describe();
  switch (rejection) {
    case WriteRejection::kFenced:
      return {ErrorCode::kProducerFenced,
              fmt::format("{}: producer {} has a newer epoch", where, producer_id)};
    case WriteRejection::kEnded:
      // The number may be from a coordinator that has been replaced. If the producer really has no
      // open transaction, the coordinator rejects the retry.
      return {
          ErrorCode::kTransactionBusy,
          fmt::format("{}: the coordinator reported a transaction of producer {} that has ended",
                      where, producer_id)};
    case WriteRejection::kTooManyOpen:
      break;
  }
  return {ErrorCode::kTransactionBusy,
          fmt::format("{}: the limit of {} open transactions has been reached", where,
                      kMaxOpenTransactionsPerPartition)};
}

void PartitionTransactions::write_marker(const TransactionMarker& marker, StatusDone done) {
  const Participant& participant = core_.producers().transactions();
  const auto earlier_open = [&]() -> std::optional<OpenTransaction> {
    const ParticipantProducer* const producer = participant.find(marker.producer_id);
    if (producer == nullptr || !producer->open || !participant.check_marker(marker) ||
        producer->open->transaction.number == static_cast<std::uint32_t>(marker.number))
      return std::nullopt;
    return producer->open;
  };
  // An earlier transaction is aborted under its own number, because a replica with a corrupt range
  // could not tell otherwise which batches the marker aborts. A corrupt range here may hold the
  // earlier transaction's marker, which a repair then restores.
  if (const auto open = earlier_open(); open && partition_.is_main()) {
    if (!log_has_corrupt_range()) {
      log_lost_marker(partition_, *open, false);
      partition_.produce_queue().append_marker(open->transaction.marker(false),
                                               [](const Status&) {});
    }
    if (earlier_open())
      return done(std::unexpected(previous_is_open(partition_, marker.producer_id)));
  }
  partition_.produce_queue().append_marker(marker, std::move(done));
}

// ---- Roles ----

void PartitionTransactions::main_began() {
  core_.producers().transactions().require_confirmation();
  orphan_check_pause_ms_ = kFirstOrphanCheckMs;
  next_orphan_check_ms_ = partition_.loop().net_loop().now_ms() + orphan_check_pause_ms_;
}

void PartitionTransactions::fail_waiting(const Error& error) {
  ++term_;
  for (auto& [producer_id, writes] : std::exchange(waiting_, {})) {
    for (Write& write : writes) write.fail(error);
  }
}

// ---- Orphans: open transactions whose marker was lost, here or with the coordinator's log ----

bool PartitionTransactions::every_second(TimeUs now_us) {
  const Participant& participant = core_.producers().transactions();
  if (participant.open_count() == 0) return false;
  const std::uint64_t now_ms = partition_.loop().net_loop().now_ms();
  if (now_ms < next_orphan_check_ms_) return true;
  orphan_check_pause_ms_ = std::min(2 * orphan_check_pause_ms_, kMaxOrphanCheckPauseMs);
  next_orphan_check_ms_ = now_ms + orphan_check_pause_ms_;
  std::vector<OpenTransaction> suspects = participant.open_transactions();
  std::erase_if(suspects, [&](const OpenTransaction& open) {
    return open.confirmed && now_us - open.began_us < TimeUs{kMaxOrphanCheckPauseMs} * 1000;
  });
  // A corrupt range may hold the marker, which a repair then restores.
  if (!suspects.empty() && !log_has_corrupt_range()) find_orphans(std::move(suspects));
  return true;
}

bool PartitionTransactions::log_has_corrupt_range() const {
  // Storage stops listing a range before the participant is told of the repaired batches.
  if (partition_.repairs().damaged(partition_.id())) return true;
  return std::ranges::count(partition_.loop().node().shard->lost(), data_log(partition_.id()),
                            &storage::LostStretch::log) > 0;
}

// This query costs the coordinators no write, but its result may be out of date.
void PartitionTransactions::find_orphans(std::vector<OpenTransaction> suspects) {
  const ProducerId only = suspects.size() == 1 ? suspects.front().transaction.producer_id : 0;
  collect_transactions(
      partition_.loop(), {.open_only = true, .producer_id = only}, TransactionScope::kCluster,
      [this, keep = partition_.shared_from_this(), term = term_,
       suspects = std::move(suspects)](const Result<std::vector<StoredTransaction>>& known) {
        if (term != term_ || !known) return;
        const ParticipantId self{.topic = partition_.topic_id(), .partition = partition_.index()};
        std::size_t orphans = 0;
        for (const OpenTransaction& suspect : suspects) {
          if (awaits_marker(*known, suspect.transaction, self)) continue;
          if (++orphans > kMaxOrphansPerCheck) {
            next_orphan_check_ms_ = 0;
            return;
          }
          resolve_orphan(suspect);
        }
      });
}

// The coordinator had committed the transaction's start before this query. If its latest state owes
// no marker, the marker was either confirmed, and the transaction is no longer open, or lost. A
// main that has been replaced may be wrong about this, but it cannot commit its marker.
void PartitionTransactions::resolve_orphan(const OpenTransaction& suspect) {
  collect_transactions(
      partition_.loop(), {.producer_id = suspect.transaction.producer_id},
      TransactionScope::kClusterLatest,
      [this, keep = partition_.shared_from_this(), term = term_,
       suspect](const Result<std::vector<StoredTransaction>>& known) {
        const ParticipantId self{.topic = partition_.topic_id(), .partition = partition_.index()};
        if (term != term_ || !known || awaits_marker(*known, suspect.transaction, self)) return;
        const ParticipantProducer* const producer =
            core_.producers().transactions().find(suspect.transaction.producer_id);
        if (producer == nullptr || !producer->open ||
            producer->open->transaction != suspect.transaction)
          return;
        const bool commit = was_committed(*known, suspect.transaction);
        log_lost_marker(partition_, suspect, commit);
        // If the write fails, the transaction stays open and the next check finds it again.
        write_marker(suspect.transaction.marker(commit), [](const Status&) {});
      });
}

}  // namespace andyx::server
