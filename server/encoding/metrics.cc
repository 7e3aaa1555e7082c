// What Prometheus scrapes: this node, and the partitions whose main it is.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <limits>
#include <optional>
#include <string>
#include <utility>

#include "protocol/auth/dead_letter_topic.h"
#include "server/api/measures.h"
#include "server/api/own_problems.h"
#include "server/backup/backups.h"
#include "server/base/log_upkeep.h"
#include "server/base/process_info.h"
#include "server/broker/compaction/cleaner.h"
#include "server/broker/disks/disk_reports.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/memory/memory_governor.h"
#include "server/broker/schemas/node_schemas.h"
#include "server/broker/session/session.h"
#include "server/cluster/cluster_controller.h"
#include "server/core/cluster/cluster_status.h"
#include "server/core/cluster/zones.h"
#include "server/encoding/metric_text.h"
#include "server/encoding/metrics.h"

#include "server/core/cluster/problem_kinds.h"

namespace andyx::server::metrics {
namespace {

using enum MetricText::Type;

double seconds(std::uint64_t ms) { return static_cast<double>(ms) / 1e3; }
double number(std::uint64_t value) { return static_cast<double>(value); }

void write_erasure(MetricText& text, const storage::ErasureStatus& erasure) {
  text.family("andyx_storage_erasure_passes", kCounter,
              "Number of erasure passes that have ended.");
  text.add(number(erasure.ended_passes));
  text.family("andyx_storage_erasure_running", kGauge,
              "1 while an erasure pass is running, otherwise 0.");
  text.add(erasure.ended_passes < erasure.started_passes ? 1 : 0);
  text.family("andyx_storage_erasure_failed", kGauge,
              "1 if the last erasure pass was incomplete, otherwise 0.");
  text.add(erasure.error.empty() ? 0 : 1);
  text.family("andyx_storage_erasure_freed_bytes", kCounter, "Disk space freed by erasure.");
  text.add(number(erasure.freed_bytes));
  text.family("andyx_storage_erasure_written_bytes", kCounter, "Bytes written by erasure.");
  text.add(number(erasure.written_bytes));
  text.family("andyx_storage_erasure_success_timestamp_seconds", kGauge,
              "Unix time at which the last successful erasure pass started, or 0.");
  text.add(static_cast<double>(erasure.erased_until_us) / 1e6);
}

void write_backups(MetricText& text, const Node& node, const NodeMeasures& measures) {
  const auto health = backup_health(node);
  const auto add_age = [&](TimeUs time_us) {
    text.add(static_cast<double>(health->state.now_us - time_us) / 1e6);
  };
  text.family("andyx_backup_age_seconds", kGauge,
              "Age of the newest consistent backup. Only the controller reports it.");
  if (health && health->state.last_backup != 0) add_age(health->state.backed_up_us);
  text.family(
      "andyx_backup_failing", kGauge,
      "1 if the latest attempt gave no consistent backup, otherwise 0. Only the controller reports it.");
  if (health && (health->state.attempted_us != 0 || health->has(kBackupFailing)))
    text.add(health->has(kBackupFailing) ? 1 : 0);
  text.family(
      "andyx_backup_problem", kGauge,
      "1 if the backups or the object store have this problem, otherwise 0. Only the controller reports it.");
  for (const BackupProblemKind& kind : kBackupProblemKinds) {
    if (health) text.add(health->has(kind) ? 1 : 0, {{"problem", kind.code}});
  }
  text.family(
      "andyx_backup_verified_age_seconds", kGauge,
      "Time since the last complete reading of the newest backup began. Only the controller reports it.");
  if (health && health->state.verified_us != 0) add_age(health->state.verified_us);
  text.family(
      "andyx_backup_sweep_age_seconds", kGauge,
      "Time since a sweep last deleted all obsolete objects, without downtime. Only the controller reports it.");
  if (health && health->sweep_age_ms) text.add(static_cast<double>(*health->sweep_age_ms) / 1e3);
  std::uint64_t pending = 0, remote = 0;
  for (const auto& [id, topic] : measures.topics) {
    pending += topic.backup_pending_bytes;
    remote += topic.remote_bytes;
  }
  text.family("andyx_backup_pending_bytes", kGauge,
              "Estimated size of the messages of this node's mains that no backup has yet.");
  if (node.backups) text.add(number(pending));
  text.family("andyx_remote_bytes", kGauge,
              "Size of the chunks of this node's mains in the object store.");
  if (node.backups) text.add(number(remote));
}

void write_object_store(MetricText& text, const Node& node) {
  const StoreTraffic traffic = node.remote ? node.remote->store->traffic() : StoreTraffic{};
  const auto add = [&](std::uint64_t RequestCounts::* count) {
    if (!node.remote) return;
    text.add(number(traffic.get.*count), {{"operation", "get"}});
    text.add(number(traffic.put.*count), {{"operation", "put"}});
    text.add(number(traffic.list.*count), {{"operation", "list"}});
    text.add(number(traffic.remove.*count), {{"operation", "delete"}});
  };
  text.family(
      "andyx_object_store_requests", kCounter,
      "Number of requests to the object store, including retries. The operation is get, put, list or delete.");
  add(&RequestCounts::requests);
  text.family(
      "andyx_object_store_errors", kCounter,
      "Number of requests to the object store that failed, even if a retry succeeded. A missing object does not count.");
  add(&RequestCounts::errors);
  text.family("andyx_object_store_bytes", kCounter,
              "Bytes that successful requests transferred to or from the object store.");
  add(&RequestCounts::bytes);
}

void write_disks(MetricText& text, const Node& node) {
  const std::vector<DiskReport> disks = report_disks(node);
  text.family("andyx_disk_writable", kGauge, "0 if the disk is offline or full, otherwise 1.");
  for (const DiskReport& disk : disks)
    text.add(disk.status.error == ErrorCode::kOk ? 1 : 0, {{"directory", disk.path}});
  text.family("andyx_disk_replicas", kGauge, "Number of replicas on the disk.");
  for (const DiskReport& disk : disks) text.add(disk.replicas, {{"directory", disk.path}});
  text.family("andyx_disk_sorting_stalled", kGauge,
              "1 if sorting on the disk is stalled or has given up after errors, otherwise 0.");
  for (const DiskReport& disk : disks) {
    const bool is_stalled = disk.status.sorting.stall != storage::SortStall::kNone;
    text.add(is_stalled ? 1 : 0, {{"directory", disk.path}});
  }
}

void write_node(MetricText& text, const Node& node) {
  const storage::ShardStatus storage = node.shard->status();
  text.family("andyx_build_info", kGauge,
              "Always 1. The version label holds the server's version.");
  text.add(1, {{"version", ANDYX_VERSION}});
  text.family("andyx_uptime_seconds", kGauge, "Time since this server started.");
  text.add(static_cast<double>(net::monotonic_ns() - node.started_ns) / 1e9);
  text.family(
      "andyx_clock_error_seconds", kGauge,
      "How far this node's clock is ahead of the other nodes, or 0 if it is within 10 seconds.");
  text.add(static_cast<double>(node.clock.error_us) / 1e6);
  text.family("andyx_memory_bytes", kGauge, "Resident memory of the server process.");
  text.add(number(rss_bytes()));
  text.family("andyx_cpu_seconds", kCounter, "CPU time used by all threads of the server.");
  text.add(static_cast<double>(cpu_us()) / 1e6);
  text.family("andyx_connections", kGauge,
              "Number of open connections from clients and other nodes.");
  text.add(node.connections.load(std::memory_order_relaxed));
  text.family("andyx_log_lines_dropped", kCounter,
              "Number of log lines that were dropped because standard error did not accept them.");
  text.add(number(log::dropped_lines()));
  text.family("andyx_controller", kGauge,
              "1 if this node is the cluster's controller, otherwise 0.");
  text.add(node.controller->leading() ? 1 : 0);
  text.family("andyx_metadata_version", kGauge,
              "Version of the cluster metadata that this node has applied.");
  text.add(number(node.controller->image()->position));
  text.family("andyx_metadata_store_repairs", kCounter,
              "Number of times this node repaired a metadata store that had lost changes.");
  text.add(number(node.metadata_store_repairs));
  text.family("andyx_controller_epoch", kGauge,
              "Epoch in which this node was elected controller, or 0 if it is not the controller.");
  text.add(number(node.controller->epoch()));
  text.family("andyx_tls_certificate_expiry_timestamp_seconds", kGauge,
              "Unix time at which the first certificate in the chains of this node and its Kafka "
              "listeners expires, or +Inf if the node has no certificate.");
  double expiry_s = node.tls.server ? static_cast<double>(node.tls.server->expiry_s())
                                    : std::numeric_limits<double>::infinity();
  for (const auto& [listener, certificate] : node.kafka_tls)
    expiry_s = std::min(expiry_s, static_cast<double>(certificate->expiry_s()));
  text.add(expiry_s);
  text.family("andyx_storage_up", kGauge, "1 if this node's storage accepts writes, otherwise 0.");
  text.add(storage.error == ErrorCode::kOk ? 1 : 0);
  text.family("andyx_storage_used_bytes", kGauge, "Disk space used by this node's storage.");
  text.add(number(storage.disk_bytes));
  text.family("andyx_storage_free_bytes", kGauge, "Free space on this node's disks.");
  text.add(number(storage.free_bytes));
  text.family("andyx_storage_written_bytes", kCounter,
              "Bytes of record batches written to this node's storage.");
  text.add(number(storage.written_bytes));
  text.family("andyx_storage_syncs", kCounter,
              "Number of times the write-ahead log was synced to disk.");
  text.add(number(storage.syncs));
  text.family("andyx_storage_paced_syncs", kCounter,
              "Number of those syncs that were paced, because no producer was waiting for them or "
              "because of sync-interval-us.");
  text.add(number(storage.paced_syncs));
  text.family("andyx_storage_damaged_stretches", kGauge,
              "Number of corrupt ranges of stored data that have not been repaired.");
  text.add(storage.lost_stretches);
  text.family("andyx_storage_sealed_generations", kGauge,
              "Number of closed log files (generations) that this node stores.");
  text.add(storage.sealed_generations);
  text.family("andyx_storage_unsorted_generations", kGauge,
              "Number of generations that wait to be sorted by partition.");
  text.add(storage.unsorted_generations);
  text.family("andyx_storage_sorted_bytes", kCounter,
              "Bytes of record batches that were written again to sort them by partition.");
  text.add(number(storage.sorted_bytes));
  text.family("andyx_storage_read_throttle_seconds", kCounter,
              "Time for which reads of consumers were throttled because they slowed commits down.");
  text.add(number(storage.read_throttle_us) / 1e6);
  text.family("andyx_storage_sort_errors", kCounter,
              "Number of failed attempts to sort. After three, those generations stay unsorted.");
  text.add(number(storage.sort_errors));
  text.family("andyx_storage_index_on_disk", kGauge,
              "1 if the index of storage format 6 is complete, otherwise 0.");
  text.add(storage.index_on_disk ? 1 : 0);
  text.family("andyx_storage_index_reads", kCounter, "Number of rows read from the storage index.");
  text.add(number(storage.index_reads));
  text.family("andyx_storage_index_cache_bytes", kGauge,
              "Memory used by the cache of the storage index.");
  text.add(number(storage.index_cache_bytes));
  write_erasure(text, storage.erasure);
}

void write_cluster(MetricText& text, const Node& node, const Image& image) {
  const PartitionCounts counts = count_partitions(image);
  text.family("andyx_feature_level", kGauge,
              "Highest feature level that every registered node supports.");
  text.add(static_cast<double>(image.feature_level));
  text.family("andyx_discarded_messages", kCounter,
              "Upper bound on the number of acknowledged messages that failovers discarded in "
              "existing topics. Every node reports the same value.");
  text.add(number(counts.discarded));
  text.family("andyx_partitions_without_main", kGauge,
              "Number of offline partitions, which have no main (leader). Every node reports the "
              "same value.");
  text.add(counts.without_main);
  text.family("andyx_zone_violations", kGauge,
              "Number of partitions whose replicas could be spread more evenly over the zones. "
              "Every node reports the same value.");
  text.add(count_zone_violations(image));
  text.family(
      "andyx_voter_zone_violation", kGauge,
      "1 if this node is the controller and the metadata voters could be spread more evenly "
      "over the zones, otherwise 0.");
  const bool knows_voters = node.controller->leading() && node.cluster != nullptr;
  const auto voters = knows_voters ? node.cluster->members().voters : std::vector<NodeId>{};
  text.add(!voters.empty() && voters_violate_zones(image, voters) ? 1 : 0);
}

void write_findings(MetricText& text, const Node& node, const Image& image) {
  Findings findings;
  if (node.cluster != nullptr && node.controller->leading()) {
    findings = node.cluster->findings();
    for (const NodeRecord& each : image.nodes) findings.try_emplace(each.id);
  }
  text.family(
      "andyx_node_demoted", kGauge,
      "1 if a verdict or an operator keeps the node from leading partitions, otherwise 0. Every node reports the same values.");
  for (const NodeRecord& each : image.nodes)
    text.add(each.is_demoted() ? 1 : 0, {{"node", std::to_string(each.id)}});
  // A verdict without evidence is a start that takes its normal time.
  text.family("andyx_node_verdict", kGauge,
              "1 for the verdict on each node. Only the controller reports it.");
  for (const auto& [id, finding] : findings)
    text.add(1, {{"node", std::to_string(id)},
                 {"verdict",
                  verdict_name(finding.is_sick() ? finding.verdict : NodeVerdict::kHealthy)}});
  text.family(
      "andyx_node_unreachable", kGauge,
      "Number of other nodes that cannot reach the node. The label lists their ids. Only the controller reports it.");
  for (const auto& [id, finding] : findings) {
    text.add(number(finding.unreachable_from.size()),
             {{"node", std::to_string(id)},
              {"observers", fmt::to_string(fmt::join(finding.unreachable_from, ","))}});
  }
}

// Covers all topics, because no node measures a partition that has no main.
void write_offline_partitions(MetricText& text, const Session& session) {
  text.family(
      "andyx_topic_partitions_without_main", kGauge,
      "Number of the topic's offline partitions. The topic's other gauges and the lag of its "
      "subscriptions do not include them. Every node reports the same value.");
  for (const Topic& topic : session.image().topics) {
    if (!session.access().shows(session, topic)) continue;
    std::uint32_t offline = 0;
    for (const PartitionRecord& partition : topic.partitions())
      offline += partition.main == 0 ? 1 : 0;
    text.add(offline, {{"topic", topic.name.path()}});
  }
}

void write_loops(MetricText& text, const Node& node, const NodeMeasures& measures) {
  const auto each = [&](const char* name, const char* help, auto value) {
    text.family(name, kGauge, help);
    for (std::size_t i = 0; i < measures.loops.size(); ++i)
      text.add(value(measures.loops[i]), {{"loop", std::to_string(i)}});
  };
  each("andyx_loop_delay_seconds",
       "Time since the event loop last completed an iteration. About 0.02 is normal.",
       [](const LoopMeasures& loop) { return seconds(loop.delay_ms); });
  each("andyx_loop_mailbox_tasks",
       "Number of tasks that other threads have queued for the event loop.",
       [](const LoopMeasures& loop) { return loop.mailbox; });
  each("andyx_loop_cached_bytes", "Memory that the event loop uses to cache recent messages.",
       [](const LoopMeasures& loop) { return number(loop.cached_bytes); });
  LoopCounters sum;
  for (const LoopMeasures& loop : measures.loops) {
    sum.produced.add(loop.counters.produced);
    sum.delivered.add(loop.counters.delivered);
    sum.written.add(loop.counters.written);
    sum.mains += loop.counters.mains;
    sum.cached_reads += loop.counters.cached_reads;
    sum.stored_reads += loop.counters.stored_reads;
    sum.read_tasks += loop.counters.read_tasks;
    sum.polled_partitions += loop.counters.polled_partitions;
    for (std::size_t i = 0; i < sum.requests.size(); ++i)
      sum.requests[i] += loop.counters.requests[i];
  }
  text.family("andyx_elections", kCounter,
              "Number of times this node became the main (leader) of a partition.");
  text.add(number(sum.mains));
  text.family("andyx_reads", kCounter,
              "Number of reads of stored messages, by source (cache or disk).");
  text.add(number(sum.cached_reads), {{"from", "cache"}});
  text.add(number(sum.stored_reads), {{"from", "disk"}});
  text.family("andyx_read_tasks", kCounter,
              "Number of background tasks that read messages. One task can read many partitions.");
  text.add(number(sum.read_tasks));
  text.family("andyx_polled_partitions", kCounter,
              "Number of times a Kafka fetch examined a partition.");
  text.add(number(sum.polled_partitions));
  text.family("andyx_produce_latency_seconds", kHistogram,
              "Time from receiving a batch to acknowledging it to the producer.");
  text.add(sum.produced);
  text.family("andyx_storage_write_latency_seconds", kHistogram,
              "Time from queuing a write until it is synced to disk.");
  text.add(sum.written);
  text.family("andyx_delivery_latency_seconds", kHistogram,
              "Time from receiving a batch to sending it to a consumer.");
  text.add(sum.delivered);
  text.family("andyx_requests", kCounter,
              "Number of native protocol requests received, by request type.");
  for (std::size_t i = 0; i < sum.requests.size(); ++i) {
    if (sum.requests[i] > 0)
      text.add(number(sum.requests[i]),
               {{"request", node.request_name(static_cast<std::uint8_t>(i))}});
  }
  text.family("andyx_errors", kCounter,
              "Number of error responses to native protocol requests, by error code.");
  for (std::size_t code = 0; code < node.errors.size(); ++code) {
    const std::uint64_t count = node.errors[code].load(std::memory_order_relaxed);
    if (count > 0)
      text.add(number(count), {{"error", error_info(static_cast<ErrorCode>(code)).name}});
  }
}

void write_kafka(MetricText& text, const NodeMeasures& measures) {
  LoopCounters sum;
  for (const LoopMeasures& loop : measures.loops) {
    sum.ignored_delays += loop.counters.ignored_delays;
    for (const auto& [key, count] : loop.counters.kafka_requests) sum.kafka_requests[key] += count;
    for (const auto& [key, count] : loop.counters.kafka_errors) sum.kafka_errors[key] += count;
    for (const auto& [key, count] : loop.counters.kafka_rejected_connections)
      sum.kafka_rejected_connections[key] += count;
  }
  text.family("andyx_kafka_missing_group_coordinators", kGauge,
              "Number of group coordinators that did not respond to this node. The lag of their "
              "Kafka groups is computed from the last known offsets, or is missing.");
  text.add(measures.missing_group_coordinators);
  text.family("andyx_kafka_ignored_delays", kCounter,
              "Number of Kafka records received whose header andyx-deliver-at was ignored, because "
              "it is not a number, or a mirrored topic cannot have "
              "that delay.");
  text.add(static_cast<double>(sum.ignored_delays));
  text.family("andyx_kafka_requests", kCounter,
              "Number of Kafka protocol requests received, by request type.");
  for (const auto& [request, count] : sum.kafka_requests)
    text.add(number(count), {{"request", request}});
  text.family("andyx_kafka_errors", kCounter,
              "Number of error codes in Kafka protocol responses, by request type and error code. "
              "A response can have one for each partition.");
  for (const auto& [key, count] : sum.kafka_errors)
    text.add(number(count), {{"request", key.first}, {"error", key.second}});
  text.family("andyx_kafka_rejected_connections", kCounter,
              "Number of Kafka connections that the node closed because of an error, such as a "
              "malformed request or a failed authentication, by error code.");
  for (const auto& [error, count] : sum.kafka_rejected_connections)
    text.add(number(count), {{"error", error}});
}

void write_transactions(MetricText& text, const NodeMeasures& measures) {
  OpenTransactions open;
  for (const LoopMeasures& loop : measures.loops) open.add(loop.transactions);
  text.family("andyx_open_transactions", kGauge,
              "Number of open Kafka transactions that this node coordinates.");
  text.add(number(open.count));
  text.family("andyx_oldest_open_transaction_seconds", kGauge,
              "Age of the oldest open Kafka transaction that this node coordinates, or 0 if there "
              "is none.");
  const TimeUs age_us = open.count == 0 ? 0 : net::wall_time_us() - open.oldest_started_us;
  text.add(static_cast<double>(std::max<TimeUs>(age_us, 0)) / 1e6);
}

void write_memory(MetricText& text, const Node& node, const NodeMeasures& measures) {
  // By MemoryKind.
  constexpr std::array<std::string_view, kMemoryKinds> kKinds{
      "receiving",    "requests", "throttled", "responses", "proxied",
      "decompressed", "reads",    "http",      "keys",      "waiting"};
  const MemoryGovernor& governor = *node.governor;
  text.family("andyx_memory_limit_bytes", kGauge, "Value of memory-limit that is in effect.");
  text.add(number(governor.limit_bytes()));
  text.family("andyx_memory_used_bytes", kGauge,
              "Memory that the node holds for clients and in its cache, by kind.");
  for (std::size_t i = 0; i < kKinds.size(); ++i)
    text.add(number(node.memory.used_bytes(static_cast<MemoryKind>(i))), {{"kind", kKinds[i]}});
  std::uint64_t cached_bytes = 0;
  for (const LoopMeasures& loop : measures.loops) cached_bytes += loop.cached_bytes;
  text.add(number(cached_bytes), {{"kind", "cache"}});
  text.add(number(governor.group_bytes()), {{"kind", "groups"}});
  text.add(number(governor.schema_bytes()), {{"kind", "schemas"}});
  text.family("andyx_schema_parses", kCounter, "Number of times that this node parsed a schema.");
  text.add(number(node.schemas ? node.schemas->cache().parser().parses() : 0));
  text.family("andyx_memory_disconnects", kCounter,
              "Number of stalled clients that were disconnected to free memory.");
  text.add(number(governor.disconnects()));
  text.family("andyx_overloaded", kGauge,
              "1 if back-pressure has delayed a request by half a second or more in the last 5 "
              "seconds, otherwise 0.");
  text.add(governor.overloaded() ? 1 : 0);
  text.family("andyx_back_pressure_waits", kCounter,
              "Number of times that a request or a read from disk had to wait, by the queue in "
              "which it waited (receive, write, proxy or send).");
  for (std::size_t i = 0; i < kShareNames.size(); ++i)
    text.add(number(governor.gate(static_cast<Share>(i)).waits()), {{"queue", kShareNames[i]}});
}

void write_quotas(MetricText& text, const Node& node) {
  text.family("andyx_quota_waits", kCounter,
              "Number of requests and responses that a quota throttled, by the quota and the "
              "tenant or user that it belongs to.");
  for (const auto& allowance : node.allowances.all()) {
    for (const QuotaKey& quota : kQuotaKeys) {
      if (const std::uint64_t waits = allowance->waits(quota); waits > 0)
        text.add(number(waits), {{"owner", allowance->owner()}, {"quota", quota.key}});
    }
  }
}

void write_limits(MetricText& text, const Session& session) {
  std::vector<LimitUse> uses = session.loop().node().limit_monitor.fullest();
  std::erase_if(uses, [&](const LimitUse& use) { return !shows_problems_of(session, use.tenant); });
  text.family("andyx_limit_usage_ratio", kGauge,
              "Fraction of a limit that a tenant uses, where it is closest to that limit.");
  for (const LimitUse& use : uses)
    text.add(use.ratio(), {{"tenant", use.tenant}, {"limit", limit_text(use.kind).name}});
}

void write_problems(MetricText& text, Session& session) {
  const Node& node = session.loop().node();
  node.problems->metrics_were_read();
  std::map<std::pair<std::string, bool>, double> counts;
  for (const ProblemKind* kind : problems::kAll)
    counts[{std::string(kind->code), kind->is_error}] = 0;
  for (const Problem& one : own_problems(node)) {
    if (one.muted_until_us != 0 || !shows_problem(session, one)) continue;
    ++counts[{one.code, one.is_error}];
  }
  text.family(
      "andyx_problems", kGauge,
      "Number of this node's problems that are neither muted nor accepted. The controller also counts those of the cluster.");
  for (const auto& [key, count] : counts)
    text.add(count, {{"code", key.first}, {"severity", key.second ? "error" : "warning"}});
}

struct Shown {
  std::string path;
  const TopicMeasures* measures;
};

void write_topics(MetricText& text, const std::vector<Shown>& topics) {
  const auto each = [&](const char* name, MetricText::Type type, const char* help, auto value) {
    text.family(name, type, help);
    for (const Shown& topic : topics) {
      if (type == kCounter || topic.measures->partitions > 0)
        text.add(value(*topic.measures), {{"topic", topic.path}});
    }
  };
  using Topic = const TopicMeasures&;
  each("andyx_topic_partitions", kGauge,
       "Number of the topic's partitions for which this node is the main (leader).",
       [](Topic t) { return t.partitions; });
  each("andyx_topic_under_replicated_partitions", kGauge,
       "Number of partitions led by this node that have a replica out of sync.",
       [](Topic t) { return t.under_replicated; });
  each("andyx_topic_replica_lag_messages", kGauge,
       "Largest number of committed messages that any replica of the topic has yet to "
       "store.",
       [](Topic t) { return number(t.replica_lag_messages); });
  each("andyx_topic_stored_messages", kGauge, "Number of messages available for reading.",
       [](Topic t) { return number(t.stored_messages); });
  each("andyx_topic_stored_bytes", kGauge, "Size of the record batches on the disks.",
       [](Topic t) { return number(t.stored_bytes); });
  each("andyx_topic_tiered_bytes", kGauge,
       "Estimated size of the record batches that are only in the object store.",
       [](Topic t) { return number(t.tiered_bytes); });
  each("andyx_topic_lost_messages", kGauge,
       "Number of messages that were lost because they were corrupt on every replica.",
       [](Topic t) { return number(t.lost_messages); });
  each("andyx_topic_received_messages", kCounter, "Number of messages received from producers.",
       [](Topic t) { return number(t.counts.traffic.messages_in); });
  each("andyx_topic_received_bytes", kCounter, "Bytes of record batches received from producers.",
       [](Topic t) { return number(t.counts.traffic.bytes_in); });
  each(
      "andyx_topic_schema_rejected_messages", kCounter,
      "Number of messages in the batches and HTTP requests that schema validation rejected on this node.",
      [](Topic t) { return number(t.counts.schema_rejections); });
  each("andyx_topic_sent_messages", kCounter, "Number of messages sent to consumers and readers.",
       [](Topic t) { return number(t.counts.traffic.messages_out); });
  each("andyx_topic_sent_bytes", kCounter, "Bytes of record batches sent to consumers and readers.",
       [](Topic t) { return number(t.counts.traffic.bytes_out); });
  each("andyx_topic_expired_dead_letters", kCounter,
       "Number of unhandled dead letters that hard or size retention deleted from this "
       "dead-letter topic.",
       [](Topic t) { return number(t.counts.expired_dead_letters); });
  text.family("andyx_topic_waiting_dead_letters", kGauge,
              "Number of messages in this dead-letter topic that have been neither redriven nor "
              "acknowledged by a subscription.");
  for (const Shown& topic : topics) {
    if (topic.measures->partitions > 0 && is_dead_letter_topic(topic.path))
      text.add(number(topic.measures->waiting_dead_letters), {{"topic", topic.path}});
  }
}

void write_cleaner(MetricText& text, const CleanerCounters& counters) {
  const auto add = [&](const char* name, const char* help, std::uint64_t value) {
    text.family(name, kCounter, help);
    text.add(number(value));
  };
  add("andyx_compaction_passes", "Number of compaction passes that this node has completed.",
      counters.passes);
  add("andyx_compaction_failed_passes", "Number of compaction passes that failed on this node.",
      counters.failed_passes);
  add("andyx_compaction_read_bytes", "Bytes that compaction has read.", counters.read_bytes);
  add("andyx_compaction_written_bytes", "Bytes that compaction has written.",
      counters.written_bytes);
  add("andyx_compaction_removed_messages",
      "Number of messages that compaction has removed from this node's replicas.",
      counters.removed_records);
}

void write_background_work(MetricText& text, const storage::BackgroundBudget& budget) {
  text.family(
      "andyx_background_work_seconds", kCounter,
      "Time spent on sorting, filters, compaction, scrubbing, erasure, freeing space, moves "
      "between disks and the reads of backups.");
  text.add(std::chrono::duration<double>(budget.worked()).count());
  text.family("andyx_background_pause_seconds", kCounter,
              "Time that this work has paused because clients kept storage busy.");
  text.add(std::chrono::duration<double>(budget.paused()).count());
}

void write_compaction(MetricText& text, const std::vector<Shown>& topics) {
  const auto each = [&](const char* name, const char* help, auto value) {
    text.family(name, kGauge, help);
    for (const Shown& topic : topics) {
      const CompactionMeasures& compaction = topic.measures->compaction;
      if (compaction.replicas > 0) text.add(value(compaction), {{"topic", topic.path}});
    }
  };
  using Replicas = const CompactionMeasures&;
  each("andyx_topic_compaction_dirty_bytes",
       "Bytes in this node's replicas of a compacted topic that are waiting for compaction.",
       [](Replicas r) { return number(r.dirty_bytes); });
  each("andyx_topic_compaction_lag_seconds",
       "Longest time for which a compaction pass has been due on one of this node's replicas.",
       [](Replicas r) { return seconds(r.lag_ms); });
  each("andyx_topic_compaction_failing_replicas",
       "Number of this node's replicas whose last compaction pass failed.",
       [](Replicas r) { return number(r.failing); });
}

void write_keys(MetricText& text, const std::vector<Shown>& topics) {
  using Measures = const TopicMeasures&;
  const auto each = [&](const char* name, auto type, const char* help,
                        std::uint64_t (*value)(Measures)) {
    text.family(name, type, help);
    for (const Shown& topic : topics) {
      // A condition on the end of a partition needs no index.
      Measures measures = *topic.measures;
      if (measures.topic->effective.key_index || (type == kCounter && value(measures) > 0))
        text.add(number(value(measures)), {{"topic", topic.path}});
    }
  };
  each("andyx_topic_key_reads", kCounter, "Number of requests for a key or its history.",
       [](Measures t) { return t.counts.key_reads; });
  each("andyx_topic_failed_conditions", kCounter,
       "Number of writes that were rejected because of their conditions.",
       [](Measures t) { return t.counts.failed_conditions; });
  each("andyx_topic_key_index_lag_messages", kGauge,
       "Largest number of messages that the stored key index of one of this node's replicas lacks.",
       [](Measures t) { return t.key_index.lag_messages; });
  each("andyx_topic_key_index_building_replicas", kGauge,
       "Number of this node's replicas whose key index is too far behind to serve keys.",
       [](Measures t) -> std::uint64_t { return t.key_index.building; });
  each("andyx_topic_key_index_failing_replicas", kGauge,
       "Number of this node's replicas whose key index cannot be updated.",
       [](Measures t) -> std::uint64_t { return t.key_index.failing; });
}

void write_mirrors(MetricText& text, const std::vector<Shown>& topics) {
  text.family(
      "andyx_topic_mirror_partitions", kGauge,
      "Number of partitions that are copies from Kafka. The state is copying, stalled, stopped or promoted.");
  for (const Shown& topic : topics) {
    const auto& mirror = topic.measures->mirror;
    for (std::size_t i = 0; mirror && i < mirror->partitions.size(); ++i)
      text.add(mirror->partitions[i],
               {{"topic", topic.path}, {"state", MirrorHealth::kStateNames[i]}});
  }
  text.family(
      "andyx_topic_mirror_lag_messages", kGauge,
      "Number of offsets of the source that are not copied yet. It is absent while no mirror reports.");
  for (const Shown& topic : topics) {
    if (const auto& mirror = topic.measures->mirror; mirror && mirror->lag)
      text.add(number(*mirror->lag), {{"topic", topic.path}});
  }
  text.family("andyx_topic_mirror_missing_messages", kGauge,
              "Number of offsets in the gaps of a copy, including accepted ones.");
  for (const Shown& topic : topics) {
    if (const auto& mirror = topic.measures->mirror)
      text.add(number(mirror->missing), {{"topic", topic.path}});
  }
}

// A lag has an age and a size, so a zero means that the read has failed.
std::optional<double> if_known(const SubscriptionMeasures& one, bool was_examined, double value) {
  if (one.lag_messages == 0) return value;
  return was_examined && value > 0 ? std::optional(value) : std::nullopt;
}

void write_subscriptions(MetricText& text, const std::vector<Shown>& topics) {
  const auto each = [&](const char* name, const char* help, auto value) {
    text.family(name, kGauge, help);
    const bool of_groups_too = std::string_view(name).starts_with("andyx_subscription_lag_");
    for (const Shown& topic : topics) {
      const auto add = [&](const SubscriptionMeasures& one) {
        if (const std::optional<double> known = value(one))
          text.add(*known, {{"topic", topic.path}, {"subscription", one.name}});
      };
      for (const auto& [id, one] : topic.measures->subscriptions) add(one);
      if (!of_groups_too) continue;
      for (const auto& [group, one] : topic.measures->groups) add(one);
    }
  };
  using One = const SubscriptionMeasures&;
  each("andyx_subscription_lag_messages",
       "Number of messages that the subscription has not acknowledged, excluding delayed "
       "messages that are not due yet.",
       [](One s) { return number(s.lag_messages); });
  each("andyx_subscription_lag_bytes",
       "Bytes stored from the oldest unacknowledged message to the end of each partition.",
       [](One s) { return if_known(s, s.has_bytes, number(s.lag_bytes)); });
  each("andyx_subscription_lag_seconds",
       "Age of the oldest unacknowledged message. A delayed message counts from its delivery time.",
       [](One s) { return if_known(s, s.has_age, seconds(s.lag_ms)); });
  each(
      "andyx_subscription_lag_tolerated",
      "1 if the lag is below tolerated-lag-ms or its problem is muted, otherwise 0. It is absent without a lag.",
      [](One s) {
        return s.lag_ms > 0 ? std::optional(s.is_lag_tolerated ? 1.0 : 0.0) : std::nullopt;
      });
  each("andyx_subscription_in_flight_messages",
       "Number of messages that were delivered to consumers and are not acknowledged yet.",
       [](One s) { return number(s.in_flight); });
  each("andyx_subscription_redelivery_messages", "Number of messages waiting to be redelivered.",
       [](One s) { return number(s.waiting_redelivery); });
  each("andyx_subscription_delayed_messages", "Number of delayed messages that are not due yet.",
       [](One s) { return number(s.delayed); });
  text.family("andyx_subscription_paused", kGauge, "1 if the subscription is paused, otherwise 0.");
  const TimeUs now_us = net::wall_time_us();
  for (const Shown& topic : topics) {
    for (const auto& [id, one] : topic.measures->subscriptions) {
      const auto record = topic.measures->topic->subscriptions.find(std::string_view(one.name));
      text.add(record && record->delivery.paused_until_us > now_us ? 1.0 : 0.0,
               {{"topic", topic.path}, {"subscription", one.name}});
    }
  }
}

void write_subscription_counters(MetricText& text, const std::vector<Shown>& topics) {
  const auto each = [&](const char* name, const char* help,
                        std::uint64_t SubscriptionCounts::* value) {
    text.family(name, kCounter, help);
    for (const Shown& topic : topics) {
      const auto& counts = topic.measures->counts.subscriptions;
      for (const SubscriptionRecord& one : topic.measures->topic->subscriptions) {
        const auto found = counts.find(one.id);
        text.add(found == counts.end() ? 0 : number(found->second.*value),
                 {{"topic", topic.path}, {"subscription", one.name}});
      }
    }
  };
  each("andyx_subscription_redelivered_messages", "Number of redeliveries by this node.",
       &SubscriptionCounts::redelivered);
  each("andyx_subscription_dead_letters",
       "Number of messages that this node moved to the dead-letter topic.",
       &SubscriptionCounts::dead_lettered);
  each(
      "andyx_subscription_filtered_messages",
      "Number of messages that this node did not deliver because they did not match the subscription's filter.",
      &SubscriptionCounts::filtered);
  each("andyx_subscription_ttl_expired_messages",
       "Number of messages that this node did not deliver because they had passed their TTL or the "
       "subscription's maximum age.",
       &SubscriptionCounts::ttl_expired);
  each("andyx_subscription_expired_messages",
       "Number of messages that retention deleted on this node before the subscription had "
       "acknowledged them.",
       &SubscriptionCounts::expired);
  for (const Shown& topic : topics) {
    const auto& counts = topic.measures->counts.expired_by_group;
    for (const auto& [group, one] : topic.measures->groups) {
      std::uint64_t expired = 0;
      if (const auto found = counts.find(group); found != counts.end()) {
        for (const auto& [partition, count] : found->second) expired += count;
      }
      text.add(number(expired), {{"topic", topic.path}, {"subscription", group}});
    }
  }
  text.family(
      "andyx_topic_unmonitored_groups", kGauge,
      "Number of Kafka groups without members that have no metrics, because the topic has too many.");
  for (const Shown& topic : topics) {
    if (const auto count = topic.measures->unmonitored_groups)
      text.add(number(*count), {{"topic", topic.path}});
  }
}

void write_partitions(MetricText& text, const std::vector<Shown>& topics) {
  const auto each = [&](const char* name, const char* help, Offset PartitionMeasures::* value) {
    text.family(name, kGauge, help);
    for (const Shown& topic : topics) {
      for (const PartitionMeasures& one : topic.measures->each)
        text.add(number(one.*value),
                 {{"topic", topic.path}, {"partition", std::to_string(one.index)}});
    }
  };
  each("andyx_partition_start_offset", "Offset of the oldest stored message.",
       &PartitionMeasures::start);
  each("andyx_partition_committed_offset",
       "Committed offset (high watermark): the offset after the last message that can be "
       "read.",
       &PartitionMeasures::committed);
}

}  // namespace

void render_metrics(Admitted<Action::kMetrics> admitted, MetricsFormat format, Respond respond) {
  const Session& session = admitted.session();
  measure(std::move(admitted), format.each_partition,
          [&loop = session.loop(), id = session.id(), format,
           respond = std::move(respond)](const NodeMeasures& measures) mutable {
            Session* const still = loop.find_session(id);
            if (still == nullptr) return;
            std::vector<Shown> topics;
            for (const auto& [topic_id, one] : measures.topics) {
              if (still->access().shows(*still, *one.topic))
                topics.push_back({one.topic->name.path(), &one});
            }
            MetricText text(format.open_metrics);
            write_node(text, loop.node());
            write_disks(text, loop.node());
            write_backups(text, loop.node(), measures);
            write_object_store(text, loop.node());
            write_cluster(text, loop.node(), loop.image());
            write_findings(text, loop.node(), loop.image());
            write_loops(text, loop.node(), measures);
            write_kafka(text, measures);
            write_transactions(text, measures);
            if (const auto& cleaner = loop.node().cleaner) write_cleaner(text, cleaner->counters());
            write_background_work(text, *loop.node().pace.background());
            write_memory(text, loop.node(), measures);
            // Names of tenants and users are for those who operate the cluster.
            if (still->access().shows_all_quotas(*still)) write_quotas(text, loop.node());
            write_limits(text, *still);
            write_problems(text, *still);
            write_offline_partitions(text, *still);
            write_topics(text, topics);
            write_compaction(text, topics);
            write_keys(text, topics);
            write_mirrors(text, topics);
            write_subscriptions(text, topics);
            write_subscription_counters(text, topics);
            if (format.each_partition) write_partitions(text, topics);
            const std::string type(text.content_type());
            respond({.type = type, .body = text.finish()});
          });
}

}  // namespace andyx::server::metrics
