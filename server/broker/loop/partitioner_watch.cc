#include "server/broker/loop/partitioner_watch.h"

#include <utility>

#include "server/base/incident_problems.h"
#include "server/base/log.h"
#include "server/broker/loop/core_loop.h"
#include "server/core/batch/views.h"
#include "server/core/cluster/problem_kinds.h"
#include "server/core/partition/partitioner_evidence.h"

namespace andyx::server {
namespace {

void report_mismatch(Node& node, const Topic& topic, batch::Partitioner used) {
  const bool is_new = node.incidents.add({.code = problems::kPartitionerMismatch.code,
                                          .topic = topic.id,
                                          .shown_for_ms = Incident::kDayMs,
                                          .number = std::to_underlying(used)});
  if (!is_new || topic.effective.compaction.enabled()) return;
  const Problem found = describe_partitioner_mismatch(topic, used);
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
