// Copies topics from Kafka with their offsets; see docs/kafka/migrating.md. See move.h for the
// promotion. The functions block, and one thread calls them.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "andyx/client.h"
#include "tools/mirror/core/problems.h"
#include "tools/mirror/core/source_config.h"
#include "tools/mirror/core/topic_names.h"
#include "tools/mirror/core/topic_settings.h"

namespace andyx::mirror {

struct SkippedBatch {
  std::string topic;
  std::uint32_t partition = 0;
  Offset offset = 0;
};

using CopiedPolicies = std::map<std::string, CopiedPolicy>;  // by the topic's path here

struct Options {
  std::vector<std::string> source;  // HOST:PORT
  SourceConfig source_config;
  std::vector<std::string> topics;    // patterns
  std::vector<std::string> excluded;  // patterns of topics
  TopicNames names;
  std::string partitioner = "murmur2";
  std::vector<SkippedBatch> skipped;
  client::ClientOptions target;  // its request_timeout_ms limits each wait of a command
  std::string name_space;
  // Is called before topics that have messages get the source's policies. run() calls it on another
  // thread.
  std::function<void(const CopiedPolicies&)> before_policies{};
};

class Clusters;
// Connects to this cluster, and checks the source's addresses and TLS files. Unless `is_service`,
// the source must respond too.
Result<std::shared_ptr<Clusters>> open_clusters(Options options, bool is_service);
// Returns the patterns that the latest run of a selected copy excluded, and this command does not.
// It is empty if --topics has only names.
std::vector<std::string> dropped_exclusions(const Clusters& clusters);

struct Progress {
  std::uint64_t copying = 0, stopped = 0, waiting = 0;  // partitions
  std::uint64_t copied_bytes = 0, remaining_offsets = 0;
  std::uint64_t remaining_bytes = 0;  // an estimate from the batches so far; 0 before the first
  bool has_source = false;            // false while either cluster is unavailable
  bool was_unauthorized = false;      // a request, since the last report
  bool is_throttled = false;          // by a quota of the source
};

// run() calls these on its caller's thread.
struct RunObserver {
  std::function<void(const std::string&)> log;
  std::function<bool(const Progress&)> tick;  // ten times a second; false stops the mirror
};
// Copies until the observer stops it. Fails only if the source rejects the first connection, or if
// a cluster is the wrong one.
Status run(Clusters& clusters, const RunObserver& observer);

struct PartitionStatus {
  std::string topic;  // its path here
  std::uint32_t partition = 0;
  Verdict verdict;
  std::optional<Offset> mirrored_offset{};  // empty if the partition is unavailable here
  std::optional<Offset>
      source_end_offset{};  // empty if the source lacks the partition, or has no leader for it
  bool is_stalled = false, is_throttled = false;
  std::uint64_t missing_offsets = 0, undelayed_records = 0;
};
struct StatusReport {
  std::vector<PartitionStatus> partitions;
  std::string warning;  // if --topics names something that the source lacks
  Status outcome;       // if it is an error, some partitions are missing or outdated
};
// If the copy is behind, this waits up to 2 seconds to see whether a mirror is running.
// Without Options::source, it shows what this cluster knows.
Result<StatusReport> status(Clusters& clusters);

struct RecordDifference {
  std::string topic;
  std::uint32_t partition = 0;
  Offset offset = 0;
  std::string reason;  // as listed in docs/reference/behavior/mirror.md
};
struct Verification {
  std::vector<RecordDifference> differences;  // at most 100 of a partition, and 10,000 in all
  std::uint64_t records = 0, uncopied_offsets = 0;
};
Result<Verification> verify(Clusters& clusters, client::Admin reader);

}  // namespace andyx::mirror
