#include "server/core/subscription/cursor_record.h"

#include <algorithm>
#include <cassert>
#include <map>
#include <string>

#include "cursor_record_generated.h"
#include "protocol/base/limits.h"

namespace andyx::server {

namespace {

constexpr std::uint8_t kVersion = 2;
constexpr std::size_t kChangeOverheadBytes = 304;  // table, vtable, vectors' lengths, padding
constexpr std::size_t kMaxReasonsBytes = 128 * limits::kKiB;  // of one change
constexpr std::size_t kStringOverheadBytes = 12;
constexpr std::size_t kOutputOverheadBytes = 80;
constexpr flatbuffers::uoffset_t kVerifyDepth = 8;
constexpr flatbuffers::uoffset_t kVerifyTables = 1'000'000;

std::unexpected<Error> corrupt(const std::string& what) {
  return fail(ErrorCode::kCorrupt, "a stored subscription record is corrupt: " + what);
}

// Ranges of a kState are ascending and disjoint; those of an update may come in any order.
template <typename Ranges>
bool well_formed(const Ranges& ranges, bool ascending) {
  Offset next = 0;
  for (const auto& range : ranges) {
    if (range.first > range.last || range.last == kNoOffset) return false;
    if (ascending && range.first < next) return false;
    next = range.last + 1;
  }
  return true;
}

void read_ranges(const flatbuffers::Vector<const wire::AnsweredRange*>* from,
                 std::vector<OffsetRange>& to) {
  if (from == nullptr) return;
  to.reserve(from->size());
  for (const auto* range : *from) to.push_back({range->first(), range->last()});
}

flatbuffers::Offset<flatbuffers::Vector<const wire::AnsweredRange*>> write_ranges(
    flatbuffers::FlatBufferBuilder& builder, const std::vector<OffsetRange>& ranges) {
  if (ranges.empty()) return {};
  return builder.CreateVectorOfStructs<wire::AnsweredRange>(
      ranges.size(), [&](std::size_t i, wire::AnsweredRange* to) {
        *to = wire::AnsweredRange(ranges[i].first, ranges[i].last);
      });
}

// The distinct reasons of one change.
class Reasons {
 public:
  // Returns the value of the field `reason`. The text must outlive this object.
  std::uint32_t add(std::string_view reason) {
    if (reason.empty()) return 0;
    if (!numbers_.contains(reason) && bytes_ + reason.size() > kMaxReasonsBytes)
      reason = kDefaultDeadReason;
    const auto [entry, added] = numbers_.emplace(reason, numbers_.size() + 1);
    if (added) bytes_ += reason.size() + kStringOverheadBytes;
    return entry->second;
  }

  auto write(flatbuffers::FlatBufferBuilder& builder) const {
    std::vector<flatbuffers::Offset<flatbuffers::String>> texts(numbers_.size());
    for (const auto& [text, number] : numbers_)
      texts[number - 1] = builder.CreateString(text.data(), text.size());
    return texts.empty() ? 0 : builder.CreateVector(texts);
  }

 private:
  std::map<std::string_view, std::uint32_t> numbers_;
  std::size_t bytes_ = 0;
};

auto write_outputs(flatbuffers::FlatBufferBuilder& builder,
                   const std::vector<OutputBatch>& outputs) {
  std::vector<flatbuffers::Offset<wire::OutputBatch>> tables;
  for (const OutputBatch& batch : outputs) {
    const auto sources = builder.CreateVectorOfStructs<wire::OutputSource>(
        batch.sources.size(), [&](std::size_t i, wire::OutputSource* to) {
          const OutputSource& source = batch.sources[i];
          *to = {source.offset, source.subscription, source.cost_bytes};
        });
    const auto bytes = builder.CreateVector(batch.bytes);
    tables.push_back(wire::CreateOutputBatch(builder, batch.target.topic, batch.target.partition,
                                             batch.target.created_us, batch.sequence, sources,
                                             bytes));
  }
  return tables.empty() ? 0 : builder.CreateVector(tables);
}

OutputBatch read_output(const wire::OutputBatch& from) {
  OutputBatch batch{{from.topic_id(), from.partition(), from.topic_created_us()}, from.sequence()};
  for (const wire::OutputSource* source : *from.sources())
    batch.sources.push_back({source->offset(), source->subscription_id(), source->cost_bytes()});
  batch.bytes.assign(from.bytes()->data(), from.bytes()->data() + from.bytes()->size());
  return batch;
}

Result<CursorChange> read_change(const wire::CursorChange& from) {
  CursorChange change;
  change.subscription = from.subscription_id();
  switch (from.kind()) {
    case wire::CursorChangeKind::update:
      change.kind = CursorChange::Kind::kUpdate;
      break;
    case wire::CursorChangeKind::state:
      change.kind = CursorChange::Kind::kState;
      break;
    case wire::CursorChangeKind::deleted:
      change.kind = CursorChange::Kind::kDeleted;
      break;
    case wire::CursorChangeKind::cancellations:
      change.kind = CursorChange::Kind::kCancellations;
      break;
    case wire::CursorChangeKind::outputs:
      change.kind = CursorChange::Kind::kOutputs;
      break;
    case wire::CursorChangeKind::outputs_state:
      change.kind = CursorChange::Kind::kOutputsState;
      break;
    default:
      return corrupt("it contains an unknown kind of change");
  }
  change.floor = from.floor();
  change.skipped = from.skipped();
  change.start = from.start();
  if (from.due_cursor() != nullptr)
    change.due_cursor = {from.due_cursor()->at_us(), from.due_cursor()->offset()};
  change.delayed = from.delayed();
  change.dead_lettered = from.dead_lettered();
  change.first_delayed = from.first_delayed();
  change.lost = from.lost();
  change.expired = from.expired();
  change.filtered = from.filtered();
  change.ttl_expired = from.ttl_expired();
  change.cancelled = from.cancelled();
  change.replay_end = from.replay_end();
  change.has_ttl = from.has_ttl();
  change.cancelled_end = from.cancelled_end_plus_1() - 1;
  change.epoch = from.epoch();
  if (from.cancelled_blocks() != nullptr) {
    for (const auto* block : *from.cancelled_blocks())
      change.cancelled_blocks.push_back({block->index(), block->bits()});
  }
  change.next_output_sequence = from.next_output_sequence();
  if (from.outputs() != nullptr) {
    for (const auto* batch : *from.outputs()) change.outputs.push_back(read_output(*batch));
  }
  if (from.joined() != nullptr) change.joined.assign(from.joined()->begin(), from.joined()->end());
  if (from.left() != nullptr) change.left.assign(from.left()->begin(), from.left()->end());
  if (const auto* stored = from.lock_limits_ms())
    change.lock_limits_ms.assign(stored->begin(), stored->end());
  read_ranges(from.answered(), change.answered);
  read_ranges(from.matured(), change.matured);
  read_ranges(from.removed(), change.removed);
  read_ranges(from.dead_round(), change.dead_round);
  if (from.redeliveries() != nullptr) {
    change.redeliveries.reserve(from.redeliveries()->size());
    for (const auto* r : *from.redeliveries()) {
      change.redeliveries.push_back(
          {r->first(), r->last(), r->first_delivered_us(), r->count(), r->due_us()});
      if (r->reason() == 0) continue;
      if (from.reasons() == nullptr || r->reason() > from.reasons()->size())
        return corrupt("the reason of a dead letter is missing");
      change.redeliveries.back().dead_reason = from.reasons()->Get(r->reason() - 1)->str();
    }
  }
  const bool ascending = change.kind == CursorChange::Kind::kState;
  const bool has_wrong_id = (change.subscription == kCancellationsId) !=
                            (change.kind >= CursorChange::Kind::kCancellations);
  if (has_wrong_id || !well_formed(change.answered, ascending) ||
      !well_formed(change.redeliveries, ascending) || !well_formed(change.matured, ascending) ||
      !well_formed(change.dead_round, true) || !well_formed(change.removed, true))
    return corrupt("subscription " + std::to_string(change.subscription) +
                   " has invalid offset ranges");
  return change;
}

}  // namespace

std::size_t change_bytes(const CursorChange& change) {
  std::size_t reasons_bytes = 0;
  for (const RedeliveryRange& range : change.redeliveries)
    if (!range.dead_reason.empty())
      reasons_bytes += range.dead_reason.size() + kStringOverheadBytes;
  std::size_t outputs_bytes = 0;
  for (const OutputBatch& batch : change.outputs)
    outputs_bytes += kOutputOverheadBytes + batch.bytes.size() +
                     batch.sources.size() * sizeof(wire::OutputSource);
  // The margin covers the default reason, which is added when the limit is reached.
  return kChangeOverheadBytes + std::min(reasons_bytes, kMaxReasonsBytes + kChangeOverheadBytes) +
         (change.answered.size() + change.matured.size() + change.dead_round.size() +
          change.removed.size()) *
             sizeof(wire::AnsweredRange) +
         change.redeliveries.size() * sizeof(wire::RedeliveryRange) +
         change.cancelled_blocks.size() * sizeof(wire::CancelledBlock) + outputs_bytes +
         ((change.joined.size() + change.left.size()) * sizeof(std::uint64_t)) +
         (change.lock_limits_ms.size() * sizeof(std::uint32_t));
}

std::vector<std::uint8_t> encode_cursor_record(std::span<const CursorChange> changes,
                                               DueKey due_removed, Offset covered,
                                               ExpiredDeadLetters expired,
                                               RecordedLogStart log_start, const MirrorNote& note,
                                               const std::optional<SkippedOffsets>& skipped,
                                               const RetentionLoss& loss) {
  std::size_t bytes = kChangeOverheadBytes;
  for (const CursorChange& change : changes) bytes += change_bytes(change);
  flatbuffers::FlatBufferBuilder builder(bytes);
  std::vector<flatbuffers::Offset<wire::CursorChange>> tables;
  tables.reserve(changes.size());
  for (const CursorChange& change : changes) {
    const auto answered = write_ranges(builder, change.answered);
    const auto matured = write_ranges(builder, change.matured);
    const auto dead_round = write_ranges(builder, change.dead_round);
    const auto removed_ranges = write_ranges(builder, change.removed);
    Reasons reasons;
    flatbuffers::Offset<flatbuffers::Vector<const wire::RedeliveryRange*>> redeliveries;
    if (!change.redeliveries.empty())
      redeliveries = builder.CreateVectorOfStructs<wire::RedeliveryRange>(
          change.redeliveries.size(), [&](std::size_t i, wire::RedeliveryRange* to) {
            const RedeliveryRange& r = change.redeliveries[i];
            *to = wire::RedeliveryRange(r.first, r.last, r.first_delivered_us, r.count,
                                        reasons.add(r.dead_reason), r.due_us);
          });
    const auto reason_texts = reasons.write(builder);
    flatbuffers::Offset<flatbuffers::Vector<const wire::CancelledBlock*>> blocks;
    if (!change.cancelled_blocks.empty())
      blocks = builder.CreateVectorOfStructs<wire::CancelledBlock>(
          change.cancelled_blocks.size(), [&](std::size_t i, wire::CancelledBlock* to) {
            *to = {change.cancelled_blocks[i].index, change.cancelled_blocks[i].bits};
          });
    const auto outputs = write_outputs(builder, change.outputs);
    const auto joined = change.joined.empty() ? 0 : builder.CreateVector(change.joined);
    const auto left = change.left.empty() ? 0 : builder.CreateVector(change.left);
    const auto lock_limits =
        change.lock_limits_ms.empty() ? 0 : builder.CreateVector(change.lock_limits_ms);
    const wire::DueKey due_cursor(change.due_cursor.at_us, change.due_cursor.offset);
    tables.push_back(wire::CreateCursorChange(
        builder, change.subscription, static_cast<wire::CursorChangeKind>(change.kind),
        change.floor, change.skipped, answered, redeliveries, change.start, &due_cursor,
        change.delayed, matured, change.dead_lettered, dead_round, change.lost, change.expired,
        reason_texts, change.first_delayed, change.filtered, change.ttl_expired, change.cancelled,
        blocks, change.cancelled_end + 1, change.epoch, outputs, change.next_output_sequence,
        change.replay_end, removed_ranges, change.has_ttl, joined, left, lock_limits));
  }
  const auto note_bytes = note.version == 0 ? 0 : builder.CreateString(note.bytes);
  auto skipped_ranges = skipped ? write_ranges(builder, skipped->below(kNoOffset)) : 0;
  if (skipped && skipped->empty())  // An absent list means that nothing has changed.
    skipped_ranges = builder.CreateVectorOfStructs(std::vector<wire::AnsweredRange>{});
  const auto readers = loss.readers.empty() ? 0 : builder.CreateVectorOfStrings(loss.readers);
  const wire::DueKey removed(due_removed.at_us, due_removed.offset);
  builder.Finish(wire::CreateCursorRecord(
      builder, kVersion, covered, builder.CreateVector(tables),
      due_removed == DueKey{} ? nullptr : &removed, expired.count, expired.end, log_start.offset,
      log_start.epoch, note.version, note_bytes, log_start.keys_start, skipped_ranges,
      loss.messages, loss.last_us, readers));
  return {builder.GetBufferPointer(), builder.GetBufferPointer() + builder.GetSize()};
}

Result<CursorRecord> decode_cursor_record(ByteSpan bytes) {
  // A payload of a batch lies anywhere; FlatBuffers wants its structs aligned.
  const std::vector<std::uint8_t> aligned(bytes.begin(), bytes.end());
  flatbuffers::Verifier verifier(aligned.data(), aligned.size(), kVerifyDepth, kVerifyTables);
  if (aligned.empty() || !wire::VerifyCursorRecordBuffer(verifier))
    return corrupt("its structure is invalid");
  const wire::CursorRecord* record = wire::GetCursorRecord(aligned.data());
  if (record->version() != kVersion)
    return corrupt("version " + std::to_string(record->version()) + " is not supported");
  CursorRecord decoded{.covered = record->covered(), .due_removed = {}, .changes = {}};
  if (const wire::DueKey* removed = record->due_removed())
    decoded.due_removed = {removed->at_us(), removed->offset()};
  decoded.expired_dead_letters = {record->expired_dead_letters(),
                                  record->expired_dead_letters_end()};
  decoded.log_start = {record->log_start_epoch(), record->log_start(), record->keys_start()};
  decoded.retention_loss = {record->retention_loss_us(), record->retention_loss()};
  if (const auto* readers = record->retention_loss_readers()) {
    for (const auto* reader : *readers) decoded.retention_loss.readers.push_back(reader->str());
  }
  decoded.note = {record->note_version(), flatbuffers::GetString(record->note())};
  if (record->skipped_offsets() != nullptr) {
    std::vector<OffsetRange> ranges;
    read_ranges(record->skipped_offsets(), ranges);
    if (!well_formed(ranges, true)) return corrupt("its skipped offsets are out of order");
    decoded.skipped.emplace();
    for (const OffsetRange& range : ranges) decoded.skipped->add(range.first, range.last + 1);
  }
  decoded.changes.reserve(record->changes()->size());
  for (const wire::CursorChange* from : *record->changes()) {
    auto change = read_change(*from);
    if (!change) return std::unexpected(std::move(change.error()));
    decoded.changes.push_back(std::move(*change));
  }
  return decoded;
}

}  // namespace andyx::server
