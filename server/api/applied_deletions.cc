#include "server/api/applied_deletions.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <unordered_set>
#include <utility>
#include <vector>

#include "server/broker/assembly/broker_loop.h"
#include "server/broker/disks/disk_set.h"
#include "server/broker/keys/partition_keys.h"
#include "server/broker/replica/partition.h"
#include "server/broker/subscription/partition_outputs.h"

namespace andyx::server {
namespace {

// Passes from one loop to the next, and then back to `home`.
struct DeletionSurvey {
  CoreLoop* home = nullptr;
  Done<AppliedDeletions> done;
  AppliedDeletions applied{.version = std::numeric_limits<Position>::max()};
  std::vector<AppliedDeletions::Replica> with_deleted_keys{};
  int polls_left = 10;
  std::shared_ptr<bool> alive = std::make_shared<bool>();
};

// Counts the logs of replicas that are being deleted or could not be opened. Kept logs count too,
// because they may belong to deleted topics.
std::uint32_t count_closed_logs(const Node& node, const AppliedDeletions& applied) {
  std::unordered_set<storage::LogId> needed;
  for (const AppliedDeletions::Replica& replica : applied.replicas)
    needed.insert({data_log(replica.partition), internal_log(replica.partition)});
  auto count = static_cast<std::uint32_t>(node.disks == nullptr ? 0 : node.disks->copies().size());
  for (const storage::LogId id : node.shard->logs()) {
    if (needed.contains(id)) continue;
    const auto state = node.shard->log_state(id);
    if (state && state->start_offset < state->end_offset) ++count;
  }
  return count;
}

// An erasure keeps the rows from the start of a key index on, and that follows the start of the log
// in the background. A failing index is not awaited.
bool keeps_keys_below(Partition& replica, Offset start) {
  if (!replica.topic().effective.key_index) return false;
  const IndexerCore& index = replica.keys().indexer().core();
  return index.error().empty() && index.head().start_offset < start;
}

void add_open_replicas(CoreLoop& loop, DeletionSurvey& survey) {
  AppliedDeletions& applied = survey.applied;
  applied.version = std::min(applied.version, loop.image().position);
  for (const auto& [id, replica] : broker_of(loop).partitions()) {
    if (replica->removed()) continue;
    PartitionOutputs* const outputs = replica->serving() ? replica->outputs_if_used() : nullptr;
    applied.replicas.push_back({id, replica->replicated_log(false).copy().start, replica->serving(),
                                replica->replicated_log(true).copy().start,
                                outputs == nullptr ? 0 : outputs->trim_now()});
    if (keeps_keys_below(*replica, replica->core().start_offset())) {
      survey.with_deleted_keys.push_back(applied.replicas.back());
      survey.with_deleted_keys.back().start_offset = replica->core().start_offset();
    }
  }
}

void finish_deletion_survey(const std::shared_ptr<DeletionSurvey>& survey);

// Starts a step of each awaited key index that is behind the stored log, and forgets the others.
void poll_key_indexes_from(std::size_t index, const std::shared_ptr<DeletionSurvey>& survey) {
  const Node& node = survey->home->node();
  if (index == node.loops.size()) {
    survey->home->net_loop().post([survey] { finish_deletion_survey(survey); });
    return;
  }
  CoreLoop& loop = *node.loops[index];
  loop.net_loop().post([&loop, index, survey] {
    std::erase_if(survey->with_deleted_keys, [&loop](const AppliedDeletions::Replica& awaited) {
      if (&loop.node().loop_of(awaited.partition) != &loop) return false;
      Partition* const replica = broker_of(loop).find_partition(awaited.partition);
      if (replica == nullptr || replica->removed()) return true;
      const Offset stored_start = replica->location().source().state().start_offset;
      if (!keeps_keys_below(*replica, std::min(awaited.start_offset, stored_start))) return true;
      replica->keys().start_advanced();
      return false;
    });
    poll_key_indexes_from(index + 1, survey);
  });
}

// Storage keeps deleted batches until a producer snapshot covers them, and an erasure would miss
// them. That usually takes one write. A log that takes longer counts as closed, so that the node is
// asked again. The same then applies to its key index.
void finish_deletion_survey(const std::shared_ptr<DeletionSurvey>& survey) {
  constexpr std::uint64_t kPollStorageMs = 50;
  CoreLoop& home = *survey->home;
  std::uint32_t lagging = 0;
  for (const AppliedDeletions::Replica& replica : survey->applied.replicas) {
    const auto state = home.node().shard->log_state(data_log(replica.partition));
    if (state && state->start_offset < std::min(replica.start_offset, state->end_offset)) ++lagging;
  }
  const bool is_stored = lagging == 0;
  if (is_stored) lagging = static_cast<std::uint32_t>(survey->with_deleted_keys.size());
  if (lagging > 0 && survey->polls_left-- > 0) {
    home.deadlines().add(
        home.net_loop().now_ms() + kPollStorageMs, survey->alive, [survey, is_stored] {
          is_stored ? poll_key_indexes_from(0, survey) : finish_deletion_survey(survey);
        });
    return;
  }
  survey->applied.closed_logs = count_closed_logs(home.node(), survey->applied) + lagging;
  survey->done(std::move(survey->applied));
}

void survey_deletions_from(std::size_t index, const std::shared_ptr<DeletionSurvey>& survey) {
  const Node& node = survey->home->node();
  if (index == node.loops.size()) {
    survey->home->net_loop().post([survey] { finish_deletion_survey(survey); });
    return;
  }
  CoreLoop& loop = *node.loops[index];
  loop.net_loop().post([&loop, index, survey] {
    add_open_replicas(loop, *survey);
    broker_of(loop).free_all_deleted();
    // The log of a deleted partition may look empty until its last write has ended.
    broker_of(loop).disks().after_all_writes(
        [index, survey] { survey_deletions_from(index + 1, survey); });
  });
}

std::string name_of_partition_id(const Image& image, PartitionId id) {
  for (const Topic& topic : image.topics) {
    for (const PartitionRecord& record : topic.partitions()) {
      if (record.partition_id == id)
        return fmt::format("{} partition {}", topic.name.path(), record.index);
    }
  }
  return "a partition";
}

}  // namespace

void collect_applied_deletions(CoreLoop& here, Done<AppliedDeletions> done) {
  survey_deletions_from(
      0, std::make_shared<DeletionSurvey>(DeletionSurvey{.home = &here, .done = std::move(done)}));
}

void RequiredDeletions::add(NodeId node, const AppliedDeletions& applied) {
  versions_.try_emplace(node, applied.version);
  for (const AppliedDeletions::Replica& replica : applied.replicas) {
    if (replica.serving) mains_.try_emplace(replica.partition, replica);
  }
}

std::string RequiredDeletions::missing(const AppliedDeletions& applied, const Image& image) const {
  for (const auto& [node, version] : versions_) {
    if (applied.version < version) return "its metadata is out of date";
  }
  if (applied.closed_logs > 0) {
    return "it stores messages that belong to no open replica; if this persists, restart the node "
           "and check its log";
  }
  for (const AppliedDeletions::Replica& replica : applied.replicas) {
    const auto main = mains_.find(replica.partition);
    const bool has_deleted =
        main != mains_.end() && replica.start_offset >= main->second.start_offset;
    if (has_deleted && replica.internal_start >= main->second.outputs_end) continue;
    const std::string name = name_of_partition_id(image, replica.partition);
    if (has_deleted) return fmt::format("its replica of {} still has copies of outputs", name);
    return main == mains_.end() ? fmt::format("the main of {} is unavailable", name)
                                : fmt::format("its replica of {} is behind the main", name);
  }
  return "";
}

}  // namespace andyx::server
