// The handlers of the Kafka requests about the cluster, topics, configurations and ACLs. Every node
// serves all of them, and passes changes on to the controller.
//
// Thread: the connection's loop.
#pragma once

#include "kafka_messages_generated.h"
#include "server/kafka/exchange.h"

namespace andyx::server::kafka {

// Versions 0 to 13.
void metadata(ExchangePtr exchange, wire::MetadataRequest request);

// Versions 0 to 2.
void describe_cluster(ExchangePtr exchange, wire::DescribeClusterRequest request);

// Versions 2 to 7.
void create_topics(ExchangePtr exchange, wire::CreateTopicsRequest request);

// Versions 1 to 6.
void delete_topics(ExchangePtr exchange, wire::DeleteTopicsRequest request);

// Versions 0 to 3.
void create_partitions(ExchangePtr exchange, wire::CreatePartitionsRequest request);

// Version 0.
void list_partition_reassignments(const ExchangePtr& exchange,
                                  const wire::ListPartitionReassignmentsRequest& request);

// Versions 1 to 4.
void describe_configs(ExchangePtr exchange, wire::DescribeConfigsRequest request);

// Versions 0 to 2.
void alter_configs(ExchangePtr exchange, wire::AlterConfigsRequest request);

// Versions 0 to 1.
void incremental_alter_configs(ExchangePtr exchange, wire::IncrementalAlterConfigsRequest request);

// Versions 0 to 1.
void list_config_resources(const ExchangePtr& exchange,
                           const wire::ListConfigResourcesRequest& request);

// Versions 1 to 3.
void describe_acls(ExchangePtr exchange, wire::DescribeAclsRequest request);

// Versions 1 to 3.
void create_acls(ExchangePtr exchange, wire::CreateAclsRequest request);

// Versions 1 to 3.
void delete_acls(ExchangePtr exchange, wire::DeleteAclsRequest request);

// These serve all versions in operator_messages.txt.
void alter_replica_log_dirs(const ExchangePtr& exchange,
                            const wire::AlterReplicaLogDirsRequest& request);
void create_delegation_token(const ExchangePtr& exchange,
                             const wire::CreateDelegationTokenRequest& request);
void renew_delegation_token(const ExchangePtr& exchange,
                            const wire::RenewDelegationTokenRequest& request);
void expire_delegation_token(const ExchangePtr& exchange,
                             const wire::ExpireDelegationTokenRequest& request);
void describe_delegation_token(const ExchangePtr& exchange,
                               const wire::DescribeDelegationTokenRequest& request);
void elect_leaders(const ExchangePtr& exchange, wire::ElectLeadersRequest request);
void alter_partition_reassignments(const ExchangePtr& exchange,
                                   const wire::AlterPartitionReassignmentsRequest& request);
void describe_client_quotas(const ExchangePtr& exchange,
                            const wire::DescribeClientQuotasRequest& request);
void alter_client_quotas(const ExchangePtr& exchange,
                         const wire::AlterClientQuotasRequest& request);
void describe_user_scram_credentials(const ExchangePtr& exchange,
                                     const wire::DescribeUserScramCredentialsRequest& request);
void alter_user_scram_credentials(const ExchangePtr& exchange,
                                  const wire::AlterUserScramCredentialsRequest& request);
void describe_quorum(const ExchangePtr& exchange, const wire::DescribeQuorumRequest& request);
void update_features(const ExchangePtr& exchange, const wire::UpdateFeaturesRequest& request);
void describe_topic_partitions(const ExchangePtr& exchange,
                               const wire::DescribeTopicPartitionsRequest& request);

}  // namespace andyx::server::kafka
