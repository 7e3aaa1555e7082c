#include "server/broker/disks/disk_commands.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

#include "protocol/base/try.h"
#include "server/base/log.h"
#include "server/broker/loop/core_loop.h"

namespace andyx::server {
namespace {

std::string_view without_final_slashes(std::string_view path) {
  while (path.size() > 1 && path.ends_with('/')) path.remove_suffix(1);
  return path;
}

// Shells add a final slash when they complete the name of a directory.
std::string spelled_as_configured(const Config& config, std::string_view path) {
  path = without_final_slashes(path);
  const auto listed = std::ranges::find(config.disks, path, without_final_slashes);
  return listed == config.disks.end() ? std::string(path) : *listed;
}

}  // namespace

void give_up_disk(const Node& node, DiskIndex disk) {
  for (const StoredPartition& replica : replicas_to_give_up(node, disk)) {
    log::warn("giving up a replica on an offline disk", {{"partition", replica.name()},
                                                         {"messages", replica.offsets()},
                                                         {"directory", replica.directory},
                                                         {"consequence", replica.note}});
  }
  node.disks->give_up(disk);
}

DiskCommands::DiskCommands(Node& node, DisksOfLoop disks_of, AddDisk add_disk)
    : node_(node), disks_of_(disks_of), add_disk_(std::move(add_disk)), copies_(node) {}

void DiskCommands::start() {
  thread_ = net::Thread("andyx-copies", [this] { run(); });
}

void DiskCommands::stop() {
  std::deque<Queued> unserved;
  {
    const std::lock_guard lock(mutex_);
    is_stopping_ = true;
    unserved.swap(queue_);
    changed_.notify_all();
  }
  thread_.join();
  adder_.join();
  for (Queued& command : unserved)
    command.done(fail(ErrorCode::kShuttingDown, "the node is shutting down"));
}

void DiskCommands::submit(DiskRequest request, Done<DiskOutcome> done) {
  constexpr std::size_t kMaxQueued = 16;
  request.directory = spelled_as_configured(node_.config, request.directory);
  std::unique_lock lock(mutex_);
  if (!is_stopping_ && queue_.size() < kMaxQueued) {
    queue_.push_back({std::move(request), std::move(done)});
    return changed_.notify_all();
  }
  lock.unlock();
  done(is_stopping_ ? fail(ErrorCode::kShuttingDown, "the node is shutting down")
                    : fail(ErrorCode::kOverloaded, "the node is busy with other disk commands"));
}

DiskCommands::Copies DiskCommands::kept_copies() const {
  const std::lock_guard lock(mutex_);
  return published_;
}

std::vector<std::string> DiskCommands::replaced_stores() const {
  const std::lock_guard lock(mutex_);
  return replaced_stores_;
}

void DiskCommands::run() {
  for (review(); !is_stopping_;) {
    std::unique_lock lock(mutex_);
    changed_.wait_for(lock, std::chrono::seconds(1),
                      [this] { return is_stopping_ || !queue_.empty(); });
    std::optional<Queued> command;
    if (!queue_.empty()) {
      command = std::move(queue_.front());
      queue_.pop_front();
    }
    lock.unlock();
    review();
    if (command && command->request.action == DiskRequest::Action::kAdd) {
      add(std::move(*command));
    } else if (command) {
      Result<DiskOutcome> outcome = carry_out(command->request);
      review();
      command->done(std::move(outcome));
    }
  }
}

void DiskCommands::review() {
  std::vector<StoredPartition> all;
  for (const auto& [copy, kept] : copies_.review()) all.push_back(kept.stored);
  std::vector<std::string> stores;
  if (has_replaced_stores_) stores = find_replaced_stores(node_.config.data_dir);
  has_replaced_stores_ = !stores.empty();
  const std::lock_guard lock(mutex_);
  replaced_stores_ = std::move(stores);
  published_ = std::make_shared<const std::vector<StoredPartition>>(std::move(all));
}

// Recovering a disk can take minutes, during which other commands must work.
void DiskCommands::add(Queued command) {
  if (is_adding_.exchange(true))
    return command.done(fail(ErrorCode::kOverloaded, "the node is still opening a disk",
                             "Wait until andyx-cli node status lists it."));
  adder_.join();
  adder_ = net::Thread("andyx-add-disk", [this, adding = std::move(command)]() mutable {
    const std::string& directory = adding.request.directory;
    const Status added = add_disk_(directory);
    is_adding_ = false;
    if (!added) {
      log::warn("could not add a disk",
                {{"directory", directory}, {"error", added.error().message}});
      return adding.done(std::unexpected(added.error()));
    }
    adding.done(DiskOutcome{});
  });
}

Result<DiskOutcome> DiskCommands::carry_out(const DiskRequest& request) {
  if (request.action == DiskRequest::Action::kListCopies) return DiskOutcome{*kept_copies()};
  if (request.action == DiskRequest::Action::kGiveUp) return give_up(request);
  std::vector<std::pair<EarlierCopy, KeptCopies::Kept>> named;
  for (const auto& [copy, kept] : copies_.review()) {
    if (kept.stored.topic == request.topic && kept.stored.partition == request.partition &&
        (request.directory.empty() || request.directory == kept.stored.directory))
      named.emplace_back(copy, kept);
  }
  const std::string name = StoredPartition{request.topic, request.partition}.name();
  const std::string list = fmt::format("andyx-cli cluster disk copies {}", node_.config.node_id);
  if (named.empty())
    return fail(ErrorCode::kBadArgument, "the node keeps no such copy of " + name,
                "To list its copies, run " + list + ".");
  if (named.front().first.disk != named.back().first.disk)
    return fail(ErrorCode::kBadArgument, "the node keeps copies of " + name + " on several disks",
                "Select one with --disk. To list them, run " + list + ".");
  auto& [copy, kept] = named.front();
  if (request.action == DiskRequest::Action::kReturnToCopy)
    return return_to(copy, kept, request.accept_data_loss);
  kept.stored.note = "this copy is deleted permanently";
  if (request.accept_data_loss) {
    log::warn("deleting a kept copy", {{"partition", name},
                                       {"messages", kept.stored.offsets()},
                                       {"directory", kept.stored.directory}});
    ANDYX_TRY(copies_.remove(copy));
  }
  return DiskOutcome{{kept.stored}};
}

// A disk that was replaced has the same path as its successor, so several can match.
Result<DiskOutcome> DiskCommands::give_up(const DiskRequest& request) {
  std::vector<DiskIndex> named;
  DiskOutcome outcome{.note = "if the disk returns, its data is kept as earlier copies"};
  for (const DiskReport& disk : report_disks(node_)) {
    if (disk.index == 0 || !disk.is_offline() ||
        (node_.disks->disks()[disk.index].path != request.directory &&
         disk.path != request.directory))
      continue;
    named.push_back(disk.index);
    std::ranges::move(replicas_to_give_up(node_, disk.index),
                      std::back_inserter(outcome.partitions));
  }
  if (named.empty())
    return fail(
        ErrorCode::kBadArgument,
        request.directory + " is not an offline additional disk of this node",
        "Run andyx-cli cluster status for the offline disks. Drain a disk that works instead.");
  for (const DiskIndex disk : named) {
    if (request.accept_data_loss) give_up_disk(node_, disk);
  }
  return outcome;
}

Result<DiskOutcome> DiskCommands::return_to(EarlierCopy copy, const KeptCopies::Kept& kept,
                                            bool is_accepted) {
  const auto image = node_.controller->image();
  const PartitionRef* const ref = image->loads.replicas_of(node_.config.node_id).find(copy.id);
  if (ref == nullptr ||
      LogOwner::of(*image->find_topic(ref->topic), image->partition(*ref)) != kept.owner)
    return fail(ErrorCode::kBadArgument, "this node has no replica of " + kept.stored.name(),
                "If its topic exists, move a replica to this node with andyx-cli cluster move.");
  const PartitionRecord& record = image->partition(*ref);
  const DiskIndex disk = node_.disks->disk_of(copy.id);
  StoredPartition restored = kept.stored,
                  replaced{restored.topic, restored.partition, node_.disks->name_of(disk)};
  restored.note = "this copy becomes the partition";
  replaced.note = "this replica becomes a kept copy";
  if (node_.disks->disks()[disk].shard) {
    const auto state = node_.shard->log_state(data_log(copy.id)).value_or(storage::LogState{});
    replaced.start = state.start_offset;
    replaced.end = state.end_offset;
  }
  if (is_accepted) {
    if (!node_.disks->pin(copy.id))
      return fail(ErrorCode::kOverloaded, "the replica is moving to another disk",
                  "Try again when the move has ended.");
    log::warn("returning to a kept copy", {{"partition", restored.name()},
                                           {"messages", restored.offsets()},
                                           {"directory", restored.directory},
                                           {"replaced_messages", replaced.offsets()},
                                           {"kept_in", replaced.directory}});
    const Status exchanged = exchange_replica(copy, *ref, record.main_epoch);
    node_.disks->unpin();
    ANDYX_TRY(exchanged);
  }
  return DiskOutcome{
      {restored, replaced},
      std::string(
          record.replicas.size() == 1
              ? ""
              : "this node becomes the main, and the other replicas save what differs in cut/. ") +
          "Kafka groups keep their offsets, so reset them if they must not skip messages of the copy"};
}

// The forced election comes while the replica is closed. So the copy continues in an epoch in which
// nothing else was written, and no other replica counts as being in sync with it.
Status DiskCommands::exchange_replica(EarlierCopy copy, const PartitionRef& ref, MainEpoch epoch) {
  CoreLoop& loop = node_.loop_of(copy.id);
  const net::Promise<> closed, reopened;
  const net::Promise<Status> elected;
  loop.net_loop().post([&disks = disks_of_(loop), id = copy.id, closed] {
    disks.hold_closed(id, [closed] { closed.set(); });
  });
  Status status = await(closed);
  if (status) {
    // Closing the replica can already have made another node the main.
    const auto image = node_.controller->image();
    if (const PartitionRecord* record = image->find_partition(ref.topic, ref.index))
      epoch = record->main_epoch;
    node_.controller->propose(ElectMainCommand{.topic_id = ref.topic,
                                               .partition = ref.index,
                                               .node = node_.config.node_id,
                                               .main_epoch = epoch,
                                               .forced = true},
                              [elected](Status outcome) { elected.set(std::move(outcome)); });
    status = await(elected);
  }
  if (status) status = elected.get();
  if (status) status = node_.disks->return_to(copy);
  loop.net_loop().post([&disks = disks_of_(loop), ref, from = status ? epoch + 1 : 0, reopened] {
    disks.open_from(ref, from);
    reopened.set();
  });
  static_cast<void>(await(reopened));
  return status;
}

template <typename T>
Status DiskCommands::await(const net::Promise<T>& promise) const {
  const net::Instant deadline = net::steady_now() + std::chrono::seconds(30);
  while (!promise.wait_for(std::chrono::milliseconds(50))) {
    if (is_stopping_) return fail(ErrorCode::kShuttingDown, "the node is shutting down");
    if (net::steady_now() > deadline)
      return fail(ErrorCode::kTimedOut, "the replica could not be closed and elected in time",
                  "Run andyx-cli cluster status, and try again.");
  }
  return {};
}

}  // namespace andyx::server
