#include "server/broker/assembly/broker_loop.h"

#include <algorithm>
#include <cstdlib>

#include "server/base/log.h"
#include "server/base/log_upkeep.h"
#include "server/broker/disks/storage_format.h"
#include "server/broker/group/group_coordinators.h"
#include "server/broker/group/group_positions.h"
#include "server/broker/loop/dropped.h"
#include "server/broker/loop/log_ids.h"
#include "server/broker/memory/memory_governor.h"
#include "server/broker/replica/partition.h"
#include "server/broker/schemas/loop_schemas.h"
#include "server/broker/source/log_owner.h"
#include "server/cluster/node_links.h"
#include "server/core/metadata/partition_replication.h"

namespace andyx::server {
namespace {

constexpr std::uint64_t kShortTickMs = 20;
constexpr TimeUs kClockJumpUs = 100'000;         // of the wall clock against the steady one
constexpr std::size_t kBackgroundReads = 1'000;  // of retention, in a second

}  // namespace

BrokerLoop::BrokerLoop(Node& node, std::uint32_t index, std::unique_ptr<net::Loop> loop)
    : CoreLoop(node, index, std::move(loop)), groups_(std::make_unique<GroupCoordinators>()) {
  if (!node.governor) node.governor = std::make_shared<MemoryGovernor>(node.memory, node.config);
  if (!node.group_positions) node.group_positions = std::make_shared<GroupPositions>();
}

BrokerLoop::~BrokerLoop() = default;

void BrokerLoop::run() {
  if (node_.make_links) links_ = node_.make_links(*loop_, replication_.pulls);
  second_timer_ = loop_->timer();
  second_timer_->start(1'000, 1'000, [this] { every_second(); });
  short_timer_ = loop_->timer();
  short_timer_->start(kShortTickMs, kShortTickMs, [this] {
    turned_ms_.store(net::boottime_ns() / 1'000'000, std::memory_order_relaxed);
    auto parked = std::exchange(logs_.parked, {});
    for (auto id : parked) {
      if (auto* partition = find_partition(id)) partition->reader().expire(loop_->now_ms());
    }
    for (auto& door : doors_) door->short_tick();
    deadlines_.run_due(loop_->now_ms());
    image_waiters_.expire(loop_->now_ms());
    const std::uint64_t messages_us = disks_.oldest_awaited_us(&LoopDisks::Queues::messages);
    const std::uint64_t oldest_us =
        std::max(messages_us, disks_.oldest_awaited_us(&LoopDisks::Queues::cursors));
    if (oldest_us > 0) node_.pace.waits(oldest_us);
    node_.governor->short_tick(*this, messages_us);
    disks_.short_tick();
    free_some_deleted();
    replication_.pulls.short_tick();
    healing_.short_tick();
    groups_->short_tick();
    if (sample_) sample_();
    coordinators().short_tick();
    if (draining_) check_drained();
  });
  loop_->run();
  second_timer_.reset();
  short_timer_.reset();
  for (auto& door : doors_) door->loop_ended();
  links_.reset();
}

void BrokerLoop::release() {
  node_.governor->release();
  disks_.abandon();
  coordinators().release();
  groups_->release();
  logs_.main_proofs.release();
  catch_up_.release();
  schemas_.reset();
  image_waiters_.clear();
  deferred_opens_.release();
  deadlines_.clear();
  healing_.release();
  replication_.hand_overs.release();
  partitions_.clear();
  deleted_.clear();
}

LoopSchemas& BrokerLoop::schemas() {
  if (!schemas_) schemas_ = std::make_unique<LoopSchemas>(*this, node_.schemas->workers());
  return *schemas_;
}

Partition* BrokerLoop::find_partition(PartitionId id) {
  Partition* const found = find_copy(id);
  return found != nullptr && found->is_main() ? found : nullptr;
}

Partition* BrokerLoop::find_copy(PartitionId id) {
  auto found = partitions_.find(id);
  return found == partitions_.end() ? nullptr : found->second.get();
}

// Starts the coordinators that no request has started, so that their members can expire.
void BrokerLoop::start_group_coordinators() {
  const auto topic = image().group_topic();
  if (!topic || draining()) return;
  for (const PartitionRecord& record : topic->partitions()) {
    if (Partition* partition = find_partition(record.partition_id)) groups_->of(*partition);
  }
}

void BrokerLoop::every_second() {
  upgrade_storage_format();  // a disk may have been added
  for (auto& door : doors_) door->every_second();
  if (!image_->identities.empty() || node_.jwt || !node_.config.access.cluster_secret.empty())
    for_each_session([now_us = net::wall_time_us(), fresh = check_metadata_age(node_)](
                         Session& session) { session.check_expiry(now_us, fresh); });
  if (index_ == 0) log::catch_up();
  if (index_ == 0 && node_.audit) {
    if (const std::size_t lost = node_.audit->take_lost(); lost > 0)
      report_lost_audit_events(node_, lost);
  }
  watch_clock();
  load_.sample();
  topic_counters_.drop_deleted(*image_);
  if (!draining_) retry_unopened();
  healing_.look();
  start_group_coordinators();
  upkeep_.every_second();
  rate_limits().every_second();
  tend_watched();
}

// The loops share half a generation, which bounds the replay of the
// node. Only batches count, so snapshots never cause more snapshots.
void BrokerLoop::batch_stored(std::size_t bytes) {
  constexpr std::size_t kRowBytesPerBatch = 96;  // which also count toward a generation
  const std::uint64_t shares = 2ULL * node_.config.cores;
  bytes_since_snapshots_ += bytes + kRowBytesPerBatch;
  if (bytes_since_snapshots_ * shares < node_.config.generation_bytes) return;
  bytes_since_snapshots_ = 0;
  loop_->at_end_of_turn([this] { snapshot_producers(); });
}

void BrokerLoop::snapshot_producers() {
  for (auto& [id, partition] : partitions_) partition->snapshot_producers();
}

// Delayed messages are due by the wall clock and waited for by the steady one: after a jump
// everybody looks again.
void BrokerLoop::watch_clock() {
  const TimeUs difference_us =
      net::wall_time_us() - static_cast<TimeUs>(net::monotonic_ns() / 1'000);
  if (std::abs(difference_us - clock_difference_us_) < kClockJumpUs) return;
  clock_difference_us_ = difference_us;
  for (auto& [id, partition] : partitions_) partition->subscriptions().clock_moved();
}

// In turn: who finds the read pool's share used up comes first in the next second.
void BrokerLoop::tend_watched() {
  const TimeUs now_us = net::wall_time_us();
  std::size_t reads_left = kBackgroundReads;
  std::vector<PartitionId> served, waiting;
  for (PartitionId id : std::exchange(logs_.watched, {})) {
    auto* partition = find_copy(id);
    const bool had_reads = reads_left != 0;
    if (partition != nullptr && partition->every_second(now_us, reads_left))
      (had_reads ? served : waiting).push_back(id);
  }
  logs_.watched.insert(logs_.watched.begin(), served.begin(), served.end());
  logs_.watched.insert(logs_.watched.begin(), waiting.begin(), waiting.end());
}

void BrokerLoop::drain(net::Task drained) {
  draining_ = true;
  drained_ = std::move(drained);
  for (auto& door : doors_) door->take_no_more();
  free_all_deleted();
  check_drained();
}

void BrokerLoop::check_drained() {
  if (!drained_ || !disks_.idle()) return;
  if (!std::exchange(final_snapshots_, true)) {
    snapshot_producers();
    if (!disks_.idle()) return;
  }
  if (replication_.hand_overs.idle()) std::exchange(drained_, {})();
}

void BrokerLoop::send_away(const Error& why) {
  for (auto& door : doors_) door->close(why);
}

void BrokerLoop::close_sessions(net::Task closed) {
  closed_ = std::move(closed);
  send_away({ErrorCode::kShuttingDown, "the node is shutting down"});
  if (sessions_.empty() && closed_) std::exchange(closed_, {})();
}

// ---- A new image: which partitions are here, and what their copies are ----

namespace {

// What a partition has from its topic, beside its own record.
bool is_same_for_partitions(const Topic& before, const Topic& topic) {
  return before.effective == topic.effective &&
         before.subscriptions.is_same_as(topic.subscriptions) &&
         before.fences.is_same_as(topic.fences);
}

}  // namespace

// A visit may end sessions.
template <typename Visit>
void BrokerLoop::for_each_session(const Visit& visit) {
  std::vector<std::uint64_t> ids;
  ids.reserve(sessions_.size());
  for (const auto& [id, session] : sessions_) ids.push_back(id);
  for (const std::uint64_t id : ids) {
    if (Session* session = find_session(id)) visit(*session);
  }
}

void BrokerLoop::check_access() {
  if (loop_sessions_.image_moved(*image_))
    for_each_session([](Session& session) { session.access_changed(); });
}

// An image holds only committed metadata, so a downgrade is impossible once it has this level.
// Every loop calls this before it writes anything at that level.
void BrokerLoop::upgrade_storage_format() {
  node_.shard->upgrade_format(storage_format_of(image_->feature_level));
}

Status BrokerLoop::open_partitions(std::shared_ptr<const Image> image) {
  image_ = std::move(image);
  upgrade_storage_format();
  replication_.disk_trust.image_moved(*image_, node_id(), node_.incarnation);
  loop_sessions_.image_moved(*image_);
  if (links_) links_->image_moved(*image_);
  for (auto topic = image_->topics.begin(); topic != image_->topics.end(); ++topic) {
    for (const PartitionRecord& record : topic->partitions()) {
      if (&node_.loop_of(record.partition_id) != this) continue;
      if (!holds(record)) {
        if (auto freed = free_leftover(record); !freed)
          log::warn("could not delete a replica that is no longer assigned to this node",
                    {{"topic", topic->name.path()}, {"error", freed.error().message}});
      } else if (!open_partition(topic.item(), record)) {
        const auto shard = node_.shard->status();
        if (shard.error == ErrorCode::kStorageFailed) return fail(shard.error, shard.state);
      }
    }
  }
  healing_.look();
  return {};
}

bool BrokerLoop::has_current_replicas() {
  if (replication_.disk_trust.stopped_cleanly) return true;
  if (!replication_.disk_trust.is_registered()) return false;
  for (const Topic& topic : image_->topics) {
    for (const PartitionRecord& record : topic.partitions()) {
      if (&node_.loop_of(record.partition_id) != this) continue;
      if (!server::holds(record.in_sync, node_id()) && !server::holds(record.eligible, node_id()))
        continue;
      const Partition* const replica = find_copy(record.partition_id);
      if (replica == nullptr || !replica->is_confirmed()) return false;
    }
  }
  return true;
}

bool BrokerLoop::holds(const PartitionRecord& record) const {
  return std::ranges::find(record.replicas, node_.config.node_id) != record.replicas.end();
}

// At start: a copy that was taken from this node while it was down.
Status BrokerLoop::free_leftover(const PartitionRecord& record) {
  for (const auto log : {data_log(record.partition_id), internal_log(record.partition_id)}) {
    const auto state = node_.shard->log_state(log);
    if (!state || state->end_offset == 0 || node_.kept_logs.contains(log)) continue;
    if (auto freed = node_.shard->reset_log(log, 0, {}); !freed) return freed;
  }
  return {};
}

// A read can lose a race against the storage's background work, and the next one usually wins.
Result<std::shared_ptr<Partition>> BrokerLoop::open_with_retries(
    const std::shared_ptr<const Topic>& topic, const PartitionRecord& record) {
  constexpr int kOpenAttempts = 3;
  for (int attempt = 1;; ++attempt) {
    auto opened =
        Partition::open(*this, subscriptions_, topic, record, replication_record(*image_, record));
    if (opened || opened.error().code != ErrorCode::kOverloaded || attempt == kOpenAttempts)
      return opened;
  }
}

void BrokerLoop::retry_unopened() {
  std::vector<PartitionRef> refs;
  for (const auto& [id, why] : unopened_) {
    if (!why.is_retried) continue;
    if (const auto* ref = image().loads.replicas_of(node_id()).find(id)) refs.push_back(*ref);
  }
  for (const PartitionRef& ref : refs) reopen(ref.topic, ref.index);
}

bool BrokerLoop::open_partition(const std::shared_ptr<const Topic>& topic,
                                const PartitionRecord& record) {
  if (const Status placed = disks_.claim(topic->id, record); !placed) {
    unopened_[record.partition_id] = {placed.error().message};
    healing_.tell_damaged_soon();
    return false;
  }
  if (restores_.delays(topic, record)) return true;
  const Status claimed =
      claim_logs(*node_.shard, disks_.cursor_writes(record.partition_id), *image_, *topic, record);
  auto partition = claimed ? open_with_retries(topic, record) : std::unexpected(claimed.error());
  if (!partition && (partition.error().code == ErrorCode::kOverloaded ||
                     partition.error().code == ErrorCode::kDiskFull)) {
    Unopened& why = unopened_[record.partition_id];
    if (!why.is_retried)
      log::warn("could not open a partition; retrying every second",
                {{"topic", topic->name.path()},
                 {"partition", record.index},
                 {"error", partition.error().message}});
    why = {partition.error().message + "; it is tried again every second", true};
    healing_.tell_damaged_soon();
    return false;
  }
  if (!partition) {
    const std::string& why = partition.error().message;
    const ErrorCode code = partition.error().code;
    const bool has_own_remedy = !partition.error().specific_remedy.empty() ||
                                code == ErrorCode::kStorageFailed || code == ErrorCode::kIo;
    log::error(
        "could not open a partition, so it is unavailable on this node; other "
        "partitions are not affected",
        {{"topic", topic->name.path()},
         {"partition", record.index},
         {"error", why},
         {"remedy", has_own_remedy
                        ? std::string(partition.error().remedy())
                        : "start the node once with --accept-data-loss; the missing messages are "
                          "then fetched from other replicas"}});
    unopened_[record.partition_id] = {why};
    healing_.tell_damaged();
    return false;
  }
  if (unopened_.erase(record.partition_id) > 0) healing_.tell_damaged_soon();
  partitions_.emplace(record.partition_id, std::move(*partition));
  return true;
}

void BrokerLoop::apply_image(std::shared_ptr<const Image> image) {
  if (image->position < image_->position) return;
  const auto old = std::exchange(image_, std::move(image));
  if (image_->feature_level != old->feature_level) upgrade_storage_format();
  replication_.disk_trust.image_moved(*image_, node_id(), node_.incarnation);
  if (links_) links_->image_moved(*image_);
  deferred_opens_.image_moved();
  nodes_changed(*old);
  check_access();
  decltype(Image::topics_by_id)::each_difference(old->topics_by_id, image_->topics_by_id,
                                                 [this](const auto& before, const auto& after) {
                                                   if (!after)
                                                     close_topic(*before);
                                                   else if (!before)
                                                     open_topic(after);
                                                   else
                                                     change_topic(*before, after);
                                                 });
  free_some_deleted();
  image_waiters_.moved(image_->position);
}

// Replication goes by the lives of nodes, which change without the records of their partitions.
void BrokerLoop::nodes_changed(const Image& before) {
  auto was = before.nodes.begin();
  auto is = image_->nodes.begin();
  while (was != before.nodes.end() && is != image_->nodes.end() && was.item() == is.item()) {
    ++was;
    ++is;
  }
  if (was == before.nodes.end() && is == image_->nodes.end()) return;
  for (const auto& [id, partition] : partitions_) {
    if (!partition->replicated()) continue;
    const PartitionRecord* record =
        image_->find_partition(partition->topic_id(), partition->index());
    if (record != nullptr && holds(*record)) partition->adopt(replication_record(*image_, *record));
  }
}

void BrokerLoop::open_topic(const std::shared_ptr<const Topic>& topic) {
  for (const PartitionRecord& record : topic->partitions()) {
    if (&node_.loop_of(record.partition_id) == this) change_partition(topic, record);
  }
}

// As the image has it now: opened, changed, or given up.
void BrokerLoop::change_partition(const std::shared_ptr<const Topic>& topic,
                                  const PartitionRecord& record, bool may_defer) {
  Partition* const found = find_copy(record.partition_id);
  if (found == nullptr) {
    if (!holds(record))
      forget_unopened(record.partition_id);
    else if (!may_defer || !deferred_opens_.defers({topic->id, record.index, record.partition_id}))
      open_partition(topic, record);
    return;
  }
  if (found->removed()) return;  // copy_freed() goes on
  if (!holds(record)) return found->close_removed();
  found->apply_topic(topic);
  found->adopt(replication_record(*image_, record));
}

void BrokerLoop::copy_freed(PartitionId id) {
  const auto found = partitions_.find(id);
  if (found == partitions_.end() || !found->second->removed()) return;
  const TopicId topic = found->second->topic_id();
  const std::uint32_t index = found->second->index();
  partitions_.erase(found);
  disks_.release(id);
  reopen(topic, index);
}

void BrokerLoop::reopen(TopicId topic, std::uint32_t index) {
  if (const PartitionRecord* record = image_->find_partition(topic, index))
    change_partition(image_->find_topic(topic), *record, false);
}

void BrokerLoop::forget_unopened(PartitionId id) {
  if (unopened_.erase(id) == 0) return;
  disks_.release(id);
  healing_.tell_damaged_soon();
}

void BrokerLoop::main_lost(TopicId topic, std::uint32_t partition, const Error& reason) {
  const auto of = image_->find_topic(topic);
  if (!of) return;
  if (of->internal()) groups_->main_lost(partition, reason);
  coordinators().main_lost(*of, partition, reason);
}

// Of a topic of thousands of partitions mostly one has changed, and it is all that is looked at.
void BrokerLoop::change_topic(const Topic& before, const std::shared_ptr<const Topic>& topic) {
  if (is_same_for_partitions(before, *topic)) {
    PartitionList::each_difference(before.partitions(), topic->partitions(),
                                   [&](const PartitionRecord*, const PartitionRecord* record) {
                                     if (&node_.loop_of(record->partition_id) == this)
                                       change_partition(topic, *record);
                                   });
  } else {
    open_topic(topic);
  }
  if (before.effective.tenant_active && !topic->effective.tenant_active) {
    end_attached(*topic, {ErrorCode::kTenantInactive,
                          topic->name.path() + ": the topic's tenant was deactivated"});
  }
  coordinators().topic_changed(topic->id, topic.get());
  // Who has a producer open takes its place anew where it is now.
  if (topic->partitions().front().main != before.partitions().front().main)
    producer_places_.topic_moved(topic->id);
}

// Those of this loop: its partitions' streams, and the attachments that it coordinates.
void BrokerLoop::end_attached(const Topic& topic, const Error& reason) {
  for (const PartitionRecord& record : topic.partitions()) {
    auto* partition = find_partition(record.partition_id);
    if (partition == nullptr) continue;
    for (const auto& [id, subscription] : partition->subscriptions()) {
      subscription->end_all_streams(reason);
    }
  }
  coordinators().detach_all(topic, reason);
}

void BrokerLoop::close_topic(const Topic& topic) {
  for (const PartitionRecord& record : topic.partitions()) {
    auto found = partitions_.find(record.partition_id);
    if (found == partitions_.end()) {
      forget_unopened(record.partition_id);
      continue;
    }
    disks_.release(record.partition_id);
    found->second->write_begins();  // keeps its storage until free_deleted()
    found->second->close_deleted();
    deleted_.push_back(std::move(found->second));
    partitions_.erase(found);
  }
  coordinators().topic_changed(topic.id, nullptr);
  producer_places_.topic_moved(topic.id);
}

// Each replica deletes about 20 rows, and other writes queue behind them. A step therefore waits
// until the previous one is written. After a crash, the next start deletes what is left.
void BrokerLoop::free_some_deleted() {
  constexpr std::size_t kFreesPerStep = 128;
  if (deleted_.empty() || std::exchange(is_freeing_, true)) return;
  free_deleted(kFreesPerStep);
  disks_.after_all_writes([this] { is_freeing_ = false; });
}

void BrokerLoop::free_deleted(std::size_t max_replicas) {
  for (; max_replicas > 0 && !deleted_.empty(); --max_replicas) {
    deleted_.front()->write_ended();
    deleted_.pop_front();
  }
}

}  // namespace andyx::server
