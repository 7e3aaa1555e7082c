#include "tests/sim/cluster/nodes/log_checker.h"

#include "server/broker/assembly/broker_loop.h"
#include "server/broker/replica/partition.h"

namespace andyx::simulation {
namespace {

storage::LogState state_on_disk(const Machine& machine, storage::LogId log) {
  return machine.disk().holder_of(log).durable().log_state(log).value_or(storage::LogState{});
}

// Returns the epoch of the record before `end`, or 0 if the replica does not have that record.
MainEpoch epoch_before(const server::LocalCopy& copy, Offset end) {
  if (end <= copy.start || end > copy.end) return 0;
  const auto& entries = copy.epochs.entries();
  for (std::size_t i = entries.size(); i-- > 0;) {
    if (entries[i].start < end) return entries[i].epoch;
  }
  return 0;
}

// Returns true if a running controller has not yet applied the election that ended `epoch`. With a
// slow disk, it can apply its own decision later than the other nodes.
bool can_renew_lease(const Cluster& cluster, TopicId topic, std::uint32_t index, MainEpoch epoch) {
  return std::ranges::any_of(cluster.members(), [&](const Machine* member) {
    const server::Node* const node = member->node();
    if (node == nullptr || node->controller->epoch() == 0 || member->process()->is_paused())
      return false;
    const auto image = node->controller->image();
    const server::PartitionRecord* const record = image->find_partition(topic, index);
    return record != nullptr && record->main_epoch <= epoch;
  });
}

// The replicas of a restored topic are in sync from the start, and each opens when it is filled.
bool is_being_restored(Cluster& cluster, const server::Topic& topic,
                       const server::PartitionRecord& record) {
  return topic.name.topic.ends_with("-restored") &&
         std::ranges::any_of(record.replicas, [&](NodeId id) {
           server::Node* const node = cluster.machine(id).node();
           return node == nullptr ||
                  broker_of(node->loop_of(record.partition_id)).find_copy(record.partition_id) ==
                      nullptr;
         });
}

}  // namespace

storage::LogId LogChecker::Log::id() const {
  return (is_internal ? server::internal_log : server::data_log)(record.partition_id);
}

std::string LogChecker::Log::name() const {
  return (is_internal ? "the internal log of " : "") + describe_partition(topic, record);
}

void LogChecker::excuse_disk(NodeId node) {
  lost_disks_[node] = cluster_.image()->find_node(node)->disk_id;
}

void LogChecker::excuse_partition(PartitionId id) {
  excused_.insert(id);
  known_.erase(server::data_log(id));
  known_.erase(server::internal_log(id));
}

void LogChecker::await_caught_up(NodeId node) {
  cluster_.await("not-caught-up", [&]() -> std::string {
    const auto image = cluster_.image();
    for (const server::Topic& topic : image->topics_by_id) {
      for (const server::PartitionRecord& record : topic.partitions()) {
        if (!server::holds(record.replicas, node)) continue;
        for (const bool is_internal : {false, true}) {
          const Log log{topic, record, is_internal};
          const Known& known = known_[log.id()];
          const storage::LogState state = state_on_disk(cluster_.machine(node), log.id());
          const auto rival = known.epoch_starts.find(state.last_epoch);
          const bool is_rival = known.last_epoch != 0 && state.last_epoch > known.last_epoch &&
                                rival != known.epoch_starts.end() &&
                                rival->second < known.committed;
          if (state.end_offset < known.committed ||
              (state.start_offset < state.end_offset &&
               (state.last_epoch < known.last_epoch || is_rival)))
            return fmt::format("node {} lacks records of {}", node, log.name());
        }
      }
    }
    return {};
  });
  outdated_.erase(node);
}

void LogChecker::check() {
  const auto image = cluster_.image();
  const std::size_t replaced = std::erase_if(lost_disks_, [&](const auto& lost) {
    const auto record = image->find_node(lost.first);
    return !record || record->disk_id != lost.second;
  });
  for (const server::Topic& topic : image->topics_by_id) {
    for (const server::PartitionRecord& record : topic.partitions()) {
      const PartitionId id = record.partition_id;
      if (excused_.contains(id) || is_being_restored(cluster_, topic, record)) continue;
      const Log messages{topic, record, false}, internal{topic, record, true};
      Known &of_messages = known_[messages.id()], &of_internal = known_[internal.id()];
      if (replaced > 0) of_messages.version = of_internal.version = 0;  // to check the new disk
      const Offset messages_before = of_messages.committed, internal_before = of_internal.committed;
      for (const Machine* member : cluster_.members()) {
        if (member->node() == nullptr) continue;
        server::Partition* const replica = broker_of(member->node()->loop_of(id)).find_copy(id);
        if (replica == nullptr || replica->removed()) continue;
        check_replica(messages, *member, *replica, of_messages);
        check_replica(internal, *member, *replica, of_internal);
      }
      if (of_messages.committed > messages_before) check_rank(messages, of_messages);
      if (of_internal.committed > internal_before) check_rank(internal, of_internal);
      check_disks(messages, of_messages);
      check_disks(internal, of_internal);
    }
  }
}

void LogChecker::check_replica(const Log& log, const Machine& machine, server::Partition& replica,
                               Known& known) {
  const server::ReplicatedLog& replicated = replica.replicated_log(log.is_internal);
  const server::LocalCopy& copy = replicated.copy();
  if (copy.end == 0 && known.committed == 0) return;
  known.was_compacted |= copy.marks.reach > 0;
  if (!copy.epochs.entries().empty())
    known.epoch_starts.emplace(copy.epochs.last_epoch(), copy.epochs.entries().back().start);
  const auto require = [&](bool is_met, std::string_view rule) {
    if (is_met) return;
    violation(rule, "{} is committed to {} in epoch {}; node {} has committed {}, synced {} of {}",
              log.name(), known.committed, known.last_epoch, machine.id(), copy.committed,
              copy.durable, copy.end);
  };
  require(copy.committed <= copy.durable && copy.durable <= copy.end, "committed-not-durable");
  const bool is_member = server::holds(log.record.in_sync, machine.id()) &&
                         (replica.is_main() || !outdated_.contains(machine.id()));
  require(!is_member || copy.durable >= known.committed, "committed-not-on-member");
  if (is_member || copy.committed >= known.committed) {
    const MainEpoch epoch = epoch_before(copy, known.committed);
    require(epoch == 0 || known.last_epoch == 0 || epoch == known.last_epoch, "committed-replaced");
  }
  if (copy.committed > known.committed) {
    known.committed = copy.committed;
    known.last_epoch = epoch_before(copy, copy.committed);
  }
  if (replicated.main() != nullptr && !replicated.main()->resigned())
    check_main(log, machine, *replicated.main(), known);
  // It would report offsets that its successor has committed as out of range.
  if (replica.serving() && replicated.main() == nullptr && log.record.in_sync.size() > 1 &&
      machine.node()->shard->status().error == ErrorCode::kStorageFailed)
    require(!replicated.heard_controller(), "lease-after-storage-failure");
  if (!replica.serving() || replicated.epoch() < known.served_in) return;
  require(copy.committed >= known.served, "committed-offset-fell");
  known.served = copy.committed;
  known.served_in = replicated.epoch();
}

// Any earlier state of a log can return as a snapshot. If it has a record of a later epoch in the
// place of one that has just been committed, every member must still compare as more recent.
void LogChecker::check_rank(const Log& log, const Known& known) {
  if (known.last_epoch == 0 || log.record.min_in_sync < 2) return;
  const PartitionId id = log.record.partition_id;
  for (auto rival = known.epoch_starts.upper_bound(known.last_epoch);
       rival != known.epoch_starts.end(); ++rival) {
    if (rival->second >= known.committed) continue;
    count("rival-epoch");
    for (const NodeId member : log.record.in_sync) {
      server::Node* const node = cluster_.machine(member).node();
      if (node == nullptr || outdated_.contains(member) || lost_disks_.contains(member)) continue;
      server::Partition* const replica = broker_of(node->loop_of(id)).find_copy(id);
      if (replica == nullptr || replica->removed()) continue;
      const server::LocalCopy& copy = replica->replicated_log(log.is_internal).copy();
      const MainEpoch rank = std::max(copy.epochs.last_epoch(), copy.synced_epoch());
      if (rank != 0 && rank < rival->first)
        violation("snapshot-outranks-member",
                  "{} is committed to {}, but a log of epoch {} would replace that of node {}",
                  log.name(), known.committed, rival->first, member);
    }
  }
}

void LogChecker::check_main(const Log& log, const Machine& machine, const server::MainCore& main,
                            Known& known) {
  // With a lease, it would acknowledge writes with acks `main` that its successor never gets.
  if (main.epoch() < log.record.main_epoch && main.record().replicated() &&
      !can_renew_lease(cluster_, log.topic.id, log.record.index, main.epoch())) {
    const Time since = known.superseded_at.try_emplace(main.epoch(), now()).first->second;
    if (now() > since + machine.node()->config.failure_timeout.ms * kMs &&
        main.heard_controller(machine.process()->boottime_ns() / 1'000'000))
      violation("lease-outlives-epoch", "node {} still leads {}", machine.id(), log.name());
  }
  if (!main.pending()) return;
  check_proposal(log, *main.pending(), known);
  // A withdrawn proposal can be accepted too, until the version changes.
  std::set<NodeId>& proposed = known.proposed[main.pending()->version];
  for (const auto& member : main.pending()->in_sync) proposed.insert(member.node);
  for (const NodeId node : proposed) {
    if (!main.waits_for(node))
      violation("joiner-not-awaited", "{} can commit without node {}", log.name(), node);
  }
}

// The controller can accept a current proposal at any moment, and then elect any of its members.
void LogChecker::check_proposal(const Log& log, const server::SetProposal& proposal,
                                const Known& known) {
  if (proposal.version != log.record.version) return;
  for (const auto& member : proposal.in_sync) {
    const Machine& machine = cluster_.machine(member.node);
    if (machine.node() == nullptr || machine.node()->incarnation != member.incarnation) continue;
    if (state_on_disk(machine, log.id()).end_offset >= known.committed) continue;
    if (outdated_.contains(member.node) && server::holds(log.record.in_sync, member.node)) continue;
    violation("committed-not-on-joiner", "{} is committed to {}, which the proposed node {} lacks",
              log.name(), known.committed, machine.id());
  }
}

void LogChecker::check_disks(const Log& log, Known& known) {
  const server::PartitionRecord& record = log.record;
  if (known.checked == known.committed && known.version == record.version) return;
  std::uint32_t disks = 0;
  for (const Machine& machine : cluster_.machines()) {
    const NodeId node = machine.id();
    const Offset end = state_on_disk(machine, log.id()).end_offset;
    if (end >= known.committed || lost_disks_.contains(node) || outdated_.contains(node)) {
      ++disks;
    } else if (server::holds(record.in_sync, node) || server::holds(record.eligible, node)) {
      violation("committed-not-on-disk", "{} is committed to {}, but ends at {} on disk {}",
                log.name(), known.committed, end, node);
    }
  }
  if (known.checked < known.committed) {
    if (disks < std::min(known.min_in_sync, record.min_in_sync)) {
      violation("committed-below-min-in-sync", "{} is committed to {} on only {} disks", log.name(),
                known.committed, disks);
    }
    const std::string difference = compare_batches(log, known.checked, known.committed);
    if (!difference.empty()) violation("replicas-differ", "{}", difference);
  }
  known.checked = known.committed;
  known.version = record.version;
  known.min_in_sync = record.min_in_sync;
}

// Each replica compacts on its own, and a new one can get the first batch without its deleted part.
std::string LogChecker::compare_batches(const Log& log, Offset from, Offset to) {
  if (!log.is_internal && log.topic.effective.compaction.enabled()) return {};
  if (known_[log.id()].was_compacted) return {};
  for (const NodeId node : log.record.in_sync)
    from = std::max(from, state_on_disk(cluster_.machine(node), log.id()).start_offset);
  std::map<Offset, SharedBytes> by_end;
  for (const NodeId node : log.record.in_sync) {
    for (const SharedBytes& bytes :
         cluster_.machine(node).disk().holder_of(log.id()).batches(log.id(), from, to)) {
      const batch::Header header = *batch::read_header(bytes.span());
      if (header.base_offset < from) continue;
      const auto first = by_end.try_emplace(header.base_offset + header.count, bytes).first;
      if (!std::ranges::equal(first->second.span(), bytes.span()))
        return fmt::format("{} differs at {} on node {}", log.name(), header.base_offset, node);
    }
  }
  return {};
}

std::string LogChecker::find_difference() {
  const auto image = cluster_.image();
  for (const server::Topic& topic : image->topics_by_id) {
    for (const server::PartitionRecord& record : topic.partitions()) {
      for (const bool is_internal : {false, true}) {
        const Log log{topic, record, is_internal};
        const Offset committed = known_[log.id()].committed;
        for (const NodeId node : record.replicas) {
          const Offset end = state_on_disk(cluster_.machine(node), log.id()).end_offset;
          if (end == committed) continue;
          return fmt::format("{} is committed to {}, but ends at {} on node {}", log.name(),
                             committed, end, node);
        }
        std::string difference = compare_batches(log, 0, committed);
        if (!difference.empty()) return difference;
      }
    }
  }
  return {};
}

std::string LogChecker::find_leak() {
  const auto image = cluster_.image();
  for (const Machine* member : cluster_.members()) {
    std::vector<storage::LogId> logs = member->disk().durable().logs();
    for (const auto& disk : member->disk().additional())
      std::ranges::copy(disk->durable().logs(), std::back_inserter(logs));
    for (const server::Topic& topic : image->topics_by_id) {
      for (const server::PartitionRecord& record : topic.partitions()) {
        if (!server::holds(record.replicas, member->id())) continue;
        std::erase(logs, server::data_log(record.partition_id));
        std::erase(logs, server::internal_log(record.partition_id));
      }
    }
    for (const storage::LogId log : logs) {
      if (state_on_disk(*member, log).bytes > 0)
        return fmt::format("node {} still stores batches of log {}", member->id(), log);
    }
  }
  return {};
}

}  // namespace andyx::simulation
