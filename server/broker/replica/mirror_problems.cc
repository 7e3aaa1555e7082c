#include "server/broker/replica/mirror_problems.h"

#include <fmt/format.h>

#include "server/broker/loop/core_loop.h"
#include "server/broker/replica/mirror_queue.h"
#include "server/broker/replica/partition.h"
#include "server/core/cluster/problem_kinds.h"
#include "server/core/metadata/problem_mutes.h"

namespace andyx::server {
namespace {

Problem mirror_problem(const ProblemKind& kind, const Partition& partition, std::string_view what,
                       std::string_view cause) {
  Problem found(kind,
                fmt::format("the mirror of partition {} of topic {} {}: {}", partition.index(),
                            short_topic_name(partition.topic().name.path()), what, cause));
  found.set_topic(partition.topic());
  found.partitions = {partition.index()};
  return found;
}

// The subject is the partition's id, so that an acceptance never applies to a later copy.
Problem mirror_gap_problem(Partition& partition, const MirrorGaps& gaps) {
  Problem gap = mirror_problem(problems::kMirrorGap, partition, "has a gap", gaps.text());
  gap.subject = std::to_string(partition.id());
  gap.messages = gaps.count();
  gap.is_error = true;
  return gap;
}

}  // namespace

std::optional<MirrorHealth> mirror_health(Partition& partition) {
  if (!partition.serving() || (!partition.is_mirrored() && !partition.has_mirror_queue()))
    return std::nullopt;
  return partition.mirror_queue().watch().judge(
      partition.cursor_log().committed_note().bytes, partition.core().committed_offset(),
      partition.topic().effective.read_only, partition.loop().net_loop().now_ms());
}

void add_mirror_problems(Partition& partition, Problems& all) {
  const auto health = mirror_health(partition);
  if (!health) return;
  if (health->gaps.count() > 0) all.push_back(mirror_gap_problem(partition, health->gaps));
  if (health->state == MirrorHealth::State::kStopped)
    all.push_back(
        mirror_problem(problems::kMirrorStopped, partition, "has stopped", health->cause));
  if (health->state == MirrorHealth::State::kStalled)
    all.push_back(mirror_problem(problems::kMirrorStalled, partition, "is stalled", health->cause));
}

std::uint64_t accepted_mirror_gaps(Partition& partition) {
  return find_mute(partition.loop().image(), mirror_gap_problem(partition, {}).id())
      .accepted_messages;
}

}  // namespace andyx::server
