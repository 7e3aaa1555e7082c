#include "clients/cpp/src/batch_accumulator.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "clients/cpp/src/client_errors.h"
#include "protocol/batch/key_hash.h"
#include "protocol/batch/varint.h"
#include "protocol/net/loop.h"

namespace andyx::client {
namespace {

constexpr std::uint32_t kMostPassedOver = 32;       // partitions, by one message without a key
constexpr std::size_t kLeastShareBytes = 4 << 10;   // of the buffer, for one partition
constexpr std::size_t kMostLarger = 4;              // times options.batch_bytes
constexpr std::size_t kWorthwhileBytes = 32 << 10;  // of a batch, which costs the server work
constexpr std::size_t kDecideEveryBytes = 8 << 10;  // of a batch: whether callers are to wait
constexpr std::uint32_t kMaxAutomaticLingerMs = 2;
constexpr std::size_t kMostRecordOverheadBytes =
    batch::kTableEntryBytes + 3 * batch::kMaxVarintBytes;

// Returns the size up to which a batch grows while it could not be sent anyway. Ten batches of 1
// MiB nearly fill a connection, so larger ones gain nothing.
std::size_t max_grown_bytes(const ProducerOptions& options, const SendWindow& window) {
  constexpr std::size_t kMaxDistantGrowth = 16, kMaxDistantBytes = 1 << 20;
  if (options.linger_ms == 0) return options.batch_bytes;
  const std::size_t normal = kMostLarger * options.batch_bytes;
  if (!window.is_distant()) return normal;
  return std::clamp(kMaxDistantBytes, normal, kMaxDistantGrowth * options.batch_bytes);
}

std::int64_t steady_us() { return static_cast<std::int64_t>(net::monotonic_ns() / 1'000); }

}  // namespace

BatchAccumulator::BatchAccumulator(const ProducerOptions& options, std::string topic, Owner& owner)
    : options_(options),
      topic_(std::move(topic)),
      owner_(owner),
      window_(2 * options.batch_bytes, net::wall_time_us() - steady_us()) {}

// ---- Callers ----

Status BatchAccumulator::add(const OutMessage& message, SendCallback&& callback,
                             WhenFull when_full) {
  const TimeUs time_us = message.time_us != 0 ? message.time_us : net::wall_time_us();
  std::unique_lock lock(mutex_);
  if (add_plain(message, time_us, callback)) return {};
  return add_and_decide(lock, message, time_us, callback, when_full);
}

// Most messages join a batch that is open, and nothing follows from it. False: not this one.
[[gnu::always_inline]] inline bool BatchAccumulator::add_plain(const OutMessage& message,
                                                               TimeUs time_us,
                                                               SendCallback& callback) {
  const std::size_t bytes = message.payload.size() + (message.key ? message.key->size() : 0);
  if (!message.headers.empty() || message.deliver_at_us != 0 || message.message_id ||
      bytes > max_message_bytes_ || failed_ || is_full()) {
    return false;
  }
  const auto count = static_cast<std::uint32_t>(slots_.size());
  const std::uint32_t partition = message.partition ? *message.partition
                                  : message.key
                                      ? batch::partition_of_key(*message.key, count, partitioner_)
                                      : turns_.current();
  if (partition >= count) return false;
  Slot& slot = slots_[partition];
  if (slot.charged_bytes + bytes + kMostRecordOverheadBytes >= slot.decide_at_bytes) return false;
  const std::size_t grown = slot.builder.add_plain(message.key, message.payload, time_us);
  if (grown == 0) return false;
  charge(slot, grown, callback);
  if (!message.partition && !message.key) turns_.advance();
  return true;
}

[[gnu::always_inline]] inline void BatchAccumulator::charge(Slot& slot, std::size_t bytes,
                                                            SendCallback& callback) {
  slot.charged_bytes += bytes;
  slot.buffered_bytes += bytes;
  stats_.buffered_bytes += bytes;
  open_bytes_ += bytes;
  ++stats_.messages_sent;
  if (callback) slot.callbacks.emplace_back(slot.builder.count() - 1, std::move(callback));
}

// The caller of a single message can resume before its batch counts as acknowledged.
void BatchAccumulator::advance_turn(const Slot& slot, const OutMessage& message) {
  if (slot.builder.count() == 1 && open_batches_ == 1 && batches_in_flight_ <= 1 &&
      message.payload.size() <= PartitionTurns::kMaxSingleBytes)
    turns_.advance_after_single(steady_us());
  else
    turns_.advance();
}

Status BatchAccumulator::add_and_decide(std::unique_lock<std::mutex>& lock,
                                        const OutMessage& message, TimeUs time_us,
                                        SendCallback& callback, WhenFull when_full) {
  const batch::RecordInput record{
      .key = message.key,
      .payload = message.payload,
      .headers = message.headers,
      .time_us = time_us,
      .deliver_at_us = message.deliver_at_us,
      .message_id_hash = message.message_id ? batch::hash_message_id(*message.message_id) : 0,
  };
  if (closed_ || failed_ || is_full() || is_ahead()) [[unlikely]] {
    if (auto admitted = admit(lock, when_full); !admitted) return admitted;
  }
  if (auto fits = check_size(record, max_message_bytes_); !fits) return fits;
  const auto partition = partition_for(message);
  if (!partition) return std::unexpected(partition.error());
  auto& slot = slots_[*partition];
  auto added = slot.builder.add(record);
  if (!added && added.error().code == ErrorCode::kLimitReached && !slot.builder.empty()) {
    seal(*partition);
    added = slot.builder.add(record);
  }
  if (!added) return added;

  if (slot.builder.count() == 1) {
    slot.first_time_us = record.time_us;
    ++open_batches_;
  }
  if (!std::exchange(slot.unsealed, true)) unsealed_.push_back(*partition);
  const auto now_bytes = slot.builder.size_bytes();
  charge(slot, now_bytes - slot.charged_bytes, callback);
  if (!message.partition && !message.key && !message.message_id) advance_turn(slot, message);
  slot.decide_at_bytes =
      now_bytes +
      std::min(kDecideEveryBytes, options_.batch_bytes - now_bytes % options_.batch_bytes);
  if (now_bytes >= max_grown_bytes(options_, window_)) {
    seal(*partition);
  } else if (now_bytes >= full_bytes() && can_send(slot)) {
    ripen(*partition);
    seal_ripe();
  } else {
    if (now_bytes >= options_.batch_bytes) {
      slot.overdue = true;
      look_soon();
    }
    if (!std::exchange(lingers_, true)) owner_.linger_begins();
  }
  return {};
}

Status BatchAccumulator::admit(std::unique_lock<std::mutex>& lock, WhenFull when_full) {
  if (!closed_ && !failed_ && is_full()) {
    if (when_full == WhenFull::kRefuse || !owner_.may_wait()) {
      return fail(
          ErrorCode::kOverloaded,
          "the producer's buffer is full: " + count_of(stats_.buffered_bytes, "byte") +
              " not yet acknowledged",
          "Try again after earlier messages have been acknowledged, or increase buffer_bytes.");
    }
    if (open_bytes_ == stats_.buffered_bytes) seal_unsealed();  // else no answer would come
    ++waiters_;
    // Every batch is answered, or fails after its delivery timeout.
    changed_.wait(lock, [&] { return closed_ || failed_ || !is_full(); });
    --waiters_;
  }
  while (when_full == WhenFull::kWait && !closed_ && !failed_ && is_ahead() && owner_.may_wait()) {
    if (window_.has_room()) {
      ripen_unsealed();
      seal_ripe();
      continue;
    }
    ++waiters_;
    const std::uint64_t seen = settled_batches_;
    const auto has_changed = [&] { return closed_ || failed_ || settled_batches_ != seen; };
    if (!changed_.wait_for(lock, std::chrono::milliseconds(kLookMs), has_changed))
      window_.pass(steady_us());
    --waiters_;
  }
  if (closed_) return std::unexpected(*closed_);
  if (failed_) return std::unexpected(*failed_);
  return {};
}

// Of a batch. Behind many others it loses no time by filling further.
std::size_t BatchAccumulator::full_bytes() const {
  return std::max(options_.batch_bytes, window_.under_way_bytes() / 4);
}

// The server has enough to do, and batches have filled meanwhile.
inline bool BatchAccumulator::is_ahead() const {
  const std::size_t filling = std::max(
      open_batches_ * kWorthwhileBytes,
      std::min(open_batches_ * kMostLarger / 2 * options_.batch_bytes, window_.bytes() / 2));
  return window_.under_way_bytes() + open_bytes_ >= window_.bytes() + filling;
}

Result<std::uint32_t> BatchAccumulator::partition_for(const OutMessage& message) {
  const auto count = static_cast<std::uint32_t>(slots_.size());
  if (message.partition) {
    if (*message.partition < count) return *message.partition;
    return no_such_partition(topic_, *message.partition, count);
  }
  if (message.key) return batch::partition_of_key(*message.key, count, partitioner_);
  // Only the partition that has stored an id recognizes it.
  if (message.message_id) return batch::partition_of_key(*message.message_id, count);
  return next_in_turn();
}

// A batch that is open is filled. None is begun where a partition, whose main is away or slow, has
// its share of the buffer, so that something is left for the others. Where many in a row have
// theirs, so have all: it is the buffer that is full.
std::uint32_t BatchAccumulator::next_in_turn() {
  if (!slots_[turns_.current()].builder.empty()) return turns_.current();
  const auto share_bytes = std::max(options_.buffer_bytes / (2 * slots_.size()),
                                    std::min(kLeastShareBytes, options_.batch_bytes));
  for (std::uint32_t i = 0; i < kMostPassedOver; ++i) {
    const auto& slot = slots_[turns_.current()];
    if (!slot.builder.empty() || slot.buffered_bytes < share_bytes) break;
    turns_.release(turns_.current());
    turns_.advance();
  }
  return turns_.current();
}

void BatchAccumulator::seal(std::uint32_t partition) {
  auto& slot = slots_[partition];
  if (slot.builder.empty()) return;
  const auto count = slot.builder.count();
  const std::int64_t now_us = steady_us();
  if (slot.sealed == slot.answered) slot.waits_since_us = now_us;
  // One that gets no answers takes no room from the others.
  const bool counts = !window_.is_stuck(slot.waits_since_us, now_us);
  if (counts) window_.sealed(slot.charged_bytes, now_us);
  --open_batches_;
  slot.overdue = false;
  open_bytes_ -= slot.charged_bytes;
  ready_.push_back({.partition = partition,
                    .bytes = slot.builder.build(slot.stamp),
                    .count = count,
                    .charged_bytes = std::exchange(slot.charged_bytes, 0),
                    .sealed_us = counts ? now_us : 0,
                    .first_time_us = slot.first_time_us,
                    .callbacks = std::exchange(slot.callbacks, {})});
  if (options_.idempotent) ++slot.stamp.sequence;
  ++slot.sealed;
  ++batches_in_flight_;
  turns_.release(partition);
  // A builder keeps up to twice the room of its largest batch; all together stay within the bound.
  if (slots_.size() * 2 * ready_.back().charged_bytes > options_.buffer_bytes) {
    slot.builder = batch::BatchBuilder(options_.compression);
  }
  if (ready_.size() == 1) owner_.batches_ready();
}

void BatchAccumulator::seal_unsealed() {
  for (const std::uint32_t partition : std::exchange(ripe_, {})) {
    slots_[partition].ripe = false;
    seal(partition);
  }
  for (const std::uint32_t partition : std::exchange(unsealed_, {})) {
    slots_[partition].unsealed = false;
    seal(partition);
  }
}

void BatchAccumulator::ripen(std::uint32_t partition) {
  if (!std::exchange(slots_[partition].ripe, true)) ripe_.push_back(partition);
}

void BatchAccumulator::ripen_unsealed() {
  for (const std::uint32_t partition : std::exchange(unsealed_, {})) {
    slots_[partition].unsealed = false;
    if (!slots_[partition].builder.empty()) ripen(partition);
  }
}

void BatchAccumulator::seal_ripe() {
  for (; !ripe_.empty() && window_.has_room(); ripe_.pop_front()) {
    slots_[ripe_.front()].ripe = false;
    seal(ripe_.front());
  }
  if (!ripe_.empty()) look_soon();
}

void BatchAccumulator::look_soon() {
  if (!std::exchange(looks_, true)) owner_.look_soon();
}

void BatchAccumulator::look() {
  std::lock_guard lock(mutex_);
  looks_ = false;
  for (const std::uint32_t partition : unsealed_) {
    const Slot& slot = slots_[partition];
    if (!slot.overdue) continue;
    // A batch for every look would be more than a distant server can acknowledge.
    if (window_.is_distant() && !can_send(slot) &&
        !window_.is_stuck(slot.waits_since_us, steady_us()))
      look_soon();
    else
      let_go(partition);  // no answer may come: its time has to run
  }
  window_.pass(steady_us());
  seal_ripe();
}

void BatchAccumulator::main_is_away() {
  std::lock_guard lock(mutex_);
  window_.main_is_away(steady_us());
}

void BatchAccumulator::seal_for_waiter() {
  std::lock_guard lock(mutex_);
  if (!is_automatic() || batches_in_flight_ == 0) seal_unsealed();
}

Status BatchAccumulator::flush() {
  std::unique_lock lock(mutex_);
  seal_unsealed();
  std::vector<std::uint64_t> targets;
  for (const auto& slot : slots_) targets.push_back(slot.sealed);
  const auto answered = [&] {
    for (std::size_t i = 0; i < targets.size(); ++i) {
      if (slots_[i].answered < targets[i]) return false;
    }
    return true;
  };
  ++waiters_;
  changed_.wait(lock, answered);  // every batch is, or fails after its delivery timeout
  --waiters_;
  if (auto error = std::exchange(first_error_, std::nullopt))
    return std::unexpected(std::move(*error));
  if (failed_) return std::unexpected(*failed_);
  return {};
}

std::uint32_t BatchAccumulator::partitions() const {
  std::lock_guard lock(mutex_);
  return static_cast<std::uint32_t>(slots_.size());
}

ProducerStats BatchAccumulator::stats() const {
  std::lock_guard lock(mutex_);
  return stats_;
}

bool BatchAccumulator::closed() const {
  std::lock_guard lock(mutex_);
  return closed_.has_value();
}

// ---- The client's thread ----

void BatchAccumulator::grow(std::size_t partitions, const batch::ProducerStamp& first,
                            std::uint32_t random) {
  std::lock_guard lock(mutex_);
  while (slots_.size() < partitions) {
    slots_.push_back(
        {.builder = batch::BatchBuilder(options_.compression), .stamp = first, .callbacks = {}});
  }
  turns_.grow(static_cast<std::uint32_t>(slots_.size()), random);
}

void BatchAccumulator::set_max_message_bytes(std::uint64_t bytes) {
  std::lock_guard lock(mutex_);
  max_message_bytes_ = bytes == 0 ? kAnySize : bytes;
}

void BatchAccumulator::set_partitioner(batch::Partitioner partitioner) {
  std::lock_guard lock(mutex_);
  partitioner_ = partitioner;
}

std::uint32_t BatchAccumulator::linger_ms() const {
  if (!is_automatic()) return options_.linger_ms;
  std::lock_guard lock(mutex_);
  return batches_in_flight_ == 0 ? 0 : kMaxAutomaticLingerMs;
}

void BatchAccumulator::linger_is_over() {
  std::lock_guard lock(mutex_);
  end_linger();
}

void BatchAccumulator::end_linger() {
  lingers_ = false;
  std::erase_if(unsealed_, [this](std::uint32_t partition) {
    Slot& slot = slots_[partition];
    slot.unsealed = slot.overdue = !slot.builder.empty() && !can_send(slot);
    if (slot.overdue) {
      turns_.release(partition);
    } else {
      let_go(partition);
    }
    return !slot.overdue;
  });
  if (!unsealed_.empty()) look_soon();
  seal_ripe();
}

// Its batch has lingered, or is full.
void BatchAccumulator::let_go(std::uint32_t partition) {
  if (options_.linger_ms == 0) return seal(partition);
  if (!slots_[partition].builder.empty()) ripen(partition);
}

std::vector<SealedBatch> BatchAccumulator::take_ready() {
  std::lock_guard lock(mutex_);
  return std::exchange(ready_, {});
}

void BatchAccumulator::restamp(std::uint32_t partition, batch::ProducerStamp next) {
  std::lock_guard lock(mutex_);
  for (auto& batch : ready_) {
    if (batch.partition != partition) continue;
    batch.restamp(next);
    ++next.sequence;
  }
  slots_[partition].stamp = next;
}

void BatchAccumulator::close(const Error& reason) {
  std::lock_guard lock(mutex_);
  closed_ = reason;
  seal_unsealed();
}

void BatchAccumulator::fail_for_good(const Error& reason) {
  std::lock_guard lock(mutex_);
  if (!failed_) failed_ = reason;
  changed_.notify_all();
}

void BatchAccumulator::count(const BatchOutcome& outcome) {
  if (outcome.error == nullptr) {
    stats_.messages_acked += outcome.count;
  } else {
    stats_.messages_failed += outcome.count;
    if (!first_error_) first_error_ = *outcome.error;
  }
}

void BatchAccumulator::messages_answered(const BatchOutcome& outcome) {
  std::lock_guard lock(mutex_);
  count(outcome);
}

void BatchAccumulator::batch_answered(const BatchOutcome& outcome, std::size_t charged_bytes,
                                      std::int64_t sealed_us, std::uint64_t in_order,
                                      std::uint64_t resent) {
  std::lock_guard lock(mutex_);
  count(outcome);
  if (outcome.error == nullptr) {
    stats_.bytes_acked += outcome.size_bytes;
    ++stats_.batches_acked;
  }
  stats_.batches_resent += resent;
  stats_.buffered_bytes -= charged_bytes;
  Slot& slot = slots_[outcome.partition];
  slot.buffered_bytes -= charged_bytes;
  slot.answered += in_order;
  slot.waits_since_us = steady_us();
  if (sealed_us != 0) window_.answered(charged_bytes, sealed_us, slot.waits_since_us);
  if (--batches_in_flight_ == 0 && is_automatic() && lingers_) end_linger();
  if (slot.overdue && can_send(slot)) let_go(outcome.partition);
  seal_ripe();
  ++settled_batches_;
  if (waiters_ > 0) changed_.notify_all();
}

}  // namespace andyx::client
