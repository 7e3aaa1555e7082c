#include "tests/sim/cluster/nodes/image_checker.h"

#include "tests/sim/cluster/workload.h"

namespace andyx::simulation {
namespace {

using server::holds;
using server::PartitionRecord;

// These return the rule that is broken, or null.
const char* check_partition_record(const server::Image& image, const PartitionRecord& record) {
  if (record.main != 0 && !holds(record.in_sync, record.main)) return "main-not-in-sync";
  for (const NodeId node : record.in_sync) {
    if (!holds(record.replicas, node) || holds(record.observers, node))
      return "member-without-replica";
    if (!image.find_node(node)->alive) return "lost-node-in-sync";
  }
  return nullptr;
}

const char* check_partition_change(const PartitionRecord& was, PartitionRecord is, bool may_lose) {
  is.discarded = was.discarded;
  if (was == is) return nullptr;
  if (is.version <= was.version || is.main_epoch < was.main_epoch) return "version-not-raised";
  if (is.main != 0 && is.main != was.main && is.main_epoch == was.main_epoch)
    return "epoch-not-raised";
  if (is.version > was.version + 1) return nullptr;
  const bool has_grown = is.main_epoch == was.main_epoch && is.in_sync.size() > was.in_sync.size();
  if (has_grown && is.in_sync.size() >= was.min_in_sync && !is.eligible.empty())
    return "eligible-while-committing";
  // A restarted main whose eligible replicas are given up can hand over to any more recent
  // log. LogChecker verifies that this log has every committed record.
  const bool may_hand_over = was.main != 0 && !was.eligible.empty();
  if (!may_lose && !may_hand_over && is.main != 0 && !holds(was.in_sync, is.main) &&
      !holds(was.eligible, is.main))
    return "unclean-election";
  if (was.moving_from != 0 && was.joining != 0 && !holds(is.replicas, was.moving_from))
    return "move-ended-early";
  return nullptr;
}

const char* check_restarted_main(const server::Image& earlier, const PartitionRecord& was,
                                 const server::Image& image, const PartitionRecord& is) {
  if (is.main == 0 || is.main_epoch != was.main_epoch) return nullptr;
  return earlier.find_node(is.main)->incarnation == image.find_node(is.main)->incarnation
             ? nullptr
             : "epoch-outlives-process";
}

std::map<std::string, Time>& eligible_elections() {
  static std::map<std::string, Time> times;
  return times;
}

}  // namespace

Time last_eligible_election(const std::string& partition) {
  return eligible_elections()[partition];
}

void check_image(const server::Image& earlier, const server::Image& image,
                 const std::set<PartitionId>& excused) {
  for (const server::Topic& topic : image.topics_by_id) {
    for (const PartitionRecord& record : topic.partitions()) {
      if (const char* rule = check_partition_record(image, record))
        violation(rule, "{}", describe_partition(topic, record));
      const PartitionRecord* const was = earlier.find_partition(topic.id, record.index);
      if (was == nullptr) continue;
      const bool may_lose = excused.contains(record.partition_id);
      const char* rule = was == &record ? nullptr : check_partition_change(*was, record, may_lose);
      if (rule == nullptr) rule = check_restarted_main(earlier, *was, image, record);
      if (rule != nullptr) {
        violation(rule, "{} became {}", describe_partition(topic, *was),
                  describe_partition(topic, record));
      }
      if (record.version == was->version) continue;
      if (!topic.internal()) note("{}", describe_partition(topic, record));
      if (holds(was->eligible, record.main))
        eligible_elections()[fmt::format("{}/{}", topic.name.topic, record.index)] = now();
      count("metadata.elections", record.main_epoch - was->main_epoch);
      if (record.in_sync.size() < record.min_in_sync) count("metadata.below-min-in-sync");
    }
  }
}

// This reads the log, because a healthy node can be found again before the next image is sampled.
void forbid_lost_nodes(Cluster& cluster) {
  on_server_log([&cluster](std::string_view line) {
    if (!line.contains("controller action")) return;
    for (const Machine& machine : cluster.machines()) {
      const std::string action = fmt::format("lost {}/", machine.id());
      if (line.contains(action) &&
          !line.contains(action + std::to_string(machine.stopped_incarnation())))
        violation("false-loss", "node {} is declared lost without a fault", machine.id());
    }
  });
}

}  // namespace andyx::simulation
