#include "server/broker/subscription/subscription.h"

#include <algorithm>
#include <cassert>
#include <iterator>
#include <map>
#include <span>

#include "frame_generated.h"
#include "protocol/base/kafka_group_name.h"
#include "protocol/batch/batch_slice.h"
#include "server/base/log.h"
#include "server/broker/memory/memory_governor.h"
#include "server/broker/subscription/partition_outputs.h"
#include "server/broker/subscription/queued_answer.h"
#include "server/broker/subscription/subscribed_log.h"
#include "server/core/base/redrive_producer.h"
#include "server/core/batch/gaps_and_markers.h"
#include "server/core/batch/open_batch.h"
#include "server/core/cluster/problem_kinds.h"
#include "server/core/metadata/subscription_rules.h"
#include "server/core/subscription/credit.h"

namespace andyx::server {
namespace {

constexpr std::uint64_t kSayExpiredEveryMs = 3'600'000;

KeyOrder::Mode key_mode_of(const SubscriptionRecord& record) {
  if (is_share_group(record.name)) return KeyOrder::Mode::kExclusive;
  return record.delivery.queue ? KeyOrder::Mode::kQueue : KeyOrder::Mode::kSticky;
}

SubscriptionCore new_core_of(const SubscriptionRecord& record, const SubscribedLog& partition) {
  const Config& config = partition.loop().node().config;
  QueueLimits queue_limits = config.queue_limits;
  queue_limits.lease_ms = config.failure_timeout.ms;
  return {record.id,          record.type,  record.mode,
          record.key_ordered, queue_limits, key_mode_of(record)};
}

}  // namespace

Subscription::Subscription(SubscribedLog& partition,
                           std::shared_ptr<const SubscriptionRecord> record)
    : partition_(partition),
      record_(std::move(record)),
      core_(new_core_of(*record_, partition_)),
      dead_letters_(partition_, *record_, core_,
                    [this] {
                      note_changes();
                      pump_later();
                    }),
      pulled_(is_share_group(record_->name)) {
  apply_policy();
}

Subscription::~Subscription() { partition_.subscriptions().set_flowing(*this, false); }

SubscriptionCore& Subscription::core() {
  if (started_) core_.committed(end_offset());
  return core_;
}

void Subscription::update(std::shared_ptr<const SubscriptionRecord> record) {
  if (record == record_) return;
  const bool same_type = is_same_type(*record, *record_);
  if (same_type && record->delivery == record_->delivery) return;
  const std::int64_t old_age_ms = record_->delivery.max_age_ms,
                     age_ms = record->delivery.max_age_ms;
  record_ = std::move(record);
  leave_rate_line();
  // The consumers would drop their prefetched messages at the previous age.
  if (!pulled_ && old_age_ms > 0 && (age_ms == 0 || age_ms > old_age_ms)) {
    while (!streams_.empty())
      restart_stream(streams_.begin()->first,
                     "the maximum age of subscription " + record_->name + " was raised");
    note_changes();
    check_drains();
  }
  if (!started_) {
    core_ = new_core_of(*record_, partition_);
  } else if (!same_type) {
    rebuild_core(record_->key_ordered);
  }
  apply_policy();
  watch_idleness();
  pump_later();
}

void Subscription::rebuild_core(bool key_ordered) {
  end_all_streams({ErrorCode::kStaleAttach,
                   "the type or mode of subscription " + record_->name + " was changed"});
  check_drains();
  core().change_type(record_->type, record_->mode, key_ordered, now(), key_mode_of(*record_));
  read_ahead_ = {};
  partition_.subscriptions().count_delayed();
  note_changes();
}

// The core needs no copy of the filter.
void Subscription::apply_policy() {
  const DeliveryPolicy& policy = record_->delivery;
  core_.set_policy({.queue = policy.queue,
                    .ack_timeout_ms = policy.ack_timeout_ms,
                    .backoff_ms = policy.backoff_ms,
                    .max_backoff_ms = policy.max_backoff_ms,
                    .max_deliveries = policy.max_deliveries,
                    .max_unconfirmed_acks = policy.max_unconfirmed_acks,
                    .dead_letter_expired = policy.dead_letter_expired,
                    .paused_until_us = policy.paused_until_us});
  core_.set_cancelled(partition_.subscriptions().cancellations().core().cancelled());
  filter_position_ = 0;
  drop_expiry_times();
}

void Subscription::streams_changed() {
  partition_.subscriptions().set_flowing(*this, !streams_.empty());
  if (streams_.empty()) drop_filter();
}

// A share group can be configured to read the messages of open transactions.
Offset Subscription::end_offset() const {
  return pulled_ ? partition_.core().committed_offset() : partition_.core().stable_offset();
}

Now Subscription::now() const {
  return {net::wall_time_us(), static_cast<TimeUs>(partition_.loop().net_loop().now_ms()) * 1'000};
}

// ---- Its start ----

void Subscription::recovered() {
  started_ = true;
  core_.open(partition_.core().start_offset(), end_offset(), now());
  expired_reported_ = core_.expired();
  become_ready({});
  watch_idleness(kReconnectGraceMs);
  pump_later();  // what a restart has left: delays, a round of dead letters
}

void Subscription::start_at(Offset offset) {
  started_ = true;
  core_.create(offset, partition_.due_index().removed_to());
  core_.open(partition_.core().start_offset(), end_offset(), now());
  make_start_durable();
}

void Subscription::make_start_durable() {
  partition_.cursor_log().changed(core_.id(),
                                  [this, alive = std::weak_ptr(alive_)](Status durable) {
                                    if (!alive.expired()) become_ready(std::move(durable));
                                  });
}

void Subscription::start_failed(const Error& error) { become_ready(std::unexpected(error)); }

void Subscription::become_ready(Status status) {
  ready_ = status.has_value();
  if (ready_) durable_due_cursor_ = core_.due_cursor();
  if (ready_ && (expiring_end() > 0 || core_.stats().cancelled > 0)) pump_later();  // for sweep()
  watch_idleness();
  start_failed_ = !ready_;
  if (start_failed_) await_replicas_if_needed();
  for (auto& waiting : std::exchange(when_ready_, {})) waiting(status);
}

void Subscription::when_ready(std::move_only_function<void(Status)> ready) {
  if (ready_) return ready({});
  when_ready_.push_back(std::move(ready));
  if (!std::exchange(start_failed_, false)) return;
  if (started_) {
    make_start_durable();
  } else {
    partition_.subscriptions().start(*this);
  }
}

// ---- Streams ----

void Subscription::open_stream(StreamKey key, std::shared_ptr<SessionEvents> to,
                               SubscriptionCore::StreamOptions options, const Claims& claims,
                               Done<StreamOpened> done) {
  StreamId id = next_stream_id_++;
  auto attached = core().attach(id, options, now(), claims.jobs);
  if (!attached) return done(std::unexpected(attached.error()));
  for (const StreamId ended : attached->ended) {
    // A stream with a session is replaced only by another one of that session.
    const auto found = streams_.find(ended);
    end_stream(ended, found != streams_.end() && found->second.has_session
                          ? restart_reason(found->second, "the consumer has opened another stream")
                          : Error{ErrorCode::kStaleAttach,
                                  "another consumer has taken over subscription " + record_->name});
  }
  const bool hurries =
      attached->ack_timeout_us > 0 || record_->type == protocol::SubscriptionType::failover;
  streams_.emplace(id, Stream{.key = key,
                              .to = std::move(to),
                              .hurries = hurries,
                              .has_session = attached->takes_claims,
                              .is_worker = options.worker});
  stream_ids_[key] = id;
  ack_timeout_ms_ = attached->ack_timeout_us / 1'000;
  streams_changed();
  note_changes();
  std::ranges::copy(claims.unreadable, std::back_inserter(attached->lost_claims));
  std::ranges::copy(claims.invalid, std::back_inserter(attached->invalid_claims));
  done(StreamOpened{attached->floor, attached->committed, attached->pipelined,
                    static_cast<std::uint32_t>(attached->ack_timeout_us / 1'000),
                    attached->max_unconfirmed_acks, attached->takes_claims,
                    std::move(attached->lost_claims), std::move(attached->finished_claims),
                    std::move(attached->invalid_claims), attached->lock_limit_ms});
  tell_taken_back();
  // The application may still be reading a batch of an earlier stream.
  if (const auto opened = streams_.find(id); flow_.was_paused && opened != streams_.end())
    opened->second.to->pause_changed(key.stream, true);
  pump_later();
}

StreamId Subscription::find_stream(StreamKey key) const {
  auto found = stream_ids_.find(key);
  return found == stream_ids_.end() ? 0 : found->second;
}

void Subscription::close_stream(StreamKey key,
                                const std::optional<std::vector<OffsetRange>>& in_hand) {
  auto found = stream_ids_.find(key);
  if (found == stream_ids_.end()) return;
  if (in_hand)
    core_.close(found->second, *in_hand, now());
  else if (pulled_)
    core_.abandon(found->second, now());
  else if (streams_.at(found->second).is_worker || partition_.loop().node().stopping)
    core_.suspend(found->second, now());
  else
    core_.detach(found->second, now());
  pulling_.remove(found->second);
  streams_.erase(found->second);
  stream_ids_.erase(found);
  streams_changed();
  if (streams_.empty()) read_ahead_ = {};
  check_drains();
  note_changes();
  pump_later();
}

// The core has let go of it already.
void Subscription::end_stream(StreamId id, const Error& reason) {
  auto found = streams_.find(id);
  if (found == streams_.end()) return;
  const Stream ended = std::move(found->second);
  streams_.erase(found);
  stream_ids_.erase(ended.key);
  streams_changed();
  if (!queued_.empty()) pump_later();  // to fail its queued answers
  if (ended.to) ended.to->stream_ended(ended.key.stream, reason);
  if (!ended.acquisition) return;
  pulling_.remove(id);
  ended.acquisition->end(ended.part, std::unexpected(reason));
}

// A client keeps its acknowledgements and claims after kNotMain, but not after kStaleAttach.
Error Subscription::restart_reason(const Stream& stream, std::string message) {
  return {stream.has_session ? ErrorCode::kNotMain : ErrorCode::kStaleAttach, std::move(message)};
}

// Makes the consumer open the stream again. It does not count as a failure of any message.
void Subscription::restart_stream(StreamId id, std::string message) {
  const Stream& stream = streams_.at(id);
  if (stream.has_session)
    core_.suspend(id, now());
  else
    core_.close(id, {}, now());
  end_stream(id, restart_reason(stream, std::move(message)));
}

void Subscription::end_all_streams(const Error& reason) {
  while (!streams_.empty()) {
    StreamId id = streams_.begin()->first;
    core_.suspend(id, now());
    end_stream(id, reason);
  }
}

void Subscription::end(const Error& reason) {
  end_all_streams(reason);
  apply_queued_answers();  // They fail, because their streams have ended.
  leave_rate_line();
  for (StatusDone& done : std::exchange(postponed_, {})) done(std::unexpected(reason));
  for (auto& waiting : std::exchange(when_ready_, {})) waiting(std::unexpected(reason));
  for (Drain& drain : std::exchange(drains_, {})) drain.drained();
}

void Subscription::revoke(std::uint64_t attach_epoch, std::move_only_function<void()> drained) {
  core_.revoke(attach_epoch);
  const std::uint64_t until_ms = partition_.loop().net_loop().now_ms() + limits::kDrainTimeoutMs;
  drains_.push_back({attach_epoch, until_ms, std::move(drained)});
  check_drains();
  arm();
}

void Subscription::credit(StreamKey key, std::uint64_t bytes, std::uint64_t messages, bool paused) {
  StreamId id = find_stream(key);
  if (id == 0) return;  // it has just been closed
  if (paused) core_.ack_limit_reached(id, now());
  if (auto added = core_.credit(id, bytes, messages, now()); !added) {
    core_.detach(id, now());
    end_stream(id, added.error());
    note_changes();
  }
  pump_later();
}

void Subscription::answer(StreamKey key, protocol::AnswerKind kind,
                          std::span<const OffsetRange> ranges, std::uint64_t delay_ms,
                          StatusDone done, std::string_view reason) {
  StreamId id = find_stream(key);
  if (id == 0) return done(stream_not_open());
  if (queued_.empty() || kind == protocol::AnswerKind::extend || !has_queued_answer(id))
    return apply_answer(id, kind, ranges, delay_ms, std::move(done), reason);
  queued_.push_back(
      std::make_shared<QueuedAnswer>(QueuedAnswer{.stream = id,
                                                  .kind = kind,
                                                  .ranges = {ranges.begin(), ranges.end()},
                                                  .delay_ms = delay_ms,
                                                  .reason = std::string(reason),
                                                  .done = std::move(done),
                                                  .verdict = Status{}}));
}

std::unexpected<Error> Subscription::stream_not_open() const {
  return fail(ErrorCode::kUnknownStream, partition_.describe() + ": the stream is not open");
}

void Subscription::apply_answer(StreamId id, protocol::AnswerKind kind,
                                std::span<const OffsetRange> ranges, std::uint64_t delay_ms,
                                StatusDone done, std::string_view reason) {
  const std::uint64_t expired_before = core_.ttl_expired();
  if (auto answered = core_.answer(id, kind, ranges, delay_ms * 1'000, now(), reason); !answered)
    return done(answered);
  if (const std::uint64_t messages = core_.ttl_expired() - expired_before; messages > 0)
    partition_.loop().topic_counters().of(partition_.topic_id(), record_->id).ttl_expired +=
        messages;
  // Clients also extend a message when the application gets it, which happens with each retry.
  const bool extends_first_attempt =
      kind == protocol::AnswerKind::extend &&
      core_.run_at({.from = core_.oldest_unanswered()}).failures == 0;
  if ((extends_first_attempt || delay_ms > problems::kConsumerStalled.limits.waiting_ms) &&
      !ranges.empty() && ranges.front().first <= core_.oldest_unanswered())
    expect_wait(delay_ms + ack_timeout_ms_);
  if (kind == protocol::AnswerKind::extend)
    return may_grant_locks() ? done({}) : prove_main(std::move(done));
  tell_taken_back();
  if (await_replicas_if_needed()) {
    streams_.at(id).unconfirmed = true;
    core_.pause(id, true);
  } else if (kind == protocol::AnswerKind::unacknowledge ||
             kind == protocol::AnswerKind::give_back) {
    done = postponing_failure(std::move(done));
  }
  partition_.cursor_log().changed(core_.id(), std::move(done));
  await_commit(core_.take_commit_ticket());
  check_drains();
  pump_later();
}

void Subscription::acknowledge(std::span<const OffsetRange> ranges, StatusDone done) {
  for (const OffsetRange& range : ranges) core().acknowledge(range);
  partition_.cursor_log().changed(core_.id(), std::move(done));
}

std::shared_ptr<void> Subscription::lock() {
  if (!lock_.expired() || !streams_.empty()) return nullptr;
  std::shared_ptr<void> token = std::make_shared<bool>();
  lock_ = token;
  return token;
}

void Subscription::reset(Offset to, StatusDone done) {
  if (Status may = partition_.cursor_log().may_confirm(); !may) return done(std::move(may));
  auto ended = core().reset(to);
  if (!ended) return done(std::unexpected(ended.error()));
  for (StreamId id : *ended)
    end_stream(id, {.code = ErrorCode::kStaleAttach,
                    .message = "subscription " + record_->name + " was reset",
                    .specific_remedy = "Subscribe again to continue from the new position."});
  read_ahead_ = {};
  lag_search_ = LagSearch();
  drop_expiry_times();
  pump_later();
  partition_.subscriptions().count_delayed();
  check_drains();
  partition_.cursor_log().changed(core_.id(), std::move(done));
}

void Subscription::note_changes() {
  if (core_.has_change()) partition_.cursor_log().changed(core_.id(), nullptr);
  await_commit(core_.take_commit_ticket());
}

void Subscription::await_commit(std::uint64_t ticket) {
  if (ticket == 0) return;
  partition_.cursor_log().changed(
      core_.id(), [this, ticket, alive = std::weak_ptr(alive_)](const Status& durable) {
        if (alive.expired()) return;
        core_.report_commit(ticket, durable.has_value());
        if (!durable) later([this, ticket] { await_commit(ticket); });
        pump_later();
      });
}

void Subscription::committed(Offset stable) {
  core_.committed(pulled_ ? end_offset() : stable);
  pump_later();
}

void Subscription::lose(Offset first, Offset last) {
  if (!started_) return;
  core().lose(first, last);
  check_drains();
  note_changes();
  pump_later();
}

void Subscription::log_start_advanced(Offset start, bool asked) {
  if (!started_) return;
  for (const OffsetRange& range : partition_.reader().skipped().below(start))
    core().acknowledge(range);
  core().log_start_advanced(start);
  purged_ = asked;
  report_expired("retention deleted messages that a subscription had not acknowledged",
                 "Let the consumers catch up, or increase the topic's hard or size retention.",
                 expired_logged_ms_);
  partition_.subscriptions().log_start_advanced(start);
  read_ahead_ = {};
  note_changes();
  pump_later();
}

void Subscription::delayed_counted() {
  // Without consumers, nothing else would notice a new message, which would hold back tiering.
  if (ready_ && streams_.empty()) arm();
  if (!started_ || core_.expired() == expired_reported_) return;
  report_expired(
      "retention deleted delayed messages before they were delivered",
      "Set the topic's hard and size retention so that they keep messages for longer than the "
      "longest delay.",
      delayed_expired_logged_ms_);
  note_changes();
}

// Reports the messages that have expired since the last report, unless a purge deleted them.
void Subscription::report_expired(std::string_view event, std::string_view remedy,
                                  std::uint64_t& logged_ms) {
  const std::uint64_t messages = core_.expired() - expired_reported_;
  expired_reported_ = core_.expired();
  if (messages == 0 || purged_) return;
  partition_.cursor_log().add_retention_loss(messages, record_->name);
  partition_.loop().topic_counters().of(partition_.topic_id(), record_->id).expired += messages;
  const std::uint64_t now_ms = partition_.loop().net_loop().now_ms();
  if (logged_ms != 0 && now_ms - logged_ms < kSayExpiredEveryMs) return;
  logged_ms = now_ms;
  log::warn(event, {{"partition", partition_.describe()},
                    {"subscription", record_->name},
                    {"messages", messages},
                    {"remedy", remedy}});
}

// ---- Waiting for replicas ----
// While the internal log cannot confirm changes, acknowledgements are applied in memory and fail
// with kNotInSync, which clients retry. A stream gets no more messages after such a failure. Ack
// timeouts are suspended, or an outage would turn processed messages into dead letters.

// Returns true if changes cannot be confirmed now.
bool Subscription::await_replicas_if_needed() {
  if (partition_.cursor_log().may_confirm()) return false;
  if (!std::exchange(awaits_replicas_, true)) later([this] { poll_replicas(false); });
  return true;
}

// Resumes at the second successful check, so that the clients' retries arrive before a redelivery.
void Subscription::poll_replicas(bool could_confirm) {
  const bool can_confirm = partition_.cursor_log().may_confirm().has_value();
  if (!can_confirm || !could_confirm)
    return later([this, can_confirm] { poll_replicas(can_confirm); });
  awaits_replicas_ = false;
  for (auto& [id, stream] : streams_) {
    if (std::exchange(stream.unconfirmed, false)) core_.pause(id, stream.paused);
  }
  for (StatusDone& done : std::exchange(postponed_, {}))
    partition_.cursor_log().changed(core_.id(), postponing_failure(std::move(done)));
  if (start_failed_) when_ready([](const Status&) {});
}

// Makes a nack wait for missing replicas instead of failing. Its message may have been redelivered
// by then, and a retry would count as a second failure.
StatusDone Subscription::postponing_failure(StatusDone done) {
  return [this, alive = std::weak_ptr(alive_), done = std::move(done)](Status durable) mutable {
    if (durable || alive.expired() || !await_replicas_if_needed()) return done(std::move(durable));
    postponed_.push_back(std::move(done));
  };
}

std::string_view Subscription::blocked() {
  if (awaits_replicas_) return "waiting for enough in-sync replicas";
  if (PartitionOutputs* outputs = partition_.outputs_if_used();
      outputs != nullptr && (outputs->core().pending_bytes(record_->id) > 0 || !queued_.empty()) &&
      outputs->core().is_blocked(record_->id))
    return "waiting for outputs to be written";
  if (is_paused()) return "the subscription is paused";
  if (!expired_.ranges.empty() && !partition_.loop().node().clock.is_trusted)
    return "waiting for the clock to be confirmed";
  if (const std::string_view reason = blocked_by_rate(); !reason.empty()) return reason;
  const TieredReads& tiered = partition_.reader().tiered();
  const bool waits_for_store =
      !partition_.location().remote().empty() &&
      (tiered.is_unreadable(core().next_fresh()) || tiered.is_unreadable(core().stats().floor));
  return waits_for_store ? kWaitsForObjectStore : core().blocked();
}

// While replicas are missing, nothing is confirmed, and a higher limit would not help.
AckLimit Subscription::paused_at() const {
  return awaits_replicas_ ? AckLimit{} : core_.paused_at(now());
}

// ---- Lag ----

namespace {

// The first batch is enough unless it holds delayed messages. Larger reads skip those not due.
constexpr int kMaxLagReads = 8;
constexpr std::size_t kLagReadBytes = 1 * limits::kMiB;

}  // namespace

void Subscription::find_lag_start(std::function<void(LagStart)> found) {
  if (!started_ || core().stats().lag == 0) return;
  const Offset oldest = core_.oldest_unanswered();
  const bool resume = lag_search_.can_resume(oldest, net::wall_time_us()) && lag_search_.next();
  search_lag(resume ? lag_search_ : LagSearch(oldest), 0, std::move(found));
}

void Subscription::search_lag(LagSearch search, int reads, std::function<void(LagStart)> found) {
  if (!search.next() || reads == kMaxLagReads) {
    if (const auto start = search.result()) found(*start);
    return;
  }
  partition_.reader().peek(*search.next(), reads == 0 || search.found() ? 1 : kLagReadBytes,
                           [this, alive = std::weak_ptr(alive_), search, reads,
                            found = std::move(found)](Result<batch::Runs> batches) mutable {
                             if (alive.expired() || !batches) return;
                             const TimeUs now_us = net::wall_time_us();
                             for (const SharedBytes& batch : *batches) {
                               search.read(batch.span(), core(), now_us);
                               partition_.subscriptions().note_stored_batch(batch);
                             }
                             if (!search.found()) lag_search_ = search;
                             search_lag(search, reads + 1, std::move(found));
                           });
}

// ---- Delivering: the batches that the core wants, divided among the streams ----

namespace {

constexpr std::size_t kPumpBytes = 1 * limits::kMiB;  // in one turn of the loop
constexpr std::size_t kTakeBytes = 4 * limits::kKiB;  // what a batch counts for at least
constexpr std::size_t kSmallFrameBytes = 256 * limits::kKiB;
// Returns whether to send `messages` of a batch as `pieces` new batches. Delayed messages that
// become due one by one would otherwise send their whole batch again and again.
bool is_worth_slicing(const batch::Header& header, std::uint64_t messages, std::size_t pieces) {
  constexpr std::size_t kPieceBytes = 128;  // the header and record table of a piece
  if (pieces == 1) return 2 * messages <= header.count;
  return 2 * (messages * header.body_bytes / header.count + pieces * kPieceBytes) <=
         header.size_bytes;
}

constexpr std::size_t kReadAheadBytes = 1 * limits::kMiB;

}  // namespace

void Subscription::pump_later() {
  if (std::exchange(pump_scheduled_, true)) return;
  partition_.loop().net_loop().at_end_of_turn([this, alive = std::weak_ptr(alive_)] {
    if (alive.expired()) return;
    pump_scheduled_ = false;
    pump();
  });
}

void Subscription::resume() {
  for (StreamId id : std::exchange(paused_, {})) {
    auto found = streams_.find(id);
    if (found == streams_.end()) continue;
    if (found->second.to->gate.open_or_wait()) {
      found->second.paused = false;
      core_.pause(id, found->second.unconfirmed);
    } else {
      paused_.push_back(id);
    }
  }
  pump_later();
}

void Subscription::pump() {
  if (!ready_) return;
  if (!queued_.empty()) apply_queued_answers();
  if (partition_.outputs_if_used() != nullptr) check_drains();
  follow_pause();
  const bool waits = flow_.was_paused || flow_.waits || has_full_outbox() || awaits_key_outputs();
  // The sweep goes first, or delivery could replace the batch that was read for it.
  const bool is_swept = sweep();
  const bool finished = (waits || (pulled_ ? serve_pulls() : push())) && is_swept;
  if (!finished) {  // others on this loop have their turn
    partition_.loop().net_loop().post([this, alive = std::weak_ptr(alive_)] {
      if (!alive.expired()) pump();
    });
  }
  const bool is_idle = streams_.empty() || flow_.was_paused;
  if (block_turn_.is_held()) block_turn_.reach(is_idle ? kNoOffset : core_.next_fresh());
  // If no consumer can take the rest now, it is cheaper to read it again than to hold it, unless it
  // had to be downloaded.
  const bool holds_memory = read_ahead_[0].memory.bytes() + read_ahead_[1].memory.bytes() > 0;
  if (holds_memory && finished && !block_turn_.is_held() &&
      (is_idle || (!flow_.keeps_batch && partition_.loop().node().governor->limits_read_ahead())))
    read_ahead_ = {};
  if (is_idle) open_batches_.reset();
  if (open_batches_) trim_open_batches();
  flush_all();
  end_outdated();
  mature();
  dead_letters_.work(alive_);
  note_changes();
  watch_progress();
  arm();
}

// Returns false if it has used up the budget of this turn.
bool Subscription::push() {
  const Now present = now();
  std::size_t sent = 0;
  SharedBytes batch;
  while (auto want = core_.next_want(present)) {
    if (sent >= kPumpBytes) {
      core_.fetch_failed(*want);
      return false;
    }
    if (sent == 0 && await_proof()) {
      core_.fetch_failed(*want);
      break;
    }
    if (!find_batch(*want, batch))
      fetch(*want);
    else if (!await_filter(*want, batch))
      sent += std::max(kTakeBytes, deliver(*want, batch));
    if (flow_.waits) break;
  }
  return true;
}

bool Subscription::find_batch(const SubscriptionCore::Want& want, SharedBytes& batch) {
  PartitionReader& reader = partition_.reader();
  if (const CachedBatch* cached = reader.cached(want.from)) {
    if (view_ == LogView::kCommitted || is_native_batch(cached->bytes))
      batch = cached->bytes;
    else
      batch = view_ == LogView::kNative ? reader.cached_native(want.from)
                                        : reader.cached_visible(want.from);
    if (!batch.empty()) return true;
  }
  ReadAhead& ahead = read_ahead_[want.redelivery];
  // The next jobs of different keys are not in ascending order.
  if (want.redelivery && !ahead.batches.empty() && want.from < ahead.from)
    ahead.next = ahead.batches.begin();
  ahead.from = want.from;
  for (; ahead.next != batch::Runs::end(); ++ahead.next) {
    const SharedBytes& found = *ahead.next;
    if (want.from >= batch::end_offset_of(found)) continue;
    if (want.from < batch::base_offset_of(found)) break;
    batch.assign(found, 0, found.size());
    return true;
  }
  if (const auto open = find_open_batch(want.from)) {
    batch = open->stored();
    return true;
  }
  ahead = {};
  return false;
}

// Settles a batch that has no messages for this subscription, and returns false for any other.
bool Subscription::pass_over(const SubscriptionCore::Want& want, const batch::Header& header) {
  if (header.records() > 0 && !is_for_other_subscription(header.producer_id, record_->id))
    return false;
  core_.fetch_failed(want);  // nothing is wanted of it any more
  OffsetRange range{header.base_offset, header.last_offset()};
  if (pulled_) range = unlocked_range(want, range.last);
  if (header.lost())
    core_.lose(range.first, range.last);
  else if (header.records() == 0 &&
           range.first < partition_.replicated_log(false).copy().marks.reach)
    core_.pass_compacted(range);
  else if (batch::covers_delays(header))
    core_.acknowledge(range);
  else
    core_.pass_undelayed(range);
  return true;
}

std::size_t Subscription::deliver(const SubscriptionCore::Want& want, const SharedBytes& batch) {
  auto header = batch::read_header(batch.span());
  assert(header && header->base_offset <= want.from && want.from < header->end_offset());
  if (pass_over(want, *header)) return 0;
  SubscriptionCore::Batch offered{.base_offset = header->base_offset,
                                  .count = header->count,
                                  .size_bytes = header->size_bytes,
                                  .bytes = batch.span(),
                                  .delayed = (header->flags & batch::kFlagDeliverAt) != 0};
  if (filter_out(want, offered)) return 0;
  if (has_rate_limit() && !limit_to_rate(want, offered)) {
    core_.fetch_failed(want);
    return 0;
  }
  taken_.clear();
  const std::uint64_t messages = core_.take(want, offered, now(), taken_).messages;
  if (has_rate_limit()) spend_rate(messages);
  const std::size_t first = filled_.size();
  for (const auto& taken : taken_) {
    Stream& stream = streams_.at(taken.stream);
    if (stream.out.messages == 0) {
      if (!stream.out.takes(taken.first, batch.size())) flush(taken.stream, stream);
      filled_.push_back(taken.stream);
    }
    stream.out.add(taken);
  }
  if (expiring_) add_expiries(want, batch, *header);
  std::size_t bytes = 0;
  for (std::size_t i = first; i < filled_.size(); ++i) {
    const StreamId id = filled_[i];
    Stream& stream = streams_.at(id);
    const std::size_t before = stream.out.bytes;
    if (auto handed = hand_over(stream, *header, batch); !handed) {
      stream.out = {};
      core_.detach(id, now());
      end_stream(id, handed.error());
      continue;
    }
    bytes += stream.out.bytes - before;
    const bool small_frames = stream.hurries || stream.to->gate.counted;
    if (small_frames && stream.out.bytes >= kSmallFrameBytes) flush(id, stream);
  }
  return bytes;
}

// The stream's share of a batch that has been divided: the whole batch, or only its ranges if they
// are a small part of it.
Status Subscription::hand_over(Stream& stream, const batch::Header& header,
                               const SharedBytes& batch) {
  const TimeUs took_us = net::wall_time_us() - header.append_time_us;
  partition_.loop().counters().delivered.add(
      static_cast<std::uint64_t>(std::max<TimeUs>(took_us, 0)));
  TopicCounters& counters = partition_.loop().topic_counters();
  counters.of(partition_.topic_id(), record_->id).recent.latency.add(took_us);
  Outgoing& out = stream.out;
  const std::uint64_t messages = std::exchange(out.messages, 0);
  out.charged_bytes += credit_charge(header.size_bytes, header.count, messages);
  const auto ranges = std::span(out.ranges).subspan(out.first_range);
  if (!is_worth_slicing(header, messages, ranges.size())) {
    out.add_batch(batch);
    return {};
  }
  const auto reader = batch::BatchReader::open(batch.span());
  if (!reader) return std::unexpected(reader.error());
  for (const protocol::OffsetRange& range : ranges) {
    auto slice =
        batch::slice_batch(*reader, static_cast<std::uint32_t>(range.first() - header.base_offset),
                           static_cast<std::uint32_t>(range.last() - range.first() + 1));
    if (!slice) return std::unexpected(slice.error());
    out.add_batch(*slice);
  }
  return {};
}

void Subscription::flush(StreamId id, Stream& stream) {
  Outgoing& out = stream.out;
  if (out.batches.empty()) return;
  TrafficCounts sent{.bytes_out = out.bytes};
  for (const protocol::OffsetRange& range : out.ranges)
    sent.messages_out += range.last() - range.first() + 1;
  partition_.traffic().add_out(sent.bytes_out);
  TopicCounts& counts = partition_.loop().topic_counters().of(partition_.topic_id());
  counts.traffic += sent;
  SubscriptionCounts& own = counts.subscriptions[record_->id];
  own.redelivered += out.redeliveries.size();
  own.recent.messages += sent.messages_out;
  own.recent.bytes += sent.bytes_out;
  Outgoing frame = std::exchange(out, {});
  out.expected_ranges = frame.ranges.size();
  stream.to->deliver(stream.key.stream, std::move(frame));
  if (stream.paused || stream.to->gate.open_or_wait()) return;
  stream.paused = true;
  core_.pause(id, true);
  paused_.push_back(id);
}

// Before anything else that their consumers may be told of these messages.
void Subscription::tell_taken_back() {
  notify(SessionEvents::Withdrawal::kLost, core_.lost_locks());
  notify(SessionEvents::Withdrawal::kFinished, core_.finished_elsewhere());
  notify(SessionEvents::Withdrawal::kTakenBack, core_.taken_back());
}

void Subscription::notify(SessionEvents::Withdrawal why,
                          std::span<const SubscriptionCore::TakenBack> withdrawn) {
  std::map<StreamId, std::vector<protocol::OffsetRange>> all;
  for (const SubscriptionCore::TakenBack& one : withdrawn)
    all[one.stream].emplace_back(one.range.first, one.range.last);
  for (const auto& [id, ranges] : all) {
    const auto found = streams_.find(id);
    if (found == streams_.end() || !found->second.to) continue;
    for (std::span rest(ranges); !rest.empty();) {
      const auto some = rest.first(std::min<std::size_t>(rest.size(), limits::kMaxRangesPerAnswer));
      found->second.to->withdrawn(found->second.key.stream, why, some);
      rest = rest.subspan(some.size());
    }
  }
}

void Subscription::flush_all() {
  for (StreamId id : filled_) {
    auto found = streams_.find(id);
    if (found != streams_.end()) flush(id, found->second);
  }
  filled_.clear();
}

void Subscription::await_block_turn(const SubscriptionCore::Want& want) {
  const auto granted = [this, want] {
    if (!streams_.empty() || is_sweeping(want)) return fetch(want);
    block_turn_.release();
    core_.fetch_failed(want);
  };
  const std::uint64_t consumer = streams_.empty() ? 0 : streams_.begin()->second.key.connection;
  block_turn_.request(partition_, consumer, granted, [this] { pump_later(); });
}

void Subscription::fetch(const SubscriptionCore::Want& want) {
  if (!want.redelivery && !block_turn_.may_read(partition_, want.from))
    return await_block_turn(want);
  // Due jobs and retries are usually scattered, so their reads grow only while they are sequential.
  const bool is_sequential = want.from >= redelivery_read_.end &&
                             want.from - redelivery_read_.end < redelivery_read_.reach;
  const bool is_tiered =
      !partition_.location().remote().empty() && want.from < partition_.location().local_start();
  const std::size_t max_bytes = !want.redelivery || is_tiered ? kReadAheadBytes
                                : is_sequential
                                    ? std::min(2 * redelivery_read_.bytes, kReadAheadBytes)
                                    : 1;
  partition_.reader().fetch(
      want.from, max_bytes,
      [this, alive = std::weak_ptr(alive_), want, view = view_](Result<batch::Runs> read) {
        if (alive.expired()) return;
        if (view == view_) return fetched(want, std::move(read));
        core_.fetch_failed(want);
        pump_later();
      },
      view_);
}

void Subscription::note_redelivery_read(Offset from, const batch::Runs& batches) {
  constexpr Offset kMinReach = 4;
  redelivery_read_ = {.end = from};
  for (const SharedBytes& batch : batches) {
    redelivery_read_.end = std::max(from, batch::end_offset_of(batch));
    redelivery_read_.bytes += batch.size();
  }
  redelivery_read_.reach = std::max(kMinReach, (redelivery_read_.end - from) / kMinReach);
}

void Subscription::fetched(const SubscriptionCore::Want& want, Result<batch::Runs> read) {
  if (!want.redelivery && block_turn_.is_held()) block_turn_.has_read(partition_, want.from, read);
  if (read && !read->empty()) {
    ReadAhead& ahead = read_ahead_[want.redelivery];
    ahead.memory = partition_.loop().node().memory.charge(MemoryKind::kReads, read->stored_bytes());
    ahead.batches = std::move(*read);
    ahead.next = ahead.batches.begin();
    if (want.redelivery) note_redelivery_read(want.from, ahead.batches);
    core_.fetch_failed(want);  // wanted again at once, and found in the read-ahead
    pump();
    return;
  }
  if (is_sweeping(want)) return postpone_sweep(want);
  // The consumers get the error only after they have acknowledged the messages that they hold.
  if (!read && read.error().code == ErrorCode::kObjectStoreUnavailable && core_.in_flight() > 0) {
    CoreLoop& loop = partition_.loop();
    return loop.deadlines().add(loop.net_loop().now_ms() + 1'000, alive_, [this, want] {
      core_.fetch_failed(want);
      pump_later();
    });
  }
  core_.fetch_failed(want);
  if (want.from < partition_.core().start_offset()) return pump_later();  // retention took it
  Error error = read ? Error{ErrorCode::kInternal, partition_.describe() + ": offset " +
                                                       std::to_string(want.from) +
                                                       " is committed but was not found in the log"}
                     : read.error();
  // The consumers return every second, and an unreadable object is logged where it is read.
  if (error.code != ErrorCode::kObjectStoreUnavailable)
    log::error("cannot read messages for a subscription; disconnecting its consumers",
               {{"partition", partition_.describe()},
                {"subscription", record_->name},
                {"offset", want.from},
                {"error", error.message}});
  end_all_streams(error);
  note_changes();
}

// ---- Time: ack timeouts, delays, delayed messages, the end of a drain ----

namespace {

constexpr std::uint64_t kArmAgainMs = 1'000;

}  // namespace

// One entry in the loop's deadlines, for the earliest thing to be done.
void Subscription::arm() {
  const Now present = now();
  std::optional<TimeUs> next_us;
  const auto sooner = [&](TimeUs at_us) { next_us = std::min(next_us.value_or(at_us), at_us); };
  if (const auto due_us = core_.next_deadline_us();
      due_us && !awaits_replicas_ && !has_full_outbox())
    sooner(*due_us);
  if (const auto check_us = next_pause_check_us(present)) sooner(*check_us);
  for (const Drain& drain : drains_) sooner(static_cast<TimeUs>(drain.until_ms) * 1'000);
  if (!scanning_due_ && core_.mature_room() > 0) {
    const TimeUs min_wait_us = partition_.loop().node().clock.is_trusted ? 0 : 200'000;
    if (const auto due = partition_.due_index().next_due_us_after(core_.due_cursor()))
      sooner(present.steady_us + std::max(*due - present.wall_us, min_wait_us));
  }
  if (!next_us) return;
  const auto at_ms = static_cast<std::uint64_t>(std::max<TimeUs>(*next_us, 0) / 1'000 + 1);
  if (at_ms >= wake_at_ms_) return;
  wake_at_ms_ = at_ms;
  partition_.loop().deadlines().add(at_ms, alive_, [this, at_ms] {
    if (at_ms != wake_at_ms_) return;  // an earlier one has taken its place
    wake_at_ms_ = ~std::uint64_t{0};
    wake();
  });
}

void Subscription::wake() {
  // While the outbox is full, messages whose answers are queued must not time out.
  if (!awaits_replicas_ && !await_replicas_if_needed() && !has_full_outbox()) core_.advance(now());
  tell_taken_back();
  check_drains();
  note_changes();
  pump();
}

void Subscription::check_drains() {
  if (drains_.empty()) return;
  const std::uint64_t now_ms = partition_.loop().net_loop().now_ms();
  // The consumer is to get its confirmations before its stream ends.
  PartitionOutputs* const outputs = partition_.outputs_if_used();
  const bool confirms = outputs != nullptr && outputs->core().pending_bytes(record_->id) > 0;
  std::vector<Drain> over;
  std::erase_if(drains_, [&](Drain& drain) {
    if ((confirms || !core_.drained(drain.attach_epoch)) && now_ms < drain.until_ms) return false;
    over.push_back(std::move(drain));
    return true;
  });
  for (Drain& drain : over) {
    core_.retire(drain.attach_epoch, now());
    drain.drained();
  }
  if (over.empty()) return;
  // Behind the confirmations of what was answered on them.
  partition_.cursor_log().changed(core_.id(), [this, alive = std::weak_ptr(alive_)](const Status&) {
    if (!alive.expired()) end_retired();
  });
}

void Subscription::end_retired() {
  for (const StreamId id : core_.end_retired())
    end_stream(
        id, {ErrorCode::kStaleAttach,
             "the partition was reassigned to another consumer of subscription " + record_->name});
  if (streams_.empty()) read_ahead_ = {};
}

// The consumer is told only after its answers are confirmed, or it would report them as too late.
void Subscription::end_outdated() {
  for (const StreamId id : core_.end_outdated(now())) {
    const auto found = streams_.find(id);
    if (found == streams_.end()) continue;
    const StreamKey key = found->second.key;
    const Error reason = restart_reason(
        found->second, "a delivery setting of subscription " + record_->name + " was changed");
    auto to = std::move(found->second.to);
    streams_.erase(found);
    stream_ids_.erase(key);
    streams_changed();
    partition_.cursor_log().changed(core_.id(), [to = std::move(to), key, reason](const Status&) {
      to->stream_ended(key.stream, reason);
    });
  }
}

// Delayed messages whose time has come: found in the partition's index, noted durably, then
// delivered.
void Subscription::mature() {
  if (scanning_due_ || !ready_ || !partition_.loop().node().clock.is_trusted) return;
  const std::size_t room = core_.mature_room();
  if (room == 0) return;
  const TimeUs until_us = net::wall_time_us();
  const auto due = partition_.due_index().next_due_us_after(core_.due_cursor());
  if (!due || *due > until_us) return;
  scanning_due_ = true;
  partition_.subscriptions().count_delayed();
  partition_.due_index().read(
      core_.due_cursor(), until_us, room,
      [this, alive = std::weak_ptr(alive_)](Result<std::vector<DueKey>> found) {
        if (alive.expired()) return;
        scanning_due_ = false;
        matured(std::move(found));
      });
}

void Subscription::matured(Result<std::vector<DueKey>> due) {
  if (!due) {
    log::error("cannot look up delayed messages; retrying", {{"partition", partition_.describe()},
                                                             {"subscription", record_->name},
                                                             {"error", due.error().message}});
    scanning_due_ = true;
    return later([this] { scanning_due_ = false; });
  }
  // Deliveries during the read may have used up some of the room.
  if (const std::size_t room = core_.mature_room(); due->size() > room) {
    if (room == 0) return;
    due->resize(room);
  }
  // The cursor never returns, so it follows the messages and not the clock, which may be wrong.
  if (!due->empty()) core_.mature(*due, due->back());
  partition_.subscriptions().cancellations().core().raise_fence(core_.due_cursor());
  scanning_due_ = true;  // The cursor must stay here until it is durable.
  make_matured_durable();
}

void Subscription::make_matured_durable() {
  partition_.cursor_log().changed(core_.id(),
                                  [this, alive = std::weak_ptr(alive_)](Status durable) {
                                    if (alive.expired()) return;
                                    if (!durable) return later([this] { make_matured_durable(); });
                                    scanning_due_ = false;
                                    core_.matured_durable();
                                    durable_due_cursor_ = core_.due_cursor();
                                    due_passed_by_all();
                                    pump_later();
                                  });
}

// Rows of the index that no subscription needs any more go.
void Subscription::due_passed_by_all() {
  DueKey lowest = durable_due_cursor_;
  for (const auto& [id, subscription] : partition_.subscriptions())
    lowest = std::min(lowest, subscription->durable_due_cursor_);
  partition_.due_index().passed(lowest);
}

// After a failure of the disk, once more.
void Subscription::later(std::function<void()> run) {
  partition_.loop().deadlines().add(partition_.loop().net_loop().now_ms() + kArmAgainMs, alive_,
                                    [this, run = std::move(run)] {
                                      run();
                                      pump();
                                    });
}

}  // namespace andyx::server
