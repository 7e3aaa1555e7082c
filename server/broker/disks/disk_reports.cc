#include "server/broker/disks/disk_reports.h"

#include <algorithm>
#include <iterator>
#include <ranges>
#include <set>

#include <fmt/format.h>

#include "protocol/base/count_text.h"
#include "server/broker/disks/disk_commands.h"
#include "server/broker/loop/node.h"
#include "server/core/cluster/problem_kinds.h"
#include "server/metadata/controller.h"

namespace andyx::server {

namespace {

StorageTrouble trouble_of_offline_disk(const Node& node, const NodeDisk& disk,
                                       const std::string& name, const DiskState& state) {
  const std::string problem = fmt::format("the disk {} is offline ({})", name, state.status.state);
  const std::string arguments = fmt::format("{} {}", node.config.node_id, disk.path);
  if (state.replicas == 0 && std::ranges::count(node.config.disks, disk.path) == 0)
    return {problem, "no replica depends on it, and the next start of the node forgets it"};
  if (state.replicas == 0)
    return {problem,
            "no replica depends on it. Repair or replace it and run andyx-cli cluster disk add " +
                arguments + ", or remove it from --disks"};
  return {
      problem,
      fmt::format("its replicas are restored from other nodes if possible. To recover the rest, "
                  "repair or mount the disk, and run andyx-cli cluster disk add {0}. To see what "
                  "giving them up would lose, run andyx-cli cluster disk give-up {0}",
                  arguments)};
}

void note_kept_copies(const Node& node, Problems& all) {
  const NodeId id = node.config.node_id;
  constexpr std::size_t kMaxListedCopies = 10;
  if (!node.kept_logs_note.empty())
    all.push_back(node_problem(
        problems::kLogsKept, id,
        "keeps logs that the restored metadata does not assign to it: " + node.kept_logs_note));
  if (!node.disk_commands) return;
  if (const auto stores = node.disk_commands->replaced_stores(); !stores.empty())
    all.push_back(node_problem(
        problems::kMetadataKept, id,
        fmt::format("keeps the metadata from before a recovery in {}, which you can delete",
                    fmt::join(stores | std::views::take(kMaxListedCopies), ", "))));
  const auto kept = node.disk_commands->kept_copies();
  if (kept->empty()) return;
  std::vector<std::string> listed;
  for (const StoredPartition& copy : *kept | std::views::take(kMaxListedCopies))
    listed.push_back(fmt::format("{} ({}) on {}", copy.name(), copy.offsets(), copy.directory));
  if (kept->size() > listed.size())
    listed.push_back(fmt::format("and {} more", kept->size() - listed.size()));
  all.push_back(node_problem(
      problems::kCopiesKept, id,
      fmt::format(
          "keeps an earlier copy of {}: no replica of such a partition can move to that disk until you "
          "run andyx-cli cluster disk return-to-copy or delete-copy",
          fmt::join(listed, ", "))));
}

// The order is that in which report_disks() selects the trouble.
const ProblemKind& kind_of_trouble(const DiskReport& disk) {
  if (disk.is_offline()) return problems::kDiskFailed;
  if (disk.status.error == ErrorCode::kDiskFull) return problems::kDiskFull;
  const bool stores = why_it_stores_nothing(disk.status, disk.path).empty();
  return stores && disk.status.lost_stretches > 0 ? problems::kDiskCorrupt : problems::kDiskSlow;
}

}  // namespace

std::string StoredPartition::name() const {
  return fmt::format("{} partition {}", topic, partition);
}

std::string StoredPartition::offsets() const {
  if (end == kNoOffset) return "unknown offsets";
  return start == end ? "no messages" : fmt::format("offsets {} to {}", start, end - 1);
}

StorageTrouble DiskReport::warning() const {
  return trouble.problem.empty() ? sorting_trouble(status.sorting, path) : StorageTrouble{};
}

std::vector<DiskReport> report_disks(const Node& node) {
  if (node.disks == nullptr || node.disks->is_single()) {
    const DiskState state{node.shard->status(),
                          node.controller->image()->loads.of(node.config.node_id).copies};
    return {{state, node.config.data_dir, storage_trouble(state.status, node.config.data_dir)}};
  }
  std::vector<DiskReport> reports;
  const std::vector<DiskState> states = node.disks->states();
  for (DiskIndex index = 0; index < states.size(); ++index) {
    constexpr std::uint64_t kSlowReadMs = 3'000;
    const DiskState& state = states[index];
    if (state.is_retired) continue;
    const NodeDisk& disk = node.disks->disks()[index];
    const std::string name = node.disks->name_of(index);
    StorageTrouble trouble = storage_trouble(state.status, name);
    if (state.is_offline() && index != 0)
      trouble = trouble_of_offline_disk(node, disk, name, state);
    else if (trouble.problem.empty() && state.stalled_ms > kSlowReadMs)
      trouble = {
          fmt::format("the disk {} has not responded for {} s", name, state.stalled_ms / 1'000),
          "check the disk (dmesg, smartctl) and the other processes that use it"};
    reports.push_back({state, name, std::move(trouble), disk.is_draining, index});
  }
  return reports;
}

std::string why_replicas_are_offline(const Node& node) {
  if (node.disks == nullptr || node.disks->is_single()) return {};
  for (const DiskReport& disk : report_disks(node)) {
    const bool is_usable = disk.accepts_writes() || disk.trouble.problem.empty();
    if (disk.index != 0 && disk.replicas > 0 && !is_usable)
      return fmt::format("{}, with {}", disk.trouble.problem, count_text(disk.replicas, "replica"));
  }
  return {};
}

bool has_other_complete_replica(const Image& image, const PartitionRecord& record, NodeId self) {
  const auto is_online = [&](NodeId node) { return node != self && image.find_node(node)->alive; };
  return std::ranges::any_of(record.in_sync, is_online) ||
         std::ranges::any_of(record.eligible, is_online);
}

std::vector<StoredPartition> replicas_to_give_up(const Node& node, DiskIndex disk) {
  const auto image = node.controller->image();
  const NodeDisk& offline = node.disks->disks()[disk];
  std::vector<StoredPartition> last, others;
  for (const PartitionId id : node.disks->routed_to(offline.number)) {
    const PartitionRef* const ref = image->loads.replicas_of(node.config.node_id).find(id);
    if (ref == nullptr) continue;
    const PartitionRecord& record = image->partition(*ref);
    const bool is_safe = has_other_complete_replica(*image, record, node.config.node_id);
    StoredPartition& replica = (is_safe ? others : last).emplace_back();
    replica = {image->find_topic(ref->topic)->name.path(), ref->index, node.disks->name_of(disk)};
    if (offline.shard) {
      const auto state = offline.shard->log_state(data_log(id)).value_or(storage::LogState{});
      replica.start = state.start_offset;
      replica.end = state.end_offset;
    }
    replica.note = record.replicas.size() == 1
                       ? "all its messages are lost"
                       : "the messages that the other replicas lack are lost";
    if (is_safe) replica.note = "nothing is lost as long as its other replicas survive";
  }
  std::ranges::move(others, std::back_inserter(last));
  return last;
}

std::string partition_name_on(const Node& node, PartitionId id) {
  const auto image = node.controller->image();
  const PartitionRef* const ref = image->loads.replicas_of(node.config.node_id).find(id);
  if (ref == nullptr) return fmt::format("the partition with id {}", id);
  return StoredPartition{image->find_topic(ref->topic)->name.path(), ref->index}.name();
}

std::vector<std::string> unavailable_partitions(const Node& node) {
  if (node.disks == nullptr || std::ranges::none_of(node.disks->states(), &DiskState::is_offline))
    return {};
  std::vector<std::string> topics;
  const auto image = node.controller->image();
  for (const PartitionId id : node.disks->offline_partitions()) {
    const PartitionRef* const ref = image->loads.replicas_of(node.config.node_id).find(id);
    if (ref != nullptr && image->partition(*ref).main == node.config.node_id)
      topics.push_back(image->find_topic(ref->topic)->name.path());
  }
  return topics;
}

Problems disk_problems(const Node& node) {
  if (node.disks == nullptr) return {};
  Problems found;
  for (const DiskReport& disk : report_disks(node)) {
    const auto add = [&](const ProblemKind& kind, const std::string& note) {
      found.push_back(node_problem(kind, node.config.node_id, note, disk.path));
    };
    const std::string replicas = count_text(disk.replicas, "replica");
    if (!disk.trouble.problem.empty() && disk.path != node.config.data_dir)
      add(kind_of_trouble(disk), fmt::format("reports that {}, with {}: {}", disk.trouble.problem,
                                             replicas, disk.trouble.remedy));
    else if (disk.is_draining && disk.replicas > 0)
      add(problems::kDiskDraining,
          fmt::format("is draining the disk {}, which still has {}", disk.path, replicas));
    else if (disk.is_draining && !node.kept_logs.empty())
      add(problems::kDiskDraining,
          fmt::format(
              "has no replicas on the disk {}, but may keep logs there that the metadata does not list",
              disk.path));
    else if (disk.is_draining && disk.path != node.config.data_dir)
      add(problems::kDiskDrained,
          fmt::format(
              "has drained the disk {}, which can be removed from --disks and --drain-disks",
              disk.path));
    if (const StorageTrouble warning = disk.warning(); !warning.problem.empty())
      add(problems::kSortingBehind,
          fmt::format("reports that {}: {}", warning.problem, warning.remedy));
  }
  note_kept_copies(node, found);
  if (const std::vector<std::string> all = unavailable_partitions(node); !all.empty()) {
    constexpr std::ptrdiff_t kMaxListed = 10;
    const std::set topics(all.begin(), all.end());
    const auto end = std::next(topics.begin(), std::min(std::ssize(topics), kMaxListed));
    found.push_back(
        node_problem(problems::kReplicasOffline, node.config.node_id,
                     fmt::format("cannot serve {} of {}{}", count_text(all.size(), "partition"),
                                 fmt::join(topics.begin(), end, ", "),
                                 end == topics.end() ? "" : " and other topics")));
  }
  return found;
}

}  // namespace andyx::server
