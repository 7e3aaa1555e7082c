#include "server/broker/loop/partitioner_watch.h"

#include <fmt/format.h>

#include "server/base/log.h"
#include "server/broker/loop/core_loop.h"
#include "server/core/batch/views.h"
#include "server/core/cluster/problem_kinds.h"
#include "server/core/partition/partitioner_evidence.h"

namespace andyx::server {
namespace {

Problem describe_mismatch(const Topic& topic, batch::Partitioner used) {
  const std::string_view name = batch::kPartitionerNames.at(std::to_underlying(used));
  Problem found{
      problems::kPartitionerMismatch,
      fmt::format(
          "producers place the keys of topic {} with the partitioner {}, but its setting is {}",
          topic.name.path(), name, batch::kPartitionerNames.at(topic.effective.partitioner)),
      fmt::format(
          "Run andyx-cli topic settings {} --set partitioner={}, or configure those producers to match the setting. Otherwise, messages and tombstones from other clients go to other partitions.",
          topic.name.path(), name)};
  found.subject = topic.name.path();
  return found;
}

void report_mismatch(Node& node, const Topic& topic, batch::Partitioner used) {
  const auto describe = [used](const Topic& now, std::uint64_t) -> std::optional<Problem> {
    if (!now.effective.compaction.enabled() ||
        now.effective.partitioner == std::to_underlying(used))
      return std::nullopt;
    return describe_mismatch(now, used);
  };
  const bool is_new = node.incidents.add({.code = problems::kPartitionerMismatch.code,
                                          .topic = topic.id,
                                          .shown_for_ms = Incident::kDayMs,
                                          .describe = describe});
  if (!is_new || topic.effective.compaction.enabled()) return;
  const Problem found = describe_mismatch(topic, used);
  log::info(found.summary, {{"remedy", found.remedy}});
}

}  // namespace

void sample_partitioner(CoreLoop& here, const Topic& topic, std::uint32_t partition,
                        const SharedBytes& batch) {
  constexpr std::uint64_t kSampleEveryMs = 10'000;
  constexpr std::uint32_t kInitialSamples = 64, kKeysPerSample = 128;
  const auto partitions = static_cast<std::uint32_t>(topic.partitions().size());
  if (partitions < 2 || partition >= partitions) return;
  KeySamples& samples = here.topic_counters().of(topic.id).keys;
  const std::uint64_t now_ms = here.net_loop().now_ms();
  if (samples.batches >= kInitialSamples && now_ms < samples.next_ms) return;
  // Converting a large batch is slow, so it counts as several samples.
  samples.batches =
      std::min(kInitialSamples, samples.batches + 1 + batch::read_header(batch.span())->count / 16);
  samples.next_ms = now_ms + kSampleEveryMs;
  const auto pieces = batch::native_view(batch, {.max_bytes = 1});
  if (!pieces || pieces->empty()) return;
  const auto reader = batch::BatchReader::open(pieces->front().span());
  const auto configured = static_cast<batch::Partitioner>(topic.effective.partitioner);
  batch::Record record;
  for (std::uint32_t index = 0; reader && index < std::min(reader->count(), kKeysPerSample);
       ++index) {
    if (!reader->read(index, record) || !record.key || record.key->empty()) continue;
    if (const auto used = samples.evidence.add(*record.key, partition, partitions, configured))
      return report_mismatch(here.node(), topic, *used);
  }
}

}  // namespace andyx::server
