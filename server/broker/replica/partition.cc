#include "server/broker/replica/partition.h"

#include <algorithm>
#include <cassert>
#include <utility>

#include "protocol/base/try.h"
#include "server/base/log.h"
#include "server/broker/keys/partition_keys.h"
#include "server/broker/log/dedup_recover.h"
#include "server/broker/log/due_rows.h"
#include "server/broker/log/partition_rows.h"
#include "server/broker/loop/log_ids.h"
#include "server/broker/loop/replication_control.h"
#include "server/broker/replica/lost_return.h"
#include "server/broker/replica/mirror_queue.h"
#include "server/broker/subscription/partition_outputs.h"
#include "server/core/batch/kafka_batch.h"
#include "server/core/cluster/problem_kinds.h"
#include "server/core/metadata/backup_records.h"
#include "server/core/metadata/partition_replication.h"
#include "server/core/metadata/problem_mutes.h"
#include "server/core/partition/due_row.h"
#include "server/core/partition/state_keys.h"
#include "server/core/replication/internal_log_record.h"

namespace andyx::server {
namespace {

struct RecoveredPartition {
  PartitionCore::Recovered core;
  ProducerSnapshot::Stored snapshot;
  RemoteRange remote;
};

// `empty_at`: where a log that storage does not know begins.
Result<RecoveredPartition> recover_core(storage::StorageShard& shard, PartitionId id,
                                        std::uint32_t dedup_window_ms, Offset empty_at = 0) {
  PartitionCore::Recovered recovered;
  auto state = shard.log_state(data_log(id));
  if (!state) state = storage::LogState{.start_offset = empty_at, .end_offset = empty_at};
  recovered.start_offset = state->start_offset;
  recovered.end_offset = state->end_offset;
  recovered.last_append_time_us = state->last_append_time_us;
  auto producers = ProducerSnapshot::recover(shard, id, *state, dedup_window_ms);
  if (!producers) return std::unexpected(producers.error());
  recovered.producers = std::move(producers->table);
  recovered.dedup = std::move(producers->dedup);
  const auto remote = PartitionTier::recover(shard, id);
  ANDYX_TRY(remote);
  if (!remote->empty()) recovered.start_offset = remote->start;
  return RecoveredPartition{std::move(recovered), producers->stored, *remote};
}

Result<LostMessages> read_lost_messages(const storage::StorageShard& shard, PartitionId id) {
  const auto row = shard.get(storage::Table::kCursor, lost_messages_key(id));
  if (!row) return std::unexpected(row.error());
  return *row ? LostMessages::decode(**row) : LostMessages();
}

// Returns an offset that is above all lost messages.
Offset loss_end_of(const PartitionLog& partition) {
  const auto& ranges = partition.lost_messages().ranges();
  std::uint64_t listed = 0;
  for (const OffsetRange& range : ranges) listed += range.last - range.first + 1;
  if (listed < partition.lost_messages().count()) return partition.core().end_offset();
  return ranges.empty() ? 0 : ranges.back().last + 1;
}

// Metadata from before this start could lack a replica. The coordinators of an internal topic have
// continued without the lost records.
void read_lost_again(CoreLoop& loop, const Topic& topic, const PartitionRecord& record,
                     const ReplicationRecord& replication, LostMessages& lost) {
  const Node& node = loop.node();
  if (replication.replicas.size() != 1 ||
      replication.replicas.front().incarnation != node.incarnation || topic.internal())
    return;
  const std::uint64_t before = lost.count();
  // Tiering would replace the messages with the lost batches that it has uploaded, and only the
  // object store knows how far it has come.
  if (before == 0 || may_have_remote_messages(topic)) return;
  // After accepting the loss, the operator may have published the messages again.
  const Problem loss = loss_problem(topic, record.partition_id, record.index, before);
  if (find_mute(loop.image(), loss.id()).accepted_messages != 0) return;
  if (const Status read =
          return_lost_messages(*node.shard, loop.image_pointer(), record.partition_id, lost);
      !read)
    log::warn("could not check whether all lost messages are still corrupt",
              {{"topic", topic.name.path()},
               {"partition", record.index},
               {"error", read.error().message}});
  if (lost.count() < before)
    log::warn("lost messages are readable again",
              {{"topic", topic.name.path()},
               {"partition", record.index},
               {"messages", before - lost.count()},
               {"remedy", "Reset the subscriptions and groups that have skipped them."}});
}

}  // namespace

// ---- Opening ----

Partition::Partition(LoopReplicas& owner, LoopSubscriptions& shared,
                     std::shared_ptr<const Topic> topic, const PartitionRecord& record,
                     PartitionCore core)
    : SubscribedLog(shared, std::move(topic), record, std::move(core)), owner_(owner) {}

Partition::~Partition() = default;

Result<std::shared_ptr<Partition>> Partition::open(LoopReplicas& owner, LoopSubscriptions& shared,
                                                   const std::shared_ptr<const Topic>& topic,
                                                   const PartitionRecord& record,
                                                   const ReplicationRecord& replication) {
  auto& shard = *shared.logs.replication.loop.node().shard;
  if (auto whole = finish_cut(shard, record.partition_id); !whole)
    return std::unexpected(whole.error());
  auto lost = read_lost_messages(shard, record.partition_id);
  if (!lost) return std::unexpected(lost.error());
  read_lost_again(shared.logs.replication.loop, *topic, record, replication, *lost);
  if (topic->effective.key_index) ANDYX_TRY(drop_outdated_key_index(shard, record.partition_id));
  auto recovered = recover_core(shard, record.partition_id, topic->effective.dedup_window_ms);
  if (!recovered) return std::unexpected(recovered.error());
  const auto aborts = AbortIndex::recover(shard, record.partition_id);
  if (!aborts) return std::unexpected(aborts.error());
  auto partition = std::make_shared<Partition>(
      owner, shared, topic, record, PartitionCore(record.main_epoch, std::move(recovered->core)));
  partition->lost_messages_ = std::move(*lost);
  partition->aborts_.reset(*aborts);
  partition->tier_.reset(recovered->remote);
  if (auto status = partition->log_.recover(); !status) return std::unexpected(status.error());
  if (auto status = partition->sole_copy_.recover(); !status)
    return std::unexpected(status.error());
  if (auto status = partition->discards_.recover(); !status) return std::unexpected(status.error());
  if (auto status = partition->compaction_.recover(); !status)
    return std::unexpected(status.error());
  const bool alone = replication.replicas.size() <= 1;  // it serves when it is open
  if (auto status = partition->cursor_log_.recover(alone); !status)
    return std::unexpected(status.error());
  if (partition->core().end_offset() > 0) {
    if (auto status = partition->due_.recover(); !status) return std::unexpected(status.error());
    partition->watch();  // rows of delayed messages are to be counted
    // If key-index was turned off while the node was stopped, the indexer deletes what is left.
    if (!topic->effective.key_index) {
      const auto index = shard.read_key_index(data_log(record.partition_id), {});
      if (index && index->head.seed != 0) partition->keys();
    }
  }
  // No other replica can prove that this one is current, and there may be no controller to note
  // that.
  if (alone && topic->effective.key_index &&
      !shared.logs.replication.disk_trust.opens_confirmed(record.partition_id))
    partition->produce_queue_.version_skip().require(net::wall_time_us());
  partition->apply_topic(topic);
  if (!shared.logs.replication.disk_trust.opens_confirmed(record.partition_id)) {
    partition->log_.distrust();
    partition->cursor_log_.log().distrust();
  }
  if (!alone) {
    partition->core_.commits_by_set(partition->log_.copy().committed);
    partition->due_.suspend();  // counted when it becomes main
  }
  partition->adopt(replication);
  partition->producer_snapshot_.reset(recovered->snapshot);
  partition->limit_message_ids();
  partition->is_opened_ = true;
  return partition;
}

void Partition::apply_topic(const std::shared_ptr<const Topic>& topic) {
  topic_ = topic;
  core_.dedup().set_window(topic->effective.dedup_window_ms);
  if (serving_) subscriptions_.sync();
  retention_.set_policy(topic->effective.retention);
  if (compaction_.apply_settings() || retention_.active() || joining_replica() != 0) watch();
  if (keys_ || topic->effective.key_index) keys().settings_changed();
  if (serving_ && is_mirrored()) note_end_of_copy(*this);
}

// ---- Batches on their way to storage ----

MirrorQueue& Partition::mirror_queue() {
  if (!mirror_queue_) mirror_queue_ = std::make_unique<MirrorQueue>(*this, core_);
  return *mirror_queue_;
}

PartitionKeys& Partition::keys() {
  if (!keys_) keys_ = std::make_unique<PartitionKeys>(*this, cursor_log_);
  return *keys_;
}

bool Partition::is_key_index_behind() const {
  return keys_ && keys_->indexer().holds_back_producers();
}

bool Partition::is_loss_accepted() const {
  const Problem loss = loss_problem(*topic_, id_, index_, lost_messages_.count());
  // A replica that was added later may have counted fewer messages.
  return find_mute(loop_.image(), loss.id()).accepted_messages >=
         std::max<std::uint64_t>(loss.messages, 1);
}

Offset Partition::indexed_offset() { return keys().indexer().indexed_offset(); }

std::optional<std::string> Partition::key_index_failure() const {
  if (!keys_ || keys_->health().state() != IndexState::kFailing) return std::nullopt;
  return keys_->indexer().error();
}

void Partition::produce(AppendRequest request, MemoryCharge memory, AppendDone done) {
  if (keys_ || request.conditions)
    return keys().produce(std::move(request), std::move(memory), std::move(done));
  produce_unchecked(std::move(request), std::move(memory), std::move(done));
}

void Partition::append(const PartitionCore::Produced& produced, const batch::Header& header,
                       SharedBytes batch, protocol::Acks acks, std::uint64_t token,
                       Awaited awaited) {
  assert(is_main() && !produced.duplicate);
  batch::patch_server_fields(batch.mutable_data(), produced.epoch, produced.base_offset,
                             produced.append_time_us);
  batch::Header stored = header;
  stored.main_epoch = produced.epoch;
  stored.base_offset = produced.base_offset;
  stored.append_time_us = produced.append_time_us;
  if ((header.flags & batch::kFlagLogAppendTime) != 0) batch::stamp_log_append_time(batch, stored);
  traffic_.add_in(batch.size());
  loop_.topic_counters().of(topic_id_).traffic +=
      {.messages_in = header.records(), .bytes_in = batch.size()};
  bool pins_much = batch.size() * limits::kMinPinShare < batch.charged_bytes();
  // The native view of a compacted batch can be much larger than the cache expects.
  if (header.removed != 0 && header.records() != 0)
    cache_.clear();
  else
    cache_.append(produced.base_offset, header.count,
                  pins_much ? SharedBytes::copy_of(batch.span()) : batch);
  std::vector<storage::StatePut> puts;
  if (auto row = log_.appended(stored, batch, acks, token, awaited))
    puts.push_back(std::move(*row));
  if (discards_.at_risk(acks))
    puts.push_back(discards_.will_acknowledge({produced.epoch, produced.end_offset}));
  if ((header.flags & batch::kFlagMessageIds) != 0) limit_message_ids();
  write(stored, std::move(batch), std::move(puts), awaited);
  log_.act();
}

// As replica.
void Partition::store(const batch::Header& header, SharedBytes batch,
                      std::vector<storage::StatePut> puts, Awaited awaited) {
  std::vector<std::uint64_t> ids;
  if (core_.dedup().on()) ids = message_ids(batch.span(), header);
  if (header.lost()) count_lost(header, puts);
  core_.replicated(header, ids);
  if (!ids.empty()) limit_message_ids();
  write(header, std::move(batch), std::move(puts), awaited);
}

// With what is derived from it.
void Partition::write(const batch::Header& header, SharedBytes batch,
                      std::vector<storage::StatePut> puts, Awaited awaited) {
  if (header.producer_id != 0) producer_snapshot_.changed();
  if (keys_) keys_->appended(header, batch);
  Writing writing{.from = header.base_offset,
                  .to = header.end_offset(),
                  .append_time_us = header.append_time_us,
                  .size_bytes = batch.size(),
                  .due = {}};
  if ((header.flags & batch::kFlagDeliverAt) != 0) {
    writing.due = DueIndex::rows_of(batch.span(), header, header.append_time_us);
    auto rows = due_.puts_of(writing.due);
    puts.insert(puts.end(), std::make_move_iterator(rows.begin()),
                std::make_move_iterator(rows.end()));
  }
  if (header.is_transactional()) {
    if (header.is_marker()) writing.aborted = core_.producers().last_abort_row();
    if (writing.aborted) puts.push_back(aborts_.put_of(*writing.aborted));
    if (is_main()) watch();
  }
  std::vector<storage::LogAppend> appends;
  appends.push_back({data_log(id_), std::move(batch)});
  write_begins();
  // Offset commits, like acknowledgements, continue while a full disk rejects messages.
  WriteQueue& queue = internal_ ? cursor_writes() : writes();
  auto on_written = [self = self(), writing = std::move(writing)](ErrorCode error) {
    self->written(writing, error);
  };
  // Retention cannot free space above the stable offset, so markers must not wait for space.
  if (header.is_marker())
    queue.add_from_reserve(std::move(appends), std::move(puts), std::move(on_written), awaited);
  else
    queue.add(std::move(appends), std::move(puts), std::move(on_written), awaited);
}

void Partition::written(const Writing& batch, ErrorCode error) {
  assert(writes_under_way_ > 0);
  if (deleted_ || removed_) return write_ended();
  --writes_under_way_;
  if (error == ErrorCode::kOk) {
    core_.durable(batch.to);
    owner_.batch_stored(batch.size_bytes);
    producer_snapshot_.appended(batch.size_bytes);
    due_.added(batch.due);
    subscriptions_.note_batch(batch.append_time_us, batch.to);
    if (batch.aborted) aborts_.added(*batch.aborted);
    retention_.appended(batch.to, batch.append_time_us, batch.size_bytes);
    if (!batch.due.empty()) watch();
    log_.written(batch.from, batch.to, error);
    if (take_over_) settle_role();
    return;
  }
  Offset from = batch.from;
  if (error == ErrorCode::kStorageFailed) {
    core_.storage_failed();
    from = core_.committed_offset();
  } else {
    core_.append_refused(from, batch.to);
    producer_snapshot_.rolled_back(from);
    if (keys_) keys_->rolled_back(from);
  }
  cache_.truncate(from);
  produce_queue_.refused(from, error);
  if (mirror_queue_) mirror_queue_->fail_appended(error);
  log_.written(batch.from, batch.to, error);
  if (error == ErrorCode::kStorageFailed) produce_queue_.storage_failed();
}

void Partition::committed_moved(Offset committed) {
  core_.committed(committed);
  producer_snapshot_.committed_moved();
  if (!is_main()) {
    if (keys_) keys_->committed();
    return reader_.committed_moved();
  }
  // A fetch session that starts after an acknowledgement must already know about its batch.
  reader_.notify_watchers();
  produce_queue_.committed();
  if (mirror_queue_) mirror_queue_->committed();
  reader_.committed_moved();
  subscriptions_.committed(core_.stable_offset());
  if (keys_) keys_->committed();
}

void Partition::answer(std::uint64_t token, ErrorCode error) {
  if (token != MirrorQueue::kToken) return produce_queue_.answer(token, error);
  if (error != ErrorCode::kOk) mirror_queue_->fail_appended(error);
}

// ---- What becomes of messages as time goes ----

bool Partition::every_second(TimeUs now_us, std::size_t& reads_left) {
  // Compaction would make a move to another disk start again.
  bool is_busy = disks().is_moving(id_) || compaction_.every_second(now_us, reads_left);
  if (keys_ && keys_->every_second(reads_left)) is_busy = true;
  if (check_move()) is_busy = true;
  if (role_ == Role::kReplica) {  // its start follows its main's, and so do its delayed messages
    const LocalCopy& internal = cursor_log_.log().copy();
    return watched_ = due_.every_second_of_replica(internal.committed, reads_left) || is_busy;
  }
  if (!serving_) return watched_ = is_busy;
  const bool due = due_.every_second(now_us, !subscriptions_.empty(), reads_left);
  cursor_log_.due_rows_removed(due_.rows_removed_to());
  retention_.every_second(now_us, reads_left);
  const bool in_transaction = transactions_.every_second(now_us);
  const bool is_stranded = has_stranded_consumers();
  if (is_stranded) loop_.node().replication->ask_new_epoch(topic_id_, index_, record_.main_epoch);
  watched_ = due || retention_.active() || in_transaction || is_busy || is_stranded;
  return watched_;
}

void Partition::advance_start(Offset to, bool asked) {
  to = std::min(to, core_.stable_offset());
  if (to <= core_.start_offset() || !serving_ || core_.failed()) return;
  const Offset local_start = location_.local_start();
  if (!producer_snapshot_.delete_below(std::max(to, local_start))) return;
  tier_.start_advanced(to);
  if (to <= local_start)
    log_.notify_followers();
  else
    log_.start_advanced(to);
  core_.start_advanced(to);
  cache_.drop_below(to);
  reader_.notify_watchers();  // a fetch session reports the new start of an idle partition
  for (auto& [id, subscription] : subscriptions_) subscription->log_start_advanced(to, asked);
  subscriptions_.cancellations().log_start_advanced();
  if (keys_) keys_->start_advanced();
}

// As replica.
void Partition::start_moved(Offset start) {
  if (start > remote_.end()) raise_start(start);
  producer_snapshot_.delete_below(start);
}

void Partition::follow_remote_range(const RemoteRange& of_main) {
  tier_.follow(of_main);
  if (!remote_.empty()) raise_start(std::min(of_main.start, remote_.end()));
}

void Partition::raise_start(Offset start) {
  if (start <= core_.start_offset()) return;
  tier_.start_advanced(start);
  core_.start_advanced(start);
  reader_.notify_watchers();
  if (keys_) keys_->start_advanced();
}

bool Partition::shorten_log(Offset start) {
  start = tier_.limit_deletion(start);
  const auto advanced = loop_.node().shard->advance_start(data_log(id_), start);
  if (!advanced)
    log::warn("could not advance the start of a log",
              {{"partition", describe()}, {"error", advanced.error().message}});
  else
    aborts_.start_advanced(start);
  return advanced.has_value();
}

void Partition::count_lost(const batch::Header& header, std::vector<storage::StatePut>& puts) {
  if (!lost_messages_.add(header.base_offset, header.end_offset())) return;
  std::erase_if(puts, [key = lost_messages_key(id_)](const storage::StatePut& put) {
    return put.key == key;  // of the batch before it
  });
  puts.push_back({storage::Table::kCursor, lost_messages_key(id_), lost_messages_.encode()});
}

void Partition::restored(std::span<const SharedBytes> batches) {
  for (const SharedBytes& bytes : batches) {
    const auto header = batch::read_header(bytes.span());
    if (!header->lost()) {
      core_.producers().restored(*header);
      // The repair corrects rows in storage only, so those in memory must not be used any more.
      if (header->is_transactional())
        aborts_.reset({.first_marker = 0, .log_end = core_.end_offset()});
      core_.dedup().restored(message_ids(bytes.span(), *header), header->base_offset,
                             header->append_time_us);
      continue;
    }
    for (auto& [id, subscription] : subscriptions_)
      subscription->lose(header->base_offset, header->last_offset());
  }
  if (serving_) committed_moved(core_.committed_offset());  // a marker may have been restored
}

// ---- Roles: the image says them ----

void Partition::adopt(const ReplicationRecord& record) {
  if (deleted_ || removed_) return;
  const NodeId self = loop_.node().config.node_id;
  if (record.main == self && record.version == record_.version + 1 && record_.main == 0 &&
      !record_.replicas.empty() && !record_.is_eligible(self)) {
    log::error("an unclean election made this outdated replica the main; later messages are lost",
               {{"partition", describe()}, {"from_offset", core_.end_offset()}});
  }
  const bool has_changed = record.version != record_.version;
  if (record.main_epoch != record_.main_epoch) redirected_to_.clear();
  record_ = record;
  discards_.follow_main(record.main);
  if (has_stranded_consumers()) watch();
  if (role_ == Role::kReplica && has_changed) reader_.fail_parked(not_main());
  if (knows_this_start()) sole_copy_.update(!replicated(), loss_end_of(*this), shared_from_this());
  // Only an outdated disk can say that it has the only replica, although there are other members.
  if (knows_this_start() && std::exchange(has_led_alone_, false) && has_other_member(record_)) {
    if (is_main()) step_down();
    log_.distrust();
    cursor_log_.log().distrust();
  }
  if (replicated() && is_main()) core_.commits_by_set(core_.committed_offset());
  if (is_main()) {
    log_.image_moved(record_);
    cursor_log_.image_moved(internal_record());
    if (log_.leads() && cursor_log_.log().leads())
      core_.begin_epoch(log_.epoch());
    else
      step_down();
  }
  if (comparison_) comparison_->image_moved(record_);
  settle_role();
}

void Partition::note_redirect(NodeId follower) {
  if (std::ranges::count(redirected_to_, follower) == 0) redirected_to_.push_back(follower);
  if (has_stranded_consumers()) watch();
}

bool Partition::has_stranded_consumers() const {
  return std::ranges::any_of(redirected_to_, [this](NodeId follower) {
    const ReplicaMember* member = record_.find(follower);
    return member != nullptr && !member->alive;
  });
}

ReplicationRecord Partition::internal_record() const {
  const MainCore* main = log_.main();
  return internal_log_record(record_,
                             main != nullptr && main->pending() ? &*main->pending() : nullptr);
}

// The next role begins when nothing of the last one is left: no cut, no refused write.
void Partition::settle_role() {
  if (removed_) return free_copy();
  if (deleted_ || core_.failed() || !log_.settled() || !cursor_log_.log().settled()) return;
  if (is_main()) {
    if (replicated() && log_.main() == nullptr) log_.image_moved(record_);
    if (replicated() && cursor_log_.log().main() == nullptr)
      cursor_log_.image_moved(internal_record());
    if (!cursor_log_.loaded() && !serving_) cursor_log_.load();
    return;
  }
  const NodeId self = loop_.node().config.node_id;
  if (record_.main == self) {
    if (!may_lead()) return;
    const bool compares = is_comparing() || (!is_confirmed() && has_other_member(record_));
    if (compares ? has_compared() : taken_over()) become_main();
    return;
  }
  take_over_.reset();
  if (std::exchange(role_, Role::kReplica) != Role::kReplica) watch();
  core_.commits_by_set(log_.copy().committed);
  log_.follow(record_);
  cursor_log_.follow(record_);
}

// An image from before this start of the node may be out of date: other copies may have come since.
bool Partition::knows_this_start() const {
  const Node& node = loop_.node();
  const auto me = loop_.image().find_node(node.config.node_id);
  return !me || me->incarnation == node.incarnation;
}

// Without such an image only what the disk says counts: the only copy has no other main.
bool Partition::may_lead() const {
  const Node& node = loop_.node();
  if (!replicated()) return knows_this_start() || sole_copy_.noted();
  const ReplicaMember* me = record_.find(node.config.node_id);
  return me != nullptr && me->incarnation == node.incarnation;
}

bool Partition::has_compared() {
  take_over_.reset();
  if (!comparison_) {
    comparison_ = std::make_unique<LogComparison>(loop_logs_.replication,
                                                  LogComparison::Subject{topic_id_, index_, id_},
                                                  log_, cursor_log_.log());
  }
  if (!comparison_->is_active()) comparison_->begin(record_);
  return comparison_->is_confirmed(record_);
}

bool Partition::taken_over() {
  if (!take_over_ || take_over_->epoch() != record_.main_epoch) {
    const std::vector<NodeId> others = who_may_hold_more();
    if (others.empty()) return true;
    take_over_ = std::make_shared<TakeOver>(loop_, log_, id_, record_.main_epoch, others, [this] {
      if (take_over_) settle_role();
    });
    take_over_->begin(loop_logs_.replication.former_mains);
  }
  return take_over_->finished();
}

// Where the last main is known, and was followed: that one, if it lives. Else any copy that does.
std::vector<NodeId> Partition::who_may_hold_more() const {
  const NodeId self = loop_.node().config.node_id;
  MainEpoch known = log_.epoch();
  NodeId main = self;
  if (const ReplicaCore* followed = log_.replica();
      followed != nullptr && followed->matched() && followed->epoch() > known) {
    known = followed->epoch();
    main = followed->main();
  }
  std::vector<NodeId> others;
  const bool is_successor = known + 1 == record_.main_epoch;
  // A former main keeps its log for a while after its replica has been removed.
  if (is_successor || record_.find(main) == nullptr) {
    const auto before = loop_.image().find_node(main);
    if (main != self && before && before->alive) others.push_back(main);
  }
  if (is_successor) return others;
  for (const ReplicaMember& member : record_.replicas) {
    if (member.node != self && member.alive && !member.observer) others.push_back(member.node);
  }
  return others;
}

void Partition::become_main() {
  assert(!is_main());
  ++loop_.counters().mains;
  take_over_.reset();
  const NodeId awaited = comparison_ && !is_confirmed() ? comparison_->awaited() : 0;
  comparison_.reset();
  has_led_alone_ = !knows_this_start();
  role_ = Role::kMain;
  traffic_ = {};
  core_.begin_epoch(record_.main_epoch);
  transactions_.main_began();
  if (replicated()) {
    core_.commits_by_set(log_.copy().committed);
    log::info("became the main of a partition",
              {{"partition", describe()}, {"epoch", record_.main_epoch}});
  }
  log_.lead(record_);
  if (awaited != 0 && log_.main() != nullptr) {
    log_.give_up_waiting(awaited);
    produce_queue_.version_skip().require(net::wall_time_us());
  }
  cursor_log_.lead(internal_record());
  if (!cursor_log_.loaded()) cursor_log_.load();
  serve_if_ready();
}

void Partition::cursors_loaded(DueKey due_removed_to) {
  assert(is_main() && cursor_log_.loaded());
  due_.resume(core_.durable_offset(), due_removed_to);
  retention_.restart(core_.durable_offset());
  retention_.set_policy(topic_->effective.retention);
  serve_if_ready();
}

void Partition::serve_if_ready() {
  const bool ready = cursor_log_.loaded() && log_.serving() && cursor_log_.log().serving();
  if (!is_main() || serving_ || !ready) return;
  serving_ = true;
  watch();
  subscriptions_.serve(cursor_log_.take_content());
  if (is_mirrored()) note_end_of_copy(*this);
}

void Partition::step_down() {
  // The cores answer who waits for copies; then the role is gone.
  log_.stand_down();
  role_ = Role::kNone;
  const Error gone = not_main();
  fail_everybody(
      {ErrorCode::kTimedOut,
       describe() + ": this node stopped being the main, so the batch may or may not have "
                    "been stored"},
      gone);
  discards_.stepped_down();
  cursor_log_.stand_down(gone);
  due_.suspend();
  cache_.clear();
  log::info("no longer the main of a partition",
            {{"partition", describe()}, {"epoch", core_.epoch()}, {"main", record_.main}});
  owner_.main_lost(topic_id_, index_, gone);
}

bool Partition::tick_replication() {
  const bool messages = log_.tick(), internal = cursor_log_.log().tick();
  const auto is_starting = [this] { return (is_main() && !serving_) || is_comparing(); };
  if (is_starting()) settle_role();
  return messages || internal || is_starting();
}

// ---- The in-sync set ----

// Growth is sent when both logs wait for the joiner: only then it holds what either has committed.
void Partition::consider_growth() {
  const MainCore* messages = log_.main();
  const MainCore* internal = cursor_log_.log().main();
  if (messages == nullptr || internal == nullptr) return;
  const auto &wanted = messages->pending(), &agreed = internal->pending();
  if (!wanted || !agreed || wanted->version != agreed->version || !cursor_log_.whole_in_log())
    return;
  for (const SetProposal::Member& member : wanted->in_sync) {
    const bool waited_for = record_.is_in_sync(member.node) ||
                            std::ranges::find(agreed->in_sync, member) != agreed->in_sync.end();
    if (!waited_for) return;
  }
  send_proposal(*wanted);
}

void Partition::send_proposal(const SetProposal& proposal) {
  if (grows(record_, proposal) && sole_copy_.noted())  // comes again
    return sole_copy_.update(!replicated(), loss_end_of(*this), shared_from_this());
  if (auto* control = loop_.node().replication)
    control->propose_in_sync(topic_id_, index_, proposal);
}

void Partition::propose(const SetProposal& proposal) {
  cursor_log_.image_moved(internal_record());  // it sees who is to join
  propose_internal(proposal);
}

void Partition::propose_internal(const SetProposal& proposal) {
  if (grows(record_, proposal))
    consider_growth();
  else
    send_proposal(proposal);
}

void Partition::ask_for_new_epoch(MainEpoch epoch) {
  if (auto* control = loop_.node().replication) control->ask_new_epoch(topic_id_, index_, epoch);
}

void Partition::pulls_failing(bool failing) {
  if (auto* control = loop_.node().replication) control->pulls_failing(id_, failing);
}

// ---- As main, for replicas ----

std::vector<Offset> Partition::replica_offsets() const {
  std::vector<Offset> offsets;
  for (const ReplicaMember& member : record_.replicas) {
    const bool here = member.node == loop_.node().config.node_id;
    const auto known = log_.main() != nullptr ? log_.main()->durable_of(member.node) : std::nullopt;
    offsets.push_back(here ? core_.durable_offset() : known.value_or(kNoOffset));
  }
  return offsets;
}

// Returns whether this main is filling a new replica. That makes progress only if its lag shrinks.
bool Partition::check_move() {
  const NodeId to = serving_ && log_.main() != nullptr ? joining_replica() : 0;
  const auto end = to == 0 ? std::nullopt : log_.main()->durable_of(to);
  const Offset lag = end ? core_.end_offset() - std::min(*end, core_.end_offset()) : kNoOffset;
  if (std::exchange(moving_to_, to) != to || lag < least_move_lag_) {
    least_move_lag_ = lag;
    watched_move_.end();
  }
  if (to != 0)
    watched_move_.begin(loop_,
                        {&problems::kMoveStalled, "fill a new replica of", topic_id_, index_});
  return to != 0;
}

std::vector<std::uint8_t> Partition::state_below(Offset start) {
  return core_.producers().encode(start);
}

// The note makes an interrupted cut whole at the next start: rows of delayed messages go with them.
std::optional<ReplicatedLog::CutWork> Partition::cut_work(const CutLog& cut, ByteSpan state,
                                                          const RemoteRange& remote) {
  // A snapshot of the old log must not be stored after the truncation has checked the rows. The
  // rows of a deleted partition no longer matter.
  if (!deleted_ && (producer_snapshot_.writing() || tier_.writing())) return std::nullopt;
  compaction_.cancel();
  discards_.truncating(cut);
  tier_.truncating(cut.from);
  ReplicatedLog::CutWork work;
  auto& shard = *loop_.node().shard;
  work.before = [&shard, id = id_, cut] { return note_cut(shard, id, cut); };
  if (cut.restart_at) {
    std::optional<std::string> producers;
    if (!state.empty()) producers.emplace(state.begin(), state.end());
    work.reset_puts.push_back(
        {storage::Table::kCursor, producer_snapshot_key(id_), std::move(producers)});
    producer_snapshot_.add_delta_deletions(work.reset_puts);
    work.reset_puts.push_back(PartitionTier::row(id_, remote));
  }
  // Storage may still have batches below the start, if their deletion waits for a snapshot.
  const Offset start = cut.restart_at ? 0 : std::min(core_.start_offset(), cut.from);
  work.after = [self = self(), &shard, id = id_, start, empty_at = cut.restart_at.value_or(0),
                window_ms = topic_->effective.dedup_window_ms]() -> Result<net::Task> {
    if (auto whole = finish_cut(shard, id); !whole) return std::unexpected(whole.error());
    auto recovered = recover_core(shard, id, window_ms, empty_at);
    if (!recovered) return std::unexpected(recovered.error());
    auto lost = read_lost_messages(shard, id);
    if (!lost) return std::unexpected(lost.error());
    const auto aborts = AbortIndex::recover(shard, id);
    if (!aborts) return std::unexpected(aborts.error());
    return net::Task([self, start, recovered = std::move(*recovered), lost = std::move(*lost),
                      aborts = *aborts]() mutable {
      self->aborts_.reset(aborts);
      self->lost_messages_ = std::move(lost);
      self->core_.recovered(std::move(recovered.core));
      self->producer_snapshot_.reset(recovered.snapshot);
      self->tier_.reset(recovered.remote);
      if (start > self->core_.start_offset()) self->start_moved(start);
      self->core_.dedup().set_window(self->topic_->effective.dedup_window_ms);
      if (self->keys_) self->keys_->log_replaced();
    });
  };
  return work;
}

// ---- The end: of the topic, or of this copy ----

void Partition::close_deleted() {
  deleted_ = true;
  close({ErrorCode::kUnknownTopic, describe() + ": the topic was deleted"});
  if (writes_under_way_ == 0) free_space();
}

void Partition::close_offline() {
  offline_ = true;
  loop_logs_.replication.disk_trust.replica_went_offline(id_);
  close_removed();
}

void Partition::close_removed() {
  if (is_main()) step_down();
  removed_ = true;
  close(not_main());
  // The controller can remove a former main before its successor has copied the end of its log.
  if (!offline_ && discards_.has_uncommitted_acks()) {
    write_begins();  // postpones the deletion
    loop_logs_.replication.hand_overs.keep_until_taken_over(
        {topic_id_, index_, log_.copy().epochs.last_epoch()}, log_.copy().end,
        [self = self()] { self->write_ended(); });
  }
  free_copy();
}

void Partition::close(const Error& gone) {
  fail_everybody(gone, gone);
  comparison_.reset();
  log_.stand_down();
  compaction_.cancel();
  producer_snapshot_.close();
  if (keys_) keys_->close();
  tier_.close();
  cursor_log_.close(gone);
  due_.close();
  cache_.clear();
}

void Partition::fail_everybody(const Error& waiters, const Error& others) {
  produce_queue_.fail_all(waiters);
  watched_move_.end();
  if (mirror_queue_) mirror_queue_->fail_all(waiters);
  transactions_.fail_waiting(others);
  if (keys_) keys_->fail_all(others);
  reader_.fail_parked(others);
  subscriptions_.close(others);
  serving_ = false;
  if (outputs_) std::exchange(outputs_, nullptr)->close(others);
}

void Partition::write_ended() {
  assert(writes_under_way_ > 0);
  if (--writes_under_way_ != 0) return;
  if (deleted_) return free_space();
  if (removed_) free_copy();
}

std::vector<storage::StatePut> Partition::row_deletions() const {
  std::vector<storage::StatePut> rows = rows_to_delete(id_);
  producer_snapshot_.add_delta_deletions(rows);
  return rows;
}

void Partition::free_space() {
  assert(deleted_ && writes_under_way_ == 0);
  auto& shard = *loop_.node().shard;
  for (auto log : {data_log(id_), internal_log(id_)}) {
    // A reset that is in progress can still create the log.
    if (!shard.log_state(log) && !log_.cutting() && !cursor_log_.log().cutting()) continue;
    if (auto dropped = shard.drop_log(log); !dropped) {
      log::warn("could not delete a log",
                {{"partition", describe()}, {"error", dropped.error().message}});
    }
  }
  writes().add({}, row_deletions(), [](ErrorCode) {}, Awaited::kNo);
  due_.remove_all();
  aborts_.remove_all();
}

// Its ids stay usable: the copy may come back.
void Partition::free_copy() {
  assert(removed_ && !is_main());
  const bool idle = writes_under_way_ == 0 && !log_.cutting() && !cursor_log_.log().cutting();
  if (!idle || std::exchange(freed_, true)) return;
  if (offline_) {
    loop_.net_loop().post([self = self()] { self->owner_.copy_freed(self->id_); });
    return;
  }
  loop_.off_loop([self = self(), rows = row_deletions()]() mutable {
    auto& shard = *self->loop_.node().shard;
    Status freed = shard.reset_log(data_log(self->id_), 0, std::move(rows));
    if (freed) freed = shard.reset_log(internal_log(self->id_), 0, {});
    if (freed) freed = drop_due_rows(shard, self->id_);
    if (freed) freed = drop_abort_rows(shard, self->id_);
    if (!freed)
      log::warn("could not delete a replica that is no longer assigned to this node",
                {{"partition", self->describe()}, {"error", freed.error().message}});
    auto& loop = self->loop_.net_loop();
    loop.post([self = std::move(self)] { self->owner_.copy_freed(self->id_); });
  });
}

}  // namespace andyx::server
