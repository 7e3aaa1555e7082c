#include "server/core/partition/participant.h"

#include <algorithm>
#include <utility>

#include "protocol/base/injected_fault.h"
#include "protocol/base/limits.h"
#include "protocol/base/try.h"
#include "server/core/partition/snapshot_numbers.h"

namespace andyx::server {
namespace {

constexpr std::uint64_t kEncodedMarker = 1, kEncodedOpen = 2;

std::uint32_t number_of(const TransactionMarker& marker) {
  return static_cast<std::uint32_t>(marker.number);
}

bool is_later_number(std::uint32_t number, std::uint32_t than) {
  return static_cast<std::int32_t>(number - than) > 0;
}

// Returns true if the log has the marker of this transaction, or anything of a later one.
bool has_ended(const ParticipantProducer& producer, std::uint32_t number) {
  if (producer.open) return is_later_number(producer.open->transaction.number, number);
  return producer.marker && !is_later_number(number, producer.marker->number);
}

// Returns the producer's open transaction if it begins at this offset, or null.
const OpenTransaction* open_at(const ParticipantProducer* producer, Offset offset) {
  const bool found =
      producer != nullptr && producer->open && producer->open->first_offset == offset;
  return found ? &*producer->open : nullptr;
}

std::uint64_t encoded_parts(const ParticipantProducer& producer, Offset covered) {
  return (producer.marker && producer.marker->offset < covered ? kEncodedMarker : 0) |
         (producer.open && producer.open->first_offset < covered ? kEncodedOpen : 0);
}

}  // namespace

// ---- Decisions of the main ----

std::expected<std::optional<std::uint32_t>, WriteRejection> Participant::check_write(
    ProducerId producer_id, std::uint32_t epoch) const {
  const ParticipantProducer* const producer = find(producer_id);
  if (producer != nullptr && epoch < producer->epoch)
    return std::unexpected(WriteRejection::kFenced);
  if (producer == nullptr || !producer->open) {
    if (open_count_ >= kMaxOpenTransactionsPerPartition)
      return std::unexpected(WriteRejection::kTooManyOpen);
    return std::nullopt;
  }
  const OpenTransaction& open = *producer->open;
  if (!open.confirmed || open.transaction.epoch != epoch) return std::nullopt;
  return open.transaction.number;
}

std::expected<std::optional<TransactionMarker>, WriteRejection> Participant::check_join(
    const TransactionRef& transaction) const {
  if (const auto write = check_write(transaction.producer_id, transaction.epoch); !write)
    return std::unexpected(write.error());
  const ParticipantProducer* const producer = find(transaction.producer_id);
  if (producer == nullptr) return std::nullopt;
  if (has_ended(*producer, transaction.number) && !injected(InjectedFault::kWriteAfterMarker))
    return std::unexpected(WriteRejection::kEnded);
  if (!producer->open || producer->open->transaction.number == transaction.number)
    return std::nullopt;
  return producer->open->transaction.marker(false);
}

std::optional<TransactionMarker> Participant::check_marker(const TransactionMarker& marker) const {
  const ParticipantProducer* const producer = find(marker.producer_id);
  if (producer == nullptr) return marker;
  if (has_ended(*producer, number_of(marker)) && !injected(InjectedFault::kLateMarkerEndsNext))
    return std::nullopt;
  TransactionMarker appended = marker;
  if (producer->open && producer->open->transaction.number != number_of(marker))
    appended.commit = false;
  return appended;
}

void Participant::require_confirmation() {
  for (const auto& [offset, producer_id] : unstable_) {
    const auto found = producers_.find(producer_id);
    if (found != producers_.end() && found->second.open) found->second.open->confirmed = false;
  }
}

// ---- The log ----

ParticipantProducer& Participant::begin_change(ProducerId producer_id, Offset offset) {
  const auto [entry, added] = producers_.try_emplace(producer_id);
  Undo& undo = undo_.emplace_back(Undo{.offset = offset, .producer_id = producer_id});
  if (!added) undo.before = entry->second;
  return entry->second;
}

// The transaction stays unstable until the change that has just begun is committed.
void Participant::end_open(ParticipantProducer& producer) {
  undo_.back().ends_open = true;
  if (injected(InjectedFault::kStableBeforeMarkerCommit))
    unstable_.erase(producer.open->first_offset);
  producer.open.reset();
  --open_count_;
}

void Participant::discard_open(ParticipantProducer& producer) {
  unstable_.erase(producer.open->first_offset);
  producer.open.reset();
  --open_count_;
}

void Participant::open(ParticipantProducer& producer, const OpenTransaction& transaction) {
  producer.open = transaction;
  unstable_.emplace(transaction.first_offset, transaction.transaction.producer_id);
  ++open_count_;
}

void Participant::record_write(const TransactionRef& transaction, Offset offset,
                               TimeUs append_time_us) {
  const auto known = producers_.find(transaction.producer_id);
  if (known != producers_.end() && known->second.open &&
      known->second.open->transaction == transaction) {
    known->second.open->confirmed = true;
    return;
  }
  ParticipantProducer& producer = begin_change(transaction.producer_id, offset);
  producer.epoch = std::max(producer.epoch, transaction.epoch);
  if (producer.open && producer.open->transaction.number == transaction.number) {
    producer.open->transaction = transaction;
    producer.open->confirmed = true;
    return;
  }
  if (producer.open) end_open(producer);  // its marker is in a corrupt part of the log
  open(producer, {.transaction = transaction,
                  .first_offset = offset,
                  .began_us = append_time_us,
                  .confirmed = true});
}

std::optional<AbortRow> Participant::record_marker(const TransactionMarker& marker, Offset offset,
                                                   TimeUs append_time_us) {
  ParticipantProducer& producer = begin_change(marker.producer_id, offset);
  producer.epoch = std::max(producer.epoch, marker.epoch);
  producer.marker = ParticipantProducer::LastMarker{
      .number = number_of(marker), .offset = offset, .append_time_us = append_time_us};
  if (!producer.open) return std::nullopt;
  const Offset first_offset = producer.open->first_offset;
  // The marker of an earlier transaction is in the skipped range, and may be a commit. The batches
  // that this marker aborts are there too, and get their row when they are repaired.
  const bool ended_earlier =
      first_skipped_ != kNoOffset && producer.open->transaction.number != number_of(marker);
  end_open(producer);
  if (marker.commit || ended_earlier) return std::nullopt;
  return AbortRow{.transaction = {.producer_id = marker.producer_id,
                                  .first_offset = first_offset,
                                  .marker_offset = offset},
                  .stable_offset = first_open_offset(offset + 1)};
}

Offset Participant::first_open_offset(Offset otherwise) const {
  for (const auto& [offset, producer_id] : unstable_) {
    if (open_at(find(producer_id), offset) != nullptr) return offset;
  }
  return otherwise;
}

void Participant::committed(Offset offset) {
  if (undo_.empty() || undo_.front().offset >= offset) return;
  for (; !undo_.empty() && undo_.front().offset < offset; undo_.pop_front()) {
    if (undo_.front().ends_open) unstable_.erase(undo_.front().before->open->first_offset);
  }
  if (producers_.size() > limits::kMaxProducersPerPartition) evict_excess();
}

void Participant::rollback(Offset from) {
  if (injected(InjectedFault::kMarkerNotRolledBack)) return;
  for (; !undo_.empty() && undo_.back().offset >= from; undo_.pop_back()) {
    const Undo& undo = undo_.back();
    if (is_open(undo.producer_id)) discard_open(producers_.at(undo.producer_id));
    if (!undo.before) {
      producers_.erase(undo.producer_id);
      continue;
    }
    ParticipantProducer& producer = producers_[undo.producer_id] = *undo.before;
    if (!producer.open) continue;
    open(producer, *undo.before->open);
    producer.open->confirmed = false;  // the change may be older than require_confirmation()
  }
}

void Participant::restore_write(const TransactionRef& transaction, Offset offset,
                                TimeUs append_time_us) {
  // Any other batch was recorded before it became corrupt, perhaps for a forgotten producer.
  if (offset < first_skipped_) return;
  ParticipantProducer& producer = producers_[transaction.producer_id];
  if (has_ended(producer, transaction.number)) return;
  if (producer.open) {
    const bool is_same = producer.open->transaction.number == transaction.number;
    const bool begins_later = producer.open->first_offset > offset;
    if (is_same && !begins_later) return;
    if (!is_same && begins_later) return;  // the batch's own transaction ended before that one
    discard_open(producer);
  }
  producer.epoch = std::max(producer.epoch, transaction.epoch);
  open(producer, {.transaction = transaction, .first_offset = offset, .began_us = append_time_us});
}

void Participant::restore_marker(const TransactionMarker& marker, Offset offset,
                                 TimeUs append_time_us) {
  ParticipantProducer& producer = producers_[marker.producer_id];
  producer.epoch = std::max(producer.epoch, marker.epoch);
  if (!producer.marker || producer.marker->offset < offset) {
    producer.marker = ParticipantProducer::LastMarker{
        .number = number_of(marker), .offset = offset, .append_time_us = append_time_us};
  }
  if (producer.open && producer.open->first_offset < offset) discard_open(producer);
}

void Participant::forget_open() {
  for (auto& [producer_id, producer] : producers_) producer.open.reset();
  unstable_.clear();
  undo_.clear();
  open_count_ = 0;
}

// ---- Bounds ----

void Participant::evict_idle(TimeUs now_us) {
  constexpr TimeUs kIdleUs = TimeUs{limits::kProducerIdleMs} * 1000;
  std::erase_if(producers_, [&](const auto& entry) {
    const ParticipantProducer& producer = entry.second;
    return !producer.open &&
           (!producer.marker || now_us - producer.marker->append_time_us >= kIdleUs);
  });
}

// Evicts a quarter of the ended producers at a time, so the amortized cost per marker is constant.
void Participant::evict_excess() {
  std::vector<std::pair<Offset, ProducerId>> ended;
  for (const auto& [producer_id, producer] : producers_) {
    if (!producer.open)
      ended.emplace_back(producer.marker ? producer.marker->offset : 0, producer_id);
  }
  const auto kept = ended.begin() + static_cast<std::ptrdiff_t>(ended.size() / 4);
  std::nth_element(ended.begin(), kept, ended.end());
  for (auto oldest = ended.begin(); oldest != kept; ++oldest) producers_.erase(oldest->second);
}

// ---- State ----

const ParticipantProducer* Participant::find(ProducerId producer_id) const {
  const auto found = producers_.find(producer_id);
  return found == producers_.end() ? nullptr : &found->second;
}

bool Participant::is_open(ProducerId producer_id) const {
  const ParticipantProducer* const producer = find(producer_id);
  return producer != nullptr && producer->open;
}

std::vector<OpenTransaction> Participant::open_transactions() const {
  std::vector<OpenTransaction> transactions;
  for (const auto& [offset, producer_id] : unstable_) {
    if (const auto* const found = open_at(find(producer_id), offset))
      transactions.push_back(*found);
  }
  return transactions;
}

// Each producer: id, epoch, which parts follow, then its last marker and its open transaction.
void Participant::encode(Offset covered, std::vector<std::uint8_t>& out) const {
  Participant then = *this;
  then.rollback(covered);
  for (const auto& [producer_id, producer] : then.producers_) {
    if (encoded_parts(producer, covered) != 0) then.encode_producer(producer_id, covered, out);
  }
}

void Participant::encode_producer(ProducerId producer_id, Offset end,
                                  std::vector<std::uint8_t>& out) const {
  const ParticipantProducer* const known = find(producer_id);
  static constexpr ParticipantProducer kUnknown;
  const ParticipantProducer& producer = known != nullptr ? *known : kUnknown;
  const std::uint64_t parts = encoded_parts(producer, end);
  put_number(out, producer_id);
  put_number(out, producer.epoch);
  put_number(out, parts);
  if ((parts & kEncodedMarker) != 0) {
    put_number(out, producer.marker->number);
    put_number(out, producer.marker->offset);
    put_number(out, batch::zigzag(producer.marker->append_time_us));
  }
  if ((parts & kEncodedOpen) != 0) {
    put_number(out, producer.open->transaction.epoch);
    put_number(out, producer.open->transaction.number);
    put_number(out, producer.open->first_offset);
    put_number(out, batch::zigzag(producer.open->began_us));
  }
}

Result<Participant> Participant::decode(ByteSpan bytes, Offset covered) {
  Participant participant;
  ANDYX_TRY(participant.read_producers(bytes, covered, false));
  return participant;
}

Status Participant::apply(ByteSpan bytes, Offset covered) {
  return read_producers(bytes, covered, true);
}

Status Participant::read_producers(ByteSpan bytes, Offset covered, bool may_replace) {
  SnapshotNumbers in{.at = bytes.data(), .end = bytes.data() + bytes.size()};
  while (in.at != in.end) {
    const ProducerId producer_id = in.next();
    const auto [entry, added] = producers_.try_emplace(producer_id);
    ParticipantProducer& producer = entry->second;
    if (producer.open) discard_open(producer);
    producer = {.epoch = static_cast<std::uint32_t>(in.next())};
    const std::uint64_t parts = in.next();
    bool valid = (may_replace || (added && parts != 0)) && parts <= (kEncodedMarker | kEncodedOpen);
    if ((parts & kEncodedMarker) != 0) {
      producer.marker =
          ParticipantProducer::LastMarker{.number = static_cast<std::uint32_t>(in.next()),
                                          .offset = in.next(),
                                          .append_time_us = batch::unzigzag(in.next())};
      valid = valid && producer.marker->offset < covered;
    }
    if ((parts & kEncodedOpen) != 0) {
      const OpenTransaction open{.transaction = {.producer_id = producer_id,
                                                 .epoch = static_cast<std::uint32_t>(in.next()),
                                                 .number = static_cast<std::uint32_t>(in.next())},
                                 .first_offset = in.next(),
                                 .began_us = batch::unzigzag(in.next())};
      valid = valid && open.first_offset < covered && !unstable_.contains(open.first_offset);
      this->open(producer, open);
    }
    if (!in.ok || !valid)
      return fail(ErrorCode::kCorrupt, "invalid producer snapshot: a transaction is malformed");
    if (parts == 0) producers_.erase(entry);
  }
  return {};
}

}  // namespace andyx::server
