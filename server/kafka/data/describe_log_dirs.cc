// DescribeLogDirs: the sizes of the replicas on this node, with a log directory for each disk.
#include <utility>

#include "server/api/offsets.h"
#include "server/broker/disks/disk_reports.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/session/session.h"
#include "server/kafka/data/handlers.h"
#include "server/kafka/data/requested_topic.h"

namespace andyx::server::kafka {
namespace {

using LogDirResult = wire::DescribeLogDirsResponse::DescribeLogDirsResult;

bool shows_size(const Exchange& exchange, const Topic& topic) {
  const Session& session = *exchange.session();
  return session.access().shows(session, topic) ||
         (is_in_namespace(topic.name, exchange.name_space()) &&
          cluster_verdict(session, exchange.name_space(), AclOperation::kDescribe) ==
              AclVerdict::kAllow);
}

// Adds the replicas of the given partitions, or of all if `indexes` is null. As in Kafka, whatever
// is not on this node is left out without an error.
void add_replica_sizes(const Admitted<Action::kTopicList>& admitted, const Exchange& exchange,
                       std::string_view name, const std::vector<std::int32_t>* indexes,
                       DiskIndex disk, LogDirResult& directory) {
  const RequestedTopic topic(exchange, name);
  if (topic.topic() == nullptr || !shows_size(exchange, *topic.topic())) return;
  wire::DescribeLogDirsResponse::DescribeLogDirsTopic sizes{.name = std::string(name)};
  const DiskSet* const disks = admitted.loop().node().disks;
  const PartitionList& partitions = topic.topic()->partitions();
  const auto add = [&](std::int32_t index) {
    const auto at = static_cast<std::size_t>(index);
    if (disks != nullptr && at < partitions.size() &&
        disks->disk_of(partitions[at].partition_id) != disk)
      return;
    if (const auto bytes =
            replica_bytes(admitted, topic.topic()->id, static_cast<std::uint32_t>(index))) {
      sizes.partitions.push_back(
          {.partition_index = index, .partition_size = static_cast<std::int64_t>(*bytes)});
    }
  };
  if (indexes != nullptr) {
    for (const std::int32_t index : *indexes) add(index);
  } else {
    for (const PartitionRecord& record : topic.topic()->partitions())
      add(static_cast<std::int32_t>(record.index));
  }
  if (!sizes.partitions.empty()) directory.topics.push_back(std::move(sizes));
}

}  // namespace

void describe_log_dirs(ExchangePtr exchange, wire::DescribeLogDirsRequest request) {
  Session& session = *exchange->session();
  wire::DescribeLogDirsResponse response;
  const auto admitted = admit<Action::kTopicList>(session);
  if (!admitted) {
    response.error_code = is_access_denied(admitted.error())
                              ? wire::ErrorCode::kClusterAuthorizationFailed
                              : error_code_of(admitted.error());
    return exchange->respond(response);
  }
  if (!session.access().shows_brokers(session, exchange->name_space(), AclOperation::kDescribe)) {
    response.error_code = wire::ErrorCode::kClusterAuthorizationFailed;
    return exchange->respond(response);
  }
  for (const DiskReport& report : report_disks(session.loop().node())) {
    const storage::ShardStatus& storage = report.status;
    const DiskIndex disk = report.index;
    LogDirResult& directory = response.results.emplace_back();
    directory.log_dir = shown_log_dir(session) + (disk == 0 ? "" : std::to_string(disk));
    if (session.access().shows_all_quotas(session)) directory.log_dir = report.path;
    if (session.access().shows_all_quotas(session) && !report.is_offline()) {
      directory.total_bytes = static_cast<std::int64_t>(storage.disk_bytes + storage.free_bytes);
      directory.usable_bytes = static_cast<std::int64_t>(storage.free_bytes);
    }
    if (storage.error == ErrorCode::kStorageFailed) {
      directory.error_code = wire::ErrorCode::kKafkaStorageError;
    } else if (request.topics) {
      for (const auto& wanted : *request.topics)
        add_replica_sizes(*admitted, *exchange, wanted.topic, &wanted.partitions, disk, directory);
    } else {
      for (const Topic& topic : session.image().topics) {
        if (is_in_namespace(topic.name, exchange->name_space()))
          add_replica_sizes(*admitted, *exchange, topic.name.topic, nullptr, disk, directory);
      }
    }
  }
  exchange->respond(response);
}

}  // namespace andyx::server::kafka
