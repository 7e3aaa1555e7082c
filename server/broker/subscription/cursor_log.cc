#include "server/broker/subscription/cursor_log.h"

#include <algorithm>
#include <cassert>
#include <utility>

#include "common_generated.h"
#include "protocol/base/try.h"
#include "protocol/batch/batch_builder.h"
#include "server/base/log.h"
#include "server/broker/loop/log_ids.h"
#include "server/broker/loop/mains.h"
#include "server/broker/source/log_source.h"
#include "server/broker/subscription/partition_outputs.h"
#include "server/broker/subscription/subscribed_log.h"
#include "server/core/cluster/problem_kinds.h"
#include "server/core/partition/state_keys.h"

namespace andyx::server {
namespace {

constexpr std::size_t kRecordBytes = 4 * limits::kMiB;  // changes in one record, about
// Limits for a log's share of the records that a node reads when it starts.
constexpr std::size_t kMinCursorShareBytes = 4 * limits::kKiB;
constexpr std::size_t kMaxCursorShareBytes = limits::kMiB;

constexpr std::uint64_t kHealCursorsMs = 5'000;
constexpr std::uint64_t kWatchRoundEveryMs = 1'000;
constexpr std::uint64_t kRoundStallsAfterMs = 5'000;  // longer than the election of a controller

ByteSpan bytes_of(std::string_view text) {
  return {reinterpret_cast<const std::uint8_t*>(text.data()), text.size()};
}

Result<CursorRecord> record_of(const SharedBytes& batch) {
  auto reader = batch::BatchReader::open(batch.span());
  if (!reader) return std::unexpected(reader.error());
  batch::Record stored;
  if (auto read = reader->read(0, stored); !read) return std::unexpected(read.error());
  return decode_cursor_record(bytes_of(stored.payload));
}

bool has_outputs(std::span<const CursorChange> round) {
  return !round.empty() && round.front().kind == CursorChange::Kind::kOutputs;
}

CursorChange with_partition_state(CursorChange change, SubscribedLog& partition) {
  if (change.delayed > 0) change.first_delayed = partition.due_index().oldest_delayed();
  change.has_ttl = partition.subscriptions().ttl_end() > partition.core().start_offset();
  return change;
}

// The only replica loads its cursors once, and their next snapshot makes a gap permanent. This
// therefore restores what is readable again, and fails unless the rest is certainly corrupt.
Status restore_readable_cursors(storage::StorageShard& shard, storage::LogId log) {
  for (const storage::LostStretch& lost : shard.lost()) {
    for (Offset from = lost.from; lost.log == log && from < lost.to;) {
      auto batches = shard.read_lost(log, from, limits::kMiB);
      if (!batches && batches.error().code == ErrorCode::kCorrupt) {
        from = batches.error().go_on_at == 0 ? lost.to : batches.error().go_on_at;
        continue;
      }
      ANDYX_TRY(batches);
      from = batch::read_header(batches->back().span())->end_offset();
      ANDYX_TRY(shard.restore(log, std::move(*batches)));
    }
  }
  return {};
}

}  // namespace

CursorLog::CursorLog(CoreLoop& loop, SubscribedLog& partition, PartitionId id)
    : loop_(loop),
      partition_(partition),
      id_(id),
      // It follows the messages' log: who joins there is to join here at once.
      log_(partition.loop_logs().replication, *this, id, true, MainOptions{.join_after_ms = 0}) {}

Status CursorLog::recover(bool load) {
  auto& shard = *loop_.node().shard;
  const auto old = shard.get(storage::Table::kCursor, cursor_snapshot_key(id_));
  if (!old) return std::unexpected(old.error());
  old_snapshot_ = old->has_value();
  if (const auto state = shard.log_state(internal_log(id_))) bytes_since_snapshot_ = state->bytes;
  if (auto status = log_.recover(); !status || !load) return status;
  auto content = read(shard, id_);
  if (content && content->heals_at) {
    ANDYX_TRY(restore_readable_cursors(shard, internal_log(id_)));
    content = read(shard, id_);
  }
  if (!content) return std::unexpected(content.error());
  content_ = std::move(*content);
  return {};
}

// Earlier versions kept snapshots beside the log, with the offset up to which they speak.
Result<CursorLog::Content> CursorLog::read(storage::StorageShard& shard, PartitionId id) {
  Content content;
  std::vector<CursorChange>& changes = content.changes;
  const auto state = shard.log_state(internal_log(id)).value_or(storage::LogState{});
  Offset from = state.start_offset;
  auto snapshot = shard.get(storage::Table::kCursor, cursor_snapshot_key(id));
  if (!snapshot) return std::unexpected(snapshot.error());
  if (*snapshot) {
    auto record = decode_cursor_record(bytes_of(**snapshot));
    if (!record) return std::unexpected(record.error());
    changes = std::move(record->changes);
    from = std::max(from, record->covered);
  }
  const auto skip = [&](Offset lost) {
    if (!content.heals_at) content.heals_at = lost;
    content.gaps.push_back(changes.size());
  };
  const auto add = [&](const SharedBytes& bytes, const batch::Header& header) -> Result<bool> {
    content.bytes += bytes.size();
    if (header.lost()) {
      content.gaps.push_back(changes.size());
      return true;
    }
    auto record = record_of(bytes);
    if (!record) return std::unexpected(record.error());
    if (record->covered != 0) content.snapshot = record->covered;
    content.expired_dead_letters =
        std::max(content.expired_dead_letters, record->expired_dead_letters);
    content.retention_loss = record->retention_loss;
    content.log_start = std::max(content.log_start, record->log_start);
    if (record->note.version != 0) content.note = std::move(record->note);
    if (record->skipped) content.skipped = std::move(*record->skipped);
    changes.insert(changes.end(), std::make_move_iterator(record->changes.begin()),
                   std::make_move_iterator(record->changes.end()));
    return true;
  };
  const LogSource source(shard, internal_log(id));
  ANDYX_TRY(source.scan({.from = from, .to = state.end_offset, .on_lost = skip}, add));
  return content;
}

CursorLog::Content CursorLog::take_content() {
  expired_dead_letters_ = content_->expired_dead_letters;
  retention_loss_ = content_->retention_loss;
  if (retention_loss_.messages > 0)
    loop_.node().expired.set(partition_.topic_id(), partition_.index(), retention_loss_);
  log_start_ = content_->log_start;
  note_ = committed_note_ = content_->note;
  loaded_bytes_ = content_->bytes;
  SkippedOffsets& skipped = partition_.reader().skipped();
  skipped = committed_skipped_ = content_->skipped;
  // A failover or a restore can keep the record of gaps that it has discarded.
  skipped.cut(partition_.core().end_offset());
  if (skipped != committed_skipped_) write_soon();
  return *std::exchange(content_, std::nullopt);
}

void CursorLog::load() {
  const LocalCopy& copy = log_.copy();
  if (copy.durable < copy.end || loading_ || partition_.due_index().removing()) return;
  loading_ = true;
  watched_load_.begin(partition_.loop(),
                      {&problems::kSubscriptionsStalled, "load the subscriptions of",
                       partition_.topic_id(), partition_.index()});
  loop_.off_loop([this, keep = keep(), life = life_]() mutable {
    auto& shard = *loop_.node().shard;
    auto content = read(shard, id_);
    auto removed_to = DueIndex::read_removed_to(shard, id_);
    loop_.net_loop().post([this, keep = std::move(keep), life, content = std::move(content),
                           removed_to = std::move(removed_to)]() mutable {
      assert(loading_);
      loading_ = false;
      const bool is_outdated = life != life_ || !partition_.is_main();
      if (!is_outdated && (!content || !removed_to)) {
        const Error& error = content ? removed_to.error() : content.error();
        watched_load_.end(std::unexpected(error));
        constexpr std::uint64_t kRetryLoadMs = 1'000;
        loading_ = true;
        return loop_.run_later(kRetryLoadMs, [this, kept = std::move(keep), life] {
          loading_ = false;
          if (life != life_ || !partition_.is_main()) watched_load_.end();
          partition_.settled();
        });
      }
      watched_load_.end();
      if (is_outdated) return partition_.settled();
      if (waits_for_healing(*content)) return;
      content_ = std::move(*content);
      partition_.cursors_loaded(*removed_to);
    });
  });
}

// Answers that are damaged here may be whole on another node: that is worth a moment.
bool CursorLog::waits_for_healing(const Content& content) {
  const std::uint64_t now_ms = loop_.net_loop().now_ms();
  if (!content.heals_at || !partition_.replicated() || now_ms >= heal_until_ms_) return false;
  partition_.repairs().wait(internal_log(id_), *content.heals_at, heal_until_ms_,
                            [this, keep = keep()] { partition_.settled(); });
  return true;
}

Result<DueKey> CursorLog::read_due_removed(storage::StorageShard& shard, PartitionId id,
                                           Offset committed) {
  const auto state = shard.log_state(internal_log(id)).value_or(storage::LogState{});
  const Offset end = std::min(committed, state.end_offset);
  if (end <= state.start_offset) return DueKey{};
  const auto batches = LogSource(shard, internal_log(id)).read(end - 1, 1);
  if (!batches) return std::unexpected(batches.error());
  if (batches->empty() || batch::read_header(batches->front().span())->lost()) return DueKey{};
  const auto record = record_of(batches->front());
  if (!record) return std::unexpected(record.error());
  return record->due_removed;
}

// ---- Roles ----

void CursorLog::lead(const ReplicationRecord& record) {
  ++life_;
  heal_until_ms_ = loop_.net_loop().now_ms() + kHealCursorsMs;
  log_.lead(record);
}

void CursorLog::image_moved(const ReplicationRecord& record) {
  const bool was_alone = log_.main() == nullptr;
  log_.image_moved(record);
  // From now on, only the core ends a round, so it must know the one that is being written.
  if (was_alone && log_.main() != nullptr && round_ && log_.copy().durable < log_.copy().end)
    log_.duplicate(log_.copy().end, protocol::Acks::quorum, round_->token);
  if (partition_.serving() && !idle()) schedule();
}

void CursorLog::stand_down(const Error& reason) {
  log_.stand_down();  // answers the round that is being written, where there are other copies
  if (round_) {
    Round round = std::move(*round_);
    round_.reset();
    lost(reason, round);
  }
  content_.reset();
  note_ = committed_note_ = {};
  snapshot_due_ = record_due_ = shrinking_ = outputs_due_ = false;
  told_due_ = {};
  dirty_.clear();
  deleted_.clear();
  fail_waiting(reason);
}

void CursorLog::serving_begins_here(std::optional<Offset> snapshot) {
  last_snapshot_ = snapshot;
  snapshot_due_ = old_snapshot_;
  // The interval depends on the other partitions, which may be opened later in this turn.
  if (loaded_bytes_ > kMinCursorShareBytes)
    loop_.net_loop().at_end_of_turn([this, keep = keep()] { shrink_if_oversized(); });
  // After an unclean election, later epochs may have reused deleted offsets for new messages.
  const LocalCopy& messages = partition_.replicated_log(false).copy();
  const Offset recorded_end = messages.epochs.end_through(log_start_.epoch, messages.end);
  keys_start_ = std::min(log_start_.keys_start, recorded_end);
  partition_.advance_start(std::min(log_start_.offset, recorded_end), true);
  if (!idle()) schedule();
}

std::shared_ptr<void> CursorLog::keep() { return partition_.shared_from_this(); }

std::string CursorLog::describe() const { return partition_.describe() + " (internal log)"; }

void CursorLog::settled() { partition_.settled(); }

void CursorLog::serving_begins() { partition_.serving_begins(); }

void CursorLog::propose(const SetProposal& proposal) { partition_.propose_internal(proposal); }

void CursorLog::ask_for_new_epoch(MainEpoch epoch) { partition_.ask_for_new_epoch(epoch); }

void CursorLog::store(const batch::Header& header, SharedBytes batch,
                      std::vector<storage::StatePut> puts, Awaited awaited) {
  std::vector<storage::LogAppend> appends;
  appends.push_back({internal_log(id_), std::move(batch)});
  partition_.write_begins();
  partition_.cursor_writes().add(
      std::move(appends), std::move(puts),
      [this, keep = keep(), from = header.base_offset, to = header.end_offset()](ErrorCode error) {
        written(from, to, error);
      },
      awaited);
}

// ---- Changes ----

Status CursorLog::may_confirm() const {
  if (log_.main() == nullptr) return {};
  const ReplicationRecord& record = log_.main()->record();
  if (record.in_sync.size() < record.min_in_sync)
    return too_few_in_sync(partition_.describe(), record.in_sync.size(), record.min_in_sync);
  if (!round_ || !round_->stalled) return {};
  return fail(
      ErrorCode::kNotInSync,
      partition_.describe() +
          " cannot confirm changes: an in-sync replica does not respond, and neither does the controller",
      "Check that the other nodes are running and reachable.");
}

void CursorLog::changed(SubscriptionId subscription, Confirmed confirmed) {
  if (closed_ || !log_.leads()) {
    if (confirmed) confirmed(std::unexpected(closed_ ? *closed_ : partition_.not_main()));
    return;
  }
  dirty_.insert(subscription);
  if (confirmed) waiting_.push_back(std::move(confirmed));
  schedule();
}

void CursorLog::write_soon() {
  outputs_due_ = true;
  schedule();
}

bool CursorLog::has_unconfirmed(SubscriptionId subscription) const {
  return dirty_.contains(subscription) ||
         (round_ && std::ranges::count(round_->subscriptions, subscription) != 0);
}

void CursorLog::deleted(SubscriptionId subscription) {
  if (closed_) return;
  dirty_.erase(subscription);
  deleted_.push_back(subscription);
  schedule();
}

void CursorLog::due_rows_removed(DueKey to) {
  if (closed_ || log_.main() == nullptr || to <= told_due_) return;
  record_due_ = true;
  schedule();
}

void CursorLog::set_expired_dead_letters(ExpiredDeadLetters total) {
  expired_dead_letters_ = total;
  record_due_ = true;
  schedule();
}

void CursorLog::add_retention_loss(std::uint64_t messages, std::string_view reader) {
  if (is_retention_loss_accepted(loop_.image(), partition_.topic(), retention_loss_))
    retention_loss_ = {};
  retention_loss_.add(messages, reader, net::wall_time_us());
  loop_.node().expired.set(partition_.topic_id(), partition_.index(), retention_loss_);
  if (closed_ || !partition_.serving()) return;
  record_due_ = true;
  schedule();
}

void CursorLog::record_log_start(Confirmed confirmed) {
  log_start_ = {partition_.core().epoch(), partition_.core().start_offset(), keys_start_};
  prove_main(std::move(confirmed));
}

void CursorLog::prove_main(Confirmed confirmed) {
  // Callers time out and retry for as long as a member of the in-sync set is offline.
  constexpr long kMaxWaitingForProof = 256;
  if (proofs_.use_count() > kMaxWaitingForProof)
    return confirmed(fail(ErrorCode::kNotMain, "this node cannot confirm that it is the main"));
  if (closed_) return confirmed(std::unexpected(*closed_));
  waiting_.emplace_back([counted = proofs_, confirmed = std::move(confirmed)](
                            Status proved) mutable { confirmed(std::move(proved)); });
  record_due_ = true;
  schedule();
}

void CursorLog::schedule() {
  if ((round_ && !round_->stalled) || std::exchange(scheduled_, true)) return;
  loop_.net_loop().at_end_of_turn([this, keep = keep()] {
    scheduled_ = false;
    if (closed_ || !log_.leads()) return;
    if (const Status may = may_confirm(); !may) return fail_waiting(may.error());
    if (!round_) write_round();
  });
}

void CursorLog::fail_waiting(const Error& error) {
  for (auto& confirmed : std::exchange(waiting_, {})) confirmed(std::unexpected(error));
}

// Without a controller, a failed replica stays in the in-sync set, and the round lasts until one of
// them is back. Its callers are told why. The loop has at most one deadline for each log.
void CursorLog::watch_round() {
  if (log_.main() == nullptr || std::exchange(watching_, true)) return;
  loop_.deadlines().add(loop_.net_loop().now_ms() + kWatchRoundEveryMs, alive_, [this] {
    watching_ = false;
    if (!round_) return;
    if (loop_.net_loop().now_ms() < round_->began_ms + kRoundStallsAfterMs ||
        log_.heard_controller())
      return watch_round();
    round_->stalled = true;
    auto callers = std::exchange(round_->confirmed, {});
    waiting_.insert(waiting_.begin(), std::make_move_iterator(callers.begin()),
                    std::make_move_iterator(callers.end()));
    schedule();
  });
}

void CursorLog::gather(Round& round) {
  // Outputs precede their acknowledgements, in case the round needs several records.
  outputs_due_ = false;
  if (PartitionOutputs* outputs = partition_.outputs_if_used()) {
    outputs->core().take_change(round.changes);
    if (outputs->take_trim_request()) snapshot_due_ = record_due_ = shrinking_ = true;
  }
  // They come early, because subscriptions skip messages on account of them.
  if (dirty_.contains(kCancellationsId))
    partition_.subscriptions().cancellations().core().take_changes(log_.epoch(), round.changes);
  for (SubscriptionId id : std::exchange(deleted_, {})) {
    round.changes.push_back({.subscription = id, .kind = CursorChange::Kind::kDeleted});
  }
  for (SubscriptionId id : std::exchange(dirty_, {})) {
    auto* subscription = partition_.subscriptions().find(id);
    if (subscription == nullptr) continue;
    if (auto change = subscription->core().take_change()) {
      round.changes.push_back(with_partition_state(std::move(*change), partition_));
      round.subscriptions.push_back(id);
    }
  }
  round.confirmed = std::exchange(waiting_, {});
}

// A log holds up to two intervals, so a node's logs together hold about half a generation.
std::size_t CursorLog::snapshot_interval_bytes() const {
  const Config& config = loop_.node().config;
  const std::size_t logs = std::max<std::size_t>(
      partition_.loop_subscriptions().replicas.replica_count() * config.cores, 1);
  const std::size_t share = config.generation_bytes / 4 / logs;
  return std::max(std::clamp(share, kMinCursorShareBytes, kMaxCursorShareBytes),
                  4 * snapshot_bytes_);
}

// A log that was written with a longer interval would be read at every start while it is idle. It
// takes two snapshots to trim it.
void CursorLog::shrink_if_oversized() {
  if (!partition_.serving()) return;
  snapshot_bytes_ = 0;
  for (const CursorChange& state : states()) snapshot_bytes_ += change_bytes(state);
  if (loaded_bytes_ <= 3 * snapshot_interval_bytes()) return;
  snapshot_due_ = record_due_ = shrinking_ = true;
  schedule();
}

bool CursorLog::wants_snapshot(const Round& round) const {
  std::size_t bytes = bytes_since_snapshot_;
  for (const CursorChange& change : round.changes) bytes += change_bytes(change);
  // Frequent trimming could reset a follower again and again before it has caught up.
  const ReplicationRecord& record = partition_.replication();
  const bool has_lagging = std::ranges::any_of(record.replicas, [&](const ReplicaMember& member) {
    return member.alive && !member.observer && !record.is_in_sync(member.node);
  });
  return snapshot_due_ ||
         bytes > std::max(snapshot_interval_bytes(), has_lagging ? kMaxCursorShareBytes : 0);
}

void CursorLog::write_round() {
  assert(!round_ && !closed_ && log_.leads());
  Round round;
  gather(round);
  const bool with_snapshot = wants_snapshot(round);
  if (with_snapshot || note_.version != committed_note_.version) round.note = note_;
  if (const SkippedOffsets& skipped = partition_.reader().skipped();
      skipped != committed_skipped_ || (with_snapshot && !skipped.empty()))
    round.skipped = skipped;
  const bool record_due =
      std::exchange(record_due_, false) || round.note.version != 0 || round.skipped;
  if (round.changes.empty() && !with_snapshot && !record_due) {
    for (auto& confirmed : round.confirmed) confirmed({});
    return;
  }
  if (auto may = log_.may_append(protocol::Acks::quorum); !may) return lost(may.error(), round);
  round.token = next_token_++;
  round.began_ms = loop_.net_loop().now_ms();
  watch_round();
  std::vector<CursorChange> states;
  if (with_snapshot) states = this->states();
  const Offset from = log_.copy().end;
  round_ = std::move(round);
  std::vector<storage::LogAppend> appends;
  std::vector<storage::StatePut> puts;
  if (round_->changes.empty() && record_due && states.empty())
    add_record({}, protocol::Acks::quorum, round_->token, appends, puts);
  append_records(round_->changes, states.empty(), appends, puts);
  if (with_snapshot) {
    const std::size_t before = round_->bytes;
    round_->snapshot = log_.copy().end;
    append_records(states, true, appends, puts);
    round_->snapshot_bytes = round_->bytes - before;
    if (old_snapshot_)
      puts.push_back({storage::Table::kCursor, cursor_snapshot_key(id_), std::nullopt});
  }
  hand_over(from, std::move(appends), std::move(puts));
}

void CursorLog::append_records(std::span<const CursorChange> changes, bool last,
                               std::vector<storage::LogAppend>& appends,
                               std::vector<storage::StatePut>& puts) {
  for (std::size_t first = 0; first < changes.size();) {
    std::size_t bytes = 0, count = 0;
    for (; first + count < changes.size(); ++count) {
      bytes += change_bytes(changes[first + count]);
      if (count > 0 && bytes > kRecordBytes) break;
    }
    // The answer to the last record is the answer to all.
    const bool waited_for = last && first + count == changes.size();
    add_record(changes.subspan(first, count),
               waited_for ? protocol::Acks::quorum : protocol::Acks::none,
               waited_for ? round_->token : 0, appends, puts,
               waited_for ? round_->snapshot.value_or(0) : 0);
    first += count;
  }
}

void CursorLog::add_record(std::span<const CursorChange> changes, protocol::Acks acks,
                           std::uint64_t token, std::vector<storage::LogAppend>& appends,
                           std::vector<storage::StatePut>& puts, Offset snapshot) {
  assert(round_);
  const TimeUs now_us = net::wall_time_us();
  told_due_ = partition_.due_index().removed_to();
  const auto payload = encode_cursor_record(
      changes, told_due_, snapshot, expired_dead_letters_, log_start_, round_->note,
      round_->skipped, retention_loss_.is_recent(now_us) ? retention_loss_ : RetentionLoss{});
  batch::BatchBuilder builder;
  const auto added =
      builder.add({.payload = {reinterpret_cast<const char*>(payload.data()), payload.size()},
                   .time_us = now_us});
  assert(added);
  auto batch = builder.build({});
  batch::patch_server_fields(batch.mutable_data(), log_.epoch(), log_.copy().end, now_us);
  round_->bytes += batch.size();
  const auto header = batch::read_header(batch.span());
  if (auto row = log_.appended(*header, batch, acks, token)) puts.push_back(std::move(*row));
  appends.push_back({internal_log(id_), std::move(batch)});
}

// The state of every subscription as this round leaves it.
std::vector<CursorChange> CursorLog::states() const {
  std::vector<CursorChange> states;
  if (PartitionOutputs* outputs = partition_.outputs_if_used()) outputs->core().add_state(states);
  partition_.subscriptions().cancellations().add_state(states);
  for (const auto& [id, subscription] : partition_.subscriptions()) {
    if (subscription->started())
      states.push_back(with_partition_state(subscription->core().state(), partition_));
  }
  return states;
}

// One write, whose outcome is that of each of its records.
void CursorLog::hand_over(Offset from, std::vector<storage::LogAppend> appends,
                          std::vector<storage::StatePut> puts) {
  if (appends.empty()) {  // nobody is subscribed: only the old snapshot goes
    partition_.cursor_writes().add(
        {}, std::move(puts),
        [this, keep = keep(), token = round_->token](ErrorCode error) { answer(token, error); });
    return;
  }
  std::vector<Offset> ends;
  for (const auto& append : appends)
    ends.push_back(batch::read_header(append.batch.span())->end_offset());
  partition_.write_begins();
  partition_.cursor_writes().add(
      std::move(appends), std::move(puts),
      [this, keep = keep(), from, ends = std::move(ends)](ErrorCode error) {
        Offset at = from;
        for (const Offset end : ends) {
          log_.written(at, end, error);
          at = end;
        }
        if (error != ErrorCode::kOk && round_) finish(error);
        partition_.write_ended();
      });
  log_.act();
}

void CursorLog::written(Offset from, Offset to, ErrorCode error) {
  log_.written(from, to, error);
  partition_.write_ended();
  partition_.settled();
}

void CursorLog::committed_moved(Offset committed) {
  // A main without other copies has nobody who would answer the token.
  if (log_.leads() && log_.main() == nullptr && round_ && committed >= log_.copy().end)
    finish(ErrorCode::kOk);
}

void CursorLog::answer(std::uint64_t token, ErrorCode error) {
  if (round_ && round_->token == token) finish(error);
}

void CursorLog::finish(ErrorCode error) {
  assert(round_);
  Round round = std::move(*round_);
  round_.reset();
  if (error == ErrorCode::kOk) {
    bytes_since_snapshot_ += round.bytes;
    if (round.note.version != 0) committed_note_ = std::move(round.note);
    if (round.skipped) committed_skipped_ = std::move(*round.skipped);
    if (PartitionOutputs* outputs = partition_.outputs_if_used();
        outputs != nullptr && has_outputs(round.changes))
      outputs->committed();
    for (auto& confirmed : round.confirmed) confirmed({});
    if (round.snapshot) {
      snapshot_bytes_ = bytes_since_snapshot_ = round.snapshot_bytes;
      snapshot_due_ = old_snapshot_ = false;
      if (std::exchange(shrinking_, false)) snapshot_due_ = record_due_ = true;
      if (const auto before = std::exchange(last_snapshot_, round.snapshot)) {
        trim(*before);
        log_.start_advanced(*before);
      }
    }
  } else {
    lost({error, partition_.describe() + ": the acknowledgement could not be stored durably"},
         round);
  }
  // After a failure it is tried again with the next change, not in a loop.
  if (!closed_ && (error == ErrorCode::kOk ? !idle() : !waiting_.empty())) schedule();
}

void CursorLog::trim(Offset start) {
  auto& shard = *loop_.node().shard;
  if (!shard.log_state(internal_log(id_))) return;
  if (auto trimmed = shard.advance_start(internal_log(id_), start); !trimmed)
    log::warn("cannot trim the log of subscription positions",
              {{"partition", partition_.describe()}, {"error", trimmed.error().message}});
}

// Not written (a full disk), or maybe (the shard has stopped, this node is main no longer): who
// asked is told; the state in memory stands, and goes with the next record.
void CursorLog::lost(const Error& error, Round& round) {
  told_due_ = {};
  if (PartitionOutputs* outputs = partition_.outputs_if_used()) outputs->change_lost();
  for (const CursorChange& change : round.changes) {
    if (change.kind == CursorChange::Kind::kDeleted) deleted_.push_back(change.subscription);
    if (change.kind != CursorChange::Kind::kCancellations || !partition_.serving()) continue;
    partition_.subscriptions().cancellations().core().change_lost(change);
    dirty_.insert(kCancellationsId);
  }
  for (SubscriptionId id : round.subscriptions) {
    if (auto* subscription = partition_.subscriptions().find(id)) {
      subscription->core().change_lost();
      dirty_.insert(id);
    }
  }
  for (auto& confirmed : round.confirmed) confirmed(std::unexpected(error));
}

void CursorLog::close(const Error& reason) {
  closed_ = reason;
  stand_down(reason);
}

}  // namespace andyx::server
