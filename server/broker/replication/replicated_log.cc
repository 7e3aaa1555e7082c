#include "server/broker/replication/replicated_log.h"

#include <algorithm>
#include <cassert>

#include "protocol/base/try.h"
#include "server/broker/loop/log_ids.h"
#include "server/broker/source/log_source.h"
#include "server/core/partition/state_keys.h"

namespace andyx::server {
namespace {

Result<StoredMarks> read_newest_marks(const storage::StorageShard& shard, PartitionId partition) {
  StoredMarks newest;
  for (const CompactionRow which : {CompactionRow::kMarksWithLog, CompactionRow::kMarksAlone}) {
    const auto row = shard.get(storage::Table::kCursor, compaction_row_key(partition, which));
    if (!row) return std::unexpected(row.error());
    if (!*row) continue;
    const auto stored = StoredMarks::decode(**row);
    if (!stored) return fail(ErrorCode::kCorrupt, "the compaction state of a log is corrupt");
    if (stored->version > newest.version) newest = *stored;
  }
  return newest;
}

// The rows of an empty log may be left over from an earlier replica on this node.
bool has_messages(const storage::StorageShard& shard, PartitionId partition) {
  const auto state = shard.log_state(data_log(partition));
  return state && state->start_offset < state->end_offset;
}

}  // namespace

ReplicatedLog::ReplicatedLog(LoopReplication& shared, Owner& owner, PartitionId partition,
                             bool internal, MainOptions options)
    : shared_(shared),
      owner_(owner),
      partition_(partition),
      internal_(internal),
      main_(*this, loop_, options),
      replica_(*this, loop_) {}

storage::LogId ReplicatedLog::id() const {
  return internal_ ? internal_log(partition_) : data_log(partition_);
}

std::string ReplicatedLog::epochs_key() const { return epochs_row_key(partition_, internal_); }

// ---- Recovery ----

Status ReplicatedLog::recover() {
  auto& shard = *loop_.node().shard;
  const auto state = shard.log_state(id());
  copy_ = {};
  stored_epoch_.reset();
  if (Status recovered = recover_marks(); !recovered) return recovered;
  if (!state) return {};
  copy_.start = copy_.committed = state->start_offset;
  copy_.end = copy_.durable = state->end_offset;
  // A log whose row is unreadable can only look older, which another replica then corrects.
  if (const auto synced =
          shard.get(storage::Table::kCursor, synced_epoch_key(partition_, internal_));
      synced && *synced)
    copy_.synced = SyncedEpoch::decode(**synced).value_or(SyncedEpoch{});
  const auto row = shard.get(storage::Table::kCursor, epochs_key());
  if (!row) return std::unexpected(row.error());
  if (!*row) return search_epochs(copy_.start);
  auto table =
      EpochTable::decode({reinterpret_cast<const std::uint8_t*>((*row)->data()), (*row)->size()});
  if (!table) return std::unexpected(table.error());
  copy_.epochs = std::move(*table);
  if (!copy_.epochs.entries().empty()) stored_epoch_ = copy_.epochs.entries().back();
  // A cut, or a move of the start, does not write the row.
  copy_.epochs.truncate(copy_.end);
  copy_.epochs.trim(copy_.start);
  if (copy_.start == copy_.end || copy_.epochs.last_epoch() == state->last_epoch) return {};
  return repair_epochs();
}

// Corrects the end of the epoch table from the log. Its row can be lost with a corrupt WAL record,
// and versions up to 0.3.0 did not rewrite it after a truncation.
Status ReplicatedLog::repair_epochs() {
  const auto last = LogSource(*loop_.node().shard, id())
                        .read_intact({.from = copy_.end - 1, .to = copy_.end, .read_bytes = 1});
  ANDYX_TRY(last);
  if (last->empty()) return {};  // The table knows more about a corrupt tail than storage does.
  const MainEpoch epoch = batch::read_header(last->front().span())->main_epoch;
  if (epoch == copy_.epochs.last_epoch()) return {};
  Offset from = copy_.start;
  for (const EpochTable::Entry& entry : copy_.epochs.entries()) {
    if (entry.epoch <= epoch) from = std::max(from, entry.start);
  }
  copy_.epochs.truncate(from);
  if (copy_.epochs.last_epoch() > epoch) copy_.epochs.clear();
  return search_epochs(from);
}

Status ReplicatedLog::recover_marks() {
  if (internal_) return {};
  const storage::StorageShard& shard = *loop_.node().shard;
  const auto stored = read_newest_marks(shard, partition_);
  if (!stored) return std::unexpected(stored.error());
  marks_version_ = stored->version;
  stored_marks_ = stored->marks;
  if (has_messages(shard, partition_)) copy_.marks = stored->marks;
  return {};
}

Result<CompactionMarks> ReplicatedLog::read_marks(const storage::StorageShard& shard,
                                                  PartitionId partition) {
  if (!has_messages(shard, partition)) return CompactionMarks{};
  const auto stored = read_newest_marks(shard, partition);
  if (!stored) return std::unexpected(stored.error());
  return stored->marks;
}

storage::StatePut ReplicatedLog::marks_row(CompactionRow row) {
  return marks_row(row, copy_.marks);
}

storage::StatePut ReplicatedLog::marks_row(CompactionRow row, const CompactionMarks& marks) {
  assert(!internal_);
  stored_marks_ = row == CompactionRow::kMarksWithLog ? std::optional(marks) : std::nullopt;
  return {storage::Table::kCursor, compaction_row_key(partition_, row),
          StoredMarks{++marks_version_, marks}.encode()};
}

// A log from before there was a row: epochs rise with the offsets, so that each begins where a
// search by halves finds it.
Status ReplicatedLog::search_epochs(Offset from) {
  const LogSource source(*loop_.node().shard, id());
  // Of the batch that holds `offset`; where that is damaged, of the next whole one, if there is
  // any.
  const auto header_at = [&](Offset offset) -> Result<std::optional<batch::Header>> {
    const auto batches = source.read_intact({.from = offset, .to = copy_.end, .read_bytes = 1});
    ANDYX_TRY(batches);
    if (batches->empty()) return std::nullopt;
    return *batch::read_header(batches->front().span());
  };
  for (Offset at = from; at < copy_.end;) {
    const auto first = header_at(at);
    if (!first) return std::unexpected(first.error());
    if (!*first) break;
    const MainEpoch epoch = (*first)->main_epoch;
    if (epoch > copy_.epochs.last_epoch()) copy_.epochs.record(epoch, at);
    // [at, low) is of this epoch, what lies from `high` on is not.
    Offset low = (*first)->end_offset(), high = copy_.end;
    while (low < high) {
      const Offset half = low + (high - low) / 2;
      const auto middle = header_at(half);
      if (!middle) return std::unexpected(middle.error());
      if (*middle && (*middle)->main_epoch == epoch)
        low = (*middle)->end_offset();
      else
        high = *middle ? std::min(half, (*middle)->base_offset) : half;
    }
    at = low;
  }
  return {};
}

std::optional<storage::StatePut> ReplicatedLog::epochs_row() {
  assert(!copy_.epochs.entries().empty());
  const EpochTable::Entry last = copy_.epochs.entries().back();
  if (std::exchange(stored_epoch_, last) == last) return std::nullopt;
  const auto bytes = copy_.epochs.encode();
  return storage::StatePut{storage::Table::kCursor, epochs_key(),
                           std::string(bytes.begin(), bytes.end())};
}

// ---- Roles ----

void ReplicatedLog::lead(const ReplicationRecord& record) {
  if (main()) {
    assert(record.main_epoch == epoch_);
    main_.confirm();
    return act();
  }
  copy_.confirm();
  begin_epoch(record);
}

void ReplicatedLog::lead_unconfirmed(const ReplicationRecord& record) {
  assert(record.replicas.size() > 1);
  copy_.is_unconfirmed = true;
  begin_epoch(record);
}

void ReplicatedLog::begin_epoch(const ReplicationRecord& record) {
  assert(record.main == loop_.node().config.node_id);
  assert(settled() && !main());
  replica_.end();
  leads_ = true;
  epoch_ = record.main_epoch;
  copy_.marks.limit_to(copy_.end);  // they are higher only after a loss of data
  if (stored_marks_ != copy_.marks)
    shared_.disks.writes(partition_)
        .add({}, {marks_row(CompactionRow::kMarksWithLog)}, [](ErrorCode) {}, Awaited::kNo);
  if (record.replicas.size() > 1) {
    main_.begin(record);
  } else {
    copy_.committed = copy_.durable;
    owner_.committed_moved(copy_.committed);
  }
  act();
}

void ReplicatedLog::follow(const ReplicationRecord& record) {
  assert(record.main != loop_.node().config.node_id);
  assert(settled() && !main() && !leads_);
  replica_.follow(record);
  act();
}

void ReplicatedLog::extend(const std::vector<SharedBytes>& batches) {
  assert(!main() && !replica() && !leads_);
  for (const SharedBytes& bytes : batches) {
    const auto header = batch::read_header(bytes.span());
    if (!storing() || header->base_offset != copy_.end) return;  // storage rejected an earlier one
    copy_.epochs.record(header->main_epoch, header->base_offset);
    copy_.end = header->end_offset();
    store(*header, bytes, Awaited::kYes);
  }
}

void ReplicatedLog::image_moved(const ReplicationRecord& record) {
  if (!leads_) return;
  if (record.main_epoch > epoch_ && !main() && record.main == loop_.node().config.node_id)
    epoch_ = record.main_epoch;  // alone: nobody else has written in between
  if (!main()) {
    if (record.main_epoch > epoch_) return stood_down();
    // It gets other copies.
    if (record.replicas.size() > 1 && record.main == loop_.node().config.node_id && settled())
      lead(record);
    return;
  }
  main_.image_moved(record);
  act();
  if (main()->resigned()) stood_down();
}

void ReplicatedLog::stand_down() {
  if (main() && !main()->resigned()) {
    main_.resign();
    act();
  }
  stood_down();
}

void ReplicatedLog::stood_down() {
  main_.end();
  replica_.end();
  leads_ = false;
}

bool ReplicatedLog::heard_controller() const {
  if (main()) return main_.heard_controller();
  if (!failed_) return true;  // A main without followers has no core, and cannot be replaced.
  // A storage failure ends the core of every main, even if a follower can take over.
  return shared_.logs.find_log(partition_, internal_) != nullptr &&
         !shared_.logs.is_replicated(partition_);
}

// ---- Appends ----

Status ReplicatedLog::may_append(protocol::Acks level) {
  if (!leads_) return fail(ErrorCode::kNotMain, "this node is not the main");
  if (failed_) return fail(ErrorCode::kStorageFailed, "the storage shard has stopped");
  return main() ? main_.may_append(level) : Status{};
}

std::optional<storage::StatePut> ReplicatedLog::appended(const batch::Header& header,
                                                         const SharedBytes& batch,
                                                         protocol::Acks level, std::uint64_t token,
                                                         Awaited awaited) {
  assert(leads_ && !replica());
  ++writes_under_way_;
  if (main()) {
    main_.appended(header, batch, level, token, awaited);
  } else {
    copy_.epochs.record(header.main_epoch, header.base_offset);
    copy_.end = header.end_offset();
  }
  return epochs_row();
}

void ReplicatedLog::duplicate(Offset end, protocol::Acks level, std::uint64_t token) {
  assert(leads_ && main());
  main_.duplicate(end, level, token);
  act();
}

void ReplicatedLog::start_advanced(Offset start) {
  if (main()) return main_.start_advanced(start);
  copy_.start = std::max(copy_.start, start);
  copy_.epochs.trim(copy_.start);
}

// What a replica has pulled.
void ReplicatedLog::store(const batch::Header& header, SharedBytes batch, Awaited awaited) {
  std::vector<storage::StatePut> puts;
  if (auto row = epochs_row()) puts.push_back(std::move(*row));
  if (stored_marks_ != copy_.marks) puts.push_back(marks_row(CompactionRow::kMarksWithLog));
  ++writes_under_way_;
  owner_.store(header, std::move(batch), std::move(puts), awaited);
}

// If even the disk's reserve is used up, the replica continues without the row. Otherwise, a
// cluster with full disks could not serve the consumers that free their space.
void ReplicatedLog::store_synced_epoch(SyncedEpoch synced) {
  auto stored = [this, keep = owner_.keep(), synced](ErrorCode error) {
    if (error == ErrorCode::kStorageFailed) return;
    copy_.synced = synced;
    if (main()) main_.epoch_synced();
    if (replica()) replica_.epoch_synced();
    act();
  };
  shared_.disks.cursor_writes(partition_)
      .add({},
           {{storage::Table::kCursor, synced_epoch_key(partition_, internal_), synced.encode()}},
           std::move(stored));
}

void ReplicatedLog::written(Offset from, Offset to, ErrorCode error) {
  assert(writes_under_way_ > 0);
  --writes_under_way_;
  if (error == ErrorCode::kOk) {
    if (main()) {
      main_.durable(to);
    } else if (replica()) {
      replica_.durable(to);
    } else {
      copy_.durable = std::max(copy_.durable, to);
      if (leads_) {
        copy_.committed = copy_.durable;
        owner_.committed_moved(copy_.committed);
      }
    }
    return settle();
  }
  if (error == ErrorCode::kStorageFailed) {  // its owner tells everybody
    failed_ = true;
    main_.end();
    replica_.end();
    return;
  }
  // A main rolls back immediately and appends again, so storage can reject it repeatedly while an
  // older write is still in progress. A follower rolls back once, in settle().
  const bool first = from < copy_.end && !(replica() && refused_from_);
  if (first) refused_from_ = from;
  if (marks_version_ != 0) stored_marks_.reset();
  stored_epoch_.reset();
  if (main()) {
    main_.refused(from, first);
  } else if (first && !replica()) {
    copy_.end = from;
    copy_.epochs.truncate(from);
  }
  settle();
}

// A refused write is over with the last one under way, which may have been stored: what storage
// refuses at once is answered before what it has taken.
void ReplicatedLog::settle() {
  const bool refusal_ends = writes_under_way_ == 0 && refused_from_;
  if (refusal_ends) {
    if (replica()) replica_.store_refused(*refused_from_);
    refused_from_.reset();
  }
  act();
  if (refusal_ends && settled()) owner_.settled();
}

void ReplicatedLog::act() {
  if (std::exchange(acting_, true)) return;  // the loop below takes it
  while (main_.act() || replica_.act()) {
  }
  acting_ = false;
}

// ---- From other nodes ----

void ReplicatedLog::fetch(const FetchEntry& entry, const std::shared_ptr<ReplicaLink>& link,
                          std::size_t max_bytes, std::uint64_t max_wait_ms) {
  if (main()) return main_.fetch(entry, link, max_bytes, max_wait_ms);
  if (!entry.progress_only)
    shared_.pulls.send_answer(link, refusal_of(partition_, internal_, entry));
}

void ReplicatedLog::answered(const protocol::ReplicaAnswer& body, const SharedBytes& frame) {
  // Behind writes that storage refuses there is nothing to store: it is asked for again.
  if (replica() && !refused_from_) replica_.answered(body, frame);
}

void ReplicatedLog::main_unreachable(NodeId main) {
  if (replica() && replica()->main() == main) replica_.main_unreachable();
}

void ReplicatedLog::grew(Offset grown, std::size_t bytes, Offset records) {
  loop_.node().pace.grew(records == 0 ? 0 : static_cast<std::size_t>(grown) * bytes / records);
}

// ---- Time ----

bool ReplicatedLog::tick() {
  if (main()) main_.tick();
  if (replica()) replica_.tick();
  act();
  return main_.lively() || replica_.lively();
}

}  // namespace andyx::server
