#include "server/broker/keys/partition_keys.h"

#include <fmt/format.h>

#include <algorithm>
#include <cassert>
#include <utility>

#include "protocol/base/try.h"
#include "server/broker/log/partition_log.h"
#include "server/broker/memory/waiting_memory.h"
#include "server/broker/subscription/cursor_log.h"

namespace andyx::server {
namespace {

constexpr std::uint64_t kKeyTickMs = 100;

// Returns the key of each condition.
Result<std::vector<std::string>> condition_keys(const AppendRequest& request) {
  std::vector<std::string> keys;
  if (request.conditions->keys.empty()) return keys;
  batch::BatchEditor editor(batch::ScratchBuffer::Lifetime::kShort);
  ANDYX_TRY(editor.open(request.batch));
  const auto records = editor.records();
  std::vector<bool> has_condition(records.size());
  for (const KeyCondition& condition : request.conditions->keys) {
    if (condition.record >= records.size() || records[condition.record].key.empty() ||
        has_condition[condition.record])
      return fail(ErrorCode::kBadArgument,
                  "a condition does not refer to a message with a key, or is not its only one",
                  "Give each conditional message a key that is not empty, and one condition.");
    has_condition[condition.record] = true;
    keys.emplace_back(records[condition.record].key);
  }
  return keys;
}

}  // namespace

struct PartitionKeys::Read final : KeyLookup {
  explicit Read(PartitionKeys& owner) : keys_of(owner) {}

  void found(const Ptr& self) override {
    if (history_from || offsets.front() != known || is_of_other_history)
      return keys_of.lookups_.confirm(self);
    wanted.clear();
    messages.clear();
    const std::uint64_t now_ms = keys_of.partition_.loop().net_loop().now_ms();
    if (now_ms >= wait_until_ms) return keys_of.lookups_.confirm(self);
    // A watch outlasts its connection, so the limits of connections do not bound large keys.
    MemoryBudget& budget = keys_of.partition_.loop().node().memory;
    if (keys.front().size() > limits::kKiB && is_waiting_memory_full(budget))
      return failed({ErrorCode::kOverloaded, "the node has no memory for more watches"});
    memory = charge_waiting(budget, keys.front().size());
    keys_of.watchers_.emplace(hash_key(keys.front(), keys_of.indexer_.core().head().seed).low,
                              self);
    keys_of.next_expiry_ms_ = std::min(keys_of.next_expiry_ms_, wait_until_ms);
    keys_of.start_ticking();
  }
  void confirmed(const Ptr& self) override { keys_of.lookups_.read_messages(self); }
  void messages_read(const Ptr&) override {
    KeyMessages response{.offset = history_from ? kKeyAbsent : offsets.front(),
                         .has_more = has_more || messages.size() < wanted.size()};
    if (response.offset != kKeyAbsent && !messages.empty())
      response.history =
          keys_of.partition_.history_in(batch::read_header(messages.front().span())->main_epoch);
    else if (response.offset != kKeyAbsent)
      response.history =
          known_history != 0 ? known_history : keys_of.partition_.history_at(response.offset);
    TrafficCounts sent{.messages_out = messages.size()};
    for (const SharedBytes& message : messages) sent.bytes_out += message.size();
    keys_of.partition_.traffic().add_out(sent.bytes_out);
    keys_of.partition_.loop().topic_counters().of(keys_of.partition_.topic_id()).traffic += sent;
    response.messages = std::move(messages);
    done(std::move(response));
  }
  void failed(const Error& error) override { done(std::unexpected(error)); }

  PartitionKeys& keys_of;
  std::optional<Offset> known;
  std::uint64_t wait_until_ms = 0;
  Done<KeyMessages> done;
};

struct PartitionKeys::Write final : KeyLookup {
  explicit Write(PartitionKeys& owner) : keys_of(owner) {}

  // A batch that was stored before must be acknowledged, whatever its conditions say now.
  bool is_new() const {
    return keys_of.partition_.produce_queue().is_new(request.header, request.batch.span());
  }
  void found(const Ptr& self) override {
    // A condition on the end must compare the offset that the batch would get.
    if (!keys_of.partition_.topic().effective.read_only) {
      if (const Status skipped = keys_of.partition_.produce_queue().skip_lost_versions(); !skipped)
        return failed(skipped.error());
    }
    const Offset end = keys_of.partition_.core().end_offset();
    rejection = find_failed_condition(*request.conditions, offsets, end);
    if (is_of_other_history)
      rejection = {request.conditions->keys.front().record, known_offset, known_offset, true};
    if (!rejection) request.conditions.reset();
    if (!rejection || !is_new()) return keys_of.append(*this);
    if (!rejection->record) settled_at = end;
    // Until it is committed, the expected offset could still go to a message of this key.
    if (rejection->is_final) settled_at = std::max(settled_at, rejection->expected + 1);
    keys_of.lookups_.confirm(self);
  }
  void confirmed(const Ptr&) override {
    ++keys_of.partition_.loop()
          .topic_counters()
          .of(keys_of.partition_.topic_id())
          .failed_conditions;
    done(std::unexpected(AppendRefusal{.error = rejection->error(keys_of.partition_.describe()),
                                       .condition = rejection}));
  }
  void failed(const Error& error) override {
    done(std::unexpected(AppendRefusal{.error = error, .is_not_stored = true}));
  }

  PartitionKeys& keys_of;
  AppendRequest request;
  MemoryCharge request_memory;
  AppendDone done;
  std::optional<FailedCondition> rejection;
};

PartitionKeys::PartitionKeys(PartitionLog& partition, CursorLog& cursor_log)
    : partition_(partition),
      indexer_(partition, *this),
      lookups_(partition, *this, cursor_log, indexer_) {}

PartitionKeys::~PartitionKeys() = default;

// ---- Requests ----

void PartitionKeys::read(KeyReadRequest request, Done<KeyMessages> done) {
  if (partition_.topic().effective.key_index && !indexer_.placement().holds(request.key))
    return done(fail(ErrorCode::kBadArgument,
                     partition_.describe() + ": the key belongs to another partition",
                     "Refresh the topic's metadata, and use its partitioner."));
  ++partition_.loop().topic_counters().of(partition_.topic_id()).key_reads;
  const auto read = std::make_shared<Read>(*this);
  read->keys.push_back(std::move(request.key));
  read->history_from = request.history_from;
  read->reads_ahead = request.known.value_or(kKeyAbsent) == kKeyAbsent;
  read->known = request.known;
  read->known_offset = request.known.value_or(kKeyAbsent);
  read->known_history = request.known_history;
  read->wait_until_ms =
      partition_.loop().net_loop().now_ms() + std::min(request.wait_ms, limits::kMaxKeyWaitMs);
  read->done = std::move(done);
  find_if_placed(read);
}

void PartitionKeys::produce(AppendRequest request, MemoryCharge memory, AppendDone done) {
  const auto write = std::make_shared<Write>(*this);
  if (request.conditions) request.acks = protocol::Acks::quorum;
  write->request = std::move(request);
  write->request_memory = std::move(memory);
  write->done = std::move(done);
  if (held_writes_.empty() && !holds_writes()) return start_write(write);
  held_writes_.push_back(write);
  indexer_.work();
  start_ticking();
}

void PartitionKeys::start_write(const std::shared_ptr<KeyLookup>& lookup) {
  auto& write = static_cast<Write&>(*lookup);
  if (!write.request.conditions || !write.is_new()) return append(write);
  auto keys = condition_keys(write.request);
  if (!keys) return write.failed(keys.error());
  write.keys = std::move(*keys);
  if (!write.keys.empty()) write.known_offset = write.request.conditions->keys.front().offset;
  write.known_history = write.request.conditions->history;
  find_if_placed(lookup);
}

void PartitionKeys::append(Write& write) {
  AppendRequest& request = write.request;
  const bool is_indexed = partition_.topic().effective.key_index;
  if (is_indexed) request.acks = protocol::Acks::quorum;
  if (const KeyPlacement place = indexer_.placement(); is_indexed && place.partitions > 1) {
    batch::BatchEditor editor(batch::ScratchBuffer::Lifetime::kShort);
    if (Status opened = editor.open(request.batch); !opened) return write.failed(opened.error());
    auto misplaced = find_misplaced_key(editor.records(), place, request.header.is_kafka());
    if (misplaced && write.is_new()) {
      misplaced->error.message.insert(0, partition_.describe() + ": ");
      return write.done(std::unexpected(
          AppendRefusal{.error = std::move(misplaced->error), .record = misplaced->record}));
    }
    // A transactional batch can be appended later, or after a marker. The client chooses the base
    // offset, and one near the maximum would hide keys from list_keys().
    if (!request.header.is_transactional() && request.header.base_offset == 0) {
      listed_batch_ = request.batch.data();
      listed_keys_ = list_keys(editor, indexer_.core().head().seed, indexer_.placement());
    }
  }
  partition_.produce_unchecked(std::move(request), std::move(write.request_memory),
                               std::move(write.done));
  listed_batch_ = nullptr;
  listed_keys_ = {};
}

// Writes wait for room in the tail, and for a long skip of versions.
bool PartitionKeys::holds_writes() {
  return indexer_.holds_back_producers() || partition_.produce_queue().continue_skip();
}

void PartitionKeys::release_writes() {
  while (!held_writes_.empty() && !holds_writes()) {
    const std::shared_ptr<KeyLookup> write = std::move(held_writes_.front());
    held_writes_.pop_front();
    start_write(write);
  }
}

// ---- Events ----

void PartitionKeys::settings_changed() {
  indexer_.check_validity();
  const KeyPlacement placement = indexer_.placement();
  if (!partition_.topic().effective.key_index || placement.partitions == 1) {
    release_misplaced();
  } else if (const auto earlier =
                 std::exchange(misplaced_, MisplacedKeys::of(partition_, placement));
             earlier && earlier != misplaced_) {
    fail_all(
        {ErrorCode::kNotMain, partition_.describe() + ": the topic's partitioner has changed"});
  }
  if (misplaced_) misplaced_->set_read_only(partition_.topic().effective.read_only);
  health_.update();
  partition_.watch();
}

void PartitionKeys::disk_changed() {
  indexer_.reload();
  partition_.watch();
}

void PartitionKeys::close() {
  health_.close();
  release_misplaced();
}

void PartitionKeys::expire_below(Offset offset) {
  if (offset <= lookups_.start()) return;
  lookups_.expire_below(offset);
  if (!watchers_.empty()) next_expiry_ms_ = 0;
}

void PartitionKeys::appended(const batch::Header& header, const SharedBytes& batch) {
  if (!indexer_.core().has_index()) return;
  partition_.watch();
  KeyBatch keys;
  if (batch.data() == std::exchange(listed_batch_, nullptr)) {
    keys = std::move(listed_keys_);
    keys.move_to(header.base_offset);
  } else {
    batch::BatchEditor editor(batch::ScratchBuffer::Lifetime::kShort);
    if (!editor.open(batch)) return indexer_.log_replaced();
    keys = list_keys(editor, indexer_.core().head().seed, indexer_.placement());
  }
  indexer_.appended(keys);
  lookups_.appended(keys);
  if (watchers_.empty()) return;
  // They search again when the batch is committed, because this call is in the middle of an append.
  for (const KeyRow& row : keys.rows) {
    const auto [first, last] = watchers_.equal_range(row.key.low);
    for (auto watcher = first; watcher != last; ++watcher) woken_.push_back(watcher->second);
    watchers_.erase(first, last);
  }
}

void PartitionKeys::committed() {
  indexer_.work();
  if (lookups_.is_idle() && woken_.empty() && held_writes_.empty()) return;
  // What waits can append, which must not happen while the log is reporting a commit.
  if (std::exchange(is_continuing_, true)) return;
  partition_.loop().net_loop().at_end_of_turn([this, keep = partition_.shared_from_this()] {
    is_continuing_ = false;
    index_changed();
  });
}

void PartitionKeys::index_changed() {
  health_.update();
  if (indexer_.has_work()) partition_.watch();
  if (std::exchange(watchers_revision_, indexer_.core().revision()) != indexer_.core().revision())
    wake_watchers(true);
  lookups_.continue_waiting();
  if (!woken_.empty()) {
    for (const auto& watcher : std::exchange(woken_, {})) lookups_.find(watcher);
  }
  release_writes();
}

void PartitionKeys::rolled_back(Offset from) { indexer_.rolled_back(from); }

void PartitionKeys::log_replaced() {
  indexer_.log_replaced();
  health_.update();
  partition_.watch();
}

void PartitionKeys::start_advanced() {
  partition_.watch();
  // An erasure that follows a purge must find the rows obsolete.
  partition_.loop().net_loop().at_end_of_turn(
      [this, keep = partition_.shared_from_this()] { indexer_.work(true); });
  if (!watchers_.empty()) next_expiry_ms_ = 0;
}

bool PartitionKeys::every_second(std::size_t& reads_left) {
  health_.update(true);
  const bool is_surveying = update_misplaced(false);
  if (reads_left > 0 && indexer_.work(true)) --reads_left;
  return lookups_.age_cache() || is_surveying || indexer_.has_work() ||
         health_.state() != IndexState::kReady;
}

void PartitionKeys::fail_all(const Error& error) {
  wake_watchers(true);
  lookups_.fail_all(error);
  for (const auto& [lookup, until_ms] : std::exchange(unplaced_, {})) lookup->failed(error);
  for (const auto& watcher : std::exchange(woken_, {})) watcher->failed(error);
  for (const auto& write : std::exchange(held_writes_, {})) write->failed(error);
}

// ---- Time limits ----

// Wakes those whose wait is over or whose message has expired, or all of them.
void PartitionKeys::wake_watchers(bool all) {
  const std::uint64_t now_ms = partition_.loop().net_loop().now_ms();
  const Offset start = lookups_.start();
  next_expiry_ms_ = UINT64_MAX;
  for (auto watcher = watchers_.begin(); watcher != watchers_.end();) {
    const auto& read = static_cast<const Read&>(*watcher->second);
    if (all || read.wait_until_ms <= now_ms || *read.known < start) {
      woken_.push_back(std::move(watcher->second));
      watcher = watchers_.erase(watcher);
    } else {
      next_expiry_ms_ = std::min(next_expiry_ms_, read.wait_until_ms);
      ++watcher;
    }
  }
}

void PartitionKeys::start_ticking() {
  if (ticking_) return;
  ticking_ = std::make_shared<bool>();
  CoreLoop& loop = partition_.loop();
  loop.deadlines().add(loop.net_loop().now_ms() + kKeyTickMs, ticking_, [this] { tick(); });
}

void PartitionKeys::tick() {
  ticking_.reset();
  CoreLoop& loop = partition_.loop();
  const Status may_wait = loop.draining() ? fail(ErrorCode::kShuttingDown, "the node is stopping")
                                          : partition_.check_not_isolated();
  if (!may_wait) {
    wake_watchers(true);
    for (const auto& watcher : std::exchange(woken_, {})) watcher->failed(may_wait.error());
  }
  if (next_expiry_ms_ <= loop.net_loop().now_ms()) wake_watchers(false);
  for (const auto& [lookup, until_ms] : std::exchange(unplaced_, {}))
    find_if_placed(lookup, until_ms);
  index_changed();
  if (!watchers_.empty() || !held_writes_.empty()) start_ticking();
}

}  // namespace andyx::server
