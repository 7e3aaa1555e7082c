#include "server/broker/replica/healing.h"

#include <algorithm>
#include <cassert>
#include <string>

#include "frame_generated.h"
#include "protocol/base/try.h"
#include "protocol/batch/lost_batch.h"
#include "server/base/log.h"
#include "server/broker/calls/over_mains.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/loop/log_ids.h"
#include "server/broker/loop/replication_control.h"
#include "server/broker/replica/abort_repair.h"
#include "server/broker/replica/partition.h"
#include "server/broker/source/log_source.h"
#include "server/broker/source/remote_storage.h"
#include "server/core/batch/batch_editor.h"
#include "server/core/cluster/problem_kinds.h"

namespace andyx::server {
namespace {

constexpr std::size_t kAtOnce = 4;
constexpr std::uint64_t kAgainMs = 1'000;  // after nobody could help
constexpr std::uint64_t kRefusedMs = 10'000;
constexpr std::uint64_t kAskingMs = 3 * kAgainMs;  // of a copy that was heard of last
constexpr std::uint32_t kAnswerMs = 5'000;
constexpr std::size_t kReadBytes = PullSessions::kMaxAnswerBytes;
constexpr NodeId kMemory = 0;  // of this node, among those that are asked

PartitionId partition_of(storage::LogId log) { return log >> 1; }
bool is_internal(storage::LogId log) { return (log & 1) != 0; }

std::string range_text(Offset from, Offset to) {
  return std::to_string(from) + ".." + std::to_string(to - 1);
}

// 0: the table does not reach so far back.
MainEpoch epoch_at(const EpochTable& epochs, Offset offset) {
  MainEpoch epoch = 0;
  for (const EpochTable::Entry& entry : epochs.entries()) {
    if (entry.start <= offset) epoch = entry.epoch;
  }
  return epoch;
}

// Returns the part of a batch that is within the range, as a batch. This is less than the whole
// batch if the log starts inside it, or if the other replica has a longer gap.
Result<SharedBytes> part_in(const storage::LostStretch& stretch, const SharedBytes& bytes,
                            const batch::Header& header) {
  const Offset from = std::max(header.base_offset, stretch.from);
  const Offset to = std::min(header.end_offset(), stretch.to);
  if (auto whole = batch::verify_checksum(bytes.span(), header); !whole)
    return std::unexpected(whole.error());
  return batch::batch_part(bytes, from, to);
}

// The first ones that lie in the stretch, one after the other. One main alone writes in an epoch
// and gives each offset once: so a batch of the same epoch is the one that was here.
std::vector<SharedBytes> fitting(std::vector<SharedBytes> batches,
                                 const storage::LostStretch& stretch, const EpochTable& epochs) {
  std::vector<SharedBytes> fit;
  Offset next = 0;
  for (SharedBytes& bytes : batches) {
    const auto header = batch::read_header(bytes.span());
    if (!header || header->base_offset >= stretch.to) break;
    if (header->end_offset() <= stretch.from) continue;
    const MainEpoch epoch = epoch_at(epochs, std::max(header->base_offset, stretch.from));
    const bool follows = fit.empty() || header->base_offset == next;
    if (!follows || (epoch != 0 && epoch != header->main_epoch)) break;
    auto part = part_in(stretch, bytes, *header);
    if (!part) break;
    next = batch::read_header(part->span())->end_offset();  // a part may end before its batch
    fit.push_back(std::move(*part));
  }
  return fit;
}

// Removes the first batch that must wait until its source is in sync or further compacted, and all
// later ones. It could restore deleted keys, or aborted records that this replica cannot recognize.
void hold_back_dirty(std::vector<SharedBytes>& batches, Partition& copy, NodeId node,
                     const CompactionMarks& source) {
  const CompactionMarks& marks = copy.replicated_log(false).copy().marks;
  const bool compacts = copy.topic().effective.compaction.enabled();
  // After an unclean election, an out-of-sync replica may have removed records in favor of lost
  // ones.
  const bool trusted = copy.replication().is_in_sync(node) || copy.replication().is_eligible(node);
  const auto is_dirty = [&](const SharedBytes& bytes) {
    const batch::Header header = *batch::read_header(bytes.span());
    // A source that no longer compacts would never clear the flag.
    const bool transactional = compacts && header.is_transactional() && !header.is_marker();
    return !marks.may_restore(header.base_offset, transactional, source) ||
           (header.removed != 0 && !trusted);
  };
  batches.erase(std::ranges::find_if(batches, is_dirty), batches.end());
}

// Each in the epoch of what was there, so that the tables of main epochs stay true.
std::vector<SharedBytes> lost_batches(const storage::LostStretch& stretch,
                                      const EpochTable& epochs) {
  std::vector<SharedBytes> batches;
  for (Offset from = stretch.from; from < stretch.to;) {
    Offset to = stretch.to;
    for (const EpochTable::Entry& entry : epochs.entries()) {
      if (entry.start > from) to = std::min(to, entry.start);
    }
    const MainEpoch known = epoch_at(epochs, from);
    const MainEpoch epoch = std::max<MainEpoch>(known != 0 ? known : stretch.epoch, 1);
    for (SharedBytes& bytes : batch::make_lost_batches(from, to, epoch, stretch.append_time_us))
      batches.push_back(std::move(bytes));
    from = to;
  }
  return batches;
}

}  // namespace

// ---- What is lost ----

void Healing::look() {
  const auto& shard = *loop_.node().shard;
  const std::uint64_t changes = shard.status().lost_changes;
  if (std::exchange(seen_changes_, changes) == changes) return;
  std::map<Key, Wound> wounds;
  for (const storage::LostStretch& stretch : shard.lost()) {
    const PartitionId partition = partition_of(stretch.log);
    if (&loop_.node().loop_of(partition) != &loop_) continue;
    Wound* const known = find(stretch);
    wounds.emplace(Key{stretch.log, stretch.from},
                   known != nullptr ? std::move(*known) : Wound{.stretch = stretch});
  }
  wounds_ = std::move(wounds);
  tell_damaged();
  wake();
}

void Healing::tell_damaged() {
  std::set<PartitionId> damaged = disks_.on_full_disks();
  for (const auto& [key, wound] : wounds_) damaged.insert(partition_of(key.first));
  for (const auto& [partition, why] : replicas_.unopened()) damaged.insert(partition);
  if (auto* control = loop_.node().replication) {
    for (const PartitionId id : damaged) {
      if (!damaged_.contains(id)) control->copy_damaged(id, true);
    }
    for (const PartitionId id : damaged_) {
      if (!damaged.contains(id)) control->copy_damaged(id, false);
    }
  }
  damaged_ = std::move(damaged);
}

Healing::Wound* Healing::find(const storage::LostStretch& stretch) {
  const auto found = wounds_.find({stretch.log, stretch.from});
  const bool same = found != wounds_.end() && found->second.stretch.to == stretch.to;
  return same ? &found->second : nullptr;
}

bool Healing::is_lost(storage::LogId log, Offset offset) const {
  const auto behind = wounds_.upper_bound({log, offset});
  if (behind == wounds_.begin()) return false;
  const storage::LostStretch& stretch = std::prev(behind)->second.stretch;
  return stretch.log == log && offset < stretch.to;
}

void Healing::asked_by(PartitionId partition, NodeId node) {
  asked_ms_[{partition, node}] = loop_.net_loop().now_ms();
}

std::vector<NodeId> Healing::damaged_copies(PartitionId partition) const {
  std::vector<NodeId> nodes;
  const std::uint64_t now_ms = loop_.net_loop().now_ms();
  for (auto at = asked_ms_.lower_bound({partition, 0});
       at != asked_ms_.end() && at->first.first == partition; ++at) {
    if (now_ms < at->second + kAskingMs) nodes.push_back(at->first.second);
  }
  if (damaged(partition)) nodes.push_back(loop_.node().config.node_id);
  std::ranges::sort(nodes);
  return nodes;
}

// ---- Who waits ----

void Healing::wait(storage::LogId log, Offset offset, std::uint64_t until_ms, net::Task again) {
  waiting_.push_back({log, offset, until_ms, std::move(again)});
  look();
}

void Healing::wake() {
  const std::uint64_t now_ms = loop_.net_loop().now_ms();
  std::vector<Waiting> waiting;
  for (Waiting& each : waiting_) {
    if (now_ms < each.until_ms && is_lost(each.log, each.offset))
      waiting.push_back(std::move(each));
    else
      loop_.net_loop().post(std::move(each.again));
  }
  waiting_ = std::move(waiting);
}

// ---- Healing ----

void Healing::short_tick() {
  if (std::exchange(is_damage_untold_, false)) tell_damaged();
  if (!waiting_.empty()) wake();
  const std::uint64_t now_ms = loop_.net_loop().now_ms();
  if (!asked_ms_.empty())
    std::erase_if(asked_ms_, [&](const auto& each) { return now_ms >= each.second + kAskingMs; });
  if (loop_.draining()) return;
  for (auto& [key, wound] : wounds_) {
    if (under_way_ >= kAtOnce) return;
    if (!wound.under_way && now_ms >= wound.again_ms) tend(wound);
  }
}

void Healing::tend(Wound& wound) {
  const storage::LogId log = wound.stretch.log;
  const std::uint64_t now_ms = loop_.net_loop().now_ms();
  Partition* const copy = replicas_.find_copy(partition_of(log));
  wound.again_ms = now_ms + kAgainMs;
  if (copy == nullptr || copy->removed()) return;
  wound.watched.begin(
      loop_, {&problems::kRepairStalled, "repair its replica of", copy->topic_id(), copy->index()});
  if (wound.asked.insert(kMemory).second) {
    if (auto batches = remembered(*copy, wound.stretch); !batches.empty()) {
      wound.under_way = true;
      ++under_way_;
      return restore(wound.stretch, {std::move(batches), kMemory});
    }
  }
  // The main first: it hears so who is damaged, and has what was filled.
  const ReplicationRecord& record = copy->replication();
  const NodeId self = loop_.node().config.node_id;
  NodeId next = 0;
  bool nobody_has_it = true;
  for (const ReplicaMember& member : record.replicas) {
    if (member.node == self) continue;
    // Of a node that is away and drained nothing is hoped for any more.
    const auto node = loop_.image().find_node(member.node);
    const bool given_up = !member.alive && node && node->draining;
    nobody_has_it &= given_up || (member.alive && wound.without.contains(member.node));
    if (!member.alive || wound.asked.contains(member.node)) continue;
    if (next == 0 || member.node == record.main) next = member.node;
  }
  if (next != 0) return ask(wound, next);
  if (now_ms >= wound.read_again_ms) return read_again(wound);
  if (nobody_has_it && copy->replicated_log(is_internal(log)).leads() && !ask_store(wound, *copy)) {
    if (wound.corrupt_to > wound.stretch.from) return fill(wound, *copy);
    wound.again_ms = now_ms + kRefusedMs;
    if (wound.missing_file) wound.watched.end(std::unexpected(*wound.missing_file));
    if (wound.missing_file && !std::exchange(wound.was_reported, true)) {
      log::error("stored data is unavailable, and no other replica has it",
                 {{"partition", copy->describe()},
                  {"log", is_internal(log) ? "internal" : "messages"},
                  {"offsets", range_text(wound.stretch.from, wound.stretch.to)},
                  {"cause", wound.missing_file->message},
                  {"remedy", wound.missing_file->specific_remedy}});
    }
  }
  wound.asked.clear();
  wound.without.clear();
}

void Healing::read_again(Wound& wound) {
  assert(!wound.under_way);
  wound.under_way = true;
  ++under_way_;
  loop_.off_loop([this, stretch = wound.stretch] {
    auto read = loop_.node().shard->read_lost(stretch.log, stretch.from, kReadBytes);
    loop_.net_loop().post([this, stretch, read = std::move(read)]() mutable {
      was_read_again(stretch, std::move(read));
    });
  });
}

void Healing::was_read_again(const storage::LostStretch& stretch,
                             Result<std::vector<SharedBytes>> read) {
  Wound* const wound = find(stretch);
  if (read && wound != nullptr) {
    // Their rows vouch for these batches, so their epochs need no check.
    if (auto batches = fitting(std::move(*read), stretch, {}); !batches.empty())
      return restore(stretch, {std::move(batches), kMemory});
    read = fail(ErrorCode::kIo, "an intact batch cannot be split at the start of the log");
  }
  assert(under_way_ > 0);
  --under_way_;
  if (wound == nullptr) return;
  wound->under_way = false;
  const Error& error = read.error();
  const bool is_missing = error.code == ErrorCode::kDataLoss;
  wound->again_ms = wound->corrupt_to = 0;
  // Only a start looks for missing files.
  wound->read_again_ms = is_missing ? UINT64_MAX : loop_.net_loop().now_ms() + kRefusedMs;
  if (error.code == ErrorCode::kCorrupt)
    wound->corrupt_to = error.go_on_at == 0 ? stretch.to : std::min(error.go_on_at, stretch.to);
  else if (is_missing)
    wound->missing_file = error;
  else if (error.code == ErrorCode::kIo)
    log::warn("could not read corrupt data again; this will be retried",
              {{"error", error.message}});
}

// What was written lately is in memory still.
std::vector<SharedBytes> Healing::remembered(Partition& copy,
                                             const storage::LostStretch& stretch) const {
  std::vector<SharedBytes> batches;
  if (is_internal(stretch.log)) return batches;
  for (Offset at = stretch.from; at < stretch.to;) {
    SharedBytes bytes = copy.remembered(at);
    if (bytes.empty()) break;
    const auto header = batch::read_header(bytes.span());
    if (!header || !batch::verify_checksum(bytes.span(), *header)) break;
    at = header->end_offset();
    batches.push_back(std::move(bytes));
  }
  return fitting(std::move(batches), stretch, copy.replicated_log(false).copy().epochs);
}

void Healing::ask(Wound& wound, NodeId node) {
  const storage::LostStretch stretch = wound.stretch;
  const bool awaited = std::ranges::any_of(
      waiting_, [&](const Waiting& waiting) { return waiting.log == stretch.log; });
  wound.again_ms = 0;
  if (!awaited && !loop_.node().pace.take(kReadBytes)) return;  // in a moment
  wound.asked.insert(node);
  wound.under_way = true;
  ++under_way_;
  Offset compact_to = 0;
  if (Partition* const copy = replicas_.find_copy(partition_of(stretch.log))) {
    const CompactionMarks& marks = copy->replicated_log(is_internal(stretch.log)).copy().marks;
    compact_to = marks.needed_to_restore(stretch.from, stretch.to);
  }
  const auto question = [&](flatbuffers::FlatBufferBuilder& builder) {
    return node_body(
        protocol::Body::ReplicaRead,
        protocol::CreateReplicaRead(builder, partition_of(stretch.log), is_internal(stretch.log),
                                    stretch.from, stretch.to, false, 0, compact_to));
  };
  auto done = [this, stretch, node, awaited](Result<NodeFrame> answer) {
    const std::size_t had = answer ? answer->bytes.size() : 0;
    if (!awaited && had < kReadBytes) loop_.node().pace.give_back(kReadBytes - had);
    answered(stretch, node, std::move(answer));
  };
  if (loop_.links() == nullptr)
    return done(fail(ErrorCode::kUnreachable, "this node has no connections to other nodes"));
  loop_.links()->call(node, question, kAnswerMs, std::move(done));
}

bool Healing::ask_store(Wound& wound, Partition& copy) {
  const storage::LostStretch stretch = wound.stretch;
  const Node& node = loop_.node();
  // A chunk could bring back keys that compaction has deleted.
  if (!node.remote || is_internal(stretch.log) || !copy.tier().is_uploaded() ||
      stretch.from < copy.replicated_log(false).copy().marks.reach)
    return false;
  // A new main learns of the chunks with the next backup, and the store may fail for a while.
  const std::uint64_t now_ms = loop_.net_loop().now_ms();
  if (wound.store_deadline_ms == 0)
    wound.store_deadline_ms = now_ms + 10 * node.config.backup.interval_ms;
  if (!copy.tier().backed_up()) return now_ms < wound.store_deadline_ms;
  const RemoteLog chunks(&node.remote->cache, copy.tier().backed_up()->remote());
  if (!chunks.holds(stretch.from)) {
    if (stretch.from < copy.tier().backed_up()->end)
      log::error(
          "only the backups still have corrupt messages",
          {{"partition", copy.describe()},
           {"remedy", "Run andyx-cli backup restore-topic with --backup " +
                          std::to_string(copy.tier().backed_up()->last_bundle) +
                          ", or with the last backup before this loss, before it expires."}});
    return false;
  }
  wound.under_way = true;
  ++under_way_;
  auto download = [this, stretch, chunks, epochs = copy.replicated_log(false).copy().epochs] {
    const auto read = chunks.read(stretch.from, kReadBytes);
    const Patch patch{read ? fitting(read->split(), stretch, epochs) : std::vector<SharedBytes>(),
                      kMemory};
    const Error error =
        read ? Error{ErrorCode::kCorrupt, "the object store has other batches"} : read.error();
    loop_.net_loop().post([=, this] {
      if (patch.batches.empty()) return restored(stretch, patch, std::unexpected(error));
      restore(stretch, patch);
    });
  };
  loop_.off_loop(std::move(download), &node.remote->readers);
  return true;
}

void Healing::answered(const storage::LostStretch& stretch, NodeId node, Result<NodeFrame> answer) {
  Partition* const copy = replicas_.find_copy(partition_of(stretch.log));
  const auto* body = answer ? answer->frame->body_as_ReplicaReadReply() : nullptr;
  const bool has_nothing =
      body != nullptr && (body->batches() == nullptr || body->batches()->size() == 0);
  if (body != nullptr && !has_nothing && copy != nullptr) {
    auto batches = fitting(batches_of(*answer), stretch,
                           copy->replicated_log(is_internal(stretch.log)).copy().epochs);
    const CompactionMarks source{body->clean(), body->horizon(), body->reach()};
    const Offset reach = copy->replicated_log(is_internal(stretch.log)).copy().marks.reach;
    const bool compacted = stretch.from < std::max(reach, source.reach);
    if (compacted) hold_back_dirty(batches, *copy, node, source);
    if (!batches.empty() && !compacted) return restore(stretch, {std::move(batches), node});
    if (!batches.empty() && !copy->removed() && !copy->replicated_log(false).cutting())
      return restore_compacted(*copy, stretch, {std::move(batches), node}, source);
  }
  --under_way_;
  Wound* const wound = find(stretch);
  if (wound == nullptr) return;
  wound->under_way = false;
  if (has_nothing) wound->without.insert(node);
}

// The marks must be durable before the batches are.
void Healing::restore_compacted(Partition& copy, const storage::LostStretch& stretch, Patch patch,
                                const CompactionMarks& source) {
  const Offset from = batch::read_header(patch.batches.front().span())->base_offset;
  copy.compaction().prepare_repair(
      from, source, [this, stretch, patch = std::move(patch)](bool stored) mutable {
        if (stored) return restore(stretch, std::move(patch));
        restored(stretch, patch,
                 fail(ErrorCode::kStorageFailed, "cannot store the state of the compaction"));
      });
}

void Healing::fill(Wound& wound, Partition& copy) {
  const storage::LostStretch whole = wound.stretch;
  assert(wound.corrupt_to > whole.from && wound.corrupt_to <= whole.to);
  storage::LostStretch stretch = whole;
  stretch.to = wound.corrupt_to;
  const bool internal = is_internal(stretch.log);
  log::error(internal ? "subscription acknowledgements are lost because they are corrupt on "
                        "disk; the affected messages will be redelivered"
                      : "messages are lost: they are corrupt on disk, and no other replica has "
                        "them",
             {{"topic", copy.topic_name()},
              {"partition", copy.index()},
              {"offsets", range_text(stretch.from, stretch.to)}});
  wound.under_way = true;
  ++under_way_;
  restore(whole, {lost_batches(stretch, copy.replicated_log(internal).copy().epochs), kMemory});
}

void Healing::restore(const storage::LostStretch& stretch, Patch patch) {
  auto& queue = patches_[stretch.log];
  queue.emplace_back(stretch, std::move(patch));
  if (queue.size() == 1) restore_first(stretch.log);
}

void Healing::restore_first(storage::LogId log) {
  const std::vector<SharedBytes> batches = patches_.at(log).front().second.batches;
  const auto finish = [this, log](const Status& status) {
    auto& queue = patches_.at(log);
    const auto [stretch, patch] = std::move(queue.front());
    queue.pop_front();
    const bool has_next = !queue.empty();
    if (!has_next) patches_.erase(log);
    restored(stretch, patch, status);
    if (has_next) restore_first(log);
  };
  auto put_in_place = [this, log, batches, finish](const Status& prepared) {
    if (!prepared) return finish(prepared);
    loop_.off_loop([this, log, batches, finish] {
      const Status status = loop_.node().shard->restore(log, batches);
      loop_.net_loop().post([finish, status] { finish(status); });
    });
  };
  Partition* const copy = replicas_.find_copy(partition_of(log));
  if (copy == nullptr || copy->removed() || is_internal(log)) return put_in_place({});
  restore_rows(*copy, batches, std::move(put_in_place));
}

// Writes every row that an append would have written with the batches. Lost messages are counted
// before the log says so: what is counted twice is known.
void Healing::restore_rows(Partition& copy, const std::vector<SharedBytes>& batches,
                           StatusDone done) {
  std::vector<storage::StatePut> puts;
  for (const SharedBytes& bytes : batches) {
    const auto header = batch::read_header(bytes.span());
    if (header && header->lost()) copy.count_lost(*header, puts);
  }
  StatusDone count = [this, id = copy.id(), puts = std::move(puts),
                      done = std::move(done)](const Status& prepared) mutable {
    if (puts.empty()) return done(prepared);
    disks_.cursor_writes(id).add(
        {}, std::move(puts),
        [prepared, done = std::move(done)](ErrorCode) mutable { done(prepared); }, Awaited::kNo);
  };
  copy.due_index().restore_rows(batches, [self = copy.self(), batches,
                                          count = std::move(count)](const Status& written) mutable {
    if (!written) return count(written);
    prepare_transactions_for_repair(*self, batches, std::move(count));
  });
}

void Healing::restored(const storage::LostStretch& stretch, const Patch& patch,
                       const Status& status) {
  --under_way_;
  Partition* const copy = replicas_.find_copy(partition_of(stretch.log));
  const std::string where = copy != nullptr ? copy->describe() : "a removed partition";
  if (Wound* const wound = find(stretch)) {
    wound->under_way = false;
    const bool own = patch.from == kMemory;  // of others: the next one is asked
    wound->again_ms = status || !own ? 0 : loop_.net_loop().now_ms() + kRefusedMs;
  }
  if (!status) {
    log::warn("could not repair corrupt data on disk",
              {{"partition", where},
               {"offsets", range_text(stretch.from, stretch.to)},
               {"error", status.error().message}});
  } else if (copy != nullptr) {
    const auto first = batch::read_header(patch.batches.front().span());
    const auto last = batch::read_header(patch.batches.back().span());
    if (!first->lost()) {
      log::info("repaired corrupt data on disk",
                {{"partition", where},
                 {"log", is_internal(stretch.log) ? "internal" : "messages"},
                 {"offsets", range_text(first->base_offset, last->end_offset())},
                 {"from_node", patch.from == kMemory ? loop_.node().config.node_id : patch.from}});
    }
    if (!is_internal(stretch.log)) {
      copy->reader().log_rewritten();  // a repair can change which batches are aborted
      copy->restored(patch.batches);
    }
  }
  look();
}

// ---- For other copies ----

Result<std::vector<SharedBytes>> Healing::read_copy(storage::StorageShard& shard,
                                                    storage::LogId log, Offset from, Offset to) {
  const LogSource source(shard, log);
  const storage::LogState state = source.state();
  to = std::min(to, state.end_offset);
  auto read = source.read_intact(
      {.from = std::max(from, state.start_offset), .to = to, .read_bytes = kReadBytes});
  // The log may have been truncated or dropped meanwhile.
  if (!read &&
      (read.error().code == ErrorCode::kOffsetOutOfRange || source.state().end_offset < to))
    return std::vector<SharedBytes>{};
  ANDYX_TRY(read);
  return read->split();
}

Result<CopyRange> Healing::read_range(storage::StorageShard& shard, storage::LogId log, Offset from,
                                      Offset to) {
  const auto read_marks = [&]() -> Result<CompactionMarks> {
    if (is_internal(log)) return CompactionMarks{};
    return ReplicatedLog::read_marks(shard, partition_of(log));
  };
  auto before = read_marks();
  if (!before) return std::unexpected(before.error());
  // An empty range is a poll, whose result can become the caller's horizon. A repair can lower the
  // clean offset to the first corrupt one, and could not continue with a horizon above that.
  if (from == to) {
    for (const storage::LostStretch& lost : shard.lost()) {
      if (lost.log == log) before->clean = std::min(before->clean, lost.from);
    }
  }
  auto batches = read_copy(shard, log, from, to);
  if (!batches) return std::unexpected(batches.error());
  const auto after = read_marks();
  if (!after) return std::unexpected(after.error());
  return CopyRange{std::move(*batches), marks_during(*before, *after)};
}

}  // namespace andyx::server
