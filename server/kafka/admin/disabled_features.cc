// The requests for features that Andy X does not have. They get the error of a Kafka broker on
// which the feature is off, because tools guess the version of a broker from the requests that it
// lists.
#include "server/broker/disks/disk_set.h"
#include "server/broker/loop/core_loop.h"
#include "server/kafka/admin/handlers.h"
#include "server/kafka/names.h"

namespace andyx::server::kafka {

void create_delegation_token(const ExchangePtr& exchange,
                             const wire::CreateDelegationTokenRequest& /*request*/) {
  exchange->respond(wire::CreateDelegationTokenResponse{
      .error_code = wire::ErrorCode::kDelegationTokenAuthDisabled});
}

void renew_delegation_token(const ExchangePtr& exchange,
                            const wire::RenewDelegationTokenRequest& /*request*/) {
  exchange->respond(wire::RenewDelegationTokenResponse{
      .error_code = wire::ErrorCode::kDelegationTokenAuthDisabled});
}

void expire_delegation_token(const ExchangePtr& exchange,
                             const wire::ExpireDelegationTokenRequest& /*request*/) {
  exchange->respond(wire::ExpireDelegationTokenResponse{
      .error_code = wire::ErrorCode::kDelegationTokenAuthDisabled});
}

void describe_delegation_token(const ExchangePtr& exchange,
                               const wire::DescribeDelegationTokenRequest& /*request*/) {
  exchange->respond(wire::DescribeDelegationTokenResponse{
      .error_code = wire::ErrorCode::kDelegationTokenAuthDisabled});
}

// A node has one directory, so there is nothing to move.
void alter_replica_log_dirs(const ExchangePtr& exchange,
                            const wire::AlterReplicaLogDirsRequest& request) {
  wire::AlterReplicaLogDirsResponse response;
  for (const auto& [path, topics] : request.dirs) {
    wire::ErrorCode code = path == shown_log_dir(*exchange->session())
                               ? wire::ErrorCode::kNone
                               : wire::ErrorCode::kLogDirNotFound;
    // A node with several disks places its replicas itself.
    if (const DiskSet* disks = exchange->session()->loop().node().disks;
        disks != nullptr && !disks->is_single())
      code = wire::ErrorCode::kPolicyViolation;
    for (const auto& [name, partitions] : topics) {
      response.results.push_back({.topic_name = std::string(name)});
      for (const std::int32_t index : partitions)
        response.results.back().partitions.push_back({index, code});
    }
  }
  exchange->respond(response);
}

void update_features(const ExchangePtr& exchange, const wire::UpdateFeaturesRequest& /*request*/) {
  exchange->respond(wire::UpdateFeaturesResponse{
      .error_code = wire::ErrorCode::kInvalidUpdateVersion,
      .error_message = "Andy X enables features automatically when all nodes support them"});
}

}  // namespace andyx::server::kafka
