#include "server/broker/group/group_coordinator.h"

#include <algorithm>
#include <cassert>
#include <limits>
#include <string>
#include <vector>

#include "protocol/batch/batch_builder.h"
#include "protocol/net/environment.h"
#include "server/base/log.h"
#include "server/broker/calls/markers.h"
#include "server/broker/calls/transaction_calls.h"
#include "server/broker/log/partition_log.h"
#include "server/broker/memory/memory_governor.h"
#include "server/core/metadata/deleted_topics.h"

namespace andyx::server {
namespace {

// A request waits this long for the log to be loaded, which spares the client its back-off.
constexpr std::uint64_t kGroupLoadWaitMs = 1'500;
constexpr std::size_t kMaxGroupLoadWaiters = 10'000;
constexpr std::size_t kGroupLoadBytes = 256 * limits::kKiB;  // applied in one turn of the loop
constexpr std::uint64_t kGroupWriteTimeoutMs = 5'000;
// Members are not blamed for their silence while a write or the loop stalls for this long.
constexpr std::uint64_t kGroupStallMs = 1'000;
constexpr std::uint64_t kGroupReloadAfterMs = 250;
constexpr std::uint64_t kProducerIdRetryMs = 250;
constexpr std::uint64_t kOffsetMarkerCheckMs = 5'000;
constexpr std::size_t kMaxLostOffsetMarkersPerCheck = 64;

// A tenant can use this part of memory-limit. It is divided among all coordinators, because one
// node may have to run all of them.
std::size_t tenant_ceiling_bytes(const Node& node, std::size_t divisor) {
  return node.governor->limit_bytes() / divisor / kGroupPartitions;
}

GroupOptions group_options_of(const Node& node) {
  const Config& config = node.config;
  const auto retention_ms = std::min<std::uint64_t>(config.kafka.offsets_retention_ms,
                                                    std::numeric_limits<TimeUs>::max() / 1'000);
  return {.initial_delay_ms = config.kafka.rebalance_delay_ms,
          .offsets_retention_us = static_cast<TimeUs>(retention_ms) * 1'000,
          .max_bytes = tenant_ceiling_bytes(node, 5),
          .max_member_bytes = std::max(tenant_ceiling_bytes(node, 8), limits::kMaxMessageBytes),
          .instance = net::environment().random() | 1};
}

TransactionOptions transaction_options_of(PartitionLog& partition) {
  const Node& node = partition.loop().node();
  const auto expiration_ms = std::min<std::uint64_t>(
      node.config.kafka.transactional_id_expiration_ms, std::numeric_limits<TimeUs>::max() / 1'000);
  return {.max_timeout_ms = static_cast<std::int32_t>(node.config.kafka.transaction_max_timeout_ms),
          .expiration_us = static_cast<TimeUs>(expiration_ms) * 1'000,
          .first_connection = node.next_connection_id.load(),
          .coordinator_epoch = partition.core().epoch(),
          .max_bytes = tenant_ceiling_bytes(node, 5)};
}

// Logs the real cause, because the producer's error (fenced) wrongly suggests a second producer.
void log_if_timed_out(const TransactionTable& table, const TransactionKey& key) {
  const TransactionPage page = table.list({.name_space = key.name_space, .id = key.id}, {});
  for (const StoredTransaction& stored : page.transactions) {
    const std::int64_t age_ms = (net::wall_time_us() - stored.started_us) / 1'000;
    if (!stored.forced || age_ms < stored.timeout_ms) continue;
    log::info("aborted a transaction that exceeded its transaction.timeout.ms",
              {{"namespace", key.name_space},
               {"transactional_id", key.id},
               {"timeout_ms", stored.timeout_ms}});
  }
}

// Returns the state of the transaction, or null if no coordinator remembers it.
const StoredTransaction* find_stored(const std::vector<StoredTransaction>& known,
                                     OffsetTransaction transaction) {
  const auto found = std::ranges::find_if(known, [&](const StoredTransaction& stored) {
    return stored.owner.id == transaction.producer && stored.number == transaction.number;
  });
  return found == known.end() ? nullptr : &*found;
}

}  // namespace

GroupCoordinator::GroupCoordinator(PartitionLog& partition)
    : loop_(partition.loop()),
      partition_(partition.shared_from_this()),
      table_(group_options_of(loop_.node())),
      transactions_(transaction_options_of(partition)),
      offsets_logs_(tenant_ceiling_bytes(loop_.node(), 8)),
      memory_(loop_.node().governor->charge_groups()) {}

GroupTime GroupCoordinator::now() const { return {loop_.net_loop().now_ms(), net::wall_time_us()}; }

TopicPaths GroupCoordinator::topic_paths() const {
  return [image = loop_.image_pointer()](TopicId id) -> std::optional<std::string> {
    if (const auto topic = image->find_topic(id)) return topic->name.path();
    if (id >= image->next_topic_id) return std::string();
    return std::nullopt;
  };
}

TopicPaths GroupCoordinator::former_topic_paths() const {
  return [image = loop_.image_pointer()](TopicId id) -> std::optional<std::string> {
    const auto topic = image->find_topic(id);
    return topic ? topic->name.path() : deleted_topic_path(*image, id);
  };
}

Error GroupCoordinator::error(ErrorCode code, std::string_view what) const {
  return {code,
          "group coordinator " + std::to_string(partition_->index()) + ": " + std::string(what)};
}

// Another node may have become main while this one has not heard from the controller.
GroupJournal::Needs GroupCoordinator::needs(GroupUse use) const {
  return use == GroupUse::kReadLatest || !partition_->messages().heard_controller()
             ? GroupJournal::Needs::kProofOfMain
             : GroupJournal::Needs::kCommittedState;
}

Status GroupCoordinator::check_writable() const {
  Status may = partition_->messages().may_append(protocol::Acks::quorum);
  if (may) may = loop_.node().clock.check_append(partition_->replication().replicas.size());
  if (may) return {};
  return std::unexpected(error(may.error().code, may.error().message));
}

// ---- Requests ----

void GroupCoordinator::when_ready(GroupUse use, Ready ready) {
  if (closed_) return ready(std::unexpected(*closed_));
  if (phase_ != Phase::kServing) {
    if (waiters_.size() >= kMaxGroupLoadWaiters)
      return ready(std::unexpected(error(ErrorCode::kOverloaded, "it is loading its groups")));
    waiters_.push_back({use, std::move(ready), loop_.net_loop().now_ms() + kGroupLoadWaitMs});
    return load_if_possible();
  }
  // A write that is certain to fail would cost a reload.
  if (use == GroupUse::kWrite || needs(use) == GroupJournal::Needs::kProofOfMain) {
    if (auto writable = check_writable(); !writable)
      return ready(std::unexpected(std::move(writable.error())));
  }
  ready(this);
}

void GroupCoordinator::join(const GroupKey& key, GroupJoinRequest request,
                            Done<GroupJoinResult> done) {
  assert(phase_ == Phase::kServing);
  const GroupTicket ticket{next_ticket_++};
  joins_.emplace(ticket, std::move(done));
  table_.join(key, ticket, std::move(request), now());
  flush();
}

void GroupCoordinator::sync(const GroupKey& key, GroupSyncRequest request,
                            Done<GroupSyncResult> done) {
  const GroupTicket ticket{next_ticket_++};
  syncs_.emplace(ticket, std::move(done));
  table_.sync(key, ticket, std::move(request), now());
  flush();
}

// ---- Transactions ----

TransactionTime GroupCoordinator::transaction_time() const {
  const GroupTime time = now();
  return {time.steady_ms, time.wall_us, may_expire(time.wall_us)};
}

void GroupCoordinator::transact(TransactionRequest request, Done<TransactionGrant> done) {
  assert(phase_ == Phase::kServing);
  const TransactionTicket ticket{next_ticket_++};
  transaction_requests_.emplace(ticket, std::move(done));
  if (pause_.until_ms != 0 && request.kind == TransactionRequest::Kind::kCommit)
    pause_.delayed.emplace_back(ticket, std::move(request));
  else
    transactions_.handle(ticket, std::move(request), transaction_time());
  flush();
}

void GroupCoordinator::pause_commits(std::uint64_t cut, std::shared_ptr<void> waiter) {
  constexpr std::uint64_t kMaxCommitPauseMs = 1'000;
  if (closed_ || phase_ != Phase::kServing) return;
  end_pause();
  pause_ = {.cut = cut,
            .until_ms = loop_.net_loop().now_ms() +
                        loop_.node().config.failure_timeout.scale(kMaxCommitPauseMs),
            .waiter = std::move(waiter)};
  flush();
}

bool GroupCoordinator::resume_commits(std::uint64_t cut) {
  if (closed_ || pause_.cut != cut) return false;
  const bool was_quiet = pause_.commits && pause_.commits == transactions_.completed_commits();
  end_pause();
  return was_quiet;
}

void GroupCoordinator::end_pause() {
  pause_.until_ms = 0;
  pause_.waiter.reset();
  for (auto& [ticket, request] : std::exchange(pause_.delayed, {}))
    transactions_.handle(ticket, std::move(request), transaction_time());
  flush();
}

void GroupCoordinator::write_marker(const TransactionMarker& marker, StatusDone done) {
  assert(phase_ == Phase::kServing);
  table_.end_transaction({marker.producer_id, marker.number}, marker.commit, now());
  journal_.await(GroupJournal::Needs::kCommittedState, std::move(done));
  flush();
}

// The callbacks belong to the journal, so they do not outlive this object.
void GroupCoordinator::flush_transactions() {
  journal_.await_transactions(
      [this](TransactionTicket ticket, Result<TransactionGrant> result) {
        if (auto request = transaction_requests_.extract(ticket))
          request.mapped()(std::move(result));
      },
      [this](const TransactionDecision& decision) { complete(decision); });
  if (transactions_.wants_producer_id()) request_producer_id();
  if (pause_.waiter) pause_.commits = transactions_.completed_commits();
  if (pause_.commits) pause_.waiter.reset();
}

void GroupCoordinator::complete(const TransactionDecision& decision) {
  if (!decision.markers.marker.commit) log_if_timed_out(transactions_, decision.key);
  deliver_markers(
      loop_, decision.markers, alive_,
      [weak = weak_from_this(), key = decision.key, number = decision.markers.marker.number] {
        const auto self = weak.lock();
        if (!self || self->closed_) return;
        self->transactions_.markers_written(key, number, self->transaction_time());
        self->flush();
      });
}

void GroupCoordinator::request_producer_id() {
  if (!ask_for_id_ms_ || loop_.net_loop().now_ms() < *ask_for_id_ms_) return;
  ask_for_id_ms_.reset();
  loop_.node().producer_ids.take(
      [&loop = loop_, weak = weak_from_this()](const Result<ProducerId>& taken) {
        loop.net_loop().post([weak, id = taken.value_or(0)] {
          const auto self = weak.lock();
          if (!self || self->closed_) return;
          const TransactionTime time = self->transaction_time();
          self->ask_for_id_ms_ = id != 0 ? 0 : time.steady_ms + kProducerIdRetryMs;
          if (id != 0) self->transactions_.supply_producer_id(id, time);
          self->flush();
        });
      });
}

// ---- Pending offsets whose marker was lost, here or with their coordinator's log ----

// Offsets are usually pending for milliseconds, so only those that two checks have seen are
// suspect. This query costs the coordinators no write, but its result may be out of date.
void GroupCoordinator::find_lost_markers() {
  std::vector<OffsetTransaction> pending = table_.pending_transactions(), suspects;
  for (const OffsetTransaction transaction : pending) {
    const auto before = std::ranges::lower_bound(pending_before_, transaction.producer, {},
                                                 &OffsetTransaction::producer);
    if (before != pending_before_.end() && *before == transaction) suspects.push_back(transaction);
  }
  pending_before_ = std::move(pending);
  if (suspects.empty()) return;
  const ProducerId only = suspects.size() == 1 ? suspects.front().producer : 0;
  collect_transactions(loop_, {.open_only = true, .producer_id = only}, TransactionScope::kCluster,
                       [weak = weak_from_this(), suspects = std::move(suspects)](
                           const Result<std::vector<StoredTransaction>>& open) {
                         const auto self = weak.lock();
                         if (!self || self->closed_ || !open) return;
                         std::size_t lost = 0;
                         for (const OffsetTransaction suspect : suspects) {
                           if (find_stored(*open, suspect) != nullptr) continue;
                           if (++lost > kMaxLostOffsetMarkersPerCheck) return;
                           self->end_if_marker_is_lost(suspect);
                         }
                       });
}

// A transaction completes only after this log has committed its marker. If the latest state of the
// coordinators owes none and the offsets are still pending, the marker is therefore lost.
void GroupCoordinator::end_if_marker_is_lost(OffsetTransaction suspect) {
  collect_transactions(
      loop_, {.producer_id = suspect.producer}, TransactionScope::kClusterLatest,
      [weak = weak_from_this(), suspect](const Result<std::vector<StoredTransaction>>& known) {
        const auto self = weak.lock();
        if (!self || self->closed_ || !known) return;
        const StoredTransaction* const stored = find_stored(*known, suspect);
        if ((stored != nullptr && is_open(stored->state)) ||
            std::ranges::count(self->table_.pending_transactions(), suspect) == 0)
          return;
        const bool commit = stored != nullptr && stored->state == TransactionState::kCompleteCommit;
        log::warn("ending a transaction whose marker was lost",
                  {{"partition", self->partition_->describe()},
                   {"producer_id", suspect.producer},
                   {"outcome", commit ? "commit" : "abort"}});
        self->table_.end_transaction(suspect, commit, self->now());
        self->flush();
      });
}

// ---- Loading ----

// What an earlier coordinator has appended is either committed or gone before the log is read.
void GroupCoordinator::load_if_possible() {
  const PartitionCore& log = partition_->core();
  if (phase_ != Phase::kWaiting || !partition_->serving() ||
      log.committed_offset() < log.end_offset())
    return;
  phase_ = Phase::kLoading;
  load_from(log.start_offset());
}

void GroupCoordinator::load_from(Offset offset) {
  assert(phase_ == Phase::kLoading);
  if (offset >= partition_->core().end_offset()) return serve();
  partition_->reader().fetch(
      offset, kGroupLoadBytes, [weak = weak_from_this()](Result<batch::Runs> read) {
        const auto self = weak.lock();
        if (!self || self->closed_) return;
        const Result<Offset> next = read ? self->restore(*read) : std::unexpected(read.error());
        if (next) return self->load_from(*next);
        log::error("cannot load Kafka groups; retrying",
                   {{"partition", self->partition_->describe()}, {"error", next.error().message}});
        self->close(next.error());
      });
}

// Returns the offset after the batches.
Result<Offset> GroupCoordinator::restore(const batch::Runs& batches) {
  Result<Offset> next = fail(ErrorCode::kCorrupt, "the log of groups is missing its last records");
  batch::Record record;
  for (const SharedBytes& bytes : batches) {
    const auto header = batch::read_header(bytes.span());
    if (!header) return std::unexpected(header.error());
    next = header->end_offset();
    if (header->lost()) {
      log::error(
          "changes of Kafka groups are lost, because they were corrupt on every replica; "
          "some groups may continue from earlier offsets",
          {{"partition", partition_->describe()}, {"offset", header->base_offset}});
      continue;
    }
    const auto reader = batch::BatchReader::open(bytes.span());
    if (!reader) return std::unexpected(reader.error());
    Status restored = reader->read(0, record);
    if (restored) {
      restored = journal_.restore(
          {reinterpret_cast<const std::uint8_t*>(record.payload.data()), record.payload.size()});
    }
    if (!restored) return std::unexpected(restored.error());
  }
  return next;
}

void GroupCoordinator::serve() {
  phase_ = Phase::kServing;
  ticked_ms_ = loop_.net_loop().now_ms();
  if (table_.bytes() + transactions_.bytes() > 0)
    loaded_until_us_ = partition_->core().last_append_time_us();
  noted_running_us_ = loaded_until_us_.value_or(net::wall_time_us());
  // The first write ends the gap in the log, so it must include the grace period.
  if (check_writable()) note_running(net::wall_time_us());
  follow_topics();
  table_.restart_timers(now());
  transactions_.start(transaction_time());
  flush();
  for (Waiter& waiter : std::exchange(waiters_, {}))
    when_ready(waiter.use, std::move(waiter.ready));
}

// ---- Writing ----

void GroupCoordinator::flush() {
  GroupResults results = table_.take_results();
  for (auto& [ticket, result] : results.joins)
    await(GroupUse::kWrite, std::move(result), std::move(joins_.extract(ticket).mapped()));
  for (auto& [ticket, result] : results.syncs)
    await(GroupUse::kWrite, std::move(result), std::move(syncs_.extract(ticket).mapped()));
  flush_transactions();
  if (!journal_.wants_write() || std::exchange(write_scheduled_, true)) return;
  loop_.net_loop().at_end_of_turn([weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->write();
  });
}

void GroupCoordinator::write() {
  write_scheduled_ = false;
  if (closed_ || !journal_.wants_write()) return;
  write_began_ms_ = loop_.net_loop().now_ms();
  const std::vector<std::string> records = journal_.begin_write(partition_->core().end_offset());
  for (const std::string& record : records) {
    // The members of a large group repeat the same topics.
    batch::BatchBuilder builder(record.size() > 2 * limits::kMiB ? batch::Compression::kZstd
                                                                 : batch::Compression::kNone);
    if (const Status added = builder.add({.payload = record, .time_us = net::wall_time_us()});
        !added)
      return written(added, true);
    partition_->produce_queue().append_internal(
        builder.build({}),
        [weak = weak_from_this(), last = &record == &records.back()](const Status& stored) {
          if (const auto self = weak.lock()) self->written(stored, last);
        });
    if (closed_) return;
  }
}

void GroupCoordinator::written(const Status& stored, bool last) {
  if (closed_) return;
  if (!stored) return close(stored.error());
  if (!last) return;
  assert(journal_.writing());
  if (const auto start = journal_.write_committed()) partition_->advance_start(*start);
  flush();
}

// ---- Time ----

void GroupCoordinator::tick() {
  if (closed_) return;
  const std::uint64_t now_ms = loop_.net_loop().now_ms();
  if (journal_.writing() && now_ms - write_began_ms_ > kGroupWriteTimeoutMs)
    return close(error(ErrorCode::kNotInSync, "its replicas have not confirmed a write in time"));
  if (loop_.draining() && !journal_.writing() && !journal_.wants_write())
    return close(error(ErrorCode::kShuttingDown, "the node is shutting down"));
  if (pause_.until_ms != 0 && now_ms >= pause_.until_ms) end_pause();
  if (phase_ == Phase::kServing) return run_timers();
  while (!waiters_.empty() && waiters_.front().until_ms <= now_ms) {
    Ready ready = std::move(waiters_.front().ready);
    waiters_.pop_front();
    // Clients stay with a coordinator that is loading. A main that is cut off never starts to load,
    // so its clients must look up the coordinator again.
    ready(std::unexpected(
        phase_ == Phase::kLoading
            ? error(ErrorCode::kOverloaded, "it is loading its groups")
            : error(ErrorCode::kNotMain, "its replicas have not confirmed it as the main")));
  }
  load_if_possible();
}

void GroupCoordinator::run_timers() {
  const GroupTime time = now();
  const bool loop_stalled =
      time.steady_ms - std::exchange(ticked_ms_, time.steady_ms) > kGroupStallMs;
  const bool write_stalls = journal_.writing() && time.steady_ms - write_began_ms_ > kGroupStallMs;
  transactions_.expire_waiters(transaction_time());
  follow_topics();
  report_usage(time);
  if (loop_stalled || write_stalls || !check_writable()) {
    timers_suspended_ = true;
    return flush();
  }
  if (std::exchange(timers_suspended_, false)) table_.restart_timers(time);
  table_.tick(time);
  note_running(time.wall_us);
  transactions_.tick(transaction_time());
  expire(time);
  flush();
  if (time.steady_ms >= next_marker_check_ms_) {
    next_marker_check_ms_ = time.steady_ms + kOffsetMarkerCheckMs;
    find_lost_markers();
  }
}

// ---- The end ----

void GroupCoordinator::close(const Error& reason) {
  if (closed_) return;
  closed_ = reason;
  alive_.reset();
  pause_ = {};
  loop_.node().limit_monitor.report(LimitMonitor::Source::kCoordinator, partition_->index(), {});
  closed_ms_ = loop_.net_loop().now_ms();
  journal_.fail(
      {ErrorCode::kTimedOut, "the request may or may not have taken effect: " + reason.message});
  for (Waiter& waiter : std::exchange(waiters_, {})) waiter.ready(std::unexpected(reason));
  for (auto& [ticket, done] : std::exchange(joins_, {})) done(std::unexpected(reason));
  for (auto& [ticket, done] : std::exchange(syncs_, {})) done(std::unexpected(reason));
  for (auto& [ticket, done] : std::exchange(transaction_requests_, {}))
    done(std::unexpected(reason));
}

bool GroupCoordinator::is_replaceable() const {
  return closed_ && loop_.net_loop().now_ms() - closed_ms_ >= kGroupReloadAfterMs;
}

}  // namespace andyx::server
