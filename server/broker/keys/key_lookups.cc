#include "server/broker/keys/key_lookups.h"

#include <fmt/format.h>

#include <algorithm>
#include <cassert>
#include <utility>

#include "protocol/base/key_limits.h"
#include "server/base/log.h"
#include "server/broker/keys/partition_keys.h"
#include "server/broker/log/partition_log.h"
#include "server/broker/loop/log_ids.h"
#include "server/broker/memory/memory_governor.h"
#include "server/broker/subscription/cursor_log.h"
#include "server/core/keys/key_rules.h"

namespace andyx::server {
namespace {

// How long a lookup waits. The first covers the loading of an index, but not a long build.
constexpr std::uint64_t kAwaitIndexMs = 1'000, kAwaitMarkerMs = 5'000, kAwaitCommitMs = 10'000;
// A task of the read pool serves this many lookups, which share the cost of waking its thread.
constexpr std::size_t kLookupsPerTask = 16;
// A message is taken out of a cached batch on the loop if the batch has at most this size.
constexpr std::size_t kMaxExtractOnLoopBytes = 16 * limits::kKiB;

}  // namespace

KeyLookups::KeyLookups(PartitionLog& partition, PartitionKeys& owner, CursorLog& cursor_log,
                       KeyIndexer& indexer)
    : partition_(partition),
      owner_(owner),
      cursor_log_(cursor_log),
      indexer_(indexer),
      cache_memory_(partition.loop().node().memory.charge(MemoryKind::kKeys)),
      unpacked_(partition.loop().node().memory) {}

Offset KeyLookups::start() const {
  return std::max({partition_.core().start_offset(), expired_to_, cursor_log_.keys_start()});
}

// ---- Finding ----

void KeyLookups::find(const Ptr& lookup) {
  lookup->term_ = term_;
  lookup->until_ms_ = 0;
  search(lookup);
}

void KeyLookups::search(const Ptr& lookup) {
  KeyLookup& state = *lookup;
  const PartitionCore& core = partition_.core();
  if (!check_term(state)) return;
  state.is_confirming_ = state.has_more = false;
  state.revision_ = revision();
  state.end_ = core.end_offset();
  state.settled_at = 0;
  state.rows_.clear();
  state.wanted.clear();
  state.messages.clear();
  if (state.keys.empty()) return finish_search(lookup);
  if (!partition_.topic().effective.key_index) {
    return state.failed(fail(ErrorCode::kBadArgument,
                             "topic " + partition_.topic_name() + " has no key index",
                             "Run andyx-cli topic settings " + partition_.topic().name.url() +
                                 " --set key-index=true.")
                            .error());
  }
  if (!indexer_.core().is_ready()) {
    indexer_.work();
    if (!wait(lookup, kAwaitIndexMs)) state.failed(index_not_ready());
    return;
  }
  const KeyTail& tail = indexer_.core().tail();
  assert(tail.end() == core.end_offset());
  const bool lists = state.history_from && indexer_.core().head().keeps_history;
  KeyFetch fetch;
  for (const std::string& key : state.keys) {
    const KeyTail::Found found = tail.find(hash_key(key, indexer_.core().head().seed),
                                           core.stable_offset(), lists ? &state.wanted : nullptr);
    if (found.is_open) {
      if (wait(lookup, kAwaitMarkerMs)) return;
      return state.failed(
          fail(
              ErrorCode::kTransactionBusy,
              partition_.describe() + ": a Kafka transaction has written the key and is still open",
              "Try again. Run andyx-cli transaction list to see the open transactions.")
              .error());
    }
    state.rows_.push_back(found.row);
    state.settled_at = std::max(state.settled_at, found.settled_at);
    if (lists || (found.row.offset == kNoOffset && !take_cached(state)))
      fetch.index.keys.push_back(found.row.key);
  }
  if (fetch.index.keys.empty()) return finish_search(lookup);
  if (lists) {
    state.start_ = start();
    fetch.index.from = std::max(*state.history_from, state.start_);
    if (const Status known = check_known_from(fetch.index.from); !known)
      return state.failed(known.error());
    fetch.index.to = tail.complete_from();
    fetch.index.max_history = limits::kMaxHistoryMessages + 1;
  } else if (state.reads_ahead) {
    fetch.key = state.keys.front();
  }
  fetch.min_writes = indexer_.core().head().writes;
  submit(lookup, std::move(fetch));
}

// Completes a lookup of one key from the cache, if that saves it the read pool.
bool KeyLookups::take_cached(KeyLookup& lookup) {
  if (lookup.keys.size() > 1) return false;
  const KeyCache::Entry* const cached = cache_.find(lookup.rows_.front().key, revision());
  if (cached == nullptr) return false;
  const bool has_value = cached->row.offset != kNoOffset && !cached->row.is_tombstone;
  if (lookup.reads_ahead && has_value && cached->message.empty()) return false;
  lookup.rows_.front() = cached->row;
  if (!cached->message.empty()) lookup.messages = {cached->message};
  return true;
}

void KeyLookups::rows_read(const Ptr& lookup, KeyFetch& fetch) {
  KeyLookup& state = *lookup;
  if (!fetch.rows) {
    return state.failed(
        {ErrorCode::kOverloaded,
         partition_.describe() + ": cannot read the key index: " + fetch.rows.error().message});
  }
  if (!fetch.rows->corruption.empty()) {
    log::warn("cannot read a key index; all key indexes of its disk are built again",
              {{"error", fetch.rows->corruption}, {"remedy", "Check the disk."}});
  }
  const KeyTail& tail = indexer_.core().tail();
  const bool lists = fetch.index.max_history != 0;
  if (state.revision_ != revision()) return search(lookup);
  if (fetch.rows->head.seed != indexer_.core().head().seed ||
      fetch.rows->head.writes < fetch.min_writes) {
    indexer_.reload();
    return search(lookup);
  }
  if (lists) {
    std::erase_if(state.wanted, [&](Offset offset) { return offset < fetch.index.from; });
    for (const KeyRow& row : fetch.rows->rows) state.wanted.push_back(row.offset);
    std::ranges::sort(state.wanted);
    state.wanted.erase(std::ranges::unique(state.wanted).begin(), state.wanted.end());
    state.has_more = state.wanted.size() > limits::kMaxHistoryMessages;
    if (state.has_more) state.wanted.resize(limits::kMaxHistoryMessages);
    state.offsets = {kKeyAbsent};
    return state.found(lookup);
  }
  // Messages that were appended since the search must all be in the tail.
  if (tail.complete_from() > state.end_) return search(lookup);
  auto stored = fetch.rows->rows.begin();
  for (KeyRow& row : state.rows_) {
    if (row.offset == kNoOffset) row = *stored++;
    const KeyTail::Found found = find_newest(tail, row, partition_.core().stable_offset());
    if (found.is_open) return search(lookup);
    row = found.row;
    state.settled_at = std::max(state.settled_at, found.settled_at);
  }
  if (!fetch.messages.empty() && fetch.offsets.front() == state.rows_.front().offset) {
    state.messages = std::move(fetch.messages);
    state.memory = std::move(fetch.memory);
  }
  if (state.rows_.size() == 1)
    remember(state.rows_.front(), state.messages.empty() ? SharedBytes() : state.messages.front());
  finish_search(lookup);
}

// A row is cached only if nothing has been appended for its key since it was indexed.
void KeyLookups::remember(const KeyRow& row, const SharedBytes& message) {
  const KeyTail::Found later =
      indexer_.core().tail().find(row.key, partition_.core().stable_offset());
  if (later.is_open || later.settled_at != 0) return;
  // Half of the memory for keys is left to the tails, because producers wait for those.
  constexpr std::size_t kCacheMemoryDivisor = 16;
  const MemoryBudget& memory = partition_.loop().node().memory;
  cache_.add({row, message}, revision(),
             memory.used_bytes(MemoryKind::kKeys) < memory.capacity_bytes() / kCacheMemoryDivisor);
  cache_memory_.resize(cache_.bytes());
  partition_.watch();
}

bool KeyLookups::age_cache() {
  cache_.age();
  cache_memory_.resize(cache_.bytes());
  return unpacked_.age() || cache_.bytes() > 0;
}

void KeyLookups::finish_search(const Ptr& lookup) {
  KeyLookup& state = *lookup;
  const Offset first = start();
  state.start_ = 0;
  state.offsets.clear();
  for (const KeyRow& row : state.rows_) {
    const Status known =
        check_known_from(row.offset == kNoOffset ? first : std::max(first, row.offset));
    if (!known) return state.failed(known.error());
    const bool is_absent = row.offset == kNoOffset || row.is_tombstone || row.offset < first;
    state.offsets.push_back(is_absent ? kKeyAbsent : row.offset);
    if (is_absent) state.start_ = first;
  }
  state.is_of_other_history = false;
  if (state.known_history != 0 && state.known_offset != kKeyAbsent &&
      state.offsets.front() == state.known_offset &&
      partition_.history_at(state.known_offset) != state.known_history) {
    if (!state.read_history_) return read_history(lookup);
    state.is_of_other_history = state.read_history_ != state.known_history;
  }
  if (!state.offsets.empty() && state.offsets.front() != kKeyAbsent &&
      state.offsets.front() >= state.history_from.value_or(0))
    state.wanted = {state.offsets.front()};
  else
    state.messages.clear();  // It was read ahead, but has expired or precedes the history.
  state.found(lookup);
}

// Fails if the index may lack a message at or after `offset`.
Status KeyLookups::check_known_from(Offset offset) const {
  const IndexerCore& index = indexer_.core();
  if (offset < index.head().unread_to) {
    return fail(
        ErrorCode::kOverloaded,
        fmt::format(
            "{}: the key may have a message below offset {}, which the object store does not return",
            partition_.describe(), index.head().unread_to),
        "Repair the object store, or write the key again without a condition. If the objects are lost, purge the partition up to that offset.");
  }
  const Offset lost_to = std::max(index.head().lost_to, index.tail().lost_to());
  if (offset >= lost_to || partition_.is_loss_accepted()) return {};
  return fail(
      ErrorCode::kCorrupt,
      fmt::format("{}: the key may have a message below offset {} that was lost on all replicas",
                  partition_.describe(), lost_to),
      "Write the key again without a condition, or restore the topic from a backup. To use the remaining values, accept the loss with andyx-cli problems accept.");
}

// The table of epochs does not cover tiered or very old messages, so only the batch can show a
// mismatch.
void KeyLookups::read_history(const Ptr& lookup) {
  const Offset offset = lookup->known_offset;
  // It is not stored yet, so the table has its epoch.
  if (offset >= partition_.core().durable_offset()) {
    lookup->read_history_ = partition_.history_at(offset);
    return search(lookup);
  }
  read_batch_header(partition_, offset, [this, lookup](const Result<batch::Header>& header) {
    if (!header) return lookup->failed(header.error());
    lookup->read_history_ = partition_.history_in(header->main_epoch);
    search(lookup);
  });
}

void read_batch_header(PartitionLog& partition, Offset offset, Done<batch::Header> done) {
  partition.location().query<batch::Header>(
      false,
      [offset](const LogSource& source) -> Result<batch::Header> {
        const auto batches = source.read(offset, 1);
        if (batches && !batches->empty()) return batch::read_header(batches->front().span());
        return fail(ErrorCode::kOverloaded,
                    "cannot read the key's message: " +
                        (batches ? "it is not stored" : batches.error().message));
      },
      std::move(done));
}

Error KeyLookups::index_not_ready() const {
  const PartitionCore& core = partition_.core();
  if (!indexer_.error().empty()) {
    return fail(ErrorCode::kOverloaded,
                partition_.describe() + ": cannot update the key index: " + indexer_.error(),
                "Check the node's log and its disks.")
        .error();
  }
  const bool is_blocked =
      indexer_.core().has_index() && indexer_.indexed_offset() >= core.stable_offset();
  return fail(ErrorCode::kOverloaded,
              fmt::format("{}: the key index {}, and has reached offset {} of {}",
                          partition_.describe(),
                          is_blocked ? "is waiting for a Kafka transaction" : "is being built",
                          indexer_.indexed_offset(), core.end_offset()),
              "Try again later. Run andyx-cli topic describe to see the progress.")
      .error();
}

// ---- Confirming ----

void KeyLookups::confirm(const Ptr& lookup) {
  lookup->is_confirming_ = true;
  lookup->until_ms_ = 0;
  await_confirmation(lookup);
}

void KeyLookups::await_confirmation(const Ptr& lookup) {
  KeyLookup& state = *lookup;
  if (!check_term(state)) return;
  // After a rejected write, other messages can have the offsets that the lookup has seen.
  if (state.revision_ != revision()) return find(lookup);
  const KeyResultStep step = next_step({.settled_at = state.settled_at,
                                        .committed = partition_.core().committed_offset(),
                                        .start = state.start_,
                                        .recorded_start = recorded_start_,
                                        .has_other_replicas = MainProofs::is_needed(partition_)});
  if (step == KeyResultStep::kSend) return state.confirmed(lookup);
  if (step != KeyResultStep::kProveMain) {
    const bool needs_start = step == KeyResultStep::kRecordStart;
    Status may = partition_.check_not_isolated();
    if (may) may = cursor_log_.may_confirm();
    if (may && wait(lookup, kAwaitCommitMs)) return needs_start ? record_start() : void();
    if (may)
      may = fail(ErrorCode::kOverloaded,
                 partition_.describe() + ": the replicas have not committed the latest change");
    return state.failed(may.error());
  }
  partition_.main_proofs().prove(partition_, [this, lookup](const Status& proved) {
    if (!check_term(*lookup)) return;
    if (proved) return lookup->confirmed(lookup);
    // The error of a record that was written for the proof could mean "maybe stored".
    Error error = proved.error();
    if (error_info(error.code).stored != Storedness::kNotStored) error.code = ErrorCode::kNotMain;
    lookup->failed(error);
  });
}

// If this fails, the waiting lookups try again with the next tick.
void KeyLookups::record_start() {
  if (std::exchange(is_recording_start_, true)) return;
  cursor_log_.expire_keys_below(expired_to_);
  cursor_log_.record_log_start([this, term = term_, first = start()](const Status& recorded) {
    is_recording_start_ = false;
    if (!recorded || term != term_) return;
    recorded_start_ = first;
    continue_waiting();
  });
}

// ---- Messages ----

void KeyLookups::read_messages(const Ptr& lookup) {
  KeyLookup& state = *lookup;
  if (state.wanted.empty() || !state.messages.empty()) return state.messages_read(lookup);
  const Offset first = state.wanted.front();
  KeyFetch fetch{.key = state.keys.front(), .offsets = state.wanted};
  if (const CachedBatch* const cached = partition_.reader().cached(first))
    fetch.cached = cached->bytes;
  if (!fetch.cached.empty() && state.wanted.size() == 1) {
    const auto header = batch::read_header(fetch.cached.span());
    if (!header->is_kafka() &&
        std::max(header->size_bytes, header->body_bytes) <= kMaxExtractOnLoopBytes) {
      if (auto message = extract_message(fetch.cached, first, fetch.key)) {
        state.messages = {std::move(*message)};
        return state.messages_read(lookup);
      }
    }
  }
  submit(lookup, std::move(fetch), partition_.location().pool_for(first));
}

void KeyLookups::messages_fetched(const Ptr& lookup, KeyFetch& fetch) {
  KeyLookup& state = *lookup;
  if (fetch.status) {
    state.messages = std::move(fetch.messages);
    state.memory = std::move(fetch.memory);
    return state.messages_read(lookup);
  }
  Error& error = fetch.status.error();
  if (error.code != ErrorCode::kUnknownKey) {
    error.message.insert(0, partition_.describe() + ": ");
    return state.failed(error);
  }
  // Compaction, retention or tiering has removed the message since it was found. If the next lookup
  // finds the same offset, the index is wrong.
  const Offset offset = fetch.offsets.front();
  if (std::exchange(state.missing_, offset) == offset && state.revision_ == revision() &&
      offset >= partition_.core().start_offset()) {
    indexer_.rebuild("a row refers to a message that does not exist");
    return state.failed(index_not_ready());
  }
  find(lookup);
}

// ---- Waiting ----

bool KeyLookups::check_term(KeyLookup& lookup) {
  if (lookup.term_ != term_ || !partition_.serving())
    lookup.failed(partition_.not_main());
  else if (partition_.core().failed())
    lookup.failed({ErrorCode::kNotMain, partition_.describe() + ": its storage has stopped"});
  else
    return true;
  return false;
}

bool KeyLookups::wait(const Ptr& lookup, std::uint64_t limit_ms) {
  const std::uint64_t now_ms = partition_.loop().net_loop().now_ms();
  if (lookup->until_ms_ == 0) lookup->until_ms_ = now_ms + limit_ms;
  if (now_ms >= lookup->until_ms_) return false;
  waiting_.push_back(lookup);
  owner_.start_ticking();
  return true;
}

void KeyLookups::continue_waiting() {
  if (waiting_.empty()) return;
  // An isolated main receives no commits and no markers, so its clients must look for another one.
  const Status may_wait = partition_.check_not_isolated();
  for (const Ptr& lookup : std::exchange(waiting_, {})) {
    if (!may_wait)
      lookup->failed(may_wait.error());
    else if (lookup->is_confirming_)
      await_confirmation(lookup);
    else
      search(lookup);
  }
}

void KeyLookups::fail_all(const Error& error) {
  ++term_;
  recorded_start_ = expired_to_ = 0;
  for (const Ptr& lookup : std::exchange(waiting_, {})) lookup->failed(error);
}

void KeyLookups::submit(const Ptr& lookup, KeyFetch fetch, ReadPool* pool) {
  if (pool != nullptr || fetch.offsets.size() > 1) {
    std::vector<std::pair<Ptr, KeyFetch>> alone;
    alone.emplace_back(lookup, std::move(fetch));
    return start_fetches(std::move(alone), pool);
  }
  gathering_.reserve(kLookupsPerTask);
  gathering_.emplace_back(lookup, std::move(fetch));
  if (gathering_.size() == kLookupsPerTask)
    return start_fetches(std::exchange(gathering_, {}), nullptr);
  if (gathering_.size() > 1) return;
  partition_.loop().net_loop().at_end_of_turn([this, keep = partition_.shared_from_this()] {
    if (!gathering_.empty()) start_fetches(std::exchange(gathering_, {}), nullptr);
  });
}

void KeyLookups::start_fetches(std::vector<std::pair<Ptr, KeyFetch>> fetches, ReadPool* pool) {
  CoreLoop& loop = partition_.loop();
  ++loop.counters().read_tasks;
  loop.off_loop(
      [this, &loop, keep = partition_.shared_from_this(), source = partition_.location().source(),
       fetches = std::move(fetches)]() mutable {
        for (auto& [lookup, fetch] : fetches)
          fetch.run(*loop.node().shard, data_log(keep->id()), source,
                    loop.node().governor->gate(Share::kSend), unpacked_);
        loop.net_loop().post(
            [this, &loop, keep = std::move(keep), fetches = std::move(fetches)]() mutable {
              for (auto& [lookup, fetch] : fetches) {
                if (!check_term(*lookup)) continue;
                if (fetch.index.keys.empty())
                  messages_fetched(lookup, fetch);
                else
                  rows_read(lookup, fetch);
              }
              fetches.clear();
              partition_.watch();
              loop.node().governor->memory_freed(loop);
            });
      },
      pool);
}

}  // namespace andyx::server
